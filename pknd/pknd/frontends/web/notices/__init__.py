"""General notices, which are not about the item that a view shows. A view has room for one."""
