//! Checking the values of settings, and their canonical forms.

use photondb_sql_value::{Error, Result, SqlState, TimeZone, search};

use super::definitions::{Definition, Rule};

/// Units with their multiples of the base unit, from the largest one.
type Units = &'static [(&'static str, f64)];

pub(super) const TIME_UNITS: Units =
    &[("d", 86_400_000.0), ("h", 3_600_000.0), ("min", 60_000.0), ("s", 1000.0), ("ms", 1.0), ("us", 0.001)];
pub(super) const MEMORY_UNITS: Units =
    &[("TB", 1_073_741_824.0), ("GB", 1_048_576.0), ("MB", 1024.0), ("kB", 1.0), ("B", 1.0 / 1024.0)];
/// Length to which the name of an application is cut, in bytes.
const LABEL_BYTES_MAX: usize = 63;

impl Definition {
    /// Checks a value for a session of `user`, and returns it as `SHOW` does.
    pub(super) fn canonical(&self, value: &str, user: &str) -> Result<String> {
        let name = self.name;
        let invalid = || {
            let message = format!("invalid value for parameter \"{name}\": \"{value}\"");
            Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
        };
        let available = |values: &[&str]| format!("Available values: {}.", values.join(", "));
        let unsupported =
            |values: &[&str]| Error::unsupported(format!("{name} = '{value}'")).with_hint(available(values));
        let quantity = |units, min, max| {
            let amount = parse_quantity(value, units).filter(|amount| (min..=max).contains(amount));
            amount.map(|amount| format_quantity(amount, units)).ok_or_else(invalid)
        };
        match self.rule {
            Rule::Fixed => {
                let message = format!("parameter \"{name}\" cannot be changed");
                Err(Error::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, message))
            }
            Rule::Boolean => choose(value, &["on", "off"]).ok_or_else(invalid),
            Rule::Choice(words) => choose(value, words).ok_or_else(|| invalid().with_hint(available(words))),
            Rule::Only(words) => choose(value, words).ok_or_else(|| unsupported(words)),
            Rule::Range(min, max) => quantity(&[], min, max),
            Rule::Time => quantity(TIME_UNITS, 0, i32::MAX.into()),
            Rule::Memory => quantity(MEMORY_UNITS, 0, i32::MAX.into()),
            Rule::Label => {
                let printable = |byte| if (b' '..=b'~').contains(&byte) { char::from(byte) } else { '?' };
                Ok(value.bytes().take(LABEL_BYTES_MAX).map(printable).collect())
            }
            Rule::Names => parse_names(value).map(|_| value.to_owned()).ok_or_else(invalid),
            Rule::Zone => TimeZone::parse(value).map(|zone| zone.name().to_owned()).map_err(|_| invalid()),
            Rule::Configuration => {
                search::configuration(value).map(|found| format!("pg_catalog.{found}")).map_err(|_| invalid())
            }
            Rule::DateStyle => {
                for word in parse_names(value).ok_or_else(invalid)? {
                    match word.to_ascii_lowercase().as_str() {
                        "iso" | "mdy" | "us" | "noneuro" | "noneuropean" | "default" => {}
                        "sql" | "postgres" | "german" | "dmy" | "ymd" | "euro" | "european" => {
                            return Err(unsupported(&["'ISO, MDY'"]));
                        }
                        _ => return Err(invalid()),
                    }
                }
                Ok(self.default.to_owned())
            }
            Rule::Encoding => {
                match value.to_ascii_lowercase().replace(|next: char| !next.is_alphanumeric(), "").as_str() {
                    "utf8" | "unicode" => Ok("UTF8".to_owned()),
                    // It means that nothing is converted. psql asks for it in the locale C.
                    "sqlascii" => Ok("SQL_ASCII".to_owned()),
                    _ => Err(unsupported(&["UTF8", "SQL_ASCII"])),
                }
            }
            Rule::OwnUser if value == user || value == self.default && !value.is_empty() => {
                Ok(value.to_owned())
            }
            Rule::OwnUser => Err(Error::unsupported("changing the user of a session")),
        }
    }
}

/// Finds a word in any case. `on` and `off` have all the spellings of a Boolean.
fn choose(value: &str, words: &[&str]) -> Option<String> {
    let lower = value.to_ascii_lowercase();
    let begins =
        |spellings: [&str; 3]| !lower.is_empty() && spellings.iter().any(|word| word.starts_with(&lower));
    let matches = |word: &&&str| {
        word.eq_ignore_ascii_case(value)
            || **word == "on" && begins(["true", "yes", "1"])
            || **word == "off" && begins(["false", "no", "0"])
    };
    words.iter().find(matches).map(|word| (*word).to_owned())
}

/// Reads a number with an optional unit, and rounds it to the base unit.
pub(super) fn parse_quantity(text: &str, units: Units) -> Option<i64> {
    let text = text.trim();
    let number = text.trim_end_matches(|last: char| last.is_ascii_alphabetic());
    let factor = match &text[number.len()..] {
        "" => 1.0,
        unit => units.iter().find(|(known, _)| *known == unit)?.1,
    };
    let amount = number.trim_end().parse::<f64>().ok()? * factor;
    amount.is_finite().then(|| amount.round_ties_even() as i64)
}

/// Writes an amount in the largest unit that divides it.
fn format_quantity(amount: i64, units: Units) -> String {
    match units.iter().find(|(_, factor)| amount != 0 && amount as f64 % factor == 0.0) {
        Some((unit, factor)) => format!("{}{unit}", amount as f64 / factor),
        None => amount.to_string(),
    }
}

/// Reads identifiers with commas between them. Those without double quotes are folded to lower case.
pub(super) fn parse_names(text: &str) -> Option<Vec<String>> {
    let mut names = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        if !names.is_empty() {
            rest = rest.strip_prefix(',')?.trim_start();
        }
        let mut pieces = Vec::new();
        while let Some(quoted) = rest.strip_prefix('"') {
            let (piece, after) = quoted.split_once('"')?;
            pieces.push(piece);
            rest = after;
        }
        if pieces.is_empty() {
            let name = rest.split(|next: char| next == ',' || next.is_whitespace()).next();
            let name = name.filter(|name| !name.is_empty())?;
            names.push(name.to_ascii_lowercase());
            rest = &rest[name.len()..];
        } else {
            names.push(pieces.join("\""));
        }
        rest = rest.trim_start();
    }
    Some(names)
}

/// Quotes an identifier unless it reads the same without quotes.
pub(super) fn quote_name(name: &str) -> String {
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }
}
