//! Formats a single value as text.

use photondb_datum::pseudo::{geometry_kind, parse_iso8601, print_iso8601};
use photondb_datum::{Datum, Text};

/// Formats a value for people: strings without quotes, times as ISO 8601, binary data as its
/// length, geometries as their type and coordinates, and everything else as JSON. Control
/// characters are escaped.
pub fn plain_text(value: &Datum) -> String {
    match value {
        Datum::String(text) => printable(text.as_str()),
        _ => special_text(value).unwrap_or_else(|| match contains_special(value) {
            true => nested_text(value),
            false => printable(&json_text(value)),
        }),
    }
}

/// Formats a time, binary data or a geometry. `None` for every other value.
pub fn special_text(value: &Datum) -> Option<String> {
    match value {
        Datum::Binary(bytes) => Some(format!("<{}>", super::counted(bytes.len() as u64, "byte"))),
        Datum::Object(time) if value.is_time() => print_iso8601(time).ok(),
        Datum::Object(geometry) => {
            let kind = geometry_kind(geometry)?.name();
            Some(format!("{kind} {}", json_text(&geometry.get("coordinates")?)))
        }
        _ => None,
    }
}

/// Whether a value contains a time, binary data or a geometry.
fn contains_special(value: &Datum) -> bool {
    match value {
        Datum::Array(items) => items.iter().any(|item| contains_special(&item)),
        Datum::Object(object) if value.is_plain_object() => {
            object.values().any(|item| contains_special(&item))
        }
        Datum::Binary(_) | Datum::Object(_) => true,
        _ => false,
    }
}

/// Formats a value as JSON, with `special_text` for times, binary data and geometries.
fn nested_text(value: &Datum) -> String {
    match value {
        Datum::Array(items) => {
            let items: Vec<String> = items.iter().map(|item| nested_text(&item)).collect();
            format!("[{}]", items.join(","))
        }
        Datum::Object(object) if value.is_plain_object() => {
            let field = |(key, item): (Text, Datum)| {
                format!("{}:{}", json_text(&Datum::String(key)), nested_text(&item))
            };
            format!("{{{}}}", object.iter().map(field).collect::<Vec<String>>().join(","))
        }
        _ => special_text(value).unwrap_or_else(|| printable(&json_text(value))),
    }
}

/// Formats a value for CSV: strings without quotes, null as an empty cell, times as ISO 8601,
/// and everything else as JSON.
pub fn csv_text(value: &Datum) -> String {
    match value {
        Datum::String(text) => text.as_str().to_owned(),
        Datum::Null => String::new(),
        _ => exact_time(value).unwrap_or_else(|| json_text(value)),
    }
}

/// Formats a time as ISO 8601, if that is exact.
fn exact_time(value: &Datum) -> Option<String> {
    let text = print_iso8601(value.as_object().filter(|_| value.is_time())?).ok()?;
    let is_exact = parse_iso8601(&text, None).as_ref() == Ok(value);
    is_exact.then_some(text)
}

fn json_text(value: &Datum) -> String {
    // Only `r.minval` and `r.maxval` have no JSON form.
    photondb_datum::json::to_string(value).unwrap_or_else(|_| value.print())
}

fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' | '\t' | '\r' => out.extend(character.escape_default()),
            control if control.is_control() => out.extend(control.escape_unicode()),
            other => out.push(other),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use photondb_datum::pseudo::{GeometryKind, geometry, time};

    use super::*;

    #[test]
    fn values_are_truncated_and_escaped() {
        let moment = time(0.5, "+00:00");
        for (value, shown, field) in [
            (Datum::from("a\nb\x1b[2J"), "a\\nb\\u{1b}[2J", "a\nb\x1b[2J"),
            (Datum::Null, "null", ""),
            (Datum::Number(1.5), "1.5", "1.5"),
            (Datum::array([Datum::from("x")]), "[\"x\"]", "[\"x\"]"),
            (moment, "1970-01-01T00:00:00.500+00:00", "1970-01-01T00:00:00.500+00:00"),
        ] {
            assert_eq!(plain_text(&value), shown);
            assert_eq!(csv_text(&value), field);
        }
        assert_eq!(exact_time(&time(0.5, "+01:00")).as_deref(), Some("1970-01-01T01:00:00.500+01:00"));
        let bytes = Datum::Binary(b"ab".as_slice().into());
        assert_eq!(plain_text(&bytes), "<2 bytes>");
        let place = geometry(GeometryKind::Point, Datum::array([Datum::from(1), Datum::from(2)]));
        assert_eq!(plain_text(&place), "Point [1,2]");
        let nested =
            Datum::object([("at", time(0.0, "+00:00")), ("b", Datum::array([bytes, Datum::from("x")]))]);
        assert_eq!(plain_text(&nested), "{\"at\":1970-01-01T00:00:00+00:00,\"b\":[<2 bytes>,\"x\"]}");
    }
}
