//! Tests of schemas as files, on databases in memory.

mod changes;
mod columns;
mod dependents;
mod interruptions;
mod random;
mod reading;
mod renames;
mod rules;
mod short_form;
mod support;
