//! The protocols between Raft groups: calls, commits, views, moves, placement, and the log of a backup.
//! `docs/decisions/049-commits-across-groups.md` describes the first four, and argues why they are right.
//!
//! State is kept in plain machines, such as [`Participant`], [`Ledger`] and [`call::Call`]. Sequences of steps are `async` functions
//! over traits. A server implements those by blocking calls, and the simulator by its events, so both run the same steps.
//!
//! Invariants:
//!
//! * A write that may have reached a leader is not sent again.
//! * A joint commit takes effect exactly if the root has logged its decision.
//! * Nothing that a prepared commit has read or written changes until it is applied or aborted.
//! * A group applies decisions in the order of their numbers, and the root keeps each until all its groups have applied it.
//! * A view has no half transaction.
//! * No answer reveals a state that is later than that of a barrier.
//! * A table switches to another home only while its source is fenced, and its target has all rows.
//! * A replica does not vote before its server has asked the others whether it has forgotten anything.
//!
//! Does not know about: threads, clocks, files, networks, queries.

#![deny(missing_docs)]
#![allow(async_fn_in_trait, reason = "no future of this crate moves to another thread")]

mod answer;
mod barrier;
pub mod call;
pub mod commit;
pub mod coordinator;
mod decisions;
mod footprint;
pub mod inquiry;
pub mod leader;
mod locks;
pub mod log_merge;
pub mod maintenance;
mod message;
pub mod moment;
mod participant;
pub mod placement;
mod prepared;
pub mod records;
pub mod row_log;
pub mod session;
mod state;
pub mod table_move;
pub mod view;

use photondb_base::GroupId;

pub use answer::{Answer, Declined};
pub use decisions::{DecisionLog, Ledger};
pub use message::{
    BarrierRequest, CommitId, Cut, Decision, Decisions, Preparation, TableRows, TableVersion, ViewId, Vote,
    decoded, decoded_with, encoded,
};
pub use participant::Participant;
pub use state::{GroupState, History, Pin};

/// The group of all servers, which has the catalog and the decisions.
pub const ROOT_GROUP: GroupId = GroupId(0);

type Result<T, E = photondb_table::TableError> = std::result::Result<T, E>;
