//! The integration tests of `photondb-fetch`.

mod certificates;
mod failures;
mod proxies;
mod requests;
mod support;
