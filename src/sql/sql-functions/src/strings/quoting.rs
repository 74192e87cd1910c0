//! `format`, and quoting for SQL text.

use std::borrow::Cow;
use std::sync::LazyLock;

use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value, parse_text};
use rustc_hash::FxHashSet;

use crate::call::{Call, to_count};
use crate::function::{Function, scalar};
use crate::limits::{append, check_size, limited};
use crate::types::{ANY, ELEMENT, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("parse_ident", &[TEXT, crate::types::BOOL], crate::types::TEXT_ARRAY, parse_ident).optional(1),
    scalar("quote_ident", &[TEXT], TEXT, |call| limited(&*quote_identifier(call.text(0)?))),
    scalar("quote_literal", &[TEXT], TEXT, quote_nullable),
    scalar("quote_literal", &[ELEMENT], TEXT, quote_nullable).stable(),
    scalar("quote_nullable", &[TEXT], TEXT, quote_nullable).called_on_null(),
    scalar("quote_nullable", &[ELEMENT], TEXT, quote_nullable).called_on_null().stable(),
    scalar("format", &[TEXT, ANY], TEXT, format).optional(1).variadic().called_on_null().stable(),
];

/// A name with more parts counts as malformed. Each part takes many times the memory of its text.
const NAME_PARTS_MAX: usize = 1000;

/// The keywords that cannot be a name everywhere.
pub(crate) const KEYWORDS: &str = "\
    all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean \
    both case cast char character check coalesce collate collation column concurrently constraint create \
    cross current_catalog current_date current_role current_schema current_time current_timestamp \
    current_user dec decimal default deferrable desc distinct do else end except exists extract false \
    fetch float for foreign freeze from full grant greatest group grouping having ilike in initially \
    inner inout int integer intersect interval into is isnull join lateral leading least left like limit \
    localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric offset \
    on only or order out outer overlaps overlay placing position precision primary real references \
    returning right row select session_user setof similar smallint some substring symmetric table \
    tablesample then time timestamp to trailing treat trim true union unique user using values varchar \
    variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest \
    xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable";

/// A name as it must be written in SQL: in double quotes only if it needs them.
pub fn quote_identifier(name: &str) -> Cow<'_, str> {
    static RESERVED: LazyLock<FxHashSet<&str>> = LazyLock::new(|| KEYWORDS.split(' ').collect());
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
        && !RESERVED.contains(name);
    if is_plain { name.into() } else { format!("\"{}\"", name.replace('"', "\"\"")).into() }
}

/// A string as it must be written in SQL.
pub fn quote_literal(text: &str) -> String {
    let prefix = if text.contains('\\') { "E" } else { "" };
    format!("{prefix}'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

fn quote_nullable(call: &Call<'_>) -> Result<Value> {
    if call.has_null() { Ok("NULL".into()) } else { limited(quote_literal(&call.cast_to_text(0)?)) }
}

fn format(call: &Call<'_>) -> Result<Value> {
    let Some(rest) = call.optional(0, Call::text)? else { return Ok(Value::Null) };
    let mut template = Template { call, rest, last_argument: 0 };
    let mut result = String::new();
    while let Some((literal, rest)) = template.rest.split_once('%') {
        append(&mut result, literal)?;
        template.rest = rest;
        append(&mut result, &template.specifier()?)?;
    }
    append(&mut result, template.rest)?;
    Ok(result.into())
}

/// The unread part of the first argument of `format`.
struct Template<'a> {
    call: &'a Call<'a>,
    rest: &'a str,
    last_argument: usize,
}

impl Template<'_> {
    fn skip(&mut self, symbol: char) -> bool {
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn number(&mut self) -> Result<Option<i64>> {
        let (digits, rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_digit).count());
        self.rest = rest;
        let number = (!digits.is_empty()).then(|| digits.parse::<i32>().map(i64::from));
        number.transpose().map_err(|_| Error::out_of_range(Kind::Int4))
    }

    /// Reads `n$`, if it is there.
    fn position(&mut self) -> Result<Option<usize>> {
        let before = self.rest;
        let position = self.number()?.filter(|_| self.skip('$'));
        if position.is_none() {
            self.rest = before;
        }
        Ok(position.map(to_count))
    }

    /// The text of the argument at the position, or of the next one; `None` if it is null.
    fn argument(&mut self, position: Option<usize>) -> Result<Option<String>> {
        let index = position.unwrap_or(self.last_argument + 1);
        check_time(1)?;
        self.last_argument = index;
        match self.call.arguments.get(index).filter(|_| index > 0) {
            None => Err(Error::invalid_parameter(format!("format() has no argument {index}"))),
            Some(Value::Null) => Ok(None),
            Some(_) => Ok(Some(self.call.output_text(index)?.into_owned())),
        }
    }

    /// The least width of the field. It is negative if the padding comes last.
    fn width(&mut self) -> Result<i64> {
        let is_left_aligned = self.skip('-');
        self.rest = self.rest.trim_start_matches('-');
        let width = if self.skip('*') {
            let position = self.position()?;
            let text = self.argument(position)?;
            parse_text(text.as_deref().unwrap_or("0"), Kind::Int4.into(), self.call.environment)?.as_int()
        } else {
            self.number()?
        };
        Ok(width.map_or(0, |width| if is_left_aligned { -width.abs() } else { width }))
    }

    /// Reads what follows `%`, and returns its replacement.
    fn specifier(&mut self) -> Result<String> {
        if self.skip('%') {
            return Ok("%".into());
        }
        let position = self.position()?;
        let width = self.width()?;
        let text = if self.skip('s') {
            self.argument(position)?.unwrap_or_default()
        } else if self.skip('L') {
            self.argument(position)?.map_or_else(|| "NULL".into(), |text| quote_literal(&text))
        } else if self.skip('I') {
            let null = || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "an SQL identifier cannot be null");
            quote_identifier(&self.argument(position)?.ok_or_else(null)?).into_owned()
        } else {
            return Err(Error::invalid_parameter("format() knows only the specifiers %s, %I, %L and %%"));
        };
        let missing = to_count(width.abs()).saturating_sub(text.chars().count());
        check_size(missing)?;
        Ok(if width < 0 { text + &" ".repeat(missing) } else { " ".repeat(missing) + &text })
    }
}

/// Splits a name such as `shop."Order"` at its dots, and returns the text that follows it. `None` if it is malformed.
pub fn name_parts(mut text: &str) -> Option<(Vec<String>, &str)> {
    let mut parts = Vec::new();
    while parts.len() < NAME_PARTS_MAX {
        text = text.trim_start();
        let mut part = String::new();
        if text.starts_with('"') {
            while let Some(rest) = text.strip_prefix('"') {
                let (piece, rest) = rest.split_once('"')?;
                part.extend([piece, if rest.starts_with('"') { "\"" } else { "" }]);
                text = rest;
            }
        } else {
            let is_letter = |next: char| next.is_ascii_alphabetic() || next == '_' || !next.is_ascii();
            let rest =
                text.trim_start_matches(|next: char| is_letter(next) || next.is_ascii_digit() || next == '$');
            part = text[..text.len() - rest.len()].to_ascii_lowercase();
            text = Some(rest).filter(|_| part.starts_with(is_letter))?;
        }
        parts.push(Some(part).filter(|part| !part.is_empty())?);
        text = text.trim_start();
        let Some(rest) = text.strip_prefix('.') else { return Some((parts, text)) };
        text = rest;
    }
    None
}

fn parse_ident(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    let is_strict = call.optional(1, Call::bool)?.unwrap_or(true);
    match name_parts(text).filter(|(_, rest)| rest.is_empty() || !is_strict) {
        Some((parts, _)) => crate::limits::collect_array(parts.into_iter().map(Value::from)),
        None => Err(Error::invalid_parameter(format!("string is not a valid identifier: \"{text:.200}\""))),
    }
}
