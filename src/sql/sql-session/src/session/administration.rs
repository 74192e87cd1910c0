//! The statements that inspect or manage the server.

use photondb_sql_plan::Administration;
use photondb_sql_value::Result;

use super::SqlSession;
use super::rows::{Completion, Rows};
use crate::errors::read_only;
use crate::reply::{Reply, Tag};
use crate::request::{Response, Work};
use crate::statement::Statement;

impl SqlSession {
    pub(super) async fn administer(
        &mut self,
        statement: &Statement,
        syntax: &Administration,
    ) -> Result<Reply> {
        if !syntax.is_read_only() {
            if self.settings().is_read_only() {
                return Err(read_only("this statement"));
            }
            self.commit_early("this statement cannot be rolled back").await?;
        }
        let Response { description, text, rows, .. } =
            self.send(Work::Administer(statement.clone())).await?.0;
        let tag = Tag { command: text.into(), rows: None };
        Ok(match description.filter(|description| description.columns.is_some()) {
            Some(description) => Reply::Rows(Rows::new(description, rows, None, Completion::Fixed(tag))),
            None => Reply::Done(tag),
        })
    }
}
