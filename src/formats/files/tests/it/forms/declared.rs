//! Values are read as the types of their declared columns.

use std::io::{Cursor, Write};

use photondb_datum::Datum;
use photondb_files::{DeclaredColumns, Destination, Format, ReadOptions};

use super::{json, read_with};

/// Options for a table with the key `id` and the column `v`.
fn declared(column_type: &str) -> ReadOptions {
    let info = format!(
        r#"{{"primary_key": "id", "columns": [{{"name": "id", "type": "integer"}}, {{"name": "v", "type": "{column_type}"}}]}}"#
    );
    let destination = Destination::new("id").with_columns(DeclaredColumns::from_info(&json(&info)));
    ReadOptions { destination: Some(destination), ..ReadOptions::default() }
}

fn values(text: &str, format: Format, options: &ReadOptions) -> Result<Datum, String> {
    let (documents, _) = read_with(text.as_bytes(), format, options)?;
    Ok(Datum::array(documents.iter().filter_map(|document| document.get("v"))))
}

#[test]
fn cells_get_the_declared_type() {
    for (column_type, text, expected) in [
        ("text", "id,v\n1,12345\n2,\n3,\"\"\n4, a \n5,null\n", r#"["12345",null,""," a ","null"]"#),
        ("text", "ID, V\n1, a\n", r#"["a"]"#),
        ("boolean", "id,v\n1,t\n2,WAHR\n3,0\n4,NULL\n", "[true,true,false,null]"),
        ("integer", "id,v\n1,7.0\n2,007\n", "[7,7]"),
        (
            "numeric(30, 2)",
            "id;v\n1;12.345.678.901.234.567.890,25\n2;1.000\n",
            r#"["12345678901234567890.25","1000.00"]"#,
        ),
        ("numeric(8, 2)", "id,v\n1,\"$1,234.50\"\n", "[1234.5]"),
        ("timestamptz", "id,v\n1,31.12.2024 10:00:00.123456+01\n", r#"["2024-12-31T09:00:00.123456Z"]"#),
        ("interval", "id,v\n1,1 day 01:30:00\n", r#"["P1DT1H30M"]"#),
        ("text[]", "id,v\n1,\"{a,NULL}\"\n2,\"[1.50]\"\n", r#"[["a",null],["1.50"]]"#),
        ("integer", "id,v\n1,2\n2,3\nTotal,5\n", "[2,3]"),
    ] {
        assert_eq!(values(text, Format::Csv, &declared(column_type)), Ok(json(expected)), "{text}");
    }
}

#[test]
fn doubtful_cells_are_refused_at_their_line() {
    for (column_type, text, expected) in [
        ("real", "id,v\n1,1.5\n2,much\n", "line 3: `v`"),
        ("integer", "id,v\n1,1.5\n", "line 2: `v`"),
        ("integer", "id;v\n1;1.000\n", "decimal=point or decimal=comma"),
        ("date", "id,v\n1,12/11/2024\n", "dates=day-first"),
        ("date", "id,v\n1,1704060101\n", "is not a date"),
        ("timestamp", "id,v\n1,now\n", "is not a date"),
        ("text", "id,V,v2\n1,a,b\nx,c,d\n", "line 3: `id`"),
    ] {
        let error = values(text, Format::Csv, &declared(column_type)).expect_err(text);
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn json_keeps_the_digits_of_declared_columns() {
    let time = r#"{"$reql_type$": "TIME", "epoch_time": 5.000001, "timezone": "+00:00"}"#;
    for (column_type, value, expected, is_also_as_written) in [
        ("numeric(20, 9)", "1234567890.123456789", r#""1234567890.123456789""#, true),
        ("bigint[]", "[1, 9223372036854775807]", r#"[1,"9223372036854775807"]"#, true),
        ("timestamp", time, r#""1970-01-01T00:00:05.000001Z""#, true),
        ("jsonb", r#"{"v": 1.50}"#, r#"{"v":1.5}"#, true),
        ("text", "1.50", r#""1.50""#, false),
    ] {
        let text = format!(r#"[{{"id": 1, "w": "\"v\": 1", "v": {value}}}]"#);
        let expected = Ok(json(&format!("[{expected}]")));
        assert_eq!(values(&text, Format::Json, &declared(column_type)), expected);
        let as_written = ReadOptions { as_written: true, ..declared(column_type) };
        assert_eq!(values(&text, Format::Json, &as_written) == expected, is_also_as_written, "{text}");
    }
}

#[test]
fn floating_point_columns_take_numbers_that_are_not_finite() {
    for (column_type, fields, expected) in [
        ("real", r#""v": NaN"#, r#""NaN""#),
        ("double precision", r#""w": NaN, "V": -Infinity"#, r#"["-Infinity"]"#),
        ("real[]", r#""v": [1, Infinity]"#, r#"[1, "Infinity"]"#),
        ("real", r#""_id": 1, "v": {"$numberDouble": "NaN"}"#, r#""NaN""#),
    ] {
        let text = format!("{{\"id\": 2, {fields}}}");
        let expected = json(&format!("[{expected}]"));
        assert_eq!(values(&text, Format::Ndjson, &declared(column_type)), Ok(expected), "{fields}");
    }
}

#[test]
fn other_declared_columns_refuse_numbers_that_are_not_finite() {
    for (column_type, fields) in [
        ("integer", r#""v": NaN"#),
        ("numeric", r#""w": NaN, "V": -Infinity"#),
        ("jsonb", r#""v": [1, NaN]"#),
        ("integer", r#""_id": 1, "v": {"$numberDouble": "NaN"}"#),
    ] {
        let text = format!("{{\"id\": 1}}\n{{\"id\": 2, {fields}}}");
        let error = values(&text, Format::Ndjson, &declared(column_type)).expect_err(fields);
        assert!(error.to_lowercase().contains("line 2: `v`"), "{error}");
    }
    assert_eq!(
        values(r#"{"id": 1, "v": null, "w": NaN}"#, Format::Ndjson, &declared("real")),
        Ok(json("[null]"))
    );
}

/// A workbook whose only row has an error in the second column, which has this name.
fn workbook_with_error(name: &str) -> Vec<u8> {
    let relation = |kind: &str, target: &str| {
        let kind = format!("http://schemas.openxmlformats.org/officeDocument/2006/relationships/{kind}");
        format!(r#"<Relationships><Relationship Id="a" Type="{kind}" Target="{target}"/></Relationships>"#)
    };
    let sheets = r#"<workbook><sheets><sheet name="s" sheetId="1" r:id="a"/></sheets></workbook>"#;
    let sheet = format!(
        r#"<worksheet><sheetData>
        <row r="1"><c r="B1" t="str"><v>id</v></c><c r="C1" t="str"><v>{name}</v></c></row>
        <row r="2"><c r="B2"><v>1</v></c><c r="C2" t="e"><v>#DIV/0!</v></c></row>
        </sheetData></worksheet>"#
    );

    let mut package = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, text) in [
        ("_rels/.rels", relation("officeDocument", "xl/workbook.xml")),
        ("xl/workbook.xml", sheets.to_owned()),
        ("xl/_rels/workbook.xml.rels", relation("worksheet", "worksheets/sheet1.xml")),
        ("xl/worksheets/sheet1.xml", sheet),
    ] {
        package.start_file(path, zip::write::SimpleFileOptions::default()).expect("begins");
        package.write_all(text.as_bytes()).expect("writes");
    }
    package.finish().expect("ends").into_inner()
}

#[test]
fn errors_of_a_workbook_are_only_refused_in_declared_columns() {
    let read = |name| read_with(&workbook_with_error(name), Format::Xlsx, &declared("real"));
    assert_eq!(read("v"), Err("f: line 2: `v`: the cell has the error #DIV/0!".to_owned()));
    assert_eq!(read("w").expect("reads").0, [json(r#"{"id": 1}"#)]);
}
