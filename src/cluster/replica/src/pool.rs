//! The threads that all replicas of a process share.
//!
//! Workers do what may wait for a disk. There are only as many as such jobs run at the same time, and the one that has
//! worked last gets the next job. One further thread ticks all replicas together, and never waits for a disk.
//!
//! Waking a thread costs more than most jobs. So no thread exists for the short deadlines of replicas: a worker that has
//! finished its job sleeps until the next of them, and is usually woken earlier, for the next job.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock, Weak};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use crate::error::ReplicaError;
use crate::node::TICK;

/// A worker ends after it has had no job for so long.
const IDLE_MAX: Duration = Duration::from_secs(10);

pub(crate) type Job = Box<dyn FnOnce() + Send>;

/// A replica, as the pool sees it. The calls must not block.
pub(crate) trait Timed: Send + Sync {
    /// A [`TICK`] has passed. Returns false if no further ones are needed.
    fn tick(self: Arc<Self>) -> bool;

    /// The time of its alarm has come.
    fn ring(self: Arc<Self>);
}

/// Some threads, and their work.
#[derive(Default)]
pub(crate) struct Pool {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<Job>,
    /// In the order in which they have gone to sleep.
    sleepers: Vec<Sleeper>,
    alarms: Vec<Alarm>,
    /// The thread that ticks them runs while there are any.
    ticked: Vec<Weak<dyn Timed>>,
}

struct Sleeper {
    thread: Thread,
    until: Instant,
}

struct Alarm {
    at: Instant,
    owner: Weak<dyn Timed>,
}

impl State {
    fn next_alarm(&self) -> Option<Instant> {
        self.alarms.iter().map(|alarm| alarm.at).min()
    }

    /// The position of a sleeper that wakes in time for the next alarm.
    fn watcher(&self) -> Option<usize> {
        let at = self.next_alarm()?;
        self.sleepers.iter().position(|sleeper| sleeper.until <= at)
    }

    fn take_due_alarm(&mut self) -> Option<Alarm> {
        let now = Instant::now();
        let position = self.alarms.iter().position(|alarm| alarm.at <= now)?;
        Some(self.alarms.swap_remove(position))
    }
}

impl Pool {
    /// The pool of this process.
    pub(crate) fn shared() -> &'static Self {
        static POOL: LazyLock<Pool> = LazyLock::new(Pool::default);
        &POOL
    }

    /// Runs a job on a worker of its own.
    pub(crate) fn run(&'static self, job: Job) {
        let mut state = self.state.lock();
        state.jobs.push_back(job);
        self.wake_one(state);
    }

    /// Runs two jobs on one worker. If the first one takes until the next tick, the second gets another worker.
    pub(crate) fn run_in_turn(&'static self, first: Job, second: Job) {
        let mut state = self.state.lock();
        state.jobs.extend([first, second]);
        self.wake_one(state);
    }

    /// Gives a job that waits for its turn a worker now.
    pub(crate) fn hurry(&'static self) {
        let state = self.state.lock();
        if !state.jobs.is_empty() {
            self.wake_one(state);
        }
    }

    /// Gives the calling worker another job, at the end of its current one.
    pub(crate) fn continue_with(&self, job: Job) {
        self.state.lock().jobs.push_back(job);
    }

    /// Replaces the alarm of a replica. It rings in time if a worker ends its job before, or after [`Pool::watch_alarms`].
    pub(crate) fn set_alarm(&self, owner: Weak<dyn Timed>, at: Option<Instant>) {
        let mut state = self.state.lock();
        state.alarms.retain(|alarm| !Weak::ptr_eq(&alarm.owner, &owner));
        state.alarms.extend(at.map(|at| Alarm { at, owner }));
    }

    /// Makes sure that a worker sleeps no longer than until the next alarm.
    pub(crate) fn watch_alarms(&'static self) {
        self.leave_alarms(self.state.lock());
    }

    fn leave_alarms(&'static self, state: MutexGuard<'_, State>) {
        if !state.alarms.is_empty() && state.watcher().is_none() {
            self.wake_one(state);
        }
    }

    /// Ticks a replica until it declines.
    pub(crate) fn keep_ticking(&'static self, replica: Weak<dyn Timed>) -> Result<(), ReplicaError> {
        let mut state = self.state.lock();
        if state.ticked.is_empty() {
            let thread = thread::Builder::new().name("replica-tick".to_owned());
            thread.spawn(|| self.tick_all()).map_err(ReplicaError::Thread)?;
        }
        state.ticked.push(replica);
        Ok(())
    }

    /// Wakes a sleeper that is not needed for the next alarm, or starts a worker.
    fn wake_one(&'static self, mut state: MutexGuard<'_, State>) {
        let watcher = state.watcher();
        let spare = (0..state.sleepers.len()).rfind(|position| Some(*position) != watcher);
        let sleeper = spare.map(|position| state.sleepers.remove(position));
        drop(state);

        if let Some(sleeper) = sleeper {
            sleeper.thread.unpark();
        } else if let Err(error) = thread::Builder::new().name("replica".to_owned()).spawn(|| self.work()) {
            // The next tick tries again.
            tracing::error!(%error, "a thread for replication cannot be started");
        }
    }

    fn work(&'static self) {
        let mut worked_at = Instant::now();
        // The waker of this thread relies on it for the alarms, but only until the end of its first job.
        let mut has_just_woken = true;
        loop {
            let mut state = self.state.lock();
            if let Some(job) = state.jobs.pop_front() {
                if has_just_woken {
                    drop(state);
                } else {
                    self.leave_alarms(state);
                }
                // A panic has been logged, and the jobs of other replicas must go on.
                drop(catch_unwind(AssertUnwindSafe(job)));
                worked_at = Instant::now();
                has_just_woken = false;
            } else if let Some(alarm) = state.take_due_alarm() {
                drop(state);
                alarm.owner.upgrade().into_iter().for_each(Timed::ring);
            } else {
                let unwatched = if state.watcher().is_none() { state.next_alarm() } else { None };
                let until = unwatched.unwrap_or(worked_at + IDLE_MAX);
                if unwatched.is_none() && until <= Instant::now() {
                    return;
                }
                self.sleep(state, until);
                has_just_woken = true;
            }
        }
    }

    fn sleep(&self, mut state: MutexGuard<'_, State>, until: Instant) {
        let own = thread::current();
        state.sleepers.push(Sleeper { thread: own.clone(), until });
        drop(state);

        thread::park_timeout(until.saturating_duration_since(Instant::now()));
        self.state.lock().sleepers.retain(|sleeper| sleeper.thread.id() != own.id());
    }

    fn tick_all(&'static self) {
        loop {
            thread::sleep(TICK);

            let state = self.state.lock();
            let mut replicas = state.ticked.clone();
            if state.jobs.is_empty() {
                self.leave_alarms(state);
            } else {
                // It may be waiting behind a job that waits for a disk.
                self.wake_one(state);
            }

            replicas.retain(|replica| !replica.upgrade().is_some_and(Timed::tick));
            let has_ended = |known: &Weak<dyn Timed>| replicas.iter().any(|ended| Weak::ptr_eq(ended, known));
            let mut state = self.state.lock();
            state.ticked.retain(|known| !has_ended(known));
            if state.ticked.is_empty() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{self, Sender};

    use super::*;

    /// Far longer than any step takes.
    const PATIENCE: Duration = Duration::from_secs(60);

    struct Listener(Sender<&'static str>);

    impl Timed for Listener {
        fn tick(self: Arc<Self>) -> bool {
            true
        }

        fn ring(self: Arc<Self>) {
            self.0.send("alarm").expect("the test waits");
        }
    }

    fn pool() -> &'static Pool {
        Box::leak(Box::default())
    }

    /// A job that waits, as for a disk, until the other result is dropped.
    fn stalled() -> (Job, Sender<()>) {
        let (release, released) = mpsc::channel();
        (Box::new(move || released.recv().unwrap_or_default()), release)
    }

    fn report(events: &Sender<&'static str>, event: &'static str) -> Job {
        let events = events.clone();
        Box::new(move || events.send(event).expect("the test waits"))
    }

    #[test]
    fn a_stalled_job_holds_up_no_other_job_and_no_alarm() {
        let (pool, (events, received)) = (pool(), mpsc::channel());
        let (job, _release) = stalled();
        pool.run(job);

        pool.run(report(&events, "job"));
        assert_eq!(received.recv_timeout(PATIENCE), Ok("job"));

        let listener: Arc<dyn Timed> = Arc::new(Listener(events));
        pool.set_alarm(Arc::downgrade(&listener), Some(Instant::now() + Duration::from_millis(2)));
        pool.watch_alarms();
        assert_eq!(received.recv_timeout(PATIENCE), Ok("alarm"));
    }

    #[test]
    fn a_job_behind_a_stalled_one_gets_a_worker_at_the_next_tick() {
        let (pool, (events, received)) = (pool(), mpsc::channel());
        let (first, _release) = stalled();
        pool.run_in_turn(first, report(&events, "second"));

        let listener: Arc<dyn Timed> = Arc::new(Listener(events));
        pool.keep_ticking(Arc::downgrade(&listener)).expect("a thread");
        assert_eq!(received.recv_timeout(PATIENCE), Ok("second"));
    }

    #[test]
    fn a_job_behind_a_stalled_one_can_be_hurried() {
        let (pool, (events, received)) = (pool(), mpsc::channel());
        let (first, _release) = stalled();
        pool.run_in_turn(first, report(&events, "second"));

        pool.hurry();
        assert_eq!(received.recv_timeout(PATIENCE), Ok("second"));
    }

    #[test]
    fn jobs_in_sequence_use_one_thread() {
        let (pool, (names, received)) = (pool(), mpsc::channel());
        let threads: Vec<_> = (0..20)
            .map(|_| {
                let names = names.clone();
                pool.run(Box::new(move || names.send(thread::current().id()).expect("the test waits")));
                let thread = received.recv_timeout(PATIENCE).expect("it runs");
                while pool.state.lock().sleepers.is_empty() {
                    thread::yield_now();
                }
                thread
            })
            .collect();
        assert!(threads.iter().all(|thread| *thread == threads[0]));
    }

    #[test]
    fn a_panic_ends_only_its_job() {
        let (pool, (events, received)) = (pool(), mpsc::channel());
        pool.run_in_turn(Box::new(|| panic!("broken")), report(&events, "next"));
        assert_eq!(received.recv_timeout(PATIENCE), Ok("next"));
    }
}
