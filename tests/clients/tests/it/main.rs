//! The integration tests of `photondb-clients`.

mod accounts;
mod firebase;
mod firebase_admin;
mod fluxion;
mod go_guide;
mod graphql;
mod guide;
mod import_formats;
mod job_queue;
mod mcp;
mod pandas;
mod patterns;
#[cfg(target_os = "linux")]
mod peers;
mod python;
mod redis;
mod redis_data;
mod redis_queues;
mod reql_reference;
mod rethinkdb_go;
mod rethinkdbdash;
mod search_guide;
mod thinky;
mod transactions_guide;
mod typescript;

/// The variable that selects the complete test suites, if it is `full`.
const SUITES_VARIABLE: &str = "PHOTONDB_CLIENT_SUITES";

/// Whether the caller leaves out `part`, which only runs with the complete test suites.
#[track_caller]
fn omits(part: &str) -> bool {
    !std::env::var(SUITES_VARIABLE).is_ok_and(|value| value == "full") && photondb_sample::omits(part)
}
