-- The readers of PDFs, notebooks and LaTeX now find more words.
REPLACE INTO recomputation (name) VALUES ('research_files');
