//! Numbers of other databases, which may have more digits than those of ReQL.

use photondb_datum::Datum;

/// A double holds all whole numbers up to this one.
const EXACT_INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// The number that a decimal text stands for, unless digits would be lost. Whole numbers beyond 2^53
/// never qualify, so that neighbouring ids do not get different types.
pub fn exact_number(text: &str) -> Option<Datum> {
    let number = text.parse::<f64>().ok().filter(|number| number.abs() <= EXACT_INTEGER_MAX)?;
    let is_short = text.len() <= f64::DIGITS as usize && !text.contains(['e', 'E']);
    (is_short || significant_digits(text) == significant_digits(&format!("{number:e}")))
        .then_some(Datum::Number(number))
}

fn significant_digits(text: &str) -> String {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['-', '+', '.'], "").trim_matches('0').to_owned()
}
