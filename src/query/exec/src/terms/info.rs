//! `info`: describes a value.

use std::ops::Bound;

use photondb_catalog::{CLOSED_TO, FORMER_COLUMNS, NEXT_IDENTITIES, SYSTEM_DATABASE_ID, Scope};
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_reql::{Variable, print_term};
use photondb_table::Direction;

use crate::error::Result;
use crate::evaluate::Invocation;
use crate::function::Function;
use crate::request::system_table_id;
use crate::sequence::{TableRead, TableSource};
use crate::terms::meta::document_estimates;
use crate::value::{DatabaseRef, Kind, TableRef, Value};

pub(crate) fn info(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let answer = describe(call, &value)?;
    call.answer(answer)
}

fn describe(call: &Invocation<'_>, value: &Value) -> Result<Datum> {
    let mut builder = ObjectBuilder::new();
    let mut set = |name: &str, value: Datum| drop(builder.insert(Text::from(name), value));
    set("type", Datum::String(Text::from(value.type_name())));
    match &value.kind {
        Kind::Database(database) => {
            set("name", Datum::String(database.name.clone()));
            set("id", database_id(database));
        }
        Kind::Table(read) => describe_table(call, &read.table, &mut set)?,
        Kind::TableSlice(read) => {
            set("table", described_table(call, &read.table)?);
            describe_slice(read, &mut set);
        }
        Kind::Selection(table, _) | Kind::SelectionArray(table, _) => {
            set("table", described_table(call, table)?)
        }
        Kind::Row(row) => set("table", described_table(call, &row.table)?),
        Kind::Datum(Datum::Null | Datum::MinVal | Datum::MaxVal) => {}
        Kind::Datum(datum) => {
            datum.check_printable()?;
            set("value", Datum::from(datum.print()));
            if let Datum::Binary(bytes) = datum {
                set("count", Datum::Number(bytes.len() as f64));
            }
        }
        Kind::Function(function) => set("source_code", Datum::from(source(function)?)),
        Kind::Sequence(_) | Kind::Grouped(_) => {}
    }
    Ok(Datum::Object(builder.build()))
}

fn database_id(database: &DatabaseRef) -> Datum {
    if database.id.0 == 0 { Datum::Null } else { Datum::String(Text::from(database.id.to_string())) }
}

fn described_table(call: &Invocation<'_>, table: &TableRef) -> Result<Datum> {
    let mut builder = ObjectBuilder::new();
    let mut set = |name: &str, value: Datum| drop(builder.insert(Text::from(name), value));
    set("type", Datum::String(Text::from("TABLE")));
    describe_table(call, table, &mut set)?;
    Ok(Datum::Object(builder.build()))
}

fn describe_table(call: &Invocation<'_>, table: &TableRef, set: &mut dyn FnMut(&str, Datum)) -> Result<()> {
    let mut database = ObjectBuilder::new();
    database.insert(Text::from("id"), database_id(&table.database));
    database.insert(Text::from("name"), Datum::String(table.database.name.clone()));
    database.insert(Text::from("type"), Datum::String(Text::from("DB")));
    set("db", Datum::Object(database.build()));
    set("name", Datum::String(table.name.clone()));
    set("primary_key", Datum::String(table.primary_key.clone()));
    if table.system {
        set("id", Datum::String(Text::from(table.id.to_string())));
        set("indexes", Datum::Array(Vec::new().into()));
        set("doc_count_estimates", document_estimates(call, table)?);
        return Ok(());
    }
    set("id", Datum::String(Text::from(table.id.to_string())));
    let query = call.env.query()?;
    let state = query.catalog();
    let config = state.table_by_id(table.id);
    let indexes = || config.iter().flat_map(|config| config.indexes.iter());
    let names = |(name, _): (&Text, _)| Datum::String(name.clone());
    set("indexes", Datum::array(indexes().map(names)));
    // Fields that RethinkDB does not have are only included if they are used.
    let unique: Vec<Datum> = indexes().filter(|(_, index)| index.kind.is_unique()).map(names).collect();
    if !unique.is_empty() {
        set("unique_indexes", Datum::Array(unique.into()));
    }
    if config.is_some_and(|config| config.long_keys) {
        set("long_keys", Datum::Bool(true));
    }
    if let Some(expiry) = config.and_then(|config| config.expiry.as_ref()) {
        set("ttl", expiry.ttl.describe());
    }
    if let Some(policy) = config.and_then(|config| config.flush_policy()) {
        set("cold", policy.describe());
    }
    if let Some(stored) = config.and_then(|config| config.rules.as_ref()) {
        set("rules", stored.rules.describe());
    }
    for (name, value) in config.iter().flat_map(|config| state.describe_declarations(config)) {
        set(name, value);
    }
    if let Some(leftovers) = config.map(|config| config.leftovers()).filter(|fields| !fields.is_empty()) {
        set("leftovers", Datum::array(leftovers.iter().cloned().map(Datum::String)));
    }
    // The counters would reveal how many hidden rows there are.
    if let Some(config) = config.filter(|_| !query.is_restricted()) {
        let next = query.services.catalog.next_identities(config)?;
        if !next.is_empty() {
            set(NEXT_IDENTITIES, Datum::Object(next));
        }
        if config.former_columns().next().is_some() {
            set(FORMER_COLUMNS, Datum::array(config.former_columns().cloned().map(Datum::String)));
        }
    }
    let permissions = Scope::Table(SYSTEM_DATABASE_ID, system_table_id("permissions"));
    if let Some(config) = config.filter(|_| state.may_read(&query.principal, permissions)) {
        let users = state.users_closed_by_sources(config);
        if !users.is_empty() {
            set(CLOSED_TO, Datum::array(users.into_iter().map(Datum::String)));
        }
    }
    set("doc_count_estimates", document_estimates(call, table)?);
    Ok(())
}

/// Describes the order and the bounds of a part of a table.
fn describe_slice(read: &TableRead, set: &mut dyn FnMut(&str, Datum)) {
    set("index", Datum::String(read.index_name().clone()));
    let sorting = match read.order {
        None => "UNORDERED",
        Some(Direction::Forward) => "ASCENDING",
        Some(Direction::Backward) => "DESCENDING",
    };
    set("sorting", Datum::from(sorting));
    let (left, right) = match &read.source {
        TableSource::Between(range) => (range.left.clone(), range.right.clone()),
        _ => (Bound::Unbounded, Bound::Unbounded),
    };
    describe_bound("left_bound", left, (&Datum::MinVal, &Datum::MaxVal), set);
    describe_bound("right_bound", right, (&Datum::MaxVal, &Datum::MinVal), set);
}

/// Describes a bound and its type. `unbounded` stands for a missing bound, and `unachievable` for
/// one that excludes all keys.
fn describe_bound(
    name: &str,
    bound: Bound<Datum>,
    (unbounded, unachievable): (&Datum, &Datum),
    set: &mut dyn FnMut(&str, Datum),
) {
    let (key, kind) = match bound {
        Bound::Unbounded => (None, "unbounded"),
        Bound::Included(key) | Bound::Excluded(key) if key == *unbounded => (None, "unbounded"),
        Bound::Included(key) | Bound::Excluded(key) if key == *unachievable => (None, "unachievable"),
        Bound::Included(key) => (Some(key), "closed"),
        Bound::Excluded(key) => (Some(key), "open"),
    };
    if let Some(key) = key {
        set(name, key);
    }
    set(&format!("{name}_type"), Datum::from(kind));
}

/// The text of a function, with its captured values.
fn source(function: &Function) -> Result<String> {
    let Some((template, captured)) = function.as_closure() else { return Ok(String::new()) };
    let mut captures = "(no implicit)".to_owned();
    for (capture, value) in template.captures.iter().zip(captured) {
        value.check_printable()?;
        captures.push_str(&format!(", {}: {}", capture.name, value.print()));
    }
    let parameters: Vec<String> = template.parameters.iter().map(Variable::to_string).collect();
    let (parameters, body) = (parameters.join(", "), print_term(&template.ast, template.body.site));
    Ok(format!("function (captures = [{captures}]) (args = [{parameters}]) {body}"))
}
