//! Writes that wait for other servers without blocking a thread.
//!
//! Appending to a replicated engine takes a round trip, which inline work must not wait for. Instead, such work can
//! stage one batch. Its caller appends the batch when the work is complete, and holds back the result until the batch is
//! applied. Until then the work has changed nothing, so it can still be repeated on another thread.

use std::cell::RefCell;

use photondb_base::inline_budget;

use crate::batch::Batch;
use crate::engine::{Engine, WhenReached};

/// A batch that has not been appended yet. Dropping it discards it.
#[must_use]
pub struct StagedWrite {
    batch: Batch,
    applied: Box<dyn FnOnce() + Send>,
}

/// What the work on a thread has staged.
enum Stage {
    /// Nothing can be staged.
    Closed,
    Empty,
    Filled(StagedWrite),
}

thread_local! {
    static STAGE: RefCell<Stage> = const { RefCell::new(Stage::Closed) };
}

impl StagedWrite {
    /// Runs inline work that may stage a write. Also returns that write.
    pub fn collect<T>(work: impl FnOnce() -> T) -> (T, Option<Self>) {
        /// Closes the stage, also after a panic.
        struct Close;
        impl Drop for Close {
            fn drop(&mut self) {
                STAGE.set(Stage::Closed);
            }
        }
        let _close = Close;
        STAGE.set(Stage::Empty);
        let result = work();
        match STAGE.replace(Stage::Closed) {
            Stage::Filled(write) => (result, Some(write)),
            Stage::Closed | Stage::Empty => (result, None),
        }
    }

    /// Whether the work on this thread can stage a write.
    pub fn is_possible() -> bool {
        STAGE.with_borrow(|stage| matches!(stage, Stage::Empty))
    }

    /// Stages a batch. `applied` is called when it has been applied. If it is discarded or fails, `applied` is dropped.
    ///
    /// # Panics
    /// Unless [`StagedWrite::is_possible`].
    pub fn stage(batch: Batch, applied: impl FnOnce() + Send + 'static) {
        assert!(Self::is_possible(), "no write can be staged");
        STAGE.set(Stage::Filled(Self { batch, applied: Box::new(applied) }));
    }

    /// Must be called before a snapshot is taken. It would lack a write that the same work has staged, so that work
    /// exceeds its budget, and is repeated where it can wait.
    pub fn before_reading() {
        if STAGE.with_borrow(|stage| matches!(stage, Stage::Filled(_))) {
            // The work continues, but its result is discarded.
            inline_budget::before_waiting().ok();
        }
    }

    /// Appends the batch. Calls `done` when it has been applied, or with the error.
    pub fn append(self, engine: &dyn Engine, done: WhenReached) {
        let Self { batch, applied } = self;
        engine.append_then(
            batch,
            Box::new(move |result| {
                if result.is_ok() {
                    applied()
                } else {
                    drop(applied)
                }
                done(result);
            }),
        );
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use photondb_base::TreeId;
    use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};

    use super::*;
    use crate::MemoryEngine;

    const TREE: TreeId = TreeId(20);
    const BUDGET: InlineBudget = InlineBudget { rows_max: 10, bytes_max: 1000 };

    #[test]
    fn a_write_takes_effect_when_it_is_appended() {
        let (engine, (sender, events)) = (MemoryEngine::new(), mpsc::channel());
        let applied = sender.clone();
        let (is_possible, write) = StagedWrite::collect(|| {
            let mut batch = Batch::new();
            batch.put(TREE, "key", "value");
            StagedWrite::stage(batch, move || applied.send("applied").expect("sent"));
            StagedWrite::is_possible()
        });
        assert!(!is_possible && !StagedWrite::is_possible());
        let is_stored = || engine.snapshot().get(TREE, b"key").expect("readable").is_some();
        assert!(!is_stored() && events.try_recv().is_err());
        write.expect("staged").append(&engine, Box::new(move |_| sender.send("done").expect("sent")));
        assert!(is_stored());
        assert_eq!(events.iter().collect::<Vec<_>>(), ["applied", "done"]);
    }

    #[test]
    fn work_that_reads_after_its_write_is_repeated() {
        let stage = || StagedWrite::stage(Batch::new(), || ());
        let read = StagedWrite::before_reading;
        assert_eq!(StagedWrite::collect(|| run_inline(BUDGET, || (read(), stage()))).0, Ok(((), ())));
        assert_eq!(StagedWrite::collect(|| run_inline(BUDGET, || (stage(), read()))).0, Err(OverBudget));
    }
}
