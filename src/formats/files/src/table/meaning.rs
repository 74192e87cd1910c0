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
/// Words in the names of columns that often contain dates.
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
/// Words that make a name with such a word that of an amount, as in `sales_to_date`.
const AMOUNT_WORDS: [&str; 12] =
    ["per", "by", "to", "each", "count", "total", "sum", "amount", "number", "num", "avg", "average"];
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

/// Whether the name leaves no doubt that it is that of dates, as `order_date` and `created_at` do.
/// `visitors_per_day`, `birth_weight` and `valued_at` do not.
pub fn contains_dates(name: &str) -> bool {
    let words = words(name);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let is_event = |word: &&str| EVENT_NAMES.contains(word) && !["sold", "paid"].contains(word);
    match words.as_slice() {
        _ if words.iter().any(|word| AMOUNT_WORDS.contains(word)) => false,
        [event, "at"] | ["date", event] if is_event(event) => true,
        [.., "at" | "birth"] => words.starts_with(&["date"]),
        [_, .., "day" | "born"] => false,
        ["date", "of", ..] | ["fecha", "de", ..] => true,
        [.., last] => DATE_NAMES.contains(last),
        [] => false,
    }
}

/// Whether the name is that of dates or amounts.
pub fn may_contain_dates(name: &str) -> bool {
    has_word(name, &EVENT_NAMES) || has_word(name, &DATE_NAMES)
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

fn has_word(name: &str, wanted: &[&str]) -> bool {
    words(name).iter().any(|word| wanted.contains(&word.as_str()))
}

/// The words of a name such as `zip_code`, `ZipCode` or `Zip Code`, in lower case.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::with_capacity(name.len() + 4);
    let mut was_lower = false;
    for character in name.chars() {
        if was_lower && character.is_uppercase() {
            spaced.push(' ');
        }
        was_lower = character.is_lowercase();
        spaced.extend(character.to_lowercase());
    }
    let parts = spaced.split(|character: char| !character.is_alphabetic());
    parts.filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_say_what_a_column_contains() {
        for name in ["date", "Start Date", "created_at", "dateOfBirth", "born"] {
            assert!(contains_dates(name), "{name}");
        }
        for name in [
            "update",
            "candidate",
            "data",
            "sold",
            "attempts",
            "visitors_per_day",
            "sales_to_date",
            "birth_weight",
            "valued_at",
            "day_total",
            "best_day",
            "date_count",
        ] {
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
