//! The types of tables whose columns `_user` and `_updated` the server maintains.

use photondb_datum::{Datum, pseudo};

use super::parse::Entry;
use super::{DeclarationError, Declarations};

/// The column with the `uid` to which a row belongs.
pub const USER_COLUMN: &str = "_user";
/// The column with the time of a row's last change, and the name of its index.
pub const UPDATED_COLUMN: &str = "_updated";
/// Maximum `memory_mb` of a stream. A server that starts reads nothing until it has received all rows.
pub const STREAM_MEMORY_MB_MAX: u32 = 256;
const SETTING: &str = "table_type";

/// The value of `table_type`. Tables of all types have [`UPDATED_COLUMN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableType {
    /// Each user has their own rows, whose keys begin with [`USER_COLUMN`].
    User,
    /// All users have the same rows.
    Shared(AccessLevel),
    /// All users have the same rows, which expire.
    Stream {
        /// Whether new rows are discarded while no server has a changefeed of the table.
        is_ephemeral: bool,
        /// Whether all rows are deleted when a server starts, or begins to lead its cluster.
        is_volatile: bool,
        /// The number of rows above which the oldest ones expire early.
        rows_max: Option<u64>,
        /// If set, the rows are only in memory, and may take this many MiB with their index entries.
        memory_mb: Option<u32>,
    },
    /// The rows that SQL has deleted from another table.
    DeletedRows,
}

/// Which restricted users can use a shared table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessLevel {
    /// All who have logged in.
    Public,
    /// Those who have a grant.
    Restricted,
    /// None.
    Private,
}

impl AccessLevel {
    /// Its name, in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Restricted => "restricted",
            Self::Private => "private",
        }
    }

    /// The level with a name, in any case.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Public, Self::Restricted, Self::Private]
            .into_iter()
            .find(|level| level.name().eq_ignore_ascii_case(name))
    }
}

impl TableType {
    /// Its name, in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Shared(_) => "shared",
            Self::Stream { .. } => "stream",
            Self::DeletedRows => "deleted_rows",
        }
    }

    /// Whether such a table can have another one for its deleted rows.
    pub fn keeps_deleted_rows(self) -> bool {
        matches!(self, Self::User | Self::Shared(_))
    }

    pub(super) fn describe(self) -> Datum {
        let mut fields = vec![("kind", Datum::from(self.name()))];
        match self {
            Self::User | Self::DeletedRows => {}
            Self::Shared(level) => fields.push(("access", level.name().into())),
            Self::Stream { is_ephemeral, is_volatile, rows_max, memory_mb } => {
                fields.push(("ephemeral", Datum::Bool(is_ephemeral)));
                // Earlier versions cannot read this field.
                fields.extend(is_volatile.then_some(("volatile", Datum::Bool(true))));
                fields.extend(rows_max.map(|rows| ("rows_max", Datum::Number(rows as f64))));
                fields.extend(memory_mb.map(|size| ("memory_mb", Datum::Number(size.into()))));
            }
        }
        Datum::object(fields)
    }

    pub(super) fn read(settings: &Datum) -> Result<Option<Self>, DeclarationError> {
        let Some(value) = settings.get(SETTING).filter(|value| !value.is_null()) else { return Ok(None) };
        let entry = |fields: &[&str]| Entry::new(SETTING.to_owned(), &value, fields);
        Ok(Some(match value.get("kind").as_ref().and_then(Datum::as_str) {
            Some("user") => entry(&["kind"]).map(|_| Self::User)?,
            Some("deleted_rows") => entry(&["kind"]).map(|_| Self::DeletedRows)?,
            Some("shared") => {
                let entry = entry(&["kind", "access"])?;
                let level = AccessLevel::parse(&entry.required_text("access")?);
                Self::Shared(
                    level
                        .ok_or_else(|| entry.invalid("access", "Expected public, restricted or private."))?,
                )
            }
            Some("stream") => {
                let entry = entry(&["kind", "ephemeral", "volatile", "rows_max", "memory_mb"])?;
                let count = |rows: Datum| {
                    let rows = rows.as_number().filter(|rows| *rows >= 1.0 && rows.fract() == 0.0);
                    rows.map(|rows| rows as u64)
                        .ok_or_else(|| entry.invalid("rows_max", "Expected a positive whole number."))
                };
                let size = |size: Datum| match count(size).map(u32::try_from) {
                    Ok(Ok(size @ ..=STREAM_MEMORY_MB_MAX)) => Ok(size),
                    _ => Err(entry.invalid(
                        "memory_mb",
                        format!("Expected a whole number from 1 to {STREAM_MEMORY_MB_MAX}."),
                    )),
                };
                Self::Stream {
                    is_ephemeral: entry.flag("ephemeral")?.unwrap_or_default(),
                    is_volatile: entry.flag("volatile")?.unwrap_or_default(),
                    rows_max: entry.get("rows_max").map(count).transpose()?,
                    memory_mb: entry.get("memory_mb").map(size).transpose()?,
                }
            }
            _ => {
                return Err(DeclarationError::new(
                    SETTING,
                    "Expected an object whose `kind` is user, shared, stream or deleted_rows.",
                ));
            }
        }))
    }
}

impl Declarations {
    /// Whether each row belongs to the user who is the first part of its key.
    pub fn is_per_user(&self) -> bool {
        matches!(self.table_type, Some(TableType::User | TableType::DeletedRows))
            && self.key_columns.first().is_some_and(|first| *first == *USER_COLUMN)
    }

    /// Whether the rows are deleted when a server starts, or begins to lead its cluster.
    pub fn is_volatile(&self) -> bool {
        matches!(self.table_type, Some(TableType::Stream { is_volatile: true, .. })) || self.is_in_memory()
    }

    /// Whether the rows reach no log, data file or backup.
    pub fn is_in_memory(&self) -> bool {
        matches!(self.table_type, Some(TableType::Stream { memory_mb: Some(_), .. }))
    }

    pub(super) fn check_type(&self) -> Result<(), DeclarationError> {
        if self.table_type == Some(TableType::User) && !self.is_per_user() {
            return Err(DeclarationError::new("key_columns", "Those of a user table begin with `_user`."));
        }
        if self.is_per_user()
            && self.unique_keys.iter().any(|key| key.columns.len() < 2 || key.columns[0] != *USER_COLUMN)
        {
            return Err(DeclarationError::new(
                "unique_keys",
                "Those of a user table have `_user` before their other columns.",
            ));
        }
        Ok(())
    }
}

/// The value of [`UPDATED_COLUMN`] in seconds since 1970.
pub fn updated_seconds(row: &Datum) -> Option<f64> {
    row.get(UPDATED_COLUMN).filter(Datum::is_time)?.as_object().map(pseudo::epoch_time)
}
