"""Makes the answers of different products comparable."""

import calendar
import json
from datetime import datetime
from decimal import Decimal
from typing import Any

from peers.everyday.query import Query

# MongoDB and `ungroup` prescribe these names. Renaming them in a query would add to its cost.
FIELD_NAMES = {"_id": "id", "group": "id", "reduction": "value"}
DECIMAL_PLACES = 9


def canonical_rows(query: Query, rows: list[Any]) -> list[str]:
    texts = []
    for row in rows:
        # Where ReQL returns a bare value, the peers return a row with one field.
        if isinstance(row, dict) and len(row) == 1:
            [row] = row.values()
        texts.append(json.dumps(canonical(row), sort_keys=True))
    return texts if query.is_ordered else sorted(texts)


def canonical(value: object) -> object:
    match value:
        case dict():
            return {FIELD_NAMES.get(name, name): canonical(field) for name, field in value.items()}
        case list():
            return [canonical(element) for element in value]
        case datetime():
            # MongoDB's driver returns UTC without a zone, which `timestamp` would take for local time.
            return calendar.timegm(value.utctimetuple())
        case int() | float() | Decimal():
            return round(float(value), DECIMAL_PLACES)
        case _:
            return value
