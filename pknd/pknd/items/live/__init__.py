"""Real-time collaborative editing of pages.

Browser tabs and peers edit a shared draft together. The draft is then published as a version of the page.
"""
