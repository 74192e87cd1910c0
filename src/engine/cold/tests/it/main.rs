//! Files in a directory, and the definitions of storages. `tests/sql` has the tests with object stores and other readers.

mod definitions;
mod files;
mod support;
