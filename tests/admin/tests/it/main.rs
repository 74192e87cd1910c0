//! The integration tests of `photondb-admin`.

mod browser;
mod bundle;
mod schema;
mod site;
