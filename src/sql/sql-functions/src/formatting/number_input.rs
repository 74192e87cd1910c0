//! `to_number`. Each part of the template takes at most its own characters, and the rest of the text is ignored.

use photondb_sql_value::{Error, Numeric, Result, Scanner, Value};

use super::number_template::{Item, Template};
use super::template;
use crate::call::Call;

pub(super) fn to_number(call: &Call<'_>) -> Result<Value> {
    let template = Template::parse(template(call)?)?;
    if template.items.is_empty() {
        return Ok(Value::Null);
    }
    let input = &mut Scanner(call.text(0)?);
    let has_point = template.has(Item::Point);
    let has_brackets = template.has(Item::Brackets);
    let has_anchored_sign = template.has(Item::AnchoredSign);
    let has_sign =
        has_anchored_sign || [Item::Minus, Item::Plus, Item::Sign].iter().any(|sign| template.has(*sign));
    let mut digits = String::new();
    let mut sign = None;
    for item in &template.items {
        match item {
            Item::Digit | Item::Zero | Item::Point => {
                input.eat(' ');
                if digits.is_empty() && sign.is_none() {
                    sign = if has_brackets && input.eat('<') { Some(-1) } else { input.sign() };
                }
                match input.advance() {
                    Some(digit @ '0'..='9') => digits.push(digit),
                    Some('.') if has_point && !digits.contains('.') => digits.push('.'),
                    Some('-') if has_sign => sign = sign.or(Some(-1)),
                    _ => {}
                }
                if has_anchored_sign && sign.is_none() && !digits.is_empty() {
                    sign = input.sign();
                }
            }
            Item::Comma => _ = input.eat(','),
            Item::Minus | Item::Sign if input.eat('-') => sign = Some(-1),
            Item::Plus | Item::Sign if input.eat('+') => sign = Some(1),
            Item::Minus | Item::Plus | Item::Sign | Item::Currency => skip_decoration(input),
            Item::Ordinal(_) => (0..2).for_each(|_| skip_decoration(input)),
            Item::Literal(_) => _ = input.advance(),
            Item::Roman(_) | Item::Exponent => {
                return Err(Error::unsupported("\"RN\" or \"EEEE\" in to_number"));
            }
            _ => {}
        }
    }
    let number = Numeric::parse(&digits)?;
    let scale = number.scale().min(template.digits_after(Item::Point) as u32);
    let number = number
        .truncate(scale as i32)
        .with_precision(template.digits_before(Item::Point) as u32 + scale, scale)?;
    let number = if sign == Some(-1) { number.negate() } else { number };
    Ok(Value::Numeric(match template.digits_after(Item::Shift) as i64 {
        0 => number,
        shift => number.mul(&Numeric::from(10).power(&(-shift).into())?)?,
    }))
}

/// Skips one character, unless it belongs to the number.
fn skip_decoration(input: &mut Scanner<'_>) {
    if !matches!(input.peek(), Some('0'..='9' | '.' | ',' | '+' | '-')) {
        input.advance();
    }
}
