//! Which databases are the schemas of a connection of SQL.
//!
//! A schema that SQL has created belongs to one database, and only its connections find it without naming that. Any other
//! database can be used as a schema from everywhere.

use std::sync::Arc;

use crate::model::{Database, DatabaseKind};
use crate::state::State;

/// The database that a schema belongs to, and its name there. ReQL may have dropped that database.
pub fn parent<'a>(state: &'a State, database: &'a Database) -> Option<(&'a Database, &'a str)> {
    let DatabaseKind::Schema { parent, name } = &database.kind else { return None };
    Some((state.database_by_id(*parent)?, name))
}

/// The schemas that belong to a database, with their names there.
pub fn children<'a>(state: &'a State, own: &str) -> impl Iterator<Item = (&'a str, &'a Arc<Database>)> {
    state.databases().filter_map(move |database| {
        parent(state, database).filter(|(parent, _)| parent.name == *own).map(|(_, name)| (name, database))
    })
}

/// The name of the database that a schema is for a connection to `own`. It is empty for the schema of another database.
pub fn schema_database<'a>(state: &'a State, own: &'a str, schema: &'a str) -> &'a str {
    let (own, schema) = schema.split_once('.').unwrap_or((own, schema));
    if schema == "public" || schema == own {
        return own;
    }
    if let Some((_, child)) = children(state, own).find(|(name, _)| *name == schema) {
        return &child.name;
    }
    let owner = state.database(schema).ok().and_then(|database| parent(state, database));
    if owner.is_some_and(|(owner, _)| owner.name != *own) { "" } else { schema }
}

/// The schemas besides `public` that the catalog of a database lists, and that its connections can drop.
pub fn schemas_of<'a>(state: &'a State, own: &str) -> Vec<(&'a str, &'a Arc<Database>)> {
    let is_shared =
        |database: &Database| database.kind != DatabaseKind::Separate && parent(state, database).is_none();
    let mut schemas: Vec<_> = children(state, own).collect();
    if state.database(own).map_or(true, |own| is_shared(own)) {
        let taken: Vec<&str> = schemas.iter().map(|(name, _)| *name).chain([own]).collect();
        let shared =
            state.databases().filter(|other| is_shared(other) && !taken.contains(&other.name.as_str()));
        schemas.extend(shared.map(|other| (other.name.as_str(), other)));
    }
    schemas
}

/// The database whose connections know another one as one of their schemas, or else that one itself.
pub fn root_database<'a>(state: &'a State, database: &'a str) -> &'a str {
    let owner = state.database(database).ok().and_then(|database| parent(state, database));
    owner.map_or(database, |(owner, _)| &owner.name)
}

/// The name by which a connection to `own` knows a database as a schema.
pub fn schema_name<'a>(state: &'a State, own: &str, database: &'a str) -> &'a str {
    match state.database(database).ok().and_then(|database| parent(state, database)) {
        _ if database == own => "public",
        Some((owner, name)) if owner.name == *own => name,
        _ => database,
    }
}

/// The databases in which a stored text of the database `home` finds a function: that of the schema which it names, or else
/// its own and then `public`.
pub fn function_databases<'a>(state: &'a State, home: &'a str, schema: Option<&'a str>) -> Vec<&'a str> {
    let root = root_database(state, home);
    match schema {
        Some(schema) => vec![schema_database(state, root, schema)],
        None if home == root => vec![home],
        None => vec![home, root],
    }
}
