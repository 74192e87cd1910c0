//! A thread that repeats work after pauses.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

/// A thread that repeats work. Dropping this ends the thread at its next pause.
pub(crate) struct PeriodicThread {
    running: Sender<()>,
    thread: JoinHandle<()>,
}

impl PeriodicThread {
    /// Starts the thread with a pause. `work` returns the next pause, or `None` to end.
    pub(crate) fn start(
        builder: Builder,
        mut pause: Duration,
        mut work: impl FnMut() -> Option<Duration> + Send + 'static,
    ) -> io::Result<Self> {
        let (running, stopped) = mpsc::channel();
        let thread = builder.spawn(move || {
            while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                let Some(next) = work() else { return };
                pause = next;
            }
        })?;
        Ok(Self { running, thread })
    }

    /// Ends the thread, and waits for the work that it has begun.
    pub(crate) fn stop(self) {
        drop(self.running);
        if self.thread.join().is_err() {
            tracing::error!("a background thread panicked");
        }
    }
}
