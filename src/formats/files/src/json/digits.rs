//! Numbers that ReQL cannot hold, in fields that the table does not declare. They become strings, unless a new table can
//! declare a column for them.

use std::collections::BTreeMap;

use memchr::memmem;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{NonFinite, Text};
use photondb_table::{ColumnType, ScalarType};

use super::exact::{PSEUDO_TYPE, as_number, fields, in_quotes, quote_numbers, replace_words};
use super::tidy::NON_FINITE;
use crate::declared::DeclaredColumn;
use crate::exact::exact_number;
use crate::table::has_digits;

/// Programs print a double with up to this many digits, and disagree about the last one.
const DOUBLE_DIGITS_MAX: usize = 17;
/// Number of bytes at the end of a part that [`has_long_number`] must see again with the next one.
pub const NUMBER_TAIL_BYTES: usize = 2 * DOUBLE_DIGITS_MAX;
/// Maximum number of fields that a survey compares.
const FIELDS_MAX: usize = 10_000;

/// Which integers beyond 2^53 become strings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LongIntegers {
    /// Only those that a double would change, because the others may be doubles.
    Rounded,
    /// Also all others of 64 bits, so that neighbouring ids do not get different types.
    All,
}

impl LongIntegers {
    /// Whether a number has to become a string.
    fn is_long(self, number: &str) -> bool {
        let unsigned = number.trim_start_matches('-');
        if unsigned.len() <= f64::DIGITS as usize {
            return false;
        }
        if self == Self::All && unsigned.parse::<u64>().is_ok() {
            return exact_number(number).is_none();
        }

        let mantissa = unsigned.split(['e', 'E']).next().unwrap_or_default();
        let is_whole = unsigned.bytes().all(|byte| byte.is_ascii_digit());
        (is_whole || significant_digits(mantissa.as_bytes()) > DOUBLE_DIGITS_MAX)
            && unsigned.parse().is_ok_and(|value| !has_digits(value, mantissa))
    }

    /// A JSON value with quotes around its long numbers, each of which is passed to `found`. `None` if there is none.
    pub fn quote(self, value: &[u8], mut found: impl FnMut(&str)) -> Option<Vec<u8>> {
        // The fractions in a time or a point must stay numbers.
        let has_pseudo_types = memmem::find(value, PSEUDO_TYPE).is_some();
        let quoted = quote_numbers(value, |number| {
            let is_quoted = self.is_long(number) && !(has_pseudo_types && number.contains('.'));
            if is_quoted {
                found(number);
            }
            is_quoted
        });
        (quoted.len() > value.len()).then_some(quoted)
    }
}

fn significant_digits(number: &[u8]) -> usize {
    number.iter().filter(|byte| byte.is_ascii_digit()).skip_while(|digit| **digit == b'0').count()
}

/// Whether a text may have a long number. It is much quicker than reading its values.
pub fn has_long_number(text: &[u8]) -> bool {
    text.split(|byte| !byte.is_ascii_digit() && *byte != b'.').any(|digits| {
        digits.len() > f64::DIGITS as usize
            && (!digits.contains(&b'.') || significant_digits(digits) > DOUBLE_DIGITS_MAX)
    })
}

/// A JSON value with the infinities as strings, each of which is passed to `found`. `None` if there is none.
pub fn quote_infinities(value: &[u8], mut found: impl FnMut(&str)) -> Option<Vec<u8>> {
    let replaced = replace_words(value, |word| {
        if !NON_FINITE.contains(&word) || word.ends_with(b"NaN") {
            return None;
        }
        let infinity = if word.starts_with(b"-") { NonFinite::NegativeInfinity } else { NonFinite::Infinity };
        found(infinity.name());
        Some(in_quotes(infinity.name().as_bytes()))
    });
    (replaced != value).then_some(replaced)
}

/// Finds the fields that have long numbers, and otherwise only numbers and null.
#[derive(Default)]
pub struct NumberSurvey {
    documents: u64,
    /// By the name as a declared column would match it.
    fields: BTreeMap<String, FieldFacts>,
}

struct FieldFacts {
    name: Text,
    /// The narrowest type for all values. `None` if one is not a number, or the name has several spellings.
    scalar: Option<ScalarType>,
    has_long_numbers: bool,
    numbers: u64,
}

impl NumberSurvey {
    /// Adds the text of a document.
    pub fn add(&mut self, document: &[u8]) {
        self.documents += 1;
        for (name, range) in fields(document) {
            let name = json::parse(name, ParseLimits::default()).ok();
            if let Some(name) = name.as_ref().and_then(|name| name.as_text()) {
                self.add_field(name, document[range].trim_ascii());
            }
        }
    }

    fn add_field(&mut self, name: &Text, value: &[u8]) {
        let key = name.to_lowercase().replace([' ', '-'], "_");
        if self.fields.len() >= FIELDS_MAX && !self.fields.contains_key(&key) {
            return;
        }
        let facts = self.fields.entry(key).or_insert_with(|| FieldFacts {
            name: name.clone(),
            scalar: Some(ScalarType::BigInt),
            has_long_numbers: false,
            numbers: 0,
        });

        match as_number(value) {
            _ if facts.name != *name => facts.scalar = None,
            Some(number) => {
                facts.numbers += 1;
                facts.has_long_numbers |= LongIntegers::All.is_long(number);
                if facts.scalar.is_some() && number.parse::<i64>().is_err() {
                    facts.scalar = Some(ScalarType::UnconstrainedNumeric);
                }
            }
            None if value == b"null" => {}
            None => facts.scalar = None,
        }
    }

    /// The columns that keep these numbers. A primary key that some documents lack would get generated strings.
    pub fn columns(&self, primary_key: &str) -> Vec<DeclaredColumn> {
        let needed = self.fields.values().filter(|facts| {
            facts.has_long_numbers && (facts.name.as_str() != primary_key || facts.numbers == self.documents)
        });
        let column = |facts: &FieldFacts| {
            Some(DeclaredColumn::new(&facts.name, ColumnType { scalar: facts.scalar?, is_array: false }))
        };
        needed.filter_map(column).collect()
    }
}
