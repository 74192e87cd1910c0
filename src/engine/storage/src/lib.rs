//! The storage engine: trees of bytes that share one write-ahead log, safe on disk.
//!
//! Invariants: a commit is applied completely or not at all, in the order of the log. What was
//! reported as durable survives a power failure. A snapshot never changes. Data with a wrong
//! checksum is never returned. Nothing that a snapshot or the last checkpoint refers to is
//! overwritten. A failed sync is never retried. `docs/format.md` specifies every byte on disk.
//!
//! Commits and checkpoints check their part of this before they write. A failed check, also in a higher layer, stops the
//! engine through its [`Poison`].
//!
//! Does not know about: the meaning of keys and values, tables, indexes, networks, async runtimes.
//!
//! # Checkpoints and space
//!
//! A checkpoint starts when enough has changed, or when nothing was written for a second. It writes the changed pages,
//! replaces the superblock and frees the log before it. Recovery loads the last checkpoint and applies the log after
//! it. Once a backup has been taken, segments of the log are kept for a while, so that the next one can copy only what
//! is new; a mark in the backup proves that it continues the same log. While nothing is written, the emptiest slabs are
//! moved into the gaps of others, and their space is returned to the file system. Under load, a checkpoint takes its time
//! (`storage::pacing`).
//!
//! The last space on the disk is a reserve for batches that delete (`storage::reserve`), because a deletion needs space
//! for its log record and its checkpoint before it frees any. Tables write smaller batches when little space is left.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::indexing_slicing))]
#![deny(missing_docs)]

mod background;
mod batch;
mod bulk;
mod cache_budget;
mod check;
mod checkpoint;
pub mod cold;
pub mod commit_time;
mod compaction;
mod comparison;
mod convert;
mod counter;
mod cursor;
mod descent;
mod disk;
mod disk_engine;
mod dropped;
mod engine;
mod error;
mod external;
mod fork;
mod handle;
mod health;
mod held;
mod internal;
mod key_heads;
mod known_trees;
mod leaf;
mod leaf_group;
mod leaf_list;
mod link;
mod load;
mod log;
mod log_format;
mod log_history;
mod log_reader;
mod log_spares;
mod log_writer;
mod lookup;
mod memory_engine;
mod memory_loan;
pub mod memory_trees;
mod node;
mod open;
mod open_options;
mod pacing;
mod page;
mod page_writer;
mod path;
mod pending;
mod pointer;
mod poison;
mod pushes;
mod range;
mod read_set;
mod recovery;
mod reserve;
mod run;
mod scrub;
mod sealing;
mod search;
mod seen;
mod shared;
mod slab;
mod slab_map;
mod space;
mod staged;
mod state;
mod state_cell;
mod store;
pub mod stub;
mod superblock;
mod sweep;
mod tree;
mod view;
mod warm_trees;

pub use batch::{BATCH_BYTES_MAX, Batch, KEY_BYTES_MAX, Operation, Operations, VALUE_BYTES_MAX};
pub use check::{CheckReport, check, check_disk};
pub use convert::convert;
pub use cursor::Cursor;
pub use disk::{
    Cut, Disk, DiskFile, DiskSpace, FileLock, RealDisk, SET_ASIDE_FOLDER, SimulatedDisk, SimulatedEvent,
    Traffic, create_directory, set_aside, with_keys,
};
pub use disk_engine::DiskEngine;
pub use engine::{
    Acknowledgement, Durability, Engine, LogRecords, ScrubReport, Snapshot, Statistics, WhenReached,
};
pub use error::StorageError;
pub use external::{CutResult, ExternalEntries, ExternalTrees, Gathered, MergedChange, MergedLog};
pub use fork::Fork;
pub use health::Health;
pub use leaf_group::{LeafGroup, LeafGroups, TreeVersion, shared_cache};
pub use leaf_list::{LeafList, SharedRun};
pub use load::{Loaded, load};
pub use log_history::{LogEntry, LogHistory, LogMark};
pub use lookup::Lookup;
pub use memory_engine::MemoryEngine;
pub use memory_loan::MemoryLoan;
pub use open::accept_loss;
pub use open_options::OpenOptions;
pub use page::StoredValue;
pub use pending::{Entries, PendingWrites};
pub use photondb_base::{LogPosition, TreeId};
pub use photondb_seal::KeyRing;
pub use poison::Poison;
pub use pushes::{last_pushed, pushed_number};
pub use range::{Direction, KeyRange};
pub use read_set::ReadSet;
pub use reserve::{Headroom, Purpose, ReservePolicy};
pub use sealing::{check_encryption_keys, check_key_file, encryption_keys};
pub use seen::Seen;
pub use staged::StagedWrite;
pub use view::shared;
