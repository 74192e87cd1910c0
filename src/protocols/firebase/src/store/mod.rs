//! How a tree is stored in tables, and the procedure that reads and writes it.
//!
//! A namespace has three tables in the database `tree`: one with a row for each leaf, `_order` with the rows of its indexes,
//! and `_meta` with its rules and its journal. Everything here is synchronous, and runs on one snapshot or in one transaction.

mod actor;
mod browse;
mod check;
mod diff;
mod event;
mod ids;
mod indexing;
mod judge;
mod leaves;
pub mod limits;
mod operations;
mod order;
mod procedure;
mod query;
mod requester;
mod settings;
mod tree;
mod wire;
mod write;

use photondb_datum::Text;
use photondb_server::procedures::{Durability, TableSetup};

pub use actor::Actor;
pub(crate) use actor::Allowance;
pub use browse::{Child, Children, Leaves};
pub(crate) use browse::{ListChildren, ListLeaves, Trim};
pub use check::Checked;
pub(crate) use check::{CheckStep, Stage};
pub use event::Event;
pub(crate) use indexing::{IndexStep, Unfinished};
pub(crate) use judge::parse_rules;
pub use judge::{Action, TraceStep, Trial, Verdict};
pub(crate) use operations::{Create, GetRules, GetSequence, SetRules, Survey, Write, Writes};
pub use procedure::check_internal;
pub(crate) use procedure::{Operation, Operations, PROCEDURE, call};
pub(crate) use query::Read;
pub use query::{Depth, ReadOptions, Reading};
pub(crate) use requester::Requester;
pub use tree::Tree;
pub(crate) use wire::{Wire, wire_struct};
pub use write::{Change, WriteOptions, Written};

use crate::error::{Result, TreeError};
use limits::NAMESPACE_BYTES_MAX;

/// The database of all trees.
pub const DATABASE: &str = photondb_catalog::TREE_DATABASE;
/// The primary key of the journal's row in the table [`meta_table`].
pub const JOURNAL: &str = "journal";
/// The settings of the tables.
pub const SETUP: TableSetup =
    TableSetup { expiry_field: None, durability: Durability::Hard, is_named_by_client: false };

const ORDER_SUFFIX: &str = photondb_catalog::TREE_ORDER_SUFFIX;
const META_SUFFIX: &str = photondb_catalog::TREE_META_SUFFIX;

/// The name of the table with the rules and the journal of a namespace.
pub fn meta_table(namespace: &str) -> String {
    [namespace, META_SUFFIX].concat()
}

fn order_table(namespace: &str) -> String {
    [namespace, ORDER_SUFFIX].concat()
}

/// The queue in which the writes of a namespace wait.
pub fn queue(namespace: &str) -> Text {
    [DATABASE, ".", namespace].concat().into()
}

/// Fails unless a namespace can have this name, whose tables then differ from those of all others.
pub fn check_namespace(name: &str) -> Result<()> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let is_reserved = name.starts_with('_') || name.ends_with(ORDER_SUFFIX) || name.ends_with(META_SUFFIX);
    if (1..=NAMESPACE_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) && !is_reserved {
        return Ok(());
    }
    Err(TreeError::Invalid(format!(
        "Invalid namespace: a name has 1 to {NAMESPACE_BYTES_MAX} letters, digits, `-` and `_`. It cannot begin with `_`, \
         or end in `{ORDER_SUFFIX}` or `{META_SUFFIX}`."
    )))
}
