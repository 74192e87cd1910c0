//! The documents of a request body, read on worker threads while it arrives.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use http_body::Body as _;
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_files::{FileError, Format, Pipe, ReadOptions, Rows, Source};
use tokio::time::{Instant, timeout, timeout_at};

use super::advice::{query_string, refusal};
use crate::error::HttpError;
use crate::limits::{BODY_BYTES_MAX, BODY_TIMEOUT};
use crate::stack::with_room;

/// The file's name in error messages.
const NAME: &str = "the body";
/// Maximum number of documents, and of their bytes, in one insert.
const BATCH_ROWS_MAX: usize = 1000;
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// Maximum number of bytes that wait for the reader.
const READ_AHEAD_BYTES_MAX: usize = 16 * 1024 * 1024;
/// How long a full batch of lines waits for more of the body, from which the format is detected.
const DETECTION_WAIT: Duration = Duration::from_secs(1);
/// How long the rest of a refused body is awaited.
const DISCARD_WAIT: Duration = Duration::from_secs(5);

/// A request body that is a file.
pub(super) struct Upload {
    body: Body,
    is_complete: bool,
    pipe: Pipe,
    cancel: Cancel,
}

/// Documents that are inserted together.
#[derive(Default)]
pub(super) struct Batch {
    pub documents: Vec<Datum>,
    bytes: usize,
    /// The line of the last document, from 1.
    pub line: u64,
    pub is_last: bool,
    /// The error that follows these documents.
    pub error: Option<FileError>,
}

/// The handler is dropped when its client leaves. This ends the work on other threads.
impl Drop for Upload {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

impl Upload {
    pub(super) fn new(body: Body) -> Self {
        Self { body, is_complete: false, pipe: Pipe::default(), cancel: Cancel::default() }
    }

    /// Detects the format unless it is given, and opens the file. A table is received completely,
    /// because it is read several times. So is JSON of a known length within the limit, to check its encoding
    /// before the first insert. Other JSON is read while it arrives, and may have any length. `is_partial` says that the body is
    /// only the start of a file that is too large to be sent whole.
    pub(super) async fn open(
        &mut self,
        format: Option<Format>,
        options: ReadOptions,
        is_partial: bool,
    ) -> Result<Rows, HttpError> {
        let mut head = self.head().await?;
        let format = match format {
            Some(format) => format,
            None => {
                let mut source = self.piped(&Pipe::default(), &head)?;
                let encoding = options.encoding;
                work(move || Format::detect(NAME, &mut source, encoding))
                    .await?
                    .map_err(|error| refused(&error))?
            }
        };
        let mut source = if !format.is_streamed() {
            if is_partial {
                return Err(table_too_large());
            }
            self.receive_rest(&mut head).await?;
            Source::memory(head).with_cancel(self.cancel.clone())
        } else if !is_partial && self.is_within_limit(head.len()) {
            while let Some(part) = self.next_part(Instant::now() + BODY_TIMEOUT).await? {
                head.extend_from_slice(&part);
            }
            Source::memory(head).with_cancel(self.cancel.clone())
        } else {
            self.piped(&self.pipe, &head)?
        };
        work(move || Rows::open(NAME, &mut source, format, &options)).await?.map_err(|error| refused(&error))
    }

    /// Receives enough of the body to detect its format.
    async fn head(&mut self) -> Result<Vec<u8>, HttpError> {
        let mut head = Vec::new();
        let mut lines = 0;
        let mut patience = None;
        while head.len() < Source::DETECTION_BYTES {
            if lines >= BATCH_ROWS_MAX {
                patience.get_or_insert_with(|| Instant::now() + DETECTION_WAIT);
            }
            let part = self.next_part(Instant::now() + BODY_TIMEOUT);
            let part = match patience {
                Some(deadline) => timeout_at(deadline, part).await.unwrap_or(Ok(None))?,
                None => part.await?,
            };
            let Some(part) = part else { break };
            lines += part.iter().take(Source::DETECTION_BYTES).filter(|byte| **byte == b'\n').count();
            head.extend_from_slice(&part);
        }
        Ok(head)
    }

    /// Whether the body is known to fit into memory, after so many of its bytes were received.
    fn is_within_limit(&self, received: usize) -> bool {
        let rest = if self.is_complete { Some(0) } else { self.body.size_hint().upper() };
        rest.is_some_and(|rest| rest.saturating_add(received as u64) <= BODY_BYTES_MAX as u64)
    }

    async fn receive_rest(&mut self, bytes: &mut Vec<u8>) -> Result<(), HttpError> {
        let deadline = Instant::now() + BODY_TIMEOUT;
        while self.body.size_hint().lower().saturating_add(bytes.len() as u64) <= BODY_BYTES_MAX as u64 {
            match self.next_part(deadline).await? {
                Some(part) => bytes.extend_from_slice(&part),
                None => return Ok(()),
            }
        }
        Err(table_too_large())
    }

    /// Puts the start of the body into a pipe, and returns a source that reads from it.
    fn piped(&self, pipe: &Pipe, head: &[u8]) -> Result<Source, HttpError> {
        pipe.push(head);
        if self.is_complete {
            pipe.close();
        }
        Ok(Source::pipe(pipe.clone()).map_err(unreadable)?.with_cancel(self.cancel.clone()))
    }

    /// Reads the next documents. The reader moves to a worker thread and back.
    pub(super) async fn next_batch(&mut self, mut rows: Rows) -> Result<(Rows, Batch), HttpError> {
        let mut batch = Batch::default();
        loop {
            let reading = work(move || {
                batch.fill(&mut rows);
                (rows, batch)
            });
            (rows, batch) = self.receive_during(reading).await?;
            if batch.error.take_if(|error| error.is_pending()).is_none() {
                return Ok((rows, batch));
            }
            if self.pipe.unread_bytes() == 0 {
                self.receive().await?;
            }
        }
    }

    /// Goes on receiving the body while the reader works. That a client has left only shows after the
    /// last bytes that it sent, and a few compressed bytes may keep the reader busy for long.
    async fn receive_during<T>(
        &mut self,
        work: impl Future<Output = Result<T, HttpError>>,
    ) -> Result<T, HttpError> {
        let mut work = std::pin::pin!(work);
        loop {
            let has_room = !self.is_complete && self.pipe.unread_bytes() < READ_AHEAD_BYTES_MAX;
            tokio::select! {
                biased;
                received = self.receive(), if has_room => received?,
                done = &mut work => return done,
            }
        }
    }

    /// Moves the next part of the body into the pipe.
    async fn receive(&mut self) -> Result<(), HttpError> {
        match self.next_part(Instant::now() + BODY_TIMEOUT).await? {
            Some(part) => self.pipe.push(&part),
            None => self.pipe.close(),
        }
        Ok(())
    }

    /// Receives and ignores the rest of the body for a short time. Many clients only read a response
    /// after they have sent everything.
    pub(super) async fn discard(&mut self) {
        let deadline = Instant::now() + DISCARD_WAIT;
        let rest = async { while let Ok(Some(_)) = self.next_part(deadline).await {} };
        timeout(DISCARD_WAIT, rest).await.ok();
    }

    /// Returns the next part of the body; `None` at its end.
    async fn next_part(&mut self, deadline: Instant) -> Result<Option<Bytes>, HttpError> {
        while !self.is_complete {
            let frame =
                std::future::poll_fn(|context| std::pin::Pin::new(&mut self.body).poll_frame(context));
            let frame = timeout_at(deadline, frame).await.map_err(|_| {
                let message = format!("The body did not arrive within {} seconds.", BODY_TIMEOUT.as_secs());
                HttpError::timeout(StatusCode::REQUEST_TIMEOUT, message)
            })?;
            match frame.transpose().map_err(unreadable)?.map(|frame| frame.into_data()) {
                None => self.is_complete = true,
                Some(Ok(data)) => return Ok(Some(data)),
                // Ignore trailers.
                Some(Err(_)) => {}
            }
        }
        Ok(None)
    }

    /// Fails unless the bytes are a valid JSON file. Nothing is kept.
    pub(super) async fn validate(&mut self, bytes: Bytes, options: ReadOptions) -> Result<(), HttpError> {
        let mut source = Source::memory(bytes).with_cancel(self.cancel.clone());
        let read = work(move || {
            let mut rows = Rows::open(NAME, &mut source, Format::Json, &options)?;
            while rows.next_row()?.is_some() {}
            Ok(())
        });
        read.await?.map_err(|error| refused(&error).within("The document cannot be read"))
    }
}

impl Batch {
    /// Reads documents until the batch is full, the file ends, or an error occurs.
    fn fill(&mut self, rows: &mut Rows) {
        while self.documents.len() < BATCH_ROWS_MAX && self.bytes < BATCH_BYTES_MAX {
            match rows.next_row() {
                Ok(Some(row)) => {
                    self.bytes += row.document.packed_bytes();
                    self.line = row.line;
                    self.documents.push(row.document);
                }
                Ok(None) => {
                    self.is_last = true;
                    return;
                }
                Err(error) => {
                    self.error = Some(error);
                    return;
                }
            }
        }
    }
}

/// Runs blocking work on another thread.
async fn work<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, HttpError> {
    let done = tokio::task::spawn_blocking(move || with_room(work)).await;
    done.map_err(|_| {
        HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal", "The file could not be read.")
    })
}

/// The response for an error that was found before anything was written.
pub(super) fn refused(error: &FileError) -> HttpError {
    refusal(error, error.render(query_string))
}

fn table_too_large() -> HttpError {
    HttpError::too_large(format!(
        "The file is larger than {BODY_BYTES_MAX} bytes, the limit for CSV, workbooks and Parquet. Use `photondb import`, or compress CSV with gzip."
    ))
}

fn unreadable(error: impl std::fmt::Display) -> HttpError {
    HttpError::bad_request(format!("The body could not be read: {error}."))
}
