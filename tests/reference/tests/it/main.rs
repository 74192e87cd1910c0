//! The integration tests of `photondb-reference`.

mod reql_pages;
