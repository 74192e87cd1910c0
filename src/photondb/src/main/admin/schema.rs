//! `photondb db` and `photondb table`: list, create, rename and drop databases and tables.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use photondb_catalog::{AUTH_DATABASE, FILES_DATABASE};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, Reason, TermType};
use photondb_table::Declarations;

use crate::admin::groups::{Partitioning, move_table};
use crate::admin::orphans;
use crate::admin::status::count_documents;
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::{OutputArguments, OutputFormat, counted, write_all};
use crate::session::{Session, SessionArguments};
use crate::suggestion::with_suggestion;
use crate::transfer::table_choice::{DatabaseOption, TableArgument, TableName};

pub const DATABASE_EXAMPLES: &str = "\
Examples:
  photondb db list
  photondb db create shop
  photondb db rename shop store
  photondb db drop store --yes
      Drop a database with all tables, without a confirmation.";

pub const TABLE_EXAMPLES: &str = "\
Examples:
  photondb table create shop.people --primary-key mail
  photondb table create --db shop orders
  photondb table list --db shop -o ndjson
  photondb table info shop.people
  photondb table rename shop.orders archive.orders
      Move a table to another database. A new name without `DB.` keeps it where it is.
  photondb table orphans
      List the documents of all tables whose foreign keys refer to missing documents.
  photondb table partition shop.orders --shards 6
      Move a table of a cluster into six Raft groups, and wait for that. It stays in use.
  photondb table drop shop.people
      Drop a table after a confirmation. --yes skips it.";

/// The settings of a table that are lists of objects.
const DECLARATION_LISTS: [&str; 4] = ["columns", "checks", "unique_keys", "foreign_keys"];
/// The properties of these objects that are shown first, in this order.
const LEADING_PROPERTIES: [&str; 6] = ["name", "type", "nullable", "columns", "table", "references"];

/// The database with the system tables.
const SYSTEM_DATABASE: &str = "rethinkdb";

/// Arguments of `photondb db`.
#[derive(Debug, Args)]
pub struct DatabaseArguments {
    #[command(subcommand)]
    verb: DatabaseVerb,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum DatabaseVerb {
    /// Print the names of all databases
    List,
    /// Create a database
    Create {
        /// Its name
        name: String,
    },
    /// Give a database another name
    Rename {
        /// Its name
        name: String,
        /// Its new name
        new_name: String,
    },
    /// Permanently delete a database with all its tables
    Drop {
        /// Its name
        name: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

/// Arguments of `photondb table`.
#[derive(Debug, Args)]
pub struct TableArguments {
    #[command(subcommand)]
    verb: TableVerb,
    #[command(flatten)]
    db: DatabaseOption,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum TableVerb {
    /// Print the names of the tables of a database
    List {
        /// The database; that of --db by default, or else `test`
        database: Option<String>,
    },
    /// Create a table
    Create {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// The field that identifies a document
        #[arg(long, value_name = "FIELD", default_value = "id")]
        primary_key: String,
    },
    /// Give a table another name, or move it to another database
    Rename {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// Its new name; without `DB.`, it stays in its database
        #[arg(value_name = "[DB.]NEW_NAME")]
        new_name: TableArgument,
    },
    /// Permanently delete a table with all its documents
    Drop {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Print the number of documents, the primary key, the indexes and the columns of a table
    #[command(visible_alias = "describe")]
    Info {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
    },
    /// List the documents whose foreign keys refer to missing ones, and fail if there are any
    Orphans {
        /// The referring table; by default all tables of --db, or else of all databases
        #[arg(value_name = "[DB.]TABLE")]
        table: Option<TableArgument>,
    },
    /// Move a table of a cluster into Raft groups, one for each shard
    Partition {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        #[command(flatten)]
        partitioning: Partitioning,
        /// Return at once, while the cluster moves the table
        #[arg(long)]
        no_wait: bool,
    },
    /// Move a partitioned table back to the root group, with a copy on every server
    Unpartition {
        /// Its name; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// Return at once, while the cluster moves the table
        #[arg(long)]
        no_wait: bool,
    },
}

/// Runs `photondb db`.
pub fn run_database(arguments: &DatabaseArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.session.open()?;
        let outcome = work_on_databases(&mut session, &arguments.verb, arguments.output);
        outcome.map_err(|error| with_suggestion(&mut session, error))
    })
}

fn work_on_databases(
    session: &mut Session,
    verb: &DatabaseVerb,
    output: OutputArguments,
) -> Result<(), CommandError> {
    match verb {
        DatabaseVerb::List => output.names("name", session.databases()?),
        DatabaseVerb::Create { name } => {
            session.run(&Term::call(TermType::DbCreate, &[name.as_str().into()], &[]))?;
            output.report(&format!("Created database {name}"), &[("created", name.as_str().into())])
        }
        DatabaseVerb::Rename { name, new_name } => {
            let config = Term::call(TermType::Config, &[Term::db(name)], &[]);
            session.write(&config.update(Term::object(&[("name", new_name.as_str().into())])))?;
            let fields = [("renamed", name.as_str().into()), ("to", new_name.as_str().into())];
            output.report(&format!("Renamed database {name} to {new_name}"), &fields)
        }
        DatabaseVerb::Drop { name, confirmation } => {
            let tables = session.names(&Term::db(name).table_list())?.len();
            confirmation.ask(&format!("drop database {name} with {}", counted(tables as u64, "table")))?;
            session.run(&Term::call(TermType::DbDrop, &[name.as_str().into()], &[]))?;
            output.report(&format!("Dropped database {name}"), &[("dropped", name.as_str().into())])
        }
    }
}

/// Runs `photondb table`.
pub fn run_table(arguments: &TableArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.session.open()?;
        let outcome = work_on_tables(&mut session, arguments);
        outcome.map_err(|error| with_suggestion(&mut session, error))
    })
}

fn work_on_tables(session: &mut Session, arguments: &TableArguments) -> Result<(), CommandError> {
    let TableArguments { verb, db, output, .. } = arguments;
    match verb {
        TableVerb::List { database } => {
            let database = db.database(database.as_deref())?;
            let names = session.names(&Term::db(database).table_list())?;
            match names.is_empty() && output.format() == OutputFormat::Table {
                true => write_all(&no_tables(session, database)?),
                false => output.names("name", names),
            }
        }
        TableVerb::Create { table, primary_key } => {
            let table = db.table(table)?;
            let create = Term::db(&table.database).table_create(table.table.as_str());
            session.run(&create.option("primary_key", primary_key.as_str()))?;
            output.report(&format!("Created table {table}"), &[("created", table.to_string().into())])
        }
        TableVerb::Rename { table, new_name } => {
            let table = db.table(table)?;
            let new_name = new_name.or_in(&table.database);
            rename_table(session, &table, &new_name)?;
            let fields = [("renamed", table.to_string().into()), ("to", new_name.to_string().into())];
            output.report(&format!("Renamed table {table} to {new_name}"), &fields)
        }
        TableVerb::Drop { table, confirmation } => {
            let table = db.table(table)?;
            let info = session.run(&table.term().info());
            let contents = match info.and_then(|info| count_documents(session, &table.term(), &info)) {
                Ok(Datum::Null) => "the query of its view".to_owned(),
                Ok(count) => counted(count.as_number().unwrap_or_default() as u64, "document"),
                // Dropping needs neither permission to read, nor available groups.
                Err(error)
                    if !matches!(error.reason(), Reason::Missing(_))
                        && error.query().is_some_and(|error| {
                            matches!(error.kind, ErrorKind::Permission | ErrorKind::OpFailed)
                        }) =>
                {
                    "all its documents".to_owned()
                }
                Err(error) => return Err(error),
            };
            confirmation.ask(&format!("drop table {table} with {contents}"))?;
            session.run(&Term::db(&table.database).table_drop(table.table.as_str()))?;
            output.report(&format!("Dropped table {table}"), &[("dropped", table.to_string().into())])
        }
        TableVerb::Partition { table, partitioning, no_wait } => {
            move_table(session, &db.table(table)?, Some(partitioning), *no_wait, *output)
        }
        TableVerb::Unpartition { table, no_wait } => {
            move_table(session, &db.table(table)?, None, *no_wait, *output)
        }
        TableVerb::Orphans { table: Some(table) } => orphans::report(session, &[db.table(table)?], *output),
        TableVerb::Orphans { table: None } => {
            let tables = all_tables(session, db)?;
            orphans::report(session, &tables, *output)
        }
        TableVerb::Info { table } => print_info(session, &db.table(table)?, *output),
    }
}

/// Changes the name and the database of a table.
pub fn rename_table(session: &mut Session, old: &TableName, new: &TableName) -> Result<(), CommandError> {
    let names = Term::object(&[("db", new.database.as_str().into()), ("name", new.table.as_str().into())]);
    session.write(&Term::call(TermType::Config, &[old.term()], &[]).update(names)).map(drop)
}

/// The tables of the chosen database, or else of all.
fn all_tables(session: &mut Session, db: &DatabaseOption) -> Result<Vec<TableName>, CommandError> {
    let databases = if db.is_given() { vec![db.database(None)?.to_owned()] } else { session.databases()? };
    let mut tables = Vec::new();
    for database in databases
        .iter()
        .filter(|name| ![SYSTEM_DATABASE, AUTH_DATABASE, FILES_DATABASE].contains(&name.as_str()))
    {
        let names = session.names(&Term::db(database).table_list())?;
        tables.extend(names.into_iter().map(|table| TableName { database: database.clone(), table }));
    }
    Ok(tables)
}

/// The text for a database without tables. It names the other databases, because `test` may only have
/// been searched by default.
fn no_tables(session: &mut Session, database: &str) -> Result<String, CommandError> {
    let is_other = |name: &String| name != database && name != SYSTEM_DATABASE;
    let others: Vec<String> = session.databases()?.into_iter().filter(is_other).collect();
    let hint = match others.first() {
        Some(first) => format!(" Others: {}; see `photondb table list {first}`.", others.join(", ")),
        None => String::new(),
    };
    Ok(format!("Database {database} has no tables.{hint}\n"))
}

/// Prints the description of a table.
pub fn print_info(
    session: &mut Session,
    name: &TableName,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let table = name.term();
    let info = session.run(&table.info())?;
    let documents = count_documents(session, &table, &info)?;
    let indexes = session.run(&table.index_status())?;
    let indexes = indexes.as_array().into_iter().flatten().map(|index| {
        let mut text = index.get("index").map(|name| crate::output::plain_text(&name)).unwrap_or_default();
        if index.get("ready") != Some(Datum::Bool(true)) {
            text.push_str(" (being built)");
        }
        Datum::string(text)
    });
    let mut fields = vec![
        ("table", name.to_string().into()),
        ("documents", documents),
        ("primary_key", info.get("primary_key").unwrap_or(Datum::Null)),
        ("indexes", Datum::array(indexes)),
    ];
    fields.extend(info.get("ttl").map(|time_to_live| ("ttl", time_to_live)));
    fields.extend(info.get("long_keys").map(|long_keys| ("long_keys", long_keys)));
    fields.extend(Declarations::SETTINGS.into_iter().filter_map(|name| Some((name, info.get(name)?))));
    if output.format() != OutputFormat::Table {
        return output.record(fields);
    }

    // For a reader, each list of declarations gets a table of its own. `sql` only restates them in an inner form.
    fields.retain(|(name, _)| *name != "sql");
    let lists: Vec<_> = fields.extract_if(.., |(name, _)| DECLARATION_LISTS.contains(name)).collect();
    output.record(fields)?;
    lists.iter().try_for_each(|(name, list)| print_declarations(name, list, output))
}

fn print_declarations(name: &str, list: &Datum, output: OutputArguments) -> Result<(), CommandError> {
    let items: Vec<Datum> = list.as_array().into_iter().flatten().collect();
    let fields = items.iter().filter_map(Datum::as_object).flat_map(|item| item.iter());
    let present: BTreeSet<String> = fields.map(|(property, _)| property.to_string()).collect();

    let mut properties: Vec<&str> = present.iter().map(String::as_str).collect();
    let position = |property: &&str| LEADING_PROPERTIES.iter().position(|leading| leading == property);
    properties.sort_by_key(|property| position(property).unwrap_or(usize::MAX));

    write_all(&format!("\n{name}\n"))?;
    output.list(&properties, items)
}
