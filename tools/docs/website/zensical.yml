# Zensical's settings. building.py adds the navigation.
site_name: pkn manual
docs_dir: sources
site_dir: site
# Links name their files, so that they work from file://.
use_directory_urls: false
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
    - toc.follow
extra_css:
  - manual.css
extra_javascript:
  - search.js
extra:
  generator: false
plugins:
  - search:
      enabled: false
markdown_extensions:
  - tools.docs.website.github_markdown:GitHubMarkdown
  - attr_list
  - toc:
      permalink: true
