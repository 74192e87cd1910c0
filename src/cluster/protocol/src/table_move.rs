//! The steps by which the root's leader moves a table while it is in use.
//!
//! The rows are copied, and those that change meanwhile are copied again. When few remain, the source is fenced, the rest follows, and
//! the catalog switches. After a failure, the move begins anew.

use std::time::Duration;

use crate::Result;

/// The source is fenced when a round of changed rows takes less time, or after so many rounds.
const ROUND_TIME: Duration = Duration::from_millis(200);
const ROUNDS_MAX: usize = 20;

/// One attempt to move a table. Its target exists, and the keys that change in its source are being noted.
pub trait Mover {
    /// Keeps the source fenced until it is dropped.
    type Fence;

    /// The time since any fixed moment.
    fn now(&self) -> Duration;

    /// Copies the next rows, from the newest state. Returns whether more follow.
    async fn copy_next_rows(&mut self) -> Result<bool>;

    /// Copies the rows whose keys were noted since the last call.
    async fn copy_changed_rows(&mut self) -> Result<()>;

    /// The version of the table's settings, if the target has built all its indexes. Otherwise, waits for a moment.
    async fn indexed_version(&mut self) -> Result<Option<u64>>;

    /// [Fences](crate::leader::fence) the table in all groups of its source.
    async fn fence(&mut self) -> Result<Self::Fence>;

    /// Waits until the keys of all changes so far have been noted.
    async fn wait_for_changes(&mut self) -> Result<()>;

    /// Makes the target the table's home. Returns false if its settings no longer have this version.
    async fn switch(&mut self, version: u64) -> Result<bool>;
}

/// Copying -> Indexing -> CatchingUp -> Fenced -> switched, or back to Indexing if the table was changed.
enum Phase<F> {
    Copying,
    Indexing,
    CatchingUp { version: u64, round: usize },
    Fenced { version: u64, fence: F },
}

/// Copies the table, and switches it.
pub async fn run(mover: &mut impl Mover) -> Result<()> {
    let mut phase = Phase::Copying;
    loop {
        // In each phase, so that the notes stay few.
        let begun = mover.now();
        mover.copy_changed_rows().await?;
        let was_quick = mover.now() < begun + ROUND_TIME;

        phase = match phase {
            Phase::Copying if mover.copy_next_rows().await? => Phase::Copying,
            Phase::Copying | Phase::Indexing => match mover.indexed_version().await? {
                Some(version) => Phase::CatchingUp { version, round: 1 },
                None => Phase::Indexing,
            },
            Phase::CatchingUp { version, round } if !was_quick && round < ROUNDS_MAX => {
                Phase::CatchingUp { version, round: round + 1 }
            }
            Phase::CatchingUp { version, .. } => {
                let fence = mover.fence().await?;
                mover.wait_for_changes().await?;
                Phase::Fenced { version, fence }
            }
            Phase::Fenced { version, fence } => {
                if mover.switch(version).await? {
                    return Ok(());
                }
                drop(fence);
                Phase::Indexing
            }
        };
    }
}
