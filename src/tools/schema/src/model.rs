//! A schema in its normal form.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::{IndexFlags, TableId};
use photondb_catalog::Rules;
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_restore::{PRIMARY_KEY_DEFAULT, TableName, items, text};
use photondb_table::{Declarations, DeclaringTable, ReferencedTable};

use crate::files::Source;
use crate::function_text;

/// The fields of `table_config` that files hold, apart from the primary key, in the order in which they are written.
pub(crate) const SETTINGS: [&str; 22] = [
    "key_columns",
    "long_keys",
    "durability",
    "write_acks",
    "columns",
    "checks",
    "unique_keys",
    "foreign_keys",
    "table_type",
    "ttl",
    "due",
    "schedule",
    "deliver",
    "views",
    "rollups",
    "rules",
    "graphql",
    "change_log",
    "merge",
    "cold",
    "data",
    "sql",
];

/// The settings that every row of `table_config` has, with the values that files leave out.
pub(crate) const DEFAULTS: [(&str, &str); 2] = [("durability", "hard"), ("write_acks", "majority")];

/// The permissions that are set at one level, by user.
pub(crate) type Grants = BTreeMap<String, BTreeMap<String, bool>>;

/// Some databases with all their tables, without rows.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    pub(crate) databases: BTreeMap<String, Database>,
    pub(crate) tables: BTreeMap<TableName, Table>,
    /// The users of a server. Files have none.
    pub(crate) users: BTreeSet<String>,
    /// The tables in a server's other databases, with only their setting `sql`. They may need those in these databases.
    pub(crate) outside: BTreeMap<TableName, Table>,
    /// The settings of accounts, if they were read or asked for.
    pub(crate) accounts: Option<crate::accounts::Accounts>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Database {
    /// What it is to SQL.
    pub kind: Option<Datum>,
    pub grants: Grants,
    /// Its own file. A folder without one leaves the settings of its database alone.
    pub source: Option<Source>,
}

#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub primary_key: String,
    /// Those of [`SETTINGS`] that do not have their default.
    pub settings: BTreeMap<&'static str, Datum>,
    /// Including those of keys.
    pub indexes: BTreeMap<String, Index>,
    pub write_hook: Option<String>,
    pub grants: Grants,
    pub hints: Hints,
    pub source: Source,
    pub facts: Facts,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Index {
    /// As [`function_text::print`] writes it.
    pub function: String,
    pub flags: IndexFlags,
}

/// What a file says about the way to its state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hints {
    pub former_name: Option<String>,
    /// The former names, by the present ones.
    pub former_columns: BTreeMap<String, String>,
    pub former_indexes: BTreeMap<String, String>,
    /// The `into` of the rollups that continue existing results.
    pub resumed_rollups: BTreeSet<String>,
}

/// What only a server knows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Facts {
    /// An estimate.
    pub rows: u64,
    /// Whether it is a view or a rollup that has not read all existing rows yet.
    pub is_incomplete: bool,
    pub unready_indexes: BTreeSet<String>,
    /// The notes of SQL that belong to this server's table, and stay when the others are replaced.
    pub local_notes: Vec<(Text, Datum)>,
}

impl Schema {
    /// The names of its databases.
    pub fn databases(&self) -> Vec<String> {
        self.databases.keys().cloned().collect()
    }

    /// A table whose rules a running or failed plan has paused.
    pub fn paused_table(&self) -> Option<&TableName> {
        self.tables
            .iter()
            .find(|(_, table)| table.get("rules") == Some(Rules::paused()))
            .map(|(name, _)| name)
    }

    /// The number of its tables, without those that only stand for an enum, a sequence or functions of SQL.
    pub fn table_count(&self) -> usize {
        let is_table = |table: &&Table| {
            ["enumeration", "sequence", "functions"].iter().all(|it| table.note(it).is_none())
        };
        self.tables.values().filter(is_table).count()
    }

    /// The tables that the views or the rollups of all tables write, each with its source and its entry in `setting`.
    pub(crate) fn derived(&self, setting: &str) -> BTreeMap<TableName, (TableName, Datum)> {
        let mut derived = BTreeMap::new();
        for (source, table) in &self.tables {
            for entry in table.list(setting) {
                let into = TableName::new(&source.database, &text(&entry, "into").unwrap_or_default());
                derived.insert(into, (source.clone(), entry));
            }
        }
        derived
    }
}

impl Default for Table {
    fn default() -> Self {
        Self {
            primary_key: PRIMARY_KEY_DEFAULT.to_owned(),
            settings: BTreeMap::new(),
            indexes: BTreeMap::new(),
            write_hook: None,
            grants: Grants::new(),
            hints: Hints::default(),
            source: Source::default(),
            facts: Facts::default(),
        }
    }
}

impl Table {
    pub fn get(&self, setting: &str) -> Option<Datum> {
        self.settings.get(setting).cloned()
    }

    /// The entries of a setting that is a list.
    pub fn list(&self, setting: &str) -> Vec<Datum> {
        items(self.get(setting))
    }

    /// The entry of a list that has a name.
    pub fn entry(&self, setting: &str, name: &str) -> Option<Datum> {
        self.list(setting).into_iter().find(|entry| name_of(entry) == name)
    }

    /// A field of the setting `sql`.
    pub fn note(&self, name: &str) -> Option<Datum> {
        self.settings.get("sql")?.get(name)
    }

    /// Sets or removes a setting. Its default counts as removed.
    pub fn set(&mut self, setting: &'static str, value: Option<Datum>) {
        let is_default = |value: &Datum| match value {
            Datum::Null | Datum::Bool(false) => true,
            Datum::Array(entries) => entries.is_empty(),
            Datum::String(word) => DEFAULTS.contains(&(setting, word.as_str())),
            Datum::Object(fields) => fields.is_empty() && matches!(setting, "data" | "merge" | "sql"),
            _ => false,
        };
        match value {
            Some(value) if !is_default(&value) => self.settings.insert(setting, value),
            _ => self.settings.remove(setting),
        };
    }

    /// The indexes that its unique and foreign keys get by themselves.
    pub fn key_indexes(&self) -> BTreeMap<String, Index> {
        // In the normal form, foreign keys name their columns, so nothing of other tables is needed.
        let find = |_: &_| Ok(ReferencedTable { id: TableId(1), primary_columns: Vec::new() });
        let table =
            DeclaringTable { id: TableId(0), primary_key: self.primary_key.as_str().into(), find: &find };
        let declarations =
            Declarations::parse(&Datum::object(self.settings.clone()), &table).unwrap_or_default();

        let mut indexes = BTreeMap::new();
        for key in declarations.indexes(&table.primary_key) {
            let flags = IndexFlags { unique: key.is_unique, ..IndexFlags::default() };
            indexes.insert(key.name.to_string(), Index::of_fields(key.columns, flags));
        }
        indexes
    }
}

impl Index {
    pub fn of_fields(fields: &[Text], flags: IndexFlags) -> Self {
        let function = IndexFunction::of_fields(fields, photondb_base::IndexKind::PLAIN).function;
        Self { function: function_text::print(&function), flags }
    }
}

/// The name of a column, a check or a key.
pub(crate) fn name_of(entry: &Datum) -> String {
    text(entry, "name").unwrap_or_default()
}

/// The table to which a foreign key of a table in some database refers.
pub(crate) fn referenced_table(key: &Datum, database: &str) -> TableName {
    TableName {
        database: text(key, "db").unwrap_or_else(|| database.to_owned()),
        table: text(key, "table").unwrap_or_default(),
    }
}

/// The fields of an object. Other values have none.
pub(crate) fn fields(value: Option<Datum>) -> Vec<(Text, Datum)> {
    value.as_ref().and_then(Datum::as_object).map(|object| object.iter().collect()).unwrap_or_default()
}

/// An object with another value in a field, or without the field.
pub(crate) fn with_field(object: &Datum, name: &str, value: Option<Datum>) -> Datum {
    let others = fields(Some(object.clone())).into_iter().filter(|(key, _)| key.as_str() != name);
    Datum::object(others.chain(value.map(|value| (Text::from(name), value))))
}
