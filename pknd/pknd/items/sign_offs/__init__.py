"""Sign-offs: requests to read a text, "I have read this" signatures, and admins' approvals.

This package also exports sign-offs. See SPEC, Sign-offs.
"""
