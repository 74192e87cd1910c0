//! The addon for Node.js: the calls of `photondb-embedded`. The package's interface is in `lib/`.
//!
//! Invariants: no thread of the database calls JavaScript, so a worker can end at any time.
//!
//! Does not know about: the operations, their arguments and their errors.

use std::os::fd::IntoRawFd;
use std::time::Duration;

use napi::Either;
use napi::bindgen_prelude::External;
use napi_derive::napi;
use photondb_embedded::{Handle, Inbox, Reply};

type Value = Either<String, External<Handle>>;

fn value(reply: Reply) -> Value {
    match reply {
        Reply::Text(text) => Either::A(text),
        Reply::Handle(handle) => Either::B(External::new(handle)),
    }
}

/// The handle that opens databases.
#[napi]
pub fn process() -> External<Handle> {
    External::new(Handle::process())
}

/// Runs an operation, and blocks until it has a reply.
#[napi]
pub fn call(handle: &External<Handle>, operation: String, text: String, json: String) -> Option<Value> {
    handle.call(operation, text, json).wait(Duration::MAX).map(value)
}

/// Creates an inbox, and the descriptor of its socket, which the caller then owns.
#[napi]
pub fn inbox() -> napi::Result<(External<Inbox>, i32)> {
    let inbox = Inbox::default();
    let descriptor = inbox.connect()?.into_raw_fd();
    Ok((External::new(inbox), descriptor))
}

/// Starts an operation. Returns its reply, or null if that will arrive in the inbox.
#[napi]
pub fn start(
    inbox: &External<Inbox>,
    number: u32,
    handle: &External<Handle>,
    operation: String,
    text: String,
    json: String,
) -> Option<Value> {
    inbox.start(number, handle.call(operation, text, json)).map(value)
}

/// Removes the replies of an inbox, with the numbers of their calls.
#[napi]
pub fn take(inbox: &External<Inbox>) -> Vec<(u32, Value)> {
    inbox.take().into_iter().map(|(number, reply)| (number, value(reply))).collect()
}
