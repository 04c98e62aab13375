"""Recognition of words in pictures and sound, by tesseract and Whisper."""
