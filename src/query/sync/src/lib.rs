//! Replicas of tables in applications: both ends of their protocol, as state machines.
//!
//! A [`Replica`] follows [`Shape`]s. It sends digests of the rows that it has, and the server's [`Sender`] answers with the
//! rows that differ, and then with changes. The replica stages these until a *checkpoint*, and applies them in one commit.
//! Each local commit becomes a [`Mutation`] in an outbox. The server runs it once, and keeps a [`Receipt`].
//! `docs/protocol-sync.md` describes the messages.
//!
//! Invariants:
//!
//! * A checkpoint contains exactly the mutations that were answered before it.
//! * A local row is the server's version at the last checkpoint, merged with the mutations in the outbox.
//! * The digests describe the applied and the staged rows together, so an interrupted load continues.
//! * A mutation leaves the outbox in the commit that stores its effect or its rejection.
//! * A mutation is rejected only for a reason that lasts: see [`Verdict`].
//!
//! Does not know about: sockets, logins, clocks, clusters, how a shape is evaluated.

#![deny(missing_docs)]

mod columns;
mod digest;
mod facts;
pub mod limits;
mod local;
mod message;
mod mutation;
mod receipt;
mod replica;
mod sender;
mod shape;
mod verdict;

pub use digest::Digests;
pub use facts::{Audience, IndexFacts, TableFacts};
pub use local::{CatalogTables, LocalTables, RowId, RowUpdate};
pub use message::{ClientMessage, FollowedShape, Push, Rows, SentRow, ServerMessage};
pub use mutation::{Answer, FunctionCall, Mutation, MutationLimits, Rejection, RejectionKind, RowWrite};
pub use receipt::Receipt;
pub use replica::{Replica, SyncError, TreeRecord};
pub use sender::{Sender, SentShape};
pub use shape::{Shape, TableName};
pub use verdict::{AttemptTime, Doubts, Verdict};
