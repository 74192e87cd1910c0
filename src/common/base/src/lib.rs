//! The foundation of all other crates: typed ids, time and randomness as traits, shared limits,
//! cancellation, checked invariants, background work, stuck work, varints, and budgets for work that must be short.
//!
//! Invariants: only the scheduler blocks, and nothing allocates without a bound. Ids of different kinds of things
//! cannot be mixed up.
//!
//! Does not know about: values, disks, networks, the language.

mod cancel;
mod clock;
mod id;
mod index_kind;
pub mod inline_budget;
mod invariant;
pub mod limits;
mod log_positions;
pub mod platform;
pub mod progress;
mod random;
mod scheduler;
pub mod stack;
pub mod varint;

pub use cancel::Cancel;
pub use clock::{Clock, ManualClock, SystemClock};
pub use id::{DatabaseId, GroupId, GroupRange, IdentifierFormat, IndexId, LogPosition, TableId, TreeId};
pub use index_kind::{IndexFlags, IndexKind};
pub use invariant::BrokenInvariant;
pub use log_positions::{LogId, LogPositions};
pub use random::{Random, SeededRandom, SystemRandom};
pub use scheduler::{Scheduler, Task};
