//! Replies for an event loop, which a socket announces.

use std::collections::HashMap;
use std::future::poll_fn;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use tokio::task::AbortHandle;

use crate::call::Call;
use crate::handle::Reply;
use crate::process::Process;

/// The calls of one event loop, by numbers that it chooses. Dropping it cancels them.
#[derive(Default)]
pub struct Inbox(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    running: HashMap<u32, AbortHandle>,
    replies: Vec<(u32, Reply)>,
    signal: Option<UnixStream>,
}

impl Inbox {
    /// Returns a socket that receives a byte whenever there are new replies. Call this before [`Inbox::start`].
    pub fn connect(&self) -> io::Result<OwnedFd> {
        let (signal, receiver) = UnixStream::pair()?;
        signal.set_nonblocking(true)?;
        self.0.lock().signal = Some(signal);
        Ok(receiver.into())
    }

    /// Returns the reply if the call needs no waiting. Otherwise the runtime continues it: it may hold a lock that a
    /// blocking call of the same thread needs.
    pub fn start(&self, number: u32, mut call: Call) -> Option<Reply> {
        if let Poll::Ready(reply) = call.poll(&mut Context::from_waker(Waker::noop())) {
            return Some(reply);
        }
        let process = match Process::current() {
            Ok(process) => process,
            Err(error) => return Some(error.into()),
        };
        let shared = Arc::clone(&self.0);
        let mut state = self.0.lock();
        let task = process.runtime.spawn(async move {
            let reply = poll_fn(|context| call.poll(context)).await;
            shared.lock().deliver(number, reply);
        });
        state.running.insert(number, task.abort_handle());
        None
    }

    /// Cancels a call. Its reply may be in the inbox already.
    pub fn cancel(&self, number: u32) {
        if Process::current().is_ok()
            && let Some(task) = self.0.lock().running.remove(&number)
        {
            task.abort();
        }
    }

    /// Removes the replies that have arrived.
    pub fn take(&self) -> Vec<(u32, Reply)> {
        Process::current().map(|_| std::mem::take(&mut self.0.lock().replies)).unwrap_or_default()
    }
}

impl State {
    fn deliver(&mut self, number: u32, reply: Reply) {
        self.running.remove(&number);
        if self.replies.is_empty()
            && let Some(signal) = &mut self.signal
        {
            // A full socket wakes its reader too, and a closed one has none.
            signal.write_all(&[0]).unwrap_or_default();
        }
        self.replies.push((number, reply));
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        if Process::current().is_ok() {
            self.0.lock().running.values().for_each(AbortHandle::abort);
        }
    }
}
