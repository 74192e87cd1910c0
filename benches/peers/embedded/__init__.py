"""Compares the packages for Python and Node.js with SQLite."""
