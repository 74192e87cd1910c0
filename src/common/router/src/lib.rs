//! The router: decides whether a request runs, waits, is forwarded, is retried or is refused.
//!
//! [`decide`] is a pure function of the request's [`Class`], the [`GroupState`] of the Raft group that has its data, and
//! the [`Stage`] that it has reached. Two callers carry its decisions out: `photondb_server::routing` for one request at
//! a time, and the gateway for streams of frames.
//!
//! Invariants:
//!
//! * A request that may have had an effect is never repeated, and never reported as not run.
//! * Only feeds, reads of tables and writes to partitions use a replica, and without a quorum the requests that need none.
//! * A replica catches up first, unless the request accepts old data, or the quorum is lost and it needs none.
//!   A catalog lease is enough for a write to partitions.
//! * A server that has lost the data of its cluster only describes itself.
//! * Feeds never depend on the leader's database, so they survive elections.
//!
//! Does not know about: languages, connections, time, which group a request belongs to.

mod class;
mod decision;
mod group;
#[cfg(test)]
mod tests;

pub use class::{Access, Class, Effects};
pub use decision::{Decision, Refusal, Stage, Target, decide};
pub use group::{GroupState, LEADER_TIMEOUT, Leadership, Outage, ReplicaState};
