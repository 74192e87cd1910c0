//! Tests of schemas as files, on databases in memory.

mod changes;
mod columns;
mod dependents;
mod interruptions;
mod random;
mod reading;
mod rules;
mod support;
