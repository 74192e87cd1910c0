//! Background work as steps. A server gives each task a thread. A host without threads calls the steps itself.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, TryRecvError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::limits::THREAD_STACK_BYTES;
use crate::platform::Instant;

thread_local! {
    static CURRENT: RefCell<Scheduler> = const { RefCell::new(Scheduler(None)) };
    /// Counts checks for cancellation, of which every 256th reads the clock.
    static CHECKS: Cell<u8> = const { Cell::new(0) };
}

/// Runs background work: on threads, unless it is [manual](Self::manual).
#[derive(Clone)]
pub struct Scheduler(Option<Rc<RefCell<Vec<Entry>>>>);

/// Where a manual scheduler may run a task. Each kind also runs where the later ones do.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Kind {
    /// In the middle of any work.
    Watchdog,
    /// While a query waits.
    Job,
    /// Between queries.
    Periodic,
}

/// Returns the pause before the next step, or `None` to end the task.
type Step = Box<dyn FnMut() -> Option<Duration> + Send>;

struct Entry {
    kind: Kind,
    due: Instant,
    step: Step,
    stopped: Receiver<()>,
}

/// Background work. Dropping this ends it at its next pause.
#[must_use]
pub struct Task {
    running: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Scheduler {
    /// A scheduler that starts no threads. Its owner calls [`Scheduler::step`].
    pub fn manual() -> Self {
        Self(Some(Rc::default()))
    }

    /// The scheduler of the innermost [`Scheduler::scope`], or else the one with threads.
    pub fn current() -> Self {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Does some work with this as the current scheduler.
    pub fn scope<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Restores the previous scheduler, also after a panic.
        struct Restore(Scheduler);
        impl Drop for Restore {
            fn drop(&mut self) {
                CURRENT.set(self.0.clone());
            }
        }
        let _restore = Restore(CURRENT.replace(self.clone()));
        work()
    }

    /// Whether other work goes on while a query blocks.
    pub fn has_threads(&self) -> bool {
        self.0.is_none()
    }

    /// Starts a job: work that runs once, and that queries may wait for.
    pub fn spawn(&self, name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<Task> {
        let mut work = Some(work);
        let step = move || {
            work.take()?();
            None
        };
        self.start(name, Kind::Job, Duration::ZERO, Box::new(step))
    }

    /// Calls `step` after a pause. It returns the next pause, or `None` to end.
    pub fn repeat(
        &self,
        name: &str,
        pause: Duration,
        step: impl FnMut() -> Option<Duration> + Send + 'static,
    ) -> io::Result<Task> {
        self.start(name, Kind::Periodic, pause, Box::new(step))
    }

    /// Like [`Scheduler::repeat`], for a step that cancels work. In WebAssembly it runs within that work's checks for
    /// cancellation, so it must need none of its locks.
    pub fn watchdog(
        &self,
        name: &str,
        pause: Duration,
        step: impl FnMut() -> Option<Duration> + Send + 'static,
    ) -> io::Result<Task> {
        self.start(name, Kind::Watchdog, pause, Box::new(step))
    }

    fn start(&self, name: &str, kind: Kind, mut pause: Duration, mut step: Step) -> io::Result<Task> {
        let (running, stopped) = mpsc::channel();
        if let Some(entries) = &self.0 {
            entries.borrow_mut().push(Entry { kind, due: Instant::now() + pause, step, stopped });
            return Ok(Task { running, thread: None });
        }
        let thread =
            thread::Builder::new().name(name.to_owned()).stack_size(THREAD_STACK_BYTES).spawn(move || {
                while kind == Kind::Job || stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                    let Some(next) = step() else { return };
                    pause = next;
                }
            })?;
        Ok(Task { running, thread: Some(thread) })
    }

    /// Lets jobs advance, in a loop that waits for one. Without threads this runs them, and does not pause.
    pub fn wait(&self, pause: Duration) {
        if self.has_threads() { thread::sleep(pause) } else { self.finish_jobs() }
    }

    /// Runs the jobs of a manual scheduler, and those that they start.
    pub fn finish_jobs(&self) {
        while self.run_due(Kind::Job) {}
    }

    /// Runs one step of each task of a manual scheduler that is due.
    pub fn step(&self) {
        self.run_due(Kind::Periodic);
    }

    /// The time until a manual scheduler needs its next step. `None` if it has no tasks.
    pub fn due_in(&self) -> Option<Duration> {
        let entries = self.0.as_ref()?.borrow();
        let due = entries.iter().filter(|entry| entry.is_wanted()).map(|entry| entry.due).min()?;
        Some(due.saturating_duration_since(Instant::now()))
    }

    /// Gives watchdogs a turn from time to time.
    pub(crate) fn poll_watchdogs() {
        if CHECKS.replace(CHECKS.get().wrapping_add(1)) == 0 {
            Self::current().run_due(Kind::Watchdog);
        }
    }

    /// Returns whether there was a job among the tasks.
    fn run_due(&self, kind_max: Kind) -> bool {
        let Some(entries) = &self.0 else { return false };
        let now = Instant::now();
        let is_due = |entry: &mut Entry| entry.kind <= kind_max && (entry.due <= now || !entry.is_wanted());
        // Steps may start tasks, so the list is not borrowed while they run.
        let due: Vec<Entry> = entries.borrow_mut().extract_if(.., is_due).collect();
        let has_job = due.iter().any(|entry| entry.kind == Kind::Job);
        for mut entry in due.into_iter().filter(Entry::is_wanted) {
            if let Some(pause) = self.scope(&mut entry.step) {
                entry.due = Instant::now() + pause;
                entries.borrow_mut().push(entry);
            }
        }
        has_job
    }
}

impl Entry {
    fn is_wanted(&self) -> bool {
        self.kind == Kind::Job || self.stopped.try_recv() == Err(TryRecvError::Empty)
    }
}

impl Task {
    /// Whether [`Task::join`] might have to wait.
    pub fn has_running_thread(&self) -> bool {
        self.thread.as_ref().is_some_and(|thread| !thread.is_finished())
    }

    /// Ends the task, and waits for the step that it has begun. Fails if its thread has panicked.
    pub fn join(self) -> thread::Result<()> {
        drop(self.running);
        self.thread.map_or(Ok(()), JoinHandle::join)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_runs_jobs_and_their_jobs_but_nothing_periodic() {
        let scheduler = Scheduler::manual();
        let (sender, events) = mpsc::channel();
        let periodic = sender.clone();
        let step = move || periodic.send("step").ok().map(|()| Duration::from_secs(3600));
        let task = scheduler.repeat("periodic", Duration::ZERO, step).unwrap();
        let inner = move || sender.send("job").unwrap();
        drop(scheduler.spawn("outer", move || drop(Scheduler::current().spawn("inner", inner))));
        assert_eq!(events.try_iter().count(), 0);

        scheduler.wait(Duration::from_secs(3600));
        assert_eq!(events.try_iter().collect::<Vec<_>>(), ["job"]);
        scheduler.step();
        scheduler.step();
        assert_eq!(events.try_iter().collect::<Vec<_>>(), ["step"]);
        assert!(scheduler.due_in() > Some(Duration::ZERO));
        drop(task);
        assert_eq!(scheduler.due_in(), None);
        assert!(Scheduler::current().has_threads());
    }

    #[test]
    fn a_thread_repeats_steps_until_it_is_joined() {
        let (sender, events) = mpsc::channel();
        let mut pauses = [Duration::ZERO, Duration::from_secs(3600)].into_iter();
        let step = move || sender.send(()).ok().and_then(|()| pauses.next());
        let task = Scheduler::current().repeat("periodic", Duration::ZERO, step).unwrap();
        assert_eq!(events.iter().take(2).count(), 2);
        task.join().unwrap();
        assert_eq!(events.iter().count(), 0);
    }
}
