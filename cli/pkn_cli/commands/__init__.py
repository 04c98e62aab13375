"""The commands of `pkn`, each loaded only when it runs. `pkn_cli.catalogue` lists them."""
