//! Background work for some tables, repeated by a thread that runs while there are any.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use photondb_base::{Scheduler, Task};

use super::table::OpenTable;

/// Tables that need background work.
pub(crate) struct Watch {
    /// The name of the thread.
    name: &'static str,
    watched: Mutex<Watched>,
    /// Held during the work, so that only one thread does it.
    working: Mutex<()>,
    stopped: AtomicBool,
}

#[derive(Default)]
struct Watched {
    tables: Vec<Weak<OpenTable>>,
    running: bool,
    thread: Option<Task>,
}

/// Does background work for tables.
pub(crate) trait Watcher: Send + Sync + 'static {
    fn watch(&self) -> &Watch;

    /// Whether a table still needs the work. If not, it is forgotten.
    fn concerns(&self, table: &OpenTable) -> bool;

    /// Does the work for some tables. Returns the pause before the next time.
    fn work(&self, tables: Vec<Arc<OpenTable>>) -> Duration;
}

impl Watch {
    pub(crate) fn new(name: &'static str) -> Self {
        let stopped = AtomicBool::new(false);
        Self { name, watched: Mutex::default(), working: Mutex::new(()), stopped }
    }

    /// Adds a table.
    pub(crate) fn add<W: Watcher>(watcher: &Arc<W>, table: &Arc<OpenTable>) {
        let watch = watcher.watch();
        let mut watched = watch.watched.lock();
        if !watched.tables.iter().any(|known| known.as_ptr() == Arc::as_ptr(table)) {
            watched.tables.push(Arc::downgrade(table));
        }
        if watched.running || watch.is_stopped() {
            return;
        }
        let watcher = Arc::downgrade(watcher);
        match Scheduler::current().repeat(watch.name, FIRST_PAUSE, move || run(&watcher)) {
            Ok(thread) => {
                watched.running = true;
                watched.thread = Some(thread);
            }
            Err(error) => tracing::error!(%error, name = watch.name, "could not start a background thread"),
        }
    }

    /// Does the work now, in addition to the thread.
    pub(crate) fn work_now<W: Watcher>(watcher: &W) -> Duration {
        let watch = watcher.watch();
        let _alone: MutexGuard<'_, ()> = watch.working.lock();
        let tables = {
            let mut watched = watch.watched.lock();
            watched.tables.retain(|table| {
                table.upgrade().is_some_and(|table| table.check_open().is_ok() && watcher.concerns(&table))
            });
            watched.tables.iter().filter_map(Weak::upgrade).collect()
        };
        watcher.work(tables)
    }

    /// Keeps the thread from working, if it ends its current work within `timeout`.
    pub(crate) fn try_exclude(&self, timeout: Duration) -> Option<MutexGuard<'_, ()>> {
        self.working.try_lock_for(timeout)
    }

    /// Ends the thread for good, and waits for it.
    pub(crate) fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        let thread = self.watched.lock().thread.take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("a background thread panicked");
        }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }
}

/// The pause before the first time.
const FIRST_PAUSE: Duration = Duration::from_millis(crate::limits::EXPIRY_SWEEP_MS);

/// Does the work once. Returns the pause before the next time, or `None` if the thread is no longer needed.
fn run<W: Watcher>(watcher: &Weak<W>) -> Option<Duration> {
    let watcher = watcher.upgrade()?;
    let pause = Watch::work_now(watcher.as_ref());
    let mut watched = watcher.watch().watched.lock();
    watched.running = !watched.tables.is_empty();
    watched.running.then_some(pause)
}
