//! Stored functions and triggers. They are stored in this form, so a field that is added needs a default.

use std::collections::BTreeMap;

use photondb_sql_value::{Kind, Type};
use serde::{Deserialize, Serialize};

/// The name under which `EXECUTE` is granted to everyone.
pub const PUBLIC_ROLE: &str = "public";

/// One overload of a stored function.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Routine {
    /// Where it is stored.
    #[serde(skip)]
    pub place: RoutinePlace,
    /// Its parameters of all modes.
    pub parameters: Vec<Parameter>,
    /// The type of its result. With several output parameters, that is a record.
    pub result: RoutineType,
    /// Whether it returns any number of results.
    pub is_set: bool,
    /// The language of its body.
    pub language: Language,
    /// Its text.
    pub body: String,
    /// What it promises about its results.
    pub stability: Stability,
    /// Whether a null argument gives null without a call.
    pub is_strict: bool,
    /// The user who has defined it. Empty if that user was dropped.
    pub owner: String,
    /// Whether it runs with the rights of that user.
    pub is_definer: bool,
    /// The settings that hold while it runs, each with the elements of its value.
    pub settings: Vec<(String, Vec<String>)>,
    /// The users with `EXECUTE`. Only [`PUBLIC_ROLE`] and the owner can have `false`.
    pub grants: BTreeMap<String, bool>,
    /// `PARALLEL`, `COST`, `ROWS` and `LEAKPROOF`, by their names in lower case. Only the catalog reads them.
    pub hints: BTreeMap<String, String>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

/// Where a function is stored. An empty table stands for all overloads of a name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RoutinePlace {
    /// The id of that table.
    pub table: u128,
    /// The position among the overloads.
    pub position: usize,
    /// The name of its database.
    pub database: String,
    /// Its own name.
    pub name: String,
}

/// A parameter of a function.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Parameter {
    /// Its name, which may be empty.
    pub name: String,
    /// Whether it is given or returned.
    pub mode: ParameterMode,
    /// Its type.
    pub ty: RoutineType,
    /// The text of its default.
    pub default: Option<String>,
}

/// Whether a parameter is given or returned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ParameterMode {
    /// Given.
    #[default]
    In,
    /// Returned.
    Out,
    /// Both.
    InOut,
    /// An array of all further arguments.
    Variadic,
    /// A column of `RETURNS TABLE`.
    Table,
}

/// The type of a parameter or of a result.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RoutineType {
    /// The type with this OID. As in PostgreSQL, it has no modifier.
    Value(u32),
    /// A row of a table.
    Row(ObjectName),
    /// The same type for all such parameters of a call.
    AnyElement,
    /// An array of that type.
    AnyArray,
    /// Any row.
    #[default]
    Record,
    /// The row for a trigger's table.
    Trigger,
}

/// The name of a table or a function that another object refers to.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ObjectName {
    /// The name of its database. In storage, it is relative to that of the other object, so that a copy refers to copies.
    pub database: String,
    /// Its own name.
    pub name: String,
}

/// The language of a body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Language {
    /// Statements, of which the last gives the result.
    #[default]
    Sql,
    /// PL/pgSQL.
    Plpgsql,
}

/// What a function promises about its results.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stability {
    /// They only depend on the arguments.
    Immutable,
    /// They stay the same within a statement.
    Stable,
    /// Nothing. Only such a function may write.
    #[default]
    Volatile,
}

/// A function that runs when rows change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trigger {
    /// Its name. The triggers of a table run in the order of their names.
    pub name: String,
    /// When it runs.
    pub timing: Timing,
    /// The changes for which it runs.
    pub events: Vec<TriggerEvent>,
    /// The columns of `UPDATE OF`.
    pub columns: Vec<String>,
    /// Whether it runs for each row, or else once for a statement.
    pub is_for_rows: bool,
    /// The name under which its function reads the changed rows as they were.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_table: Option<String>,
    /// The same for these rows as they are now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_table: Option<String>,
    /// The text of `WHEN`.
    pub condition: Option<String>,
    /// Its function.
    pub function: ObjectName,
    /// The elements of `TG_ARGV`.
    pub arguments: Vec<String>,
    /// In which sessions it runs.
    pub state: TriggerState,
    /// Who has created it, unless that was an administrator or an earlier version. Empty if that user was dropped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

/// When a trigger runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timing {
    /// Before the change. For a row, it can alter or skip that.
    #[default]
    Before,
    /// At the end of the statement.
    After,
}

/// A kind of change, in the order in which definitions list them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TriggerEvent {
    /// `INSERT`
    Insert,
    /// `DELETE`
    Delete,
    /// `UPDATE`
    Update,
}

/// In which sessions a trigger runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TriggerState {
    /// Unless `session_replication_role` is `replica`.
    #[default]
    Enabled,
    /// In none.
    Disabled,
    /// Only with that role.
    Replica,
    /// In all.
    Always,
}

impl Routine {
    /// The parameters that a caller gives.
    pub fn inputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| parameter.mode.is_input())
    }

    /// The parameters that it returns.
    pub fn outputs(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| parameter.mode.is_output())
    }

    /// Whether calls of it and of another one would look the same.
    pub fn has_same_inputs(&self, other: &Self) -> bool {
        self.inputs().map(|own| &own.ty).eq(other.inputs().map(|others| &others.ty))
    }

    /// The types of its parameters and of its result.
    pub fn types_mut(&mut self) -> impl Iterator<Item = &mut RoutineType> {
        self.parameters.iter_mut().map(|parameter| &mut parameter.ty).chain([&mut self.result])
    }
}

impl ParameterMode {
    /// Whether the caller gives such a parameter.
    pub fn is_input(self) -> bool {
        matches!(self, Self::In | Self::InOut | Self::Variadic)
    }

    /// Whether the function returns it.
    pub fn is_output(self) -> bool {
        matches!(self, Self::Out | Self::InOut | Self::Table)
    }
}

impl RoutineType {
    /// The type of its values in a call whose `anyelement` is `element`.
    pub fn value_type(&self, element: Type) -> Type {
        match self {
            Self::Value(oid) => Type::from_oid(*oid).unwrap_or_default(),
            Self::AnyElement => element,
            Self::AnyArray => element.array(),
            Self::Row(_) | Self::Record | Self::Trigger => Type::new(Kind::Record),
        }
    }

    /// What an argument says about the `anyelement` of its call.
    pub fn element_of(&self, argument: Type) -> Option<Type> {
        match self {
            _ if argument.is(Kind::Unknown) => None,
            Self::AnyElement => Some(argument.without_modifier()),
            Self::AnyArray => Some(argument.element().without_modifier()),
            _ => None,
        }
    }

    /// Whether it depends on the arguments of a call.
    pub fn is_polymorphic(&self) -> bool {
        matches!(self, Self::AnyElement | Self::AnyArray)
    }
}

impl Language {
    /// Its name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Sql => "sql",
            Self::Plpgsql => "plpgsql",
        }
    }
}

impl Timing {
    /// Its keyword.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Before => "BEFORE",
            Self::After => "AFTER",
        }
    }
}

impl TriggerEvent {
    /// Its keyword.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Insert => "INSERT",
            Self::Delete => "DELETE",
            Self::Update => "UPDATE",
        }
    }
}
