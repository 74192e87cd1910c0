//! Making and changing vectors.

use photondb_sql_value::budget::check_room;
use photondb_sql_value::search::{self, Lexeme, TsVector, Weight};
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};
use rustc_hash::FxHashSet;

use super::{REGCONFIG, TSVECTOR, configured, default_configuration, result};
use crate::call::{Call, count_value};
use crate::function::{Function, Rows, scalar, set};
use crate::limits::collect_array;
use crate::types::{INT4, RECORD, TEXT, TEXT_ARRAY, array_of, exact};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("to_tsvector", &[REGCONFIG, TEXT], TSVECTOR, to_tsvector),
    scalar("to_tsvector", &[TEXT], TSVECTOR, to_tsvector).stable(),
    scalar("get_current_ts_config", &[], REGCONFIG, |call| {
        Ok(default_configuration(call.environment)?.name().into())
    })
    .stable(),
    scalar("||", &[TSVECTOR, TSVECTOR], TSVECTOR, concat),
    scalar("tsvector_concat", &[TSVECTOR, TSVECTOR], TSVECTOR, concat),
    scalar("length", &[TSVECTOR], INT4, |call| Ok(count_value(lexemes(call)?.len()))),
    scalar("strip", &[TSVECTOR], TSVECTOR, strip),
    scalar("setweight", &[TSVECTOR, exact(Kind::Char), TEXT_ARRAY], TSVECTOR, set_weight).optional(1),
    scalar("ts_delete", &[TSVECTOR, TEXT], TSVECTOR, delete),
    scalar("ts_delete", &[TSVECTOR, TEXT_ARRAY], TSVECTOR, delete),
    scalar("ts_filter", &[TSVECTOR, array_of(Kind::Char)], TSVECTOR, filter),
    scalar("tsvector_to_array", &[TSVECTOR], TEXT_ARRAY, |call| {
        collect_array(lexemes(call)?.iter().map(|lexeme| Value::text(&lexeme.text)))
    }),
    scalar("array_to_tsvector", &[TEXT_ARRAY], TSVECTOR, from_array),
    set("unnest", &[TSVECTOR], RECORD, unnest).with_columns(&[
        ("lexeme", TEXT),
        ("positions", array_of(Kind::Int2)),
        ("weights", TEXT_ARRAY),
    ]),
];

pub(super) fn to_tsvector(call: &Call<'_>) -> Result<Value> {
    let (configuration, call) = configured(call)?;
    check_room(call.text(0)?.len())?;
    result(&call, configuration.vector([call.text(0)?]))
}

/// The lexemes of the first argument.
fn lexemes<'a>(call: &Call<'a>) -> Result<Vec<Lexeme<'a>>> {
    search::vector(call.text(0)?).map(TsVector::into_lexemes)
}

fn concat(call: &Call<'_>) -> Result<Value> {
    result(call, search::vector(call.text(0)?)?.concat(search::vector(call.text(1)?)?))
}

fn strip(call: &Call<'_>) -> Result<Value> {
    let mut lexemes = lexemes(call)?;
    lexemes.iter_mut().for_each(|lexeme| lexeme.positions.clear());
    result(call, TsVector::new(lexemes))
}

fn weight(letter: &str) -> Result<Weight> {
    let weight = letter.chars().next().and_then(Weight::from_letter);
    weight.ok_or_else(|| Error::invalid_parameter(format!("unrecognized weight: \"{letter}\"")))
}

/// A text, or the texts of an array.
fn texts(value: &Value) -> FxHashSet<&str> {
    value.as_array().unwrap_or(std::slice::from_ref(value)).iter().filter_map(Value::as_text).collect()
}

fn set_weight(call: &Call<'_>) -> Result<Value> {
    let weight = weight(call.text(1)?)?;
    let chosen = call.arguments.get(2).map(texts);
    let mut lexemes = lexemes(call)?;
    for lexeme in &mut lexemes {
        if chosen.as_ref().is_none_or(|chosen| chosen.contains(&*lexeme.text)) {
            lexeme.positions.iter_mut().for_each(|position| position.weight = weight);
        }
    }
    result(call, TsVector::new(lexemes))
}

fn delete(call: &Call<'_>) -> Result<Value> {
    let unwanted = texts(call.value(1)?);
    let mut lexemes = lexemes(call)?;
    lexemes.retain(|lexeme| !unwanted.contains(&*lexeme.text));
    result(call, TsVector::new(lexemes))
}

/// An element of an array of lexemes or weights.
fn element<'a>(value: &'a Value, what: &str) -> Result<&'a str> {
    let is_null =
        || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{what} array may not contain nulls"));
    value.as_text().ok_or_else(is_null)
}

fn filter(call: &Call<'_>) -> Result<Value> {
    let letters = call.array(1)?.iter();
    let wanted = letters.map(|letter| weight(element(letter, "weight")?)).collect::<Result<Vec<_>>>()?;
    let mut lexemes = lexemes(call)?;
    lexemes.retain_mut(|lexeme| {
        lexeme.positions.retain(|position| wanted.contains(&position.weight));
        !lexeme.positions.is_empty()
    });
    result(call, TsVector::new(lexemes))
}

fn from_array(call: &Call<'_>) -> Result<Value> {
    let mut lexemes = Vec::new();
    for value in call.array(0)?.iter() {
        let text = element(value, "lexeme")?;
        if text.is_empty() {
            let message = "lexeme array may not contain empty strings";
            return Err(Error::new(SqlState::ZERO_LENGTH_CHARACTER_STRING, message));
        }
        lexemes.push(Lexeme { text: text.into(), positions: Vec::new() });
    }
    result(call, TsVector::new(lexemes))
}

fn unnest(call: &Call<'_>) -> Result<Rows> {
    let row = |Lexeme { text, positions }: Lexeme<'_>| {
        let numbers: Vec<Value> =
            positions.iter().map(|position| Value::Int(position.number.into())).collect();
        let weights: Vec<Value> =
            positions.iter().map(|position| position.weight.letter().to_string().into()).collect();
        let array = |values: Vec<Value>| if values.is_empty() { Value::Null } else { values.into() };
        vec![Value::text(&text), array(numbers), array(weights)]
    };
    let rows: Vec<_> = lexemes(call)?.into_iter().map(row).collect();
    Ok(Box::new(rows.into_iter().map(Ok)))
}
