//! Numbers as Redis reads and prints them.

mod extended;
mod literal;
mod rounding;
mod shortest;

pub(crate) use extended::Extended;
use literal::Literal;

/// Up to this magnitude, whole doubles are printed as integers.
const PLAIN_DOUBLE_MAX: f64 = (1u64 << 62) as f64;

/// Reads an integer in its only form: without a plus sign, spaces or leading zeros.
pub(crate) fn parse_integer(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    if !matches!(digits, [b'1'..=b'9', ..]) {
        return (text == b"0").then_some(0);
    }
    let magnitude = digits.iter().try_fold(0u64, |sum, digit| {
        sum.checked_mul(10)?.checked_add(digit.is_ascii_digit().then(|| u64::from(digit - b'0'))?)
    })?;
    if digits.len() < text.len() { 0i64.checked_sub_unsigned(magnitude) } else { magnitude.try_into().ok() }
}

/// Appends an integer.
pub(crate) fn write_integer(number: i64, out: &mut Vec<u8>) {
    out.extend_from_slice(integer_text(number, &mut [0; 20]));
}

/// Prints an integer into the end of a buffer.
pub(crate) fn integer_text(number: i64, buffer: &mut [u8; 20]) -> &[u8] {
    let (mut rest, mut start) = (number.unsigned_abs(), buffer.len());
    while rest > 0 || start == buffer.len() {
        start -= 1;
        buffer[start] = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    if number < 0 {
        start -= 1;
        buffer[start] = b'-';
    }
    &buffer[start..]
}

/// Reads a score. It may be infinite, but must neither overflow nor vanish.
pub(crate) fn parse_double(text: &[u8]) -> Option<f64> {
    let literal = Literal::read(text)?;
    let number = literal.to_double()?;
    (number.is_infinite() == literal.is_infinite() && (number == 0.0) == literal.is_zero()).then_some(number)
}

/// Reads the bound of a range of scores, for which Redis accepts all that C's `strtod` does.
pub(crate) fn parse_double_bound(text: &[u8]) -> Option<f64> {
    let text = &text[..memchr::memchr(0, text).unwrap_or(text.len())];
    if text.is_empty() {
        return Some(0.0);
    }
    let spaces = text.iter().take_while(|byte| matches!(byte, b' ' | b'\t'..=b'\r')).count();
    Literal::read(&text[spaces..])?.to_double()
}

/// Appends a double.
pub(crate) fn write_double(number: f64, out: &mut Vec<u8>) {
    if number.is_nan() {
        return out.extend_from_slice(b"nan");
    }
    if number.is_sign_negative() {
        out.push(b'-');
    }
    match number.abs() {
        f64::INFINITY => out.extend_from_slice(b"inf"),
        whole if whole <= PLAIN_DOUBLE_MAX && whole.fract() == 0.0 => write_integer(whole as i64, out),
        magnitude => shortest::write(magnitude, out),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{any, proptest};

    use super::*;

    fn printed(number: f64) -> String {
        let mut out = Vec::new();
        write_double(number, &mut out);
        String::from_utf8(out).unwrap()
    }

    fn sum(left: &str, right: &str) -> Option<String> {
        Extended::parse(left.as_bytes())?.plus(Extended::parse(right.as_bytes())?).map(Extended::print)
    }

    #[test]
    fn integers_have_one_form() {
        assert_eq!(parse_integer(b"-9223372036854775808"), Some(i64::MIN));
        for text in ["", "-", "-0", "+1", "01", " 1", "1 ", "1.0", "9223372036854775808"] {
            assert_eq!(parse_integer(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn doubles_are_printed_as_by_redis() {
        for text in ["-0", "-inf", "0.1", "0.00001", "1e-7", "1.234e-5", "1.5e+22", "1e+19", "5e-324"] {
            assert_eq!(printed(parse_double(text.as_bytes()).unwrap()), text);
        }
        assert_eq!(printed(1e18), "1000000000000000000");
        assert_eq!(printed(1e23), "99999999999999990000000");
    }

    #[test]
    fn scores_are_stricter_than_bounds() {
        assert_eq!(parse_double(b"0x1.8p1"), Some(3.0));
        for (text, bound) in [("", 0.0), (" 1", 1.0), ("1e999", f64::INFINITY), ("1e-999", 0.0)] {
            assert_eq!(parse_double(text.as_bytes()), None, "{text}");
            assert_eq!(parse_double_bound(text.as_bytes()), Some(bound), "{text}");
        }
        for text in ["nan", " ", "1 ", "1e", ".", "0x", "--1"] {
            assert_eq!(parse_double_bound(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn sums_have_the_precision_of_long_doubles() {
        assert_eq!(sum("0.1", "0.2").unwrap(), "0.3");
        assert_eq!(sum("0", "1e40").unwrap(), "9999999999999999999783686092270256259072");
        assert_eq!(sum("0", "-1e-30").unwrap(), "0");
        for (left, right) in [("1e4932", "1e4932"), ("inf", "1"), ("1e4933", "0"), ("1e-4960", "0")] {
            assert_eq!(sum(left, right), None, "{left}");
        }
    }

    proptest! {
        #[test]
        fn integers_are_read_as_printed(number in any::<i64>()) {
            assert_eq!(integer_text(number, &mut [0; 20]), number.to_string().as_bytes());
            assert_eq!(parse_integer(number.to_string().as_bytes()), Some(number));
        }

        #[test]
        fn doubles_are_read_as_printed(bits in any::<u64>()) {
            let number = f64::from_bits(bits);
            assert_eq!(parse_double(printed(number).as_bytes()), Some(number).filter(|_| !number.is_nan()));
        }

        #[test]
        fn sums_of_integers_are_exact(left in any::<i64>(), right in any::<i64>()) {
            let expected = i128::from(left) + i128::from(right);
            assert_eq!(sum(&left.to_string(), &right.to_string()), Some(expected.to_string()));
        }
    }
}
