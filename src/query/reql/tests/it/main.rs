//! The integration tests of `photondb-reql`.

mod captured_values;
mod recorded;
mod support;
mod text;
mod wire_form;
