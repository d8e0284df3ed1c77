"""A small Django application with two migrations."""
