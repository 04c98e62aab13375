"""The history of the schema. `schema.py` lists the migrations in their order."""
