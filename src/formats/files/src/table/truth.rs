//! Parsing booleans in the formats of programs and spreadsheets.

/// `TRUE` and `FALSE` as spreadsheets write them in other languages.
const IN_SPREADSHEETS: [(&str, &str); 8] = [
    ("WAHR", "FALSCH"),
    ("VRAI", "FAUX"),
    ("VERDADERO", "FALSO"),
    ("VERO", "FALSO"),
    ("VERDADEIRO", "FALSO"),
    ("WAAR", "ONWAAR"),
    ("PRAWDA", "FA\u{141}SZ"),
    ("\u{418}\u{421}\u{422}\u{418}\u{41d}\u{410}", "\u{41b}\u{41e}\u{416}\u{42c}"),
];
/// Other texts for booleans, which may also have another meaning.
const OTHERS: [(&str, &str); 4] = [("TRUE", "FALSE"), ("YES", "NO"), ("Y", "N"), ("1", "0")];

/// Parses `true` or `false`. Ignores case.
pub fn truth(cell: &str) -> Option<bool> {
    match cell.len() {
        4 if cell.eq_ignore_ascii_case("true") => Some(true),
        5 if cell.eq_ignore_ascii_case("false") => Some(false),
        _ => None,
    }
}

/// Parses a boolean as a spreadsheet writes it in its own language. Ignores the case of ASCII letters.
pub fn spreadsheet_truth(cell: &str) -> Option<bool> {
    find(&IN_SPREADSHEETS, cell)
}

/// Parses any text for a boolean. Ignores the case of ASCII letters.
pub fn any_truth(cell: &str) -> Option<bool> {
    find(&OTHERS, cell).or_else(|| spreadsheet_truth(cell))
}

fn find(words: &[(&str, &str)], cell: &str) -> Option<bool> {
    let is = |word: &str| cell.eq_ignore_ascii_case(word);
    words.iter().find(|(yes, no)| is(yes) || is(no)).map(|(yes, _)| is(yes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn booleans_have_many_texts() {
        for (cell, expected) in [
            ("TRUE", [Some(true), None, Some(true)]),
            ("false", [Some(false), None, Some(false)]),
            ("FALSCH", [None, Some(false), Some(false)]),
            ("wahr", [None, Some(true), Some(true)]),
            ("yes", [None, None, Some(true)]),
            ("0", [None, None, Some(false)]),
            ("maybe", [None; 3]),
        ] {
            assert_eq!([truth(cell), spreadsheet_truth(cell), any_truth(cell)], expected, "{cell}");
        }
    }
}
