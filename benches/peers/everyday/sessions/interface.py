"""What the everyday queries need from a product."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any, ClassVar

from peers.documents import Document
from peers.everyday.query import Form, Query
from peers.everyday.schema import Table
from peers.products.interface import DocumentConnection


class Session(ABC):
    forms: ClassVar[tuple[Form, ...]]
    client: DocumentConnection

    @abstractmethod
    def load(self, table: Table, batches: Iterable[list[Document]]) -> None:
        """Creates a table with its documents, indexes and statistics, and writes it to disk."""

    @abstractmethod
    def run(self, query: Query, form: Form) -> list[Any]:
        """Returns all rows. Raises `TimeoutError` if the query was stopped, and `BenchmarkError` if it failed."""
