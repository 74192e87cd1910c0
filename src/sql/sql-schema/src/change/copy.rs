//! Filling a staged table, from the table that it replaces or from a query.

use std::sync::Arc;

use std::collections::BTreeMap;

use photondb_base::TableId;
use photondb_catalog::{State, Table};
use photondb_datum::{Datum, Object, ObjectBuilder, Text};
use photondb_sql_plan::{Column, ColumnId, Expr, ExprKind, TableColumn};
use photondb_sql_value::{
    CastContext, Environment, Error, Result, SqlState, Type, Value, cast, cast_context, stored,
};
use photondb_table::{
    Budget, BulkLoad, Conflict, Durability, ReadOp, ReturnChanges, Shards, Skip, USER_COLUMN, WriteKind,
    WriteOp, WriteSummary, files,
};

use crate::describe::key_columns;
use crate::draft::{Content, Draft, Step, cannot_convert};
use crate::errors::table_error;
use crate::hidden_columns::ROW_COLUMN;
use crate::host::{Host, RowFunction};

/// Maximum number of documents in one write.
const BATCH_ROWS_MAX: usize = 4096;
/// Size from which documents are written.
const BATCH_BYTES_MAX: usize = 1 << 20;

pub(super) fn now_seconds(host: &dyn Host) -> f64 {
    host.environment().statement_time() as f64 / 1e6
}

/// Writes the documents of a staged table, and returns their number.
pub(super) fn fill(draft: &mut Draft<'_>) -> Result<u64> {
    let host = draft.host;
    let table = draft.id;
    let passed: Arc<dyn photondb_table::OwnChecks> = Arc::new(PassedChecks::of(draft));
    // A load could find a duplicate too late for leaving its row out.
    let load = bulk_load(&host.catalog().state(), table).filter(|_| !draft.holds_deleted_rows());
    let count = fill_with(draft, &mut |batch| {
        let write = insertion(table, batch, host.environment());
        let write = WriteOp { own_checks: Some(Arc::clone(&passed)), load: load.clone(), ..write };
        host.shards().write(write).map_err(table_error)
    })?;

    let finished = load.map(|load| host.catalog().tables().finish_load(&load)).transpose();
    finished.map_err(table_error)?.flatten().map_or(Ok(count), |row| Err(draft.violation(&row)))
}

/// Begins the load of a staged table. `None` if its rows are for partitions, which have logs of their own.
pub fn bulk_load(state: &State, table: TableId) -> Option<Arc<BulkLoad>> {
    let is_whole = !state.table_by_id(table)?.partitioning.is_used();
    is_whole.then(|| Arc::new(BulkLoad::new(table)))
}

/// The checks of times that a rewrite does not repeat. Its rows have passed them at another time, or in another zone.
#[derive(Debug)]
struct PassedChecks(Vec<Text>);

impl PassedChecks {
    fn of(draft: &Draft<'_>) -> Self {
        let (Some(old), true) = (&draft.old, draft.loaded.is_empty()) else { return Self(Vec::new()) };
        let reads_new_values = |function: &str| {
            draft.steps().iter().any(|step| match step {
                Step::Compute(name, ..) | Step::Complete(name, ..) | Step::Convert(name, _) => {
                    function.contains(&crate::compile::quoted(name))
                }
                _ => false,
            })
        };
        let passed = old.declarations().checks.iter().filter(|check| {
            check.may_depend_on_time()
                && draft.declarations.checks.contains(check)
                && !reads_new_values(&check.function)
        });
        Self(passed.map(|check| check.name.clone()).collect())
    }
}

impl photondb_table::OwnChecks for PassedChecks {
    fn passes(&self, check: &str, _: &Datum) -> Option<std::result::Result<bool, photondb_table::RowError>> {
        self.0.iter().any(|name| name.as_str() == check).then_some(Ok(true))
    }

    /// The steps of the draft evaluate the new ones, and a `COPY` has evaluated all for its rows.
    fn constraints(&self) -> Option<&dyn photondb_table::Constraints> {
        Some(&photondb_table::CopiedRows)
    }
}

pub(super) fn insertion(table: TableId, documents: Vec<Datum>, environment: &dyn Environment) -> WriteOp {
    WriteOp {
        table,
        kind: WriteKind::Insert { documents, conflict: Conflict::Error },
        // The command that publishes the table follows in the same log.
        durability: Some(Durability::Soft),
        return_changes: ReturnChanges::No,
        skip: Skip::HookAndTriggers,
        now_seconds: environment.statement_time() as f64 / 1e6,
        rules: None,
        revision: None,
        own_checks: Some(Arc::new(photondb_table::CopiedRows)),
        load: None,
    }
}

/// Passes the documents of a draft to `store` in batches, and returns their number.
pub(super) fn fill_with(
    draft: &mut Draft<'_>,
    store: &mut dyn FnMut(Vec<Datum>) -> Result<WriteSummary>,
) -> Result<u64> {
    let table = draft.described()?;
    let new_file_columns = draft.new_file_columns();
    let mut writer = Writer {
        draft,
        store,
        table,
        new_file_columns,
        batch: Vec::new(),
        batch_bytes: 0,
        count: 0,
        misfits: 0,
    };
    let mut scales = BTreeMap::<usize, u32>::new();
    match (&draft.content, &draft.old) {
        (Content::Copy(_), Some(old)) => copy(draft, old, &mut writer)?,
        (Content::Query(query), _) => draft.host.run_query(query.as_ref().clone(), &mut |row| {
            let mut document = ObjectBuilder::new();
            for (position, (column, value)) in draft.table.columns.iter().zip(&row).enumerate() {
                // A zero often replaces null, without the scale of the other values.
                if let Value::Numeric(number) = value
                    && column.ty.modifier < 0
                    && !number.is_zero()
                {
                    let scale = scales.entry(position).or_insert(u32::MAX);
                    *scale = number.scale().min(*scale);
                }
                document.insert(column.name.as_str().into(), stored::to_written(value, column.ty)?);
            }
            if draft.is_per_user {
                document.insert(
                    USER_COLUMN.into(),
                    draft.host.principal().uid().map_or(Datum::Null, Datum::String),
                );
            }
            writer.push(document)
        })?,
        _ => {}
    }
    for document in draft.loaded.iter().filter_map(Datum::as_object) {
        writer.push_object(document.clone())?;
    }
    let count = writer.flush().map(|()| writer.count)?;
    if writer.misfits > 0 {
        draft.host.notice(format!(
            "deleted rows that do not fit the new definition are removed for good: {}",
            writer.misfits
        ));
    }
    for (position, scale) in scales {
        draft.notes.column(&draft.table.columns[position].name).scale_min = (scale > 0).then_some(scale);
    }
    Ok(count)
}

fn copy(draft: &Draft<'_>, old: &Table, writer: &mut Writer<'_>) -> Result<()> {
    let prepare = |step: &Step| match step {
        Step::Compute(.., expr) | Step::Complete(.., expr) | Step::Verify(_, expr) => {
            Computation::new(draft, expr).map(Some)
        }
        Step::Remove(_) | Step::Rename(..) | Step::Convert(..) | Step::Number(_) => Ok(None),
    };
    let mut computations: Vec<_> = draft.steps().iter().map(prepare).collect::<Result<_>>()?;
    let old_key = key_columns(old.declarations(), &old.primary_key);
    let is_key_obsolete = old_key.len() > 1 || old_key.is_empty() && !draft.key_columns().is_empty();
    let columns = draft.declarations.columns.iter();
    let with_defaults: Vec<&Text> = columns
        .filter(|column| column.default.is_some() && !column.is_identity())
        .map(|column| &column.name)
        .filter(|name| !draft.ruled_columns.contains(name))
        .collect();
    let only_changes_key = draft.steps().is_empty() && old.leftovers().is_empty() && !draft.is_per_user;
    let fork = draft.host.open_work().map(|work| work.fork()).filter(|fork| fork.has_written(old.id));
    let shards: &dyn Shards = match &fork {
        Some(fork) => fork.as_ref(),
        None => draft.host.shards(),
    };
    let mut stream = shards.read(ReadOp::all(old.id)).map_err(table_error)?;
    let mut documents = Vec::new();
    loop {
        let has_more = stream.next_batch(Budget::default(), &mut documents).map_err(table_error)?;
        for original in documents.iter().filter_map(Datum::as_object) {
            let original = &photondb_table::with_written_digits(original);
            if only_changes_key && with_defaults.iter().all(|name| original.contains_key(name)) {
                let document = original.clone();
                writer.push_object(if is_key_obsolete {
                    document.repacked(&old.primary_key, None)
                } else {
                    document
                })?;
                continue;
            }
            let mut document = original.clone().into_builder();
            for name in old.leftovers().iter().filter(|_| draft.host.open_work().is_some()) {
                document.remove(name);
            }
            if is_key_obsolete {
                document.remove(&old.primary_key);
            }
            if draft.is_per_user && !draft.key_columns().is_empty() {
                document.remove(ROW_COLUMN);
            }
            let mut steps = draft.steps().iter().zip(&mut computations);
            match steps.try_for_each(|(step, computation)| {
                apply(draft.host, step, computation.as_mut(), original, &mut document)
            }) {
                Err(error) if draft.holds_deleted_rows() && error.state() != SqlState::OUT_OF_MEMORY => {
                    draft.host.environment().check_cancelled()?;
                    writer.misfits += 1;
                    continue;
                }
                result => result?,
            }
            // A missing field is NULL, and must not get the default now.
            for name in &with_defaults {
                if document.get(name).is_none() {
                    document.insert((*name).clone(), Datum::Null);
                }
            }
            writer.push(document)?;
        }
        documents.clear();
        if !has_more {
            return Ok(());
        }
    }
}

impl Draft<'_> {
    /// Fails if the condition of a check is false for a stored row, and names the first such row.
    pub(crate) fn verify_stored_rows(&self, check: &str, condition: &Expr) -> Result<()> {
        let Some(old) = &self.old else { return Ok(()) };
        let mut computation = Computation::new(self, condition)?;
        let fork = self.host.open_work().map(|work| work.fork()).filter(|fork| fork.has_written(old.id));
        let shards: &dyn Shards = match &fork {
            Some(fork) => fork.as_ref(),
            None => self.host.shards(),
        };

        let mut stream = shards.read(ReadOp::all(old.id)).map_err(table_error)?;
        let mut has_more = true;
        while has_more {
            self.host.environment().check_cancelled()?;
            let mut documents = Vec::new();
            has_more = stream.next_batch(Budget::default(), &mut documents).map_err(table_error)?;
            for document in documents.iter().filter_map(Datum::as_object) {
                if computation.value(document)? == Value::Bool(false) {
                    let key = document.get(&old.primary_key).unwrap_or(Datum::Null).print_truncated();
                    return Err(
                        violated(check).with_detail(format!("One of them has the primary key {key}."))
                    );
                }
            }
        }
        Ok(())
    }
}

fn violated(check: &str) -> Error {
    let message = format!("check constraint \"{check}\" is violated by some row");
    Error::new(SqlState::CHECK_VIOLATION, message).with_constraint(check)
}

fn apply(
    host: &dyn Host,
    step: &Step,
    computation: Option<&mut Computation<'_>>,
    original: &Object,
    document: &mut ObjectBuilder,
) -> Result<()> {
    match (step, computation) {
        (Step::Remove(name), _) => drop(document.remove(name)),
        (Step::Rename(_, new), _) if document.get(new).is_some_and(|value| !value.is_null()) => {
            return Err(Error::new(
                SqlState::DUPLICATE_COLUMN,
                format!("a document has a field \"{new}\" already"),
            ));
        }
        (Step::Rename(old, new), _) => {
            drop(document.remove(old).and_then(|value| document.insert(new.clone(), value)))
        }
        (Step::Convert(name, ty), _) => {
            let value = converted(host, name, &original.get(name).unwrap_or(Datum::Null), *ty)?;
            document.insert(name.clone(), stored::to_written(&value, *ty)?);
        }
        (Step::Complete(name, ..), _) if document.get(name).is_some() => {}
        (Step::Verify(name, _), computation) => {
            if computation.map(|computation| computation.value(original)).transpose()?
                == Some(Value::Bool(false))
            {
                return Err(violated(name));
            }
        }
        // The insert draws the number.
        (Step::Number(_), _) => {}
        (Step::Compute(name, ty, _) | Step::Complete(name, ty, _), computation) => {
            let value = computation.map_or(Ok(Value::Null), |computation| computation.value(original))?;
            document.insert(name.clone(), stored::to_written(&value, *ty)?);
        }
    }
    Ok(())
}

/// The value of an undeclared field as one of a type. Strings are parsed, unless the type is JSON.
fn converted(host: &dyn Host, name: &str, datum: &Datum, ty: Type) -> Result<Value> {
    let wide = ty.without_modifier();
    let value = match (stored::from_datum(datum, wide), stored::infer_type(datum)) {
        (Some(value), _) => value,
        (None, Some(own))
            if cast_context(own, wide).is_some()
                && let Some(value) = stored::from_datum(datum, own) =>
        {
            cast(value, own, wide, CastContext::Explicit, host.environment())?
        }
        _ => {
            return Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                format!("a value in \"{name}\" cannot be cast to type {ty}"),
            ));
        }
    };
    cast(value, wide, ty, CastContext::Assignment, host.environment())
}

/// An expression over the old documents.
struct Computation<'a> {
    function: RowFunction<'a>,
    inputs: Vec<&'a TableColumn>,
}

impl<'a> Computation<'a> {
    fn new(draft: &'a Draft<'_>, expr: &Expr) -> Result<Self> {
        let mut used = Vec::new();
        expr.visit(&mut |part| {
            if let ExprKind::Column(id) = part.kind {
                used.push(id);
            }
        });
        let inputs = (0..).map(ColumnId).zip(&draft.old_columns).filter(|(id, _)| used.contains(id));
        let (columns, inputs): (Vec<_>, _) =
            inputs.map(|(id, column)| (Column { id, ty: column.ty }, column)).unzip();
        Ok(Self { function: draft.host.row_function(expr, &columns)?, inputs })
    }

    fn value(&mut self, document: &Object) -> Result<Value> {
        // A query reads a value that does not fit as NULL. Here, that would destroy it.
        let read = |column: &&TableColumn| {
            stored::from_datum(&document.get(&column.name).unwrap_or(Datum::Null), column.ty).ok_or_else(
                || {
                    Error::new(
                        SqlState::DATATYPE_MISMATCH,
                        format!("a value in \"{}\" is not of type {}", column.name, column.ty),
                    )
                    .with_hint("Without USING, each value is cast from its own type.")
                },
            )
        };
        (self.function)(&self.inputs.iter().map(read).collect::<Result<Vec<_>>>()?)
    }
}

/// Inserts documents in batches.
struct Writer<'a> {
    draft: &'a Draft<'a>,
    store: &'a mut dyn FnMut(Vec<Datum>) -> Result<WriteSummary>,
    table: photondb_sql_plan::Table,
    new_file_columns: Vec<Text>,
    batch: Vec<Datum>,
    batch_bytes: usize,
    count: u64,
    /// Number of deleted rows that are left out. They must not prevent a change.
    misfits: u64,
}

impl Writer<'_> {
    fn push(&mut self, document: ObjectBuilder) -> Result<()> {
        self.push_object(document.build())
    }

    fn push_object(&mut self, mut document: Object) -> Result<()> {
        self.count += 1;
        let key = &self.draft.primary_key;
        let is_key_hidden = self.draft.key_columns().is_empty() || self.draft.notes.view.is_some();
        if !self.draft.is_per_user && is_key_hidden && !document.contains_key(key) {
            // These UUIDs keep the order of the rows, and precede those that inserts generate.
            document = document.repacked(key, Some(TableId(self.count.into()).to_string().into()));
        }
        let document = Datum::Object(document);
        if let Some(name) =
            self.new_file_columns.iter().find(|name| !files::named_in(&document, name).is_empty())
        {
            return Err(cannot_convert(name));
        }
        self.batch_bytes += document.packed_bytes();
        self.batch.push(document);
        if self.batch.len() < BATCH_ROWS_MAX && self.batch_bytes < BATCH_BYTES_MAX {
            Ok(())
        } else {
            self.flush()
        }
    }

    fn flush(&mut self) -> Result<()> {
        let host = self.draft.host;
        host.environment().check_cancelled()?;
        self.batch_bytes = 0;
        let summary = (self.store)(std::mem::take(&mut self.batch))?;
        self.misfits += summary.errors;
        let refusal = summary.refusal().filter(|_| !self.draft.holds_deleted_rows());
        refusal.map_or(Ok(()), |row| Err(self.draft.violation_in(&self.table, &row)))
    }
}
