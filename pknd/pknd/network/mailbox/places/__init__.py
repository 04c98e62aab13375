"""The storage back ends of a mailbox: a folder, WebDAV and S3."""
