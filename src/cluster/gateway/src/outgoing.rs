//! The data for a client. One task writes it, so that no response is interrupted when the leader changes.

use std::io;
use std::pin::pin;

use parking_lot::Mutex;
use photondb_wire::spans::{RequestSpans, Requester};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;

/// Above this number of waiting bytes, no more responses are read from the leader.
const WAITING_BYTES_MAX: usize = 1024 * 1024;
/// An empty buffer is kept for the next responses if it is not larger than this, in bytes.
const KEPT_BYTES_MAX: usize = 64 * 1024;

/// The data for a client.
pub(crate) struct Outgoing {
    state: Mutex<State>,
    /// Notifies the writer.
    changed: Notify,
    /// Notifies the tasks that wait for room.
    room: Notify,
    /// Each ends when the first response to its request is appended.
    pub(crate) spans: RequestSpans,
}

#[derive(Default)]
struct State {
    bytes: Vec<u8>,
    is_closed: bool,
    /// Whether the client has disconnected. Then all data is discarded.
    is_lost: bool,
}

impl Outgoing {
    pub(crate) fn new(requester: Requester) -> Self {
        let spans = RequestSpans::new(requester);
        Self { state: Mutex::default(), changed: Notify::new(), room: Notify::new(), spans }
    }

    /// Appends data.
    pub(crate) fn append(&self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state.lock();
        let start = state.bytes.len();
        write(&mut state.bytes);
        self.spans.answered(state.bytes.get(start..).unwrap_or_default());

        if state.is_lost {
            state.bytes.clear();
        }
        if !state.bytes.is_empty() {
            self.changed.notify_one();
        }
    }

    /// Waits until more responses should be read.
    pub(crate) async fn wait_for_room(&self) {
        loop {
            let mut room = pin!(self.room.notified());
            // A notification between the check and the wait must not be missed.
            room.as_mut().enable();
            if self.state.lock().bytes.len() <= WAITING_BYTES_MAX {
                return;
            }
            room.await;
        }
    }

    /// Discards all data from now on, because the client has disconnected.
    pub(crate) fn discard(&self) {
        let mut state = self.state.lock();
        (state.is_lost, state.bytes) = (true, Vec::new());
        self.room.notify_waiters();
    }

    /// Ends the writer as soon as all data is sent.
    pub(crate) fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }

    /// Writes the data to a socket until [`Outgoing::close`] is called.
    pub(crate) async fn run(&self, mut socket: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut sending = Vec::new();
        loop {
            let is_closed = {
                let mut state = self.state.lock();
                std::mem::swap(&mut state.bytes, &mut sending);
                state.is_closed
            };
            if !sending.is_empty() {
                self.room.notify_waiters();
                socket.write_all(&sending).await?;
                socket.flush().await?;
                sending.clear();
                if sending.capacity() > KEPT_BYTES_MAX {
                    sending = Vec::new();
                }
            } else if is_closed {
                return socket.shutdown().await;
            } else {
                self.changed.notified().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, duplex};
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn all_tasks_that_wait_for_room_continue() {
        let outgoing = Outgoing::new(Requester::Server);
        outgoing.append(|out| out.resize(2 * WAITING_BYTES_MAX, 7));
        let (socket, mut client) = duplex(1000);
        let mut received = Vec::new();
        let waiting = async {
            tokio::join!(outgoing.wait_for_room(), outgoing.wait_for_room());
            outgoing.close();
        };
        let all = async { tokio::join!(waiting, outgoing.run(socket), client.read_to_end(&mut received)) };
        timeout(Duration::from_secs(60), all).await.expect("nothing waits for ever").1.expect("written");
        assert_eq!(received.len(), 2 * WAITING_BYTES_MAX);
    }
}
