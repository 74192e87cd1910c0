//! Sending the result of a statement.

use std::pin::pin;

use photondb_postgres_wire::messages::data::NoData;
use photondb_postgres_wire::{Formats, Output, ResultColumn};
use photondb_server::metrics::QueryKind;
use photondb_sql_plan::{Command, OutputColumn, Syntax};
use photondb_sql_session::{Reply, Rows, Statement, Tag};
use photondb_sql_value::{Result, Value};

use super::Connection;
use crate::failure::Outcome;
use crate::limits::BATCH_ROWS_MAX;

/// What remains to be sent of a statement that has run.
pub(super) enum Progress {
    Done(Tag),
    Rows(Rows),
}

impl Connection<'_> {
    /// Completes a copy, and counts the statement.
    pub(super) async fn begin_reply(&mut self, statement: &Statement, reply: Reply) -> Outcome<Progress> {
        if matches!(statement.syntax(), Syntax::Command(Command::Commit | Command::Rollback)) {
            self.portals.clear();
        }
        self.send_notices()?;
        let (progress, kind) = match reply {
            Reply::Done(tag) => (Progress::Done(tag), QueryKind::Value),
            Reply::Rows(rows) => (Progress::Rows(rows), QueryKind::Sequence),
            Reply::CopyIn(copy) => (Progress::Done(Box::pin(self.copy_in(copy)).await?), QueryKind::Value),
            Reply::CopyOut(rows, options) => {
                (Progress::Done(Box::pin(self.copy_out(rows, &options)).await?), QueryKind::Sequence)
            }
        };
        self.port.state.metrics.record(kind, self.began.elapsed());
        Ok(progress)
    }

    /// Returns the number of rows that were sent. It is below `rows_max` only at their end.
    pub(super) async fn send_rows(
        &mut self,
        rows: &mut Rows,
        formats: &Formats,
        rows_max: usize,
    ) -> Outcome<usize> {
        let mut count = 0;
        let mut limits = self.session.conversion_limits();
        while count < rows_max
            && let Some(batch) = self.fetch(rows, rows_max - count).await?
        {
            count += batch.len();
            for row in batch {
                let values = row.iter().zip(rows.columns()).map(|(value, column)| (value, column.ty));
                limits.encode(&row, || {
                    self.transport.output.row(values, formats, self.session.environment())
                })?;
                if self.transport.is_full() {
                    self.transport.flush().await?;
                }
            }
        }
        Ok(count)
    }

    /// The next batch, or `None` at the end.
    pub(super) async fn fetch(
        &mut self,
        rows: &mut Rows,
        rows_max: usize,
    ) -> Outcome<Option<Vec<Vec<Value>>>> {
        let batch =
            self.transport.watch(pin!(self.session.fetch(rows, rows_max.min(BATCH_ROWS_MAX)))).await?;
        if batch.is_empty() {
            return Ok(None);
        }
        self.port.state.metrics.rows.add(batch.len());
        Ok(Some(batch))
    }
}

/// Describes a result, or says that there is none.
pub(super) fn describe_columns(
    columns: Option<&[OutputColumn]>,
    formats: &Formats,
    output: &mut Output,
) -> Result<()> {
    let Some(columns) = columns else { return output.send(&NoData::new()) };
    output.describe(
        columns.iter().map(|column| ResultColumn {
            name: &column.name,
            ty: column.ty,
            origin: column.origin,
        }),
        formats,
    )
}
