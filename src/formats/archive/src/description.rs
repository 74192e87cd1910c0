//! The description of a table in a dump: everything except its documents.

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::pseudo::keeping_microseconds;
use photondb_datum::{Datum, Object};

use crate::error::ArchiveError;

/// A table as described by its `.info` member.
#[derive(Clone, Debug, PartialEq)]
pub struct TableDescription {
    /// The name of its database.
    pub database: String,
    /// Its name.
    pub table: String,
    /// The name of its primary key field.
    pub primary_key: String,
    /// Its secondary indexes.
    pub indexes: Vec<IndexDescription>,
    /// The function of its write hook, as binary data.
    pub write_hook: Option<Datum>,
    /// The complete result of `info()`, including `indexes` and `write_hook`, as RethinkDB's tools
    /// write it. Kept for fields without a member of this struct.
    info: Object,
}

/// A secondary index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexDescription {
    /// Its name.
    pub name: String,
    /// Its function as binary data. It includes `multi` and `geo`.
    pub function: Datum,
}

impl TableDescription {
    /// Creates a description from the results of `info()`, `indexStatus()` and `getWriteHook()`.
    pub fn new(info: &Datum, indexes: Datum, write_hook: Datum) -> Result<Self, ArchiveError> {
        let Some(info) = info.as_object() else {
            return Err(ArchiveError::member("info", "`info()` did not return an object"));
        };
        let info = info.clone().with("indexes".into(), indexes).with("write_hook".into(), write_hook);
        Self::read("info", info)
    }

    /// Parses the content of a `.info` file or member. `member` is its name for errors.
    pub fn parse(member: &str, text: &[u8]) -> Result<Self, ArchiveError> {
        let parsed = keeping_microseconds(|| json::parse(text, ParseLimits::default()));
        let datum = parsed.map_err(|error| ArchiveError::member(member, error.to_string()))?;
        match datum {
            Datum::Object(info) => Self::read(member, info),
            _ => Err(ArchiveError::member(member, "is not an object")),
        }
    }

    fn read(member: &str, info: Object) -> Result<Self, ArchiveError> {
        let text = |object: &Object, field: &str| {
            let value = object.get(field);
            let text = value.as_ref().and_then(Datum::as_str).map(str::to_owned);
            text.ok_or_else(|| ArchiveError::member(member, format!("`{field}` is missing or not a string")))
        };
        let database = info.get("db").and_then(|db| db.get("name"));
        let Some(database) = database.as_ref().and_then(Datum::as_str).map(str::to_owned) else {
            return Err(ArchiveError::member(member, "`db.name` is missing or not a string"));
        };
        let mut indexes = Vec::new();
        for index in info.get("indexes").as_ref().and_then(Datum::as_array).into_iter().flatten() {
            // Dumps of servers before 1.16 only contain names, so the function cannot be restored.
            let Datum::Object(index) = index else {
                return Err(ArchiveError::member(
                    member,
                    "an index has no function; create the dump with a newer tool",
                ));
            };
            let function = binary(index.get("function"), member, "function")?;
            indexes.push(IndexDescription { name: text(&index, "index")?, function });
        }
        let write_hook = match info.get("write_hook") {
            None | Some(Datum::Null) => None,
            Some(hook) => Some(binary(hook.get("function"), member, "write_hook.function")?),
        };
        Ok(Self {
            database,
            table: text(&info, "name")?,
            primary_key: text(&info, "primary_key")?,
            indexes,
            write_hook,
            info,
        })
    }

    /// The approximate number of documents in the table when it was dumped.
    pub fn documents_estimate(&self) -> Option<u64> {
        let estimates = self.info.get("doc_count_estimates")?;
        let counts = estimates.as_array()?.iter().filter_map(|count| count.as_number());
        Some(counts.fold(0.0, |sum, count| sum + count.max(0.0)) as u64)
    }

    /// Those of some settings that the table has, for `table_config`. `None` if it has none of them.
    pub fn settings(&self, names: &[&str]) -> Option<Datum> {
        let settings: Vec<_> = names.iter().filter_map(|name| Some((*name, self.info.get(name)?))).collect();
        (!settings.is_empty()).then(|| Datum::object(settings))
    }

    /// A field of the description, unless it is missing or null.
    pub fn field(&self, name: &str) -> Option<Datum> {
        self.info.get(name).filter(|value| !value.is_null())
    }

    /// Whether it describes a stream in memory, whose rows no dump contains.
    pub fn is_in_memory(&self) -> bool {
        self.field("table_type").is_some_and(|table_type| table_type.get("memory_mb").is_some())
    }

    /// The same with another value in a field that has no member in this struct.
    #[must_use]
    pub fn with(self, name: &str, value: Datum) -> Self {
        Self { info: self.info.with(name.into(), value), ..self }
    }

    /// The content for a `.info` file or member.
    pub fn write(&self) -> Result<Vec<u8>, ArchiveError> {
        let mut text = Vec::new();
        let written = json::write(&Datum::Object(self.info.clone()), &mut text);
        written.map_err(|error| ArchiveError::member(&self.table, error.to_string()))?;
        text.push(b'\n');
        Ok(text)
    }
}

fn binary(function: Option<Datum>, member: &str, field: &str) -> Result<Datum, ArchiveError> {
    match function {
        Some(function @ Datum::Binary(_)) => Ok(function),
        _ => Err(ArchiveError::member(member, format!("`{field}` is missing or not binary data"))),
    }
}
