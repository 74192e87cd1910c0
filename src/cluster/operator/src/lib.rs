//! `photondb operator`: maintains the clusters that the `PhotonDBCluster` resources of one namespace describe.
//!
//! Each round collects an [`observation::Observation`], asks the pure function [`decision::decide`] for at most one action,
//! carries that out, and writes the status.
//!
//! Invariants:
//!
//! * No action takes away a quorum, or the last copy of any data.
//! * Each action is one call of the API, which fails if its object has changed since the observation.
//! * Nothing that is kept in memory allows an action sooner, so the operator may be killed at any time.
//!
//! Does not know about: queries, the password of `admin`, how data moves between servers.

mod actions;
mod backups;
mod claims;
mod controller;
pub mod decision;
mod error;
pub mod manifest;
mod objects;
pub mod observation;
mod pod_template;
mod pods;
pub mod resource;
mod secrets;
mod snapshot;
mod stateful_set;
mod status;

pub use claims::{holding_nodes, quantity_bytes};
pub use controller::run;
pub use error::OperatorError;
