//! Writes: `insert`, `update`, `replace`, `delete`, `sync`.

mod answer;
mod conditional;
mod derivations;
pub(crate) mod generated_key;
mod insert;
mod modify;
mod selection;
mod system;

use std::sync::Arc;

use photondb_datum::{Datum, merge};
use photondb_table::{
    ChangePair, Durability, ReturnChanges, RowError, Skip, Verb, WriteKind, WriteOp, WriteSummary,
};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::memory::{Purpose, Reservation};
use crate::restricted::allow_list;
use crate::tables::Write;
use crate::terms::table;
use crate::transaction::triggered;
use crate::value::{TableRef, Value};

pub use answer::PendingResult;
pub(crate) use conditional::decode_write_function;
pub(crate) use insert::{decode_conflict_function, insert};
pub(crate) use modify::{delete, replace, update};
pub(crate) use selection::SelectionConditions;

/// Maximum number of rows of a `WriteOp`: enough to share the cost of a log record, and few enough
/// for a fast cancellation.
const WRITE_ROWS_MAX: usize = 1000;

/// The system table with the settings of tables.
const TABLE_CONFIG: &str = "table_config";
/// Its field with the row rules.
const RULES: &str = "rules";

/// The warning for changes that are left out because of the memory limit.
const CHANGES_TRUNCATED: &str = "Changes over the memory limit of the query, array truncated.";

/// The byte form of functions that need nothing of their query. Others begin with their version, which is
/// not 0.
const WITHOUT_ENVIRONMENT: u8 = 0;
/// The first byte of a function with a condition, and the only one of `conflict: "ignore"`. It is no version either.
const CONDITIONAL: u8 = 255;

/// The options that all writes have.
struct WriteOptions {
    durability: Option<Durability>,
    return_changes: ReturnChanges,
    ignore_write_hook: bool,
}

fn return_changes(call: &Invocation<'_>) -> Result<ReturnChanges> {
    if call.option("return_vals")?.is_some() {
        return Err(EvalError::logic(
            "Error: encountered obsolete optarg `return_vals`.  Use `return_changes` instead.",
        ));
    }
    match call.option_datum("return_changes")? {
        None | Some(Datum::Null | Datum::Bool(false)) => Ok(ReturnChanges::No),
        Some(Datum::String(text)) if text.as_str() == "always" => Ok(ReturnChanges::Always),
        Some(Datum::String(text)) => Err(EvalError::logic(format!(
            "Invalid return_changes value `{text}` (options are `true`, `false`, and `'always'`.)"
        ))),
        Some(_) => Ok(ReturnChanges::Yes),
    }
}

/// The option `durability` of writes and `tableCreate`.
pub(crate) fn durability_option(call: &Invocation<'_>) -> Result<Option<Durability>> {
    let Some(value) = call.option("durability")? else { return Ok(None) };
    let site = value.site;
    durability(&value.into_text()?).map(Some).map_err(|error| error.at(site))
}

fn durability(text: &str) -> Result<Durability> {
    match text {
        "hard" => Ok(Durability::Hard),
        "soft" => Ok(Durability::Soft),
        other => Err(EvalError::logic(format!(
            "Durability option `{other}` unrecognized (options are \"hard\" and \"soft\")."
        ))),
    }
}

/// The results of a query's write operations so far.
struct Written {
    summary: WriteSummary,
    /// Memory of the returned changes.
    memory: Reservation,
    /// Whether there was any row to write. If not, the result has no `changes`.
    has_rows: bool,
    /// Number of rows that triggers have skipped. The summary only has their keys for the last operation.
    skipped_by_triggers: usize,
}

impl Written {
    fn new() -> Self {
        let memory = Reservation::new(Purpose::Changes);
        Self { summary: WriteSummary::default(), memory, has_rows: false, skipped_by_triggers: 0 }
    }

    /// Executes an operation and adds its summary.
    fn send(
        &mut self,
        env: &Arc<Environment>,
        table: &TableRef,
        kind: WriteKind,
        options: &WriteOptions,
    ) -> Result<()> {
        env.check_cancelled()?;
        let handle = env.query()?.open_table::<Write>(table)?;
        if let WriteKind::Replace { verb: Verb::Delete, .. } = kind {
            handle.check_delete()?;
        }
        let operation = WriteOp {
            table: table.id,
            kind,
            durability: options.durability,
            return_changes: options.return_changes,
            skip: if options.ignore_write_hook { Skip::HookAndTriggers } else { Skip::Nothing },
            now_seconds: env.now_seconds(),
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        let runs_sql = table.may_fire_triggers && env.explainer().is_none();
        let mut part = match runs_sql {
            true => env.task("Perform write.", || triggered::write(env, table, operation)),
            false => env.task("Perform write.", || handle.write(operation)).map_err(EvalError::of_write),
        };
        if let Some(transaction) = env.transaction().filter(|_| env.explainer().is_none()) {
            part = part.map_err(|error| transaction.fail(error));
            transaction.check_write(part.as_ref().ok().and_then(WriteSummary::refusal))?;
        }
        let part = part?;
        self.absorb(env, part);
        Ok(())
    }

    /// Adds the summary of an operation. Its changes are left out if they do not fit into the
    /// memory limit; this is no error because the rows are already written.
    fn absorb(&mut self, env: &Environment, mut part: WriteSummary) {
        let bytes = |change: &ChangePair| {
            size_of::<ChangePair>() + change.old.unguarded_bytes() + change.new.unguarded_bytes()
        };
        // One change more than the result may have, so that the truncation is noticed.
        let room = (env.options.array_size_max + 1).saturating_sub(self.summary.changes.len());
        part.changes.truncate(room);
        let truncated = self.summary.warnings.iter().any(|warning| warning == CHANGES_TRUNCATED);
        if truncated || self.memory.grow(&env.memory, part.changes.iter().map(bytes).sum()).is_err() {
            part.changes.clear();
            if !truncated {
                part.warnings.push(CHANGES_TRUNCATED.to_owned());
            }
        }
        self.skipped_by_triggers += part.skipped_keys.len();
        self.summary.skipped_keys.clear();
        self.summary.absorb(part);
    }

    /// The result of the write.
    fn answer(
        self,
        call: &Invocation<'_>,
        options: &WriteOptions,
        generated_keys: Option<Datum>,
    ) -> Result<Value> {
        let return_changes = if self.has_rows { options.return_changes } else { ReturnChanges::No };
        let described = answer::describe(call.env, self.summary, return_changes, generated_keys)?;
        call.answer(match described {
            Datum::Object(fields) if self.skipped_by_triggers > 0 => {
                let count = Datum::Number(self.skipped_by_triggers as f64);
                Datum::Object(fields.with("skipped_by_triggers".into(), count))
            }
            described => described,
        })
    }
}

/// Checks the permission for the option `ignore_write_hook`, which is the one to change the hook.
fn check_hook_permission(call: &Invocation<'_>, table: &TableRef, options: &WriteOptions) -> Result<()> {
    if !options.ignore_write_hook {
        return Ok(());
    }
    match call.env.query()? {
        query if query.is_restricted() => Err(allow_list::refused("The option `ignore_write_hook`")),
        query => query.check_config(table),
    }
}

/// How changes are merged into the rows of a table.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Merging {
    /// At all levels.
    Nested,
    /// The same, but new `rules` replace the old ones, of which any key could keep a table open.
    TableConfig,
}

impl Merging {
    fn of(table: &TableRef) -> Self {
        if table.system && table.name.as_str() == TABLE_CONFIG { Self::TableConfig } else { Self::Nested }
    }

    fn apply(self, row: &Datum, changes: &Datum) -> std::result::Result<Datum, RowError> {
        match (self, row) {
            (Self::TableConfig, Datum::Object(fields)) if changes.get(RULES).is_some() => {
                Ok(merge(&Datum::Object(fields.clone().without(RULES)), changes)?)
            }
            _ => Ok(merge(row, changes)?),
        }
    }
}

fn row_error(error: EvalError) -> RowError {
    RowError::new(error.message())
}

/// The error of a function that refuses a row. A transaction raises it as it is.
fn function_error(env: &Environment, error: EvalError) -> RowError {
    if let Some(transaction) = env.transaction() {
        transaction.note_row_error(&error);
    }
    row_error(error)
}

pub(crate) fn sync(call: &Invocation<'_>) -> Result<Value> {
    let read = table::table_argument(call, 0)?;
    let table = call.env.query()?.open_table_or_view::<Write>(&read.table)?;
    if read.table.system {
        return Err(EvalError::failed("Artificial tables don't support `sync()`."));
    }
    table.sync()?;
    call.answer(Datum::object([("synced", Datum::Number(1.0))]))
}
