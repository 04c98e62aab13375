"""Recognition of the words in recordings and scans (transcription and OCR), and correction of those words.

The recognised words are published for all readers of the file.
"""
