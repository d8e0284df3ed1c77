"""The schema history of the library application."""
