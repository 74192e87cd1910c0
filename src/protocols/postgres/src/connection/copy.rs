//! `COPY` from and to the client.

use std::pin::pin;

use photondb_postgres_wire::messages::copy::{CopyDone, CopyInResponse, CopyOutResponse};
use photondb_postgres_wire::{CopyFormat, CopyReader, CopyWriter, Request};
use photondb_sql_plan::{CopyOption, OutputColumn};
use photondb_sql_session::{CopyIn, Rows, Tag};
use photondb_sql_value::{Error, Result, SqlState, Value};

use super::Connection;
use crate::failure::{Failure, Outcome};
use crate::limits::{BATCH_BYTES_MAX, BATCH_ROWS_MAX};

/// Rows that have been read and not inserted.
#[derive(Default)]
struct Batch {
    rows: Vec<Vec<Value>>,
    size_bytes: usize,
    first_line: u64,
    last_line: u64,
}

impl Batch {
    fn push(&mut self, row: Vec<Value>, line: u64) {
        if self.rows.is_empty() {
            self.first_line = line;
        }
        self.last_line = line;
        self.size_bytes += row.iter().map(Value::size_bytes).sum::<usize>();
        self.rows.push(row);
    }

    fn is_full(&self) -> bool {
        self.rows.len() >= BATCH_ROWS_MAX || self.size_bytes >= BATCH_BYTES_MAX
    }
}

impl Connection<'_> {
    pub(super) async fn copy_in(&mut self, mut copy: CopyIn) -> Outcome<Tag> {
        let format = checked_format(copy.options(), copy.columns(), true)?;
        let code = format.code();
        let mut reader = CopyReader::new(format);
        let width = copy.columns().len();
        self.transport.output.send(&CopyInResponse::new(code, width as i16, vec![code.into(); width]))?;
        let mut batch = Batch::default();
        let mut limits = self.session.conversion_limits();
        let mut has_more = true;
        while has_more {
            has_more = self.receive_piece(&mut reader).await?;
            while let Some(row) = limits
                .decode(reader.pending_bytes(), || reader.next_row(self.session.environment()))
                .map_err(|error| {
                    Failure::from(error).with_context(format!(
                        "COPY {}, {}",
                        copy.table(),
                        reader.error_context()
                    ))
                })?
            {
                batch.push(row, reader.line_number());
                if batch.is_full() {
                    self.insert(&mut copy, std::mem::take(&mut batch)).await?;
                }
            }
        }
        if !batch.rows.is_empty() {
            self.insert(&mut copy, batch).await?;
        }
        Ok(self.session.finish_copy(copy))
    }

    /// Passes the next message to the reader. Returns whether more will follow.
    async fn receive_piece(&mut self, reader: &mut CopyReader) -> Outcome<bool> {
        let bytes_max = self.message_bytes_max();
        match self.transport.receive(bytes_max).await?.into_request()? {
            Request::CopyData(piece) => reader.push(&piece),
            Request::CopyDone => {
                reader.finish();
                return Ok(false);
            }
            Request::CopyFail(reason) => {
                return Err(Error::new(
                    SqlState::QUERY_CANCELED,
                    format!("COPY from stdin failed: {reason}"),
                )
                .into());
            }
            // Clients send these before they know that the statement is a copy.
            Request::Sync | Request::Flush => {}
            Request::Terminate => return Err(Failure::Closed),
            _ => return Err(Failure::fatal(SqlState::PROTOCOL_VIOLATION, "unexpected message during COPY")),
        }
        Ok(true)
    }

    async fn insert(&mut self, copy: &mut CopyIn, batch: Batch) -> Outcome {
        let Batch { rows, first_line, last_line, .. } = batch;
        let inserted = self.transport.watch(pin!(self.session.copy_rows(copy, rows))).await;
        inserted.map_err(|failure| {
            let lines = match first_line == last_line {
                true => format!("line {first_line}"),
                false => format!("lines {first_line} to {last_line}"),
            };
            failure.with_context(format!("COPY {}, {lines}", copy.table()))
        })
    }

    pub(super) async fn copy_out(&mut self, mut rows: Rows, options: &[CopyOption]) -> Outcome<Tag> {
        let format = checked_format(options, rows.columns(), false)?;
        let code = format.code();
        let mut writer = CopyWriter::new(format);
        let width = rows.columns().len();
        self.transport.output.send(&CopyOutResponse::new(code, width as i16, vec![code.into(); width]))?;
        if let Some(header) = writer.header()? {
            self.transport.output.copy_line(&header)?;
        }
        let mut limits = self.session.conversion_limits();
        while let Some(batch) = self.fetch(&mut rows, usize::MAX).await? {
            for row in batch {
                limits.encode(&row, || {
                    self.transport.output.copy_line(&writer.row(&row, self.session.environment())?)
                })?;
                if self.transport.is_full() {
                    self.transport.flush().await?;
                }
            }
        }
        if let Some(trailer) = writer.trailer() {
            self.transport.output.copy_line(&trailer)?;
        }
        self.transport.output.send(&CopyDone::new())?;
        Ok(rows.tag())
    }
}

fn checked_format(options: &[CopyOption], columns: &[OutputColumn], is_input: bool) -> Result<CopyFormat> {
    let options: Vec<_> = options.iter().map(|option| (option.name.clone(), option.values.clone())).collect();
    CopyFormat::new(&options, columns.iter().map(|column| (column.name.clone(), column.ty)), is_input)
}
