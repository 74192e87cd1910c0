//! The servers of a cluster: how they find, trust and reach each other.
//!
//! Each pair of servers is connected by QUIC with certificates of the cluster's own authority, or of one that
//! the administrator provides. Streams carry Raft's messages, Cap'n Proto calls (`proto/cluster.capnp`), copies of
//! the data for new servers, requests between members, messages about shards, and relayed clients.
//!
//! Invariants:
//!
//! * Every connection needs a certificate of the cluster, or a token, which contains a temporary one.
//! * The certificate of a proxy only allows listing the servers and relaying clients.
//! * A member sends nothing but its greeting to a server of another cluster.
//! * A member exchanges no messages with a server whose version is too old (`versions.rs`).
//! * No removal leaves fewer running voters than a majority.
//! * A server never uses an incomplete copy. If copying was interrupted, it starts again.
//!
//! Does not know about: queries, what the trees contain.
//!
//! # Greetings
//!
//! Members greet each other on each new connection with their level, the id of their cluster and their current address, and
//! pass on the addresses that they have heard. So nothing reaches another cluster, and moved servers can elect a leader, which
//! then stores the addresses (`docs/decisions/022-members-greet-each-other.md`).

mod addresses;
mod calls;
mod certificates;
mod copy;
mod copy_activity;
mod credentials;
mod delivery;
mod endpoints;
mod error;
mod exclusion;
mod files;
mod frames;
mod greeting;
mod groups;
mod health;
mod host;
mod introduction;
mod leader;
mod membership;
mod mesh;
mod newcomer;
mod next_copy;
mod peer_role;
mod proxy;
mod read_index;
mod readiness;
mod relay;
mod repair;
mod requests;
mod roll_call;
mod secret_files;
mod shards;
mod strangers;
mod stream_limit;
mod successor;
mod tool;
mod upgrade;
mod versions;

pub use certificates::{Authority, Identity};
pub use credentials::{ClusterCertificate, Credentials};
pub use delivery::Subject;
pub use error::ClusterError;
pub use exclusion::Exclusion;
pub use files::MemberFiles;
pub use health::{ServerHealth, health, stop_obstacle};
pub use host::{Evacuation, Host};
pub use leader::{Attempt, Leader};
pub use mesh::{Mesh, MeshOptions};
pub use newcomer::{Census, Newcomer, generated_name};
pub use next_copy::{is_copying, prepare_copy, use_copy};
pub use readiness::{Heartbeat, LastHeartbeat, Readiness, StopNotice};
pub use relay::{IncomingRelay, RelayKind, RelayStream};
pub use repair::{RepairPlan, begin_repair, plan_repair, repair_running};
pub use secret_files::reseal_secrets;
pub use strangers::ForeignMember;
pub use successor::Successor;
pub use tool::{
    MemberStatus, add, copy_data, forget, incomplete_tables, members, remove, set_data_aside, status,
};
pub use upgrade::{finish_upgrade, wait_until_caught_up};
pub use versions::TooOld;
