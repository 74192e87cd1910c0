"""Imports files that openpyxl, XlsxWriter, LibreOffice, MongoDB's library and pyarrow have written."""
import datetime as dt
import decimal
import gzip
import json
import os
import shutil
import subprocess
import sys
import uuid
import zipfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../e2e/scripts"))
import bson
import openpyxl
import pyarrow as pa
import pyarrow.parquet as pq
import xlsxwriter
from bson import json_util
from harness import PORT, check, connect, finish, r
from openpyxl.utils.datetime import CALENDAR_MAC_1904

UTC = dt.UTC
MOMENT = dt.datetime(2024, 2, 29, 13, 5, 7, 250000, UTC)
LONG_AGO = dt.datetime(1931, 5, 1, tzinfo=UTC)
ID = uuid.UUID("6f1c2a9e-3b7d-4c55-9a10-0d2e8b7f4a63")
os.chdir(os.environ["WORK_FOLDER"])
conn = connect()


def photondb(verb, *arguments):
    command = [os.environ["PHOTONDB_BINARY"], verb, "-c", f"127.0.0.1:{PORT}", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def run(*arguments):
    return photondb("import", *arguments)


def imported(*arguments, key="id"):
    """The documents and the messages of an import into a new table."""
    table = f"t{uuid.uuid4().hex}"
    done = run("--table", table, "-f", *arguments)
    assert done.returncode == 0, done.stderr
    return list(r.table(table).order_by(index=key).run(conn)), done.stderr


def says(name, messages, *parts):
    check(f"{name}: {messages}", [part for part in parts if part not in messages], [])


def refused(arguments, *parts):
    done = run("--table", "refused", "-f", *arguments)
    says(arguments[0], done.stderr, *parts)
    assert done.returncode != 0
    assert "refused" not in r.table_list().run(conn)


def report(name, epoch=None):
    book = openpyxl.Workbook()
    book.epoch = epoch or book.epoch
    sheet = book.active
    sheet.title = "Orders 2024"
    for row in [
        ["Orders of the year"],
        ["Printed", dt.date(2025, 1, 2)],
        [],
        [None, None, "id", "item\nname", "code", "zip", "price", "twice", "at", "opens", "paid"],
        [None, None, 1, 'Tea, "green"\nloose', "007", 501, 1.125, "=G5*2", MOMENT.replace(tzinfo=None), dt.time(8, 30), True],
        [None, None, 2, "Müsli", "12", 10115, 3, "=G6*2", LONG_AGO.date(), dt.timedelta(hours=26), False],
        [None, None, "Total", None, None, None, "=SUM(G5:G6)"],
        [],
        ["Source: the till"],
    ]:
        sheet.append(row)
    sheet.merge_cells("A1:K1")
    sheet["F5"].number_format = sheet["F6"].number_format = "00000"
    book.create_sheet("Empty")
    other = book.create_sheet("Stock")
    for row in [["id", "n"], [1, 5], [2, "6"], [3, "#N/A"]]:
        other.append(row)
    book.save(name)


ORDERS = [
    {"id": 1, "item name": 'Tea, "green"\nloose', "code": "007", "zip": "00501", "price": 1.125, "at": MOMENT,
     "opens": "08:30:00", "paid": True},
    {"id": 2, "item name": "Müsli", "code": "12", "zip": "10115", "price": 3, "at": LONG_AGO, "opens": "26:00:00",
     "paid": False},
]


def workbooks():
    report("report.xlsx")
    report("mac.xlsx", CALENDAR_MAC_1904)
    Path("mac").write_bytes(gzip.compress(Path("mac.xlsx").read_bytes()))
    refused(["report.xlsx"], "has 2 sheets", "--sheet 'Orders 2024' or --sheet Stock")
    refused(["report.xlsx", "--sheet", "Empty"], "is empty")
    refused(["report.xlsx", "--sheet", "x"], "no sheet `x`")
    for name in ["report.xlsx", "mac"]:
        documents, messages = imported(name, "--sheet", "1")
        check(name, documents, ORDERS)
        says(name, messages, "lines 1 to 2 above", "lines 7 to 9 with totals", "without a stored result", "(H5)")
    documents, messages = imported("report.xlsx", "--sheet", "stock")
    check("cells keep their types", documents, [{"id": 1, "n": 5}, {"id": 2, "n": "6"}, {"id": 3}])
    says("mixed cells", messages, "--types auto,n:number", "#N/A in B4")
    documents, _ = imported("report.xlsx", "--sheet", "Stock", "--types", "n:number")
    check("or are converted", documents, [{"id": 1, "n": 5}, {"id": 2, "n": 6}, {"id": 3}])


def imported_sheet(rows, merged=()):
    with xlsxwriter.Workbook("sheet.xlsx") as book:
        sheet = book.add_worksheet()
        for area in merged:
            sheet.merge_range(area, "")
        for number, row in enumerate(rows):
            sheet.write_row(number, 0, row)
    return imported("sheet.xlsx")


def layouts():
    rows = [["Sales"], ["id", "Q1", None, 2024], [None, "in", "out", "in", "out"], [1, 2, 3, 4, 5]]
    documents, _ = imported_sheet(rows, ["A2:A3", "B2:C2", "D2:E2"])
    check("two rows of names", documents, [{"id": 1, "Q1 in": 2, "Q1 out": 3, "2024 in": 4, "2024 out": 5}])
    documents, _ = imported_sheet([["Sales"], ["by", None, "Ann"], ["for", "Bob"], ["id", "a", "b"], [1, "x", 2]])
    check("several texts above the names", documents, [{"id": 1, "a": "x", "b": 2}])
    rows = [["id", "n", "date", "price"], ["a", "=1+1", 45322, "$5"], ["North Total", 2], ["b", 3, 45323, "$6"]]
    says("doubtful cells", imported_sheet(rows)[1], "stored result 0", "(North Total)", "date:time", "price:number")
    documents, _ = imported_sheet([["id", "name"], ["a", "b"], ["c", "d"], [], ["e", "f", "check"], ["g", "h"]])
    check("a remark beside a row", [document["id"] for document in documents], ["a", "c", "e", "g"])


def number_formats():
    day = dt.datetime(2024, 1, 1, tzinfo=UTC)
    cells = [("#,##0.00 EUR", 1234.5, 1234.5), ("0.0 km", 0.5, 0.5), ("CHF 0", 7, 7), ("00.00", 7, 7),
             (r"00000\-0000", 21341234, "02134-1234"), ("00000;@", 2134, "02134"), ("00", 123, "123"),
             ("h:mm", 1.0625, "25:30:00"), ("mm:ss.0", 0.5, "12:00:00"), ("h:mm", 43830, day), ("d.m.yy h:00", 43830, day)]
    with xlsxwriter.Workbook("formats.xlsx", {"date_1904": True}) as book:
        sheet = book.add_worksheet()
        sheet.write_row(0, 0, ["id", "day", "value"])
        for row, (form, value, _) in enumerate(cells, 1):
            sheet.write_row(row, 0, [row, 43830])
            sheet.write(row, 2, value, book.add_format({"num_format": form}))
    documents, _ = imported("formats.xlsx", "--types", "day:time")
    check("formats", [document["value"] for document in documents], [expected for _, _, expected in cells])
    check("days since 1904", documents[0]["day"], day)


def bad_workbooks():
    whole = Path("report.xlsx").read_bytes()
    Path("cut.xlsx").write_bytes(whole[: len(whole) // 2])
    refused(["cut.xlsx"], "damaged or incomplete")
    with zipfile.ZipFile("report.xlsx") as source, zipfile.ZipFile("changed.xlsx", "w") as stored:
        for name in source.namelist():
            stored.writestr(name, source.read(name))
    Path("changed.xlsx").write_bytes(Path("changed.xlsx").read_bytes().replace(b"10115", b"10116"))
    refused(["changed.xlsx", "--sheet", "1"], "damaged or incomplete")
    shutil.copy("report.xlsx", "huge.xlsx")
    with zipfile.ZipFile("huge.xlsx", "a", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("xl/worksheets/sheet9.xml", b"<row/>" * 8_000_000)
    refused(["huge.xlsx"], "too large", "save the sheet as CSV")
    Path("text.xlsx").write_text("id,n\n1,2\n")
    refused(["text.xlsx"], "--format csv")


def libreoffice():
    report("report.xlsx")
    profile = f"-env:UserInstallation={Path('profile').absolute().as_uri()}"
    subprocess.run(["soffice", profile, "--headless", "--convert-to", "xlsx", "--outdir", "saved", "report.xlsx"],
                   check=True, capture_output=True)
    documents, _ = imported("saved/report.xlsx", "--sheet", "Orders 2024")
    check("formulas have results", documents, [dict(order, twice=2 * order["price"]) for order in ORDERS])


def mongodb():
    oid = bson.ObjectId("65a1b2c3d4e5f60718293a4b")
    document = {"_id": oid, "times": [MOMENT, {"old": LONG_AGO}], "n": 7, "long": bson.Int64(2**40), "x": 0.1,
                "huge": bson.Int64(-(2**60)), "price": bson.Decimal128("19.90"), "nan": float("nan"), "bytes": b"\0\1",
                "pi": bson.Decimal128("3.14159265358979323846"), "uuid": bson.Binary.from_uuid(ID),
                "ref": bson.DBRef("users", oid), "text": '{"$oid": 12345678901234567891}'}
    expected = dict(document, _id=str(oid), huge=str(-(2**60)), price=19.9, nan=None, pi="3.14159265358979323846",
                    uuid=str(ID), ref={"$ref": "users", "$id": str(oid)})
    for mode in ["CANONICAL", "RELAXED", "LEGACY"]:
        Path(f"{mode}.json").write_text(json_util.dumps(document, json_options=getattr(json_util, f"{mode}_JSON_OPTIONS")))
        documents, messages = imported(f"{mode}.json", key="_id")
        check(mode, documents, [expected])
        says(mode, messages, "--as-written", "more digits than ReQL holds: 2")
    documents, _ = imported("RELAXED.json", "--as-written")
    check("as written", documents[0]["_id"], {"$oid": str(oid)})


def other_forms_of_mongodb():
    Path("plain.json").write_text('{"_id": 1}')
    says("no types", imported("plain.json", "--key-field", "k")[1], "--pkey _id", "`k` gets no keys")
    dates = [{"$date": {"$numberLong": MOMENT.timestamp() * 1000}}, {"$date": str(MOMENT)}]
    Path("loose.json").write_text(json.dumps({"id": 1, "at": dates, "x": {"$numberDecimal": "-inf"}}))
    check("loose spellings", imported("loose.json", "--extended-json")[0], [{"id": 1, "at": [MOMENT, MOMENT], "x": "-Infinity"}])
    Path("a.bson").write_bytes(bson.encode({"_id": 1}))
    refused(["a.bson"], "bsondump")
    Path("shell.json").write_text('{_id: ObjectId("65a1b2c3d4e5f60718293a4b")}')
    refused(["shell.json"], "mongoexport")


def round_trips():
    """Stored documents that look like Extended JSON come back unchanged."""
    documents = [{"id": 1, "a": {"$oid": "65a1"}, "b": {"$date": "soon"}, "c": MOMENT, "n": 2.0**62},
                 {"id": 2, "a": None, "c": MOMENT.isoformat()}]
    r.table_create("own").run(conn)
    r.table("own").insert(documents).run(conn)
    for form in ["json", "ndjson", "csv"]:
        photondb("export", "-e", "test.own", "-d", form, "--format", form)
        check(form, imported(f"{form}/test/own.{form}")[0], documents)
    says("times in CSV", Path("csv/test/own.csv").read_text(), ",2024-02-29T13:05:07.250+00:00,")
    refused(["csv"], "is a folder")
    photondb("dump", "-e", "test.own", "-f", "own.tar.gz")
    for command in [["restore", "own.tar.gz"], ["import", "-d", "json"]]:
        r.table_drop("own").run(conn)
        photondb(*command)
        check(command[0], r.table("own").order_by("id").run(conn), documents)


def exported_workbook():
    r.table_create("sheet").run(conn)
    r.table("sheet").insert({"id": 1, "text": "=1+1", "at": MOMENT, "ok": True}).run(conn)
    photondb("export", "-e", "test.sheet", "-d", "book", "--format", "xlsx")
    cells = [(cell.value, cell.data_type) for cell in openpyxl.load_workbook("book/test/sheet.xlsx").active[2]]
    check("types of cells", cells, [(1, "n"), (MOMENT.replace(tzinfo=None), "d"), (True, "b"), ("=1+1", "s")])


def several_files():
    Path("a 1.csv").write_text("id,n\n1,2\n")
    Path("b.json").write_text(json.dumps({"data": [{"id": 2}]}))
    check("one table", imported("a 1.csv", "b.json")[0], [{"id": 1, "n": 2}, {"id": 2}])
    run("--db", "each", "-f", "a 1.csv", "b.json", "RELAXED.json")
    keys = {name: r.db("each").table(name).info()["primary_key"].run(conn) for name in r.db("each").table_list().run(conn)}
    check("a table for each", keys, {"a_1": "id", "b": "id", "RELAXED": "_id"})
    refused(["a 1.csv", "report.xlsx"], "--sheet")
    Path("nothing.json").write_text("")
    Path("none.json").write_text("[]")
    documents, messages = imported("none.json", "nothing.json", "RELAXED.json", key="_id")
    check("empty collections", len(documents), 1)
    says("empty collections", messages, "nothing.json has no documents")


def parquet():
    far = dt.datetime(9999, 1, 1, tzinfo=UTC)
    rows = [{"id": n, "at": MOMENT, "far": far, "tags": ["a", None], "in": {"ok": True, "ends": [far]}, "bytes": b"\0",
             "none": None} for n in range(200)]
    typed = {"f": (pa.float32(), 0.1, 0.1), "big": (pa.uint64(), 2**63, str(2**63)),
             "day": (pa.date32(), LONG_AGO.date(), LONG_AGO), "map": (pa.map_(pa.string(), pa.int8()), [("k", 1)], {"k": 1}),
             "price": (pa.decimal128(20, 2), decimal.Decimal("19.90"), 19.9), "uuid": (pa.uuid(), ID.bytes, str(ID)),
             "kind": (pa.dictionary(pa.int32(), pa.string()), "x", "x"), "json": (pa.json_(), '{"a":[1]}', {"a": [1]})}
    table = pa.Table.from_pylist(rows)
    for name, (kind, value, _) in typed.items():
        table = table.append_column(name, pa.array([value] * len(rows), kind))
    expected = [dict(row, **{name: value for name, (_, _, value) in typed.items()}) for row in rows]
    for codec in ["snappy", "zstd", "gzip", "lz4"]:
        pq.write_table(table, codec, compression=codec, row_group_size=70, use_deprecated_int96_timestamps=codec == "gzip")
        check(codec, imported(codec)[0], expected)
    pq.write_table(table.slice(0, 0), "empty.parquet")
    check("no rows", imported("empty.parquet")[0], [])
    Path("cut.parquet").write_bytes(Path("zstd").read_bytes()[:-100])
    refused(["cut.parquet"], "damaged or incomplete")
    pq.write_table(pa.table({"id": ["12 apples"]}), "summed.parquet", compression="none", write_page_checksum=True)
    check("checksums", imported("summed.parquet")[0], [{"id": "12 apples"}])
    Path("changed.parquet").write_bytes(Path("summed.parquet").read_bytes().replace(b"12 apples", b"13 apples"))
    refused(["changed.parquet"], "damaged or incomplete")


def parquet_values():
    values = {"bool": pa.array([True]), "decimal": pa.array([decimal.Decimal("1.5")]), "bytes": pa.array([b"abcd"], pa.binary(4))}
    columns = {name: array.dictionary_encode() for name, array in values.items()}
    columns["nested"] = pa.LargeListArray.from_arrays([0, 1], columns["bool"])
    columns["pair"] = pa.array([[1, 2]], pa.list_(pa.int8(), 2))
    columns["float"] = pa.array([2.0**31], pa.float32())
    columns["json"] = pa.array([json.dumps([2**60 + 1, 1])], pa.json_())
    columns["scalar"] = pa.array([str(2**64 - 1)], pa.json_())
    pq.write_table(pa.table({"id": [1], **columns}), "values.parquet")
    documents, messages = imported("values.parquet")
    check("values", documents, [{"id": 1, "bool": True, "decimal": 1.5, "bytes": b"abcd", "nested": [True], "pair": [1, 2],
                                 "float": 2**31, "json": [str(2**60 + 1), 1], "scalar": str(2**64 - 1)}])
    says("long integers in JSON", messages, "more digits than ReQL holds: 2")
    fine = {"at": pa.array([1_000_000_001], pa.timestamp("ns", "UTC")), "top": [float("inf")],
            "in": pa.array([{"at": -1}], pa.struct([("at", pa.timestamp("us"))]))}
    pq.write_table(pa.table({"id": [1], **fine}), "fine.parquet")
    check("all digits", imported("fine.parquet")[0],
          [{"id": 1, "at": "1970-01-01T00:00:01.000000001Z", "top": "Infinity", "in": {"at": "1969-12-31T23:59:59.999999Z"}}])
    rows = [{"id": 1, "zip": "01234", "code": "01", "month": "01"}, {"id": 2, "zip": "12345", "code": "1", "month": "12"},
            {"id": 3, "zip": None, "code": "2", "month": "12"}]
    pq.write_to_dataset(pa.Table.from_pylist(rows), "parts", partition_cols=["zip", "code", "month"])
    check("partitions", imported(*Path("parts").rglob("*.parquet"))[0], [dict(row, month=int(row["month"])) for row in rows])


for part in sys.argv[1:]:
    globals()[part]()
finish()
