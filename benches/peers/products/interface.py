"""What the benchmark needs from a product."""

from abc import ABC, abstractmethod
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from peers.documents import Document


@dataclass(frozen=True)
class Instance:
    folder: Path
    port: int
    cache_megabytes: int


class ScanConnection(ABC):
    @abstractmethod
    def version(self) -> str: ...

    @abstractmethod
    def create_table(self) -> None: ...

    @abstractmethod
    def load(self, documents: list[Document]) -> None: ...

    @abstractmethod
    def finish_load(self) -> None:
        """Builds indexes and statistics."""

    @abstractmethod
    def warm_cache(self) -> None:
        """Reads the pages of the table and its indexes, without running the measured scans."""

    @abstractmethod
    def count_filtered(self) -> int:
        """Counts the documents whose `weight` is below `WEIGHT_LIMIT`."""

    @abstractmethod
    def sum_groups(self) -> dict[str, int]:
        """Sums `amount` for each `tag`."""

    @abstractmethod
    def first_ten(self) -> list[tuple[str, int]]:
        """The keys and scores of the documents with the highest `score`."""

    @abstractmethod
    def shift(self, keys: list[str]) -> None:
        """Adds `SHIFT` to all scanned fields of these documents, modulo `MODULUS`, in one durable statement."""

    @abstractmethod
    def close(self) -> None: ...


class DocumentConnection(ScanConnection):
    @abstractmethod
    def read_key(self, key: str) -> list[Document]: ...

    @abstractmethod
    def read_index(self, email: str) -> list[Document]: ...

    @abstractmethod
    def read_range(self, start: int) -> list[Document]:
        """Reads `RANGE_LENGTH` documents in the order of the index on `number`."""

    @abstractmethod
    def insert(self, document: Document) -> None: ...

    @abstractmethod
    def update(self, key: str, version: int) -> None: ...

    @abstractmethod
    def delete_from(self, start: int) -> int:
        """Deletes the documents from this `number` on, and counts them."""

    @abstractmethod
    def add_index(self, field: str) -> None:
        """Builds an index on a field with numbers, while others write."""

    @abstractmethod
    def back_up(self) -> bool:
        """Takes a full backup into the folder of the instance, unless the program for that is missing."""


class Product(ABC):
    name: ClassVar[str]
    driver: ClassVar[str]
    cache_megabytes_min: ClassVar[int] = 16
    # Whether each connection is a process, which has to map a page of the cache when it first touches it.
    warms_each_connection: ClassVar[bool] = False

    @abstractmethod
    def connect(self, instance: Instance) -> ScanConnection: ...


@dataclass
class ServerProduct(Product):
    """A product with a process of its own. Others run inside their only client, and are only scanned."""

    program: Path

    @abstractmethod
    def serve(self, instance: Instance) -> AbstractContextManager[int]:
        """Runs the server, and yields its process id."""

    @abstractmethod
    def connect(self, instance: Instance) -> DocumentConnection: ...
