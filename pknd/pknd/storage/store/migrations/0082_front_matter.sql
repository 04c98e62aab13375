-- A digest of the file's front matter, which tells a changed file from one that pkn only reads differently.
ALTER TABLE source ADD COLUMN front_matter BLOB;
