"""The rules of search: a query's syntax and filters, scores, passages, and which peers are asked."""
