//! Adding, dropping and renaming columns in the documents themselves. The table keeps its id, its feeds and its cold files.
//!
//! The catalog's [`ShapeLock`] describes the steps, and why a change still takes effect at one moment or not at all.

use std::collections::BTreeMap;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{Command, IndexOptions, Revision, ShapeLock, Table};
use photondb_datum::{Datum, FieldChange, Reshaping, Text};
use photondb_sql_functions::Volatility;
use photondb_sql_plan::{Expr, ExprKind};
use photondb_sql_value::{Error, Result, SqlState, stored};
use photondb_table::{ColumnDefault, ColumnType, ComputedFields, Declarations, WritePause};

use super::Change;
use super::commit::added_indexes;
use super::locking::{freeze, has_open_writes};
use crate::draft::{Content, Draft, Step};
use crate::errors::{catalog_error, table_error};

type Locks<'a> = BTreeMap<TableId, ShapeLock<'a>>;

/// Computes the value of a new column for the next document.
type Generator<'a> = Box<dyn FnMut() -> Result<Datum> + 'a>;

impl<'a> Change<'a> {
    /// Excludes other changes from the tables whose documents change, and cleans up after interrupted ones.
    pub(super) fn lock_shapes(&self) -> Result<Locks<'a>> {
        let catalog = self.host.catalog();
        let needs_lock = |draft: &&Draft<'_>| {
            draft.old.as_ref().is_some_and(|old| draft.is_staged() || !old.leftovers().is_empty())
        };
        let lock = |draft: &Draft<'_>| Ok((draft.id, catalog.lock_shape(draft.id).map_err(catalog_error)?));
        self.drafts.values().filter(needs_lock).map(lock).collect()
    }

    /// Holds back the writes of the changed tables, if all of them can be changed in place.
    pub(super) fn freeze_in_place(&mut self) -> Result<Option<WritePause>> {
        let mut tables = Vec::new();
        for draft in self.drafts.values_mut().filter(|draft| draft.is_staged()) {
            if !draft.can_change_in_place()? {
                return Ok(None);
            }
            tables.push(draft.id);
        }

        for table in tables.iter().filter_map(|id| self.state.table_by_id(*id)) {
            self.check_replaceable(table)?;
        }
        let pause = freeze(self.host, &tables)?;
        for draft in self.drafts.values().filter(|draft| draft.is_staged()) {
            // Removing them after an error would lose data.
            let added = draft.added_fields();
            let is_taken = match self.host.open_work() {
                _ if added.is_empty() => Ok(false),
                Some(work) => work.fork().has_any_field(draft.id, &added),
                None => self.host.catalog().tables().has_any_field(draft.id, &added),
            };
            if is_taken.map_err(table_error)? {
                return Ok(None);
            }
        }
        Ok(Some(pause))
    }

    /// Stores the change, while its tables are frozen.
    pub(super) fn commit_in_place(self, verified: Option<TableId>, locks: &Locks<'_>) -> Result<()> {
        let host = self.host;
        let result = self.write_and_declare(verified, locks);
        // These are the former fields, or after an error the new ones.
        for lock in locks.values() {
            if let Err(error) = Cancel::default().scope(|| lock.remove_leftovers()) {
                host.notice(format!(
                    "documents keep fields that are no columns until the next ALTER TABLE or restart: {error}"
                ));
            }
        }
        result
    }

    fn write_and_declare(mut self, verified: Option<TableId>, locks: &Locks<'_>) -> Result<()> {
        let mut steps = BTreeMap::new();
        for draft in self.drafts.values_mut().filter(|draft| draft.is_staged()) {
            self.revisions.push(Command::ReviseTable(draft.id, Box::new(draft.revision()?)));
            steps.insert(draft.id, std::mem::replace(&mut draft.content, Content::Unchanged));
        }

        for (id, content) in steps {
            let (Some(draft), Some(lock)) = (self.drafts.get_mut(&id), locks.get(&id)) else {
                return Err(Error::internal("a changed table is not locked"));
            };
            draft.content = content;
            draft.write_added_fields(lock)?;
        }
        // Rules may have been set meanwhile.
        self.check_rules()?;
        for draft in self.drafts.values_mut() {
            draft.content = Content::Unchanged;
        }
        self.commit_definitions(verified)
    }
}

impl Draft<'_> {
    pub(super) fn renames_column(&self) -> bool {
        self.steps().iter().any(|step| matches!(step, Step::Rename(..)))
    }

    /// The declarations that the documents of the old table meet, once its new columns are filled.
    pub(super) fn met_declarations(&self, old: &Table) -> Declarations {
        let mut met = old.declarations().clone();
        for step in self.steps() {
            let name = match step {
                Step::Number(name) => name,
                // A constant default is not null, and has its stored form.
                Step::Complete(name, ..) => {
                    match self.declarations.column(name).and_then(|it| it.default.as_ref()) {
                        Some(ColumnDefault::Value(_)) => name,
                        _ => continue,
                    }
                }
                _ => continue,
            };
            met.columns.extend(self.declarations.column(name).cloned());
        }
        met
    }

    fn can_change_in_place(&mut self) -> Result<bool> {
        let (Content::Copy(steps), Some(old)) = (&self.content, self.old.clone()) else { return Ok(false) };
        let converts = steps.iter().any(|step| matches!(step, Step::Compute(..) | Step::Convert(..)));
        let is_computed = |step: &Step| match step {
            Step::Complete(.., default) => is_volatile(default),
            other => matches!(other, Step::Number(_)),
        };
        if steps.iter().any(is_computed) && has_open_writes(self.host, old.id) {
            return Ok(false);
        }
        if converts || self.needs_copy {
            return Ok(false);
        }
        // Live views would go on with the former name of the key.
        if old.primary_key != self.stored_primary_key() && !old.dependents.is_empty() {
            return Ok(false);
        }
        let Revision { indexes, leftovers, primary_key } = self.revision()?;
        // Groups would store the rows of the transaction before they know these names.
        let renames_keys = !indexes.is_empty() || primary_key != old.primary_key;
        if renames_keys && old.partitioning.home.is_some() && self.host.open_work().is_some() {
            return Ok(false);
        }
        let is_complete = |changed: &IndexOptions| {
            old.indexes.get(&changed.name).is_some_and(|index| {
                let progress = self.host.shards().index_progress(old.id, index.id);
                index.ready && progress.is_ok_and(|progress| progress.ready)
            })
        };
        let is_added_again = |name: &Text| self.declarations.column(name).is_some();
        Ok(indexes.iter().all(is_complete) && !leftovers.iter().any(is_added_again))
    }

    /// The fields that no document may have yet.
    fn added_fields(&self) -> Vec<Text> {
        let added = |step: &Step| match step {
            Step::Rename(_, name) | Step::Complete(name, ..) | Step::Number(name) => Some(name.clone()),
            Step::Remove(_) | Step::Compute(..) | Step::Convert(..) | Step::Verify(..) => None,
        };
        self.steps().iter().filter_map(added).collect()
    }

    fn revision(&mut self) -> Result<Revision> {
        let former = |step: &Step| match step {
            Step::Rename(name, _) | Step::Remove(name) => Some(name.clone()),
            _ => None,
        };
        // Those of a transaction's earlier statements stay until its commit.
        let earlier =
            self.old.iter().filter(|_| self.host.open_work().is_some()).flat_map(|old| old.leftovers());
        let leftovers = earlier.cloned().chain(self.steps().iter().filter_map(former)).collect();
        let mut indexes = Vec::new();
        if let Some(old) = self.old.clone().filter(|_| self.renames_column()) {
            indexes.extend(added_indexes(&old, &self.definition()?).cloned());
        }
        Ok(Revision { primary_key: self.stored_primary_key(), indexes, leftovers })
    }

    /// Gives all documents the new fields.
    fn write_added_fields(&mut self, lock: &ShapeLock<'_>) -> Result<()> {
        let added = self.added_fields();
        if added.is_empty() {
            return Ok(());
        }
        let (reshaping, mut generators) = self.new_values()?;
        lock.set_leftovers(added).map_err(catalog_error)?;
        let is_computed = !generators.is_empty();
        let mut failure = None;
        let mut compute = || {
            let values = generators.iter_mut().map(|(name, generate)| Ok((name.clone(), generate()?)));
            values.collect::<Result<Vec<_>>>().map_err(|error| failure = Some(error)).ok()
        };
        let computed = is_computed.then_some(&mut compute as ComputedFields<'_>);
        let mut written = self.host.catalog().tables().reshape(self.id, reshaping.clone(), computed);
        drop(generators);
        if let (Ok(None), Some(work)) = (&written, self.host.open_work()) {
            written = match work.refresh()? {
                None => work.fork().reshape(self.id, reshaping),
                refused => Ok(refused),
            };
        }
        match (failure, written.map_err(table_error)) {
            (Some(error), _) | (None, Err(error)) => Err(error),
            (None, Ok(Some(refusal))) => Err(self.violation(&refusal)),
            (None, Ok(None)) => self.continue_identities(),
        }
    }

    /// The values that are the same for all documents, and the others.
    fn new_values(&self) -> Result<(Reshaping, Vec<(Text, Generator<'_>)>)> {
        let mut reshaping = Reshaping::default();
        let mut generators = Vec::<(Text, Generator<'_>)>::new();
        for step in self.steps() {
            match step {
                Step::Rename(from, to) => {
                    reshaping.0.push(FieldChange::Copy { from: from.clone(), to: to.clone() })
                }
                Step::Complete(name, ty, default) => {
                    let mut function = self.host.row_function(default, &[])?;
                    let declared = self.declarations.column(name).map(|column| column.column_type);
                    let mut generate = move || {
                        let value = stored::to_datum(&function(&[])?, *ty)?;
                        Ok(declared.and_then(|declared| declared.stored_form(&value).ok()).unwrap_or(value))
                    };
                    if is_volatile(default) {
                        generators.push((name.clone(), Box::new(generate)));
                    } else {
                        reshaping.0.push(FieldChange::Set(name.clone(), generate()?));
                    }
                }
                Step::Number(name) => {
                    let Some((column_type, start)) = self.identity_of(name) else { continue };
                    let mut numbers = start..;
                    let generate = move || {
                        let number = Datum::Number(numbers.next().unwrap_or_default() as f64);
                        column_type.stored_form(&number).map_err(|_| too_many_rows(name))
                    };
                    generators.push((name.clone(), Box::new(generate)));
                }
                Step::Remove(_) | Step::Compute(..) | Step::Convert(..) | Step::Verify(..) => {}
            }
        }
        Ok((reshaping, generators))
    }

    /// The type and the start of an identity column.
    fn identity_of(&self, name: &Text) -> Option<(ColumnType, u64)> {
        let column = self.declarations.column(name)?;
        match column.default {
            Some(ColumnDefault::Identity { start }) => Some((column.column_type, start)),
            _ => None,
        }
    }

    /// Moves new identities past the numbers that documents have got, and renamed ones to where they were.
    fn continue_identities(&self) -> Result<()> {
        let tables = self.host.catalog().tables();
        for step in self.steps() {
            let (Step::Number(name) | Step::Rename(_, name)) = step else { continue };
            let Some((_, start)) = self.identity_of(name) else { continue };
            let next = match step {
                Step::Rename(former, _) => tables.peek_identity(self.id, former, start),
                _ => self.host.shards().count(&photondb_table::ReadOp::all(self.id)).map(|rows| start + rows),
            };
            next.and_then(|next| tables.set_identity(self.id, name, start, next)).map_err(table_error)?;
        }
        Ok(())
    }
}

fn is_volatile(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Call(function, _) if function.volatility == Volatility::Volatile)
        || expr.operands().into_iter().any(is_volatile)
}

fn too_many_rows(column: &str) -> Error {
    Error::new(
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
        format!("the table has more rows than column \"{column}\" has numbers"),
    )
}
