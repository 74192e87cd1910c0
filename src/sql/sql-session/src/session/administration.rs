//! `USE`, `EXECUTE AS`, and the statements that inspect or manage the server.

use std::sync::Arc;

use photondb_sql_plan::{Administration, BackupStatement, Command, StorageStatement, Syntax, UserStatement};
use photondb_sql_value::{Error, Result, SqlState, Type};

use super::SqlSession;
use super::rows::{Completion, Rows};
use crate::errors::no_namespace;
use crate::host::SYSTEM_NAMESPACE;
use crate::reply::{Reply, Tag};
use crate::request::{Description, Execution, Inputs, Request, Response, SessionFacts, Work};
use crate::statement::Statement;

fn ends_sessions_or_jobs(statement: &Administration) -> bool {
    matches!(
        statement,
        Administration::KillJob(_)
            | Administration::KillLiveQuery(_)
            | Administration::User(UserStatement::Disconnect(_))
    )
}

/// Whether a rollback undoes it.
fn is_transactional(statement: &Administration) -> bool {
    matches!(statement, Administration::User(user) if !matches!(user, UserStatement::Drop { purges: true, .. }))
}

impl SqlSession {
    pub(super) async fn administer(
        &mut self,
        statement: &Statement,
        syntax: &Administration,
        is_last: bool,
    ) -> Result<Reply> {
        let facts = self.environment.facts.clone();
        let work = Work::Administer(statement.clone());
        let Response { description, text, rows, .. } = match syntax {
            _ if syntax.is_read_only() => self.send_beside_transaction(facts, work).await?,
            _ if ends_sessions_or_jobs(syntax) => {
                self.check_not_acting()?;
                self.send_beside_transaction(facts, work).await?
            }
            _ if is_transactional(syntax) => {
                self.check_may_define()?;
                self.send_definition(work, is_last).await?
            }
            _ => {
                self.check_may_define()?;
                self.leave_transaction(syntax).await?;
                self.send_beside_transaction(facts, work).await?
            }
        };
        let tag = Tag { command: text.into(), rows: None };
        Ok(match description.filter(|description| description.columns.is_some()) {
            Some(description) => Reply::Rows(Rows::new(description, rows, None, Completion::Fixed(tag))),
            None => Reply::Done(tag),
        })
    }

    /// Precedes a statement that cannot be a part of a transaction. Outside of `BEGIN`, it ends the implicit one.
    async fn leave_transaction(&mut self, statement: &Administration) -> Result<()> {
        if !self.block().is_explicit || !self.settings().is_atomic() {
            return self.commit_early("this statement cannot be rolled back").await;
        }
        self.check_leaves_nothing_to_undo(statement)
    }

    /// Precedes a statement within `DO`, which is stored as a whole, like the statements within `BEGIN`.
    pub(super) fn check_within_do(&mut self, statement: &Administration) -> Result<()> {
        let is_harmless =
            statement.is_read_only() || ends_sessions_or_jobs(statement) || is_transactional(statement);
        if is_harmless || !self.settings().is_atomic() {
            return Ok(());
        }
        self.check_leaves_nothing_to_undo(statement)
    }

    fn check_leaves_nothing_to_undo(&mut self, statement: &Administration) -> Result<()> {
        let keeps_contents = matches!(
            statement,
            Administration::Backup(BackupStatement::Take { .. })
                | Administration::Storage(
                    StorageStatement::Flush(_)
                        | StorageStatement::Compact(_)
                        | StorageStatement::Check(_)
                        | StorageStatement::ExportUser { .. }
                )
        );
        if keeps_contents && !self.block().is_hosted() {
            return Ok(());
        }
        Err(Error::new(
            SqlState::ACTIVE_SQL_TRANSACTION,
            "this statement cannot run inside a transaction block",
        )
        .with_hint("Run it after COMMIT, or let it commit the transaction with SET photondb.atomic = off."))
    }

    /// The audit log must name the real author of every change of the catalog.
    pub(super) fn check_not_acting(&self) -> Result<()> {
        if self.environment.facts.acting_user.is_none() {
            return Ok(());
        }
        Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied: EXECUTE AS can only read and write rows",
        ))
    }

    pub(super) async fn send_beside_transaction(
        &mut self,
        facts: SessionFacts,
        work: Work,
    ) -> Result<Response> {
        let result = self
            .dispatch(Request { facts, work, transaction: None, registration: self.registration_id() })
            .await;
        let (mut response, _) = result.inspect_err(|error| self.forget_lost_tables(error))?;
        self.absorb(&mut response)?;
        Ok(response)
    }

    /// Makes one schema the search path, if it exists.
    pub(super) async fn use_namespace(&mut self, name: &str) -> Result<()> {
        self.use_schema(name)?;
        if name == "public" || name == SYSTEM_NAMESPACE {
            return Ok(());
        }
        // The query sees what the transaction has created.
        for query in self.parse_inner("SELECT current_schema()".to_owned()).await? {
            let (response, _) =
                self.send(Work::Execute(Execution { statement: query, inputs: Inputs::default() })).await?;
            if response.rows.iter().flatten().any(|schema| !schema.is_null()) {
                return Ok(());
            }
        }
        // A restricted user only sees the schemas that have open tables.
        if name != "postgres" && self.client.restricted_limits().is_none() {
            return Err(no_namespace(name));
        }
        let facts = SessionFacts { database: name.into(), ..self.environment.facts.clone() };
        match self.send_beside_transaction(facts, Work::Connect).await {
            Err(error) if error.state() == SqlState::INVALID_CATALOG_NAME => Err(no_namespace(name)),
            response => self.use_schema(&response?.text),
        }
    }

    fn use_schema(&mut self, name: &str) -> Result<()> {
        self.change_settings(false, |settings| settings.set_list("search_path", &[name.to_owned()]))
    }

    pub(super) async fn describe_as(
        &mut self,
        user: &str,
        statement: Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Description>> {
        self.environment.facts.acting_user = Some(user.into());
        let description = Box::pin(self.describe(&statement, declared)).await;
        self.environment.facts.acting_user = None;
        description
    }

    pub(super) async fn execute_as(
        &mut self,
        user: &str,
        statement: Statement,
        inputs: Inputs,
        is_last: bool,
    ) -> Result<Reply> {
        self.environment.facts.acting_user = Some(user.into());
        let reply = match statement.syntax() {
            Syntax::Data(_) => Box::pin(self.run_data(statement, inputs, is_last)).await,
            Syntax::Command(Command::Administer(syntax)) => {
                Box::pin(self.administer(&statement, syntax, is_last)).await
            }
            Syntax::Command(command) => {
                Box::pin(self.run_command(&statement, command, inputs, is_last)).await
            }
            Syntax::Definition(_) => Box::pin(self.define(&statement, is_last)).await,
        };
        self.environment.facts.acting_user = None;
        reply
    }
}
