//! The messages that the queries of one connection have ready. The connection sends them together.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::yield_now;

/// Size of the waiting messages from which queries pause, in bytes. Changes then stay with their feeds, which share a limit.
const WAITING_BYTES_MAX: usize = 64 * 1024;

/// Messages in their order. Clones share them.
#[derive(Clone, Default)]
pub struct MessageQueue(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    room: Notify,
}

#[derive(Default)]
struct State {
    /// `None` if nothing has been added, not even an empty list.
    texts: Option<Vec<String>>,
    bytes: usize,
    /// Whether the client has not accepted the last messages yet.
    is_stalled: bool,
    /// A connection needs none, because it polls its queries itself.
    taker: Option<Waker>,
}

impl State {
    fn has_room(&self) -> bool {
        !self.is_stalled && self.bytes < WAITING_BYTES_MAX
    }
}

impl MessageQueue {
    /// Adds messages, with or without room.
    pub fn push(&self, texts: impl IntoIterator<Item = String>) {
        let state = &mut *self.0.state.lock();
        let waiting = state.texts.get_or_insert_default();
        for text in texts {
            state.bytes += text.len();
            waiting.push(text);
        }
        state.taker.take().into_iter().for_each(Waker::wake);
    }

    /// Waits for room, and adds messages.
    pub async fn send(&self, texts: impl IntoIterator<Item = String>) {
        self.room().await;
        self.push(texts);
    }

    /// Whether more messages are welcome.
    pub fn has_room(&self) -> bool {
        self.0.state.lock().has_room()
    }

    /// Waits until more messages are welcome.
    pub async fn room(&self) {
        if !self.has_room() {
            // Idle queries should need no memory for this.
            Box::pin(self.wait_for_room()).await;
        }
    }

    async fn wait_for_room(&self) {
        // Those that have been waiting come first, or an endless result would starve them.
        yield_now().await;
        loop {
            let notified = self.0.room.notified();
            if self.has_room() {
                return;
            }
            notified.await;
        }
    }

    /// Removes all messages. `None` if nothing has been added.
    pub fn take(&self) -> Option<Vec<String>> {
        self.change(|state| {
            state.bytes = 0;
            state.texts.take()
        })
    }

    /// The same for a taker on another task than the queries.
    pub fn poll_take(&self, context: &Context<'_>) -> Poll<Vec<String>> {
        self.0.state.lock().taker = Some(context.waker().clone());
        self.take().map_or(Poll::Pending, Poll::Ready)
    }

    /// Notes whether the client has yet to accept the messages that were taken.
    pub fn set_stalled(&self, is_stalled: bool) {
        self.change(|state| state.is_stalled = is_stalled);
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let had_room = state.has_room();
        let result = change(&mut state);
        if !had_room && state.has_room() {
            self.0.room.notify_waiters();
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn queries_pause_while_the_queue_is_full_or_the_client_stalls() {
        let queue = MessageQueue::default();
        let has_room = async || timeout(Duration::from_millis(10), queue.room()).await.is_ok();
        queue.send(["x".repeat(WAITING_BYTES_MAX)]).await;
        assert!(!has_room().await);

        queue.set_stalled(true);
        assert_eq!(queue.take().map(|texts| texts.len()), Some(1));
        assert!(!has_room().await);

        tokio::join!(queue.send([]), async { queue.set_stalled(false) });
        assert_eq!([queue.take(), queue.take()], [Some(Vec::new()), None]);
    }
}
