//! A reader that pauses while one query updates a whole table of large documents.

use std::time::Instant;

use photondb_client::{Connection, Term};

use super::{Notes, notes};
use crate::error::LoadError;
use crate::process::Processes;
use crate::server::PATIENCE;

const TEXT_BYTES: usize = 1000;

/// Fails unless the reader gets every change afterwards.
pub(super) fn measure(documents: u64) -> Result<(), LoadError> {
    let server = Notes::start(documents, 1)?;
    let update = |letter: &str| -> Result<f64, LoadError> {
        let text = letter.repeat(TEXT_BYTES);
        let began = Instant::now();
        server.run(&notes().update(Term::object(&[("text", text.as_str().into())])))?;
        Ok(began.elapsed().as_secs_f64())
    };
    update("a")?;
    let alone = update("b")?;

    let mut reader = Connection::open(&server.options())?;
    reader.set_read_timeout(Some(PATIENCE))?;
    let token = reader.send(&notes().changes().option("changefeed_queue_size", documents as f64).start())?;
    reader.receive(token)?;
    let followed = update("c")?;
    let resident_bytes = server.processes.as_ref().and_then(Processes::resident_bytes).unwrap_or(0);

    let mut received = 0;
    while received < documents {
        reader.continue_query(token)?;
        let rows = reader.receive(token)?.rows;
        if let Some(notice) = rows.iter().find_map(|row| row.get("error")) {
            return Err(LoadError::Answer(notice.print()));
        }
        received += rows.len() as u64;
    }

    println!("a paused reader has received all {received} changes of 1 kB");
    println!("their update took {followed:.1} s, and {alone:.1} s without the feed");
    println!("the server then had {} MB of resident memory", resident_bytes / 1_000_000);
    Ok(())
}
