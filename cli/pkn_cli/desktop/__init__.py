"""What the icon runs: `python -m pkn_cli.desktop [FILE]`. Installers call it too."""
