"""Values of every column type, as both Python drivers represent them."""

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from uuid import UUID

SAMPLES: dict[str, list[object]] = {
    "boolean": [True, False],
    "smallint": [-32768, 32767],
    "integer": [-(2**31), 0, 2**31 - 1],
    "bigint": [-(2**63), 2**53 + 1, 2**63 - 1],
    "real": [1.5, -0.25],
    "double precision": [0.1, -1e300, 5e-324],
    "numeric(12,2)": [Decimal("0.00"), Decimal("-1234567890.10")],
    "numeric(38,10)": [Decimal("1234567890123456789012345678.0000000001")],
    "text": ["", 'Zoë "says"\t\\ {a,b} \U0001f600\n', "NULL"],
    "varchar(5)": ["äöüßé"],
    "char(3)": ["ab "],
    "bytea": [b"", bytes(range(256))],
    "date": [date(1969, 7, 20), date(2024, 2, 29)],
    "time": [time(0, 0), time(23, 59, 59, 999999)],
    "timestamp": [datetime.fromisoformat("1999-12-31 23:59:59.000001")],
    "timestamptz": [datetime(2024, 3, 31, 1, 30, 0, 123456, UTC)],
    "interval": [timedelta(0), timedelta(days=3, microseconds=7), timedelta(seconds=-90)],
    "uuid": [UUID("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11")],
}
DOCUMENT = {"name": "Zoë", "tags": [1, 2.5, None, True], "nested": {"": "\n"}}
