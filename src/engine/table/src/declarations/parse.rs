//! Reading declarations from the settings of a table.

use std::collections::BTreeSet;

use photondb_base::TableId;
use photondb_datum::{Datum, Object, Text};
use thiserror::Error;

use super::value::EXACT_INTEGER_MAX;
use super::{
    Check, Column, ColumnDefault, ColumnType, Declarations, Deferral, FileLimits, ForeignKey,
    ReferentialAction, TableName, TableType, UniqueKey, listed,
};
use crate::limits::{DECLARATIONS_MAX, DEFAULT_DEPTH_MAX, KEY_COLUMNS_MAX};

/// Why declarations are invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("In `{place}`: {problem}")]
pub struct DeclarationError {
    place: String,
    problem: String,
}

impl DeclarationError {
    /// An error in a part of the settings, such as `checks[0].function`.
    pub fn new(place: impl Into<String>, problem: impl Into<String>) -> Self {
        Self { place: place.into(), problem: problem.into() }
    }
}

type Result<T> = std::result::Result<T, DeclarationError>;

/// The table whose declarations are read.
pub struct DeclaringTable<'a> {
    /// Its id.
    pub id: TableId,
    /// The name of its primary key field.
    pub primary_key: Text,
    /// Finds a table that a foreign key names, or says why it cannot.
    pub find: &'a dyn Fn(&TableName) -> std::result::Result<ReferencedTable, String>,
}

/// A table that a foreign key refers to.
pub struct ReferencedTable {
    /// Its id.
    pub id: TableId,
    /// The columns of its primary key. Ignored for the declaring table.
    pub primary_columns: Vec<Text>,
}

impl Declarations {
    /// Reads the [settings](Self::SETTINGS) in an object, and ignores its other fields. Checks neither the text of
    /// functions, nor the keys of other tables.
    pub fn parse(settings: &Datum, table: &DeclaringTable<'_>) -> Result<Self> {
        let declarations = Self::read(settings, table)?;
        declarations.check_names(table)?;
        declarations.check_keys(table)?;
        declarations.check_type()?;
        Ok(declarations)
    }

    /// Reads the settings without checking that they fit each other.
    pub(super) fn read(settings: &Datum, table: &DeclaringTable<'_>) -> Result<Self> {
        let mut declarations = Self { key_columns: key_columns(settings, table)?, ..Self::default() };
        let primary = declarations.primary_columns(&table.primary_key).to_vec();
        let is_key = |name: &Text| primary.contains(name) || *name == table.primary_key;
        declarations.columns = list(settings, "columns", |place, item| column(place, item, &is_key))?;
        declarations.checks = list(settings, "checks", check)?;
        declarations.unique_keys = list(settings, "unique_keys", unique_key)?;
        declarations.foreign_keys =
            list(settings, "foreign_keys", |place, item| foreign_key(place, item, table, &primary))?;
        declarations.sql = sql(settings)?;
        if let Some(notes) = declarations.sql.as_ref().and_then(|notes| notes.get("columns")) {
            for column in &mut declarations.columns {
                column.column_type =
                    column.column_type.with_note(notes.get(&column.name).and_then(|note| note.get("type")));
            }
        }
        declarations.table_type = TableType::read(settings)?;
        Ok(declarations)
    }

    fn check_names(&self, table: &DeclaringTable<'_>) -> Result<()> {
        distinct("columns", self.columns.iter().map(|column| &column.name))?;
        distinct("checks", self.checks.iter().map(|check| &check.name))?;
        distinct("unique_keys", self.unique_keys.iter().map(|key| &key.name))?;
        distinct("foreign_keys", self.foreign_keys.iter().map(|key| &key.name))?;
        distinct("foreign_keys", self.indexes(&table.primary_key).iter().map(|index| index.name))
    }

    fn check_keys(&self, table: &DeclaringTable<'_>) -> Result<()> {
        let primary_key = &table.primary_key;
        let is_key = |name: &Text| self.key_columns.contains(name) || name == primary_key;
        let is_derived = |column: &&Column| is_key(&column.name) || self.is_generated(&column.name);
        if let Some(column) = self.file_columns().find(is_derived) {
            let problem = format!("`{}` has files, so it can be neither generated nor a key.", column.name);
            return Err(DeclarationError::new("columns", problem));
        }
        if !self.key_columns.is_empty() && self.column(primary_key).is_some() {
            let problem =
                format!("`{primary_key}` contains the values of `key_columns`, so it can't be a column.");
            return Err(DeclarationError::new("columns", problem));
        }
        if let Some(key) = self.unique_keys.iter().find(|key| self.is_primary(primary_key, &key.columns)) {
            let problem = format!("The primary key on {} is unique anyway.", listed(&key.columns));
            return Err(DeclarationError::new("unique_keys", problem));
        }
        let needs_value =
            |name: &&Text| is_key(name) || self.column(name).is_some_and(|column| !column.is_nullable);
        for (position, key) in self.foreign_keys.iter().enumerate() {
            let invalid = |problem| Err(DeclarationError::new(format!("foreign_keys[{position}]"), problem));
            if key.table == table.id && !self.is_key(primary_key, &key.references) {
                return invalid(format!(
                    "The table has no primary or unique key on {}.",
                    listed(&key.references)
                ));
            }
            let sets_null = [key.on_delete, key.on_update].contains(&ReferentialAction::SetNull);
            if let Some(column) = key.cleared_columns().iter().find(needs_value).filter(|_| sets_null) {
                return invalid(format!("`set_null` is impossible, because `{column}` must have a value."));
            }
        }
        Ok(())
    }
}

fn sql(settings: &Datum) -> Result<Option<Datum>> {
    match settings.get("sql") {
        None | Some(Datum::Null) => Ok(None),
        Some(notes) if notes.is_plain_object() && notes.depth() <= DEFAULT_DEPTH_MAX => {
            notes.check_storable().map_err(|error| DeclarationError::new("sql", error.to_string()))?;
            Ok(Some(notes.detached()))
        }
        Some(other) => Err(expected("sql", "the object that SQL has stored", &other)),
    }
}

fn key_columns(settings: &Datum, table: &DeclaringTable<'_>) -> Result<Vec<Text>> {
    const PLACE: &str = "key_columns";
    let is_set = |value: &Datum| !value.is_null() && value.as_array().is_none_or(|names| !names.is_empty());
    let Some(value) = settings.get(PLACE).filter(is_set) else { return Ok(Vec::new()) };
    let columns = column_names(PLACE, &value)?;
    if columns.len() == 1 {
        return Err(DeclarationError::new(PLACE, "A key of one column is set with `primary_key`."));
    }
    if columns.contains(&table.primary_key) {
        let problem = format!(
            "`{}` is the field that gets the array of these values. Create the table with another `primary_key`, such as \
             `_key`.",
            table.primary_key
        );
        return Err(DeclarationError::new(PLACE, problem));
    }
    Ok(columns)
}

fn column(place: String, item: &Datum, is_key: &dyn Fn(&Text) -> bool) -> Result<Column> {
    const FIELDS: [&str; 8] =
        ["name", "type", "nullable", "default", "default_function", "generator", "identity", "start"];
    let entry = Entry::new(place, item, &[&FIELDS[..], &FileLimits::FIELDS].concat())?;
    let (name, type_name) = (entry.required_text("name")?, entry.required_text("type")?);
    let serial = ColumnType::of_serial(&type_name);
    let column_type = serial.map_or_else(|| ColumnType::parse(&type_name), Ok);
    let column_type = column_type.map_err(|problem| entry.invalid("type", problem))?;
    let is_identity = entry.flag("identity")?.unwrap_or_default() || serial.is_some();
    let needs_value = is_identity || is_key(&name);
    let is_nullable = entry.flag("nullable")?.unwrap_or(!needs_value);
    if is_nullable && needs_value {
        return Err(
            entry.invalid("nullable", "An identity or a column of the primary key always has a value.")
        );
    }
    let default = default(&entry, column_type, is_identity)?;
    let column = Column { name, column_type, is_nullable, default, files: FileLimits::parse(&entry)? };

    if column.holds_files() && column.default.as_ref().is_some_and(|default| !is_empty_list(default)) {
        return Err(entry.invalid("default", "The only default of a column of files is an empty list."));
    }
    match FileLimits::FIELDS.into_iter().find(|field| entry.get(field).is_some()) {
        Some(field) if !column.holds_files() => Err(entry.invalid(field, "Only a column of files has this.")),
        _ => Ok(column),
    }
}

fn is_empty_list(default: &ColumnDefault) -> bool {
    matches!(default, ColumnDefault::Value(Datum::Array(items)) if items.is_empty())
}

fn default(entry: &Entry<'_>, column_type: ColumnType, is_identity: bool) -> Result<Option<ColumnDefault>> {
    if entry.get("start").is_some() && !is_identity {
        return Err(entry.invalid("start", "Only an identity has a start."));
    }
    Ok(Some(match (entry.get("default"), entry.text("default_function")?, is_identity) {
        (None, None, false) => return generator(entry, column_type),
        _ if entry.get("generator").is_some() => {
            return Err(entry.invalid("generator", "The column has another default."));
        }
        (None, Some(function), false) => ColumnDefault::Function(function),
        (Some(value), None, false) if value.depth() > DEFAULT_DEPTH_MAX => {
            return Err(
                entry.invalid("default", format!("It is nested more than {DEFAULT_DEPTH_MAX} levels deep."))
            );
        }
        (Some(value), None, false) => {
            value.check_storable().map_err(|error| entry.invalid("default", error.to_string()))?;
            let written = column_type.written_form(&value).map_err(|expected| {
                entry.invalid(
                    "default",
                    format!("Expected {expected}. For a function, use `default_function`."),
                )
            })?;
            ColumnDefault::Value(written.detached())
        }
        (None, None, true) if !column_type.is_integer() => {
            return Err(entry.invalid("type", "An identity must be a smallint, an integer or a bigint."));
        }
        (None, None, true) => {
            let is_valid =
                |start: &f64| start.fract() == 0.0 && (0.0..EXACT_INTEGER_MAX as f64).contains(start);
            let start = entry.get("start").map_or(Some(1.0), |start| start.as_number().filter(is_valid));
            let start =
                start.ok_or_else(|| entry.invalid("start", "Expected a whole number from 0 to 2^53."))?;
            ColumnDefault::Identity { start: start as u64 }
        }
        _ => {
            return Err(
                entry.invalid("default", "Choose one of `default`, `default_function` and `identity`.")
            );
        }
    }))
}

fn generator(entry: &Entry<'_>, column_type: ColumnType) -> Result<Option<ColumnDefault>> {
    let Some(name) = entry.text("generator")? else { return Ok(None) };
    let invalid = |problem: &str| entry.invalid("generator", problem);
    let default = ColumnDefault::from_generator(&name)
        .ok_or_else(|| invalid("Expected snowflake_id, uuid_v7, ulid or current_user."))?;
    let example = if let ColumnDefault::Id(kind) = default { kind.example() } else { "a" };
    column_type
        .stored_form(&example.into())
        .map_err(|_| invalid(&format!("The type {column_type} cannot hold the values of {name}.")))?;
    Ok(Some(default))
}

fn check(place: String, item: &Datum) -> Result<Check> {
    let entry = Entry::new(place, item, &["name", "function"])?;
    Ok(Check { name: entry.required_text("name")?, function: entry.required_text("function")? })
}

fn unique_key(place: String, item: &Datum) -> Result<UniqueKey> {
    let (name, columns) = Entry::new(place, item, &["name", "columns"])?.key()?;
    Ok(UniqueKey { name, columns })
}

/// `primary` has the columns of the primary key of `table`.
pub(super) fn foreign_key(
    place: String,
    item: &Datum,
    table: &DeclaringTable<'_>,
    primary: &[Text],
) -> Result<ForeignKey> {
    const FIELDS: [&str; 8] =
        ["name", "columns", "db", "table", "references", "on_delete", "on_update", "deferred"];
    let entry = Entry::new(place, item, &FIELDS)?;
    let (name, columns) = entry.key()?;
    let target = TableName { database: entry.text("db")?, table: entry.required_text("table")? };
    let target = (table.find)(&target).map_err(|problem| entry.invalid("table", problem))?;
    let references = match entry.get("references") {
        Some(references) => column_names(&entry.place_of("references"), &references)?,
        None if target.id == table.id => primary.to_vec(),
        None => target.primary_columns,
    };
    if references.len() != columns.len() {
        let problem =
            format!("Expected one column for each of {}, which they refer to.", listed(&references));
        return Err(entry.invalid("columns", problem));
    }
    let (on_delete, on_update) = (entry.action("on_delete")?, entry.action("on_update")?);
    let deferral =
        entry.get("deferred").map(|item| deferral(entry.place_of("deferred"), &item)).transpose()?;
    Ok(ForeignKey { name, columns, table: target.id, references, on_delete, on_update, deferral })
}

fn deferral(place: String, item: &Datum) -> Result<Deferral> {
    let entry = Entry::new(place, item, &Deferral::FIELDS)?;
    let [is_initial, restricts_delete, restricts_update] =
        Deferral::FIELDS.map(|field| match entry.get(field) {
            None => Ok(false),
            Some(value) => {
                value.as_bool().ok_or_else(|| expected(&entry.place_of(field), "a boolean", &value))
            }
        });
    Ok(Deferral {
        is_initial: is_initial?,
        restricts_delete: restricts_delete?,
        restricts_update: restricts_update?,
    })
}

/// An element of a setting. A field that is null counts as missing.
pub(super) struct Entry<'a> {
    place: String,
    fields: &'a Object,
}

impl<'a> Entry<'a> {
    pub(super) fn new(place: String, item: &'a Datum, known: &[&str]) -> Result<Self> {
        let Some(fields) = item.as_object().filter(|_| item.is_plain_object()) else {
            return Err(expected(&place, &format!("an object with {}", known.join(", ")), item));
        };
        if let Some(unknown) = fields.keys().find(|name| !known.contains(&name.as_str())) {
            let problem = format!("Unexpected key `{unknown}`. The keys are {}.", known.join(", "));
            return Err(DeclarationError::new(place, problem));
        }
        Ok(Self { place, fields })
    }

    pub(super) fn get(&self, field: &str) -> Option<Datum> {
        self.fields.get(field).filter(|value| !value.is_null())
    }

    fn place_of(&self, field: &str) -> String {
        format!("{}.{field}", self.place)
    }

    pub(super) fn invalid(&self, field: &str, problem: impl Into<String>) -> DeclarationError {
        DeclarationError::new(self.place_of(field), problem)
    }

    fn text(&self, field: &str) -> Result<Option<Text>> {
        self.get(field).map(|value| text(&self.place_of(field), &value)).transpose()
    }

    pub(super) fn required_text(&self, field: &str) -> Result<Text> {
        self.text(field)?.ok_or_else(|| self.invalid(field, "It is missing."))
    }

    pub(super) fn flag(&self, field: &str) -> Result<Option<bool>> {
        let flag = |value: Datum| {
            value.as_bool().ok_or_else(|| expected(&self.place_of(field), "a boolean", &value))
        };
        self.get(field).map(flag).transpose()
    }

    /// The name and the columns of a key. By default, its name consists of theirs.
    fn key(&self) -> Result<(Text, Vec<Text>)> {
        let columns = self.get("columns").ok_or_else(|| self.invalid("columns", "It is missing."))?;
        let columns = column_names(&self.place_of("columns"), &columns)?;
        let joined = || columns.iter().map(Text::as_str).collect::<Vec<_>>().join("_").into();
        Ok((self.text("name")?.unwrap_or_else(joined), columns))
    }

    fn action(&self, field: &str) -> Result<ReferentialAction> {
        let Some(name) = self.text(field)? else { return Ok(ReferentialAction::Restrict) };
        let action = ReferentialAction::ALL.into_iter().find(|action| name == *action.name());
        action.ok_or_else(|| self.invalid(field, "Expected \"restrict\", \"cascade\" or \"set_null\"."))
    }
}

fn list<T>(settings: &Datum, setting: &str, parse: impl Fn(String, &Datum) -> Result<T>) -> Result<Vec<T>> {
    match settings.get(setting) {
        None | Some(Datum::Null) => Ok(Vec::new()),
        Some(Datum::Array(items)) if items.len() > DECLARATIONS_MAX => {
            Err(DeclarationError::new(setting, format!("A table can have at most {DECLARATIONS_MAX}.")))
        }
        Some(Datum::Array(items)) => items
            .iter()
            .enumerate()
            .map(|(position, item)| parse(format!("{setting}[{position}]"), &item))
            .collect(),
        Some(other) => Err(expected(setting, "an array", &other)),
    }
}

fn column_names(place: &str, value: &Datum) -> Result<Vec<Text>> {
    let names =
        value.as_array().ok_or_else(|| expected(place, "an array with the names of columns", value))?;
    if !(1..=KEY_COLUMNS_MAX).contains(&names.len()) {
        return Err(DeclarationError::new(place, format!("A key has 1 to {KEY_COLUMNS_MAX} columns.")));
    }
    let names = names.iter().map(|name| text(place, &name)).collect::<Result<Vec<_>>>()?;
    distinct(place, names.iter())?;
    Ok(names)
}

/// Copies the text, which would otherwise keep a whole query or page in memory.
fn text(place: &str, value: &Datum) -> Result<Text> {
    match value.as_str() {
        Some("") => Err(DeclarationError::new(place, "It must not be empty.")),
        Some(text) => Ok(Text::from(text)),
        None => Err(expected(place, "a string", value)),
    }
}

fn distinct<'a>(place: &str, mut names: impl Iterator<Item = &'a Text>) -> Result<()> {
    let mut seen = BTreeSet::new();
    let repeated = names.find(|name| !seen.insert(*name));
    repeated
        .map_or(Ok(()), |name| Err(DeclarationError::new(place, format!("The name `{name}` is used twice."))))
}

fn expected(place: &str, what: &str, found: &Datum) -> DeclarationError {
    DeclarationError::new(place, format!("Expected {what}, but found {}.", found.type_name()))
}
