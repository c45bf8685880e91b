"""The measurements of run.py, and what they share."""
