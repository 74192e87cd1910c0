//! The types of columns, and the stored forms of their values.

use photondb_base::{Random, SeededRandom};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, pseudo};
use photondb_table::ColumnType;

fn value(text: &str) -> Datum {
    json::parse(text.as_bytes(), ParseLimits::default()).expect(text)
}

fn stored(type_name: &str, value: &Datum) -> Option<Datum> {
    ColumnType::parse(type_name).expect(type_name).stored_form(value).ok()
}

#[test]
fn types_have_one_name_each() {
    for (given, name) in [
        (" INT4 ", "integer"),
        ("Double  Precision", "double precision"),
        ("decimal", "numeric"),
        ("numeric( 7 )", "numeric(7, 0)"),
        ("character varying (20) []", "varchar(20)[]"),
        ("char", "char(1)"),
        ("timestamp with time zone", "timestamptz"),
    ] {
        let parsed = ColumnType::parse(given).expect(given);
        assert_eq!((parsed.to_string().as_str(), ColumnType::parse(name)), (name, Ok(parsed)));
    }
    for wrong in
        ["", "[]", "int[][]", "int(4)", "numeric()", "numeric(0)", "numeric(2,3)", "char(0)", "varchar(-1)"]
    {
        assert!(ColumnType::parse(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn values_are_stored_in_one_form_or_refused() {
    for (type_name, given, expected) in [
        ("boolean", "1", None),
        ("smallint", "-32768", Some("-32768")),
        ("smallint", "32768", None),
        ("integer", "1.5", None),
        ("integer", r#""1""#, None),
        ("bigint", r#""-42""#, Some("-42")),
        ("bigint", "9007199254740992", Some("9007199254740992")),
        ("bigint", "9007199254740994", None),
        ("bigint", r#""9007199254740993""#, Some(r#""0009007199254740993""#)),
        ("bigint", r#""-9223372036854775808""#, Some(r#""-9223372036854775808""#)),
        ("bigint", r#""9223372036854775808""#, None),
        ("real", "0.1000000001", Some("0.1")),
        ("real", "1e39", None),
        ("real", "1e-50", None),
        ("numeric(5, 2)", "0.30000000000000004", Some("0.3")),
        ("numeric(5, 2)", "-1.005", Some("-1.01")),
        ("numeric(5, 2)", r#""+.5""#, Some("0.5")),
        ("numeric(5, 2)", "999.995", None),
        ("numeric(5, 2)", r#""1,5""#, None),
        ("numeric(5, 2)", r#"".""#, None),
        ("numeric(16, 2)", "-0.001", Some(r#""0.00""#)),
        ("numeric", "1e27", Some(r#""1000000000000000000000000000.0000000000""#)),
        ("numeric", "1e-12", Some(r#""0.000000000001""#)),
        ("numeric", r#""1e999999""#, None),
        ("varchar(2)", r#""é😀""#, Some(r#""é😀""#)),
        ("char(2)", r#"" a   ""#, Some(r#"" a""#)),
        ("bytea", r#""text""#, None),
        ("jsonb", r#"{"a":[null]}"#, Some(r#"{"a":[null]}"#)),
        ("time", r#""9:05""#, Some(r#""09:05:00""#)),
        ("time", r#""23:59:59.250""#, Some(r#""23:59:59.25""#)),
        ("time", r#""24:00:01""#, None),
        ("time", r#""12:00:00.1234567""#, None),
        ("interval", r#""P14M2WT90M""#, Some(r#""P1Y2M14DT1H30M""#)),
        ("interval", r#""P-1DT1H-3600.5S""#, Some(r#""P-1DT-0.5S""#)),
        ("interval", r#""P0D""#, Some(r#""PT0S""#)),
        ("interval", r#""P1D1Y""#, None),
        ("interval", r#""PT9999999999999999H""#, None),
        ("interval", r#""1 day""#, None),
        ("int[]", "[1,null]", Some("[1,null]")),
        ("int[]", "[[1]]", None),
        ("int[]", "1", None),
        ("int[]", "null", Some("null")),
    ] {
        assert_eq!(stored(type_name, &value(given)), expected.map(value), "{given} as {type_name}");
    }
}

#[test]
fn times_are_stored_in_utc_and_dates_keep_their_day() {
    let time = |text: &str| pseudo::parse_iso8601(text, None).expect(text);
    for (type_name, given, expected) in [
        ("timestamptz", time("2030-01-31T12:00:00+02:00"), Some("2030-01-31T10:00:00+00:00")),
        ("timestamptz", "2030-01-31 12:00:00.5-01:00".into(), Some("2030-01-31T13:00:00.500+00:00")),
        ("timestamptz", "2030-01-31T12:00:00".into(), None),
        ("timestamp", "2030-01-31T12:00:00".into(), Some("2030-01-31T12:00:00+00:00")),
        ("timestamp", "2030".into(), None),
        ("timestamp", 1_900_000_000.into(), None),
        ("date", "1930-01-31".into(), Some("1930-01-31T00:00:00+00:00")),
        ("date", "2030-02-30".into(), None),
        ("date", time("2030-01-31T00:00:00+09:00"), Some("2030-01-31T00:00:00+00:00")),
        ("date", time("2030-01-31T09:00:00+09:00"), None),
    ] {
        let printed = |time: Datum| pseudo::print_iso8601(time.as_object().expect("a time")).expect("a text");
        assert_eq!(stored(type_name, &given).map(printed).as_deref(), expected, "{given:?} as {type_name}");
    }
}

#[test]
fn a_stored_form_is_its_own_stored_form() {
    const PIECES: [&str; 16] =
        ["P", "PT", "T", "-", ".", ":", "0", "5", "09", "59", "9999999999", "M", "S", "D", "H", "Y"];
    let random = SeededRandom::new(1);
    let types = ["bigint", "real", "numeric(15, 4)", "numeric(38, 30)", "time", "interval"];
    let mut accepted = [0; 6];
    for _ in 0..100_000 {
        let text: String = (0..=random.below(5)).map(|_| PIECES[random.below(16) as usize]).collect();
        let number = (random.next_unit() - 0.5) * 10f64.powi(random.below(24) as i32 - 8);
        let given = if random.below(20) == 0 { Datum::Number(number) } else { Datum::string(text) };
        for (type_name, count) in types.iter().zip(&mut accepted) {
            let Some(first) = stored(type_name, &given) else { continue };
            assert_eq!(stored(type_name, &first), Some(first), "{given:?} as {type_name}");
            *count += 1;
        }
    }
    assert!(accepted.iter().all(|count| *count > 20), "{accepted:?}");
}
