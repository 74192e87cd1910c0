//! Decimal numbers of any length, as far as storing and comparing them needs.

use photondb_datum::DatumRef;

/// Maximum numbers of digits before and after the point, as in PostgreSQL.
const WHOLE_DIGITS_MAX: i64 = 131_072;
const SCALE_MAX: i64 = 16_383;
/// Plain `numeric` stores at least so many digits after the point.
pub(super) const PLAIN_SCALE_MIN: u32 = 10;

/// The number `0.digits × 10^exponent`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decimal {
    is_negative: bool,
    /// In ASCII, without zeros at either end. Zero has none.
    digits: Vec<u8>,
    exponent: i64,
}

impl Decimal {
    /// Reads digits, perhaps with a sign, a point and an exponent.
    pub fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits: Vec<u8> = whole.bytes().chain(fraction.bytes()).collect();
        if digits.is_empty() || !digits.iter().all(u8::is_ascii_digit) {
            return None;
        }
        let exponent = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64;
        Some(Self::normalized(text.starts_with('-'), digits, exponent))
    }

    /// The value of a string, or that of a number's shortest spelling.
    pub fn from_value(value: DatumRef<'_>) -> Option<Self> {
        match value {
            DatumRef::Number(number) => Self::parse(&format!("{number:e}")),
            _ => Self::parse(value.as_str()?),
        }
    }

    fn normalized(is_negative: bool, mut digits: Vec<u8>, exponent: i64) -> Self {
        let Some(first) = digits.iter().position(|digit| *digit != b'0') else { return Self::default() };
        digits.drain(..first);
        while digits.last() == Some(&b'0') {
            digits.pop();
        }
        Self { is_negative, digits, exponent: exponent - first as i64 }
    }

    /// Bytes that sort like the numbers.
    pub fn order_key(&self) -> Vec<u8> {
        if self.digits.is_empty() {
            return vec![1];
        }
        let exponent = (self.exponent ^ i64::MIN).to_be_bytes();
        let magnitude = exponent.iter().chain(&self.digits).copied();
        if self.is_negative {
            [0].into_iter().chain(magnitude.map(|byte| !byte)).chain([u8::MAX]).collect()
        } else {
            [2].into_iter().chain(magnitude).collect()
        }
    }

    /// Whether it is below zero.
    pub fn is_negative(&self) -> bool {
        self.is_negative
    }

    /// Number of digits after the point, without zeros at the end.
    fn scale(&self) -> i64 {
        (self.digits.len() as i64 - self.exponent).max(0)
    }

    /// Its value, if that is an integer of 64 bits.
    pub fn to_integer(&self) -> Option<i64> {
        (self.scale() == 0 && self.exponent <= 19).then(|| self.text(0).parse().ok())?
    }

    /// Its digits as an integer, if they fit, and the power of ten by which that is multiplied.
    pub fn to_scaled(&self) -> Option<(i128, i64)> {
        let append = |sum: i128, digit: &u8| sum.checked_mul(10)?.checked_add(i128::from(digit - b'0'));
        let magnitude = self.digits.iter().try_fold(0, append)?;
        Some((
            if self.is_negative { -magnitude } else { magnitude },
            self.exponent - self.digits.len() as i64,
        ))
    }

    /// Rounds with halves away from zero, and writes all `scale` digits after the point. `None` if the result has more than
    /// `precision` digits.
    pub(super) fn rounded(&self, precision: u32, scale: u32) -> Option<String> {
        let rounded = match usize::try_from(self.exponent + i64::from(scale)) {
            Err(_) => Self::default(),
            Ok(kept) => {
                let mut digits: Vec<u8> =
                    [b'0'].iter().chain(self.digits.iter().take(kept)).copied().collect();
                if self.digits.get(kept).is_some_and(|digit| *digit >= b'5') {
                    let last = digits.iter().rposition(|digit| *digit != b'9')?;
                    digits[last] += 1;
                    digits.truncate(last + 1);
                }
                Self::normalized(self.is_negative, digits, self.exponent + 1)
            }
        };
        (rounded.exponent <= i64::from(precision - scale)).then(|| rounded.text(scale.into()))
    }

    /// The stored form of plain `numeric`. `None` beyond its limits.
    pub(super) fn unconstrained(&self) -> Option<String> {
        let fits = self.exponent <= WHOLE_DIGITS_MAX && self.scale() <= SCALE_MAX;
        fits.then(|| self.text(self.scale().max(PLAIN_SCALE_MIN.into())))
    }

    fn text(&self, scale: i64) -> String {
        let digit = |position: i64| {
            let digit = usize::try_from(position).ok().and_then(|position| self.digits.get(position));
            char::from(digit.copied().unwrap_or(b'0'))
        };
        let sign = self.is_negative.then_some('-');
        let whole = ((self.exponent - 1).min(0)..self.exponent)
            .map(|at| if self.exponent > 0 { digit(at) } else { '0' });
        let fraction = (self.exponent..self.exponent + scale).map(digit);
        sign.into_iter().chain(whole).chain((scale > 0).then_some('.')).chain(fraction).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decimal(text: &str) -> Decimal {
        Decimal::parse(text).expect(text)
    }

    #[test]
    fn keys_sort_like_numbers() {
        let ascending = [
            "-1e400", "-100", "-9.51", "-9.5", "-1e-400", "-0.0", "1e-400", ".5", "9.5", "9.51", "100",
            "1e400",
        ];
        assert!(ascending.map(|text| decimal(text).order_key()).is_sorted_by(|left, right| left < right));
        assert_eq!(decimal("+05.50"), decimal("55e-1"));
    }

    #[test]
    fn stored_forms() {
        for (text, expected) in
            [("0.005", "0.01"), ("-0.004", "0.00"), ("9.995", "10.00"), ("1e-9", "0.00"), ("-12", "-12.00")]
        {
            assert_eq!(decimal(text).rounded(4, 2).as_deref(), Some(expected));
        }
        assert_eq!(decimal("99.995").rounded(4, 2), None);
        assert_eq!(decimal("5").unconstrained().as_deref(), Some("5.0000000000"));
        assert_eq!(decimal("-1.20e-11").unconstrained().as_deref(), Some("-0.000000000012"));
        assert_eq!(decimal("1e2000000000").unconstrained(), None);
    }
}
