//! Nothing is changed or left out without a note.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_files::{Destination, Format, ReadOptions, Source, TypeList};

use super::{json, read, read_with};

/// Reads cells as the column `v`. Returns its values and the notes.
fn column(cells: &[&str], options: &ReadOptions) -> (Datum, String) {
    let text: String = cells.iter().map(|cell| format!("a,\"{cell}\"\n")).collect();
    let (documents, notes) =
        read_with(format!("k,v\n{text}").as_bytes(), Format::Csv, options).expect("reads");
    (Datum::array(documents.iter().filter_map(|document| document.get("v"))), notes.join("\n"))
}

fn typed(list: &str) -> ReadOptions {
    ReadOptions { types: list.parse::<TypeList>().expect("types").0, ..ReadOptions::default() }
}

fn read_json(text: &str, format: Format) -> (Vec<Datum>, String) {
    let (documents, notes) = read_with(text.as_bytes(), format, &ReadOptions::default()).expect(text);
    (documents, notes.join("\n"))
}

#[test]
fn codes_and_colliding_cells_stay_text() {
    for cells in [
        ["192.168.100.200", "10.100.168.206"],
        ["612 345 678", "698 765 432"],
        ["12.345.678", "87.654.321"],
        ["1E5", "12E4"],
        ["1.1", "1.10"],
        ["2", "2.0"],
        ["+5", "5"],
        ["1.5e+3", "1500"],
        ["1 000", "1000"],
        ["(5)", "-5"],
        [".5", "0.5"],
        ["7.", "7"],
        ["0.10000000000000000001", "0.10000000000000000002"],
    ] {
        let (values, notes) = column(&cells, &ReadOptions::default());
        assert_eq!(values, Datum::array(cells.map(Datum::from)));
        assert!(notes.contains("`v` is text") && notes.contains("types=auto,v:number"), "{cells:?}: {notes}");
        let (values, notes) = column(&cells, &typed("auto,v:number"));
        assert!(
            values.as_array().into_iter().flatten().all(|value| value.as_number().is_some()),
            "{cells:?}"
        );
        assert_eq!(notes, "");
    }
    let (values, _) = column(&["9,007,199,254,740,993"], &ReadOptions::default());
    assert_eq!(values, json(r#"["9,007,199,254,740,993"]"#));
}

#[test]
fn spellings_that_codes_share_get_a_note() {
    for (cells, expected, doubt) in [
        (["2.0", "7"], "[2,7]", "`2.0` on line 2 loses its last zero"),
        (["3.9", "3.10"], "[3.9,3.1]", "`3.10` on line 3 loses its last zero"),
        (["+49", "+1"], "[49,1]", "`+49` on line 2 could be a code"),
        (["(212)", "(415)"], "[-212,-415]", "could be a code"),
        (["1 200", "35"], "[1200,35]", "could be a code"),
        (["1.5", "2E3"], "[1.5,2000]", "could be a code"),
    ] {
        let (values, notes) = column(&cells, &ReadOptions::default());
        assert_eq!(values, json(expected));
        assert!(notes.contains(doubt) && notes.contains("types=auto,v:string"), "{cells:?}: {notes}");
    }
    assert!(column(&["20-11-12", "30-10-15"], &ReadOptions::default()).1.contains("could be a code"));
}

#[test]
fn years_with_two_digits_get_one_note() {
    for (cells, reading) in [
        (["24/01/15", "24/02/17"], "`24/01/15` on line 2 is read as day, month, year (2015-01-24);"),
        (["14/02/30", "25/12/29"], "`14/02/30` on line 2 is read as day, month, year (1930-02-14);"),
        (["2024-01-01", "25/12/29"], "`25/12/29` on line 3 is read as day, month, year (2029-12-25);"),
        (["1/1/85 2:30 PM", "12/31/85"], "on line 2 is read as month, day, year (1985-01-01);"),
        (["31-Dec-24", "12/31/24"], "is read as day, month, year (2024-12-31);"),
        (["Dec 31, 24", "Jan 1, 25"], "is read as month, day, year (2024-12-31);"),
        (["31.12.24", "01.01.25"], "day, month, year (2024-12-31), but could be a code;"),
    ] {
        for options in [ReadOptions::default(), typed("v:time")] {
            let (values, notes) = column(&cells, &options);
            assert!(values.as_array().into_iter().flatten().all(|value| value.is_time()), "{cells:?}");
            assert_eq!(notes.lines().count(), 1, "{notes}");
            for part in [reading, "from 1930 to 2029", "types=auto,v:string"] {
                assert!(notes.contains(part), "{notes}");
            }
        }
        assert_eq!(
            column(&cells, &typed("auto,v:string")),
            (Datum::array(cells.map(Datum::from)), String::new())
        );
    }
    assert_eq!(column(&["24/01/2015", "2015-01-24", "24 Jan 2015"], &ReadOptions::default()).1, "");
}

/// Reads a table with the names `a`, `b` and `c`. Returns the number of documents and the notes.
fn renamed(text: &str, no_header: bool) -> (usize, String) {
    let custom_header = ["a", "b", "c"].map(str::to_owned).to_vec();
    let options = ReadOptions { no_header, custom_header, ..ReadOptions::default() };
    let (documents, notes) = read_with(text.as_bytes(), Format::Csv, &options).expect(text);
    (documents.len(), notes.join("\n"))
}

#[test]
fn comments_are_left_out_of_files_without_a_header() {
    for first in ["# Airports", "#airports"] {
        let text = format!("{first}\n#code\tcity\t\t\tremark\nOSL\tOslo\nFCO\tRome\tbusy\nAMS\tAmsterdam\n");
        let (count, notes) = renamed(&text, true);
        assert_eq!(count, 3);
        assert!(notes.contains("comments between the rows: 2"), "{notes}");
        let nameless = ReadOptions { no_header: true, ..ReadOptions::default() };
        assert_eq!(read_with(text.as_bytes(), Format::Csv, &nameless).expect("reads").0.len(), 3);
    }
    assert_eq!(renamed("#ff0000,red\n#00ff00,green,go\n", true), (2, String::new()));
}

#[test]
fn a_replaced_header_that_looks_like_values_gets_a_note() {
    for (text, quoted) in [
        ("1,Ann,30\n2,Bob,40\n", "line 1 (`1,Ann,30`)"),
        ("2019,Ann,x\n2020,Bob,y\n", "line 1 (`2019,Ann,x`)"),
        ("# Airports\nOSL\tOslo\tNO\nFCO\tRome\tIT\n", "line 2 (`OSL Oslo NO`)"),
    ] {
        let (count, notes) = renamed(text, false);
        assert_eq!(count, 1);
        assert!(notes.contains(quoted) && notes.contains("use no_header to"), "{notes}");
        assert_eq!(renamed(text, true).0, 2);
    }
    for text in ["id,name,age\n1,Ann,30\n", "name,city,active\nAnn,Oslo,true\n", "A,x,y\nAnn,Oslo,NO\n"] {
        assert_eq!(renamed(text, false), (1, String::new()));
    }
}

#[test]
fn ordinary_numbers_get_no_note() {
    for cells in [
        ["12.50", "8.00", "1,234.10"],
        ["1.0", "2.25", "-0.5"],
        ["1e-05", "0.5", "3"],
        ["0.30000000000000004", "0.1", "123456.78901234567"],
        ["1.000000000000000056e-01", "2.500000000000000000e+00", "0.000000000000000000e+00"],
    ] {
        let (values, notes) = column(&cells, &ReadOptions::default());
        assert!(
            values.as_array().into_iter().flatten().all(|value| value.as_number().is_some()),
            "{cells:?}"
        );
        assert_eq!(notes, "", "{cells:?}");
    }
}

#[test]
fn codes_do_not_decide_the_decimal_mark() {
    let (documents, _) = read(b"ip,load\n192.168.100.200,1.234\n").expect("reads");
    assert_eq!(documents, [json(r#"{"ip":"192.168.100.200","load":1.234}"#)]);
}

#[test]
fn different_cells_never_become_the_same_number() {
    const SIGNS: [(&str, &str); 7] =
        [("", ""), ("", ""), ("+", ""), ("-", ""), ("\u{2212}", ""), ("(", ")"), ("", "-")];
    const WHOLES: [&str; 8] = ["", "0", "1", "10", "1000", "1 000", "1'000", "\u{ff11}"];
    const FRACTIONS: [&str; 7] = ["", "", ".", ".0", ".1", ".10", ".00"];
    const EXPONENTS: [&str; 10] = ["", "", "", "", "e0", "e+0", "e-0", "e+1", "E+1", "e+01"];
    let mut numeric_columns = 0;
    for seed in 0..3000 {
        let random = SeededRandom::new(seed);
        let pick = |count: usize| (random.next_u64() % count as u64) as usize;
        let mut parts = [0; 4].map(|_| pick(1000));
        // Cells that differ in one part collide most often.
        let cells = [0; 3].map(|_| {
            parts[pick(4)] = pick(1000);
            let (before, after) = SIGNS[parts[0] % SIGNS.len()];
            let (whole, fraction) = (WHOLES[parts[1] % WHOLES.len()], FRACTIONS[parts[2] % FRACTIONS.len()]);
            format!("{before}{whole}{fraction}{}{after}", EXPONENTS[parts[3] % EXPONENTS.len()])
        });
        let text: String = cells.iter().map(|cell| format!("row,{cell}\n")).collect();
        let (documents, _) = read(format!("k,v\n{text}").as_bytes()).expect("reads");
        let mut spellings: BTreeMap<u64, BTreeSet<&String>> = BTreeMap::new();
        for (document, cell) in documents.iter().zip(&cells) {
            if let Some(number) = document.get("v").and_then(|value| value.as_number()) {
                spellings.entry(number.to_bits()).or_default().insert(cell);
            }
        }
        assert!(spellings.values().all(|cells| cells.len() == 1), "seed {seed}: {cells:?}");
        numeric_columns += usize::from(!spellings.is_empty());
    }
    assert!(numeric_columns > 500, "{numeric_columns}");
}

#[test]
fn ordinary_values_keep_their_meaning() {
    for (text, expected) in [
        ("visitors_per_day,valued_at\n41200,44950\n", r#"[{"visitors_per_day":41200,"valued_at":44950}]"#),
        ("id,a\n1,\n2,\"\"\n", r#"[{"id":1},{"id":2,"a":""}]"#),
        ("\"id\",\"a\"\n\"1\",\"\"\n", r#"[{"id":1}]"#),
        ("a\nx\n\"\"\n", r#"[{"a":"x"},{"a":""}]"#),
    ] {
        assert_eq!(Datum::array(read(text.as_bytes()).expect(text).0), json(expected));
    }
    let (times, _) = column(&["9999-12-31 23:59:59.999999"], &typed("v:time"));
    assert_eq!(times, Datum::array([photondb_datum::pseudo::time(253_402_300_799.999, "+00:00")]));
}

#[test]
fn quotes_keep_blanks() {
    let text = b"a,b,n\n\" x \", y ,\" 1 \"\n\" \",z,2\n";
    let expected = [json(r#"{"a":" x ","b":"y","n":1}"#), json(r#"{"a":" ","b":"z","n":2}"#)];
    assert_eq!(read(text).expect("reads").0, expected);
    assert_eq!(column(&[" 1 "], &typed("v:string")).0, json(r#"[" 1 "]"#));
}

#[test]
fn a_single_column_is_not_taken_for_a_title() {
    let text = b"guest\nLee, Ann\nKim, Bob\n";
    let error = read(text).expect_err("ambiguous");
    assert!(error.contains("line 1: `guest` could be a title"), "{error}");
    assert!(error.contains("header_line=2") && error.contains("delimiter=none"), "{error}");
    let one = ReadOptions { delimiter: "none".parse().ok(), ..ReadOptions::default() };
    let (documents, _) = read_with(text, Format::Csv, &one).expect("reads");
    assert_eq!(Datum::array(documents), json(r#"[{"guest":"Lee, Ann"},{"guest":"Kim, Bob"}]"#));
    let below = ReadOptions { header_line: Some(2), ..ReadOptions::default() };
    assert_eq!(
        read_with(text, Format::Csv, &below),
        Ok((vec![json(r#"{"Lee":"Kim","Ann":"Bob"}"#)], vec![]))
    );
    let beyond = ReadOptions { header_line: Some(9), ..ReadOptions::default() };
    assert!(read_with(text, Format::Csv, &beyond).expect_err("no such line").contains("no row"));
}

#[test]
fn comments_are_skipped_but_values_with_a_hash_are_not() {
    for (text, count, note) in [
        (
            "#code\tzone\nAD\tAndorra\n# Remark.\n#\nAE\tDubai\n",
            2,
            "comments between the rows: 2, first on line 3",
        ),
        ("a,b\n1,x\n# One, two\n2,y\n#end\n", 2, "comments between the rows: 2"),
        ("a,b,c\n1,x,y\n# Saved by a spreadsheet,,\n", 1, "comments between the rows: 1"),
        ("a,b\n1,x\na,b\n2,y\n", 2, "repetitions of the header: 1"),
        ("| a | b |\n|---|:-:|\n| 1 | x |\n", 1, "lines of hyphens: 1"),
        ("a,b\n1,x\n2,y\nSource: a survey\n", 3, "rows with a single cell: 1"),
        ("what,n\n# of rooms,5\nfloors,2\n", 2, "rows that begin like comments: 1"),
        ("colour,name\n#ff0000,red\n#00ff00,green\n", 2, ""),
        ("tag\n#rust\n#databases\n", 2, ""),
    ] {
        let (documents, notes) = read(text.as_bytes()).expect(text);
        assert_eq!(documents.len(), count, "{text}");
        assert!(notes.join("\n").contains(note) && notes.is_empty() == note.is_empty(), "{text}: {notes:?}");
    }
    let all = ReadOptions { all_rows: true, ..ReadOptions::default() };
    assert_eq!(read_with(b"a,b\n1,x\n# Remark\n", Format::Csv, &all).expect("reads").0.len(), 2);
}

#[test]
fn other_kinds_of_files_are_refused_by_name() {
    let tar = [[0; 257].as_slice(), b"ustar"].concat();
    for (bytes, kind) in [
        (b"CREATE TABLE t (id int, name text);\nINSERT INTO t VALUES (1,'a');\n".as_slice(), "SQL script"),
        (b"-- A dump, complete\n/*!40101 SET x=1 */;\nSET a = 1;\ndrop table if exists t;\n", "SQL script"),
        (b"<?xml version=\"1.0\"?>\n<a>1,2</a>\n", "XML or HTML"),
        (b"<table>\n<tr><td>a, b</td></tr>\n</table>\n", "XML or HTML"),
        (b"\x28\xb5\x2f\xfd\x00", "only gzip"),
        (&tar, "tar archive"),
    ] {
        let detected =
            Format::detect("f", &mut Source::memory(bytes.to_vec()), None).expect_err(kind).to_string();
        assert!(detected.contains(kind), "{detected}");
        for format in [Format::Csv, Format::Json] {
            assert_eq!(read_with(bytes, format, &ReadOptions::default()), Err(detected.clone()));
        }
    }
    assert!(read(b"{\"a\": 1, \"b\": 2}\n{\"a\": 1, \"b\": 2}\n").expect_err("JSON").contains("format=json"));
    assert_eq!(read(b"PAR1,PAR2\n1,2\n").expect("reads").0.len(), 1);
}

#[test]
fn geometry_that_changes_its_meaning_gets_a_note() {
    let mercator = r#","crs": {"type": "name", "properties": {"name": "urn:ogc:def:crs:EPSG::3857"}}"#;
    let usual = r#","crs": {"type": "name", "properties": {"name": "urn:ogc:def:crs:OGC:1.3:CRS84"}}"#;
    for (kind, coordinates, crs, is_native, note) in [
        ("Polygon", "[[[-120,40],[-80,40],[-80,49],[-120,49],[-120,40]]]", "", true, "long edges: 1"),
        ("Point", "[1113194.9,6446275.8]", "", false, "another `crs`"),
        ("Point", "[35.7,139.7]", "", false, "latitudes first"),
        ("Point", "[10,20]", mercator, true, "`crs` is `urn:ogc:def:crs:EPSG::3857`"),
        ("Polygon", "[[[0,0],[1,0],[1,1],[0,1]]]", "", false, "an open ring"),
        ("LineString", "[[0,0],[40,0],[40,60]]", usual, true, ""),
    ] {
        let feature =
            format!(r#"{{"type":"Feature","geometry":{{"type":"{kind}","coordinates":{coordinates}}}}}"#);
        let text = format!(r#"{{"type":"FeatureCollection","features":[{feature}]{crs}}}"#);
        let (documents, notes) = read_json(&text, Format::GeoJson);
        assert_eq!(
            documents[0].get("geometry").is_some_and(|found| found.is_geometry()),
            is_native,
            "{text}"
        );
        assert!(notes.contains(note) && notes.is_empty() == note.is_empty(), "{text}: {notes}");
    }
}

#[test]
fn types_are_compared_with_those_in_the_table() {
    let mut destination = Destination::new("id");
    destination.add(&json(r#"{"id":"a","size":10,"sku":"01","none":null}"#));
    let options = ReadOptions { destination: Some(destination), ..ReadOptions::default() };
    let (documents, notes) =
        read_with(b"id,size,sku,none\n1,XL,23,4\n", Format::Csv, &options).expect("reads");
    assert_eq!(documents, [json(r#"{"id":"1","size":"XL","sku":23,"none":4}"#)]);
    let [key, size, sku] = notes.as_slice() else { panic!("{notes:?}") };
    assert_eq!(key, "`id` is text, like the keys in the table");
    assert!(size.starts_with("`size` has the type string in this file, but number in the table"), "{size}");
    assert!(sku.contains("types=auto,sku:string"), "{sku}");
    let (_, notes) = read_with(br#"{"id":"b","size":"XL"}"#, Format::Json, &options).expect("reads");
    assert_eq!(notes, std::slice::from_ref(size));
}

#[test]
fn stray_quotes_get_a_note_and_can_be_ordinary_characters() {
    let literal = ReadOptions { no_quotes: true, ..ReadOptions::default() };
    let parts = |text: &str| {
        let (documents, notes) = read_with(text.as_bytes(), Format::Csv, &literal).expect(text);
        assert_eq!(notes, [""; 0]);
        Datum::array(documents.iter().filter_map(|document| document.get("part")))
    };
    for (separator, line_end) in [("\t", "\n"), (",", "\r\n")] {
        let text = "id|part|n\n1|\"long pipe|3\n2|bolt|4\n3|pipe 8\"|5\n4|nut|6\n";
        let text = text.replace('|', separator).replace('\n', line_end);
        let notes = read(text.as_bytes()).expect("reads").1.concat();
        assert!(
            notes.contains("look like rows: 1, first on line 2") && notes.contains("no_quotes"),
            "{notes}"
        );
        assert_eq!(parts(&text), json(r#"["\"long pipe", "bolt", "pipe 8\"", "nut"]"#));
    }

    let nickname = "id\tpart\n1\t\"Weird\" Al\n2\tBo\n";
    assert_eq!(parts(nickname), json(r#"["\"Weird\" Al", "Bo"]"#));
    assert!(read(nickname.as_bytes()).expect_err("is refused").contains("no_quotes"));
    assert_eq!(read(b"id,part,n\n1,\"two, long\nlines\",3\n").expect("reads").1, [""; 0]);
}

#[test]
fn a_file_that_ends_in_the_middle_of_a_row_is_refused() {
    let all = ReadOptions { all_rows: true, ..ReadOptions::default() };
    for (last, cells) in [("3,pi", 2), ("3", 1)] {
        let text = format!("id,part,n\n1,bolt,3\n2,nut,4\n{last}");
        let error = read(text.as_bytes()).expect_err(last);
        assert!(
            error.contains(&format!(
                "line 4: the file seems to be cut off: its last row has only {cells} of 3"
            ))
        );
        assert!(error.contains("use all_rows"), "{error}");
        assert_eq!(read_with(text.as_bytes(), Format::Csv, &all).expect(last).0.len(), 3);
    }

    let notes = |text: &str| read(text.as_bytes()).expect(text).1.concat();
    assert!(
        notes("id,part,n\n1,bolt,3\n3,pipe\n").starts_with("line 3 is the last row, and has only 2 of 3")
    );
    assert_eq!(notes("id,part,n\n1,bolt,3\n2,nut\n3,nail,5\n4,pipe"), "");
}
