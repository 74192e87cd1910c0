//! Guesses from the name of a column what its values mean.

/// Words in the names of columns that contain codes, such as phone numbers, which must not be
/// converted to numbers.
const CODE_NAMES: [&str; 14] = [
    "phone",
    "telephone",
    "tel",
    "telefon",
    "fax",
    "zip",
    "zipcode",
    "postal",
    "postcode",
    "plz",
    "iban",
    "isbn",
    "ean",
    "ssn",
];
/// Words in the names of columns that contain dates.
const DATE_NAMES: [&str; 14] = [
    "date",
    "day",
    "datum",
    "fecha",
    "born",
    "birth",
    "birthday",
    "birthdate",
    "dob",
    "startdate",
    "enddate",
    "orderdate",
    "duedate",
    "at",
];
/// Words in the names of columns that may contain dates or amounts.
const EVENT_NAMES: [&str; 32] = [
    "created",
    "updated",
    "modified",
    "changed",
    "ordered",
    "shipped",
    "delivered",
    "received",
    "returned",
    "sold",
    "paid",
    "due",
    "on",
    "since",
    "until",
    "from",
    "to",
    "start",
    "end",
    "started",
    "ended",
    "opened",
    "closed",
    "time",
    "hired",
    "joined",
    "signup",
    "registered",
    "published",
    "released",
    "expires",
    "expiry",
];
/// Symbols and codes of currencies, in lower case.
const CURRENCIES: [&str; 20] = [
    "$", "\u{20ac}", "\u{a3}", "\u{a5}", "\u{20b9}", "\u{20a9}", "r$", "kr", "z\u{142}", "usd", "eur", "gbp",
    "jpy", "cny", "inr", "chf", "sek", "nok", "dkk", "pln",
];

/// Whether the name is that of codes, such as phone numbers.
pub fn contains_codes(name: &str) -> bool {
    has_word(name, &CODE_NAMES)
}

/// Whether the name is that of dates.
pub fn contains_dates(name: &str) -> bool {
    has_word(name, &DATE_NAMES)
}

/// Whether the name is that of dates or amounts.
pub fn may_contain_dates(name: &str) -> bool {
    has_word(name, &EVENT_NAMES)
}

/// Whether numbers can be imported without their unit: it is a currency, or the name of the column
/// contains it, as in `weight_kg`.
pub fn is_redundant(name: &str, unit: &str) -> bool {
    let word = unit.trim_start_matches('\u{b0}').to_lowercase();
    let is_percent = unit == "%" && has_word(name, &["percent", "pct"]);
    let is_symbol = !unit.contains(char::is_alphanumeric);
    let is_currency = CURRENCIES.iter().any(|currency| word == *currency);
    is_currency || is_percent || has_word(name, &[&word]) || is_symbol && name.contains(unit)
}

/// Whether a name contains one of these words: `zip_code`, `ZipCode`, `Zip Code`.
fn has_word(name: &str, words: &[&str]) -> bool {
    let mut spaced = String::with_capacity(name.len() + 4);
    let mut was_lower = false;
    for character in name.chars() {
        if was_lower && character.is_uppercase() {
            spaced.push(' ');
        }
        was_lower = character.is_lowercase();
        spaced.extend(character.to_lowercase());
    }
    spaced.split(|character: char| !character.is_alphabetic()).any(|part| words.contains(&part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_say_what_a_column_contains() {
        for name in ["date", "Start Date", "created_at", "dateOfBirth", "born"] {
            assert!(contains_dates(name), "{name}");
        }
        for name in ["update", "candidate", "data", "sold", "attempts"] {
            assert!(!contains_dates(name), "{name}");
        }
        assert!(may_contain_dates("sold") && contains_codes("zipCode") && !contains_codes("zipper"));
        for (name, unit) in [
            ("weight_kg", "kg"),
            ("Weight (kg)", "kg"),
            ("temp_c", "\u{b0}C"),
            ("price", "$"),
            ("price", "EUR"),
            ("share (%)", "%"),
            ("pct", "%"),
        ] {
            assert!(is_redundant(name, unit), "{name}");
        }
        assert!(!is_redundant("weight_kg", "g") && !is_redundant("share", "%"));
    }
}
