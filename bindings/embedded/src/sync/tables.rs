//! Drives a replica of tables.

use std::convert::Infallible;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_server::auth::random_bytes;
use photondb_storage::Engine;
use photondb_sync::{CatalogTables, Replica, ServerMessage, Shape, SyncError};
use tokio::task::spawn_blocking;
use url::Url;

use super::control::{Attempt, Control, now_ms};
use super::options::parse_shape;
use super::socket::Dialer;
use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::{Instance, components};

pub(super) struct TableCopy {
    /// `None` after the database was closed.
    replica: Mutex<Option<Replica>>,
    engine: Weak<dyn Engine>,
    control: Arc<Control>,
    is_writable: bool,
}

impl TableCopy {
    pub(super) fn open(
        instance: &Instance,
        control: &Arc<Control>,
        shapes: Option<&[Shape]>,
        is_writable: bool,
    ) -> Result<Arc<Self>> {
        let database = components(&instance.context)?;
        let woken = Arc::clone(control);
        let tables = CatalogTables::new(
            Arc::clone(&database.catalog),
            Arc::clone(&database.sources.shards),
            Arc::clone(&database.engine),
            new_id,
            Arc::new(move || woken.changed.notify_one()),
        );
        let outbox = tables.outbox();
        let mut replica = Replica::open(Arc::clone(&database.engine), Box::new(tables))?;
        if let Some(shapes) = shapes {
            replica.set_listed(shapes)?;
        }
        if is_writable {
            database.catalog.tables().set_outbox(outbox);
        }
        control.set_synced_at(replica.synced_at_ms());
        Ok(Arc::new(Self {
            replica: Mutex::new(Some(replica)),
            engine: Arc::downgrade(&database.engine),
            control: Arc::clone(control),
            is_writable,
        }))
    }

    /// Waits for the running step, and prevents further ones.
    pub(super) fn close(&self) {
        *self.replica.lock() = None;
    }

    pub(super) fn pending(&self) -> Result<u64> {
        Ok(Replica::pending_in(self.engine.upgrade().ok_or(Error::Closed)?.as_ref())?)
    }

    /// Runs an operation of `db.sync`. Blocks.
    pub(super) fn call(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        self.with(|replica| {
            match operation {
                "follow" => replica.follow(&parse_shape(text, json)?)?,
                "unfollow" => replica.unfollow(&parse_shape(text, json)?)?,
                "dismiss" => replica.dismiss(text)?,
                "resend" | "call" if !self.is_writable => {
                    return Err(Error::Invalid("The replica is read-only.".to_owned()));
                }
                "resend" => {
                    let rows = json::parse_exact(json.as_bytes(), ParseLimits::default())?;
                    replica.resend(text, &rows, new_id())?;
                }
                "call" => {
                    let arguments = json::parse_exact(json.as_bytes(), ParseLimits::default())?;
                    replica.call(text, arguments, new_id())?;
                }
                "rejected" => return Reply::value(&Datum::array(replica.rejected()?)),
                _ => return Err(Error::unknown_operation(operation)),
            }
            self.control.changed.notify_one();
            Ok(Reply::null())
        })
    }

    pub(super) async fn request_barrier(self: &Arc<Self>) -> Result<u64> {
        self.in_background(|replica| Ok(replica.request_barrier()?)).await
    }

    /// Exchanges messages until the connection fails.
    pub(super) async fn follow_server(
        self: &Arc<Self>,
        dialer: &Dialer,
        url: &Url,
        attempt: &Attempt,
    ) -> Result<Infallible> {
        let mut socket = dialer.connect(url, attempt.token.as_deref()).await?;
        self.in_background(|replica| {
            replica.disconnect();
            Ok(())
        })
        .await?;
        loop {
            let received = tokio::select! {
                received = socket.receive() => Some(received?),
                () = self.control.changed.notified() => None,
            };
            let attempt = attempt.clone();
            for text in
                self.in_background(move |replica| step(replica, received.as_deref(), &attempt)).await?
            {
                socket.send(text);
            }
        }
    }

    pub(super) fn with<T>(&self, work: impl FnOnce(&mut Replica) -> Result<T>) -> Result<T> {
        work(self.replica.lock().as_mut().ok_or(Error::Closed)?)
    }

    async fn in_background<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&mut Replica) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let copy = Arc::clone(self);
        spawn_blocking(move || copy.with(work)).await.map_err(|panic| Error::Panic(panic.to_string()))?
    }
}

fn new_id() -> u128 {
    u128::from_le_bytes(random_bytes())
}

/// Handles a message, if there is one, and returns those to send.
fn step(replica: &mut Replica, received: Option<&[u8]>, attempt: &Attempt) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    if !attempt.is_current() {
        return Ok(texts);
    }
    if let Some(json) = received {
        match replica.receive(ServerMessage::parse(json).ok_or(SyncError::Protocol)?, now_ms()) {
            Err(error @ SyncError::OtherUser { .. }) => return Err(Error::Denied(error.to_string())),
            handled => handled?,
        }
    }
    while let Some(message) = replica.next_message(now_ms())? {
        texts.push(message.encode()?);
    }
    attempt.update(|state| {
        state.set_connected(
            replica.is_live(),
            replica.passed_barrier(),
            replica.refusal().map(|refusal| refusal.message.clone()),
        );
        state.synced_at_ms = replica.synced_at_ms();
    });
    Ok(texts)
}
