//! Expands columns: their types of SQL, their defaults, and the checks of their enums.

use std::collections::BTreeMap;

use photondb_datum::{Datum, json};
use photondb_restore::{items, text};
use photondb_sql_value::Kind;
use photondb_table::ColumnType;

use super::{get, imply, nothing, take, with};
use crate::error::Mistake;
use crate::files::document::Document;
use crate::files::enums::CHECK_PREFIX;
use crate::files::type_names::{Types, type_note};
use crate::model::{fields, name_of, with_field};

/// The keys of a column that move to its note as they are.
pub(super) const NOTED_KEYS: [&str; 2] = ["generated", "comment"];
/// The defaults of SQL that other protocols can compute, too, each after the type of its column.
const TRANSLATED_DEFAULTS: [(&str, &str, &str); 3] = [
    ("timestamptz", "now()", "() => r.now()"),
    ("date", "current_date", "() => r.now().date()"),
    ("uuid", "gen_random_uuid()", "() => r.uuid()"),
];

pub(super) fn expand(document: &mut Document, types: &Types, is_of_sql: bool) -> Result<(), Mistake> {
    let mut columns = items(document.root.get("columns"));
    let mut checks = items(document.root.get("checks"));
    let known = document.fields("sql.columns", get(&document.root, &["sql", "columns"]))?;
    let mut notes: BTreeMap<String, Datum> =
        known.into_iter().map(|(name, it)| (name.to_string(), it)).collect();
    let written_checks = checks.len();

    for (position, column) in columns.iter_mut().enumerate() {
        let name = name_of(column);
        let place = format!("columns[{position}]");
        let mut note = notes.get(&name).cloned().unwrap_or_else(nothing);
        if let Some(written) = text(&note, "type") {
            let ty = types.require(document, &format!("sql.columns.{name}.type"), &written)?;
            note = with_field(&note, "type", Some(type_note(ty)));
        }
        for key in NOTED_KEYS {
            if let Some(value) = document.text(&format!("{place}.{key}"), take(column, key))? {
                imply(&mut note, &[key], value);
            }
        }
        if let Some(check) = expand_type(column, &mut note, types)
            && !checks.iter().any(|other| name_of(other) == name_of(&check))
        {
            checks.push(check);
        }

        let default_place = format!("{place}.default_sql");
        if let Some(sql) = document.text(&default_place, take(column, "default_sql"))? {
            if column.get("default").or(column.get("default_function")).is_some() {
                return Err(document.expected(&default_place, "only one default"));
            }
            let reql = default_function(column, &sql);
            if let Some(sequence) = sequence_of(&sql) {
                imply(&mut note, &["used_sequences"], Datum::array([Datum::from(sequence)]));
            }
            imply(column, &["default_function"], reql.as_str());
            imply(&mut note, &["default"], translation(sql, reql));
        } else if is_of_sql && let Some(literal) = literal_default(column, &note) {
            imply(&mut note, &["default"], literal);
        }

        if note != nothing() {
            document.source.alias(&format!("sql.columns.{name}"), &place);
            notes.insert(name, note);
        }
    }

    // The columns of a materialized view have notes, but are not declared.
    for (name, note) in &mut notes {
        if let Some(written) = text(note, "enumeration") {
            let place = format!("sql.columns.{name}.enumeration");
            let enumeration = types.enumeration(types.require(document, &place, &written)?);
            let enumeration = enumeration.ok_or_else(|| document.expected(&place, "the name of an enum"))?;
            *note = with_field(note, "enumeration", Some(enumeration.clone()));
        }
    }

    let root = &mut document.root;
    if !columns.is_empty() {
        *root = with_field(root, "columns", Some(Datum::array(columns)));
    }
    if checks.len() > written_checks && root.get("checks").is_none_or(|list| list.as_array().is_some()) {
        *root = with_field(root, "checks", Some(Datum::array(checks)));
    }
    if !notes.is_empty() {
        *root = with(root, &["sql", "columns"], Some(Datum::object(notes)));
    }
    Ok(())
}

pub(super) fn translation(sql: String, reql: String) -> Datum {
    Datum::object([("sql", Datum::from(sql)), ("reql", reql.into())])
}

/// Replaces a type that only SQL has by the one that stores it. Returns the check of an enum.
fn expand_type(column: &mut Datum, note: &mut Datum, types: &Types) -> Option<Datum> {
    let written = text(column, "type").filter(|written| ColumnType::parse(written).is_err())?;
    let ty = types.parse(&written)?;
    let enumeration = types.enumeration(ty);
    let stored = match (enumeration, ty.is_array) {
        (Some(_), false) => "text",
        (Some(_), true) => "text[]",
        (None, false) if ty.kind == Kind::Vector => "real[]",
        (None, _) => return None,
    };
    *column = with_field(column, "type", Some(stored.into()));
    imply(note, &["type"], type_note(ty));
    imply(note, &["enumeration"], enumeration?.clone());

    let name = name_of(column);
    let labels: String =
        items(enumeration?.get("labels")).iter().map(|label| as_json(label) + ", ").collect();
    let value = format!("row({})", as_json(&name.as_str().into()));
    let values =
        if ty.is_array { format!("{value}.default([])") } else { format!("r.expr([{value}.default(null)])") };
    let function = format!("(_, row) => {values}.setDifference([{labels}null]).isEmpty()");
    Some(Datum::object([
        ("name", Datum::from(format!("{CHECK_PREFIX}{name}"))),
        ("function", function.into()),
    ]))
}

fn default_function(column: &Datum, sql: &str) -> String {
    let ty = text(column, "type").and_then(|ty| ColumnType::parse(&ty).ok()).map(|ty| ty.to_string());
    if let Some((.., reql)) = TRANSLATED_DEFAULTS.iter().find(|it| Some(it.0) == ty.as_deref() && it.1 == sql)
    {
        return (*reql).to_owned();
    }
    let what = if sequence_of(sql).is_some() { "a sequence" } else { "an expression" };
    let message = format!("The default of `{}` is {what} of SQL. Give the field a value.", name_of(column));
    format!("() => r.error({})", as_json(&message.into()))
}

/// The sequence of the same database whose next value a default is.
fn sequence_of(sql: &str) -> Option<&str> {
    let (name, rest) = sql.strip_prefix("nextval('")?.split_once('\'')?;
    (matches!(rest, ")" | "::regclass)") && !name.contains(['.', '"'])).then_some(name)
}

/// The note that SQL makes for a default that is a plain value.
fn literal_default(column: &Datum, note: &Datum) -> Option<Datum> {
    let value = column.get("default")?;
    let ty = text(column, "type")?;
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let sql = match &value {
        _ if ty == "jsonb"
            && fields(Some(value.clone())).is_empty()
            && items(Some(value.clone())).is_empty() =>
        {
            format!("{}::jsonb", quoted(&as_json(&value)))
        }
        Datum::Bool(_) | Datum::Number(_) if !ty.starts_with("json") => as_json(&value),
        Datum::String(label) if note.get("enumeration").is_some() => quoted(label),
        Datum::String(words) if ty == "text" => format!("{}::text", quoted(words)),
        Datum::String(words) if ty.starts_with("varchar") => format!("{}::character varying", quoted(words)),
        Datum::Array(elements) if elements.is_empty() && ty == "text[]" && note.get("type").is_none() => {
            "'{}'::text[]".to_owned()
        }
        _ => return None,
    };
    Some(translation(sql, as_json(&value)))
}

fn as_json(value: &Datum) -> String {
    json::to_string(value).unwrap_or_default()
}
