//! Running the statements that define objects.

mod alter_table;
mod enums;
mod function_types;
mod functions;
mod grants;
mod indexes;
mod objects;
mod options;
mod owners;
mod schemas;
mod sequences;
mod tables;
mod triggers;
mod views;

use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_base::TableId;
use photondb_catalog::Table;
use photondb_datum::Datum;
use photondb_sql_plan::ast::{self, ObjectType, Statement};
use photondb_sql_plan::{ObjectStatement, RoutineStatement, TableName, identifier, table_name};
use photondb_sql_value::{Error, Reason, Result, SqlState};

pub use self::options::table_options;
use self::schemas::Container;
pub use self::views::check_complete;
use crate::change::Change;
use crate::errors::conflict;
use crate::host::Host;
use crate::lookup::{RelationKind, TEMPORARY_SCHEMA, skippable};
use crate::notes::Notes;

/// How often a statement is tried while others change the same tables.
const ATTEMPTS_MAX: usize = 10;
/// The pauses between these attempts. They are lengthened at random, so that rivals do not meet again.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(3))
    .with_jitter()
    .with_max_times(ATTEMPTS_MAX - 1);

/// The extensions that can be named, with a notice for those that are not built in completely.
const EXTENSIONS: [(&str, Option<&str>); 7] = [
    ("plpgsql", None),
    ("vector", None),
    (
        "uuid-ossp",
        Some("uuid_generate_v4() is built in; the other functions of \"uuid-ossp\" are not supported"),
    ),
    (
        "pgcrypto",
        Some(
            "gen_random_uuid() and hmac() are built in; the other functions of \"pgcrypto\" are not supported",
        ),
    ),
    ("pg_trgm", Some("the indexes of \"pg_trgm\" stay empty, and its functions are not supported")),
    ("btree_gin", Some("the indexes of \"btree_gin\" stay empty")),
    ("btree_gist", Some("the indexes of \"btree_gist\" stay empty")),
];

/// Runs `TRUNCATE` for a function, on the fork of its statement. `delete` deletes all rows of some tables there.
pub fn truncate_on_fork(
    host: &dyn Host,
    truncate: &photondb_sql_plan::ast::Truncate,
    fork: &photondb_table::Transaction,
    delete: &dyn Fn(&[photondb_base::TableId]) -> Result<()>,
) -> Result<()> {
    tables::truncate_on_fork(&Change::new(host, &host.state()), truncate, fork, delete)
}

/// Runs `CREATE`, `ALTER`, `DROP`, `TRUNCATE`, `COMMENT`, `GRANT` or `REVOKE`, and returns its command tag. The caller
/// waits until the position of the catalog is durable.
pub fn define(host: &dyn Host, statement: &Statement) -> Result<String> {
    with_retries(host, |mut change| match statement {
        Statement::CreateTable(create) if create.query.is_some() => tables::create_from_query(change, create),
        Statement::CreateView(create) if create.materialized => views::create_materialized(change, create),
        Statement::Truncate(truncate) => {
            tables::truncate(change, truncate).map(|()| "TRUNCATE TABLE".to_owned())
        }
        _ => {
            let tag = plan(&mut change, statement)?;
            change.commit().map(|_| tag).map_err(|error| alter_table::explain_violation(statement, error))
        }
    })
}

/// The same for the statements that have their own syntax trees.
pub fn define_object(host: &dyn Host, statement: &ObjectStatement) -> Result<String> {
    with_retries(host, |change| objects::run(change, statement)).map(|()| objects::tag(statement))
}

/// The same for the statements about stored functions and triggers.
pub fn define_routine(host: &dyn Host, statement: &RoutineStatement) -> Result<String> {
    with_retries(host, |mut change| {
        match statement {
            RoutineStatement::CreateFunction(function) => functions::create(&mut change, function),
            RoutineStatement::DropFunctions { functions, if_exists, cascades } => {
                functions::drop(&mut change, functions, *if_exists, *cascades)
            }
            RoutineStatement::ChangeFunction(function, edit) => functions::alter(&mut change, function, edit),
            RoutineStatement::Grant { functions, schemas, users, is_granted } => {
                functions::grant(&mut change, functions, schemas, users, *is_granted)
            }
            RoutineStatement::CreateTrigger { table, function, trigger, replaces } => {
                triggers::create(&mut change, table, function, trigger, *replaces)
            }
            RoutineStatement::ChangeTrigger(table, name, edit) => {
                triggers::alter(&mut change, table, name, edit)
            }
        }?;
        change.commit().map(|_| statement.tag().to_owned())
    })
}

/// Runs `REFRESH MATERIALIZED VIEW`.
pub fn refresh(host: &dyn Host, name: &TableName) -> Result<()> {
    with_retries(host, |change| views::refresh(change, name))
}

/// Replaces a table by a copy that also has some `loaded` documents. Until the open transaction commits, no other session
/// sees that copy, so further rows need no fork. The caller checks the permissions.
pub fn replace_for_load(host: &dyn Host, table: TableId, loaded: &Arc<[Datum]>) -> Result<()> {
    with_retries(host, |mut change| {
        let table = change.state.table_by_id(table).ok_or_else(conflict)?;
        let draft = change.adapt(table);
        draft.rewrite(None);
        draft.loaded = Arc::clone(loaded);
        change.commit().map(drop)
    })
}

/// Drops the temporary tables of the session that have `ON COMMIT DROP`.
pub fn drop_committed_tables(host: &dyn Host) -> Result<()> {
    drop_temporary_tables(host, |table| Notes::read(table).drops_on_commit)
}

/// Runs `DISCARD TEMP` within a transaction. The schema stays.
pub fn discard_temporary_tables(host: &dyn Host) -> Result<()> {
    drop_temporary_tables(host, |_| true)
}

fn drop_temporary_tables(host: &dyn Host, is_chosen: fn(&Table) -> bool) -> Result<()> {
    with_retries(host, |mut change| {
        let tables = change.state.tables_of(change.lookup().schema(TEMPORARY_SCHEMA)?.id);
        change.drop_tables(tables.filter(|table| is_chosen(table)).cloned().collect(), true)?;
        change.commit().map(drop)
    })
}

fn with_retries<T>(host: &dyn Host, attempt: impl Fn(Change<'_>) -> Result<T>) -> Result<T> {
    // Errors would reveal which tables exist.
    if host.catalog().state().is_restricted(host.principal()) {
        return Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied: a restricted user cannot define objects",
        ));
    }
    let mut pauses = PAUSES.build();
    let mut is_repeated = false;
    loop {
        let state = host.state();
        let mut change = Change::new(host, &state);
        change.prefers_copies = is_repeated;
        match attempt(change) {
            Err(error) if is_overtaken(&error) => std::thread::sleep(pauses.next().ok_or(error)?),
            result => return result,
        }
        is_repeated = true;
        host.environment().check_cancelled()?;
        if let Some(work) = host.open_work() {
            work.undo_statement()?;
        }
    }
}

/// Adds the effects of a statement to a change, and returns its tag.
fn plan(change: &mut Change<'_>, statement: &Statement) -> Result<String> {
    options::check_expected_type(change.lookup(), statement)?;
    let (result, tag) = match statement {
        Statement::CreateTable(create) => (tables::create(change, create), "CREATE TABLE"),
        Statement::AlterTable(alter) if sequences::restart_column(change.lookup(), alter)? => {
            (Ok(()), "ALTER TABLE")
        }
        Statement::AlterTable(alter) => (alter_table::alter(change, alter), "ALTER TABLE"),

        Statement::CreateIndex(create) => (indexes::create(change, create), "CREATE INDEX"),
        Statement::AlterIndex { name, operation: ast::AlterIndexOperation::RenameIndex { index_name } } => {
            (indexes::rename(change, &table_name(name)?, &plain_name(index_name)?), "ALTER INDEX")
        }
        Statement::CreateView(create) => (views::create(change, create), "CREATE VIEW"),

        Statement::Drop {
            object_type, if_exists, names, cascade, purge: false, temporary: false, ..
        } => {
            return drop_objects(change, *object_type, names, *if_exists, *cascade)
                .map(|()| format!("DROP {object_type}"));
        }
        Statement::Comment { object_type, object_name, comment, if_exists: false } => {
            (tables::comment(change, *object_type, object_name, comment.clone()), "COMMENT")
        }
        Statement::Grant(grant) => (grants::grant(change, grant), "GRANT"),
        Statement::Revoke(revoke) => (grants::revoke(change, revoke), "REVOKE"),
        Statement::CreateExtension(create) => {
            (create_extension(change.host, &identifier(&create.name)), "CREATE EXTENSION")
        }

        other => {
            return Err(Error::unsupported(
                other.to_string().split(' ').take(2).collect::<Vec<_>>().join(" "),
            ));
        }
    };
    result.map(|()| tag.to_owned())
}

/// Accepts the extensions whose most used parts are built in.
fn create_extension(host: &dyn Host, name: &str) -> Result<()> {
    let Some((_, notice)) = EXTENSIONS.iter().find(|(known, _)| *known == name) else {
        return Err(Error::unsupported(format!("the extension \"{name}\"")));
    };
    if let Some(notice) = notice {
        host.notice((*notice).to_owned());
    }
    Ok(())
}

fn drop_objects(
    change: &mut Change<'_>,
    kind: ObjectType,
    names: &[ast::ObjectName],
    if_exists: bool,
    cascades: bool,
) -> Result<()> {
    let kind = match kind {
        ObjectType::Table => RelationKind::Table,
        ObjectType::View => RelationKind::View,
        ObjectType::MaterializedView => RelationKind::MaterializedView,
        ObjectType::Index => {
            return names
                .iter()
                .try_for_each(|name| indexes::drop(change, &table_name(name)?, if_exists, cascades));
        }
        ObjectType::Schema => return Container::Schema.drop(change, names, if_exists, cascades),
        ObjectType::Database => return Container::Database.drop(change, names, if_exists, cascades),
        ObjectType::Sequence => return sequences::drop(change, names, if_exists, cascades),
        ObjectType::Type => RelationKind::Type,
        other => return Err(Error::unsupported(format!("DROP {other}"))),
    };
    let mut tables = Vec::new();
    for name in names {
        let (lookup, name) = (change.lookup(), table_name(name)?);
        let found =
            if kind == RelationKind::Type { lookup.enum_type(&name) } else { lookup.relation(&name, kind) };
        tables.extend(skippable(change.host, if_exists, found)?);
    }
    change.drop_tables(tables, cascades)
}

/// A name that must not have a schema.
fn plain_name(name: &ast::ObjectName) -> Result<String> {
    unqualified(&table_name(name)?).map(str::to_owned)
}

fn unqualified(name: &TableName) -> Result<&str> {
    match name.schema {
        None => Ok(&name.name),
        Some(_) => Err(Error::new(SqlState::SYNTAX_ERROR, format!("the name {name} must not be qualified"))),
    }
}

/// Accepts the parameters that only tune PostgreSQL's storage.
fn check_storage_parameter(parameter: &impl std::fmt::Display) -> Result<()> {
    const IGNORED: [&str; 6] =
        ["fillfactor", "autovacuum_", "toast", "parallel_workers", "deduplicate_items", "oids = false"];
    let text = parameter.to_string().to_ascii_lowercase();
    if IGNORED.iter().any(|start| text.starts_with(start)) {
        Ok(())
    } else {
        Err(Error::unsupported(format!("the parameter {text}")))
    }
}

fn check_storage_parameters(options: &ast::CreateTableOptions) -> Result<()> {
    match options {
        ast::CreateTableOptions::None => Ok(()),
        ast::CreateTableOptions::With(options) => options.iter().try_for_each(check_storage_parameter),
        other => Err(Error::unsupported(other)),
    }
}

/// Whether a definition has failed because of a concurrent one.
fn is_overtaken(error: &Error) -> bool {
    error.state() == SqlState::SERIALIZATION_FAILURE || matches!(error.reason(), Reason::Dropped(_))
}
