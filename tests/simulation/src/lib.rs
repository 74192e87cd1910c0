//! Simulates whole clusters: several servers with their disks, the network between them, and clients. First,
//! everything fails that can fail. Then the failures end, and the cluster must heal by itself, also while
//! nothing is written.
//!
//! The servers run the code of `photondb-replica` that real ones run. Only its threads are replaced. [`run_shards`] does
//! the same for `photondb-sharding`, [`run_groups`] for `photondb-protocol`, and [`run_replicas`] for `photondb-sync`.
//! [`run_definitions`] runs the transactions of `photondb-catalog`.
//!
//! Invariants: a seed determines a whole run. A run uses no threads and no real time.
//!
//! Does not know about: how the servers elect a leader and replicate changes.

mod clients;
mod definitions;
mod disaster;
mod disk_work;
mod faults;
mod groups;
mod history;
mod idle;
mod membership;
mod network;
mod placement;
mod replicas;
mod restore;
mod rows;
mod serializability;
mod server;
mod shards;
mod trace;
mod transactions;
mod world;

use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub use definitions::{DefinitionSummary, run_definitions};
pub use groups::{GroupMistake, GroupRun, GroupSummary, run_groups};
pub use history::{History, Operation, Outcome};
pub use placement::{PlacementMistake, PlacementSummary, run_placement};
pub use replicas::{ReplicaSummary, SyncMistake, run_replicas};
pub use serializability::{Anomaly, AnomalyKind, Dependency, End, Step, Transaction, TransactionHistory};
pub use shards::{ShardSummary, run_shards};
pub use world::Mistake;

use world::World;

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// Determines the whole run.
    pub seed: u64,
    /// Breaks a rule on purpose, to test that the checks notice it.
    pub mistake: Option<Mistake>,
    /// Whether further clients run transactions.
    pub has_transactions: bool,
    /// Whether to keep a description of every event.
    pub is_verbose: bool,
}

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Identifies the sequence of all events.
    pub trace: u64,
    /// Number of events.
    pub events: u64,
    /// Number of acknowledged writes.
    pub writes: u64,
    /// Number of answered reads.
    pub reads: u64,
    /// Number of terms with a leader.
    pub terms: u64,
    /// Number of times that a server has copied the data of another one.
    pub copies: u64,
    /// Number of times that a server was repaired after the loss of all others.
    pub repairs: u64,
    /// Number of times that a server has started from an older snapshot of its disks, or without its log.
    pub restores: u64,
    /// Number of acknowledged transactions.
    pub commits: u64,
    /// Number of transactions that the validation has refused.
    pub conflicts: u64,
}

/// An error that a run has found.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The seed of the run.
    pub seed: u64,
    /// The error.
    pub detail: String,
    /// The last events before it, if the run was verbose.
    pub events: Vec<String>,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, detail, events } = self;
        events.iter().try_for_each(|event| writeln!(f, "{event}"))?;
        write!(f, "seed {seed}: {detail}\nreplay with PHOTONDB_SIMULATION_SEED={seed}")
    }
}

/// Simulates a cluster. Returns the first error.
pub fn run(run: Run) -> Result<Summary, Violation> {
    let mut world = World::new(run);
    // The Raft library panics when it finds a contradiction.
    let result = catch_unwind(AssertUnwindSafe(|| world.run()))
        .unwrap_or_else(|panic| Err(describe_panic(panic.as_ref())));
    result.map_err(|detail| Violation { seed: run.seed, detail, events: world.trace.take_events() })
}

fn describe_panic(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    format!("panic: {}", text.unwrap_or("unknown"))
}
