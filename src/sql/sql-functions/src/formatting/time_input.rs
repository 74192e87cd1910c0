//! `to_date` and `to_timestamp` with a template.

use photondb_sql_value::datetime::{
    DAY_NAMES, FIRST_DAY, MONTH_NAMES, SECOND_US, checked_date, checked_timestamp, date_from_fields,
    days_from_civil, out_of_range,
};
use photondb_sql_value::{Error, Result, Scanner, SqlState, Value};

use super::time_template::{self, Field, Item, Pattern};
use super::{roman, template};
use crate::call::Call;
use crate::datetime::calendar::iso_year_start;

pub(super) fn to_date(call: &Call<'_>) -> Result<Value> {
    let fields = Fields::read(call)?;
    fields.time()?;
    fields.date().map(Value::Date)
}

pub(super) fn to_timestamp(call: &Call<'_>) -> Result<Value> {
    let fields = Fields::read(call)?;
    let local = checked_timestamp(fields.date()?.into(), fields.time()?)?;
    let utc = match (fields.get(Field::OffsetHour), fields.get(Field::OffsetMinute)) {
        (None, None) => call.environment.time_zone().to_utc(local),
        (hours @ (None | Some(0..16)), minutes @ (None | Some(0..60))) => {
            let seconds = hours.unwrap_or(0) * 3600 + minutes.unwrap_or(0) * 60;
            checked_timestamp(0, local - if fields.is_west { -seconds } else { seconds } * SECOND_US)
        }
        _ => Err(Error::new(
            SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
            "time zone displacement out of range",
        )),
    };
    utc.map(Value::Timestamp)
}

#[derive(Default)]
struct Fields {
    values: [Option<i64>; Field::COUNT],
    is_west: bool,
    /// Whether the year has at most two digits, so that a century applies.
    has_short_year: bool,
    /// The unit to which `FF1` to `FF6` round, in microseconds.
    fraction_unit: Option<i64>,
}

impl Fields {
    fn read(call: &Call<'_>) -> Result<Self> {
        let items = time_template::parse(template(call)?);
        let input = &mut Scanner(call.text(0)?);
        let mut fields = Self::default();
        let mut is_exact = matches!(items.first(), Some(Item::ExactSpacing));
        // The end of the last field, and how many characters the template has had since.
        let mut gap_start = *input;
        let mut gap_length = 0;
        for (index, item) in items.iter().enumerate() {
            if !is_exact && (index == 0 || matches!(item, Item::Pattern(_))) {
                input.skip_spaces();
            }
            let Some(next) = input.peek() else { break };
            let gap = input.since(gap_start);
            let is_ahead = !is_exact && gap.chars().nth(gap_length).is_some();
            gap_length += 1;
            match item {
                Item::ExactSpacing => is_exact = true,
                Item::Separator(_) if !is_exact && (next.is_alphanumeric() || !next.is_ascii()) => {}
                Item::Literal(_) if is_ahead => {}
                Item::Separator(_) | Item::Literal(_) => _ = input.advance(),
                Item::Pattern(pattern) => {
                    if pattern.field == Field::OffsetHour {
                        fields.is_west = input.sign().map_or(is_ahead && gap.ends_with('-'), |sign| sign < 0);
                    }
                    fields.read_field(input, pattern, items.get(index + 1))?;
                    gap_start = *input;
                    gap_length = 0;
                    if !is_exact {
                        input.skip_spaces();
                    }
                }
            }
        }
        Ok(fields)
    }

    fn read_field(&mut self, input: &mut Scanner<'_>, pattern: &Pattern, next: Option<&Item>) -> Result<()> {
        let shortened = |name: &'static str| &name[..name.len().min(pattern.width)];
        let (field, value) = match pattern.field {
            Field::Zone | Field::Offset => {
                return Err(Error::unsupported(format!("\"{}\" outside of to_char", pattern.keyword)));
            }
            Field::MonthName => (Field::Month, read_word(input, pattern, MONTH_NAMES.map(shortened))? + 1),
            Field::RomanMonth => (Field::Month, 12 - read_word(input, pattern, (1..=12).rev().map(roman))?),
            Field::DayName => (Field::Weekday, read_word(input, pattern, DAY_NAMES.map(shortened))? + 1),
            Field::Meridiem | Field::Era => {
                (pattern.field, read_word(input, pattern, pattern.alternatives())?)
            }
            field => {
                let (number, digits) = read_number(input, pattern, next)?;
                match field {
                    Field::YearWithComma if input.eat(',') => {
                        (Field::Year, number * 1000 + read_number(input, pattern, next)?.0)
                    }
                    Field::YearWithComma => return Err(invalid_value(*input, pattern)),
                    Field::Year | Field::IsoYear if pattern.width < 4 && digits < 4 => {
                        self.has_short_year = pattern.width <= 2;
                        (
                            field,
                            if number < 100 {
                                1970 + (number + 30) % 100
                            } else {
                                1520 + (number + 480) % 1000
                            },
                        )
                    }
                    Field::Fraction => {
                        self.fraction_unit =
                            pattern.keyword.starts_with("FF").then(|| 10i64.pow(6 - pattern.width as u32));
                        let digits = digits.min(if pattern.keyword == "MS" { 3 } else { 6 });
                        (
                            field,
                            self.values[field as usize].take().unwrap_or(0)
                                + number * 10i64.pow(6 - digits as u32),
                        )
                    }
                    _ => (field, number),
                }
            }
        };
        if pattern.ordinal.is_some() {
            input.advance();
            input.advance();
        }
        match self.values[field as usize].replace(value) {
            Some(former) if former != value && former != 0 => {
                Err(invalid(format!("conflicting values for \"{}\"", pattern.keyword)))
            }
            _ => Ok(()),
        }
    }

    fn get(&self, field: Field) -> Option<i64> {
        self.values[field as usize]
    }

    /// In dates, zero counts as missing.
    fn nonzero(&self, field: Field) -> Option<i64> {
        self.get(field).filter(|value| *value != 0)
    }

    fn year(&self) -> i64 {
        let year = match (
            self.nonzero(Field::Year).or(self.nonzero(Field::IsoYear)),
            self.nonzero(Field::Century),
        ) {
            (Some(year), Some(century)) if self.has_short_year => (century - 1) * 100 + (year - 1) % 100 + 1,
            (None, Some(century)) => (century - 1) * 100 + 1,
            (year, _) => year.unwrap_or(0),
        };
        let year = if self.get(Field::Era) == Some(1) { -year } else { year };
        year + i64::from(year < 0)
    }

    fn date(&self) -> Result<i32> {
        let has_any = |fields: &[Field]| fields.iter().any(|field| self.get(*field).is_some());
        let week_start = |field| self.nonzero(field).map(|week| week * 7 - 6);
        let year = self.year();
        if has_any(&[Field::IsoYear, Field::IsoWeek, Field::IsoWeekday, Field::IsoDayOfYear]) {
            if has_any(&[
                Field::Year,
                Field::Month,
                Field::Day,
                Field::DayOfYear,
                Field::WeekOfYear,
                Field::WeekOfMonth,
            ]) {
                return Err(invalid("a template cannot mix Gregorian and ISO week dates".to_owned()));
            }
            let weekday =
                self.nonzero(Field::IsoWeekday).or(self.nonzero(Field::Weekday).map(|day| (day + 5) % 7 + 1));
            let day = week_start(Field::IsoWeek).map(|monday| monday + weekday.unwrap_or(1) - 1);
            if let Some(day) = day.or(self.nonzero(Field::IsoDayOfYear)) {
                return checked_date(iso_year_start(year) + day - 1);
            }
        }
        if let Some(julian) = self.nonzero(Field::Julian) {
            return checked_date(FIRST_DAY + julian);
        }
        let month = self.nonzero(Field::Month);
        let day = week_start(Field::WeekOfMonth).or(self.nonzero(Field::Day));
        match week_start(Field::WeekOfYear).or(self.nonzero(Field::DayOfYear)) {
            Some(_) if !has_any(&[Field::Year, Field::Century]) => {
                Err(invalid("a day of the year needs a year".to_owned()))
            }
            Some(day_of_year) if month.and(day).is_none() => {
                let days = days_from_civil(year, 1, 1) + day_of_year - 1;
                let exists = day_of_year > 0 && days < days_from_civil(year + 1, 1, 1);
                if exists { checked_date(days) } else { Err(out_of_range("day of the year")) }
            }
            _ => date_from_fields(year, month.unwrap_or(1), day.unwrap_or(1)),
        }
    }

    fn time(&self) -> Result<i64> {
        let seconds = self.get(Field::SecondOfDay).unwrap_or(0);
        let mut hour = self.get(Field::Hour24).or(self.get(Field::Hour12)).unwrap_or(seconds / 3600);
        if self.get(Field::Hour12).or(self.get(Field::Meridiem)).is_some() {
            if !(1..=12).contains(&hour) {
                return Err(invalid(format!("hour \"{hour}\" is invalid for the 12-hour clock"))
                    .with_hint("Use HH24."));
            }
            hour = hour % 12 + 12 * self.get(Field::Meridiem).unwrap_or(0);
        }
        let minute = self.get(Field::Minute).unwrap_or(seconds / 60 % 60);
        let second = self.get(Field::Second).unwrap_or(seconds % 60);
        let fraction = self.get(Field::Fraction).unwrap_or(0);
        if !matches!((hour, minute, second, fraction), (0..24, 0..60, 0..60, 0..SECOND_US)) {
            return Err(out_of_range("date/time field value"));
        }
        let unit = self.fraction_unit.unwrap_or(1);
        Ok((hour * 3600 + minute * 60 + second) * SECOND_US + (fraction + unit / 2) / unit * unit)
    }
}

/// The index of the word that comes next.
fn read_word(
    input: &mut Scanner<'_>,
    pattern: &Pattern,
    words: impl IntoIterator<Item: AsRef<str>>,
) -> Result<i64> {
    let index = words.into_iter().position(|word| input.eat_ignoring_case(word.as_ref()));
    index.map(|index| index as i64).ok_or_else(|| invalid_value(*input, pattern))
}

/// Reads a number and counts its digits. It has the pattern's width only if other digits follow at once.
fn read_number(input: &mut Scanner<'_>, pattern: &Pattern, next: Option<&Item>) -> Result<(i64, usize)> {
    let digits_follow = matches!(next, Some(Item::Pattern(next)) if next.field.is_number())
        || matches!(next, Some(Item::Literal('0'..='9')));
    let start = *input.skip_spaces();
    if digits_follow && pattern.is_padded && pattern.ordinal.is_none() && pattern.width > 0 {
        input.0 = start.0.get(pattern.width..).unwrap_or(start.0);
    } else {
        input.sign();
        input.digits();
    }
    let text = input.since(start);
    let number = text.parse::<i128>().map_err(|_| invalid_value(start, pattern))?;
    Ok((i32::try_from(number).map_err(|_| out_of_range(pattern.keyword))?.into(), text.len()))
}

fn invalid_value(input: Scanner<'_>, pattern: &Pattern) -> Error {
    invalid(format!("invalid value \"{:.20}\" for \"{}\"", input.0, pattern.keyword))
}

fn invalid(message: String) -> Error {
    Error::new(SqlState::INVALID_DATETIME_FORMAT, message)
}
