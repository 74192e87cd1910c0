//! The integration tests of `photondb-reql`.

mod recorded;
mod support;
mod text;
mod wire_form;
