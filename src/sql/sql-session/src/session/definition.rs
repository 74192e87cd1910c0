//! Definitions, and the commands that a host runs within a transaction.

use photondb_sql_plan::Command;
use photondb_sql_value::Result;

use super::SqlSession;
use crate::errors::read_only;
use crate::reply::{Reply, Tag};
use crate::request::{Response, Work};
use crate::statement::Statement;

impl SqlSession {
    pub(super) async fn define(&mut self, statement: &Statement, is_last: bool) -> Result<Reply> {
        self.check_may_define()?;
        self.prepare_temporary_schema(statement).await?;
        let Response { text: tag, .. } =
            self.send_definition(Work::Define(statement.clone()), is_last).await?;
        Ok(Reply::Done(match tag.strip_prefix("SELECT ").and_then(|rows| rows.parse().ok()) {
            Some(rows) => Tag::counted("SELECT", rows),
            None => Tag { command: tag.into(), rows: None },
        }))
    }

    /// Runs a command about locks, constraints or notifications.
    pub(super) async fn run_at_host(
        &mut self,
        statement: &Statement,
        command: &Command,
        is_last: bool,
    ) -> Result<Reply> {
        self.check_not_acting()?;
        match command {
            Command::Lock(..) if is_last && !self.block().is_hosted() => {
                self.explicit_block("LOCK TABLE")?;
            }
            Command::SetConstraints(..) => self.warn_outside_block("SET CONSTRAINTS", is_last),
            Command::Listen(_) => self.prepare_registration(true, true).await?,
            Command::Unlisten(_) if self.registration.is_none() => {
                return Ok(Reply::Done(Tag { command: "UNLISTEN".into(), rows: None }));
            }
            Command::Unlisten(_) => self.prepare_registration(false, true).await?,
            _ => {}
        }
        if self.block().is_explicit || !is_last {
            self.host_block();
        }
        let (response, _) = self.send(Work::Define(statement.clone())).await?;
        Ok(Reply::Done(Tag { command: response.text.into(), rows: None }))
    }

    /// Whether a later statement could undo the current one.
    pub(super) fn may_roll_back(&mut self, is_last: bool) -> bool {
        self.block().is_explicit || !is_last && self.settings().is_atomic()
    }

    pub(super) fn check_may_define(&self) -> Result<()> {
        self.check_not_acting()?;
        if self.settings().is_read_only() {
            return Err(read_only("this statement"));
        }
        Ok(())
    }

    pub(super) async fn send_definition(&mut self, work: Work, is_last: bool) -> Result<Response> {
        if self.may_roll_back(is_last) {
            self.block().has_run = true;
            self.host_block();
        }
        Ok(self.send(work).await?.0)
    }
}
