-- A query asks which texts with a stem are in the language that made the stem. It never asks for English.
CREATE INDEX document_by_language ON document (lang) WHERE lang <> 'en';
