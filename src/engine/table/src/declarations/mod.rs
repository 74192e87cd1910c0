//! What a table declares about its documents: columns with types and defaults, checks, and keys.

mod column_type;
mod decimal;
mod describe;
mod duration;
mod file_limits;
mod layout;
mod parse;
mod table_type;
mod value;
pub(crate) mod written_digits;

use photondb_base::TableId;
use photondb_datum::{Datum, Text};

pub use self::column_type::{ColumnType, ScalarType};
pub use self::decimal::Decimal;
pub use self::describe::TableName;
pub use self::file_limits::FileLimits;
pub use self::layout::{DeclarationLayout, Referrer};
pub use self::parse::{DeclarationError, DeclaringTable, ReferencedTable};
pub use self::table_type::{
    AccessLevel, STREAM_MEMORY_MB_MAX, TableType, UPDATED_COLUMN, USER_COLUMN, updated_seconds,
};
use crate::ids::IdKind;

const CALLER_GENERATOR: &str = "current_user";

/// The declarations of a table. Fields that they do not name may have any value. A missing field counts as null.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Declarations {
    /// The columns, in the order in which they were declared.
    pub columns: Vec<Column>,
    /// The columns whose values form the primary key, which is then an array. Empty, or at least two.
    pub key_columns: Vec<Text>,
    /// Conditions on whole documents.
    pub checks: Vec<Check>,
    /// Columns whose values no two documents share.
    pub unique_keys: Vec<UniqueKey>,
    /// Columns whose values are a key of some document.
    pub foreign_keys: Vec<ForeignKey>,
    /// What only SQL needs to know about the table, such as comments. Writes only look [whether they need SQL](Self::runs_sql).
    pub sql: Option<Datum>,
    /// Its type, if the server maintains some of its columns.
    pub table_type: Option<TableType>,
}

/// A field at the top of each document.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// The name of the field.
    pub name: Text,
    /// The type of its values.
    pub column_type: ColumnType,
    /// Whether it may be null or missing.
    pub is_nullable: bool,
    /// What a new document gets if it lacks the field.
    pub default: Option<ColumnDefault>,
    /// What it accepts, if its values are files.
    pub files: FileLimits,
}

/// The value of a column in a new document that lacks it.
#[derive(Clone, Debug, PartialEq)]
pub enum ColumnDefault {
    /// Always the same value.
    Value(Datum),
    /// The result of a function without parameters, as ReQL text.
    Function(Text),
    /// A new id.
    Id(IdKind),
    /// The `uid` of the writer.
    Caller,
    /// The next number of a sequence, which is at least `start`.
    Identity {
        /// The lowest number.
        start: u64,
    },
}

/// A condition that every document meets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// Its name, for errors.
    pub name: Text,
    /// A function of the document, as ReQL text.
    pub function: Text,
}

impl Check {
    /// Whether a row that has passed it may fail it at another time, or in another time zone.
    pub fn may_depend_on_time(&self) -> bool {
        ["r.now()", ".toEpochTime()"].iter().any(|call| self.function.contains(call))
    }
}

/// Columns whose values no two documents share, unless one of them is null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UniqueKey {
    /// Its name, and that of its index.
    pub name: Text,
    /// The columns.
    pub columns: Vec<Text>,
}

/// Columns whose values are those of a document in the referenced table, unless one of them is null.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignKey {
    /// Its name, and that of its index if it needs one.
    pub name: Text,
    /// The columns.
    pub columns: Vec<Text>,
    /// The referenced table.
    pub table: TableId,
    /// The columns of the primary key or of a unique key of that table.
    pub references: Vec<Text>,
    /// What happens to the referring documents when theirs is deleted.
    pub on_delete: ReferentialAction,
    /// What happens to them when the referenced values change.
    pub on_update: ReferentialAction,
    /// Set if a transaction of SQL may check it at its commit. ReQL always checks it at once.
    pub deferral: Option<Deferral>,
}

/// How the checks of a deferrable foreign key can wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deferral {
    /// Whether they wait unless the transaction says otherwise.
    pub is_initial: bool,
    /// Whether the deletion of a referenced document is checked at once nevertheless.
    pub restricts_delete: bool,
    /// The same for a change of the referenced values.
    pub restricts_update: bool,
}

impl Deferral {
    /// The fields of its description.
    const FIELDS: [&str; 3] = ["initially", "restrict_delete", "restrict_update"];
}

/// What happens to documents when the values that they refer to go away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReferentialAction {
    /// The write is refused.
    Restrict,
    /// They are deleted, too, or get the new values.
    Cascade,
    /// Their columns become null.
    SetNull,
}

/// An index that a key needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyIndex<'a> {
    /// Its name.
    pub name: &'a Text,
    /// Its value is that of the only column, or an array with those of several.
    pub columns: &'a [Text],
    /// Whether it must be unique.
    pub is_unique: bool,
}

impl Column {
    /// A column that may be null, and has no default.
    pub fn new(name: impl Into<Text>, column_type: ColumnType) -> Self {
        Self {
            name: name.into(),
            column_type,
            is_nullable: true,
            default: None,
            files: FileLimits::default(),
        }
    }

    /// Whether its type is `file` or `file[]`.
    pub fn holds_files(&self) -> bool {
        self.column_type.scalar == ScalarType::File
    }

    /// Whether a sequence numbers it.
    pub fn is_identity(&self) -> bool {
        matches!(self.default, Some(ColumnDefault::Identity { .. }))
    }
}

impl ColumnDefault {
    /// The default that has a name in `generator`.
    pub fn from_generator(name: &str) -> Option<Self> {
        if name == CALLER_GENERATOR { Some(Self::Caller) } else { IdKind::parse(name).map(Self::Id) }
    }

    /// Its name in `generator`, if it has one.
    pub fn generator(&self) -> Option<&'static str> {
        match self {
            Self::Id(kind) => Some(kind.name()),
            Self::Caller => Some(CALLER_GENERATOR),
            _ => None,
        }
    }
}

impl ForeignKey {
    /// The columns that `set_null` clears. A row stays with its user.
    pub(crate) fn cleared_columns(&self) -> &[Text] {
        match &self.columns[..] {
            [first, rest @ ..] if *first == *USER_COLUMN && !rest.is_empty() => rest,
            all => all,
        }
    }
}

impl ReferentialAction {
    const ALL: [Self; 3] = [Self::Restrict, Self::Cascade, Self::SetNull];

    fn name(self) -> &'static str {
        match self {
            Self::Restrict => "restrict",
            Self::Cascade => "cascade",
            Self::SetNull => "set_null",
        }
    }
}

impl Declarations {
    /// The fields of `table_config` that contain declarations. All but `sql` are also options of `tableCreate`.
    pub const SETTINGS: [&'static str; 7] =
        ["columns", "key_columns", "checks", "unique_keys", "foreign_keys", "sql", "table_type"];

    /// The settings that concern no other table.
    pub const OWN_SETTINGS: [&'static str; 6] =
        ["columns", "key_columns", "checks", "unique_keys", "sql", "table_type"];

    /// Those of a table without any.
    pub const NONE: Self = Self {
        columns: Vec::new(),
        key_columns: Vec::new(),
        checks: Vec::new(),
        unique_keys: Vec::new(),
        foreign_keys: Vec::new(),
        sql: None,
        table_type: None,
    };

    /// Whether nothing is declared.
    pub fn is_empty(&self) -> bool {
        *self == Self::NONE
    }

    /// A field of the setting `sql`.
    pub fn sql_note(&self, name: &str) -> Option<Datum> {
        self.sql.as_ref()?.get(name)
    }

    /// Whether a default, or the files that a row may name, depend on who writes.
    pub fn needs_caller(&self) -> bool {
        let needs_caller =
            |column: &Column| matches!(column.default, Some(ColumnDefault::Caller)) || column.holds_files();
        self.columns.iter().any(needs_caller)
    }

    /// The columns of the type `file` or `file[]`.
    pub fn file_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.holds_files())
    }

    /// A column by its name.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == *name)
    }

    /// The columns of the primary key, in a table whose key is in the field `primary_key`.
    pub fn primary_columns<'a>(&'a self, primary_key: &'a Text) -> &'a [Text] {
        if self.key_columns.is_empty() { std::slice::from_ref(primary_key) } else { &self.key_columns }
    }

    /// Whether a foreign key can refer to these columns.
    pub fn is_key(&self, primary_key: &Text, columns: &[Text]) -> bool {
        self.is_primary(primary_key, columns) || self.unique_keys.iter().any(|key| key.columns == columns)
    }

    pub(crate) fn is_primary(&self, primary_key: &Text, columns: &[Text]) -> bool {
        columns == self.key_columns || columns == std::slice::from_ref(primary_key)
    }

    /// Whether a document without a primary key gets a UUID, as in a table without declarations.
    pub fn allows_generated_uuid(&self, primary_key: &str) -> bool {
        self.key_holds_uuids(primary_key) && self.column(primary_key).is_none_or(|key| key.default.is_none())
    }

    /// Whether a UUID can be the primary key of a document.
    pub fn key_holds_uuids(&self, primary_key: &str) -> bool {
        self.key_columns.is_empty()
            && self.column(primary_key).is_none_or(|key| key.column_type.holds_uuids())
    }

    /// The indexes of the keys. A foreign key has none if the primary key or another key has the same columns.
    pub fn indexes(&self, primary_key: &Text) -> Vec<KeyIndex<'_>> {
        let unique = self.unique_keys.iter();
        let mut indexes: Vec<KeyIndex<'_>> =
            unique.map(|key| KeyIndex { name: &key.name, columns: &key.columns, is_unique: true }).collect();
        for ForeignKey { name, columns, .. } in &self.foreign_keys {
            if !self.is_primary(primary_key, columns) && indexes.iter().all(|index| index.columns != columns)
            {
                indexes.push(KeyIndex { name, columns, is_unique: false });
            }
        }
        indexes
    }

    /// The parts that documents may violate although they meet the `known` declarations.
    pub fn beyond(&self, known: &Self) -> Self {
        let is_known = |column: &Column| {
            known.column(&column.name).is_some_and(|old| {
                old.column_type == column.column_type
                    && old.files == column.files
                    && (column.is_nullable || !old.is_nullable)
                    && (old.is_identity() || !column.is_identity())
            })
        };
        let is_known_reference = |key: &ForeignKey| {
            let mut old_keys = known.foreign_keys.iter().filter(|old| old.table == key.table);
            old_keys.any(|old| old.columns == key.columns && old.references == key.references)
        };
        let columns = without(&self.columns, is_known);
        // Checks see these as numbers from now on.
        let long_numbers = columns.iter().filter(|column| column.column_type.stores_numbers_as_strings());
        let long_numbers: Vec<String> = long_numbers.map(|column| format!("\"{}\"", column.name)).collect();
        let is_known_check = |check: &Check| {
            // An old row may fail a check of times by now, so that is only repeated if it names such a column.
            let is_affected =
                long_numbers.iter().any(|name| !check.may_depend_on_time() || check.function.contains(name));
            !is_affected && known.checks.iter().any(|old| old.function == check.function)
        };
        Self {
            columns,
            key_columns: without(&self.key_columns, |_| self.key_columns == known.key_columns),
            checks: without(&self.checks, is_known_check),
            unique_keys: without(&self.unique_keys, |key| known.unique_keys.contains(key)),
            foreign_keys: without(&self.foreign_keys, is_known_reference),
            sql: None,
            table_type: None,
        }
    }
}

fn without<T: Clone>(items: &[T], is_left_out: impl Fn(&T) -> bool) -> Vec<T> {
    items.iter().filter(|item| !is_left_out(item)).cloned().collect()
}

/// The value of a key in a document: that of its only column, or an array. `None` if one of the columns is null.
pub(crate) fn key_value(document: &Datum, columns: &[Text]) -> Option<Datum> {
    let value = |column: &Text| document.get(column).filter(|value| !value.is_null());
    match columns {
        [column] => value(column),
        _ => Some(Datum::array(columns.iter().map(value).collect::<Option<Vec<_>>>()?)),
    }
}

/// The names of some columns, for a message.
pub(crate) fn listed(columns: &[Text]) -> String {
    columns.iter().map(|column| format!("`{column}`")).collect::<Vec<_>>().join(", ")
}
