//! From the short form of a file to its long form.

use photondb_base::IndexFlags;
use photondb_datum::{Datum, Text};
use photondb_restore::{TableName, items, text};

use super::columns::{self, translation};
use super::{get, imply, no_entries, take, with};
use crate::error::Mistake;
use crate::files::document::Document;
use crate::files::sql_notes::CHECK_OF_SQL;
use crate::files::type_names::{Types, enum_note, type_note};
use crate::model::{Index, fields, name_of, with_field};

/// The key that says which statement of SQL has made a table.
pub(in crate::files) const KIND: &str = "sql_kind";
/// The keys that only the short form has.
pub(in crate::files) const KEYS: [&str; 6] = [KIND, "labels", "oid", "query", "sequence", "triggers"];
const KINDS: [&str; 5] = ["table", "view", "enum", "sequence", "function"];
/// The primary key of a table whose key is no single column.
const HIDDEN_KEY: &str = "_key";
const DESCENDING: &str = " DESC";

pub(in crate::files) fn expand(
    name: &TableName,
    document: &mut Document,
    types: &Types,
) -> Result<(), Mistake> {
    let enumeration = enum_note(name, &document.root);
    let written = take(&mut document.root, KIND);
    let kind = document.text(KIND, written)?;
    let kind = kind.as_deref();
    if kind.is_some_and(|kind| !KINDS.contains(&kind)) {
        return Err(document.expected(KIND, &format!("one of {}", KINDS.join(", "))));
    }
    for (key, owner) in [("labels", "enum"), ("oid", "enum"), ("query", "view"), ("sequence", "sequence")] {
        if document.root.get(key).is_some() && kind != Some(owner) {
            return Err(document.source.mistake(key, format!("`{key}` needs `{KIND} = \"{owner}\"`.")));
        }
    }

    match kind {
        Some("table") => imply_keys(name, &mut document.root),
        Some("view") => expand_view(document)?,
        Some("sequence") => expand_sequence(document, types)?,
        Some("enum") => expand_enum(document, enumeration)?,
        _ => {}
    }
    if let Some(kind) = kind {
        imply_kind(kind, &mut document.root);
    }
    expand_view_types(document, types)?;
    expand_checks(document)?;
    columns::expand(document, types, kind.is_some())?;
    expand_indexes(document, kind.is_some())?;
    expand_triggers(document)
}

fn imply_kind(kind: &str, root: &mut Datum) {
    imply(root, &["long_keys"], Datum::Bool(true));
    imply(root, &["sql", "infers_columns"], Datum::Bool(false));
    if kind != "table" {
        let name = if kind == "enum" { "type" } else { kind };
        let function = format!("row => r.error(\"The table stands for a {name} of SQL.\")");
        let check = Datum::object([("name", Datum::from(name)), ("function", function.into())]);
        imply(root, &["checks"], Datum::array([check]));
        imply(root, &["primary_key"], HIDDEN_KEY);
    }
}

fn imply_keys(name: &TableName, root: &mut Datum) {
    let has_key_columns = root.get("key_columns").is_some();
    if has_key_columns {
        imply(root, &["primary_key"], HIDDEN_KEY);
    }
    let has_key = has_key_columns || text(root, "primary_key").as_deref() != Some(HIDDEN_KEY);
    if has_key && get(root, &["table_type", "kind"]) != Some("deleted_rows".into()) {
        imply(root, &["sql", "primary_key"], format!("{}_pkey", name.table));
    }

    let no_action = Datum::array([Datum::Bool(false), Datum::Bool(false)]);
    for (setting, note) in [("foreign_keys", no_action), ("unique_keys", Datum::Bool(true))] {
        for key in items(root.get(setting)).iter().filter_map(|key| text(key, "name")) {
            imply(root, &["sql", setting, &key], note.clone());
        }
    }
}

fn expand_enum(document: &mut Document, note: Option<Datum>) -> Result<(), Mistake> {
    let labels = items(take(&mut document.root, "labels"));
    let is_label =
        |(position, label): (usize, &Datum)| label.as_str().is_some() && !labels[..position].contains(label);
    take(&mut document.root, "oid");
    let note = match note {
        Some(note) if labels.iter().enumerate().all(is_label) => note,
        _ => return Err(document.expected("labels", "a list of different strings")),
    };
    imply(&mut document.root, &["sql", "enumeration"], note);
    document.source.alias("sql.enumeration", "labels");
    Ok(())
}

fn expand_view(document: &mut Document) -> Result<(), Mistake> {
    let query = take(&mut document.root, "query");
    let Some(query) = document.text("query", query)? else {
        return get(&document.root, &["sql", "view"])
            .map(drop)
            .ok_or_else(|| document.expected("query", "a query"));
    };
    let mut columns = Vec::new();
    for (position, column) in items(take(&mut document.root, "columns")).iter().enumerate() {
        let place = format!("columns[{position}]");
        document.check_keys(&place, column, &["name", "type"])?;
        let pair = column.get("name").zip(column.get("type"));
        let (name, ty) = pair.ok_or_else(|| document.expected(&place, "`name` and `type`"))?;
        columns.push(Datum::array([name, ty]));
        document.source.alias(&format!("sql.view.{place}"), &place);
    }
    if columns.is_empty() {
        return Err(document.expected("columns", "the names and the types of the query's columns"));
    }
    let view = [
        ("query", query.into()),
        ("is_materialized", Datum::Bool(false)),
        ("columns", Datum::array(columns)),
    ];
    imply(&mut document.root, &["sql", "view"], Datum::object(view));
    document.source.alias("sql.view", "query");
    Ok(())
}

fn expand_view_types(document: &mut Document, types: &Types) -> Result<(), Mistake> {
    let path = ["sql", "view", "columns"];
    let mut columns = items(get(&document.root, &path));
    for (position, column) in columns.iter_mut().enumerate() {
        if let [name, Datum::String(written)] = &items(Some(column.clone()))[..] {
            let ty = types.require(document, &format!("sql.view.columns[{position}]"), written)?;
            *column = Datum::array([name.clone(), type_note(ty)]);
        }
    }
    if !columns.is_empty() {
        document.root = with(&document.root, &path, Some(Datum::array(columns)));
    }
    Ok(())
}

fn expand_sequence(document: &mut Document, types: &Types) -> Result<(), Mistake> {
    let written = take(&mut document.root, "sequence");
    let mut note = Datum::object(document.fields("sequence", written)?);
    let name = document.text("sequence.type", note.get("type"))?.unwrap_or_else(|| "bigint".to_owned());
    note = with_field(&note, "type", Some(type_note(types.require(document, "sequence.type", &name)?)));
    for key in ["start", "increment", "minimum"] {
        imply(&mut note, &[key], Datum::Number(1.0));
    }
    imply(&mut note, &["maximum"], i64::MAX.to_string());
    imply(&mut document.root, &["sql", "sequence"], note);
    document.source.alias("sql.sequence", "sequence");

    let flags = [("identity", Datum::Bool(true)), ("nullable", Datum::Bool(false))];
    let column = [("name", "last_value".into()), ("type", "bigint".into())].into_iter().chain(flags);
    imply(&mut document.root, &["columns"], Datum::array([Datum::object(column)]));
    Ok(())
}

fn expand_checks(document: &mut Document) -> Result<(), Mistake> {
    let mut checks = items(document.root.get("checks"));
    for (position, check) in checks.iter_mut().enumerate() {
        let place = format!("checks[{position}]");
        let Some(sql) = document.text(&format!("{place}.sql"), take(check, "sql"))? else { continue };
        let name = text(check, "name").ok_or_else(|| document.expected(&place, "a `name`"))?;
        imply(check, &["function"], CHECK_OF_SQL);
        let note = translation(sql, text(check, "function").unwrap_or_default());
        imply(&mut document.root, &["sql", "checks", &name], note);
        document.source.alias(&format!("sql.checks.{name}"), &place);
    }
    if !checks.is_empty() {
        document.root = with_field(&document.root, "checks", Some(Datum::array(checks)));
    }
    Ok(())
}

fn expand_indexes(document: &mut Document, is_of_sql: bool) -> Result<(), Mistake> {
    let complete = |mut note: Datum| {
        for flag in ["is_unique", "is_constraint", "are_nulls_equal"] {
            imply(&mut note, &[flag], Datum::Bool(false));
        }
        imply(&mut note, &["method"], "ordered");
        imply(&mut note, &["columns"], no_entries());
        note
    };
    for (name, note) in fields(get(&document.root, &["sql", "indexes"])) {
        if is_of_sql && note.is_plain_object() {
            document.root = with(&document.root, &["sql", "indexes", &name], Some(complete(note)));
        }
    }

    for (name, mut index) in fields(document.root.get("indexes")) {
        let Some(written) = take(&mut index, "columns") else { continue };
        let place = format!("indexes.{name}");
        if fields(Some(index.clone())).iter().any(|(key, _)| key.as_str() != "renamed_from") {
            return Err(document.expected(&place, "only `renamed_from` beside `columns`"));
        }
        let declared: Vec<String> = items(document.root.get("columns")).iter().map(name_of).collect();
        let part = |written: &Datum| {
            let written = written.as_str()?;
            let (column, order) =
                written.strip_suffix(DESCENDING).map_or((written, ""), |it| (it, DESCENDING));
            declared.iter().any(|known| known == column).then(|| (Text::from(column), order))
        };
        let parts: Option<Vec<_>> = items(Some(written)).iter().map(part).collect();
        let parts = parts.filter(|parts| !parts.is_empty());
        let parts =
            parts.ok_or_else(|| document.expected(&place, "a list of the table's columns in `columns`"))?;

        let names: Vec<Text> = parts.iter().map(|(column, _)| column.clone()).collect();
        let function = Datum::from(Index::of_fields(&names, IndexFlags::default()).function);
        let pair = |column: &Text, second: Datum| Datum::array([column.clone().into(), second]);
        let note = Datum::object([
            (
                "parts",
                Datum::array(parts.iter().map(|(column, order)| pair(&identifier(column), (*order).into()))),
            ),
            ("columns", Datum::array(names.iter().map(|column| pair(column, Datum::Bool(false))))),
            ("reql", function.clone()),
        ]);
        imply(&mut index, &["function"], function);
        document.root = with(&document.root, &["indexes", &name], Some(index));
        imply(&mut document.root, &["sql", "indexes", &name], complete(note));
        document.source.alias(&format!("sql.{place}"), &place);
    }
    Ok(())
}

fn identifier(name: &str) -> Text {
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if is_plain { name.into() } else { format!("\"{}\"", name.replace('"', "\"\"")).as_str().into() }
}

/// The keys of a trigger that the short form leaves out, with their values.
pub(super) fn trigger_defaults() -> [(&'static str, Datum); 4] {
    [
        ("columns", no_entries()),
        ("arguments", no_entries()),
        ("is_for_rows", Datum::Bool(true)),
        ("state", "enabled".into()),
    ]
}

fn expand_triggers(document: &mut Document) -> Result<(), Mistake> {
    let Some(written) = take(&mut document.root, "triggers") else { return Ok(()) };
    if written.as_array().is_none() || get(&document.root, &["sql", "triggers"]).is_some() {
        return Err(document.expected("triggers", "one list of triggers"));
    }
    let mut triggers: Vec<_> = items(Some(written)).into_iter().enumerate().collect();
    triggers.sort_by_key(|(_, trigger)| name_of(trigger));
    for (rank, (position, trigger)) in triggers.iter_mut().enumerate() {
        let place = format!("triggers[{position}]");
        if ["name", "timing", "events", "function"].iter().any(|key| trigger.get(key).is_none()) {
            return Err(document.expected(&place, "`name`, `timing`, `events` and `function`"));
        }
        if let Some(name) = text(trigger, "function") {
            let function = Datum::object([("database", Datum::from("")), ("name", name.into())]);
            *trigger = with_field(trigger, "function", Some(function));
        }
        for (key, value) in trigger_defaults() {
            imply(trigger, &[key], value);
        }
        document.source.alias(&format!("sql.triggers[{rank}]"), &place);
    }
    if !triggers.is_empty() {
        imply(&mut document.root, &["sql", "triggers"], Datum::array(triggers.into_iter().map(|(_, it)| it)));
    }
    Ok(())
}
