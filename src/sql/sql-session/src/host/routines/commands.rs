//! The statements other than queries and writes that a stored function can run.

use photondb_sql_plan::procedural::{Block, Query};
use photondb_sql_plan::{Command, Syntax, TableLockMode, TableName, ast};
use photondb_sql_tables::access_error;
use photondb_sql_value::{Error, Result};

use crate::host::definition::Definer;
use crate::host::execution::{Resources, Runner};
use crate::host::transaction::lock_table;
use crate::statement::Statement;

pub(super) enum NestedCommand<'a> {
    Notify {
        channel: &'a str,
        payload: &'a str,
    },
    /// Without values, it resets the setting.
    Set {
        name: &'a str,
        values: &'a [String],
        is_local: bool,
    },
    Lock {
        tables: &'a [TableName],
        mode: TableLockMode,
        never_waits: bool,
    },
    Truncate(&'a ast::Truncate),
    /// It has no effect here, as `ANALYZE`.
    Ignored,
}

impl<'a> NestedCommand<'a> {
    /// Refuses any other statement.
    pub(super) fn of(statement: &'a Statement) -> Result<Self> {
        Ok(match statement.syntax() {
            Syntax::Command(Command::Notify(channel, payload)) => Self::Notify { channel, payload },
            Syntax::Command(Command::Set { name, values, is_local }) => {
                Self::Set { name, values, is_local: *is_local }
            }
            Syntax::Command(Command::Reset(Some(name))) => Self::Set { name, values: &[], is_local: false },
            Syntax::Command(Command::Lock(tables, mode, never_waits)) => {
                Self::Lock { tables, mode: *mode, never_waits: *never_waits }
            }
            Syntax::Command(Command::Ignored(_)) => Self::Ignored,
            Syntax::Definition(tree) if let ast::Statement::Truncate(truncate) = &**tree => {
                Self::Truncate(truncate)
            }
            _ => {
                return Err(Error::unsupported(format!("\"{:.40}\" in a stored function", statement.text()))
                    .with_hint(
                        "Stored functions read and write rows. Run other statements directly, or with DO.",
                    ));
            }
        })
    }
}

/// Fails if a body has a statement that no call could run. Otherwise a trigger would fail the writes of its table later.
pub(super) fn check_commands(body: &Block) -> Result<()> {
    let check = |query: &Query| {
        let statements = Statement::parse_tree(&query.text).map_err(Error::without_position)?;
        let mut commands =
            statements.iter().filter(|statement| !matches!(statement.syntax(), Syntax::Data(_)));
        commands.try_for_each(|command| NestedCommand::of(command).map(drop))
    };
    let mut written = Vec::new();
    body.visit(&mut |instruction| written.extend(instruction.statement().filter(|query| !query.is_data)));
    written.into_iter().try_for_each(check)
}

pub(super) fn lock(
    runner: Runner<'_>,
    resources: &Resources,
    tables: &[TableName],
    mode: TableLockMode,
    never_waits: bool,
) -> Result<()> {
    resources.environment.check_nested_write("LOCK TABLE")?;
    resources.environment.changes.lock().has_nested_locks = true;
    let fork = resources.handle.fork();
    tables.iter().try_for_each(|table| lock_table(runner, fork, table, mode, never_waits))
}

/// Deletes the rows within the transaction of the calling statement, whatever their number.
pub(super) fn truncate(runner: Runner<'_>, resources: &Resources, truncate: &ast::Truncate) -> Result<()> {
    let Resources { environment, handle, .. } = resources;
    environment.check_nested_write("TRUNCATE TABLE")?;
    environment.changes.lock().has_nested_locks = true;
    let fork = handle.fork().ok_or_else(|| Error::internal("a function writes without a transaction"))?;

    let definer = Definer::new(runner, None);
    let _nested = fork.nest_statement();
    photondb_sql_schema::truncate_on_fork(&definer, truncate, fork, &|tables| {
        handle.truncate(tables).map_err(access_error)
    })?;
    handle.finish_nested().map_err(access_error)?;
    definer.into_notices().into_iter().for_each(|notice| environment.add_notice(notice));
    Ok(())
}
