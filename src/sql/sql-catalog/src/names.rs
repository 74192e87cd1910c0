//! The names of relations and types, in both directions.

use photondb_sql_functions::{name_parts, quote_identifier};
use photondb_sql_plan::{ast, parse_expression, resolve_type};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use crate::catalog::{Context, PUBLIC};
use crate::objects::Relation;
use crate::oids;

/// The types that no value has. They occur in the signatures of functions, or clients ask for them.
pub(crate) const PSEUDO_TYPES: [(u32, &str); 12] = [
    (1560, "bit"),
    (1562, "varbit"),
    (2275, "cstring"),
    (2279, "trigger"),
    (3838, "event_trigger"),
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
    let (parts, _) = name_parts(text).filter(|(_, rest)| rest.is_empty()).ok_or_else(invalid)?;
    match parts.as_slice() {
        [name] => Ok((None, name.clone())),
        [schema, name] => Ok((Some(schema.clone()), name.clone())),
        [database, schema, name] if schema == PUBLIC => Ok((Some(database.clone()), name.clone())),
        [_, schema, name] => Ok((Some(schema.clone()), name.clone())),
        _ => Err(invalid()),
    }
}

fn parse_type(text: &str) -> Result<Type> {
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
        self.declared_objects()?.find(&schemas, &name).ok_or_else(|| {
            let prefix = schema.map(|schema| schema + ".").unwrap_or_default();
            missing(SqlState::UNDEFINED_TABLE, "relation", &(prefix + &name))
        })
    }

    /// Whether the search path leads to the schema of a relation.
    pub(crate) fn is_visible(self, relation: &Relation) -> bool {
        let first = self
            .declared_objects()
            .ok()
            .and_then(|objects| objects.find(&self.search_path(true), &relation.name));
        first.is_some_and(|first| first.schema_oid == relation.schema_oid)
    }

    /// The OID of the type with a name as SQL writes it.
    pub(crate) fn named_type(self, text: &str) -> Result<u32> {
        let element = text.trim().trim_end_matches("[]");
        let is_array = element.len() < text.trim().len();
        let built_in = parse_type(text).map(Type::oid);
        let Ok((schema, name)) = split_name(element) else { return built_in };
        if built_in.is_ok() && schema.as_deref().is_none_or(|schema| schema == "pg_catalog") {
            return built_in;
        }
        if let Some((oid, _)) = PSEUDO_TYPES.iter().find(|(_, known)| *known == name && !is_array) {
            return Ok(*oid);
        }
        let schemas =
            schema.map_or_else(|| self.search_path(true), |schema| Vec::from_iter(self.schema_oid(&schema)));
        let objects = self.declared_objects()?;
        let in_schema = |schema: &u32| {
            objects.enums.values().find(|ty| ty.schema_oid == *schema && ty.facts.name == name)
        };
        let found = schemas.iter().find_map(in_schema).map(|ty| ty.facts.oid + u32::from(is_array));
        let row_type =
            || objects.find(&schemas, &name).map(Relation::row_type).filter(|oid| *oid != 0 && !is_array);
        found.or_else(row_type).map_or(built_in, Ok)
    }

    /// The name of any type, with its schema if it needs one.
    pub(crate) fn type_name(self, oid: u32, modifier: Option<i32>) -> Option<String> {
        let (schema_oid, name) = self.type_place(oid, modifier)?;
        let is_visible = self.search_path(true).contains(&schema_oid);
        Some(if is_visible { name } else { format!("{}.{name}", quoted(self.schemas().name(schema_oid)?)) })
    }

    /// The OID of a type's schema, and its name.
    pub(crate) fn type_place(self, oid: u32, modifier: Option<i32>) -> Option<(u32, String)> {
        let ty = Type::from_oid(oid).unwrap_or_default();
        if let Some(element) = ty.enum_oid() {
            let found = self.declared_objects().ok()?.enums.get(&element)?;
            return Some((found.schema_oid, quoted(&found.facts.name) + if ty.is_array { "[]" } else { "" }));
        }
        match type_name(oid, modifier) {
            Some(name) => {
                Some((if ty.kind == Kind::Vector { oids::PUBLIC_SCHEMA } else { oids::CATALOG_SCHEMA }, name))
            }
            None => self
                .declared_objects()
                .ok()?
                .relation(oids::companion(oid))
                .map(|table| (table.schema_oid, quoted(&table.name))),
        }
    }

    /// The name of a relation, with its schema if it needs one.
    pub(crate) fn shortest_name(self, relation: &Relation) -> String {
        if self.is_visible(relation) { quoted(&relation.name) } else { qualified_name(relation) }
    }
}
