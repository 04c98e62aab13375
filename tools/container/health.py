"""The container's health check, which exits with 0 if the daemon answers.

It loads none of pkn, since `pkn status` each minute would take more CPU time than the idle daemon does.
"""

import os
import socket
import sys

_TIMEOUT_SECONDS = 20

with socket.socket(socket.AF_UNIX) as connection:
    connection.settimeout(_TIMEOUT_SECONDS)
    try:
        connection.connect(f"{os.environ['PKN_HOME']}/control.sock")
        connection.sendall(b"GET /v1/config/helper HTTP/1.1\r\nHost: pkn\r\nConnection: close\r\n\r\n")
        status_line = connection.makefile("rb").readline()
    except OSError as error:
        sys.exit(f"pknd does not answer: {error}")
if status_line.split()[1:2] != [b"200"]:
    sys.exit(f"pknd answers {status_line!r}")
