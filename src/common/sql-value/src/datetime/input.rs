//! Reads dates, times and timestamps. A date that does not begin with its year begins with its month.

use super::{
    DAY_NAMES, DAY_US, MONTH_NAMES, SECOND_US, TimeZone, checked_date, checked_timestamp, date_from_fields,
    time_from_fields, timestamp_date,
};
use crate::{Environment, Error, Kind, Result, Scanner, SqlState};

/// Longer text is no date, time or interval.
pub(super) const MAX_INPUT_BYTES: usize = 256;
/// The Julian day of 1 January 1970.
const EPOCH_JULIAN_DAY: i64 = 2_440_588;
const MAX_OFFSET_HOURS: i64 = 15;

pub(super) enum Failure {
    Syntax,
    Range,
    Offset,
    Zone(Error),
}

/// The calendar's functions only fail for fields that are out of range.
impl From<Error> for Failure {
    fn from(_: Error) -> Self {
        Self::Range
    }
}

impl Failure {
    pub(super) fn into_error(self, type_name: &str, text: &str, range_state: SqlState) -> Error {
        let (state, problem) = match self {
            Self::Syntax => {
                (SqlState::INVALID_DATETIME_FORMAT, &*format!("invalid input syntax for type {type_name}"))
            }
            Self::Range => (range_state, "date/time field value out of range"),
            Self::Offset => {
                (SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE, "time zone displacement out of range")
            }
            Self::Zone(error) => return error,
        };
        Error::new(state, format!("{problem}: \"{text:.200}\""))
    }
}

pub(crate) fn parse_date(text: &str, environment: &dyn Environment) -> Result<i32> {
    parse(text, Kind::Date, environment, |fields| match fields.infinity {
        Some(infinity) => Ok(timestamp_date(infinity)),
        None => fields.time().and_then(|_| fields.date()),
    })
}

pub(crate) fn parse_time(text: &str, environment: &dyn Environment) -> Result<i64> {
    parse(text, Kind::Time, environment, |fields| {
        if fields.number_count > 0 {
            fields.date()?;
        }
        fields.time()?.ok_or(Failure::Syntax)
    })
}

pub(crate) fn parse_timestamp(text: &str, kind: Kind, environment: &dyn Environment) -> Result<i64> {
    parse(text, kind, environment, |fields| {
        if let Some(infinity) = fields.infinity {
            return Ok(infinity);
        }
        let local = checked_timestamp(fields.date()?.into(), fields.time()?.unwrap_or(0))?;
        Ok(match &fields.zone {
            _ if kind == Kind::Timestamp => local,
            Some(zone) => zone.to_utc(local)?,
            None => environment.time_zone().to_utc(local)?,
        })
    })
}

fn parse<T>(
    text: &str,
    kind: Kind,
    environment: &dyn Environment,
    finish: impl Fn(&Fields) -> Result<T, Failure>,
) -> Result<T> {
    let mut fields = Fields { kind, ..Fields::default() };
    let outcome = fields.read(text, environment).and_then(|()| finish(&fields));
    outcome.map_err(|failure| failure.into_error(&kind.to_string(), text, SqlState::DATETIME_FIELD_OVERFLOW))
}

/// What has been found in the text.
#[derive(Default)]
struct Fields {
    kind: Kind,
    /// The numbers of the date in their order, each with the number of its digits.
    numbers: [(i64, usize); 3],
    number_count: usize,
    named_month: Option<i64>,
    day_of_year: Option<i64>,
    /// The date of a word such as `today`.
    named_date: Option<i64>,
    /// Hours, minutes and microseconds.
    clock: Option<[i64; 3]>,
    is_afternoon: Option<bool>,
    is_before_christ: Option<bool>,
    zone: Option<TimeZone>,
    infinity: Option<i64>,
}

impl Fields {
    fn read(&mut self, text: &str, environment: &dyn Environment) -> Result<(), Failure> {
        let input = &mut Scanner(text.trim_ascii());
        if input.0.len() > MAX_INPUT_BYTES {
            return Err(Failure::Syntax);
        }
        for (word, infinity) in [("infinity", i64::MAX), ("-infinity", i64::MIN)] {
            if input.0.eq_ignore_ascii_case(word) {
                return set(&mut self.infinity, infinity);
            }
        }
        while let Some(character) = input.peek() {
            let is_within_date = self.clock.is_none() && (1..3).contains(&self.date_parts());
            match character {
                '0'..='9' => self.read_number(input)?,
                'a'..='z' | 'A'..='Z' => self.read_word(input, environment)?,
                '-' | '/' | '.' if is_within_date => _ = input.advance(),
                '+' | '-' => set(&mut self.zone, offset(input)?)?,
                ' ' | '\t' | '\n' | '\r' | ',' | '(' | ')' | '"' => _ = input.advance(),
                _ => return Err(Failure::Syntax),
            }
        }
        Ok(())
    }

    fn date_parts(&self) -> usize {
        if self.named_date.is_some() || self.day_of_year.is_some() {
            return 3;
        }
        self.number_count + usize::from(self.named_month.is_some())
    }

    fn read_number(&mut self, input: &mut Scanner<'_>) -> Result<(), Failure> {
        let start = *input;
        let digits = input.digits();
        let number = integer(digits)?;
        let stands_alone = self.date_parts() == 0 && !matches!(input.peek(), Some('-' | '/'));
        if input.peek() == Some(':') {
            *input = start;
            set(&mut self.clock, clock(input)?)?;
        } else if self.date_parts() >= 3 || (self.kind == Kind::Time && stands_alone) {
            let clock = match digits.len() {
                4 => [number / 100, number % 100, 0],
                6 => [number / 10_000, number / 100 % 100, seconds(number % 100, input)],
                _ => return Err(Failure::Syntax),
            };
            set(&mut self.clock, clock)?;
        } else if stands_alone && digits.len() >= 6 {
            self.numbers = [
                (full_year(number / 10_000, digits.len() - 4), 4),
                (number / 100 % 100, 2),
                (number % 100, 2),
            ];
            self.number_count = 3;
        } else if self.date_parts() == 1
            && self.numbers[0].1 >= 3
            && digits.len() == 3
            && (1..=366).contains(&number)
        {
            self.day_of_year = Some(number);
        } else {
            self.numbers[self.number_count] = (number, digits.len());
            self.number_count += 1;
        }
        Ok(())
    }

    fn read_word(&mut self, input: &mut Scanner<'_>, environment: &dyn Environment) -> Result<(), Failure> {
        let start = *input;
        let word = input.letters().to_ascii_lowercase();
        let now = || environment.time_zone().to_local(environment.transaction_time());
        let today = || now().div_euclid(DAY_US);
        let is_named = |name: &&str| word.len() >= 3 && Scanner(name).eat_ignoring_case(&word);
        match &*word {
            "t" | "at" | "on" => Ok(()),
            "am" | "pm" => set(&mut self.is_afternoon, word == "pm"),
            "ad" | "bc" => set(&mut self.is_before_christ, word == "bc"),
            "yesterday" => set(&mut self.named_date, today() - 1),
            "today" => set(&mut self.named_date, today()),
            "tomorrow" => set(&mut self.named_date, today() + 1),
            "j" | "jd" | "julian" => {
                set(&mut self.named_date, integer(input.skip_spaces().digits())? - EPOCH_JULIAN_DAY)?;
                if input.peek() != Some('.') {
                    return Ok(());
                }
                set(&mut self.clock, clock_fields((fraction(input) * DAY_US as f64) as i64))
            }
            "allballs" => set(&mut self.clock, [0; 3]),
            "epoch" => set(&mut self.named_date, 0).and(set(&mut self.zone, TimeZone::default())),
            "now" => {
                set(&mut self.named_date, today())?;
                set(&mut self.clock, clock_fields(now().rem_euclid(DAY_US)))?;
                set(&mut self.zone, TimeZone::fixed((now() - environment.transaction_time()) / SECOND_US)?)
            }
            _ if DAY_NAMES.iter().any(is_named) => Ok(()),
            _ if let Some(index) = MONTH_NAMES.iter().position(is_named) => {
                set(&mut self.named_month, index as i64 + 1)
            }
            _ => {
                input
                    .take_while(|character| character.is_ascii_alphanumeric() || "/_+-:".contains(character));
                let name = input.since(start);
                let is_zone = name.len() > word.len() && self.date_parts() > 0;
                let zone = TimeZone::lookup(name)
                    .map_err(|error| if is_zone { Failure::Zone(error) } else { Failure::Syntax });
                set(&mut self.zone, zone?)
            }
        }
    }

    fn date(&self) -> Result<i32, Failure> {
        let ((year, year_digits), month, day) =
            match (self.named_date, self.named_month, &self.numbers[..self.number_count]) {
                (Some(date), None, []) => return Ok(checked_date(date)?),
                (None, None, &[year]) if self.day_of_year.is_some() => (year, 1, 1),
                (None, None, &[year @ (_, 3..), (month, _), (day, _)] | &[(month, _), (day, _), year])
                | (None, Some(month), &[year @ (_, 3..), (day, _)] | &[(day, _), year]) => (year, month, day),
                _ => return Err(Failure::Syntax),
            };
        let is_before_christ = self.is_before_christ == Some(true);
        let year = if is_before_christ { year } else { full_year(year, year_digits) };
        if year == 0 {
            return Err(Failure::Range);
        }
        let date = date_from_fields(if is_before_christ { 1 - year } else { year }, month, day)?;
        Ok(checked_date(i64::from(date) + self.day_of_year.map_or(0, |day| day - 1))?)
    }

    fn time(&self) -> Result<Option<i64>, Failure> {
        let Some([hour, minute, micros]) = self.clock else { return Ok(None) };
        let hour = match self.is_afternoon {
            Some(_) if hour > 12 => return Err(Failure::Range),
            Some(is_afternoon) => hour % 12 + 12 * i64::from(is_afternoon),
            None => hour,
        };
        Ok(Some(time_from_fields(hour, minute, micros)?))
    }
}

/// The hours, minutes and microseconds of a time of day.
fn clock_fields(micros: i64) -> [i64; 3] {
    let minutes = micros / super::MINUTE_US;
    [minutes / 60, minutes % 60, micros % super::MINUTE_US]
}

fn set<T>(field: &mut Option<T>, value: T) -> Result<(), Failure> {
    field.replace(value).map_or(Ok(()), |_| Err(Failure::Syntax))
}

/// Years of two digits lie between 1970 and 2069.
fn full_year(year: i64, digits: usize) -> i64 {
    if digits > 2 { year } else { 1970 + (year + 30) % 100 }
}

/// Reads `+05`, `-0530` or `+05:30:15`.
fn offset(input: &mut Scanner<'_>) -> Result<TimeZone, Failure> {
    let sign = input.sign().unwrap_or(1);
    let digits = input.skip_spaces().digits();
    let number = integer(digits)?;
    let mut next = || if input.eat(':') { integer(input.digits()) } else { Ok(0) };
    match if digits.len() > 2 { [number / 100, number % 100, 0] } else { [number, next()?, next()?] } {
        [hours @ ..=MAX_OFFSET_HOURS, minutes @ ..60, seconds @ ..60] => {
            Ok(TimeZone::fixed(sign * (hours * 3600 + minutes * 60 + seconds))?)
        }
        _ => Err(Failure::Offset),
    }
}

/// Reads hours, minutes and microseconds from `1:02`, `1:02:03.5` or, without hours, `2:03.5`.
pub(super) fn clock(input: &mut Scanner<'_>) -> Result<[i64; 3], Failure> {
    let first = integer(input.digits())?;
    input.eat(':');
    let second = integer(input.digits())?;
    Ok(if input.eat(':') {
        [first, second, seconds(integer(input.digits())?, input)]
    } else if input.peek() == Some('.') {
        [0, first, seconds(second, input)]
    } else {
        [first, second, 0]
    })
}

/// The microseconds of whole seconds and of the fraction that may follow.
fn seconds(whole: i64, input: &mut Scanner<'_>) -> i64 {
    whole.saturating_mul(SECOND_US).saturating_add((fraction(input) * 1e6).round_ties_even() as i64)
}

pub(super) fn fraction(input: &mut Scanner<'_>) -> f64 {
    let start = *input;
    if input.eat('.') {
        input.digits();
    }
    input.since(start).parse().unwrap_or(0.0)
}

pub(super) fn integer(digits: &str) -> Result<i64, Failure> {
    digits.parse().map_err(|_| if digits.is_empty() { Failure::Syntax } else { Failure::Range })
}
