# Zensical's settings. building.py adds the navigation.
site_name: pkn manual
docs_dir: sources
site_dir: site
theme:
  # The system's fonts, since the theme's come from the internet.
  font: false
  favicon: icon.svg
  logo: icon.svg
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - search.highlight
    - toc.follow
extra_css:
  - manual.css
extra:
  generator: false
  polyfills:
    # building.py writes it. Unless a name here contains "iframe-worker", Zensical loads that script from a CDN.
    - assets/instead-of-iframe-worker.js
plugins:
  - search
  - offline
markdown_extensions:
  - tools.docs.website.github_markdown:GitHubMarkdown
  - attr_list
  - toc:
      permalink: true
