//! The servers of a cluster: members, which have the data, and proxies, which have none.
//!
//! Each is one [`Server`](photondb_server::Server) with its own listeners, and a backend that knows the leader. A member
//! has a read replica, on which changefeeds and reads survive elections, and a writable database for each term in which
//! it leads. The backend only reports its state and offers these databases; `photondb_router` chooses among them.
//!
//! Invariants:
//!
//! * Listeners, logins, jobs and counters belong to the process, and outlive every term.
//! * A query runs on the read replica only after it has applied the log up to the leader's read index, unless it accepts
//!   old data.
//! * The catalog and credentials change only while no follower holds a catalog lease.
//! * A proxy learns no credentials except the tickets of its own clients.
//!
//! Does not know about: the protocols of its listeners, apart from the frames of drivers; the command line.

mod backend;
mod contacts;
mod disk;
mod error;

mod former_member;
mod group_environment;
mod inspection;
mod joining;
mod leading;
mod lease_grantor;
mod lease_holder;
mod lifecycle;
mod links;
mod member;
mod metadata;
mod minority;
mod options;
mod other_versions;
mod partitions;
mod peer_host;
mod peer_login;
mod peer_monitor;
mod peer_request;
mod peer_scram;
mod placement;
mod proxy;
mod read_barrier;
mod read_replica;
mod readiness;
mod refill;
mod registration;
mod replica_sets;
mod requests;
mod secret_rotation;
mod shard_network;
mod standing;
mod stored_facts;
mod upgrade;

use photondb_storage::TreeId;

pub use error::{Ended, MemberError};
pub use inspection::{group_engine, lost_logs, member_engines};
pub use lifecycle::Serving;
pub use member::Member;
pub use minority::{given_up_shards, incomplete_tables_in};
pub use options::{ClusterOptions, ProxyOptions};
pub use partitions::{GROUPS_FOLDER, lacking_tables};
pub use proxy::Proxy;

/// The tree with the databases, tables and users.
const METADATA: TreeId = TreeId(0);
