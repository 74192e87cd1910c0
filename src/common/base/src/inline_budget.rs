//! Limits for work that runs inline, that is, on a thread that other work waits for.
//!
//! Whether work is short is often only known while it runs: a page may not be cached, or a range
//! may contain more rows than expected. So probably short work is started inline with a budget. All
//! code that waits or reads rows calls a function of this module first. If that exceeds the budget,
//! the work fails, and its caller repeats it on a thread where it may take as long as it needs.

use std::cell::Cell;
use std::error::Error;
use std::fmt;

use crate::limits::INLINE_STEPS_MAX;

/// How much inline work may read. It may also compute [`INLINE_STEPS_MAX`] steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InlineBudget {
    /// Number of rows, and of keys that are looked up.
    pub rows_max: usize,
    /// Total size of these rows in bytes.
    pub bytes_max: usize,
}

/// Inline work would have waited, read or computed too much. Code in between may drop or replace this error:
/// [`run_inline`] returns it to its caller in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverBudget;

impl fmt::Display for OverBudget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this takes too long to run inline")
    }
}

impl Error for OverBudget {}

/// The constraints of the current thread.
#[derive(Clone, Copy)]
enum Mode {
    /// Work may wait and take as long as it needs.
    Unlimited,
    /// Work must not wait. This much may still be read.
    Inline(InlineBudget),
    /// Inline work exceeded its budget. Its result will be discarded.
    Exceeded,
}

/// More steps than any work needs.
const STEPS_UNLIMITED: u64 = u64::MAX;

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode::Unlimited) };
    /// The remaining steps of computation.
    static STEPS: Cell<u64> = const { Cell::new(STEPS_UNLIMITED) };
    /// Within [`run_with_steps`], whether the steps have run out.
    static IS_OUT_OF_STEPS: Cell<Option<bool>> = const { Cell::new(None) };
}

/// Runs work with a budget. If the work exceeds it, returns an error: nothing was changed, and the
/// work can be repeated without a budget.
pub fn run_inline<T>(budget: InlineBudget, work: impl FnOnce() -> T) -> Result<T, OverBudget> {
    /// Removes the limits, also after a panic.
    struct Reset;
    impl Drop for Reset {
        fn drop(&mut self) {
            MODE.set(Mode::Unlimited);
            STEPS.set(STEPS_UNLIMITED);
        }
    }
    let _reset = Reset;
    MODE.set(Mode::Inline(budget));
    STEPS.set(INLINE_STEPS_MAX as u64);
    let result = work();
    if let Mode::Exceeded = MODE.get() { Err(OverBudget) } else { Ok(result) }
}

/// Runs work that may wait, but may only compute `steps_max` steps. Fails if it needs more, also if the work ignores
/// that. Within other work that has a budget, only that budget applies.
pub fn run_with_steps<T>(steps_max: u64, work: impl FnOnce() -> T) -> Result<T, OverBudget> {
    /// Removes the limit, also after a panic.
    struct Reset;
    impl Drop for Reset {
        fn drop(&mut self) {
            IS_OUT_OF_STEPS.set(None);
            STEPS.set(STEPS_UNLIMITED);
        }
    }
    if !matches!(MODE.get(), Mode::Unlimited) || IS_OUT_OF_STEPS.get().is_some() {
        return Ok(work());
    }
    let _reset = Reset;
    IS_OUT_OF_STEPS.set(Some(false));
    STEPS.set(steps_max);
    let result = work();
    if IS_OUT_OF_STEPS.get() == Some(true) { Err(OverBudget) } else { Ok(result) }
}

/// Whether the work of this thread must not wait, and is still within its budget.
pub fn is_inline() -> bool {
    matches!(MODE.get(), Mode::Inline(_))
}

/// Must be called before waiting for a disk, a sync or the work of another thread.
pub fn before_waiting() -> Result<(), OverBudget> {
    match MODE.get() {
        Mode::Unlimited => Ok(()),
        Mode::Inline(_) | Mode::Exceeded => exceed(),
    }
}

/// Must be called for every row that is read, with its size.
#[inline]
pub fn before_row(bytes: usize) -> Result<(), OverBudget> {
    match MODE.get() {
        Mode::Unlimited => Ok(()),
        Mode::Inline(InlineBudget { rows_max, bytes_max }) if rows_max > 0 && bytes <= bytes_max => {
            let left = InlineBudget { rows_max: rows_max - 1, bytes_max: bytes_max - bytes };
            MODE.set(Mode::Inline(left));
            Ok(())
        }
        Mode::Inline(_) | Mode::Exceeded => exceed(),
    }
}

/// Must be called for computations whose length depends on the data. A step takes about 50 ns: a term
/// that is evaluated, or 256 bytes that are processed.
#[inline]
pub fn before_steps(count: usize) -> Result<(), OverBudget> {
    match STEPS.get().checked_sub(count as u64) {
        Some(left) => {
            STEPS.set(left);
            Ok(())
        }
        None => out_of_steps(),
    }
}

#[cold]
fn out_of_steps() -> Result<(), OverBudget> {
    if IS_OUT_OF_STEPS.get().is_some() {
        IS_OUT_OF_STEPS.set(Some(true));
        STEPS.set(0);
        return Err(OverBudget);
    }
    if let Mode::Unlimited = MODE.get() {
        STEPS.set(STEPS_UNLIMITED);
        return Ok(());
    }
    exceed()
}

/// Must be called before a permanent change. After it the work cannot be repeated, so from then on
/// it has no limits.
pub fn before_change() -> Result<(), OverBudget> {
    match MODE.get() {
        Mode::Exceeded => Err(OverBudget),
        Mode::Unlimited | Mode::Inline(_) => {
            MODE.set(Mode::Unlimited);
            STEPS.set(STEPS_UNLIMITED);
            Ok(())
        }
    }
}

fn exceed() -> Result<(), OverBudget> {
    MODE.set(Mode::Exceeded);
    STEPS.set(0);
    Err(OverBudget)
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use super::*;

    const BUDGET: InlineBudget = InlineBudget { rows_max: 2, bytes_max: 100 };

    #[test]
    fn work_without_a_budget_is_unlimited() {
        assert_eq!(before_waiting(), Ok(()));
        assert_eq!(before_row(usize::MAX), Ok(()));
        assert_eq!([before_steps(usize::MAX), before_steps(usize::MAX)], [Ok(()); 2]);
        assert_eq!(before_change(), Ok(()));
    }

    #[test]
    fn rows_and_bytes_are_counted() {
        assert_eq!(run_inline(BUDGET, || (before_row(60), before_row(40))), Ok((Ok(()), Ok(()))));
        assert_eq!(run_inline(BUDGET, || (before_row(1), before_row(1), before_row(1))), Err(OverBudget));
        assert_eq!(run_inline(BUDGET, || before_row(101)), Err(OverBudget));
    }

    #[test]
    fn steps_are_counted() {
        let all = || (before_steps(INLINE_STEPS_MAX - 1), before_steps(1));
        assert_eq!(run_inline(BUDGET, all), Ok((Ok(()), Ok(()))));
        assert_eq!(run_inline(BUDGET, || (all(), before_steps(1))), Err(OverBudget));
        assert_eq!(run_inline(BUDGET, || (before_waiting(), before_steps(1).is_ok())), Err(OverBudget));
        let changed = run_inline(BUDGET, || before_change().and_then(|()| before_steps(usize::MAX)));
        assert_eq!(changed, Ok(Ok(())));
        assert_eq!(before_steps(usize::MAX), Ok(()));
    }

    #[test]
    fn work_that_may_wait_can_have_a_number_of_steps() {
        assert_eq!(run_with_steps(3, || (before_waiting(), before_steps(3))), Ok((Ok(()), Ok(()))));
        assert_eq!(run_with_steps(3, || before_steps(4).is_ok()), Err(OverBudget));
        assert_eq!(run_with_steps(3, || run_with_steps(9, || before_steps(4))), Err(OverBudget));
        assert_eq!(before_steps(usize::MAX), Ok(()));
    }

    #[test]
    fn exceeded_budgets_cannot_be_ignored() {
        let refused = || before_waiting().is_ok() || before_row(0).is_ok() || before_change().is_ok();
        let result = run_inline(BUDGET, || assert!(!refused()));
        assert_eq!(result, Err(OverBudget));
        assert_eq!(before_waiting(), Ok(()));
    }

    #[test]
    fn changes_lift_the_limits() {
        let changed = run_inline(BUDGET, || {
            before_change().and_then(|()| before_waiting()).and_then(|()| before_row(usize::MAX))
        });
        assert_eq!(changed, Ok(Ok(())));
    }

    #[test]
    fn a_panic_removes_the_limits() {
        let panicked = catch_unwind(AssertUnwindSafe(|| run_inline(BUDGET, || panic!("broken"))));
        assert!(panicked.is_err());
        assert_eq!(before_waiting(), Ok(()));
    }
}
