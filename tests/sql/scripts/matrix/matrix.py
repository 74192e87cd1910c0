"""The same random writes go through every writer. Outcomes and rows must be equal, and each index must agree with a scan.

MATRIX_SEED chooses the tables, MATRIX_TABLES and MATRIX_WRITES say how many, and MATRIX_PARTITIONED=1 partitions them.
"""

import os
import re
import unittest
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random

from server import reql
from tables import TYPES, designs, number, value
from writers import NO_WRITERS, REFUSED, SKIPPED, STORED, WRITERS

SEED, TABLES, WRITES = (int(os.environ[f"MATRIX_{name}"]) for name in ("SEED", "TABLES", "WRITES"))
IS_PARTITIONED = os.environ.get("MATRIX_PARTITIONED") == "1"
KEYS = 6
ROOT = Path(__file__).parents[4]


def rows(table):
    """`_updated` is a time, and other fields with an underscore belong to indexes."""
    found = reql(f'{table}.orderBy("id")')
    return [{name: item for name, item in row.items() if item is not None and name[0] != "_"} for row in found]


class Matrix(unittest.TestCase):
    maxDiff = None

    def test_writers_agree(self):
        outcomes = Counter()
        for position, design in enumerate(designs(Random(SEED), TABLES)):
            columns = [column.definition()[:60] for column in design.columns]
            with self.subTest(seed=SEED, features=sorted(design.features), columns=columns), ExitStack() as stack:
                created = (kind(design, f"m{SEED}_{position}", IS_PARTITIONED) for kind in WRITERS)
                writers = [stack.enter_context(closing(writer)) for writer in created]
                self.write(design, writers, outcomes)
                self.compare_rows(design, writers)
                for writer in writers:
                    self.compare_indexes(design, writer)
        print(dict(outcomes))
        self.assertEqual({outcome for _, outcome in outcomes}, {STORED, SKIPPED, REFUSED}, outcomes)
        self.assertEqual({verb for verb, outcome in outcomes if outcome == STORED}, {"insert", "update", "delete"})

    def write(self, design, writers, outcomes):
        random, present = design.random, set()
        for serial in range(1, WRITES + 1):
            key = random.randrange(KEYS)
            verb = random.choice(["insert", *["update"] * 3, *["delete"] * 2]) if key in present else "insert"
            row = design.changes(serial, is_new=verb == "insert")
            arguments = {
                "insert": [row | {"id": number(key), "owner": value(f"{writers[0].schema}_{serial}")}],
                "update": [key, row],
                "delete": [key],
            }[verb]

            answers = {writer.name: getattr(writer, verb)(*arguments) for writer in writers}
            self.assertEqual(answers, dict.fromkeys(answers, answers["sql"]), f"{verb} {arguments}")
            outcomes[verb, answers["sql"]] += 1
            if answers["sql"] == STORED:
                present = present - {key} if verb == "delete" else present | {key}

            if serial == WRITES // 2:
                for writer in writers:
                    writer.halfway()
        self.assertEqual({row["id"] for row in rows(writers[0].table)}, present)

    def compare_rows(self, design, writers):
        def tables(writer):
            return {name: rows(f'r.db("{writer.schema}").table("{name}")') for name in ("t", "log")}

        def kept(writer):
            return rows(f'r.db("{writer.schema}").table("t-deleted-rows")')

        expected = tables(writers[0])
        if "generated column" in design.features:
            for row in expected["t"]:
                self.assertEqual(row["made"], f"{row['label']}{row['n']}")
        for writer in writers[1:]:
            self.assertEqual(tables(writer), expected, writer.name)

        if "kept deletions" in design.features:
            deleted = kept(writers[0])
            for writer in writers[1:]:
                found = kept(writer)
                if writer.erased:
                    self.assertEqual([row for row in found if row["n"] in writer.erased], [], writer.name)
                else:
                    self.assertEqual(found, deleted, writer.name)

    def compare_indexes(self, design, writer):
        def keys(text, *parameters):
            return sorted(key for (key,) in writer.sql.execute(text, parameters))

        def reql_keys(text):
            return sorted(reql(f'{writer.table}{text}.coerceTo("array")'))

        # An index cannot answer the second of each pair of conditions.
        stored = rows(writer.table)
        for column in design.columns:
            if column.is_indexed:
                for operator, operand in zip(("=", ">="), TYPES[column.type], strict=False):
                    test = f"{column.name} {operator} %s::{column.type}"
                    by_scan = keys(f"SELECT id FROM t WHERE ({test})::int = 1", operand.text)
                    self.assertEqual(keys(f"SELECT id FROM t WHERE {test}", operand.text), by_scan, (writer.name, test))
        for code in ("a", "b"):
            having = [row["id"] for row in stored if row.get("code") == code]
            self.assertEqual(keys("SELECT id FROM t WHERE code = %s AND n > 0", code), having, writer.name)
            having = [row["id"] for row in stored if row.get("code", "").lower() == code]
            self.assertEqual(keys("SELECT id FROM t WHERE lower(code) = %s", code), having, writer.name)

        if "text index" in design.features:
            having = [row["id"] for row in stored if row["label"].startswith("red ")]
            self.assertEqual(reql_keys('.getAll("red", {index: "words"})("id")'), having, writer.name)
        if "vector index" in design.features:
            having = [row["id"] for row in stored if "place" in row]
            self.assertEqual(reql_keys('.getNearest([0, 0], {index: "near"})("doc")("id")'), having, writer.name)

    def test_every_kind_of_writer_is_in_the_matrix(self):
        writes = re.compile(r"\b(WriteKind::(Insert|Replace)|(TermType|T)::(Insert|Delete)|ignore_write_hook)\b")
        files = [*ROOT.glob("src/**/src/**/*.rs"), *ROOT.glob("bindings/*/src/**/*.rs")]
        files = [path for path in files if "tests" not in path.relative_to(ROOT).parts]
        found = [path for path in files if writes.search(path.read_text(encoding="utf-8"))]
        found += (ROOT / "src/protocols").iterdir()

        known = [ROOT / source for source in [*NO_WRITERS, *(source for kind in WRITERS for source in kind.sources)]]
        self.assertEqual([source for source in known if not source.exists()], [])
        unknown = {str(path) for path in found if not any(path.is_relative_to(source) for source in known)}
        self.assertEqual(unknown, set(), "Add a writer to WRITERS, or the reason to NO_WRITERS.")


if __name__ == "__main__":
    unittest.main()
