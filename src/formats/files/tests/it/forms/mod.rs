//! The same documents, saved in the formats of many programs, operating systems and countries.
//! Reading returns the same documents, or an error that explains what to do.

mod declared;
mod digits;
mod limits;
mod losses;
mod wrappers;

use photondb_datum::Datum;
use photondb_files::{Format, ReadOptions, Rows, Source};

const PEOPLE: &str = include_str!("../../samples/people.csv");

fn read_with(
    bytes: &[u8],
    format: Format,
    options: &ReadOptions,
) -> Result<(Vec<Datum>, Vec<String>), String> {
    let mut source = Source::memory(bytes.to_vec());
    let mut rows = Rows::open("f", &mut source, format, options).map_err(|error| error.to_string())?;
    let mut documents = Vec::new();
    while let Some(row) = rows.next_row().map_err(|error| error.to_string())? {
        documents.push(row.document);
    }
    Ok((documents, rows.notes().iter().map(ToString::to_string).collect()))
}

fn read(bytes: &[u8]) -> Result<(Vec<Datum>, Vec<String>), String> {
    read_with(bytes, Format::Csv, &ReadOptions::default())
}

fn json(text: &str) -> Datum {
    photondb_datum::json::parse(text.as_bytes(), photondb_datum::json::ParseLimits::default()).expect("JSON")
}

fn people() -> Vec<Datum> {
    let person = |text: &str, day: f64| {
        let born = photondb_datum::pseudo::time(day * 86_400.0, "+00:00");
        json(text)
            .as_object()
            .map(|object| Datum::Object(object.clone().with("born".into(), born)))
            .expect("an object")
    };
    vec![
        person(
            r#"{"id":1,"name":"Zoë Müller","city":"Zürich","height":1.75,"weight_kg":62.5,"active":true}"#,
            7669.0,
        ),
        person(
            r#"{"id":2,"name":"Bob Lee","city":"Oslo","height":1.82,"weight_kg":80.25,"active":false}"#,
            5493.0,
        ),
        person(
            r#"{"id":3,"name":"Moe, Ann","city":"Rome","height":1.61,"weight_kg":1055.5,"active":true}"#,
            11493.0,
        ),
    ]
}

/// The sample with another separator. The only cell that contains a comma keeps its quotes.
fn separated(separator: &str) -> String {
    PEOPLE.replace(", ", "\0").replace(',', separator).replace('\0', ", ")
}

fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn all_common_formats_yield_the_same_documents() {
    let semicolons = separated(";");
    let decimal_commas =
        semicolons.replace("1.", "1,").replace("2.5", "2,5").replace("0.25", "0,25").replace("5.5", "5,5");
    let header = PEOPLE.lines().next().expect("a header");
    let lines: Vec<&str> = PEOPLE.lines().collect();
    let with_rows = |top: &str, bottom: &str| format!("{top}{PEOPLE}{bottom}");
    let forms: Vec<(&str, Vec<u8>)> = vec![
        ("as it is", PEOPLE.into()),
        ("a byte-order mark", format!("\u{feff}{PEOPLE}").into()),
        ("UTF-16 with a mark", utf_16(&format!("\u{feff}{PEOPLE}"))),
        ("tabs in UTF-16, as Excel's Unicode text", utf_16(&format!("\u{feff}{}", separated("\t")))),
        ("semicolons", semicolons.clone().into()),
        ("tabs", separated("\t").into()),
        ("bars", separated("|").into()),
        ("sep= line", format!("sep=;\r\n{semicolons}").into()),
        ("decimal commas", decimal_commas.clone().into()),
        ("thousands points", decimal_commas.replace("1055,5", "1.055,5").into()),
        ("thousands spaces", decimal_commas.replace("1055,5", "1\u{a0}055,5").into()),
        ("thousands commas", PEOPLE.replace("1055.5", "\"1,055.5\"").into()),
        ("CRLF", PEOPLE.replace('\n', "\r\n").into()),
        ("CR", PEOPLE.replace('\n', "\r").into()),
        ("mixed line ends", PEOPLE.replacen('\n', "\r\n", 2).into()),
        ("no last line end", PEOPLE.trim_end().into()),
        ("blank lines", PEOPLE.replacen('\n', "\n\n   \n", 2).into()),
        ("blanks after separators", separated(", ").into()),
        (
            "blanks behind names",
            PEOPLE.replacen("name,", "name ,", 1).replacen("city,", "\u{a0}city\u{a0},", 1).into(),
        ),
        ("blanks around values", PEOPLE.replace("Oslo", " Oslo ").replace("1.82", " 1.82 ").into()),
        ("every cell in quotes", quoted().into()),
        ("a last separator", lines.iter().map(|line| format!("{line},\n")).collect::<String>().into()),
        ("rows of separators", with_rows("", ",,,,,,\n,,,,,,\n").into()),
        ("a title", with_rows("People,,,,,,\n,,,,,,\n", "").into()),
        ("a title without separators", with_rows("People\n\n", "").into()),
        ("comments", with_rows("# Exported: 2024-01-31\n# Source: a, b\n", "").into()),
        ("names of groups", with_rows("Person,,,Values,,,\n", "").into()),
        ("units", PEOPLE.replacen('\n', "\n,,,m,kg,,\n", 1).into()),
        (
            "totals",
            PEOPLE
                .replacen("id,", "row,", 1)
                .replace("\n1,", "\na,")
                .replace("\n2,", "\nb,")
                .replace("\n3,", "\nc,")
                .into(),
        ),
        ("a code fence", format!("```csv\n{PEOPLE}```\n").into()),
        ("the header twice", format!("{PEOPLE}{header}\n").into()),
        ("day first", dates(|[year, month, day]| format!("{day}/{month}/{year}")).into()),
        ("month first", dates(|[year, month, day]| format!("{month}/{day}/{year}")).into()),
        ("dots", dates(|[year, month, day]| format!("{day}.{month}.{year}")).into()),
        ("TRUE and FALSE", PEOPLE.replace("true", "TRUE").replace("false", "FALSE").into()),
        ("German booleans", PEOPLE.replace("true", "WAHR").replace("false", "FALSCH").into()),
        ("dates without separators", dates(|[year, month, day]| format!("{year}{month}{day}")).into()),
        ("exponents", PEOPLE.replace("1.75", "1.75E+00").replace("62.5", "6.25E+1").into()),
        (
            "spreadsheet dates",
            PEOPLE
                .replace("1990-12-31", "33238")
                .replace("1985-01-15", "31062")
                .replace("2001-06-20", "37062")
                .into(),
        ),
        (
            "units in cells",
            PEOPLE
                .replace("62.5", "62.5 kg")
                .replace("80.25", "80.25 kg")
                .replace("1055.5", "1055.5 kg")
                .into(),
        ),
        ("a last character of DOS", format!("{PEOPLE}\u{1a}").into()),
        ("gzip", packed(PEOPLE)),
    ];
    for (form, bytes) in forms {
        let found = read(&bytes).map(|(documents, _)| documents);
        if form == "totals" {
            let sums = "Total,,,5.18,1198.25,,\n";
            let with_total = [&*bytes, sums.as_bytes()].concat();
            assert_eq!(read(&with_total).map(|(documents, _)| documents), found, "{form}");
            assert_eq!(found.map(|documents| documents.len()), Ok(3), "{form}");
            continue;
        }
        assert_eq!(found, Ok(people()), "{form}: {}", String::from_utf8_lossy(&bytes));
    }
}

fn quoted() -> String {
    let quote = |line: &str| {
        let cells = line.replace("\"Moe, Ann\"", "Moe\0 Ann");
        cells.split(',').map(|cell| format!("\"{}\"", cell.replace('\0', ","))).collect::<Vec<_>>().join(",")
            + "\n"
    };
    PEOPLE.lines().map(quote).collect()
}

fn dates(write: impl Fn([&str; 3]) -> String) -> String {
    ["1990-12-31", "1985-01-15", "2001-06-20"].iter().fold(PEOPLE.to_owned(), |text, date| {
        text.replace(date, &write([&date[..4], &date[5..7], &date[8..]]))
    })
}

fn packed(text: &str) -> Vec<u8> {
    use std::io::Write;
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(text.as_bytes()).expect("packs");
    packer.finish().expect("packs")
}

#[test]
fn ambiguous_values_are_errors_with_line_and_option() {
    for (text, parts) in [
        (
            "id,day\n1,12/11/2024\n2,01/02/2024\n",
            vec!["f: line 2: `day` contains `12/11/2024`", "dates=day-first or dates=month-first"],
        ),
        ("id,n\n1,\"1,234\"\n", vec!["f: line 2: `n` contains `1,234`", "decimal=point or decimal=comma"]),
        ("id;n\n1;1.234\n2;5.678\n", vec!["f: line 2: `n` contains `1.234`", "decimal="]),
        (
            "id,n\n1,\"12,5\"\n",
            vec!["f: line 2: `n` contains `12,5`, which could be a fraction or two values"],
        ),
        ("id,n\n1,\"a\n2,b\n", vec!["f: line 2: a quote is opened here"]),
        ("id,n\n1,a,b\n", vec!["f: line 2: 3 values for 2 columns", "need quotes"]),
        (
            "1,Ann,30\n2,Bob,40\n",
            vec!["f: line 1: the first line seems to contain values", "no_header custom_header="],
        ),
        ("", vec!["f: the file is empty"]),
        ("PK\u{3}\u{4}....", vec!["f: this is a workbook", "format=xlsx"]),
    ] {
        let error = read(text.as_bytes()).expect_err(text);
        parts.iter().for_each(|part| assert!(error.contains(part), "{text:?}: {error}"));
    }
}

#[test]
fn other_encodings_must_be_named_and_are_refused_before_the_first_document() {
    let filler = 20_000;
    for (format, start, row, end) in [
        (Format::Csv, "name\n", "a name in plain ASCII\n", ""),
        (Format::Ndjson, "", "{\"name\":\"ASCII\"}\n", "\"}"),
    ] {
        for (label, name) in [("windows-1250", "Erdős"), ("windows-1252", "Köln"), ("shift_jis", "東京")]
        {
            let field = if format == Format::Csv { "" } else { "{\"name\":\"" };
            let text = format!("{start}{}{field}{name}{end}\n", row.repeat(filler));
            let bytes =
                encoding_rs::Encoding::for_label(label.as_bytes()).expect("known").encode(&text).0.to_vec();

            let mut stream = Source::stream(std::io::Cursor::new(bytes.clone())).expect("opens");
            let error = Rows::open("f", &mut stream, format, &ReadOptions::default()).err().expect(label);
            assert_eq!(error.line_number(), Some(text.lines().count() as u64));
            assert!(error.to_string().contains("use encoding=NAME"), "{error}");

            let named = ReadOptions { encoding: label.parse().ok(), ..ReadOptions::default() };
            let (documents, _) = read_with(&bytes, format, &named).expect(label);
            assert_eq!(documents[filler].get("name"), Some(Datum::from(name)));
        }
    }
    assert!(read(&utf_16(PEOPLE)).expect_err("no mark").contains("use encoding=NAME"));
}

#[test]
fn a_european_table_may_have_an_optional_last_column() {
    let text = "id;name;price;since;note\n1;Müller;11,50;31.12.2024;ok\n2;Lee;8,00;15.01.2025;\n3;Ng;1,25;01.02.2025;\n";
    for text in [text.to_owned(), text.replace(";\n", "\n")] {
        let (documents, _) = read(text.as_bytes()).expect("reads");
        let column = |name| Datum::array(documents.iter().filter_map(|document| document.get(name)));
        assert_eq!([column("price"), column("note")], [json("[11.5,8,1.25]"), json(r#"["ok"]"#)]);
    }
}

#[test]
fn options_resolve_ambiguities() {
    let read = |text: &str, options: ReadOptions| {
        read_with(text.as_bytes(), Format::Csv, &options)
            .map(|(documents, _)| Datum::array(documents).print())
    };
    let dates = |order: &str| ReadOptions { dates: order.parse().ok(), ..ReadOptions::default() };
    let seconds = |text: Result<String, String>| text.expect("reads").contains("1731369600");
    assert!(seconds(read("day\n12/11/2024\n", dates("day-first"))));
    assert!(!seconds(read("day\n12/11/2024\n", dates("month-first"))));
    for (mark, value) in [("point", "1234"), ("comma", "1.234")] {
        let options = ReadOptions { decimal: mark.parse().ok(), ..ReadOptions::default() };
        assert!(
            read("id,n\n1,\"1,234\"\n", options).expect("reads").contains(&format!("\"n\":\t{value}\n")),
            "{mark}"
        );
    }
    let types = |types: &str| ReadOptions {
        types: types.split(',').map(|kind| kind.parse().expect("a type")).collect(),
        ..ReadOptions::default()
    };
    let documents = |text: &str, kinds: &str| {
        read_with(text.as_bytes(), Format::Csv, &types(kinds)).map(|(rows, _)| rows)
    };
    assert_eq!(documents("id,n\n1,2\n", "n:number"), Ok(vec![json("{\"id\":\"1\",\"n\":2}")]));
    assert_eq!(documents("id,n\n1,2\n", "auto,n:string"), Ok(vec![json("{\"id\":1,\"n\":\"2\"}")]));
    let day = photondb_datum::pseudo::time(1_704_067_200.0, "+00:00");
    for cell in ["45292", "2024-01-01", "20240101", "1704067200", "1704067200000"] {
        let found = documents(&format!("day\n{cell}\n"), "day:time");
        assert_eq!(found, Ok(vec![Datum::object([("day", day.clone())])]), "{cell}");
    }
    assert_eq!(documents("id,n\n1,x\n", "n:number"), Err("f: line 2: `n`: `x` is not a number".to_owned()));
    assert_eq!(documents("n\n5 kg\n7.5 kg\n", "n:number"), Ok(vec![json("{\"n\":5}"), json("{\"n\":7.5}")]));
    assert!(documents("n\n5 kg\n7 g\n", "n:number").is_err(), "two units");
}

#[test]
fn columns_with_codes_remain_strings() {
    for (cells, expected, note) in [
        (["007", "12"], "[\"007\",\"12\"]", ""),
        (["+4917112345678", "+491711234567"], "[\"+4917112345678\",\"+491711234567\"]", ""),
        (["9007199254740993", "1"], "[\"9007199254740993\",\"1\"]", "would round"),
        (["1", "2.5"], "[1,2.5]", ""),
        (["5", "n/a"], "[5]", "missing"),
        (["5", "null"], "[5,null]", ""),
        (["{\"a\": 1}", "[true]"], "[{\"a\":1},[true]]", ""),
        (["Ann", "5"], "[\"Ann\",\"5\"]", ""),
        (["5 kg", "7.50 kg"], "[\"5 kg\",\"7.50 kg\"]", "types=auto,v:number"),
        (["$5", "-$1,234.50"], "[5,-1234.5]", "types=auto,v:string"),
        (["'=1+1", "'x"], "[\"=1+1\",\"'x\"]", ""),
    ] {
        let mut text = "id;v\n".to_owned();
        cells.iter().for_each(|cell| text.push_str(&format!("a;{cell}\n")));
        let (documents, notes) = read(text.as_bytes()).expect("reads");
        let values = Datum::array(documents.iter().filter_map(|document| document.get("v")));
        assert_eq!(values, json(expected), "{cells:?}");
        assert_eq!(notes.iter().any(|text| text.contains(note)), !notes.is_empty(), "{cells:?}: {notes:?}");
        assert_eq!(notes.is_empty(), note.is_empty(), "{cells:?}: {notes:?}");
    }
}

#[test]
fn missing_and_repeated_names_are_completed() {
    let (documents, notes) = read(b"a,a,,\n1,2,3,\n").expect("reads");
    assert_eq!(documents, [json("{\"a\":1,\"a_2\":2,\"column_3\":3}")]);
    assert_eq!(notes.len(), 2, "{notes:?}");
}

#[test]
fn exports_of_rethinkdb_are_read() {
    let text = "id,name,ok,tags\r\n1,null,True,\"[\"\"a\"\", {\"\"b\"\": null}]\"\r\n2,x,False,null\r\n";
    let options = ReadOptions { is_export: true, ..ReadOptions::default() };
    let (documents, _) = read_with(text.as_bytes(), Format::Csv, &options).expect("reads");
    let expected = r#"[{"id":1,"name":null,"ok":true,"tags":["a",{"b":null}]},{"id":2,"name":"x","ok":false,"tags":null}]"#;
    assert_eq!(Datum::array(documents), json(expected));
}

#[test]
fn json_in_every_common_form() {
    let expected = vec![json("{\"id\":1,\"name\":\"Zoë\"}"), json("{\"id\":2}")];
    let (first, second) = ("{\"id\": 1, \"name\": \"Zoë\"}", "{\"id\": 2}");
    for (text, format) in [
        (format!("[{first},\n{second}]"), Format::Json),
        (format!("{first}\n\n   \n{second}"), Format::Ndjson),
        (format!("{first}{second}"), Format::Json),
        (format!("[{first},{second}]"), Format::Ndjson),
        (format!("{first}\r\n{second}\r\n"), Format::Json),
        (format!("{first}\r{second}\r"), Format::Ndjson),
        (format!("{first},\n{second},\n"), Format::Ndjson),
        (format!("\u{1e}{first}\n\u{1e}{second}\n"), Format::Json),
        (format!("// \"exported\" {{\n[{first}, /* ] */\n{second},\n]\n# end"), Format::Json),
        (format!("```json\n[{first},{second}]\n```\n"), Format::Json),
        ("[{\"id\": 1, // a comment }\n \"name\": \"Zoë\",},{\"id\":2}]".to_owned(), Format::Json),
    ] {
        let marked = format!("\u{feff}{text}");
        for bytes in [text.clone().into_bytes(), marked.clone().into_bytes(), utf_16(&marked), packed(&text)]
        {
            let found = read_with(&bytes, format, &ReadOptions::default()).map(|(documents, _)| documents);
            assert_eq!(found, Ok(expected.clone()), "{text}");
        }
    }
    let (documents, notes) =
        read_with(b"{\"id\":1}\n{\"id\":2,\"n\":NaN}", Format::Ndjson, &ReadOptions::default())
            .expect("reads");
    assert_eq!(documents[1], json("{\"id\":2,\"n\":null}"));
    assert!(notes[0].contains("first on line 2 (NaN)"), "{notes:?}");
    let wrong = "[{\"id\":1},\n{\"id\":2,\n\"a\": tru}]".as_bytes();
    let error = read_with(wrong, Format::Json, &ReadOptions::default()).expect_err("no JSON");
    assert!(error.starts_with("f: line 2 (row 2, byte ") && error.contains("`tru}` on line 3"), "{error}");
}

#[test]
fn feature_collections_become_one_document_for_each_feature() {
    let text = r#"{"type": "FeatureCollection", "name": "places", "features": [
        {"type": "Feature", "id": 7, "properties": {"name": "Oslo"}, "geometry": {"type": "Point", "coordinates": [10.75, 59.9]}},
        {"type": "Feature", "properties": {}, "geometry": {"type": "MultiPoint", "coordinates": [[1, 2]]}}
    ]}"#;
    let (documents, notes) =
        read_with(text.as_bytes(), Format::Json, &ReadOptions::default()).expect("reads");
    assert_eq!(documents.len(), 2);
    let geometry = |position: usize| documents[position].get("geometry").expect("a geometry");
    assert!(geometry(0).is_geometry() && !geometry(1).is_geometry());
    assert_eq!(documents[0].get("properties"), Some(json("{\"name\":\"Oslo\"}")));
    assert!(notes[0].contains("first on line 3 (MultiPoint)"), "{notes:?}");
}

#[test]
fn format_follows_from_the_file_name() {
    for (name, format) in [
        ("A.CSV", Some(Format::Csv)),
        ("a.tsv", Some(Format::Csv)),
        ("a.jsonl", Some(Format::Ndjson)),
        ("a.geojson", Some(Format::GeoJson)),
        ("a.csv.gz", Some(Format::Csv)),
        ("a.info", None),
        ("csv", None),
    ] {
        assert_eq!(Format::of_name(name), format, "{name}");
    }
}
