//! The threads that serve connections.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_server::protocol::{ConnectionPermit, ProtocolState};
use tokio::sync::mpsc;
use tokio::task::{LocalSet, spawn_local};

use crate::connection;

/// Maximum number of threads.
const THREADS_MAX: usize = 4;

/// A client after the handshake.
pub(crate) struct Connected {
    pub(crate) connection: quinn::Connection,
    pub(crate) client: SocketAddr,
    pub(crate) server: ProtocolState,
    /// Counts the connection.
    pub(crate) permit: ConnectionPermit,
}

/// Threads that end, with all their connections, when this is dropped.
pub(crate) struct Threads {
    queues: Vec<mpsc::UnboundedSender<Connected>>,
    next: AtomicUsize,
}

impl Threads {
    pub(crate) fn start() -> io::Result<Self> {
        let count = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        let queues = (0..count).map(|_| start()).collect::<Result<_, _>>()?;
        Ok(Self { queues, next: AtomicUsize::new(0) })
    }

    /// Serves a connection on the next thread.
    pub(crate) fn serve(&self, connected: Connected) {
        let next = self.next.fetch_add(1, Ordering::Relaxed) % self.queues.len();
        // The thread only ends with this object.
        drop(self.queues[next].send(connected));
    }
}

fn start() -> io::Result<mpsc::UnboundedSender<Connected>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (queue, mut arrivals) = mpsc::unbounded_channel();
    let serve = move || {
        let connections = LocalSet::new();
        connections.block_on(&runtime, async move {
            while let Some(connected) = arrivals.recv().await {
                spawn_local(connection::serve(connected));
            }
        });
    };
    let thread = thread::Builder::new().name("rpc".to_owned()).stack_size(THREAD_STACK_BYTES);
    thread.spawn(serve)?;
    Ok(queue)
}
