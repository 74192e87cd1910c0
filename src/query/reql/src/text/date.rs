//! Parsing JavaScript's dates, which the driver converts to times in UTC.
//!
//! Forms that JavaScript reads in the local time zone are refused, because a text may be parsed on
//! any machine.

use photondb_datum::Datum;
use photondb_datum::pseudo::{self, TIME_ZONE_UTC, days_from_civil};

use crate::text::parser::{Parser, Part, Result};
use crate::text::span::{Span, TextError};
use crate::text::token::Token;
use crate::{Args, Optargs, TermType};

/// JavaScript's dates are at most this far from 1970, in milliseconds.
const DISTANCE_MS_MAX: f64 = 8.64e15;
/// Their years are below this number.
const YEARS_MAX: f64 = 300_000.0;
const FORMS: &str = "Write new Date(), new Date(milliseconds), new Date('2024-05-06'), \
                     new Date('2024-05-06T07:08:09+02:00') or new Date(Date.UTC(2024, 4, 6)).";

impl Parser<'_> {
    /// Parses `new Date(..)` after the word `new`.
    pub(super) fn new_date(&mut self, start: Span) -> Result<Part> {
        if !self.take(&Token::Name("Date"))? {
            return Err(TextError::new("`new` can only be used with Date.", start.to(self.span)));
        }
        self.expect('(')?;
        if self.take(&Token::Mark(')'))? {
            return self.term(TermType::Now, Args::new(), Optargs::new(), self.since(start));
        }
        let argument = self.expression()?;
        if self.take(&Token::Mark(','))? && self.token != Token::Mark(')') {
            let message = format!("A date with several arguments depends on the local time zone. {FORMS}");
            return Err(TextError::new(message, self.since(start)));
        }
        self.expect(')')?;
        let span = self.since(start);
        let milliseconds = match &argument {
            Part::Literal(Datum::Number(milliseconds), _) if milliseconds.abs() <= DISTANCE_MS_MAX => {
                *milliseconds
            }
            Part::Literal(Datum::String(text), _) => parse(text, span)?,
            Part::Literal(time, _) if time.is_time() => return Ok(argument),
            _ => return Err(TextError::new(format!("This is not a date. {FORMS}"), span)),
        };
        Ok(Part::Literal(pseudo::time(milliseconds.trunc() / 1000.0, TIME_ZONE_UTC), span))
    }

    /// Parses `Date.now()`, `Date.parse(..)` or `Date.UTC(..)` after the word `Date`. They return milliseconds.
    pub(super) fn date_function(&mut self, start: Span) -> Result<Part> {
        let unknown = |span| TextError::new(format!("This is not a date. {FORMS}"), span);
        if !self.take(&Token::Mark('.'))? {
            return Err(unknown(start));
        }
        let (name, _) = self.name("now, parse or UTC")?;
        self.expect('(')?;
        let mut arguments = Vec::new();
        while self.token != Token::Mark(')') {
            match self.expression()? {
                Part::Literal(value, _) if arguments.len() < UTC_DEFAULTS.len() => arguments.push(value),
                _ => return Err(unknown(self.since(start))),
            }
            self.separator(')')?;
        }
        self.advance()?;
        let span = self.since(start);
        let milliseconds = match (name, arguments.as_slice()) {
            ("now", []) => return self.now_in_milliseconds(span),
            ("parse", [Datum::String(text)]) => parse(text, span)?,
            ("UTC", [_, ..]) => utc(&arguments).ok_or_else(|| unknown(span))?,
            _ => return Err(unknown(span)),
        };
        Ok(Part::Literal(Datum::Number(milliseconds), span))
    }

    /// `r.now().toEpochTime().mul(1000).round()`
    fn now_in_milliseconds(&mut self, span: Span) -> Result<Part> {
        let factor = self.constant(1000.into(), span)?;
        let mut call = |term, args: &[_]| self.term_node(term, Args::from_slice(args), Optargs::new(), span);
        let now = call(TermType::Now, &[])?;
        let seconds = call(TermType::ToEpochTime, &[now])?;
        let milliseconds = call(TermType::Mul, &[seconds, factor])?;
        call(TermType::Round, &[milliseconds]).map(Part::Node)
    }
}

/// The milliseconds of an ISO 8601 text. As in JavaScript, a date without a time is in UTC.
fn parse(text: &str, span: Span) -> Result<f64> {
    // JavaScript reads other forms differently from ISO 8601, such as `20240506` and `2024-127`.
    let date = text.split('T').next().unwrap_or_default();
    let is_calendar_date =
        date.split('-').map(str::len).zip([4, 2, 2, 0]).all(|(found, wanted)| found == wanted);
    let zone = (!text.contains('T')).then_some(TIME_ZONE_UTC);
    match is_calendar_date.then(|| pseudo::parse_iso8601(text, zone)) {
        Some(Ok(Datum::Object(time))) => Ok((pseudo::epoch_time(&time) * 1000.0).round()),
        _ => {
            let message = format!("This is not a date in ISO 8601, or its time has no time zone. {FORMS}");
            Err(TextError::new(message, span))
        }
    }
}

/// The arguments of `Date.UTC`: year, month from 0, day, hours, minutes, seconds and milliseconds.
const UTC_DEFAULTS: [f64; 7] = [0.0, 0.0, 1.0, 0.0, 0.0, 0.0, 0.0];

/// The result of `Date.UTC`. Parts that are out of range carry over, and years below 100 count from 1900.
fn utc(arguments: &[Datum]) -> Option<f64> {
    let mut parts = UTC_DEFAULTS;
    for (part, argument) in parts.iter_mut().zip(arguments) {
        *part = argument.as_number()?.trunc();
    }
    let [year, month, day, hours, minutes, seconds, milliseconds] = parts;
    let year = if (0.0..100.0).contains(&year) { year + 1900.0 } else { year } + (month / 12.0).floor();
    if year.abs() > YEARS_MAX {
        return None;
    }
    let days = days_from_civil(year as i64, month.rem_euclid(12.0) as u32 + 1, 1) as f64 + day - 1.0;
    let total = (((days * 24.0 + hours) * 60.0 + minutes) * 60.0 + seconds) * 1000.0 + milliseconds;
    (total.abs() <= DISTANCE_MS_MAX).then_some(total)
}
