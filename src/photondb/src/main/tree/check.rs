//! `photondb tree check`: compares the order rows of a tree with its leaves.

use clap::Args;

use super::TreeArguments;
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::{counted, number};

/// Arguments of `photondb tree check`.
#[derive(Debug, Args)]
pub struct CheckArguments {
    /// Repair nothing, and fail if a repair is needed
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn run(tree: &TreeArguments, arguments: &CheckArguments) -> Result<(), CommandError> {
    let answer = tree.open()?.check(!arguments.dry_run)?;
    let counts = ["leaves", "invalid_rows", "missing_order_rows", "stale_order_rows"]
        .map(|name| (name, field(&answer, &[name]).as_number().unwrap_or_default() as u64));
    let [leaves, invalid, missing, stale] = counts.map(|(_, count)| count);
    let needs_repair = missing + stale > 0;
    let is_repaired = needs_repair && field(&answer, &["is_repaired"]).as_bool() == Some(true);
    let faults = format!("{missing} missing and {}", counted(stale, "stale order row"));
    let outcome = match (needs_repair, is_repaired) {
        (false, _) => "its indexes are complete".to_owned(),
        (true, false) => format!("found {faults}"),
        (true, true) => format!("repaired {faults}"),
    };
    let name = &tree.namespace;
    let mut fields = counts.map(|(name, count)| (name, number(count))).to_vec();
    fields.push(("repaired", is_repaired.into()));
    tree.report(&format!("Checked {} of the tree {name}: {outcome}", counted(leaves, "row")), &fields)?;
    if invalid > 0 {
        return Err(CommandError::Refused(format!(
            "the table tree.{name} has {} without a place in the tree, which clients do not see; \
             correct or delete them with ReQL, after setting `data: {{allow_unsafe_writes: true}}` in its `config()`",
            counted(invalid, "row")
        )));
    }
    if needs_repair && !is_repaired {
        return Err(CommandError::Refused(
            "the indexes need a repair; run this without --dry-run".to_owned(),
        ));
    }
    Ok(())
}
