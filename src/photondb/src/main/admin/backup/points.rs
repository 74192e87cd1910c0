//! Making restore points, and finding them in backups.

use std::cmp::Reverse;

use photondb_backup::{BackupError, BackupFile, BackupItem, BackupSet};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_server::backups::restore_point_name;
use photondb_storage::Batch;

use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::transfer::tool_arguments::ToolArguments;

/// `photondb backup mark`.
pub fn mark(name: &str, tool: &ToolArguments) -> Result<(), CommandError> {
    let mut session = tool.session.open()?;
    let points = Term::db("rethinkdb").table_of("restore_points");
    if !session.run(&points.get(name))?.is_null() {
        return Err(CommandError::Refused(format!("the restore point `{name}` exists already")));
    }

    // If there is a continuous backup, the server only reports success when the point has arrived there.
    session.write(&points.insert(Term::object(&[("id", Term::from(name))])))?;
    let timeline = field(&session.run(&points.get(name))?, &["timeline"]);
    let is_backed_up = !timeline.is_null();
    if !is_backed_up {
        eprintln!(
            "warning: no backup has this point yet; add an increment with `photondb backup --into DIR --incremental-only`"
        );
    }
    if tool.quiet {
        return Ok(());
    }

    let sentence = if is_backed_up {
        format!("The continuous backup has the restore point `{name}`.")
    } else {
        format!("The log of the server has the restore point `{name}`.")
    };
    tool.output.report(
        &sentence,
        &[("name", name.into()), ("backed_up", Datum::Bool(is_backed_up)), ("timeline", timeline)],
    )
}

/// The position of the last restore point with a name, in the newest history.
pub fn position_of(set: &BackupSet, name: &str) -> Result<u64, BackupError> {
    let history = set
        .histories()
        .pop()
        .ok_or_else(|| BackupError::NoBackup { directory: set.directory().to_owned() })?;
    let mut increments: Vec<&BackupFile> =
        history.stretches.iter().flat_map(|stretch| stretch.files.iter().skip(1)).collect();
    increments.sort_by_key(|&file| (Reverse(file.header.end.position), &file.path));
    increments.dedup();

    for file in increments {
        match position_in(file, name) {
            Ok(Some(position)) => return Ok(position),
            Ok(None) => {}
            // The restore of an earlier point does not need this file.
            Err(error @ BackupError::Damaged { .. }) => {
                eprintln!("warning: not searched for the point: {error}")
            }
            Err(error) => return Err(error),
        }
    }

    // The point may be behind one.
    super::report::warn_of_gaps(set);
    Err(BackupError::NotCovered(format!(
        "these backups have no restore point `{name}` in their newest history; `photondb backup log --points` lists its points, and --timeline selects another"
    )))
}

fn position_in(file: &BackupFile, name: &str) -> Result<Option<u64>, BackupError> {
    let mut found = None;
    let mut reader = file.read_or_replacement()?;
    while let Some(item) = reader.next_item()? {
        let BackupItem::Record { position, record, .. } = item else { continue };
        let invalid = || BackupError::Source(format!("{} has an invalid record", file.name()));
        for operation in Batch::unseal(&record).ok_or_else(invalid)?.into_operations() {
            if restore_point_name(&operation) == Some(name) {
                found = Some(position.0);
            }
        }
    }
    Ok(found)
}
