//! The outgoing data of a connection.
//!
//! Any task can append a response and write directly to the socket. If the socket cannot take all
//! of it, the connection's writer sends the rest. So responses need not be passed to another task,
//! and several responses can be sent with one write.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use photondb_wire::spans::RequestSpans;
use tokio::sync::Notify;

use crate::socket::DriverSocket;
use photondb_server::limits::OUTPUT_BYTES_MAX;

/// An empty buffer is kept for the next response if it is not larger than this, in bytes.
const KEPT_BYTES_MAX: usize = 64 * 1024;

/// The outgoing data of a connection.
pub(crate) struct Outbox {
    socket: DriverSocket,
    state: Mutex<State>,
    /// Notifies the writer about data that the socket could not take.
    left: Notify,
    /// Notifies tasks that wait for room.
    room: Notify,
    closed: AtomicBool,
    /// Each ends when the first response to its request is appended.
    pub(crate) spans: RequestSpans,
}

#[derive(Default)]
struct State {
    bytes: Vec<u8>,
    /// Number of bytes at the start of `bytes` that have been sent.
    sent: usize,
    /// Whether the socket is full. Then only the writer sends.
    blocked: bool,
}

impl Outbox {
    pub(crate) fn new(socket: DriverSocket, spans: RequestSpans) -> Self {
        Self {
            socket,
            state: Mutex::new(State::default()),
            left: Notify::new(),
            room: Notify::new(),
            closed: AtomicBool::new(false),
            spans,
        }
    }

    pub(crate) fn socket(&self) -> &DriverSocket {
        &self.socket
    }

    /// Appends a response, which is sent by the next [`Outbox::flush`] or [`Outbox::send`].
    pub(crate) fn append(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state.lock();
        if !self.is_closed() {
            let start = state.bytes.len();
            write(&mut state.bytes);
            self.spans.answered(state.bytes.get(start..).unwrap_or_default());
        }
    }

    /// Appends a response and sends all waiting data.
    pub(crate) fn send(&self, bytes: &[u8]) {
        self.append(|out| out.extend_from_slice(bytes));
        self.flush();
    }

    /// Sends as much as the socket can take. The writer sends the rest.
    pub(crate) fn flush(&self) {
        let mut state = self.state.lock();
        if state.blocked || state.is_empty() {
            return;
        }
        match self.push(&mut state) {
            Ok(true) => {}
            Ok(false) => {
                state.blocked = true;
                self.left.notify_one();
            }
            Err(_) => self.close_locked(&mut state),
        }
    }

    /// Whether another response can be appended. Always true after the connection was closed.
    pub(crate) fn has_room(&self) -> bool {
        self.is_closed() || self.state.lock().waiting() < OUTPUT_BYTES_MAX
    }

    /// Waits until another response can be appended. Queries call it before they create one.
    pub(crate) async fn wait_for_room(&self) {
        // This is nearly always true, and cheaper than registering for a notification.
        if self.has_room() {
            return;
        }
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            if self.has_room() {
                return;
            }
            room.await;
        }
    }

    /// Sends the data that `flush` could not send, until the connection ends.
    pub(crate) async fn run_writer(&self) -> io::Result<()> {
        loop {
            self.left.notified().await;
            loop {
                if self.is_closed() {
                    return Ok(());
                }
                tokio::select! {
                    writable = self.socket.writable() => writable?,
                    // The connection was closed, whose client may never read the rest.
                    () = self.left.notified() => continue,
                }
                let mut state = self.state.lock();
                match self.push(&mut state) {
                    Ok(true) => {
                        state.blocked = false;
                        break;
                    }
                    Ok(false) => {}
                    Err(error) => {
                        self.close_locked(&mut state);
                        return Err(error);
                    }
                }
            }
        }
    }

    /// Waits until all data has been sent. The writer must be running.
    pub(crate) async fn drain(&self) {
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            room.as_mut().enable();
            self.flush();
            if self.is_closed() || self.state.lock().is_sent() {
                return;
            }
            room.await;
        }
    }

    /// Discards waiting data and all later responses.
    pub(crate) fn close(&self) {
        self.close_locked(&mut self.state.lock());
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Writes data to the socket. Returns true if everything has been sent, and false if the socket
    /// is full.
    fn push(&self, state: &mut State) -> io::Result<bool> {
        let done = loop {
            let rest = state.bytes.get(state.sent..).unwrap_or_default();
            let outcome = if rest.is_empty() {
                self.socket.try_flush().map(|()| None)
            } else {
                self.socket.try_write(rest).map(Some)
            };
            match outcome {
                Ok(None) => break true,
                Ok(Some(0)) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(Some(count)) => state.sent += count,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        };
        if done {
            state.sent = 0;
            if state.bytes.capacity() > KEPT_BYTES_MAX {
                state.bytes = Vec::new();
            } else {
                state.bytes.clear();
            }
        } else if state.sent >= state.bytes.len() / 2 {
            state.bytes.drain(..state.sent);
            state.sent = 0;
        }
        if state.waiting() < OUTPUT_BYTES_MAX {
            self.room.notify_waiters();
        }
        Ok(done)
    }

    fn close_locked(&self, state: &mut State) {
        self.closed.store(true, Ordering::Release);
        *state = State::default();
        self.room.notify_waiters();
        self.left.notify_one();
    }
}

impl State {
    fn waiting(&self) -> usize {
        self.bytes.len() - self.sent
    }

    fn is_empty(&self) -> bool {
        self.waiting() == 0
    }

    /// Whether no data is left, neither here nor in the TLS session.
    fn is_sent(&self) -> bool {
        self.is_empty() && !self.blocked
    }
}
