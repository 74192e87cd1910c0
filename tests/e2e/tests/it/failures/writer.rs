//! A client that writes numbered documents, and reads each one after it was acknowledged.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Connection, Failure};
use serde_json::{Value, json};

use super::clients::{Progress, Servers};

/// The number of `ReqlOpIndeterminateError`.
const INDETERMINATE: u64 = 4_200_000;
/// Pause between two documents, because the writers share the machine with the servers.
const PAUSE: Duration = Duration::from_millis(10);

/// What a writer has seen.
#[derive(Default)]
pub struct Written {
    /// The documents that were acknowledged.
    pub stored: Vec<u64>,
    /// Those that may have been stored.
    pub unknown: Vec<u64>,
    /// Everything that no client of a running server should see.
    pub errors: Vec<String>,
}

pub fn table() -> Value {
    json!([15, ["writes"]])
}

/// All documents of a writer have the same prefix, so feeds keep their order in a partitioned table, too.
pub fn id(writer: usize, number: impl Into<Value>) -> Value {
    json!([2, [writer, number.into()]])
}

/// Writes at a server until the test is over.
pub fn write(writer: usize, server: usize, servers: &Servers, progress: &Progress) -> Written {
    let mut written = Written::default();
    while !servers.is_over.load(Ordering::SeqCst) {
        if let Some(mut connection) = servers.connect(server) {
            while !servers.is_over.load(Ordering::SeqCst) {
                let failed = store(writer, &mut connection, progress, &mut written);
                if let Some(error) = failed {
                    if servers.is_up(server) {
                        written.errors.push(format!("writer {writer} at server {server}: {error}"));
                    }
                    break;
                }
                thread::sleep(PAUSE);
            }
        }
    }
    written
}

/// Writes the next document and reads it. Returns an error that should not happen.
fn store(
    writer: usize,
    connection: &mut Connection,
    progress: &Progress,
    written: &mut Written,
) -> Option<Failure> {
    let number = progress.next.load(Ordering::SeqCst);
    let id = id(writer, number);
    // Shorter documents would stay on all servers.
    let document = json!({"id": id, "writer": writer, "number": number, "text": "x".repeat(100)});
    let begun = Instant::now();
    let outcome = connection.value(&json!([56, [table(), document]]).to_string());
    progress.next.store(number + 1, Ordering::SeqCst);
    match outcome {
        Ok(summary) => {
            assert_eq!(summary["inserted"], json!(1), "{summary}");
            progress.stored(begun);
            progress.seen.fetch_max(number + 1, Ordering::SeqCst);
            written.stored.push(number);
        }
        Err(error) => {
            written.unknown.push(number);
            let is_indeterminate =
                matches!(&error, Failure::Server(answer) if answer.error == Some(INDETERMINATE));
            progress.unknown.fetch_add(u64::from(is_indeterminate), Ordering::SeqCst);
            return if is_indeterminate { None } else { Some(error) };
        }
    }
    match connection.value(&json!([16, [table(), id]]).to_string()) {
        Ok(found) => {
            assert_eq!(found["number"], json!(number), "a stored document is missing");
            None
        }
        Err(error) => Some(error),
    }
}
