//! The description of a table: its `info`, its indexes and its write hook, its row in `table_config`, and its denials.

use photondb_archive::TableDescription;
use photondb_catalog::DELETED_ROWS_SUFFIX;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;

use crate::denials::{DENIALS, Denials};
use crate::owners::{DATABASE_OWNER, TABLE_OWNER};
use crate::server::{Cause, Server, find, items, method, text};
use crate::target::TableName;

/// The field with the row of `table_config`. Dumps of RethinkDB and of earlier versions lack it.
pub(crate) const CONFIG: &str = "config";
/// The field that says that times are stored with their microseconds. Earlier versions wrote such times as strings.
pub(crate) const EXACT_TIMES: &str = "exact_times";

/// The field with what the table's database is to SQL, and for a schema also what its own database is.
pub(crate) const DATABASE_KINDS: &str = "database_kinds";

/// A description with what it lacks.
pub struct Described {
    /// All that the user may read.
    pub description: TableDescription,
    /// A sentence for each part that the user may not read.
    pub omissions: Vec<String>,
}

/// Describes a table. Its identities continue beyond all rows that were written before.
pub fn describe<S: Server>(
    server: &mut S,
    name: &TableName,
    denials: &Denials,
) -> Result<Described, S::Error> {
    let table = name.term();
    let info = server.run(&table.info())?;
    let indexes = server.run(&table.index_status())?;
    let mut omissions = Vec::new();
    let mut ask = |term: TermType, what: &str| match server.run(&method(term, &table)) {
        Err(error) if S::cause(&error) == Cause::Denied => {
            omissions.push(format!("the {what} of table {name} is not included: {error}"));
            Ok(Datum::Null)
        }
        result => result,
    };
    let write_hook = ask(TermType::GetWriteHook, "write hook")?;
    let config = ask(TermType::Config, "configuration")?;
    let mut description = TableDescription::new(&info, indexes, write_hook)
        .map_err(|error| S::refusal(error.to_string()))?
        .with(CONFIG, config)
        .with(EXACT_TIMES, Datum::Bool(true));
    let kinds = database_kinds(server, &name.database)?;
    if !kinds.is_empty() {
        description = description.with(DATABASE_KINDS, Datum::array(kinds));
    }
    if let Some(owner) = denials.owners.of_table(name) {
        description = description.with(TABLE_OWNER, owner);
    }
    if let Some(owner) = denials.owners.of_database(&name.database) {
        description = description.with(DATABASE_OWNER, owner);
    }
    let denials = denials.of(name);
    if !denials.is_empty() {
        description = description.with(DENIALS, Datum::array(denials));
    }
    Ok(Described { description, omissions })
}

/// The content of [`DATABASE_KINDS`].
pub(crate) fn database_kinds<S: Server>(server: &mut S, database: &str) -> Result<Vec<Datum>, S::Error> {
    let Some(kind) = database_kind(server, database)? else { return Ok(Vec::new()) };
    let parent = text(&kind, "db").map(|parent| database_kind(server, &parent)).transpose()?.flatten();
    Ok([kind].into_iter().chain(parent).collect())
}

fn database_kind<S: Server>(server: &mut S, database: &str) -> Result<Option<Datum>, S::Error> {
    Ok(find(server, &method(TermType::Config, &Term::db(database)))?.and_then(|config| config.get("sql")))
}

/// The database that has this one as a schema of SQL.
pub fn parent_database<S: Server>(server: &mut S, database: &str) -> Result<Option<String>, S::Error> {
    Ok(database_kind(server, database)?.and_then(|kind| text(&kind, "db")))
}

/// The same for the database of a table when it was saved.
pub fn saved_parent_database(table: &TableDescription) -> Option<String> {
    text(items(table.field(DATABASE_KINDS)).first()?, "db")
}

/// The table with the rows that SQL has deleted from another one, if the server has it. `tableList` leaves it out.
pub fn deleted_rows_of<S: Server>(
    server: &mut S,
    table: &TableDescription,
) -> Result<Option<TableName>, S::Error> {
    let name = TableName::new(&table.database, &format!("{}{DELETED_ROWS_SUFFIX}", table.table));
    Ok((table.field("table_type").is_some() && name.exists(server)?).then_some(name))
}

/// The columns that a table declares.
pub fn declared_columns(description: &TableDescription) -> DeclaredColumns {
    let info = description.settings(&["primary_key", "columns", "key_columns", "sql"]);
    info.as_ref().map(DeclaredColumns::from_info).unwrap_or_default()
}

/// The row of a table in `table_config`, if the description has it.
pub fn saved_config(description: &TableDescription) -> Option<Datum> {
    description.field(CONFIG)
}

/// A description with other `shards` in its row of `table_config`.
pub fn with_shards(description: TableDescription, shards: Datum) -> TableDescription {
    match description.field(CONFIG) {
        Some(Datum::Object(config)) => description.with(CONFIG, config.with("shards".into(), shards).into()),
        _ => description,
    }
}
