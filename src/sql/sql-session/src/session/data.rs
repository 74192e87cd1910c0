//! The statements that a host runs: queries, writes, copies and definitions.

use std::sync::Arc;

use photondb_sql_plan::CopyOption;
use photondb_sql_value::{Result, Type, Value};

use super::SqlSession;
use super::requests::Rest;
use super::rows::{Completion, Rows};
use crate::errors::{is_too_large, read_only};
use crate::reply::{CopyIn, Reply, Tag};
use crate::request::{Description, Execution, Inputs, Output, Response, Work};
use crate::statement::Statement;

impl SqlSession {
    pub(super) async fn describe_data(
        &mut self,
        statement: Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Description>> {
        if statement.effects().updates_users
            && let Some(update) = Box::pin(self.user_update(&statement, declared)).await?
        {
            return Box::pin(self.describe_user_update(update, declared)).await;
        }
        let (response, _) = self.send(Work::Describe(statement, Arc::clone(declared))).await?;
        Ok(response.description.unwrap_or_default())
    }

    pub(super) async fn run_data(
        &mut self,
        statement: Statement,
        inputs: Inputs,
        is_last: bool,
    ) -> Result<Reply> {
        if statement.effects().updates_users
            && inputs.output == Output::Rows
            && let Some(update) = Box::pin(self.user_update(&statement, &inputs.declared)).await?
        {
            return Box::pin(self.update_users(update, inputs, is_last)).await;
        }
        let write = statement.effects().write;
        let is_plan = matches!(inputs.output, Output::Plan | Output::TimedPlan);
        let (response, rest) = self.send_execution(Execution { statement, inputs }, is_last).await?;
        let Response { description, count, rows, text, .. } = response;
        let completion = match write {
            _ if is_plan => Completion::Fixed(Tag { command: "EXPLAIN".into(), rows: None }),
            Some(command) => Completion::Fixed(Tag::counted(command, count)),
            None => Completion::Counted("SELECT"),
        };
        match description.filter(|description| description.columns.is_some()) {
            Some(description) => Ok(Reply::Rows(
                Rows::new(description, rows, rest, completion).guarded(self.access_guard(text)),
            )),
            None => {
                // A failed commit then takes the place of the tag. Rows are still written with the local settings.
                if is_last {
                    self.commit_implicit().await?;
                }
                Ok(Reply::Done(completion.tag(count)))
            }
        }
    }

    pub(super) async fn send_execution(
        &mut self,
        execution: Execution,
        is_last: bool,
    ) -> Result<(Response, Option<Rest>)> {
        let effects = execution.statement.effects();
        let writes = execution.writes();
        let needs_fork = writes || effects.locks_rows && execution.inputs.output != Output::Plan;
        if needs_fork && self.settings().is_read_only() {
            return Err(read_only(effects.write.unwrap_or("SELECT FOR UPDATE")));
        }
        if effects.locks_for_session || effects.may_leave_no_locks {
            Box::pin(self.prepare_registration(effects.locks_for_session, effects.may_leave_no_locks))
                .await?;
        }
        let is_keyed = self.block().is_keyed;
        let may_split = writes && !is_keyed && !self.settings().is_atomic();
        // Only a transaction knows which actions of foreign keys are off. An insert may still commit in parts.
        let may_cascade = writes
            && self.settings().defers_foreign_keys()
            && (self.settings().is_atomic() || matches!(effects.write, Some("UPDATE" | "DELETE")));
        let block = self.block();
        block.has_run = true;
        let is_alone = !block.is_explicit && !is_keyed && !may_cascade && (is_last || may_split);
        if !is_alone
            && (needs_fork
                || is_keyed
                || effects.calls_leader
                || effects.calls_routine
                || !self.settings().is_read_committed())
        {
            self.host_block();
        }
        let again = (may_split && self.block().is_hosted()).then(|| execution.clone());
        match (self.send(Work::Execute(execution)).await, again) {
            (Err(error), Some(execution)) if is_too_large(&error) => {
                self.commit_early("the write is too large for one transaction").await?;
                self.send(Work::Execute(execution)).await
            }
            (Err(error), None) if writes && !may_split && is_too_large(&error) => Err(error
                .with_hint("Write fewer rows at a time, or commit in parts with SET photondb.atomic = off.")),
            (result, _) => result,
        }
    }

    pub(super) async fn begin_copy(
        &mut self,
        statement: &Statement,
        table: &str,
        options: &[CopyOption],
    ) -> Result<Reply> {
        if self.settings().is_read_only() {
            return Err(read_only("COPY FROM"));
        }
        let description = self.describe_data(statement.clone(), &Arc::default()).await?;
        Ok(Reply::CopyIn(CopyIn {
            statement: statement.clone(),
            description,
            table: table.to_owned(),
            options: options.to_vec(),
            count: 0,
        }))
    }

    /// Inserts some rows of a copy. They should have a few megabytes at most.
    pub async fn copy_rows(&mut self, copy: &mut CopyIn, rows: Vec<Vec<Value>>) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        self.check_not_failed()?;
        let inputs =
            Inputs { expected: Some(Arc::clone(&copy.description)), rows: rows.into(), ..Inputs::default() };
        let result =
            self.send_execution(Execution { statement: copy.statement.clone(), inputs }, false).await;
        copy.count += self.checked(result)?.0.count;
        Ok(())
    }

    /// Ends a copy. Its rows are committed with the transaction, or by [`SqlSession::sync`].
    pub async fn finish_copy(&mut self, copy: &CopyIn) -> Result<Tag> {
        if copy.count > 0 && self.block().is_hosted() {
            // Any other request completes a large load. Its errors belong to this statement.
            let finished = self.send(Work::ApplyMarkers).await;
            self.checked(finished)?;
        }
        Ok(Tag::counted("COPY", copy.count))
    }
}
