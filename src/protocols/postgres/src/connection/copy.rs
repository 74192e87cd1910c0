//! `COPY` from and to the client.

use std::pin::pin;

use photondb_postgres_wire::messages::copy::{CopyDone, CopyInResponse, CopyOutResponse};
use photondb_postgres_wire::{CopyFormat, CopyReader, CopyWriter, Request};
use photondb_sql_plan::{CopyOption, OutputColumn};
use photondb_sql_session::{ConversionLimits, CopyIn, Rows, Tag};
use photondb_sql_value::{Environment, Error, Result, SqlState, Value};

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

/// Turns the input of `COPY FROM` into batches.
struct Parser {
    reader: CopyReader,
    limits: ConversionLimits,
    environment: Box<dyn Environment>,
    table: String,
    batch: Batch,
}

impl Parser {
    /// Reads rows until the batch is full, or the input so far has no more.
    fn fill_batch(&mut self) -> Outcome {
        let Self { reader, batch, .. } = self;
        let filled = self.limits.decode(reader.pending_bytes(), || {
            while !batch.is_full()
                && let Some(row) = reader.next_row(self.environment.as_ref())?
            {
                batch.push(row, reader.line_number());
            }
            Ok(())
        });
        let context = || format!("COPY {}, {}", self.table, reader.error_context());
        filled.map_err(|error| Failure::from(error).with_context(context()))
    }
}

impl Connection<'_> {
    pub(super) async fn copy_in(&mut self, mut copy: CopyIn) -> Outcome<Tag> {
        let format = checked_format(copy.options(), copy.columns(), true)?;
        let code = format.code();
        let width = copy.columns().len();
        self.transport.output.send(&CopyInResponse::new(code, width as i16, vec![code.into(); width]))?;
        let mut parser = Parser {
            reader: CopyReader::new(format),
            limits: self.session.conversion_limits(),
            environment: self.session.detached_environment(),
            table: copy.table().to_owned(),
            batch: Batch::default(),
        };

        let mut has_more = true;
        while has_more {
            has_more = self.receive_piece(&mut parser.reader).await?;
            loop {
                if has_more {
                    self.take_arrived_pieces(&mut parser.reader).await?;
                }
                parser.fill_batch()?;
                if !parser.batch.is_full() {
                    break;
                }
                if has_more {
                    self.take_arrived_pieces(&mut parser.reader).await?;
                }
                self.insert(&mut copy, &mut parser).await?;
            }
        }
        if !parser.batch.rows.is_empty() {
            self.insert(&mut copy, &mut parser).await?;
        }

        let finished = self.transport.watch(pin!(self.session.finish_copy(&copy))).await;
        finished.map_err(|failure| failure.with_context(format!("COPY {}", parser.table)))
    }

    /// Passes the reader what it can get of the next batch without waiting. Many clients send a message for each row.
    async fn take_arrived_pieces(&mut self, reader: &mut CopyReader) -> Outcome {
        let bytes_max = self.message_bytes_max();
        self.transport.read_arrived(BATCH_BYTES_MAX).await;
        while reader.pending_bytes() < BATCH_BYTES_MAX
            && let Some(piece) = self.transport.take_copy_data(bytes_max)?
        {
            reader.push(&piece);
        }
        Ok(())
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

    /// Inserts the batch, and reads the next one while a worker does that.
    async fn insert(&mut self, copy: &mut CopyIn, parser: &mut Parser) -> Outcome {
        let Batch { rows, first_line, last_line, .. } = std::mem::take(&mut parser.batch);
        let both = async {
            let (inserted, parsed) =
                tokio::join!(biased; self.session.copy_rows(copy, rows), async { parser.fill_batch() });
            inserted.map(|()| parsed)
        };
        let inserted = self.transport.watch(pin!(both)).await;
        inserted.map_err(|failure| {
            let lines = match first_line == last_line {
                true => format!("line {first_line}"),
                false => format!("lines {first_line} to {last_line}"),
            };
            failure.with_context(format!("COPY {}, {lines}", parser.table))
        })?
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
