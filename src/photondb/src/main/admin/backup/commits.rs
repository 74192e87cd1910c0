//! `photondb backup log`: what each commit in the backups did to which tables.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use clap::Args;
use photondb_backup::{BackupError, BackupFile, BackupItem, BackupSet, Stretch, Timeline, time_text};
use photondb_catalog::{METADATA_TREE, table_names};
use photondb_datum::Datum;
use photondb_seal::KeyRing;
use photondb_server::backups::restore_point_name;
use photondb_storage::{Batch, Engine, MemoryEngine, Operation, TreeId};

use crate::admin::backup_store::StoreArguments;
use crate::admin::moment::parse_time_ms;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, RowWriter, number};
use crate::transfer::table_choice::{DatabaseOption, TableArgument};

const COLUMNS: [&str; 7] = ["position", "time", "table", "action", "written", "deleted", "point"];

/// Arguments of `photondb backup log`.
#[derive(Debug, Args)]
pub struct LogArguments {
    /// The directory, tar file or object store with the backups
    directory: PathBuf,

    /// Only the commits that have changed this table
    #[arg(long, value_name = "DB.TABLE")]
    table: Option<TableArgument>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Only the restore points
    #[arg(long, conflicts_with = "table")]
    points: bool,

    /// Only the commits from this time on
    #[arg(long, value_name = "TIME", value_parser = parse_time_ms)]
    from: Option<u64>,

    /// Only the commits up to this time
    #[arg(long, value_name = "TIME", value_parser = parse_time_ms)]
    to: Option<u64>,

    /// Read this timeline of a continuous backup instead of the newest
    #[arg(long, value_name = "ID")]
    timeline: Option<Timeline>,

    #[command(flatten)]
    store: StoreArguments,
}

/// What a commit did.
struct Commit {
    /// By the names of their tables.
    changes: BTreeMap<String, Change>,
    points: Vec<String>,
}

/// What a commit did to one table.
#[derive(Default)]
struct Change {
    action: Action,
    written: u64,
    deleted: u64,
}

#[derive(Clone, Copy, Default)]
enum Action {
    #[default]
    Write,
    Create,
    Drop,
    Rename,
    /// Its columns, indexes or settings were changed.
    Alter,
    /// All documents were replaced at once, as by a change of the primary key.
    Replace,
}

/// The metadata as of a commit, which is all that naming its tables takes.
struct Tables {
    metadata: MemoryEngine,
    names: BTreeMap<TreeId, String>,
}

/// Prints a row for each commit and table of the newest history.
pub fn print(
    arguments: &LogArguments,
    keys: Option<&KeyRing>,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let wanted = arguments.table.as_ref().map(|table| arguments.db.table(table)).transpose()?;
    let wanted = wanted.map(|name| name.to_string());
    let times_ms = arguments.from.unwrap_or(0)..=arguments.to.unwrap_or(u64::MAX);
    let mut set = arguments.store.open_set(&arguments.directory, keys)?;
    if arguments.timeline.is_some() {
        set.select_timeline(arguments.timeline);
    }

    let mut writer =
        RowWriter::new(io::stdout().lock(), output.format()).with_columns(COLUMNS.map(str::to_owned).into());
    let mut last_position = None;
    for stretch in stretches_from(&set, *times_ms.start())? {
        let Some((base, increments)) = stretch.files.split_first() else { continue };
        let (mut applied, end) = stretch.positions();
        if last_position.is_some_and(|last| end <= last) {
            continue;
        }
        if let Some(last) = last_position.filter(|last| *last < applied) {
            eprintln!("photondb: only a full backup has the commits from position {} to {applied}", last + 1);
        }

        let needed = increments.iter().rposition(|file| file.totals.first_time_ms <= *times_ms.end());
        let mut tables = Tables::of_base(base)?;
        for file in increments.iter().take(needed.map_or(0, |last| last + 1)) {
            let mut reader = file.read_or_replacement()?;
            while let Some(item) = reader.next_item()? {
                let (position, time_ms, record) = match &item {
                    BackupItem::Record { position, time_ms, record } => (position.0, *time_ms, record),
                    BackupItem::Rows { position, time_ms, record } => (position.0, Some(*time_ms), record),
                    BackupItem::Entry { .. } => break,
                };
                // A merged increment repeats those that were read before the merge.
                if position <= applied {
                    continue;
                }
                // The commits of partitions share the position of the next record.
                if matches!(item, BackupItem::Record { .. }) {
                    applied = position;
                }

                let invalid = || CommandError::Refused(format!("{} has an invalid record", file.name()));
                let Commit { mut changes, points } =
                    tables.apply(Batch::unseal(record).ok_or_else(invalid)?)?;
                changes.retain(|table, _| {
                    !arguments.points && wanted.as_ref().is_none_or(|wanted| wanted == table)
                });
                if last_position < Some(position) && time_ms.is_none_or(|time_ms| times_ms.contains(&time_ms))
                {
                    changes
                        .iter()
                        .try_for_each(|(table, change)| writer.push(change.row(position, time_ms, table)))?;
                    for name in &points {
                        writer.push(point_row(position, time_ms, name))?;
                    }
                }
            }
        }
        last_position = Some(end);
    }
    writer.finish()
}

/// The stretches of the newest history, beginning with the last base before a time.
fn stretches_from(set: &BackupSet, from_ms: u64) -> Result<Vec<Stretch>, BackupError> {
    for file in set.unreadable() {
        eprintln!("photondb: not used: {}", file.error);
    }

    super::report::warn_of_gaps(set);

    let none = || BackupError::NoBackup { directory: set.directory().to_owned() };
    let mut stretches = set.histories().pop().ok_or_else(none)?.stretches;
    stretches.sort_by_key(Stretch::positions);
    let first = stretches.iter().rposition(|stretch| stretch.times_ms().0 < from_ms);
    Ok(stretches.split_off(first.unwrap_or(0)))
}

/// The tree of a table, if a record of the metadata describes one.
fn described_tree(record: &bytes::Bytes) -> Option<TreeId> {
    let record = photondb_datum::packed::decode(record.clone()).ok()?;
    record.get("primary_key")?;
    Some(TreeId(record.get("tree")?.as_number()? as u64))
}

fn point_row(position: u64, time_ms: Option<u64>, name: &str) -> Datum {
    Datum::object([
        ("position", number(position)),
        ("time", time_ms.map_or(Datum::Null, |time_ms| Datum::string(time_text(time_ms)))),
        ("action", Datum::from("mark")),
        ("point", Datum::from(name)),
    ])
}

impl Change {
    fn row(&self, position: u64, time_ms: Option<u64>, table: &str) -> Datum {
        let action = match self.action {
            Action::Write => "write",
            Action::Create => "create",
            Action::Drop => "drop",
            Action::Rename => "rename",
            Action::Alter => "alter",
            Action::Replace => "replace",
        };
        Datum::object([
            ("position", number(position)),
            ("time", time_ms.map_or(Datum::Null, |time_ms| Datum::string(time_text(time_ms)))),
            ("table", Datum::string(table)),
            ("action", Datum::from(action)),
            ("written", number(self.written)),
            ("deleted", number(self.deleted)),
        ])
    }
}

impl Tables {
    /// Reads only the start of the file, because the metadata is its first tree.
    fn of_base(base: &BackupFile) -> Result<Self, BackupError> {
        let mut reader = base.read()?;
        let mut batch = Batch::new();
        while let Some(BackupItem::Entry { tree: METADATA_TREE, key, value }) = reader.next_item()? {
            batch.put(METADATA_TREE, key, value);
        }

        let mut tables = Self { metadata: MemoryEngine::new(), names: BTreeMap::new() };
        tables.apply(batch)?;
        Ok(tables)
    }

    fn apply(&mut self, commit: Batch) -> Result<Commit, BackupError> {
        let mut metadata = Batch::new();
        let mut trees = BTreeMap::<TreeId, Change>::new();
        let mut points = Vec::new();
        for operation in commit.into_operations() {
            points.extend(restore_point_name(&operation).map(str::to_owned));
            match operation {
                Operation::Put { tree: METADATA_TREE, key, value } => {
                    if let Some(tree) = described_tree(&value) {
                        let change = trees.entry(tree).or_default();
                        if matches!(change.action, Action::Write) {
                            change.action = Action::Alter;
                        }
                    }
                    metadata.put(METADATA_TREE, key, value);
                }
                Operation::Delete { tree: METADATA_TREE, key } => metadata.delete(METADATA_TREE, key),
                Operation::Put { tree, .. } => trees.entry(tree).or_default().written += 1,
                Operation::Delete { tree, .. } => trees.entry(tree).or_default().deleted += 1,
                Operation::DropTree { tree } => trees.entry(tree).or_default().action = Action::Replace,
            }
        }

        let actions = if metadata.is_empty() { BTreeMap::new() } else { self.define(metadata)? };
        let named =
            trees.into_iter().filter_map(|(tree, change)| Some((self.names.get(&tree)?.clone(), change)));
        let mut changes: BTreeMap<String, Change> = named.collect();
        for (name, action) in actions {
            changes.entry(name).or_default().action = action;
        }
        Ok(Commit { changes, points })
    }

    /// Changes the metadata. Returns the names that have got or lost a tree.
    fn define(&mut self, metadata: Batch) -> Result<BTreeMap<String, Action>, BackupError> {
        self.metadata.commit(metadata)?;
        let names = table_names(self.metadata.snapshot().as_ref())
            .map_err(|error| BackupError::Source(error.to_string()))?;
        let before = std::mem::replace(&mut self.names, names);

        let mut actions = BTreeMap::new();
        for (tree, name) in before.iter().filter(|(tree, name)| self.names.get(tree) != Some(name)) {
            actions.insert(
                name.clone(),
                if self.names.contains_key(tree) { Action::Rename } else { Action::Drop },
            );
        }
        for (tree, name) in self.names.iter().filter(|(tree, name)| before.get(tree) != Some(name)) {
            let action = if before.contains_key(tree) { Action::Rename } else { Action::Create };
            actions.entry(name.clone()).and_modify(|known| *known = Action::Replace).or_insert(action);
        }
        Ok(actions)
    }
}
