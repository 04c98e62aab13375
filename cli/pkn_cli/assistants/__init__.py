"""Tools for AI assistants over the Model Context Protocol (MCP).

The daemon decides what an assistant may see, in which order, and who wrote it. This package words that.
"""
