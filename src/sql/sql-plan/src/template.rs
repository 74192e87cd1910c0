//! Turns the literals of simple statements into parameters, so that those which only differ in their values share a plan.
//!
//! It only takes literals whose place cannot change the meaning: whole operands after `=` or `+`, and the elements of `VALUES`.

use photondb_sql_value::{Kind, Type, Value};

const COMMANDS: [&str; 4] = ["select", "insert", "update", "delete"];
/// With these words, equal expressions must be recognized, or the statement is not about one row anyway.
const REFUSED_WORDS: [&str; 8] = ["group", "order", "distinct", "over", "join", "conflict", "case", "select"];
/// For fewer rows, a syntax tree costs little.
const ROWS_MIN: usize = 16;
/// Larger statements are left to the parser, which has the limits.
const ROW_VALUES_MAX: usize = 500_000;
const COLUMNS_MAX: usize = 1600;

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

/// The same for `INSERT ... VALUES` with many rows of nothing but literals. The values are those of all rows, and the text has
/// one set of parameters for them. It has their row twice, so that it is bound like a statement with several rows.
pub fn extract_rows(text: &str) -> Option<TemplateText> {
    let (head, mut rest) = split_after_values(text)?;
    let mut kinds = Vec::new();
    let mut literals = Vec::new();
    loop {
        let start = literals.len();
        rest = read_row(rest, &mut literals)?;
        let row = &literals[start..];
        if start == 0 {
            kinds = vec![None; row.len()];
        }
        if row.len() != kinds.len() || literals.len() > ROW_VALUES_MAX {
            return None;
        }
        for (common, literal) in kinds.iter_mut().zip(row) {
            *common = match (*common, literal) {
                (None, Some((kind, _))) => Some(*kind),
                (Some(common), Some((kind, _))) => Some(common_kind(common, *kind)?),
                (common, None) => common,
            };
        }

        match rest.trim_ascii_start() {
            "" => break,
            more => rest = more.strip_prefix(',')?,
        }
    }
    if literals.len() < ROWS_MIN * kinds.len() || kinds.len() > COLUMNS_MAX {
        return None;
    }

    let types: Vec<_> = kinds.into_iter().map(|kind| Type::new(kind.unwrap_or(Kind::Unknown))).collect();
    let value = |(literal, ty): (RowLiteral<'_>, &Type)| match (literal, ty.kind) {
        (None, _) => Some(Value::Null),
        (Some((_, token)), Kind::Int4 | Kind::Int8) => token.parse().ok().map(Value::Int),
        (Some((_, token)), _) if token.contains('\'') => Some(Value::text(&token.replace("''", "'"))),
        (Some((_, token)), _) => Some(Value::text(token)),
    };
    let values = literals.into_iter().zip(types.iter().cycle()).map(value).collect::<Option<_>>()?;
    let row = (1..=types.len()).map(|number| format!("${number}")).collect::<Vec<_>>().join(", ");
    Some(TemplateText { text: format!("{head} ({row}), ({row})"), types, values })
}

/// The kind and the text of a literal, without the quotes around it. `None` for `NULL`.
type RowLiteral<'a> = Option<(Kind, &'a str)>;

/// Splits an `INSERT` that has only names before its `VALUES`.
fn split_after_values(text: &str) -> Option<(&str, &str)> {
    let mut rest = text.get(.."insert".len())?.eq_ignore_ascii_case("insert").then_some(text)?;
    let mut depth = 0;
    while !rest.is_empty() {
        let (token, after) = rest.split_at_checked(token_length(rest.as_bytes())?)?;
        let is_one_of = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(token));
        if is_one_of(&["values"]) {
            return (depth == 0).then(|| text.split_at(text.len() - after.len()));
        }
        if is_one_of(&["select", "with", "table"]) || token.starts_with('\'') {
            return None;
        }
        depth += i32::from(token == "(") - i32::from(token == ")");
        rest = after;
    }
    None
}

/// Adds the literals of a row in parentheses, and returns what follows it.
fn read_row<'a>(text: &'a str, literals: &mut Vec<RowLiteral<'a>>) -> Option<&'a str> {
    let mut rest = text.trim_ascii_start().strip_prefix('(')?;
    while literals.len() <= ROW_VALUES_MAX {
        let (literal, after) = read_literal(rest.trim_ascii_start())?;
        literals.push(literal);
        match after.trim_ascii_start().split_at_checked(1)? {
            (",", after) => rest = after,
            (")", after) => return Some(after),
            _ => break,
        }
    }
    None
}

fn read_literal(text: &str) -> Option<(RowLiteral<'_>, &str)> {
    if let Some(inner) = text.strip_prefix('\'') {
        let mut length = inner.find('\'')?;
        while let Some(more) = inner[length + 1..].strip_prefix('\'') {
            length += 2 + more.find('\'')?;
        }
        let string = Some(&inner[..length]).filter(|string| !string.contains('\0'))?;
        return Some((Some((Kind::Unknown, string)), &inner[length + 1..]));
    }

    let is_in_token = |byte: &u8| byte.is_ascii_alphanumeric() || b".-".contains(byte);
    let (token, after) = text.split_at(text.bytes().take_while(is_in_token).count());
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let magnitude = token.strip_prefix('-').unwrap_or(token);
    let kind = match token.parse::<i64>() {
        Ok(number) if i32::try_from(number).is_ok() => Kind::Int4,
        Ok(_) => Kind::Int8,
        _ if magnitude.splitn(2, '.').all(is_digits) => Kind::Numeric,
        _ if token.eq_ignore_ascii_case("true") || token.eq_ignore_ascii_case("false") => Kind::Bool,
        _ => return token.eq_ignore_ascii_case("null").then_some((None, after)),
    };
    Some((Some((kind, token)), after))
}

/// A kind for the literals of one column, from which each is assigned as from its own.
fn common_kind(left: Kind, right: Kind) -> Option<Kind> {
    match (left, right) {
        _ if left == right => Some(left),
        (Kind::Int4 | Kind::Int8, Kind::Int4 | Kind::Int8) => Some(Kind::Int8),
        (Kind::Int4 | Kind::Int8, Kind::Numeric) | (Kind::Numeric, Kind::Int4 | Kind::Int8) => {
            Some(Kind::Numeric)
        }
        _ => None,
    }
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
