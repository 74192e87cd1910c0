//! Reads many tables in parallel, all at nearly the same point in time.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_datum::pseudo::keeping_microseconds;

use crate::command_error::CommandError;
use crate::session::{Rows, Session, SessionPool};

/// Maximum number of queries that a session starts together, because each one keeps its first rows
/// in memory.
const READS_OPEN_MAX: usize = 256;

/// Part of the help of `export`.
pub const CONSISTENCY: &str = "\
Each table is read by a query of its own, so one may include writes that another lacks. For a
consistent state, stop all writers, or use `photondb dump`.";

/// Reads tables in several sessions. `queries` contains one query for each table. `take` processes
/// its rows on one of several threads, and `done` receives the result on the caller's thread.
pub fn read_tables<T: Send>(
    pool: &SessionPool,
    clients: usize,
    queries: &[Vec<u8>],
    take: impl Fn(usize, Rows<'_>) -> Result<T, CommandError> + Sync,
    mut done: impl FnMut(usize, T) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let clients = clients.clamp(1, queries.len().max(1));
    let sessions = (0..clients).map(|_| pool.open()).collect::<Result<Vec<Session>, _>>()?;
    let stop = AtomicBool::new(false);
    let (sender, receiver) = sync_channel(clients);
    thread::scope(|scope| {
        for (number, mut session) in sessions.into_iter().enumerate() {
            let mine: Vec<usize> = (number..queries.len()).step_by(clients).collect();
            let (sender, take, stop) = (sender.clone(), &take, &stop);
            let work =
                move || keeping_microseconds(|| read_some(&mut session, queries, &mine, take, &sender, stop));
            // Documents may be deeply nested.
            let thread = thread::Builder::new().stack_size(THREAD_STACK_BYTES);
            thread.spawn_scoped(scope, work).map_err(CommandError::Thread)?;
        }
        drop(sender);
        let outcome = receiver.iter().try_for_each(|read| {
            let (table, value) = read?;
            done(table, value)
        });
        // Threads that are sending a result end when the receiver is dropped.
        stop.store(true, Ordering::Relaxed);
        drop(receiver);
        outcome
    })
}

type Read<T> = Result<(usize, T), CommandError>;

fn read_some<T: Send>(
    session: &mut Session,
    queries: &[Vec<u8>],
    mine: &[usize],
    take: &(impl Fn(usize, Rows<'_>) -> Result<T, CommandError> + Sync),
    sender: &SyncSender<Read<T>>,
    stop: &AtomicBool,
) {
    for together in mine.chunks(READS_OPEN_MAX) {
        let mut tickets = Vec::with_capacity(together.len());
        for table in together {
            match session.send(&queries[*table]) {
                Ok(ticket) => tickets.push((*table, ticket)),
                Err(error) => return drop(sender.send(Err(error))),
            }
        }
        for (table, ticket) in tickets {
            if stop.load(Ordering::Relaxed) {
                return;
            }
            let read = session.receive_documents(ticket).and_then(|rows| take(table, rows));
            let failed = read.is_err();
            if sender.send(read.map(|value| (table, value))).is_err() || failed {
                return;
            }
        }
    }
}
