//! The integration tests of `photondb-http`.

mod access;
mod audience;
mod backups;
mod events;
mod files;
mod hostile;
mod keys;
mod manual;
mod metrics;
mod query;
mod resources;
mod restricted_limits;
mod roles;
mod saved_queries;
mod slow_queries;
mod socket;
mod support;
mod tls;
mod transactions;
