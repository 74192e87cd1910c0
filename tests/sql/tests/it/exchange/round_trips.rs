//! Extreme values of every type go in by each way, and out by each other. They are equal, or were refused.

use photondb_sql::Postgres;
use postgres::Client;
use serde_json::{Value, json};

use super::values::{Column, columns};
use super::{Exchange, Rows, copy_in, copy_out, rows};

/// The table that SQL has filled, with one value in each row.
struct Source {
    exchange: Exchange,
    columns: Vec<Column>,
    rows: Rows,
    copies: usize,
}

fn create(client: &mut Client, table: &str, columns: &[Column]) {
    let columns: Vec<String> =
        columns.iter().map(|column| format!("\"{}\" {}", column.name, column.sql_type)).collect();
    rows(client, &format!("CREATE TABLE {table} (id int PRIMARY KEY, {})", columns.join(", ")));
}

fn all(table: &str) -> String {
    format!("SELECT * FROM {table} ORDER BY id")
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

impl Source {
    /// Inserts each value, and checks that it is stored as it was given, or refused like by `COPY`.
    fn fill() -> Self {
        let seed = photondb_sample::seed();
        println!("seed {seed}");
        let columns =
            columns(&mut fastrand::Rng::with_seed(seed), photondb_sample::size(5, 300, "random values"));
        let mut exchange = Exchange::start();
        let client = &mut exchange.client;
        create(client, "source", &columns);
        create(client, "refused", &columns);
        let mut id = 0;
        let mut faults = Vec::new();
        for Column { name, sql_type, storable, doubtful } in &columns {
            for text in storable.iter().chain(doubtful) {
                id += 1;
                let value = literal(text);
                if let Err(error) = client
                    .batch_execute(&format!("INSERT INTO source (id, \"{name}\") VALUES ({id}, {value})"))
                {
                    let csv = format!("id,{name}\n{id},\"{}\"\n", text.replace('"', "\"\""));
                    let is_copied =
                        copy_in(client, &format!("refused (id, \"{name}\")"), csv.as_bytes()).is_ok();
                    faults.extend(
                        (is_copied || !doubtful.contains(text)).then(|| format!("{name}: {text}: {error:?}")),
                    );
                    continue;
                }
                let is_same = format!(
                    "SELECT \"{name}\" = {value}::{sql_type}, \"{name}\" FROM source WHERE id = {id}"
                );
                let found = rows(client, &is_same).remove(0);
                faults.extend(
                    (found[0].as_deref() != Some("t")).then(|| format!("{name}: {text} became {found:?}")),
                );
            }
        }
        assert!(faults.is_empty(), "{}", faults.join("\n"));
        Self { rows: exchange.sql(&all("source")), exchange, columns, copies: 0 }
    }

    /// Creates an empty table with the same columns.
    fn new_table(&mut self) -> String {
        self.copies += 1;
        let table = format!("copy_{}", self.copies);
        create(&mut self.exchange.client, &table, &self.columns);
        table
    }

    fn documents(&self, table: &str) -> Value {
        let term = json!([41, [[15, [table]]], {"index": "id"}]).to_string();
        self.exchange.database.server.connect().expect("it connects").value(&term).expect(table)
    }

    /// The values in which some rows differ from the source's. A workbook reports that it loses blank texts. ReQL and
    /// HTTP return the stored form of a plain decimal, which has no trailing zeros.
    fn differences(&self, way: &str, copy: &Rows) -> Vec<String> {
        assert_eq!(copy.len(), self.rows.len(), "{way}");
        let mut differences = Vec::new();
        for (expected, found) in self.rows.iter().zip(copy) {
            assert_eq!(expected.len(), found.len(), "{way}");
            let names = ["id"].into_iter().chain(self.columns.iter().map(|column| column.name));
            for ((expected, found), name) in expected.iter().zip(found).zip(names) {
                let is_stored_form = name == "plain" && (way.starts_with("ReQL") || way.starts_with("GET"));
                if expected == found || is_stored_form && expected.as_deref().map(trimmed) == found.as_deref()
                {
                    continue;
                }
                let is_blank = expected.as_deref().is_some_and(|text| text.trim().is_empty());
                if !(way.contains("xlsx") && is_blank && found.is_none()) {
                    differences.push(format!("{way}: {expected:?} became {found:?}"));
                }
            }
        }
        differences
    }

    /// Compares a table with the source, as SQL and as ReQL see them.
    fn assert_same(&mut self, way: &str, table: &str) {
        let copy = self.exchange.sql(&all(table));
        let differences = self.differences(way, &copy);
        assert!(differences.is_empty(), "{}", differences.join("\n"));
        if !way.contains("xlsx") || copy == self.rows {
            assert_eq!(
                without_nulls(self.documents(table)),
                without_nulls(self.documents("source")),
                "{way}"
            );
        }
    }

    /// Takes a file in by the command and by HTTP, without any description of its table.
    fn assert_imports(&mut self, way: &str, extension: &str, bytes: &[u8]) {
        self.exchange.write(&format!("alone.{extension}"), bytes);
        let table = self.new_table();
        self.exchange.run(&format!("import -f alone.{extension} --table {table} --force"));
        self.assert_same(&format!("{way}, import"), &table);
        let table = self.new_table();
        let path = format!("{table}/documents?name=a.{extension}");
        self.exchange.http("POST", &path, "Content-Type: application/octet-stream", bytes);
        self.assert_same(&format!("{way}, upload"), &table);
    }

    fn assert_copies(&mut self, way: &str, csv: &[u8]) {
        let table = self.new_table();
        copy_in(&mut self.exchange.client, &table, csv).expect(way);
        self.assert_same(&format!("{way}, COPY"), &table);
    }

    /// Takes documents in as applications write them.
    fn assert_writes(&mut self, way: &str, lines: &str) {
        let array = format!("[{}]", lines.lines().collect::<Vec<_>>().join(","));
        for (kind, body) in [("x-ndjson", lines), ("json", &array)] {
            let table = self.new_table();
            let header = format!("Content-Type: application/{kind}");
            self.exchange.http("POST", &format!("{table}/documents"), &header, body.as_bytes());
            self.assert_same(&format!("{way}, POST of {kind}"), &table);
        }
    }
}

/// A decimal without trailing zeros.
fn trimmed(decimal: &str) -> &str {
    if decimal.contains('.') { decimal.trim_end_matches('0').trim_end_matches('.') } else { decimal }
}

/// In a declared column, null and a missing field are the same.
fn without_nulls(mut documents: Value) -> Value {
    for document in documents.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut) {
        document.retain(|_, value| !value.is_null());
    }
    documents
}

/// A value as drivers send it.
fn term(value: &Value) -> Value {
    match value {
        Value::Array(items) => json!([2, items.iter().map(term).collect::<Vec<_>>()]),
        Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), term(field))).collect(),
        other => other.clone(),
    }
}

#[test]
#[ignore = "long run"]
fn exports_come_back_by_every_way() {
    let mut source = Source::fill();
    for format in ["csv", "json", "ndjson", "parquet", "xlsx"] {
        let messages = source.exchange.run(&format!("export -d {format} -e test.source --format {format}"));
        assert_eq!(
            messages.contains("`words`: texts that are empty or blank"),
            format == "xlsx",
            "{messages}"
        );
        let file = format!("{format}/test/source.{format}");
        let bytes = source.exchange.read(&file);
        source.assert_imports(format, format, &bytes);
        source.exchange.run(&format!("import -f {file} --table new_{format}"));
        source.assert_same(&format!("{format}, new table"), &format!("new_{format}"));
        match format {
            "csv" => source.assert_copies(format, &bytes),
            "ndjson" => source.assert_writes(format, &String::from_utf8_lossy(&bytes)),
            _ => {}
        }
        source.exchange.sql("ALTER TABLE source RENAME TO original");
        source.exchange.run(&format!("import -d {format}"));
        source.assert_same(&format!("{format}, folder"), "source");
        source.exchange.sql("DROP TABLE source");
        source.exchange.sql("ALTER TABLE original RENAME TO source");
    }
    source.exchange.run("export -d marked -e test.source --format csv --spreadsheet --delimiter ;");
    source.exchange.run("import -f marked/test/source.csv --table marked");
    source.assert_same("CSV for spreadsheets", "marked");
}

#[test]
fn files_and_migrations_keep_trailing_zeros() {
    let mut exchange = Exchange::start();
    exchange.sql(
        r#"CREATE TABLE t (id int PRIMARY KEY, n numeric, list numeric[], j jsonb);
        INSERT INTO t VALUES (1, 1.50, '{1.0,NULL,2.25}', '{"a": 1.50}'), (2, 1.5, NULL, NULL), (3, 100, '{3.000}', NULL)"#,
    );
    let decimals = |table: &str| format!("SELECT n, list FROM {table} ORDER BY id");
    let expected = exchange.sql(&decimals("t"));
    for format in ["csv", "json", "parquet", "xlsx"] {
        exchange.run(&format!("export -d {format} -e test.t --format {format}"));
        exchange.run(&format!("import -f {format}/test/t.{format} --table t_{format}"));
        assert_eq!(exchange.sql(&decimals(&format!("t_{format}"))), expected, "{format}");
    }
    exchange.sql("TRUNCATE t_json");
    exchange.write(
        "numbers.json",
        r#"[{"id": 1, "n": 1.50, "list": [1.0, null, 2.25]}, {"id": 2, "n": 1.5}, {"id": 3, "n": 1e2, "list": [3.000]}]"#,
    );
    exchange.run("import -f numbers.json --table t_json --force");
    assert_eq!(exchange.sql(&decimals("t_json")), expected);

    let mut destination = Exchange::start();
    let migrate = format!("migrate --from 127.0.0.1:{}", exchange.database.server.port());
    destination.run(&migrate);
    assert_eq!(destination.sql(&all("t")), exchange.sql(&all("t")));
    exchange
        .sql(r#"UPDATE t SET n = 1.5, j = '{"a": 1.5}' WHERE id = 1; UPDATE t SET n = 1.500 WHERE id = 2"#);
    destination.run(&format!("{migrate} --resume"));
    assert_eq!(destination.sql(&all("t")), exchange.sql(&all("t")));
}

#[test]
fn copy_and_http_come_back_by_every_way() {
    let mut source = Source::fill();
    let csv = copy_out(&mut source.exchange.client, &all("source"));
    source.assert_copies("COPY", &csv);
    source.assert_imports("COPY", "csv", &csv);
    source.exchange.run("export -d out -e test.source --format csv");
    assert_eq!(
        String::from_utf8_lossy(&source.exchange.read("out/test/source.csv")),
        String::from_utf8_lossy(&csv)
    );

    let lines = source.exchange.http("GET", "source/documents", "Accept: application/x-ndjson", b"");
    source.assert_writes("GET", &lines);
    source.assert_imports("GET", "ndjson", lines.as_bytes());
}

#[test]
fn what_a_driver_reads_comes_back_by_every_way() {
    let mut source = Source::fill();
    let documents = source.documents("source");
    let lines: String =
        documents.as_array().into_iter().flatten().map(|document| format!("{document}\n")).collect();
    source.assert_writes("ReQL", &lines);
    source.assert_imports("ReQL", "ndjson", lines.as_bytes());
    for (way, rows) in [("ReQL, insert", term(&documents)), ("ReQL, copy", json!([15, ["source"]]))] {
        let table = source.new_table();
        let insert = json!([56, [[15, [table]], rows]]).to_string();
        let summary =
            source.exchange.database.server.connect().expect("it connects").value(&insert).expect(way);
        assert_eq!(summary["errors"], 0, "{summary}");
        source.assert_same(way, &table);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgresql_reads_our_csv_and_we_read_its_own() {
    let mut source = Source::fill();
    let postgres = Postgres::start();
    let mut client = postgres.connect();
    create(&mut client, "source", &source.columns);
    source.exchange.run("export -d out -e test.source --format csv");
    copy_in(&mut client, "source", &source.exchange.read("out/test/source.csv"))
        .expect("PostgreSQL reads it");
    let differences = source.differences("PostgreSQL", &rows(&mut client, &all("source")));
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    rows(&mut client, "SET TimeZone = 'Europe/Amsterdam'");
    source.assert_imports("PostgreSQL", "csv", &copy_out(&mut client, &all("source")));
}
