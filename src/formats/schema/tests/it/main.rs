//! Tests of schemas as files, on databases in memory.

mod changes;
mod interruptions;
mod random;
mod reading;
mod support;
