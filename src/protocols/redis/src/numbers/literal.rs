//! The syntax of floating-point numbers in C, except for NaN, which Redis refuses everywhere.

use num_bigint::BigUint;

use super::rounding::Unrounded;

/// Length in bytes from which a number is not converted digit by digit, which takes quadratic time. It is Redis's limit.
pub(super) const EXACT_TEXT_BYTES_MAX: usize = 5 * 1024;
/// A decimal exponent beyond which every such number overflows or vanishes. Four times as much for a binary one.
const EXPONENT_MAX: i32 = 12_000;

pub(super) struct Literal<'a> {
    text: &'a [u8],
    pub(super) is_negative: bool,
    radix: u32,
    whole: &'a [u8],
    fraction: &'a [u8],
    exponent: i32,
}

impl<'a> Literal<'a> {
    /// `None` unless the whole text is a number.
    pub(super) fn read(text: &'a [u8]) -> Option<Self> {
        let (is_negative, rest) = split_sign(text);
        if rest.eq_ignore_ascii_case(b"inf") || rest.eq_ignore_ascii_case(b"infinity") {
            return Some(Self { text, is_negative, radix: 10, whole: b"", fraction: b"", exponent: 0 });
        }
        let (radix, marker, rest) = match rest {
            [b'0', b'x' | b'X', rest @ ..] => (16, b'p', rest),
            _ => (10, b'e', rest),
        };
        let (whole, rest) = split_digits(rest, radix);
        let (fraction, rest) =
            rest.strip_prefix(b".").map_or((&[][..], rest), |rest| split_digits(rest, radix));
        let exponent = match rest {
            [] => 0,
            [first, rest @ ..] if first.eq_ignore_ascii_case(&marker) => read_exponent(rest)?,
            _ => return None,
        };
        let literal = Self { text, is_negative, radix, whole, fraction, exponent };
        (!whole.is_empty() || !fraction.is_empty()).then_some(literal)
    }

    fn digits(&self) -> impl Iterator<Item = u8> + '_ {
        let value = |digit: &u8| char::from(*digit).to_digit(self.radix).map(|value| value as u8);
        self.whole.iter().chain(self.fraction).filter_map(value)
    }

    pub(super) fn is_infinite(&self) -> bool {
        self.digits().next().is_none()
    }

    pub(super) fn is_zero(&self) -> bool {
        !self.is_infinite() && self.digits().all(|digit| digit == 0)
    }

    /// The magnitude of a finite number. `None` if the text is too long.
    pub(super) fn magnitude(&self) -> Option<Unrounded> {
        if self.text.len() >= EXACT_TEXT_BYTES_MAX {
            return None;
        }
        let digits = BigUint::from_radix_be(&self.digits().collect::<Vec<_>>(), self.radix)?;
        let places = self.fraction.len() as i32;
        Some(match self.radix {
            16 => Unrounded::times_two_to(&digits, self.exponent - 4 * places),
            _ => Unrounded::times_ten_to(digits, self.exponent.clamp(-EXPONENT_MAX, EXPONENT_MAX) - places),
        })
    }

    pub(super) fn to_double(&self) -> Option<f64> {
        if self.radix == 10 {
            return std::str::from_utf8(self.text).ok()?.parse().ok();
        }
        let (mantissa, exponent) = self.magnitude()?.round(f64::MANTISSA_DIGITS, -1074);
        // In two factors, because a single power could overflow or vanish although the product does not.
        let exponent = exponent.min(2000);
        let magnitude = mantissa as f64 * 2f64.powi(exponent / 2) * 2f64.powi(exponent - exponent / 2);
        Some(if self.is_negative { -magnitude } else { magnitude })
    }
}

fn split_sign(text: &[u8]) -> (bool, &[u8]) {
    match text {
        [sign @ (b'-' | b'+'), rest @ ..] => (*sign == b'-', rest),
        _ => (false, text),
    }
}

fn split_digits(text: &[u8], radix: u32) -> (&[u8], &[u8]) {
    text.split_at(text.iter().take_while(|byte| char::from(**byte).is_digit(radix)).count())
}

fn read_exponent(text: &[u8]) -> Option<i32> {
    let (is_negative, text) = split_sign(text);
    let (digits @ [_, ..], []) = split_digits(text, 10) else { return None };
    let value =
        digits.iter().fold(0, |sum, digit| (sum * 10 + i32::from(digit - b'0')).min(4 * EXPONENT_MAX));
    Some(if is_negative { -value } else { value })
}
