"""Rules that derive a question's state and thread from its records, and the duties of its go-betweens.

A *go-between* is a person who passes a question on, and whose computer forwards the answers.
"""
