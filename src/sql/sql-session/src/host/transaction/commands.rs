//! `LOCK TABLE`, `SET CONSTRAINTS`, `LISTEN`, `UNLISTEN` and `NOTIFY`.

use std::sync::Arc;

use photondb_catalog::Permission;
use photondb_sql_plan::{Command, Schema, Syntax, TableLockMode, TableName};
use photondb_sql_value::{Error, Result, SqlState};

use super::progress::Progress;
use crate::errors::{denied_to_restricted, registration_lost, require_worker, too_many};
use crate::host::execution::Runner;
use crate::host::locks::{Lock, ValidatedWriter};
use crate::host::names::Sampling;
use crate::host::registration::ChannelAction;
use crate::host::{NOTIFICATIONS_BYTES_MAX, Served};
use crate::reply::Notification;
use crate::request::Response;
use crate::statement::Statement;

impl Progress {
    pub(super) fn run_command(&mut self, runner: Runner<'_>, statement: &Statement) -> Result<Served> {
        require_worker()?;
        let Syntax::Command(command) = statement.syntax() else {
            return Err(Error::internal("this is no command"));
        };
        let locks = || runner.locks.ok_or_else(|| denied_to_restricted("locks or notifications"));
        let tag = match command {
            Command::SetConstraints(names, is_deferred) => {
                self.set_constraints(runner, names, *is_deferred).map(|()| "SET CONSTRAINTS")
            }
            Command::Lock(tables, mode, never_waits) => {
                locks()?;
                tables
                    .iter()
                    .try_for_each(|table| lock_table(runner, None, table, *mode, *never_waits))
                    .map(|()| "LOCK TABLE")
            }
            Command::Listen(channel) => {
                Notification::checked(0, channel, "")?;
                locks()?.registered.as_ref().ok_or_else(registration_lost)?.check_room_for_channel()?;
                self.add_action(ChannelAction::Listen(channel.clone())).map(|()| "LISTEN")
            }
            Command::Unlisten(channel) => {
                self.add_action(ChannelAction::Unlisten(channel.clone())).map(|()| "UNLISTEN")
            }
            Command::Notify(channel, payload) => {
                locks()?;
                let notification = Notification::checked(runner.facts.process_id, channel, payload)?;
                self.add_action(ChannelAction::Notify(notification)).map(|()| "NOTIFY")
            }
            _ => Err(Error::internal("this command is not for a host")),
        };
        Ok((Response { text: tag?.to_owned(), ..Response::default() }, None))
    }

    pub(super) fn add_action(&mut self, action: ChannelAction) -> Result<()> {
        let own_bytes = match &action {
            ChannelAction::Notify(notification) => notification.size_bytes(),
            ChannelAction::Listen(_) | ChannelAction::Unlisten(_) => size_of::<Notification>() * 2,
        };
        let bytes = own_bytes + self.actions.last().map_or(0, |(_, bytes)| *bytes);
        if bytes > NOTIFICATIONS_BYTES_MAX {
            return Err(too_many("MiB of notifications in a transaction", NOTIFICATIONS_BYTES_MAX >> 20));
        }
        self.actions.push((action, bytes));
        Ok(())
    }

    fn set_constraints(&mut self, runner: Runner<'_>, names: &[TableName], is_deferred: bool) -> Result<()> {
        names.iter().try_for_each(|name| check_deferrable(runner, name, is_deferred))?;
        let deferrals = Arc::make_mut(&mut self.overlay_mut().deferrals);
        if names.is_empty() {
            deferrals.all = Some(is_deferred);
            deferrals.named.clear();
        }
        deferrals.named.extend(names.iter().map(|name| (name.name.as_str().into(), is_deferred)));
        if is_deferred {
            return Ok(());
        }
        self.check_skipped(runner, false)
    }
}

fn check_deferrable(runner: Runner<'_>, name: &TableName, is_deferred: bool) -> Result<()> {
    let names = runner.names();
    let databases: Vec<_> = match &name.schema {
        Some(schema) => vec![names.database_of(schema)],
        None => names.search_path().collect(),
    };
    let databases = databases.into_iter().filter_map(|database| names.state.database(database).ok());
    let tables = databases
        .flat_map(|database| names.state.tables_of(database.id))
        .filter(|table| names.is_visible(table));
    let mut is_known = false;
    for table in tables.map(|table| names.descriptions.declared(&names.state, table)) {
        if table.foreign_keys.iter().any(|key| key.name == name.name && key.is_deferred.is_some()) {
            return Ok(());
        }
        let others = table
            .foreign_keys
            .iter()
            .map(|key| &key.name)
            .chain(table.checks.iter().map(|check| &check.name));
        is_known |=
            others.chain(table.indexes.iter().map(|index| &index.name)).any(|known| *known == name.name);
    }
    match (is_known, is_deferred) {
        (true, false) => Ok(()),
        (true, true) => {
            Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("constraint \"{name}\" is not deferrable")))
        }
        (false, _) => {
            Err(Error::new(SqlState::UNDEFINED_OBJECT, format!("constraint \"{name}\" does not exist")))
        }
    }
}

/// A function of a writer without locks passes its `fork`, whose commit then takes the lock.
pub(in crate::host) fn lock_table(
    runner: Runner<'_>,
    fork: Option<&photondb_table::Transaction>,
    name: &TableName,
    mode: TableLockMode,
    never_waits: bool,
) -> Result<()> {
    let names = runner.names();
    let lookup = names.lookup(Sampling::QUERIES);
    lookup.table(name.schema.as_deref(), &name.name)?.ok_or_else(|| {
        Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"))
    })?;
    // System tables need no locks.
    for table in lookup.used.take().into_iter().map(|used| used.stored) {
        let reads = mode == TableLockMode::AccessShare && names.may(Permission::Read, &table);
        if !reads && !names.may(Permission::Write, &table) && !names.may(Permission::Config, &table) {
            return Err(Error::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied for table {}", table.name),
            ));
        }
        let lock = Lock::explicit(table.id, mode);
        if let Some(locks) = runner.locks
            && mode == TableLockMode::AccessExclusive
        {
            locks.held().announce_seal();
        }
        let validated = || ValidatedWriter::new(runner.host, runner.caller);
        let is_granted = match (runner.locks, fork) {
            (Some(locks), _) if never_waits => locks.held().try_take(lock),
            (Some(locks), _) => locks.take(lock).map(|()| true)?,
            (None, Some(fork)) if never_waits => validated().try_want(fork, &[lock])?,
            (None, Some(fork)) => validated().want(fork, [lock]).map(|()| true)?,
            (None, None) => return Err(denied_to_restricted("locks")),
        };
        if !is_granted {
            return Err(Error::new(
                SqlState::LOCK_NOT_AVAILABLE,
                format!("could not obtain lock on relation \"{name}\""),
            ));
        }
    }
    Ok(())
}
