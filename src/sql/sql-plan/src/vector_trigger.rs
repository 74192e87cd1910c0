//! PostgreSQL's built-in trigger functions that keep a `tsvector` up to date.

use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use crate::routine::{ObjectName, Timing, Trigger, TriggerEvent};
use crate::schema::Table;

/// The functions. The second argument of the first names a configuration, and that of the other a column with one.
pub const VECTOR_TRIGGER_FUNCTIONS: [&str; 2] = ["tsvector_update_trigger", "tsvector_update_trigger_column"];
const SCHEMA: &str = "pg_catalog";

/// What such a trigger does. All names are those of columns.
pub struct VectorTrigger<'a> {
    /// It gets the vector.
    pub target: &'a str,
    /// Where the configuration comes from.
    pub configuration: TriggerConfiguration<'a>,
    /// They have the texts.
    pub sources: &'a [String],
}

/// The configuration of a [`VectorTrigger`].
pub enum TriggerConfiguration<'a> {
    /// The one with this name.
    Named(&'a str),
    /// The one in this column.
    InColumn(&'a str),
}

impl ObjectName {
    /// The built-in trigger function that a name means.
    pub fn of_built_in(name: &crate::TableName) -> Option<Self> {
        let is_known = VECTOR_TRIGGER_FUNCTIONS.contains(&name.name.as_str());
        let is_meant = is_known && name.schema.as_deref().is_none_or(|schema| schema == SCHEMA);
        is_meant.then(|| Self { database: SCHEMA.to_owned(), name: name.name.clone() })
    }

    /// Whether it is one of the [`VECTOR_TRIGGER_FUNCTIONS`].
    pub fn is_built_in(&self) -> bool {
        self.database == SCHEMA && VECTOR_TRIGGER_FUNCTIONS.contains(&self.name.as_str())
    }
}

impl<'a> VectorTrigger<'a> {
    /// Reads the arguments of a trigger with a built-in function, and checks them against its table.
    pub fn new(trigger: &'a Trigger, table: &Table) -> Result<Self> {
        let name = &trigger.function.name;
        if trigger.timing != Timing::Before
            || !trigger.is_for_rows
            || trigger.events.contains(&TriggerEvent::Delete)
        {
            let message = format!("{name} must be fired BEFORE INSERT or UPDATE, and FOR EACH ROW");
            return Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
        let [target, second, sources @ ..] = &trigger.arguments[..] else { return Err(too_few(name)) };
        if sources.is_empty() {
            return Err(too_few(name));
        }

        check_column(table, target, "type tsvector", |ty| ty.is(Kind::Tsvector))?;
        for source in sources {
            check_column(table, source, "a character type", |ty| ty.kind.is_string() && !ty.is_array)?;
        }
        let configuration = if name == VECTOR_TRIGGER_FUNCTIONS[0] {
            photondb_sql_value::search::configuration(second)?;
            TriggerConfiguration::Named(second)
        } else {
            check_column(table, second, "type regconfig", |ty| ty.is(Kind::Regconfig))?;
            TriggerConfiguration::InColumn(second)
        };
        Ok(Self { target, configuration, sources })
    }
}

fn too_few(function: &str) -> Error {
    Error::invalid_parameter(format!(
        "{function} takes a column for the vector, a configuration, and columns with texts"
    ))
}

fn check_column(table: &Table, name: &str, wanted: &str, fits: impl Fn(Type) -> bool) -> Result<()> {
    match table.columns.iter().find(|column| column.name == name && !column.is_inferred) {
        Some(column) if fits(column.ty) => Ok(()),
        Some(_) => {
            Err(Error::new(SqlState::DATATYPE_MISMATCH, format!("column \"{name}\" is not of {wanted}")))
        }
        None => Err(Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{name}\" does not exist"))),
    }
}
