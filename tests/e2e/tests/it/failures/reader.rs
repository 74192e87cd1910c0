//! A client that reads the documents of all writers. Once any client knows that a document is stored, all others must
//! find it, whatever server they read at.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use photondb_test_support::Connection;
use serde_json::json;

use super::clients::{Progress, Servers};
use super::writer::{id, table};

/// Pause between two reads, because the readers share the machine with the servers.
const PAUSE: Duration = Duration::from_millis(5);

/// Reads at a server until the test is over. Returns the number of reads.
pub fn read(server: usize, servers: &Servers, writers: &[Progress]) -> u64 {
    let mut reads = 0;
    while !servers.is_over.load(Ordering::SeqCst) {
        let Some(mut connection) = servers.connect(server) else { continue };
        while !servers.is_over.load(Ordering::SeqCst) {
            let writer = reads as usize % writers.len();
            if let Err(error) = read_last(writer, &writers[writer], &mut connection) {
                assert!(!servers.is_up(server), "a read at server {server}: {error}");
                break;
            }
            reads += 1;
            thread::sleep(PAUSE);
        }
    }
    reads
}

/// Reads the last known document of a writer, and the one that it is about to store.
fn read_last(writer: usize, progress: &Progress, connection: &mut Connection) -> Result<(), String> {
    let (seen, next) = (progress.seen.load(Ordering::SeqCst), progress.next.load(Ordering::SeqCst));
    let Some(last) = seen.checked_sub(1) else { return Ok(()) };
    let query = json!([31, [[78, [table(), id(writer, last), id(writer, next)]], "number"]]);
    let found = connection.value(&query.to_string()).map_err(|error| format!("{error:?}"))?;
    let found: Vec<u64> =
        found.as_array().into_iter().flatten().filter_map(|number| number.as_u64()).collect();
    assert!(found.contains(&last), "document {last} of writer {writer} is known, and a later read misses it");
    if found.contains(&next) {
        progress.seen.fetch_max(next + 1, Ordering::SeqCst);
    }
    Ok(())
}
