//! Quick checks of JSON text. They run for every document, so they avoid examining each byte.

use memchr::memchr_iter;

use crate::table::is_exact;

/// Minimum number of digits of a whole number that is not exact as a double.
const ROUNDED_DIGITS_MIN: usize = 16;
/// The names by which MongoDB's Extended JSON marks the types that JSON lacks.
const EXTENDED_TYPES: [&str; 16] = [
    "$code",
    "$dbPointer",
    "$symbol",
    "$undefined",
    "$minKey",
    "$maxKey",
    "$oid",
    "$date",
    "$numberLong",
    "$numberInt",
    "$numberDouble",
    "$numberDecimal",
    "$binary",
    "$uuid",
    "$timestamp",
    "$regularExpression",
];

/// Determines for increasing offsets whether they are inside a string.
#[derive(Default)]
struct Strings {
    at: usize,
    is_inside: bool,
}

impl Strings {
    fn contain(&mut self, text: &[u8], offset: usize) -> bool {
        while self.at < offset {
            match text.get(self.at) {
                Some(b'"') => self.is_inside = !self.is_inside,
                Some(b'\\') => self.at += 1,
                _ => {}
            }
            self.at += 1;
        }
        self.is_inside
    }
}

/// The first whole number in a JSON text that is too large to be exact.
pub fn rounded_number(text: &[u8]) -> Option<&str> {
    let mut strings = Strings::default();
    // Such a number has a digit at one of these offsets.
    let mut at = ROUNDED_DIGITS_MIN - 1;
    while let Some(byte) = text.get(at) {
        if !byte.is_ascii_digit() {
            at += ROUNDED_DIGITS_MIN;
            continue;
        }
        let is_digit = |byte: &&u8| byte.is_ascii_digit();
        let start = at - text[..at].iter().rev().take_while(is_digit).count();
        let before = text[..start].last();
        let is_value = !matches!(before, Some(b'.' | b'"'));
        let end = at + text[at..].iter().take_while(is_digit).count();
        if is_value && end - start >= ROUNDED_DIGITS_MIN && !matches!(text.get(end), Some(b'.' | b'e' | b'E'))
        {
            let digits = std::str::from_utf8(&text[start..end]).unwrap_or_default();
            if !is_exact(digits) && !strings.contain(text, start) {
                return Some(digits);
            }
        }
        at = end + ROUNDED_DIGITS_MIN;
    }
    None
}

/// The first type of MongoDB's Extended JSON that is the name of a field in a text.
pub fn extended_json_type(text: &[u8]) -> Option<&'static str> {
    memchr_iter(b'$', text).filter(|at| text[..*at].ends_with(b"\"")).find_map(|at| {
        EXTENDED_TYPES.into_iter().find(|name| {
            let rest = text[at..].strip_prefix(name.as_bytes()).and_then(|rest| rest.strip_prefix(b"\""));
            rest.is_some_and(|rest| rest.trim_ascii_start().starts_with(b":"))
        })
    })
}

/// Whether the first field of a document is `_id`, as in all that MongoDB stores.
pub fn begins_with_mongodb_key(text: &[u8]) -> bool {
    text.strip_prefix(b"{").is_some_and(|fields| fields.trim_ascii_start().starts_with(b"\"_id\""))
}

/// Whether a JSON text has more than `values_max` values. Each takes much more memory than its text
/// while it is parsed.
pub fn has_more_values(text: &[u8], values_max: usize) -> bool {
    // A value and its comma take at least two bytes.
    if text.len() / 2 <= values_max {
        return false;
    }
    let starts = || memchr::memchr3_iter(b',', b'[', b'{', text);
    let mut strings = Strings::default();
    starts().nth(values_max).is_some()
        && starts().filter(|at| !strings.contain(text, *at)).nth(values_max).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imprecise_numbers_are_found_at_every_offset() {
        for (text, found) in [
            ("{\"a\":12345678901234567890}", Some("12345678901234567890")),
            ("{\"a\":[1,9007199254740993]}", Some("9007199254740993")),
            ("[1700000000000000,-9007199254740993]", Some("9007199254740993")),
            ("{\"a\":9007199254740992}", None),
            ("{\"a\":\"12345678901234567890\",\"b\":\"no. 12345678901234567890\"}", None),
            ("{\"a\\\"\":\"12345678901234567890\",\"b\":0.12345678901234567890}", None),
            ("{\"a\":1e30,\"b\":100000000000000000000}", None),
        ] {
            for blanks in 0..2 * ROUNDED_DIGITS_MIN {
                let text = " ".repeat(blanks) + text;
                assert_eq!(rounded_number(text.as_bytes()), found, "{text}");
            }
        }
    }

    #[test]
    fn only_names_of_fields_mark_extended_json() {
        assert_eq!(extended_json_type(br#"{"a": "$5", "b": {"$date" : 1}}"#), Some("$date"));
        assert_eq!(extended_json_type(br#"{"a": "$date", "$reql_type$": 1, "b": "{\"$oid\": 1}"}"#), None);
    }

    #[test]
    fn commas_in_strings_are_not_values() {
        assert!(has_more_values(b"[1,2,3,4,5,6]", 5) && !has_more_values(b"[1,2,3,4,5,6]", 6));
        assert!(!has_more_values(br#"["a,b,c,d,e,f\",g,h,i,j,k"]"#, 2));
    }
}
