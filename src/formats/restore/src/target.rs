//! The tables that are written to, and what the server has of them before.

use std::collections::BTreeSet;
use std::fmt;

use photondb_archive::TableDescription;
use photondb_catalog::{AUTH_DATABASE, DELETED_ROWS_SUFFIX, TREE_DATABASE};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;

use crate::description::{CONFIG, parent_database, saved_parent_database};
use crate::server::{Cause, Server, find, items, method, text};

/// The default primary key.
pub const PRIMARY_KEY_DEFAULT: &str = "id";
/// The field in the setting `data` of a table that a restore has not finished.
pub const UNFINISHED: &str = photondb_catalog::UNFINISHED_RESTORE;
/// The database with the keys of Redis.
pub const BUCKETS_DATABASE: &str = "keys";
/// The databases in which a server creates tables by itself.
pub const SERVER_DATABASES: [&str; 5] =
    [AUTH_DATABASE, BUCKETS_DATABASE, TREE_DATABASE, "fluxion", "photondb"];
/// Each spread collection there has a row whose primary key begins with this.
const COLLECTION_OWNERS: &str = "$owner";

/// The full name of a table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// Its database.
    pub database: String,
    /// Its name there.
    pub table: String,
}

impl TableName {
    /// Joins both names.
    pub fn new(database: &str, table: &str) -> Self {
        Self { database: database.to_owned(), table: table.to_owned() }
    }

    /// The term for the table.
    pub fn term(&self) -> Term {
        Term::db(&self.database).table_of(&self.table)
    }

    pub(crate) fn exists<S: Server>(&self, server: &mut S) -> Result<bool, S::Error> {
        match server.run(&self.term().index_status()) {
            Err(error) if S::cause(&error) == Cause::Missing => Ok(false),
            result => result.map(|_| true),
        }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.database, self.table)
    }
}

/// A table to write to.
pub struct Target {
    /// Its name, which may differ from the saved one.
    pub name: TableName,
    /// Its saved settings, if there are any.
    pub description: Option<TableDescription>,
    /// The name of the primary key.
    pub primary_key: String,
    /// Whether the table existed before.
    pub existed: bool,
    /// Whether an earlier restore has created it, and was interrupted.
    pub is_unfinished: bool,
    /// The columns whose types a new table has before its first document.
    pub columns: DeclaredColumns,
    /// The setting `sql` that it has from the start.
    pub sql_settings: Option<Datum>,
    /// Whether it is a live view now, which computes its own rows.
    pub(crate) is_view: bool,
}

impl Target {
    /// A target that is not known to exist.
    pub fn described(name: TableName, description: Option<TableDescription>) -> Self {
        let primary_key = description.as_ref().map_or(PRIMARY_KEY_DEFAULT, |known| &known.primary_key);
        Self {
            primary_key: primary_key.to_owned(),
            name,
            description,
            existed: false,
            is_unfinished: false,
            columns: DeclaredColumns::default(),
            sql_settings: None,
            is_view: false,
        }
    }

    /// The term for the table.
    pub fn term(&self) -> Term {
        self.name.term()
    }

    /// Whether it gets the saved settings. Other tables keep their own, because an old copy must not open them again.
    pub(crate) fn is_new(&self) -> bool {
        !self.existed || self.is_unfinished
    }

    /// Whether the server creates it and its indexes by itself at the first login, which may happen during a restore.
    pub fn is_set_up_by_server(&self) -> bool {
        self.name.database == AUTH_DATABASE && self.description.is_some() && self.is_new()
    }

    /// The name under which it was saved.
    pub(crate) fn original(&self) -> Option<TableName> {
        self.description.as_ref().map(|saved| TableName::new(&saved.database, &saved.table))
    }

    /// Whether it has another name within its database, so that it stands beside the original.
    pub(crate) fn is_renamed(&self) -> bool {
        self.description.as_ref().is_some_and(|saved| saved.table != self.name.table)
    }

    /// A field of its saved `info`.
    pub(crate) fn saved(&self, name: &str) -> Option<Datum> {
        self.description.as_ref()?.field(name)
    }

    /// A field of its saved row in `table_config`.
    pub(crate) fn saved_config(&self, name: &str) -> Option<Datum> {
        self.saved(CONFIG)?.get(name).filter(|value| !value.is_null())
    }
}

/// Whether a table has been left by a restore that was interrupted.
pub fn is_unfinished<S: Server>(server: &mut S, name: &TableName) -> Result<bool, S::Error> {
    let config = find(server, &method(TermType::Config, &name.term()))?;
    Ok(config.and_then(|config| config.get("data")?.get(UNFINISHED)).is_some())
}

/// Runs a query that lists databases or tables.
pub fn names<S: Server>(server: &mut S, list: &Term) -> Result<BTreeSet<String>, S::Error> {
    Ok(items(Some(server.run(list)?)).iter().filter_map(|name| name.as_str().map(str::to_owned)).collect())
}

/// Finds out which of the tables exist, and what they are.
pub fn look<S: Server>(server: &mut S, targets: &mut [Target]) -> Result<(), S::Error> {
    let databases = names(server, &Term::call(TermType::DbList, &[], &[]))?;
    let wanted: BTreeSet<String> = targets.iter().map(|target| target.name.database.clone()).collect();
    let mut existing = BTreeSet::new();
    for database in wanted.intersection(&databases) {
        let tables = names(server, &Term::db(database).table_list())?;
        existing.extend(tables.iter().map(|table| TableName::new(database, table)));
    }
    for target in targets {
        let name = &target.name;
        target.existed =
            existing.contains(name) || name.table.ends_with(DELETED_ROWS_SUFFIX) && name.exists(server)?;
        if target.existed && target.description.is_some() {
            target.is_unfinished = is_unfinished(server, name)?;
            let status = find(server, &method(TermType::Status, &name.term()))?;
            target.is_view = status.is_some_and(|status| status.get("view").is_some());
        }
    }
    Ok(())
}

/// Refuses a restore that would damage existing tables, or any that exist unless they `may_exist`.
pub fn check<S: Server>(server: &mut S, targets: &[Target], may_exist: bool) -> Result<(), S::Error> {
    check_schemas(server, targets)?;
    let existing: Vec<&Target> = targets.iter().filter(|target| target.existed).collect();
    let has_credentials = |target: &Target| target.name.database == AUTH_DATABASE;
    if existing.iter().any(|target| has_credentials(target) && !target.is_unfinished)
        && !targets.iter().all(has_credentials)
    {
        return Err(S::refusal(format!(
            "the server has credentials, and writing older ones into `{AUTH_DATABASE}` would bring back revoked keys, \
             sessions and accounts; choose the other databases with --import, or that one alone"
        )));
    }
    if !may_exist && !existing.is_empty() {
        let names: Vec<String> = existing.iter().map(|target| target.name.to_string()).collect();
        return Err(S::refusal(format!(
            "these tables already exist: {}; --force writes into them and replaces documents with the same key",
            names.join(", ")
        )));
    }
    for target in existing {
        let name = &target.name;
        if text(&server.run(&target.term().info())?, "primary_key").as_ref() != Some(&target.primary_key) {
            return Err(S::refusal(format!(
                "table {name} already exists, but its primary key is not `{}`",
                target.primary_key
            )));
        }
        let is_saved_tree = name.database == TREE_DATABASE && target.description.is_some();
        if is_saved_tree
            && !target.is_unfinished
            && (name.table.ends_with(photondb_catalog::TREE_META_SUFFIX)
                || server.run(&method(TermType::IsEmpty, &target.term()))? != Datum::Bool(true))
        {
            return Err(S::refusal(format!(
                "table {name} belongs to a tree, whose values and rules cannot be mixed with saved ones; drop the \
                 tables of that tree first, or choose other databases with --import"
            )));
        }
        // A single file has no description, and may be an export of the bucket all the same.
        if name.database == BUCKETS_DATABASE
            && !target.is_unfinished
            && has_spread_collections(server, target)?
        {
            return Err(S::refusal(format!(
                "table {name} has streams or large collections of Redis, whose members cannot be mixed with saved ones; \
                 drop it first, or choose other tables with --import"
            )));
        }
    }
    Ok(())
}

/// Schemas of two databases can have one name. Those of one must not end up in the other.
fn check_schemas<S: Server>(server: &mut S, targets: &[Target]) -> Result<(), S::Error> {
    let saved: BTreeSet<_> = targets
        .iter()
        .filter_map(|target| {
            target.description.as_ref().filter(|saved| saved.database == target.name.database)
        })
        .filter_map(|saved| Some((&saved.database, saved_parent_database(saved)?)))
        .collect();
    for (database, saved) in saved {
        if let Some(other) = parent_database(server, database)?.filter(|parent| *parent != saved) {
            return Err(S::refusal(format!(
                "`{database}` was saved as a schema of database `{saved}`, but on this server it is one of `{other}`; \
                 use another server, or move `{saved}` with pg_dump"
            )));
        }
    }
    Ok(())
}

fn has_spread_collections<S: Server>(server: &mut S, target: &Target) -> Result<bool, S::Error> {
    let [start, end] =
        [Term::minval(), Term::maxval()].map(|bound| Term::array(&[COLLECTION_OWNERS.into(), bound]));
    let owners = Term::call(TermType::Between, &[target.term(), start, end], &[]);
    Ok(server.run(&method(TermType::IsEmpty, &owners))? != Datum::Bool(true))
}
