"""Fixtures that give each test a database of its own. pytest finds them when the package is installed."""

from collections.abc import Iterator
from typing import Any

import pytest

from . import Database, open


@pytest.fixture(scope="session")
def photondb_template() -> Iterator[Database]:
    """The database in memory that tests receive copies of. Override this fixture to fill it."""
    with open() as template:
        yield template


@pytest.fixture
def photondb(photondb_template: Database) -> Iterator[Database]:
    """A copy of `photondb_template` for this test."""
    with photondb_template.clone() as database:
        yield database


@pytest.fixture
def photondb_conn(photondb: Database) -> Iterator[Any]:
    """A connection of the official driver to this test's `photondb`."""
    with photondb.connect() as connection:
        yield connection
