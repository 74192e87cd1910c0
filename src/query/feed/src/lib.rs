//! Changefeeds: subscriptions to tables, converted to the rows of `changes()`.
//!
//! All feeds of a table share one subscription, the hub. Feeds of the same query share a channel. A new reader joins at a
//! log position, reads its initial values from the snapshot of that position, and then receives every later change.
//!
//! Invariants: between the initial values and the changes, nothing is missing or repeated. Only rows count against the
//! queue size of a reader, and it learns about each change that it misses. Writers never wait for readers, and call no
//! function of a feed or of its rules. A document that the readers of a channel may not see reaches none of their functions.
//!
//! Does not know about: sockets, sessions, how a filter or mapping is evaluated, timers (a reader
//! learns when to return).
//!
//! # The path of a change
//!
//! 1. All feeds of a table share one listener. It finds the feeds that a change concerns by their keys or index values,
//!    or by the fields that their filters and rules compare. Other feeds cost a write nothing (`feed::routes`).
//! 2. Feeds of the same query share a channel. Queries are compared in a canonical form, with variables renumbered, and
//!    only if their result does not depend on time, chance or other documents. A writer appends the change to the
//!    channel once and wakes one reader.
//! 3. That reader evaluates rules, filters and mappings for all of them, and wakes the others only if there are rows to send.
//!    The rows are shared, and their JSON is written once.
//! 4. A reader has no thread or task of its own. It wakes its connection, which sends the rows of all its feeds
//!    together. Before the result of a write, a driver's connection reads its feeds once. A gateway
//!    holds the result until its own server has caught up and done that.
//! 5. If no reader comes, a background thread evaluates the changes, and drops those without rows. The others wait in
//!    memory, and then in temporary files that all channels share (`feed::spill`). A reader that is more than its queue
//!    size behind skips to the end, and learns how many changes it missed.
//!
//! Feeds whose queries differ only in values have separate channels but share a plan and a syntax tree
//! (`docs/decisions/010-plans-by-the-shape-of-queries.md`). Feeds of `orderBy(…).limit(n)` share a ranking in the
//! same way: the reader that is woken applies the changes to it.
//!
//! Feeds of aggregates and joins share a result, which moves in steps. The woken reader takes a snapshot, passes the
//! listener lock of each table, so that the changes up to the snapshot have arrived, and takes exactly those
//! (`feed::live_inputs`). A commit has one position in the log, so no step contains a part of it. `exec::live` finds
//! the affected documents: the changed ones, and those that an index finds for changed partners. It evaluates the
//! query's own functions for them twice, over the snapshot and over the snapshot with the changes undone
//! (`exec::tables::moment`). A join sends the differences, and an aggregate subtracts and adds them. Neither keeps a
//! snapshot or the joined rows between steps. The shapes of a replica move in the same steps (`feed::shapes`).
//!
//! A feed with `since` has no queue. It reads the table's change log, and the listener only wakes it (`feed::logged`).

mod background;
mod backlog;
mod bucket;
mod channel;
mod context;
mod documents;
mod error;
mod event;
mod expression;
mod gauge;
mod hub;
mod initial;
mod interest;
pub mod limits;
mod live;
mod live_inputs;
mod logged;
mod member;
mod opener;
mod order_limit;
mod queue;
mod ranges;
mod ranking;
mod readers;
mod reading;
mod related;
mod routes;
mod row;
mod rows;
mod selection;
mod sending;
mod shapes;
mod shared_change;
mod spill;
mod stream;
mod top;

pub use opener::{FeedUsage, Feeds};
pub use photondb_plan::feed::Wake;
pub use rows::{RowTable, RowTables};
pub use spill::DiskLimit;

#[cfg(test)]
mod tests;
