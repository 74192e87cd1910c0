"""Checks the files of a release before they are published."""
