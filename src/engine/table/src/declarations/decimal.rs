//! Decimal numbers with a fixed number of digits after the point.

/// Rounds a decimal number to `scale` digits after the point, with halves away from zero, and writes all of these. `None` if
/// the text is no number without an exponent, or if the result has more than `precision` digits, which is at most 38.
pub(super) fn rounded(text: &str, precision: u32, scale: u32) -> Option<String> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let mut digits = whole.bytes().chain(fraction.bytes()).peekable();
    if digits.peek().is_none() || !digits.all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let width = scale as usize;
    let kept = whole.bytes().chain(fraction.bytes().chain(std::iter::repeat(b'0')).take(width));
    let mut units = 0u128;
    for digit in kept {
        units = units.checked_mul(10)?.checked_add(u128::from(digit - b'0'))?;
    }
    let is_rounded_up = fraction.as_bytes().get(width).is_some_and(|digit| *digit >= b'5');
    let units =
        units.checked_add(u128::from(is_rounded_up)).filter(|units| *units < 10u128.pow(precision))?;
    let sign = if text.starts_with('-') && units > 0 { "-" } else { "" };
    let one = 10u128.pow(scale);
    Some(match scale {
        0 => format!("{sign}{units}"),
        _ => format!("{sign}{}.{:0width$}", units / one, units % one),
    })
}
