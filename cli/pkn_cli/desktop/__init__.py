"""The program behind the desktop icon: `python -m pkn_cli.desktop [FILE]`. Installers call it too."""
