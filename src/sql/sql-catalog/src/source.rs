//! The facts from which the system catalogs are computed.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_sql_plan::Table;
use photondb_sql_value::Result;

/// The server as one user sees it in one session.
pub trait Source {
    /// The name of the session's user.
    fn user(&self) -> String;

    /// The database of the connection, which appears as the schema `public`.
    fn database(&self) -> String;

    /// The databases in which names without a schema are looked up, in order. Names of no schema are ignored.
    fn search_path(&self) -> Vec<String>;

    /// The schema of the session's temporary tables, once it has one. It is in the search path, but is no database.
    fn temporary_schema(&self) -> Option<&str>;

    /// The names of the databases that the user may see.
    fn databases(&self) -> Vec<String>;

    /// The schemas besides `public` that the user may see: their names, and those of their databases.
    fn schemas(&self) -> Vec<(String, String)>;

    /// The names of the session's cursors, and whether each outlives its transaction.
    fn cursors(&self) -> Vec<(String, bool)>;

    /// What the user may see in all schemas, with or without the inferred columns. A [`Catalog`](crate::Catalog) asks
    /// for each at most once, and only if it needs them.
    fn tables(&self, infers_columns: bool) -> Result<Vec<Arc<Table>>>;

    /// The users that the user may see, including the user.
    fn roles(&self) -> Vec<Role>;

    /// Whether one of those users has a permission.
    fn is_permitted(&self, user: &str, permission: Permission, scope: Scope<'_>) -> bool;

    /// Whether one of those users may use the schema that a database is.
    fn has_usage(&self, user: &str, database: &str) -> bool;

    /// What those users own.
    fn owners(&self) -> Owners;

    /// Whether rules restrict the rows of a table.
    fn has_row_rules(&self, table: &Table) -> bool;

    /// The approximate number of rows of a table, if that is cheap to find and the user may read all of them.
    fn estimated_rows(&self, table: &Table) -> Option<u64>;

    /// The approximate size of the documents of a table, if the user may read all of them.
    fn estimated_bytes(&self, table: &Table) -> Option<u64>;

    /// The last number of a table's sequence, if it has given one and the user may read it.
    fn last_value(&self, table: &Table, sequence: &str) -> Option<i64>;

    /// The settings that `SHOW ALL` lists.
    fn settings(&self) -> Vec<Setting>;

    /// The value of a setting, which may also be one that the application has invented.
    fn setting(&self, name: &str) -> Result<String>;

    /// Changes a setting as `SET` or `SET LOCAL` does, or resets it. Returns its new value.
    fn set(&self, name: &str, value: Option<&str>, is_local: bool) -> Result<String>;

    /// The number by which clients cancel the session's statements.
    fn process_id(&self) -> i32;

    /// The number of running triggers around the statement.
    fn trigger_depth(&self) -> i32;
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    /// The user's name.
    pub name: String,
    /// Whether the user may do everything.
    pub is_superuser: bool,
}

/// The names of the users who own objects. All other objects appear as those of `admin`.
#[derive(Clone, Debug, Default)]
pub struct Owners {
    /// By the ids of tables, which may stand for views, sequences or types.
    pub tables: BTreeMap<u128, String>,
    /// By the names of databases.
    pub databases: BTreeMap<String, String>,
}

/// A setting of a session.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Setting {
    /// Its name, such as `TimeZone`.
    pub name: String,
    /// Its value, as `SHOW` prints it.
    pub value: String,
    /// Its meaning in one sentence.
    pub description: String,
}

/// What a user may be allowed to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Reading rows.
    Read,
    /// Inserting and changing rows.
    Write,
    /// Deleting rows.
    Delete,
    /// Setting sequences, and together with `Delete` truncating.
    Truncate,
    /// Creating, altering and dropping.
    Config,
    /// Creating objects of one's own.
    Create,
    /// Granting privileges as the owner.
    Owner,
}

/// Where a permission applies.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    /// The whole server.
    Global,
    /// The database with this name.
    Database(&'a str),
    /// A table or a view.
    Table(&'a Table),
}
