//! How the numbers of a column are spelled. A number keeps none of its spelling, so this decides
//! whether the conversion may lose information.

use std::net::Ipv4Addr;

use super::facts::{Example, Sample};
use super::number::DecimalMark;

/// Numbers with fewer digits before the decimal mark have no groups.
const GROUPED_DIGITS_MIN: usize = 4;
/// Cells of equal length with at least this many groups are taken for codes: 612 345 678.
const CODE_GROUPS_MIN: usize = 3;

/// The spelling of one number.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spelling {
    /// `+`, `(`, a leading minus sign, or `~` for a minus sign at the end.
    sign: Option<char>,
    /// The character between groups of digits.
    grouping: Option<char>,
    groups: usize,
    whole_digits: usize,
    has_mark: bool,
    /// Number of digits after the decimal mark.
    decimals: usize,
    /// Whether the last of them is a zero.
    is_padded: bool,
    exponent: Option<Exponent>,
    is_full_width: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Exponent {
    is_upper_case: bool,
    sign: Option<char>,
    is_negative: bool,
    length: usize,
    /// Whether exactly one digit other than zero precedes the decimal mark.
    is_normalized: bool,
}

impl Spelling {
    /// Examines a cell that is a valid number with this decimal mark.
    pub fn new(cell: &str, mark: DecimalMark) -> Self {
        if cell.bytes().all(|byte| byte.is_ascii_digit()) {
            return Self { whole_digits: cell.len(), ..Self::default() };
        }
        let is_sign = |character: char| matches!(character, '+' | '-' | '\u{2212}' | '(' | ')');
        let sign = cell.chars().next().filter(|first| is_sign(*first));
        let sign = sign.or_else(|| cell.ends_with(is_sign).then_some('~'));
        let unsigned = cell.trim_matches(is_sign);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, ""));
        let (whole, fraction) = mantissa.split_once(mark.character()).unwrap_or((mantissa, ""));
        let separators = || whole.chars().filter(|character| !character.is_numeric());
        Self {
            sign,
            grouping: separators().next(),
            groups: separators().count() + 1,
            whole_digits: whole.chars().filter(|character| character.is_numeric()).count(),
            has_mark: whole.len() < mantissa.len(),
            decimals: fraction.len(),
            is_padded: fraction.ends_with('0'),
            exponent: (!exponent.is_empty()).then(|| Exponent {
                is_upper_case: unsigned.contains('E'),
                sign: exponent.chars().next().filter(|first| is_sign(*first)),
                is_negative: exponent.starts_with('-')
                    && exponent.contains(|digit| matches!(digit, '1'..='9')),
                length: exponent.trim_start_matches(is_sign).len(),
                is_normalized: whole.len() == 1 && whole != "0",
            }),
            is_full_width: cell.chars().any(|character| character > '\u{ff00}'),
        }
    }

    /// Whether it is the shortest spelling of its value. Two such cells that differ have different values.
    pub fn is_plain(&self) -> bool {
        matches!(self.sign, None | Some('-'))
            && self.grouping.is_none()
            && self.exponent.is_none()
            && self.whole_digits > 0
            && !self.is_padded
            && !self.has_bare_mark()
            && !self.is_full_width
    }

    /// Whether it ends with its decimal mark, like an ordinal number.
    fn has_bare_mark(&self) -> bool {
        self.has_mark && self.decimals == 0
    }

    /// Whether it is a whole number with an exponent that no program writes in this way: 12E4.
    fn has_bare_exponent(&self) -> bool {
        !self.has_mark && self.exponent.is_some_and(|exponent| exponent.sign.is_none())
    }

    /// Whether codes are also spelled like this: with groups, or with a sign that numbers rarely have.
    fn is_shared_with_codes(&self) -> bool {
        matches!(self.grouping, Some(' ' | '.'))
            || self.grouping == Some(',') && self.groups >= CODE_GROUPS_MIN
            || matches!(self.sign, Some('+' | '(' | '~'))
            || self.has_bare_mark()
    }
}

/// One aspect of spelling, such as the character between groups, over all cells that show it.
#[derive(Clone, Copy, Debug, Default)]
struct Habit<T>(Option<T>);

impl<T: Copy + PartialEq> Habit<T> {
    /// Adds the choice of a cell. Returns whether it differs from that of the first one.
    fn is_broken_by(&mut self, choice: T) -> bool {
        *self.0.get_or_insert(choice) != choice
    }
}

/// The spellings of the numbers in a column, with one decimal mark.
#[derive(Clone, Debug, Default)]
pub struct Spellings {
    count: u64,
    positive_sign: Habit<Option<char>>,
    negative_sign: Habit<Option<char>>,
    grouping: Habit<Option<char>>,
    exponent: Habit<Option<(bool, usize)>>,
    /// The sign of exponents that are not negative.
    exponent_sign: Habit<Option<char>>,
    length: Habit<usize>,
    /// Whether the cells follow no common habit.
    is_mixed: bool,
    has_different_lengths: bool,
    /// Whether a cell has a fraction or an exponent as programs write it, which codes rarely have.
    has_measurements: bool,
    decimals_min: Option<usize>,
    /// The cell with the most decimals among those that end with a zero.
    padded: Example,
    padded_decimals: usize,
    bare_exponent: Example,
    shared_with_codes: Example,
    /// Number of cells with at least [`CODE_GROUPS_MIN`] groups between spaces, and between points.
    spaced: u64,
    dotted: u64,
    /// Number of cells that are IPv4 addresses.
    addresses: u64,
}

/// Why a column of numbers may contain codes.
pub enum Suspicion<'a> {
    /// It probably does, and stays text.
    Likely(&'a Sample),
    /// It is spelled as codes also are.
    Possible(&'a Sample),
    /// A zero at the end is no padding, as in the version 1.10.
    TrailingZero(&'a Sample),
}

impl Spellings {
    /// Adds a cell that is a valid number with the decimal mark.
    pub fn add(&mut self, cell: &str, mark: DecimalMark, line: u64) {
        let spelling = Spelling::new(cell, mark);
        self.count += 1;
        self.is_mixed |= self.breaks_habits(&spelling);
        self.has_different_lengths |= self.length.is_broken_by(cell.len());
        self.has_measurements |=
            spelling.decimals > 0 || spelling.exponent.is_some_and(|exponent| exponent.sign.is_some());
        self.decimals_min =
            Some(self.decimals_min.map_or(spelling.decimals, |min| min.min(spelling.decimals)));
        if spelling.is_padded && spelling.decimals > self.padded_decimals {
            self.padded_decimals = spelling.decimals;
            self.padded = Some(Sample::new(cell, line));
        }
        if spelling.has_bare_exponent() {
            Sample::keep(&mut self.bare_exponent, cell, line);
        }
        if spelling.is_shared_with_codes() {
            Sample::keep(&mut self.shared_with_codes, cell, line);
        }
        if spelling.groups >= CODE_GROUPS_MIN && !spelling.has_mark {
            self.spaced += u64::from(spelling.grouping == Some(' '));
            self.dotted += u64::from(spelling.grouping == Some('.'));
            self.addresses += u64::from(cell.parse::<Ipv4Addr>().is_ok());
        }
    }

    fn breaks_habits(&mut self, spelling: &Spelling) -> bool {
        let sign = match spelling.sign {
            None | Some('+') => &mut self.positive_sign,
            Some(_) => &mut self.negative_sign,
        };
        let exponent = spelling.exponent.map(|exponent| (exponent.is_upper_case, exponent.length));
        sign.is_broken_by(spelling.sign)
            | self.exponent.is_broken_by(exponent)
            | spelling.exponent.is_some_and(|exponent| {
                !exponent.is_negative && self.exponent_sign.is_broken_by(exponent.sign)
            })
            | (spelling.whole_digits >= GROUPED_DIGITS_MIN && self.grouping.is_broken_by(spelling.grouping))
            | spelling.exponent.is_some_and(|exponent| !exponent.is_normalized)
            | (spelling.whole_digits == 0 || spelling.has_bare_mark() || spelling.is_full_width)
    }

    /// A zero at the end of a fraction that does not merely pad the cells to the same number of decimals.
    fn trailing_zero(&self) -> Option<&Sample> {
        self.padded.as_deref().filter(|_| self.decimals_min.is_some_and(|min| self.padded_decimals > min))
    }

    /// Whether two different cells might have the same value. If all follow one habit, they cannot.
    pub fn may_collide(&self) -> bool {
        self.is_mixed || self.trailing_zero().is_some()
    }

    /// Why the cells may be codes. `has_decimal_commas` says whether other columns show that points
    /// separate thousands in this file.
    pub fn suspicion(&self, has_decimal_commas: bool) -> Option<Suspicion<'_>> {
        if self.has_measurements {
            let exponent = self.bare_exponent.as_deref().map(Suspicion::Possible);
            return exponent.or_else(|| self.trailing_zero().map(Suspicion::TrailingZero));
        }
        if let Some(sample) = &self.bare_exponent {
            return Some(Suspicion::Likely(sample));
        }
        let sample = self.shared_with_codes.as_deref()?;
        let are_grouped = self.spaced == self.count || self.dotted == self.count && !has_decimal_commas;
        match self.addresses == self.count || are_grouped && !self.has_different_lengths {
            true => Some(Suspicion::Likely(sample)),
            false => Some(Suspicion::Possible(sample)),
        }
    }
}
