//! Turns the literals of simple statements into parameters, so that those which only differ in their values share a plan.
//!
//! It only takes literals whose place cannot change the meaning: whole operands after `=` or `+`, and the elements of `VALUES`.

use photondb_sql_value::{Kind, Type, Value};

const COMMANDS: [&str; 4] = ["select", "insert", "update", "delete"];
/// With these words, equal expressions must be recognized, or the statement is not about one row anyway.
const REFUSED_WORDS: [&str; 8] = ["group", "order", "distinct", "over", "join", "conflict", "case", "select"];

/// A statement with parameters in place of literals.
pub struct TemplateText {
    /// Its text.
    pub text: String,
    /// The types of the parameters. Strings have an unknown type.
    pub types: Vec<Type>,
    /// The literals.
    pub values: Vec<Value>,
}

/// Replaces the literals of a text.
///
/// `None` unless the text is one simple statement with literals, and without comments, escapes and parameters.
pub fn extract(text: &str) -> Option<TemplateText> {
    let mut template =
        TemplateText { text: String::with_capacity(text.len()), types: Vec::new(), values: Vec::new() };
    let mut rest = text;
    let mut previous = "";
    let mut depth = 0;
    let mut is_in_values = false;
    while !rest.is_empty() {
        let (token, after) = rest.split_at_checked(token_length(rest.as_bytes())?)?;
        let is_one_of = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(token));
        let is_accepted = if previous.is_empty() { is_one_of(&COMMANDS) } else { !is_one_of(&REFUSED_WORDS) };
        if !is_accepted {
            return None;
        }
        let is_operand =
            matches!(previous, "=" | "+") || is_in_values && depth == 1 && matches!(previous, "(" | ",");
        match (is_operand && ends_operand(after)).then(|| literal(token)).flatten() {
            Some((kind, value)) => {
                template.types.push(Type::new(kind));
                template.values.push(value);
                template.text.extend([" $", &template.values.len().to_string()]);
            }
            None => template.text.push_str(token),
        }
        depth += i32::from(token == "(") - i32::from(token == ")");
        if depth == 0 && token.starts_with(char::is_alphabetic) {
            is_in_values = is_one_of(&["values"]);
        }
        if !token.trim_ascii().is_empty() {
            previous = token;
        }
        rest = after;
    }
    (!template.values.is_empty()).then_some(template)
}

fn token_length(text: &[u8]) -> Option<usize> {
    let run = |belongs: fn(&u8) -> bool| 1 + text[1..].iter().take_while(|byte| belongs(byte)).count();
    let is_in_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"_.".contains(byte);
    match text {
        [quote @ (b'\'' | b'"'), inner @ ..] => {
            let length = inner.iter().position(|byte| byte == quote || *byte == b'\\')?;
            (inner[length] == *quote).then_some(length + 2)
        }
        [b'-', b'0'..=b'9', ..] => Some(run(is_in_word)),
        [first, ..] if is_in_word(first) => {
            let length = run(is_in_word);
            // The `+` of an exponent is no operator.
            (text.get(length) != Some(&b'+') || first.is_ascii_alphabetic()).then_some(length)
        }
        [b'-', b'-', ..] => None,
        [b'=' | b'+' | b'<' | b'>' | b'*', ..] => Some(run(|byte| b"=+<>*".contains(byte))),
        [b' ' | b'\t' | b'\r' | b'\n' | b'(' | b')' | b',' | b'-' | b':', ..] => Some(1),
        _ => None,
    }
}

/// Whether nothing follows that would continue a literal, or bind more tightly than its sign.
fn ends_operand(after: &str) -> bool {
    let next = after.trim_ascii_start();
    next.is_empty()
        || next.starts_with([',', ')'])
        || next.len() < after.len() && next.starts_with(char::is_alphabetic)
}

fn literal(token: &str) -> Option<(Kind, Value)> {
    if let Some(quoted) = token.strip_prefix('\'') {
        return Some((Kind::Unknown, Value::text(quoted.strip_suffix('\'')?)));
    }
    let number: i64 = token.parse().ok()?;
    Some((if i32::try_from(number).is_ok() { Kind::Int4 } else { Kind::Int8 }, Value::Int(number)))
}
