-- A document's problem is kept by its name. Until now it was the sentence for the user.

UPDATE document_text SET problem = CASE substr(problem, instr(problem, ': ') + 2)
    WHEN 'it has only pictures, as a scan does' THEN 'SCAN'
    WHEN 'some pages are only pictures, as in a scan' THEN 'SCANNED_PAGES'
    WHEN 'it has no text' THEN 'EMPTY'
    WHEN 'it is encrypted' THEN 'ENCRYPTED'
    WHEN 'it is damaged' THEN 'DAMAGED'
    WHEN 'it exceeds the limits of size or time for reading' THEN 'TOO_LARGE'
    WHEN 'the machine was too busy to read it in time' THEN 'BUSY'
    WHEN 'pkn has no reader for its format' THEN 'FORMAT'
    ELSE 'READER'
END WHERE problem IS NOT NULL;
