//! Parsing numbers in the formats of different countries and spreadsheets.

use std::str::FromStr;

/// The decimal mark. The other character groups thousands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMark {
    /// 1,234.5
    Point,
    /// 1.234,5
    Comma,
}

impl DecimalMark {
    /// The mark as it is written.
    pub(crate) fn character(self) -> char {
        match self {
            Self::Point => '.',
            Self::Comma => ',',
        }
    }
}

/// Longer texts are not numbers. The largest number has 309 digits.
const NUMBER_BYTES_MAX: usize = 512;
/// Numbers with a plus sign and at least this many digits are telephone numbers.
const PHONE_DIGITS_MIN: usize = 7;
/// Whether a character is a full-width form of an ASCII character, as used in East Asia.
const FULL_WIDTH: fn(char) -> bool = |character| ('\u{ff01}'..='\u{ff5e}').contains(&character);
/// Maximum length of a unit of measure or a currency.
const UNIT_CHARACTERS_MAX: usize = 6;
const MINUS: [char; 2] = ['-', '\u{2212}'];
/// Whole numbers with up to this many digits are always exact.
const EXACT_DIGITS: usize = 15;

/// A text parsed as a number, with both decimal marks.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct WrittenNumber {
    /// With a decimal point.
    pub point: Option<f64>,
    /// With a decimal comma.
    pub comma: Option<f64>,
    /// Whether it is a code that a number would change, because of leading zeros or the plus sign
    /// of a telephone number.
    pub is_code: bool,
    /// Whether it is a whole number that is too large to be exact.
    pub is_rounded: bool,
    /// Whether it is a fraction with more digits than its value can restore.
    pub is_imprecise: bool,
}

impl WrittenNumber {
    /// The value with a decimal mark.
    pub fn value(&self, mark: DecimalMark) -> Option<f64> {
        match mark {
            DecimalMark::Point => self.point,
            DecimalMark::Comma => self.comma,
        }
    }

    /// Parses a text without surrounding spaces. Returns `None` if it is not a number with either
    /// decimal mark.
    pub fn read(text: &str) -> Option<Self> {
        if text.len() > NUMBER_BYTES_MAX {
            return None;
        }
        if !text.is_ascii() && text.contains(FULL_WIDTH) {
            return Self::read(&text.chars().map(of_usual_width).collect::<String>());
        }
        let (digits, sign) = signed(text)?;
        if digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Self::whole(digits, sign);
        }
        let signed = |value: f64| if sign == Sign::Minus { -value } else { value };
        let [point, comma] = [DecimalMark::Point, DecimalMark::Comma]
            .map(|mark| plain(digits, mark)?.parse().ok().filter(|value: &f64| value.is_finite()));
        if point.is_none() && comma.is_none() {
            return None;
        }
        let mut leading = digits.chars().map(digit);
        let is_code = leading.next().flatten() == Some('0') && leading.next().flatten().is_some();
        let is_phone = sign == Sign::Plus
            && !digits.contains(['.', ','])
            && digits.chars().filter_map(digit).count() >= PHONE_DIGITS_MIN;
        let mantissa = digits.split(['e', 'E']).next().unwrap_or_default();
        let is_lossy = !point.into_iter().chain(comma).any(|value| has_digits(value, mantissa));
        let is_whole =
            mantissa.len() == digits.len() && !mantissa.contains(if point.is_some() { '.' } else { ',' });
        Some(Self {
            point: point.map(signed),
            comma: comma.map(signed),
            is_code: is_code || is_phone,
            is_rounded: is_lossy && is_whole,
            is_imprecise: is_lossy && !is_whole,
        })
    }

    /// Parses a number that only consists of digits, which is the usual case.
    fn whole(digits: &str, sign: Sign) -> Option<Self> {
        let value = digits.parse::<f64>().ok().filter(|value| value.is_finite())?;
        let is_code = (digits.len() > 1 && digits.starts_with('0'))
            || (sign == Sign::Plus && digits.len() >= PHONE_DIGITS_MIN);
        let is_rounded = !is_exact(digits);
        let value = Some(if sign == Sign::Minus { -value } else { value });
        Some(Self { point: value, comma: value, is_code, is_rounded, is_imprecise: false })
    }
}

/// Splits a number with a unit, such as `$12.50`, `12 kg` or `45%`, into the unit and the number.
pub fn split_unit(text: &str) -> Option<(&str, String)> {
    if text.len() > NUMBER_BYTES_MAX {
        return None;
    }
    // Spreadsheets put the sign before the currency: -$12.50, ($12.50).
    let negative = text.strip_prefix(MINUS).or_else(|| text.strip_prefix('(')?.strip_suffix(')'));
    let is_unit_first = |rest: &&str| {
        rest.starts_with(|first: char| !first.is_ascii_digit() && !"+-(.\u{2212}".contains(first))
    };
    if let Some(rest) = negative.filter(is_unit_first) {
        let (unit, number) = split_unit(rest)?;
        return number
            .starts_with(|first: char| first.is_ascii_digit())
            .then(|| (unit, format!("-{number}")));
    }
    let is_number = |character: char| character.is_ascii_digit();
    let is_part = |character: char| is_number(character) || "+-(.".contains(character);
    let (start, end) = (text.find(is_part)?, text.rfind(is_number)? + 1);
    let (before, number, after) = (text.get(..start)?, text.get(start..end)?, text.get(end..)?);
    // Other words before a number belong to it: A-1, room 12.
    let is_code = |text: &str| text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_uppercase());
    let is_currency =
        !before.contains(char::is_alphanumeric) || before.strip_suffix(' ').is_some_and(is_code);
    let unit = match (before.trim_end(), after.trim_start()) {
        (unit, "") if is_currency => unit,
        ("", unit) => unit,
        _ => return None,
    };
    let is_unit = !unit.is_empty() && unit.chars().count() <= UNIT_CHARACTERS_MAX && !unit.contains(' ');
    (is_unit && WrittenNumber::read(number).is_some_and(|number| !number.is_code))
        .then(|| (unit, number.to_owned()))
}

/// A number in the usual format of programs, with all its digits. `None` if it is invalid with this decimal mark.
pub fn plain_number(text: &str, mark: DecimalMark) -> Option<String> {
    let text: String = text.chars().map(of_usual_width).collect();
    let (digits, sign) = signed(&text)?;
    Some(format!("{}{}", if sign == Sign::Minus { "-" } else { "" }, plain(digits, mark)?))
}

/// Whether a whole number is exact as a double.
pub fn is_exact(digits: &str) -> bool {
    if digits.len() <= EXACT_DIGITS {
        return true;
    }
    match digits.parse::<u64>() {
        Ok(number) => number as f64 as u128 == u128::from(number),
        Err(_) => {
            digits.parse::<f64>().is_ok_and(|value| format!("{value:.0}") == digits.trim_start_matches('0'))
        }
    }
}

/// Whether printing a value gives the digits from which it was parsed.
pub fn has_digits(value: f64, mantissa: &str) -> bool {
    if mantissa.len() <= EXACT_DIGITS
        && (value.is_normal() || !mantissa.contains(|digit| matches!(digit, '1'..='9')))
    {
        return true;
    }
    let significant = |text: &str| {
        let digits: String =
            text.chars().take_while(|character| *character != 'e').filter_map(digit).collect();
        digits.trim_matches('0').to_owned()
    };
    let written = significant(mantissa);
    let decimals = written.len().saturating_sub(1);
    significant(&format!("{value:e}")) == written || significant(&format!("{value:.decimals$e}")) == written
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sign {
    None,
    Plus,
    Minus,
}

/// Removes the sign, which may also follow the number or consist of parentheses.
fn signed(text: &str) -> Option<(&str, Sign)> {
    let (digits, sign) = if let Some(rest) = text.strip_prefix('+') {
        (rest, Sign::Plus)
    } else if let Some(rest) = text.strip_suffix(MINUS).filter(|rest| rest.ends_with([',', '.'])) {
        // In a price such as `299,-`, the dash stands for the fraction.
        (rest, Sign::None)
    } else if let Some(rest) = text.strip_prefix(MINUS).or_else(|| text.strip_suffix(MINUS)) {
        (rest, Sign::Minus)
    } else if let Some(rest) = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
        (rest, Sign::Minus)
    } else {
        (text, Sign::None)
    };
    let first = digits.chars().next()?;
    (digit(first).is_some() || matches!(first, '.' | ',')).then_some((digits, sign))
}

fn digit(character: char) -> Option<char> {
    character.is_ascii_digit().then_some(character)
}

/// Converts a full-width character to its usual form.
fn of_usual_width(character: char) -> char {
    match FULL_WIDTH(character) {
        true => char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character),
        false => character,
    }
}

/// The number in the usual format of programs. `None` if it is invalid with this decimal mark.
fn plain(text: &str, mark: DecimalMark) -> Option<String> {
    let (mantissa, exponent) = match text.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, Some(exponent)),
        None => (text, None),
    };
    let (whole, fraction) = match mantissa.split_once(mark.character()) {
        Some((whole, fraction)) => (whole, fraction),
        None => (mantissa, ""),
    };
    let mut out = String::with_capacity(text.len() + 1);
    push_groups(whole, mark, &mut out)?;
    if out.is_empty() && fraction.is_empty() {
        return None;
    }
    out.push('.');
    push_digits(fraction, &mut out)?;
    out.push('0');
    if let Some(exponent) = exponent {
        out.push('e');
        let unsigned = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        out.push_str(&exponent[..exponent.len() - unsigned.len()]);
        push_digits(unsigned, &mut out).filter(|()| !unsigned.is_empty())?;
    }
    Some(out)
}

/// Appends a whole number without its thousands separators.
fn push_groups(whole: &str, mark: DecimalMark, out: &mut String) -> Option<()> {
    let Some(grouping) = whole.chars().find(|character| digit(*character).is_none()) else {
        return push_digits(whole, out);
    };
    let thousands = if mark == DecimalMark::Point { ',' } else { '.' };
    let is_known = grouping == thousands
        || matches!(grouping, ' ' | '\u{a0}' | '\u{202f}' | '\u{2009}' | '\'' | '\u{2019}');
    let groups: Vec<&str> = whole.split(grouping).collect();
    let (first, rest) = groups.split_first()?;
    let (last, middle) = rest.split_last()?;
    let length = |group: &str| group.chars().count();
    // In India, all groups except the last one have two digits: 12,34,567.
    let middle_length = middle.first().map_or(3, |group| length(group));
    let is_grouped = is_known
        && (1..=3).contains(&length(first))
        && !first.starts_with('0')
        && length(last) == 3
        && (middle_length == 3 || middle_length == 2 && length(first) <= 2)
        && middle.iter().all(|group| length(group) == middle_length);
    is_grouped.then_some(())?;
    groups.iter().try_for_each(|group| push_digits(group, out))
}

fn push_digits(text: &str, out: &mut String) -> Option<()> {
    text.chars().try_for_each(|character| digit(character).map(|digit| out.push(digit)))
}

impl FromStr for DecimalMark {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "point" | "." => Ok(Self::Point),
            "comma" | "," => Ok(Self::Comma),
            _ => Err(format!("`{text}` should be point or comma")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_in_formats_of_many_countries() {
        for (text, point, comma) in [
            ("12", Some(12.0), Some(12.0)),
            ("-7", Some(-7.0), Some(-7.0)),
            ("12.5", Some(12.5), None),
            ("12,5", None, Some(12.5)),
            (".5", Some(0.5), None),
            ("1.234", Some(1.234), Some(1234.0)),
            ("1,234", Some(1234.0), Some(1.234)),
            ("0.123", Some(0.123), None),
            ("1,234.5", Some(1234.5), None),
            ("1.234,5", None, Some(1234.5)),
            ("1,234,567", Some(1_234_567.0), None),
            ("12,34,567.5", Some(1_234_567.5), None),
            ("1 234,5", None, Some(1234.5)),
            ("1\u{a0}234", Some(1234.0), Some(1234.0)),
            ("1'234.50", Some(1234.5), None),
            ("\u{2212}5", Some(-5.0), Some(-5.0)),
            ("(1,234.50)", Some(-1234.5), None),
            ("5.5-", Some(-5.5), None),
            ("299,-", None, Some(299.0)),
            ("1.299,-", None, Some(1299.0)),
            ("1'299.-", Some(1299.0), None),
            ("1.25E+1", Some(12.5), None),
            ("1,25E+01", None, Some(12.5)),
            ("1e+300", Some(1e300), Some(1e300)),
            ("１２．５", Some(12.5), None),
        ] {
            let found = WrittenNumber::read(text).unwrap_or_default();
            assert_eq!((found.point, found.comma), (point, comma), "{text}");
            assert!(!found.is_code && !found.is_rounded, "{text}");
        }
    }

    #[test]
    fn other_texts_are_not_numbers() {
        for text in [
            "",
            "-",
            ".",
            "+",
            "x",
            "1x",
            "1.2.3",
            "1,2,3",
            "12 34",
            "31.12.2024",
            "5 %",
            "1e",
            "inf",
            "NaN",
            "192.168.1.1",
            "0,123,456",
            "1 2",
            "--5",
            "10:30",
            "555 1234",
        ] {
            assert_eq!(WrittenNumber::read(text), None, "{text}");
        }
    }

    #[test]
    fn numbers_with_units_are_recognized() {
        for (text, unit) in [
            ("$12.50", Some(("$", "12.50"))),
            ("-$12.50", Some(("$", "-12.50"))),
            ("($1,234.50)", Some(("$", "-1,234.50"))),
            ("--$5", None),
            ("12 kg", Some(("kg", "12"))),
            ("-4.5%", Some(("%", "-4.5"))),
            ("EUR 1,234.50", Some(("EUR", "1,234.50"))),
            ("A-1", None),
            ("about 12 kg", None),
            ("room 12", None),
            ("Room twelve 12", None),
            ("12", None),
            ("kg", None),
        ] {
            let found = split_unit(text);
            assert_eq!(found.as_ref().map(|(unit, number)| (*unit, number.as_str())), unit, "{text}");
        }
    }

    #[test]
    fn codes_are_distinguished_from_large_numbers() {
        for text in ["007", "+4917112345", "0171 123 456", "+49 171 123 456", "00.5"] {
            assert!(WrittenNumber::read(text).is_none_or(|number| number.is_code), "{text}");
        }
        for (text, is_rounded) in
            [("9007199254740992", false), ("9007199254740993", true), ("12345678901234567890", true)]
        {
            let number = WrittenNumber::read(text).expect("a number");
            assert_eq!(number.is_rounded, is_rounded, "{text}");
        }
    }
}
