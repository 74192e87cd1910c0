//! Results that are read in batches: sequences, changefeeds, and the events of trees.
//!
//! A task reads ahead. So a reader that gives up waiting loses nothing, and an unread feed delays no other.

use std::sync::Arc;
use std::time::Duration;

use photondb_datum::{Datum, json};
use photondb_server::protocol::{FeedReader, FeedRow, RowCursor};
use tokio::sync::{Mutex, MutexGuard, mpsc};
use tokio::task::AbortHandle;
use tokio::time::timeout;

use crate::error::{Error, Result};
use crate::handle::{Reply, Target};
use crate::instance::Lease;
use crate::tree::Watch;

/// Where further batches come from.
pub(crate) enum Source {
    Ended,
    Rows(Box<RowCursor>),
    Feed(Box<FeedReader>),
    Tree(Box<Watch>),
}

/// Dropping it ends the query.
pub(crate) struct Cursor {
    lease: Arc<Lease>,
    batches: Mutex<Batches>,
    reader: AbortHandle,
}

struct Batches {
    receiver: mpsc::Receiver<Result<String>>,
    /// Received, but not returned yet.
    next: Option<Result<String>>,
}

impl Cursor {
    /// `first` is a batch that has been read already.
    pub(crate) fn start(lease: &Arc<Lease>, first: Option<String>, source: Source) -> Reply {
        let (sender, receiver) = mpsc::channel(1);
        let mut closing = lease.closing();
        let task = tokio::spawn(source.send_all(sender.clone()));
        let reader = task.abort_handle();
        tokio::spawn(async move {
            let reader = task.abort_handle();
            tokio::select! {
                () = async { drop(closing.wait_for(|is_closed| *is_closed).await) } => reader.abort(),
                ended = task => if let Err(error) = ended && error.is_panic() {
                    // Otherwise the result would seem complete. The cursor may be gone.
                    drop(sender.send(Err(Error::Panic(error.to_string()))).await);
                }
            }
        });
        let batches = Mutex::new(Batches { receiver, next: first.map(Ok) });
        Target::Cursor(Arc::new(Self { lease: Arc::clone(lease), batches, reader })).into()
    }

    /// `next` returns an array of rows, or null at the end. The array is empty after the seconds in `json`, if any.
    /// `ready` waits until `next` would not.
    pub(crate) async fn call(&self, operation: &str, json: &str) -> Result<Reply> {
        match operation {
            "next" => match json.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()) {
                Some(longest) => {
                    timeout(longest, self.next()).await.unwrap_or_else(|_| Ok(Reply::Text("[]".to_owned())))
                }
                None => self.next().await,
            },
            "ready" => self.lease.while_open(async { Ok(self.ready().await) }).await.map(|_| Reply::null()),
            "close" => {
                self.reader.abort();
                Ok(Reply::null())
            }
            _ => Err(Error::unknown_operation(operation)),
        }
    }

    async fn ready(&self) -> MutexGuard<'_, Batches> {
        let mut batches = self.batches.lock().await;
        if batches.next.is_none() {
            batches.next = batches.receiver.recv().await;
        }
        batches
    }

    async fn next(&self) -> Result<Reply> {
        match self.lease.while_open(async { self.ready().await.next.take().transpose() }).await? {
            Some(batch) => Ok(Reply::Text(batch)),
            None if *self.lease.closing().borrow() => Err(Error::Closed),
            None => Ok(Reply::null()),
        }
    }
}

impl Drop for Cursor {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

impl Source {
    async fn send_all(mut self, sender: mpsc::Sender<Result<String>>) {
        loop {
            let Ok(room) = sender.reserve().await else { return };
            match self.next().await {
                Ok(Some(batch)) => room.send(Ok(batch)),
                Ok(None) => return,
                Err(error) => return room.send(Err(error)),
            }
        }
    }

    async fn next(&mut self) -> Result<Option<String>> {
        let (rows, more) = match self {
            Self::Ended => return Ok(None),
            Self::Tree(watch) => return watch.next().await.map(Some),
            Self::Rows(cursor) => cursor.next().await.map(|batch| (batch.rows, batch.more))?,
            Self::Feed(feed) => {
                let batch = feed.next().await?;
                (batch.rows.into_iter().map(FeedRow::into_datum).collect(), batch.more)
            }
        };
        if !more {
            *self = Self::Ended;
        }
        JsonRows::encode(rows).map(Some)
    }
}

/// Writes rows as a JSON array.
#[derive(Default)]
pub(crate) struct JsonRows(Vec<u8>);

impl JsonRows {
    pub(crate) fn encode(rows: Vec<Datum>) -> Result<String> {
        let mut array = Self::default();
        array.extend(rows)?;
        array.finish()
    }

    pub(crate) fn extend(&mut self, rows: Vec<Datum>) -> Result<()> {
        for row in rows {
            self.0.push(if self.0.is_empty() { b'[' } else { b',' });
            json::write(&row, &mut self.0)?;
        }
        Ok(())
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn finish(mut self) -> Result<String> {
        self.0.extend_from_slice(if self.0.is_empty() { b"[]" } else { b"]" });
        String::from_utf8(self.0).map_err(|error| Error::Invalid(error.to_string()))
    }
}
