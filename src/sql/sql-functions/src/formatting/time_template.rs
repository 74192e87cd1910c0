//! Templates for dates and times, such as `FMDay, DD Mon YYYY`.

use photondb_sql_value::Scanner;

use super::{Case, read_literal};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Field {
    Year,
    YearWithComma,
    IsoYear,
    Century,
    Quarter,
    Month,
    WeekOfYear,
    WeekOfMonth,
    IsoWeek,
    Day,
    DayOfYear,
    IsoDayOfYear,
    Weekday,
    IsoWeekday,
    Julian,
    Hour24,
    Hour12,
    Minute,
    Second,
    SecondOfDay,
    Fraction,
    OffsetMinute,
    MonthName,
    RomanMonth,
    DayName,
    Meridiem,
    Era,
    Zone,
    Offset,
    OffsetHour,
}

impl Field {
    pub(super) const COUNT: usize = Self::OffsetHour as usize + 1;

    pub(super) fn is_number(self) -> bool {
        (self as usize) < Self::MonthName as usize
    }
}

/// Keywords with their fields and widths. Each stands before those with which it begins.
const KEYWORDS: &[(&str, Field, usize)] = &[
    ("YYYY", Field::Year, 4),
    ("Y,YYY", Field::YearWithComma, 0),
    ("YYY", Field::Year, 3),
    ("YY", Field::Year, 2),
    ("Y", Field::Year, 1),
    ("MM", Field::Month, 2),
    ("Month", Field::MonthName, 9),
    ("Mon", Field::MonthName, 3),
    ("DDD", Field::DayOfYear, 3),
    ("DD", Field::Day, 2),
    ("Day", Field::DayName, 9),
    ("Dy", Field::DayName, 3),
    ("D", Field::Weekday, 1),
    ("HH24", Field::Hour24, 2),
    ("HH12", Field::Hour12, 2),
    ("HH", Field::Hour12, 2),
    ("MI", Field::Minute, 2),
    ("SSSSS", Field::SecondOfDay, 0),
    ("SSSS", Field::SecondOfDay, 0),
    ("SS", Field::Second, 2),
    ("MS", Field::Fraction, 3),
    ("US", Field::Fraction, 6),
    ("FF1", Field::Fraction, 1),
    ("FF2", Field::Fraction, 2),
    ("FF3", Field::Fraction, 3),
    ("FF4", Field::Fraction, 4),
    ("FF5", Field::Fraction, 5),
    ("FF6", Field::Fraction, 6),
    ("AM", Field::Meridiem, 2),
    ("PM", Field::Meridiem, 2),
    ("A.M.", Field::Meridiem, 4),
    ("P.M.", Field::Meridiem, 4),
    ("AD", Field::Era, 2),
    ("BC", Field::Era, 2),
    ("A.D.", Field::Era, 4),
    ("B.C.", Field::Era, 4),
    ("IYYY", Field::IsoYear, 4),
    ("IYY", Field::IsoYear, 3),
    ("IY", Field::IsoYear, 2),
    ("IW", Field::IsoWeek, 2),
    ("IDDD", Field::IsoDayOfYear, 3),
    ("ID", Field::IsoWeekday, 1),
    ("I", Field::IsoYear, 1),
    ("WW", Field::WeekOfYear, 2),
    ("W", Field::WeekOfMonth, 1),
    ("Q", Field::Quarter, 1),
    ("CC", Field::Century, 2),
    ("J", Field::Julian, 0),
    ("RM", Field::RomanMonth, 4),
    ("TZH", Field::OffsetHour, 2),
    ("TZM", Field::OffsetMinute, 2),
    ("TZ", Field::Zone, 0),
    ("OF", Field::Offset, 0),
];

#[derive(Clone, Copy)]
pub(super) struct Pattern {
    pub(super) keyword: &'static str,
    pub(super) field: Field,
    pub(super) width: usize,
    pub(super) case: Case,
    pub(super) is_padded: bool,
    pub(super) ordinal: Option<Case>,
}

impl Pattern {
    /// The two words of a meridiem or an era.
    pub(super) fn alternatives(&self) -> [&'static str; 2] {
        match (self.field, self.width) {
            (Field::Meridiem, 2) => ["AM", "PM"],
            (Field::Meridiem, _) => ["A.M.", "P.M."],
            (_, 2) => ["AD", "BC"],
            _ => ["A.D.", "B.C."],
        }
    }
}

pub(super) enum Item {
    Pattern(Pattern),
    /// A space or punctuation outside of quotes.
    Separator(char),
    Literal(char),
    /// `FX`: the input has exactly the template's spacing.
    ExactSpacing,
}

pub(super) fn parse(mut template: Scanner<'_>) -> Vec<Item> {
    let input = &mut template;
    let mut items = Vec::new();
    while let Some(next) = input.peek() {
        if next.is_ascii() && !next.is_alphanumeric() && !matches!(next, '"' | '\\') {
            items.extend(input.advance().map(Item::Separator));
            continue;
        }
        let is_filled = Case::read(input, "FM").is_some();
        let is_translated = !is_filled && Case::read(input, "TM").is_some();
        if let Some((case, &(keyword, field, width))) =
            KEYWORDS.iter().find_map(|entry| Some((Case::read(input, entry.0)?, entry)))
        {
            let is_padded = !is_filled && (!is_translated || field.is_number());
            items.push(Item::Pattern(Pattern {
                keyword,
                field,
                width,
                case,
                is_padded,
                ordinal: Case::read(input, "TH"),
            }));
        } else if Case::read(input, "FX").is_some() {
            items.push(Item::ExactSpacing);
        } else {
            read_literal(input, |character| items.push(Item::Literal(character)));
        }
    }
    items
}
