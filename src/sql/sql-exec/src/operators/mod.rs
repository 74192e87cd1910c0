//! The operators of physical plans, each with the code that compiles it.

mod aggregate;
mod aggregator;
mod common_table;
mod expand;
mod filter;
mod first_rows;
mod group_state;
mod join;
mod lateral;
mod limit;
mod lock;
mod partition;
mod projection;
mod scan;
mod set;
mod sort;
mod temporary_index;
mod window;

pub(crate) use aggregator::{Aggregator, GroupStates};
pub(crate) use common_table::CommonTable;
pub(crate) use first_rows::Trial;
use photondb_sql_value::Value;
pub(crate) use temporary_index::TemporaryIndex;

/// Bytes that are equal for rows that are not distinct.
fn row_key(row: &[Value]) -> Vec<u8> {
    let mut key = Vec::new();
    row.iter().for_each(|value| value.write_key(&mut key));
    key
}

/// Whether two rows are not distinct.
fn are_peers(left: &[Value], right: &[Value]) -> bool {
    left.iter().zip(right).all(|(left, right)| left.compare(right).is_eq())
}
