//! Reads intervals: `1 day 02:30`, `3 hours ago`, `1-6` and ISO 8601's `P1DT2H`.

use super::input::{Failure, MAX_INPUT_BYTES, clock, fraction, integer};
use super::{DAY_US, Interval, MINUTE_US, Unit};
use crate::{Result, Scanner, SqlState};

impl Interval {
    /// Parses an interval. A last number without a unit counts seconds.
    pub fn parse(text: &str) -> Result<Self> {
        Self::parse_with_unit(text, Unit::Second)
    }

    /// Parses an interval in which a last number without a unit has this one, as in `INTERVAL '3' DAY`.
    pub fn parse_with_unit(text: &str, default_unit: Unit) -> Result<Self> {
        let mut sum = Sum::default();
        let outcome = match text.strip_prefix('P') {
            _ if text.len() > MAX_INPUT_BYTES => Err(Failure::Syntax),
            Some(rest) => sum.read_iso(&mut Scanner(rest)),
            None => sum.read_words(&mut Scanner(&text.to_ascii_lowercase()), default_unit),
        };
        let outcome = outcome.and(if sum.seen_units == 0 { Err(Failure::Syntax) } else { Ok(sum.interval) });
        outcome.map_err(|failure| failure.into_error("interval", text, SqlState::INTERVAL_FIELD_OVERFLOW))
    }
}

#[derive(Default)]
struct Sum {
    interval: Interval,
    /// One bit for each unit, since none may occur twice.
    seen_units: u16,
}

impl Sum {
    fn read_words(&mut self, input: &mut Scanner<'_>, default_unit: Unit) -> Result<(), Failure> {
        loop {
            input.take_while(|character| character.is_ascii_whitespace() || matches!(character, ',' | '@'));
            if input.0.trim_ascii_end() == "ago" {
                self.interval = self.interval.negate()?;
                return Ok(());
            } else if input.is_empty() {
                return Ok(());
            }
            let separator = after_number(*input);
            let sign = input.sign().unwrap_or(1);
            input.skip_spaces();
            match separator {
                Some(':') => self.read_clock(input, sign)?,
                Some('-') => {
                    self.add(Unit::Year, sign * integer(input.digits())?, 0.0)?;
                    input.eat('-');
                    let months = Some(integer(input.digits())?).filter(|months| *months < 12);
                    self.add(Unit::Month, sign * months.ok_or(Failure::Range)?, 0.0)?;
                }
                _ => {
                    let (whole, fraction) = amount(input, sign)?;
                    let unit = match input.skip_spaces().letters() {
                        "" if input.is_empty() => default_unit,
                        "" if after_number(*input) == Some(':') => Unit::Day,
                        "" if default_unit == Unit::Hour && after_number(*input).is_none() => Unit::Day,
                        word => {
                            Unit::parse(word).filter(|unit| *unit != Unit::Quarter).ok_or(Failure::Syntax)?
                        }
                    };
                    self.add(unit, whole, fraction)?;
                }
            }
        }
    }

    fn read_clock(&mut self, input: &mut Scanner<'_>, sign: i64) -> Result<(), Failure> {
        let [hours, minutes, micros] = clock(input)?;
        if minutes >= 60 || micros > MINUTE_US {
            return Err(Failure::Range);
        }
        self.add(Unit::Hour, sign * hours, 0.0)?;
        self.add(Unit::Minute, sign * minutes, 0.0)?;
        self.add(Unit::Second, 0, 0.0)?;
        self.add(Unit::Microsecond, sign * micros, 0.0)
    }

    fn read_iso(&mut self, input: &mut Scanner<'_>) -> Result<(), Failure> {
        let mut is_time = false;
        while !input.is_empty() {
            if input.eat('T') {
                is_time = true;
            } else if is_time && after_number(*input) == Some(':') {
                self.read_clock(input, 1)?;
            } else if !is_time && after_number(*input) == Some('-') {
                for unit in [Unit::Year, Unit::Month, Unit::Day] {
                    self.add(unit, integer(input.digits())?, 0.0)?;
                    if !input.eat('-') {
                        break;
                    }
                }
            } else if !self.read_basic_iso(input, is_time)? {
                let sign = input.sign().unwrap_or(1);
                let (whole, fraction) = amount(input, sign)?;
                let letter = if input.peek() == Some('T') { None } else { input.advance() };
                let unit = match (is_time, letter) {
                    (false, None) if self.seen_units == 0 => Unit::Year,
                    (true, None) if self.seen_units.trailing_zeros() >= Unit::Day as u32 => Unit::Hour,
                    (false, Some('Y')) => Unit::Year,
                    (false, Some('M')) => Unit::Month,
                    (false, Some('W')) => Unit::Week,
                    (false, Some('D')) => Unit::Day,
                    (true, Some('H')) => Unit::Hour,
                    (true, Some('M')) => Unit::Minute,
                    (true, Some('S')) => Unit::Second,
                    _ => return Err(Failure::Syntax),
                };
                self.add(unit, whole, fraction)?;
            }
        }
        Ok(())
    }

    /// Reads `YYYYMMDD` or `hhmmss`, if that is all of the date or of the time.
    fn read_basic_iso(&mut self, input: &mut Scanner<'_>, is_time: bool) -> Result<bool, Failure> {
        let (length, units) = if is_time {
            (6, [Unit::Hour, Unit::Minute, Unit::Second])
        } else {
            (8, [Unit::Year, Unit::Month, Unit::Day])
        };
        let mut rest = *input;
        let digits = rest.digits();
        let fraction = fraction(&mut rest);
        if digits.len() != length || !matches!(rest.peek(), None | Some('T')) {
            return Ok(false);
        }
        let number = integer(digits)?;
        self.add(units[0], number / 10_000, 0.0)?;
        self.add(units[1], number / 100 % 100, 0.0)?;
        self.add(units[2], number % 100, fraction)?;
        *input = rest;
        Ok(true)
    }

    fn add(&mut self, unit: Unit, whole: i64, fraction: f64) -> Result<(), Failure> {
        let bit = 1 << unit as u16;
        if self.seen_units & bit != 0 {
            return Err(Failure::Syntax);
        }
        self.seen_units |= bit;
        let length = unit.length();
        let rest = if unit >= Unit::Year {
            Interval::new((fraction * f64::from(length.months)).round_ties_even() as i32, 0, 0)?
        } else {
            let micros = (fraction * length.span() as f64).round_ties_even() as i64;
            Interval::new(0, micros / DAY_US, micros % DAY_US)?
        };
        self.interval = self.interval.add_multiple(length, whole)?.checked_add(rest)?;
        Ok(())
    }
}

/// The character that follows the next integer.
fn after_number(mut input: Scanner<'_>) -> Option<char> {
    input.sign();
    input.skip_spaces().digits();
    input.peek()
}

fn amount(input: &mut Scanner<'_>, sign: i64) -> Result<(i64, f64), Failure> {
    let digits = if input.peek() == Some('.') { "0" } else { input.digits() };
    // The least number has no positive counterpart.
    let is_least = sign < 0 && digits.parse() == Ok(i64::MIN.unsigned_abs());
    let whole = if is_least { i64::MIN } else { sign * integer(digits)? };
    Ok((whole, sign as f64 * fraction(input)))
}
