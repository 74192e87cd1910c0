"""Loads tables and runs queries through the connection of each product."""

from peers.everyday.sessions.interface import Session
from peers.products.interface import Instance, ServerProduct


def connect(product: ServerProduct, instance: Instance, timeout_seconds: int) -> Session:
    # The driver of a peer that does not run may be missing.
    match product.name:
        case "PostgreSQL":
            from peers.everyday.sessions.postgresql import PostgreSQLSession

            return PostgreSQLSession(instance, product.program, timeout_seconds)
        case "MongoDB":
            from peers.everyday.sessions.mongodb import MongoDBSession

            return MongoDBSession(instance, timeout_seconds)
        case _:
            from peers.everyday.sessions.photondb import PhotonDBSession

            return PhotonDBSession(instance, product.program, timeout_seconds)
