"""The system's certificate authorities, read when the first web address is fetched."""

import os
import ssl
from functools import cache

from pkn_system import system

UNKNOWN_AUTHORITY_HINT = "if your organisation has its own authority, add it to the system's certificates"
_CERT_FILE_VARIABLE = "SSL_CERT_FILE"


@cache
def verifying_tls_context() -> ssl.SSLContext:
    """Return the TLS settings for web servers. The first call blocks."""
    # Not `create_default_context`: it refuses many companies' authorities.
    file = ssl.get_default_verify_paths().cafile
    if file is not None and (system.has_system_ca_file or _CERT_FILE_VARIABLE in os.environ):
        # truststore would read the same file again for each connection, on the event loop.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_default_certs()
    else:
        import truststore

        context = truststore.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.set_alpn_protocols(("http/1.1",))
    return context
