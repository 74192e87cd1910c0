"""The exceptions."""


class Error(Exception):
    """An error of the database."""

    code = "Invalid"
    """The kind of the error."""
    reason = "other"
    """Why a query has failed, such as `no_table` or `conflict`."""


class QueryError(Error):
    """A query has failed. `code` is the name of the driver's exception, such as `ReqlNonExistenceError`."""


class ClosedError(Error):
    """The database is closed."""


class LockedError(Error):
    """Another process has opened the directory."""


class ForkedError(Error):
    """The database was opened by the parent of this process."""


class DeniedError(Error):
    """The rules of a tree do not allow the call, or the server refuses the token or a shape of a replica."""


class UnreachableError(Error):
    """The server of a replica has not answered."""


class CredentialError(Error):
    """A token, a key or a user is not accepted."""


class PanicError(Error):
    """A call has met a bug in PhotonDB."""


_CLASSES = {kind.__name__.removesuffix("Error"): kind for kind in Error.__subclasses__()}


def from_reply(reply: str) -> Error:
    """Reads `!code:reason message`."""
    head, _, message = reply[1:].partition(" ")
    code, _, reason = head.partition(":")
    error = (QueryError if code.startswith("Reql") else _CLASSES.get(code, Error))(message)
    error.code, error.reason = code, reason
    return error
