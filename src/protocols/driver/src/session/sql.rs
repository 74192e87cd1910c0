//! SQL from the command line. The query `[103,{…}]` contains a request, and its result is the answer as binary JSON.
//!
//! It has the type of a call that writes, so gateways send it to the leader and never repeat it.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_server::protocol::Identity;
use photondb_server::sql_text::{SqlChannel, open_channel};
use photondb_span::Span;
use photondb_wire::{Token, write_atom};
use tokio::sync::{Mutex, Notify};

use super::Session;

const QUERY_START: &[u8] = b"[103,";

/// The SQL session of a connection, which begins with its first request.
pub(crate) struct SqlClient {
    identity: Identity,
    address: SocketAddr,
    channel: OnceLock<Arc<Mutex<Box<dyn SqlChannel>>>>,
    closing: Notify,
}

impl SqlClient {
    pub(crate) fn new(identity: Identity, address: SocketAddr) -> Self {
        Self { identity, address, channel: OnceLock::new(), closing: Notify::new() }
    }

    /// Cancels the running request.
    pub(super) fn close(&self) {
        self.closing.notify_one();
    }
}

/// The request in a call, if that is SQL.
pub(super) fn request(query: &Bytes) -> Option<Bytes> {
    let request = query.strip_prefix(QUERY_START)?.strip_suffix(b"]")?;
    request.starts_with(b"{").then(|| query.slice_ref(request))
}

impl Session {
    /// Starts a request. A connection runs one at a time.
    pub(super) fn start_sql(self: &Arc<Self>, token: Token, request: Bytes) {
        let channel = self.sql.channel.get_or_init(|| {
            let context = Arc::clone(&self.runner.context);
            let metrics = Arc::clone(&self.runner.metrics);
            Arc::new(Mutex::new(open_channel(context, metrics, self.sql.identity.clone(), self.sql.address)))
        });
        let Ok(mut channel) = Arc::clone(channel).try_lock_owned() else {
            return self.send_error(token, &ReqlError::client("This connection is already running SQL."));
        };
        let session = Arc::clone(self);
        let span = self.outbox.spans.context(token).map(Span::standing_for).unwrap_or_default();
        tokio::spawn(async move {
            let answer = tokio::select! {
                answer = async { span.around(pin!(channel.answer(request))).await } => answer,
                () = session.sql.closing.notified() => return,
            };
            drop(channel);
            session.outbox.append(|out| write_atom(token, &Datum::Binary(answer.json.into()), None, out));
            session.outbox.flush();
        });
    }
}
