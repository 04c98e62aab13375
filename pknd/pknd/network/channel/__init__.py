"""Connections to peers: listening, dialling, TLS, frames, requests and transfers of blocks."""
