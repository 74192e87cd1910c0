//! The integration tests of `photondb-table`.

mod byte_form;
mod check;
mod column_types;
mod conflicts;
mod expiry;
mod model;
mod read;
mod replicated;
mod rules;
mod served;
mod staged;
mod support;
mod transactions;
mod unique;
mod within;
mod write;
