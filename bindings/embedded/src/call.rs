//! Running an operation on a thread of the host.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use photondb_base::stack::with_stack;
use photondb_server::BoxFuture;

use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::process::Process;

/// The stack that a call needs before it checks for itself. The host chooses the size of its threads' stacks.
const STACK_BYTES_MIN: usize = 1 << 20;

thread_local! {
    static UNPARK: Waker = Arc::new(Unpark(thread::current())).into();
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// An operation in flight. Dropping it cancels the operation; writes that have been applied stay.
pub struct Call(Option<BoxFuture<'static, Result<Reply>>>);

impl Call {
    pub(crate) fn new(work: impl Future<Output = Result<Reply>> + Send + 'static) -> Self {
        Self(Some(Box::pin(work)))
    }

    /// Works on this thread until the reply is ready, or it has waited for a time.
    pub fn wait(&mut self, timeout: Duration) -> Option<Reply> {
        let mut began = None;
        loop {
            if let Poll::Ready(reply) = UNPARK.with(|waker| self.poll(&mut Context::from_waker(waker))) {
                return Some(reply);
            }
            thread::park_timeout(timeout.checked_sub(began.get_or_insert_with(Instant::now).elapsed())?);
        }
    }

    pub(crate) fn poll(&mut self, context: &mut Context<'_>) -> Poll<Reply> {
        let step = || {
            let _runtime = Process::current()?.runtime.enter();
            let mut work = self.0.take().ok_or(Error::Closed)?;
            let progress = with_stack(STACK_BYTES_MIN, || work.as_mut().poll(context));
            self.0 = progress.is_pending().then_some(work);
            progress
        };
        let progress =
            catch_unwind(AssertUnwindSafe(step)).unwrap_or_else(|panic| Poll::Ready(Err(panicked(&*panic))));
        progress.map(|result| result.unwrap_or_else(Reply::from))
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if let Some(work) = self.0.take() {
            release(work);
        }
    }
}

/// Drops a part of a database on a thread of the host. A forked child leaks it instead: it would unlock the parent's
/// directory, and wait for threads that it does not have.
pub(crate) fn release<T>(value: T) {
    let Ok(process) = Process::current() else { return std::mem::forget(value) };
    // A garbage collector has no caller to receive an error, and the panic hook has printed it.
    drop(catch_unwind(AssertUnwindSafe(|| {
        let _runtime = process.runtime.enter();
        drop(value);
    })));
}

fn panicked(panic: &(dyn Any + Send)) -> Error {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref().copied());
    Error::Panic(text.unwrap_or("no message").to_owned())
}
