//! `to_char` of numbers.

use photondb_sql_value::{Kind, Numeric, Result, Value};

use super::number_template::{Item, Template};
use super::{Case, ordinal_suffix, roman, template};
use crate::call::Call;

const ROMAN_WIDTH: usize = 15;

pub(super) fn to_char(call: &Call<'_>) -> Result<Value> {
    let template = Template::parse(template(call)?)?;
    let scale = template.digits_after(Item::Point);
    let shift = template.digits_after(Item::Shift);
    let is_scientific = template.has(Item::Exponent);
    let number = match *call.value(0)? {
        Value::Int(integer) => integer.into(),
        Value::Float(number) if is_scientific || !number.is_finite() => {
            Numeric::parse(&format!("{number:.scale$e}"))?
        }
        Value::Float(number) => {
            // A float shows no more digits than it holds reliably.
            let number = number * 10f64.powi(shift as i32);
            let reliable = if call.type_at(0)?.kind == Kind::Float4 { f32::DIGITS } else { f64::DIGITS };
            let scale = scale.min((reliable as usize).saturating_sub(format!("{:.0}", number.abs()).len()));
            return Ok(fill(&template, &format!("{number:.scale$}")).into());
        }
        _ => call.numeric(0)?.clone(),
    };
    if is_scientific {
        let exponent = number.exponent();
        let space = if number.signum() < 0 { "" } else { " " };
        return Ok(format!("{space}{}e{exponent:+03}", number.shifted(-exponent).round(scale as i32)).into());
    }
    Ok(fill(&template, &number.shifted(shift as i64).round(scale as i32).to_string()).into())
}

/// Writes a rounded number into the template.
fn fill(template: &Template, number: &str) -> String {
    let is_negative = number.starts_with('-');
    let blank = if template.has(Item::Compact) { "" } else { " " };
    let places = places(template, number.trim_start_matches('-'));
    let first = places.iter().position(Option::is_some);
    let last = places.iter().rposition(Option::is_some);
    let (before, after) = signs(template, is_negative, blank);
    let has_ordinal = !is_negative && !template.has(Item::Point) && !places.contains(&Some('#'));
    let mut out = String::new();
    let mut index = 0;
    let mut follows_digit = false;
    for item in &template.items {
        match *item {
            Item::Digit | Item::Zero | Item::Point if index < places.len() => {
                out += if first == Some(index) { before } else { "" };
                match places[index] {
                    Some(character) => out.push(character),
                    None => out += blank,
                }
                out += if last == Some(index) { after } else { "" };
                follows_digit = places[index].is_some_and(|character| character != '.');
                index += 1;
            }
            Item::Comma if follows_digit => out.push(','),
            Item::Minus | Item::Sign if is_negative => out.push('-'),
            Item::Plus | Item::Sign if !is_negative => out.push('+'),
            Item::Comma | Item::Minus | Item::Plus => out += blank,
            Item::Currency => out.push(' '),
            Item::Ordinal(case) if has_ordinal => out += &case.apply(ordinal_suffix(number)),
            Item::Roman(case) => out += &roman_numeral(number, case, blank),
            Item::Literal(character) => out.push(character),
            _ => {}
        }
    }
    out
}

/// The character for each digit and the point of the template. Insignificant zeros are `None`.
fn places(template: &Template, magnitude: &str) -> Vec<Option<char>> {
    let slots: Vec<_> =
        template.items.iter().copied().filter(|item| item.is_digit() || *item == Item::Point).collect();
    let width = template.digits_before(Item::Point);
    let (whole, fraction) = magnitude.split_once('.').unwrap_or((magnitude, ""));
    if whole.len() > width {
        return slots.iter().map(|slot| Some(if slot.is_digit() { '#' } else { '.' })).collect();
    }
    let mut shown = fraction.len();
    if template.has(Item::Compact) {
        let forced = slots[width..].iter().rposition(|slot| *slot == Item::Zero).unwrap_or(0);
        shown = shown.min(forced.max(fraction.trim_end_matches('0').len()));
    }
    let significant = if whole == "0" && shown > 0 { width } else { width - whole.len() };
    let start = slots[..significant].iter().position(|slot| *slot == Item::Zero).unwrap_or(significant);
    let point = if fraction.is_empty() { "" } else { "." };
    let text = format!("{whole:0>width$}{point}{fraction}");
    text.char_indices()
        .map(|(index, character)| (start..=width + shown).contains(&index).then_some(character))
        .collect()
}

/// What stands directly before and after the digits.
fn signs(template: &Template, is_negative: bool, blank: &'static str) -> (&'static str, &'static str) {
    let sign = if is_negative { "-" } else { "+" };
    if template.has(Item::AnchoredSign) {
        let leads = template.digits_before(Item::AnchoredSign) < template.digits_before(Item::Point);
        if leads { (sign, "") } else { ("", sign) }
    } else if template.has(Item::Brackets) {
        if is_negative { ("<", ">") } else { (blank, blank) }
    } else if template.has(Item::Minus) || template.has(Item::Sign) {
        ("", "")
    } else {
        (if is_negative { sign } else { blank }, "")
    }
}

fn roman_numeral(number: &str, case: Case, blank: &str) -> String {
    let Ok(number @ 1..4000) = number.parse() else { return "#".repeat(ROMAN_WIDTH) };
    let numeral = case.apply(&roman(number));
    blank.repeat(ROMAN_WIDTH - numeral.len()) + &numeral
}
