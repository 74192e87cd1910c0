//! The statements of one request.

use photondb_server::protocol::ClientSession;
use photondb_sql_value::{Error, SqlState};
use serde_json::json;

use super::json::{Failure, Request, parameters, write_row, write_with_array};
use crate::{Reply, Rows, SqlSession, Statement};

/// The number of rows that are converted before other tasks get their turn.
const BATCH_ROWS: usize = 256;

/// How much an answer may contain.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    pub bytes_max: usize,
    /// Whether further rows follow in the next answer.
    pub has_parts: bool,
}

pub(super) struct Script {
    request: Request,
    statements: std::vec::IntoIter<Statement>,
    /// The rest of the current result.
    rows: Option<Rows>,
    /// How many of its rows have been written.
    row_count: usize,
}

impl Script {
    pub(super) async fn parse(session: &mut SqlSession, request: Request) -> Result<Self, Failure> {
        let statements = session.parse(&request.sql).await?;
        let refuse = |code, message| Err(Failure::new(code, Error::new(SqlState::SYNTAX_ERROR, message)));
        match statements.len() {
            0 => refuse("EMPTY_SQL", "the text contains no statement"),
            2.. if !request.params.is_empty() => {
                refuse("PARAMS_WITH_BATCH", "only a single statement can have parameters")
            }
            _ => Ok(Self { request, statements: statements.into_iter(), rows: None, row_count: 0 }),
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.rows.is_none() && self.statements.len() == 0
    }

    /// Writes the next part of the current result, or the result of the next statement.
    pub(super) async fn write_next(
        &mut self,
        session: &mut SqlSession,
        client: &ClientSession,
        budget: Budget,
        out: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        let reply = match self.rows.take() {
            Some(rows) => Reply::Rows(rows),
            None => self.start(session).await?,
        };
        let mut rows_json = Vec::new();
        let mut fields = match reply {
            Reply::Done(tag) => {
                json!({ "schema": [], "row_count": tag.rows.unwrap_or(0), "message": tag.to_string() })
            }
            Reply::Rows(rows) => {
                let count_before = self.row_count;
                let budget = Budget { bytes_max: budget.bytes_max.saturating_sub(out.len()), ..budget };
                let fields = self.write_rows(session, rows, budget, &mut rows_json).await?;
                client.metrics().rows.add(self.row_count - count_before);
                fields
            }
            Reply::CopyIn(_) | Reply::CopyOut(..) => {
                let hint = "Use a client of PostgreSQL, `photondb import` or `photondb export`.";
                return Err(Error::unsupported("COPY without PostgreSQL's protocol").with_hint(hint).into());
            }
        };
        fields["as_user"] = json!(client.principal().user().as_str());
        let notices: Vec<String> = session.take_notices().into_iter().map(|notice| notice.message).collect();
        if !notices.is_empty() {
            fields["notices"] = json!(notices);
        }
        write_with_array(&fields, "rows", &rows_json, out);
        Ok(())
    }

    async fn start(&mut self, session: &mut SqlSession) -> Result<Reply, Failure> {
        let statement = self.statements.next().ok_or_else(|| Error::internal("no statement is left"))?;
        self.row_count = 0;
        if self.request.params.is_empty() {
            return Ok(session.run(&statement, self.is_done()).await?);
        }
        let prepared = session.prepare(statement, &[]).await?;
        let values = parameters(&self.request.params, prepared.parameters(), session.environment())?;
        Ok(session.execute(&prepared, values, true).await?)
    }

    /// Writes rows, separated by commas. Returns the other fields of their result.
    async fn write_rows(
        &mut self,
        session: &mut SqlSession,
        mut rows: Rows,
        budget: Budget,
        out: &mut Vec<u8>,
    ) -> Result<serde_json::Value, Error> {
        let schema = rows.columns().iter().enumerate().map(|(index, column)| json!({ "name": column.name, "data_type": column.ty.to_string(), "index": index }));
        let mut fields = json!({ "schema": schema.collect::<Vec<_>>() });
        'result: loop {
            let batch = session.fetch(&mut rows, BATCH_ROWS).await?;
            for row in &batch {
                if Some(self.row_count) == self.request.max_rows
                    || !budget.has_parts && out.len() >= budget.bytes_max
                {
                    // A write has been committed by now, so it must not be reported as failed.
                    if self.request.max_rows.is_none() && rows.tag().command == "SELECT" {
                        let error = Error::new(
                            SqlState::PROGRAM_LIMIT_EXCEEDED,
                            "the rows are too large for one answer",
                        );
                        return Err(error.with_hint("Use LIMIT, `max_rows`, or `photondb query`."));
                    }
                    fields["truncated"] = json!(true);
                    break 'result;
                }
                out.extend((!out.is_empty()).then_some(b','));
                write_row(row, rows.columns(), self.request.as_text, session.environment(), out)?;
                self.row_count += 1;
            }
            if batch.is_empty() {
                break;
            }
            if budget.has_parts && out.len() >= budget.bytes_max {
                fields["is_partial"] = json!(true);
                self.rows = Some(rows);
                break;
            }
            tokio::task::coop::consume_budget().await;
        }
        fields["row_count"] = json!(self.row_count);
        Ok(fields)
    }
}
