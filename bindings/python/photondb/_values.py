"""Values as JSON, with ReQL's forms of times, binary data and groups."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from typing import Any

from ._errors import from_reply

_TYPE = "$reql_type$"


def _to_plain(value: Any) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    # NumPy's booleans and numbers, and arrays of them. Its times would become bare integers.
    if getattr(getattr(value, "dtype", None), "kind", None) in ("b", "i", "u", "f"):
        return value.tolist()
    raise TypeError(f"A value of the type {type(value).__name__} cannot be converted to JSON.")


def _to_pseudotype(value: object) -> object:
    if isinstance(value, datetime):
        zone = value.strftime("%z")
        if not zone:
            raise TypeError("A datetime needs a time zone, such as datetime.timezone.utc.")
        # Rounding to milliseconds would move `datetime.max` to a year that Python cannot read.
        value = min(value, datetime.max.replace(microsecond=999_000, tzinfo=value.tzinfo))
        return {_TYPE: "TIME", "epoch_time": value.timestamp(), "timezone": f"{zone[:3]}:{zone[3:5]}"}
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {_TYPE: "BINARY", "data": base64.b64encode(value).decode()}
    return _to_plain(value)


def _from_pseudotype(value: dict[str, Any]) -> Any:
    match value.get(_TYPE):
        case "TIME":
            zone = value.get("timezone", "+00:00")
            offset = timedelta(hours=int(zone[1:3]), minutes=int(zone[4:6]))
            try:
                # Adding in the zone also reaches the first and last hours, whose year in UTC is out of range.
                epoch = datetime.fromtimestamp(0, timezone(-offset if zone[0] == "-" else offset))
                return epoch + timedelta(seconds=value["epoch_time"])
            except (OverflowError, ValueError):
                # An error would lose the rest of the result.
                return value
        case "BINARY":
            return base64.b64decode(value["data"])
        case "GROUPED_DATA":
            return [{"group": group, "reduction": reduction} for group, reduction in value["data"]]
    return value


encode_json = json.JSONEncoder(allow_nan=False, separators=(",", ":"), default=_to_plain).encode
_encode = json.JSONEncoder(allow_nan=False, separators=(",", ":"), default=_to_pseudotype).encode
_decode_plain = json.JSONDecoder().raw_decode
_decode_pseudotypes = json.JSONDecoder(object_hook=_from_pseudotype).raw_decode


def encode_arguments(values: tuple[object, ...]) -> str:
    """The arguments of a query, each on a line."""
    if len(values) != 1:
        return "\n".join(map(_encode, values))
    # Setting up the encoder for a number takes as long as reading a document.
    return str(values[0]) if type(values[0]) is int else _encode(values[0])


def decode(reply: object) -> Any:
    """Returns the value or the handle in a reply, or raises its error."""
    if type(reply) is not str:
        return reply
    if reply[0] == "!":
        raise from_reply(reply)
    return (_decode_pseudotypes if _TYPE in reply else _decode_plain)(reply)[0]
