//! Values that the numbers and times of ReQL cannot hold keep all their digits.

use photondb_datum::Datum;
use photondb_files::{Destination, Format, ReadOptions, Rows, Source, TypeList};

use super::{json, read_with};

const MICROSECONDS: &str = "2024-01-01T10:00:00.123456Z";

/// The values of the field `v`, and the type with which the table has to declare it.
fn import(text: &str, format: Format, table: Destination) -> (Datum, Option<String>) {
    let options = ReadOptions { destination: Some(table), ..ReadOptions::default() };
    let rows = Rows::open("f", &mut Source::memory(text.to_owned()), format, &options).expect(text);
    let needed = rows.description().needed_columns.first().map(|column| column.column_type.to_string());
    let (documents, _) = read_with(text.as_bytes(), format, &options).expect(text);
    (Datum::array(documents.iter().filter_map(|document| document.get("v"))), needed)
}

fn table(cells: &[&str]) -> String {
    cells.iter().fold("k,v\n".to_owned(), |text, cell| format!("{text}a,{cell}\n"))
}

fn lines(values: &[&str]) -> String {
    values.iter().map(|value| format!("{{\"v\": {value}}}\n")).collect()
}

#[test]
fn a_new_table_declares_what_it_needs() {
    for (text, format, values, declared) in [
        (table(&[MICROSECONDS, ""]), Format::Csv, format!("[\"{MICROSECONDS}\",null]"), "timestamptz"),
        (
            table(&["inf", "5", "-Infinity"]),
            Format::Csv,
            r#"["Infinity",5,["-Infinity"]]"#.into(),
            "double precision",
        ),
        (
            lines(&["5", "null", "1234567890123456789"]),
            Format::Json,
            r#"[5,null,"1234567890123456789"]"#.into(),
            "bigint",
        ),
        (
            lines(&["3.14159265358979323846"]),
            Format::Ndjson,
            r#"["3.14159265358979323846"]"#.into(),
            "numeric",
        ),
    ] {
        let found = import(&text, format, Destination::planned("id"));
        assert_eq!(found, (json(&values), Some(declared.to_owned())), "{text}");
    }
}

#[test]
fn otherwise_a_column_of_a_table_is_text() {
    for (cells, is_new) in [
        ([MICROSECONDS, "2024-01-01"], false),
        (["inf", "5"], false),
        ([MICROSECONDS, "n/a"], true),
        (["2024-01-01T10:00:00.123000001Z", "2024-01-01"], true),
        (["2024-01-01", "infinity"], true),
        (["0.5", "3.14159265358979323846"], true),
        (["[1]", "[1234567890123456789]"], true),
    ] {
        let destination = if is_new { Destination::planned("id") } else { Destination::new("id") };
        assert_eq!(
            import(&table(&cells), Format::Csv, destination),
            (Datum::array(cells.map(Datum::from)), None)
        );
    }
}

#[test]
fn otherwise_numbers_of_json_are_strings() {
    for (values, expected) in [
        (["1234567890123456789", r#""a""#], r#"["1234567890123456789","a"]"#),
        (
            ["[1152921504606846976]", r#"{"n": -1.00000000000000000001}"#],
            r#"[["1152921504606846976"],{"n":"-1.00000000000000000001"}]"#,
        ),
        (["[Infinity, -inf]", "NaN"], r#"[["Infinity","-Infinity"],null]"#),
        // These are doubles, as various programs print them.
        (["0.30000000000000004", "1.000000000000000056e-01"], "[0.30000000000000004,0.1]"),
        (["9007199254740992", "1000000000000000000000"], "[9007199254740992,1e21]"),
    ] {
        assert_eq!(
            import(&lines(&values), Format::Ndjson, Destination::planned("id")),
            (json(expected), None)
        );
    }
    let existing = import(&lines(&["9007199254740993"]), Format::Ndjson, Destination::new("id"));
    assert_eq!(existing, (json(r#"["9007199254740993"]"#), None));
}

#[test]
fn a_key_that_documents_lack_is_not_declared() {
    let (_, declared) = import("{\"v\": 1234567890123456789}\n{}", Format::Ndjson, Destination::planned("v"));
    assert_eq!(declared, None);
}

#[test]
fn times_are_only_rounded_on_request() {
    let mut destination = Destination::new("id");
    let rounded = photondb_datum::pseudo::time(1_704_103_200.123, "+00:00");
    destination.add(&Datum::object([("v", rounded.clone())]));
    let mut options = ReadOptions { destination: Some(destination), ..ReadOptions::default() };
    let text = table(&[MICROSECONDS]);
    let error = read_with(text.as_bytes(), Format::Csv, &options).expect_err("strings beside times");
    assert!(error.contains("line 2") && error.contains("use types=auto,v:time to round"), "{error}");

    options.types = "auto,v:time".parse::<TypeList>().expect("types").0;
    let (documents, notes) = read_with(text.as_bytes(), Format::Csv, &options).expect("reads");
    assert_eq!(documents[0].get("v"), Some(rounded));
    assert!(notes[0].contains("rounded to milliseconds"), "{notes:?}");
}
