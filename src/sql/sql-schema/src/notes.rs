//! What SQL knows about a table beyond its declarations. It is stored in the setting `sql`.
//!
//! ReQL can change declarations and indexes without changing these notes. So a note about something compiled contains the
//! result, and only counts while the table still has that.

use std::collections::BTreeMap;

use photondb_catalog::Table;
use photondb_datum::{Datum, json};
use photondb_sql_plan::{Routine, Trigger, TriggerState};
use photondb_sql_value::{Error, Result, Type};
use photondb_table::{Check, Column, ColumnDefault};
use serde::{Deserialize, Serialize};

use crate::versions::VersionNote;

/// The beginning of the function that stands for a default which only SQL can compute.
pub(crate) const REFUSING_DEFAULT: &str = "() => r.error";

/// The notes of a table.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Notes {
    /// Whether the fields in a sample are columns. By default, they are if none is declared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub infers_columns: Option<bool>,
    /// The id of the table, and the OID that it has inherited. A restored table has another id, and so its own OID.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oid: Option<(String, u32)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    /// The name of the constraint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary_key: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnNote>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, Translation>,
    /// Whether `ON DELETE` and `ON UPDATE` are `RESTRICT` rather than `NO ACTION`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub foreign_keys: BTreeMap<String, [bool; 2]>,
    /// Whether each is a constraint rather than just an index.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unique_keys: BTreeMap<String, bool>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub indexes: BTreeMap<String, IndexNote>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view: Option<ViewNote>,
    /// The type that the table stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enumeration: Option<EnumNote>,
    /// The sequence that the table stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence: Option<SequenceNote>,
    /// The overloads of the function that the table stands for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub functions: Vec<Routine>,
    /// In the order of their names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub triggers: Vec<Trigger>,
    /// Makes the table refuse the writes that SQL does not see. It follows from the other notes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub runs_on_writes: bool,
    /// The comments on indexes, constraints and sequences, by their kinds and names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub comments: BTreeMap<String, String>,
    /// Whether a temporary table has `ON COMMIT DROP`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub drops_on_commit: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<VersionNote>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ColumnNote {
    /// Its type, if the declared one does not say everything.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub ty: Option<TypeNote>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default: Option<Translation>,
    /// The expression of a generated column.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generated: Option<String>,
    /// Absent for `serial`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<IdentityNote>,
    /// The name of its identity's sequence, unless that follows from its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence_name: Option<String>,
    /// The sequences of its database that its default draws from.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub used_sequences: Vec<String>,
    /// Those that are dropped with it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub owned_sequences: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enumeration: Option<EnumNote>,
    /// The smallest scale among the decimals of the query that has filled it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale_min: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
}

/// The OID and the modifier of a type.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct TypeNote(u32, i32);

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct IdentityNote {
    pub is_always: bool,
    pub start: u64,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct EnumNote {
    pub oid: u32,
    pub name: String,
    pub labels: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SequenceNote {
    #[serde(rename = "type")]
    pub ty: TypeNote,
    pub start: i64,
    pub increment: i64,
    pub minimum: i64,
    /// Its digits, which may be too many for a number.
    pub maximum: String,
}

/// An expression, and what it was compiled to.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Translation {
    pub sql: String,
    pub reql: String,
}

/// The definition of an index that is no unique key.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct IndexNote {
    /// Its expressions, each with what follows it, such as ` DESC`.
    pub parts: Vec<(String, String)>,
    pub predicate: Option<String>,
    pub method: IndexMethod,
    /// The word after `USING`, in lower case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_method: Option<String>,
    pub is_unique: bool,
    pub is_constraint: bool,
    pub are_nulls_equal: bool,
    /// If it is ordered by plain columns: their names, and whether their values are wrapped.
    pub columns: Vec<(String, bool)>,
    pub reql: String,
    /// If it is unique and ReQL cannot evaluate it: the beginning of the names of the fields that SQL fills for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field_prefix: Option<String>,
}

impl IndexNote {
    /// The fields that SQL fills, with their expressions: one for each part, and then one for the predicate.
    pub fn computed_fields(&self) -> Vec<(String, String)> {
        let Some(prefix) = &self.field_prefix else { return Vec::new() };
        // A part may fail for the rows that the predicate excludes.
        let guarded = |(part, _): &(String, String)| match &self.predicate {
            Some(predicate) => format!("CASE WHEN {predicate} THEN {part} END"),
            None => part.clone(),
        };
        let expressions = self.parts.iter().map(guarded).chain(self.predicate.clone());
        expressions.enumerate().map(|(position, text)| (format!("{prefix}{position}"), text)).collect()
    }
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum IndexMethod {
    #[default]
    Ordered,
    /// With its language.
    Text(Option<String>),
    /// With its metric.
    Vector(String),
    /// It lists the lexemes of the parts that are a `tsvector`.
    Lexemes,
    /// It has no entries.
    Empty,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ViewNote {
    /// The query, in which all tables have their schemas.
    pub query: String,
    pub is_materialized: bool,
    pub columns: Vec<(String, TypeNote)>,
    /// Whether a materialized one calls stored functions that may read tables. The catalog needs it for permissions.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub calls_functions: bool,
    /// Whether a materialized one was created `WITH NO DATA`, and not refreshed since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unpopulated: bool,
}

impl TypeNote {
    pub fn new(ty: Type) -> Self {
        Self(ty.oid(), ty.modifier)
    }

    pub fn to_type(self) -> Option<Type> {
        Some(Type { modifier: self.1, ..Type::from_oid(self.0)? })
    }
}

impl Notes {
    /// Reads the notes of a table. Malformed ones count as missing.
    pub fn read(table: &Table) -> Self {
        let text = table.declarations().sql.as_ref().and_then(|notes| json::to_string(notes).ok());
        text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
    }

    /// One field of a table's notes, without reading the others.
    pub fn field(table: &Table, name: &str) -> Option<Datum> {
        table.declarations().sql.as_ref()?.get(name)
    }

    /// Whether the note of any column has one of some fields, without reading the notes.
    pub fn has_column_field(table: &Table, names: &[&str]) -> bool {
        let columns = Self::field(table, "columns");
        let mut notes = columns.iter().filter_map(Datum::as_object).flat_map(|columns| columns.values());
        notes.any(|note| names.iter().any(|name| note.get(name).is_some()))
    }

    /// Lets a comment follow an index or a constraint.
    pub fn move_comment(&mut self, old: &str, new: &str) {
        for kind in ["index", "constraint"] {
            let comment = self.comments.remove(&format!("{kind} {old}"));
            self.comments.extend(comment.map(|comment| (format!("{kind} {new}"), comment)));
        }
    }

    /// The value of the setting. `None` if there is nothing to note.
    pub fn encode(&mut self) -> Result<Option<Datum>> {
        self.columns.retain(|_, note| *note != ColumnNote::default());
        self.runs_on_writes = self.triggers.iter().any(|trigger| trigger.state != TriggerState::Disabled)
            || self.columns.values().any(|column| column.generated.is_some())
            || self.indexes.values().any(|index| index.field_prefix.is_some())
            || self.checks.values().any(|check| check.reql == photondb_table::CHECK_OF_SQL);
        let text = serde_json::to_vec(self).map_err(|error| Error::internal(error.to_string()))?;
        let notes = json::parse(&text, json::ParseLimits::default());
        Ok(Some(notes.map_err(|error| Error::invalid_parameter(error.to_string()))?)
            .filter(|_| text != b"{}"))
    }

    pub fn column(&mut self, name: &str) -> &mut ColumnNote {
        self.columns.entry(name.to_owned()).or_default()
    }

    /// The text of a check that was written in SQL.
    pub fn check_text(&self, check: &Check) -> Option<&str> {
        let note = self.checks.get(check.name.as_str())?;
        (note.reql == check.function.as_str()).then_some(&note.sql)
    }

    /// The text of a default that was written in SQL.
    pub fn default_text(&self, column: &Column) -> Option<&str> {
        let note = self.columns.get(column.name.as_str())?.default.as_ref()?;
        (note.reql == default_as_reql(column.default.as_ref()?)?).then_some(&note.sql)
    }
}

pub(crate) fn default_as_reql(default: &ColumnDefault) -> Option<String> {
    match default {
        ColumnDefault::Value(value) => json::to_string(value).ok(),
        ColumnDefault::Function(text) => Some(text.to_string()),
        ColumnDefault::Id(_) | ColumnDefault::Caller => default.generator().map(str::to_owned),
        ColumnDefault::Identity { .. } => None,
    }
}
