//! The names of relations and types, in both directions.

use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{ast, identifier, parse_expression, resolve_type};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use crate::catalog::Context;
use crate::objects::Relation;

/// The types that only occur in the signatures of functions.
pub(crate) const PSEUDO_TYPES: [(u32, &str); 7] = [
    (2276, "any"),
    (2277, "anyarray"),
    (2281, "internal"),
    (2283, "anyelement"),
    (2776, "anynonarray"),
    (5077, "anycompatible"),
    (5078, "anycompatiblearray"),
];

/// Splits a name such as `shop."Order"` into its schema and the rest. Keywords need no quotes.
pub(crate) fn split_name(text: &str) -> Result<(Option<String>, String)> {
    let invalid = || Error::new(SqlState::INVALID_NAME, "invalid name syntax");
    let parts = name_parts(text).ok_or_else(invalid)?;
    match parts.as_slice() {
        [name] => Ok((None, name.clone())),
        [schema, name] => Ok((Some(schema.clone()), name.clone())),
        _ => Err(Error::unsupported("a name with more than two parts")),
    }
}

fn name_parts(text: &str) -> Option<Vec<String>> {
    // After a dot, the parser reads every word as a name.
    match parse_expression(&format!("prefix.{}", text.trim())).ok()? {
        ast::Expr::CompoundIdentifier(parts) => Some(parts.iter().skip(1).map(identifier).collect()),
        _ => None,
    }
}

pub(crate) fn parse_type(text: &str) -> Result<Type> {
    match parse_expression(&format!("NULL::{text}")) {
        Ok(ast::Expr::Cast { expr, data_type, .. }) if matches!(*expr, ast::Expr::Value(_)) => {
            resolve_type(&data_type)
        }
        _ => Err(Error::new(SqlState::SYNTAX_ERROR, format!("invalid type name \"{text}\""))),
    }
}

/// The name of a type in SQL.
pub(crate) fn type_name(oid: u32, modifier: Option<i32>) -> Option<String> {
    match Type::from_oid(oid) {
        // `character` would mean a length of 1.
        Some(ty) if ty.is(Kind::Bpchar) && modifier == Some(-1) => Some(ty.internal_name().to_owned()),
        Some(ty) => Some(Type { modifier: modifier.unwrap_or(-1), ..ty }.to_string()),
        None => PSEUDO_TYPES.iter().find(|(other, _)| *other == oid).map(|(_, name)| quoted(name)),
    }
}

pub(crate) fn quoted(name: &str) -> String {
    quote_identifier(name).to_string()
}

/// The name of a relation with its schema.
pub(crate) fn qualified_name(relation: &Relation) -> String {
    format!("{}.{}", quoted(&relation.schema), quoted(&relation.name))
}

pub(crate) fn missing(state: SqlState, kind: &str, name: &str) -> Error {
    Error::new(state, format!("{kind} \"{name}\" does not exist"))
}

impl<'a> Context<'a> {
    /// The OID of a schema that must exist.
    pub(crate) fn existing_schema(self, name: &str) -> Result<u32> {
        self.schema_oid(name).ok_or_else(|| missing(SqlState::INVALID_SCHEMA_NAME, "schema", name))
    }

    /// The relation with a name as SQL writes it.
    pub(crate) fn named_relation(self, text: &str) -> Result<&'a Relation> {
        let (schema, name) = split_name(text)?;
        let schemas = match &schema {
            Some(schema) => vec![self.existing_schema(schema)?],
            None => self.search_path(true),
        };
        self.objects()?.find(&schemas, &name).ok_or_else(|| {
            let prefix = schema.map(|schema| schema + ".").unwrap_or_default();
            missing(SqlState::UNDEFINED_TABLE, "relation", &(prefix + &name))
        })
    }

    /// Whether the search path leads to the schema of a relation.
    pub(crate) fn is_visible(self, relation: &Relation) -> bool {
        let first =
            self.objects().ok().and_then(|objects| objects.find(&self.search_path(true), &relation.name));
        first.is_some_and(|first| first.schema_oid == relation.schema_oid)
    }

    /// The name of a relation, with its schema if it needs one.
    pub(crate) fn shortest_name(self, relation: &Relation) -> String {
        if self.is_visible(relation) { quoted(&relation.name) } else { qualified_name(relation) }
    }
}
