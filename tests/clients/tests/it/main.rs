//! The integration tests of `photondb-clients`.

mod job_queue;
mod python;
mod rethinkdbdash;
mod search_guide;
mod typescript;
