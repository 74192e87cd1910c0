//! The transaction as its client sees it: from `BEGIN`, or else from the first statement to the next sync.
//!
//! The transaction at a host only begins with the first statement that needs one.

use std::sync::Arc;

use photondb_exec::Marker;
use photondb_reql::Reason;
use photondb_server::handles::Handle;
use photondb_sql_value::{Error, Result, SqlState};

use super::SqlSession;
use super::functions::{Functions, functions_bytes};
use super::requests::Rest;
use super::temporary::TemporaryTables;
use crate::errors::{too_many, transaction_lost};
use crate::reply::Notice;
use crate::request::{Request, Response, TransactionPart, Work};
use crate::settings::Settings;
use crate::wire::settings_bytes;

/// Maximum number of savepoints that have not been released.
const SAVEPOINTS_MAX: usize = 100_000;
/// Maximum size of their names, settings and temporary functions, in bytes.
const SAVEPOINTS_BYTES_MAX: usize = 8 << 20;

/// Whether a session is within `BEGIN`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    /// It is not.
    Idle,
    /// It is.
    Open,
    /// It is, and refuses statements until a rollback.
    Failed,
}

pub(super) struct Block {
    pub(super) is_explicit: bool,
    /// Whether it ends with [`SqlSession::commit_once`], so that nothing of it may be committed before.
    pub(super) is_keyed: bool,
    is_failed: bool,
    /// Whether a query or a write has run, after which the isolation level is fixed.
    pub(super) has_run: bool,
    /// Whether a part of its work is stored already.
    has_committed_early: bool,
    settings_before: Settings,
    functions_before: Functions,
    /// The settings without those of `SET LOCAL`.
    lasting_settings: Settings,
    savepoints: Vec<Savepoint>,
    hosted: Option<Hosted>,
}

struct Savepoint {
    name: String,
    settings: Settings,
    functions: Functions,
    lasting_settings: Settings,
    /// Whether the transaction at the host had begun before.
    is_hosted: bool,
    /// The size of this savepoint and the earlier ones.
    total_bytes: usize,
}

/// The transaction at a host.
struct Hosted {
    handle: Handle,
    has_begun: bool,
    /// Whether it is unknown which statements the host has run.
    is_lost: bool,
    markers_before: usize,
    /// The markers that the host has not confirmed.
    markers: Vec<Marker>,
}

impl Block {
    pub(super) fn depth(&self) -> usize {
        self.savepoints.len()
    }

    pub(super) fn is_hosted(&self) -> bool {
        self.hosted.is_some()
    }

    fn may_hold_failed_work(&self) -> bool {
        self.is_failed && self.hosted.as_ref().is_some_and(|hosted| !hosted.markers.is_empty())
    }

    fn mark(&mut self, marker: Marker) -> Result<()> {
        let Some(hosted) = &mut self.hosted else { return Ok(()) };
        if hosted.markers.len() >= 2 * SAVEPOINTS_MAX {
            return Err(too_many("savepoints between two statements", SAVEPOINTS_MAX));
        }
        hosted.markers.push(marker);
        Ok(())
    }

    fn position(&self, name: &str) -> Result<usize> {
        let missing = || {
            Error::new(
                SqlState::INVALID_SAVEPOINT_SPECIFICATION,
                format!("savepoint \"{name}\" does not exist"),
            )
        };
        self.savepoints.iter().rposition(|savepoint| savepoint.name == name).ok_or_else(missing)
    }
}

impl SqlSession {
    /// Whether the session is within `BEGIN`.
    pub fn status(&self) -> TransactionStatus {
        match &self.block {
            Some(block) if block.is_failed => TransactionStatus::Failed,
            Some(block) if block.is_explicit => TransactionStatus::Open,
            _ => TransactionStatus::Idle,
        }
    }

    /// Commits the statements outside of `BEGIN`. It must follow each group of statements, after their rows were fetched.
    pub async fn sync(&mut self) -> Result<()> {
        let committed = self.commit_implicit().await;
        // After a failure, the next request tries again.
        drop(self.drop_committed_tables().await);
        self.drop_unused_registration().await;
        self.cancellation.end_statement();
        if self.block.as_ref().is_some_and(Block::may_hold_failed_work) {
            self.apply_markers().await;
            self.cancellation.end_statement();
        }
        self.round += 1;
        committed
    }

    /// Aborts the transaction, after an error that the protocol has found.
    pub fn fail(&mut self) {
        match &mut self.block {
            Some(block) if block.is_explicit => {
                let has_failed_before = std::mem::replace(&mut block.is_failed, true);
                match block.depth().checked_sub(1) {
                    None => block.hosted = None,
                    // Only a rollback can follow, so others need not wait for the locks after the last savepoint.
                    Some(last) if !has_failed_before => drop(block.mark(Marker::RollBackTo(last))),
                    Some(_) => {}
                }
            }
            _ => self.end_block(false),
        }
    }

    /// Adds to an error that it has not undone all of its transaction.
    pub(super) fn mention_early_commit(&self, error: Error) -> Error {
        const STAYS: &str = "An earlier part of this transaction has been committed, and stays.";
        if !self.block.as_ref().is_some_and(|block| block.has_committed_early) {
            return error;
        }
        let detail = error.detail().map_or_else(|| STAYS.to_owned(), |detail| format!("{detail} {STAYS}"));
        error.with_detail(detail)
    }

    pub(super) fn check_not_failed(&self) -> Result<()> {
        if self.status() != TransactionStatus::Failed {
            return Ok(());
        }
        let message = "current transaction is aborted, commands ignored until end of transaction block";
        Err(Error::new(SqlState::IN_FAILED_SQL_TRANSACTION, message))
    }

    /// The current block. Begins an implicit one if there is none.
    pub(super) fn block(&mut self) -> &mut Block {
        let facts = &mut self.environment.facts;
        self.block.get_or_insert_with(|| {
            facts.transaction_time_us = facts.statement_time_us;
            Block {
                is_explicit: false,
                is_keyed: false,
                is_failed: false,
                has_run: false,
                has_committed_early: false,
                settings_before: facts.settings.clone(),
                functions_before: self.functions.clone(),
                lasting_settings: facts.settings.clone(),
                savepoints: Vec::new(),
                hosted: None,
            }
        })
    }

    /// The block of a command that needs `BEGIN`.
    pub(super) fn explicit_block(&mut self, command: &str) -> Result<&mut Block> {
        let missing = || {
            Error::new(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                format!("{command} can only be used in transaction blocks"),
            )
        };
        self.block.as_mut().filter(|block| block.is_explicit).ok_or_else(missing)
    }

    pub(super) fn end_block(&mut self, is_committed: bool) {
        let Some(block) = self.block.take() else { return };
        let settings = &mut self.environment.facts.settings;
        *settings = if is_committed { block.lasting_settings } else { block.settings_before };
        settings.end_transaction();
        if !is_committed {
            self.functions = block.functions_before;
        }
        self.temporary.iter_mut().for_each(TemporaryTables::end_transaction);
        self.cursors.retain(|_, cursor| cursor.depth.take().is_none() || is_committed && cursor.is_held);
    }

    pub(super) async fn commit_implicit(&mut self) -> Result<()> {
        if self.status() == TransactionStatus::Idle { self.commit().await } else { Ok(()) }
    }

    /// Ends the block, whether or not its changes can be stored.
    pub(super) async fn commit(&mut self) -> Result<()> {
        if let Some(block) = self.block.as_mut().filter(|block| block.is_keyed) {
            // Its answer is not complete yet.
            block.is_explicit = false;
            return Ok(());
        }
        self.commit_by(Work::Commit).await
    }

    pub(super) async fn commit_by(&mut self, work: Work) -> Result<()> {
        let committed = self.commit_hosted(work).await.map_err(|error| self.mention_early_commit(error));
        self.end_block(committed.is_ok());
        committed
    }

    async fn commit_hosted(&mut self, work: Work) -> Result<()> {
        if !self.block.as_ref().is_some_and(Block::is_hosted) {
            return Ok(());
        }
        let committed = Box::pin(self.send(work)).await;
        let block = self.block();
        if let Some(hosted) = block.hosted.take().filter(|_| committed.is_ok()) {
            hosted.handle.forget();
        }
        committed.map(drop)
    }

    /// Commits the work so far, before a statement that cannot be a part of a transaction. The block goes on.
    pub(super) async fn commit_early(&mut self, reason: &str) -> Result<()> {
        if self.block().is_hosted()
            && let Err(error) = Box::pin(self.send(Work::Commit)).await
        {
            let block = self.block();
            block.hosted = None;
            // The work before them is gone.
            block.savepoints.retain(|savepoint| !savepoint.is_hosted);
            return Err(error);
        }

        let block = self.block();
        block.savepoints.iter_mut().for_each(|savepoint| savepoint.is_hosted = false);
        block.has_committed_early |= block.is_hosted();
        if block.hosted.take().is_some() || block.is_explicit {
            self.notify(Notice::plain(format!("{reason}, so the transaction has been committed up to here")));
        }
        Ok(())
    }

    /// Lets the host release the locks that a return to a savepoint has freed. After a failure, the next request does.
    pub(super) async fn apply_markers(&mut self) {
        if self.block().hosted.as_ref().is_some_and(|hosted| hosted.has_begun) {
            drop(Box::pin(self.send(Work::ApplyMarkers)).await);
        }
    }

    /// Makes the next request begin a transaction at the leader, unless there is one.
    pub(super) fn host_block(&mut self) {
        if !self.block().is_hosted() {
            let mut handle = self.handles.create();
            handle.keep_lease();
            let block = self.block();
            let markers = vec![Marker::Save; block.depth()];
            block.hosted =
                Some(Hosted { handle, has_begun: false, is_lost: false, markers_before: 0, markers });
        }
    }

    /// Has a host do some work, within the transaction if that has begun there.
    pub(super) async fn send(&mut self, work: Work) -> Result<(Response, Option<Rest>)> {
        self.send_in_block(work).await.inspect_err(|error| self.forget_lost_tables(error))
    }

    pub(super) fn forget_lost_tables(&mut self, error: &Error) {
        if error.reason() == Reason::TemporaryTablesLost {
            self.discard_temporary_tables();
        }
    }

    async fn send_in_block(&mut self, work: Work) -> Result<(Response, Option<Rest>)> {
        self.drop_committed_tables().await?;
        let hosted = self.block.as_ref().and_then(|block| block.hosted.as_ref());
        if hosted.is_some_and(|hosted| hosted.is_lost) {
            return Err(transaction_lost());
        }
        let transaction = hosted.map(|hosted| TransactionPart {
            id: hosted.handle.id(),
            begins: !hosted.has_begun,
            markers_before: hosted.markers_before,
            markers: hosted.markers.clone(),
        });
        let mut facts = self.environment.facts.clone();
        if work
            .statement()
            .is_some_and(|statement| statement.effects().reads_sequences || statement.effects().calls_routine)
        {
            facts.sequence_values.clone_from(&self.sequence_values);
        }
        if work.statement().is_some_and(|statement| statement.effects().reads_cursors) {
            let lines: Vec<_> =
                self.cursors.iter().map(|(name, cursor)| format!("{} {name}", cursor.is_held)).collect();
            facts.settings.set(crate::request::CURSORS_SETTING, Some(&lines.join("\n")))?;
        }
        let request = Request { facts, work, transaction, registration: self.registration_id() };
        let result = self.dispatch(request).await;
        let hosted = self.block.as_mut().and_then(|block| block.hosted.as_mut());
        match (hosted, &result) {
            (None, _) => {}
            (Some(hosted), Ok(_)) => {
                hosted.has_begun = true;
                hosted.markers_before += std::mem::take(&mut hosted.markers).len();
            }
            (Some(hosted), Err(error)) if hosted.has_begun => {
                hosted.is_lost = error.reason() == Reason::TransactionLost
            }
            (Some(_), Err(_)) => self.block().hosted = None,
        }
        let (mut response, rest) = result?;
        self.absorb(&mut response)?;
        Ok((response, rest))
    }

    /// Changes settings until the end of the session, or of the transaction.
    pub(super) fn change_settings(
        &mut self,
        is_local: bool,
        change: impl Fn(&mut Settings) -> Result<()>,
    ) -> Result<()> {
        let has_run = self.block().has_run;
        let old = self.settings();
        let mut new = old.clone();
        // The current modes must not follow a change of their defaults.
        for name in ["transaction_isolation", "transaction_read_only"] {
            new.set(name, Some(&old.show(name)?.1))?;
        }
        change(&mut new)?;
        if has_run
            && (new.is_read_committed() != old.is_read_committed()
                || old.is_read_only() && !new.is_read_only())
        {
            return Err(Error::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "the mode of a transaction must be set before any query",
            ));
        }
        if !is_local {
            change(&mut self.block().lasting_settings)?;
        }
        self.environment.facts.settings = new;
        Ok(())
    }

    /// Lets an application's own setting stay known, with an empty value, when its transaction has ended.
    pub(super) fn remember_setting(&mut self, name: &str) -> Result<()> {
        let block = self.block();
        let all = [&mut block.settings_before, &mut block.lasting_settings];
        all.into_iter()
            .filter(|settings| settings.show(name).is_err())
            .try_for_each(|settings| settings.set(name, None))
    }

    pub(super) fn add_savepoint(&mut self, name: &str) -> Result<()> {
        let (settings, functions) = (self.settings().clone(), self.functions.clone());
        let block = self.block();
        if block.depth() >= SAVEPOINTS_MAX {
            return Err(too_many("savepoints", SAVEPOINTS_MAX));
        }
        let total_bytes = name.len()
            + block.savepoints.last().map_or(0, |last| {
                let pairs = [(&last.settings, &settings), (&last.lasting_settings, &block.lasting_settings)];
                let changed = pairs.into_iter().filter(|(old, new)| old != new);
                let changed_bytes: usize = changed.map(|(_, new)| settings_bytes(new).len()).sum();
                let shares_functions =
                    last.functions.as_ref().map(Arc::as_ptr) == functions.as_ref().map(Arc::as_ptr);
                let own_functions_bytes = if shares_functions { 0 } else { functions_bytes(&functions) };
                last.total_bytes + changed_bytes + own_functions_bytes
            });
        if total_bytes > SAVEPOINTS_BYTES_MAX {
            return Err(too_many("MiB of savepoints", SAVEPOINTS_BYTES_MAX >> 20));
        }
        block.mark(Marker::Save)?;
        let lasting_settings = block.lasting_settings.clone();
        block.savepoints.push(Savepoint {
            name: name.to_owned(),
            settings,
            functions,
            lasting_settings,
            is_hosted: block.is_hosted(),
            total_bytes,
        });
        Ok(())
    }

    pub(super) fn release_savepoint(&mut self, name: &str) -> Result<()> {
        let block = self.block();
        let position = block.position(name)?;
        block.mark(Marker::Release(position))?;
        block.savepoints.truncate(position);
        self.cursors.values_mut().for_each(|cursor| cursor.depth = cursor.depth.min(Some(position)));
        Ok(())
    }

    pub(super) fn roll_back_to(&mut self, name: &str) -> Result<()> {
        let block = self.block();
        let position = block.position(name)?;
        block.mark(Marker::RollBackTo(position))?;
        block.savepoints.truncate(position + 1);
        block.is_failed = false;
        let savepoint = &block.savepoints[position];
        if !savepoint.is_hosted && savepoint.settings.is_read_committed() {
            block.hosted = None;
        }
        block.lasting_settings = savepoint.lasting_settings.clone();
        (self.functions, self.environment.facts.settings) =
            (savepoint.functions.clone(), savepoint.settings.clone());
        self.cursors.retain(|_, cursor| cursor.depth <= Some(position));
        Ok(())
    }
}
