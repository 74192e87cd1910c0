//! Keeps a small table in a hash table, when a correlated subquery searches it again and again without an index.

use std::collections::HashMap;
use std::sync::Arc;

use photondb_sql_plan::{CommonTableId, Expr, Plan};
use photondb_sql_value::Result;

use super::row_key;
use crate::Row;
use crate::compiler::Compiler;
use crate::expression::Scalar;
use crate::memory::{ENTRY_BYTES, Reservation, row_bytes};
use crate::node::{Hints, Node, Operator};
use crate::optimizer::{Constraints, Path, has_subquery, join_key};
use crate::scope::Scope;
use crate::stream::{CHUNK_ROWS, Source, from_rows};

/// So many runs scan the table before it is indexed.
const SCANS_MAX: usize = 2;
/// A larger table is scanned in each run.
const INDEX_BYTES_MAX: usize = 16 << 20;

/// Returns at least the rows of a scan in which some expressions have given values.
struct Lookup {
    keys: Vec<Scalar>,
    values: Vec<Scalar>,
    common_table: Option<CommonTableId>,
}

/// What one execution knows about a [`Lookup`].
#[derive(Default)]
pub(crate) struct TemporaryIndex {
    /// The version of the common table.
    version: Option<u64>,
    runs: usize,
    rows: Option<Arc<IndexedRows>>,
}

struct IndexedRows {
    by_key: HashMap<Vec<u8>, Vec<Row>>,
    memory: Reservation,
}

impl Compiler<'_> {
    /// Adds a lookup to a scan of all rows, if some of its values must equal those of an enclosing query.
    pub(super) fn with_temporary_index(
        &mut self,
        input: Arc<Node>,
        plan: &Plan,
        conditions: &[&Expr],
    ) -> Result<Arc<Node>> {
        let common_table = match plan {
            _ if self.outer.is_empty() => return Ok(input),
            Plan::Scan(scan)
                if matches!(
                    self.optimizer.best_path(scan, &Constraints::new(scan, conditions)),
                    Path::All
                ) =>
            {
                None
            }
            Plan::CommonTable(id, _) => Some(*id),
            _ => return Ok(input),
        };
        let [own, outer] =
            [&input.columns, &self.outer].map(|columns| columns.iter().map(|column| column.id).collect());
        let (keys, values): (Vec<_>, Vec<_>) = conditions
            .iter()
            .filter(|condition| !has_subquery(condition))
            .filter_map(|condition| join_key(condition, &own, &outer))
            .map(|(key, value, _)| (key, value))
            .unzip();
        if keys.is_empty() {
            return Ok(input);
        }
        let lookup = Lookup {
            keys: self.scalars(keys, &input.columns)?,
            values: self.scalars(values, &[])?,
            common_table,
        };
        Ok(self.finish(lookup, input.columns.clone(), vec![input]))
    }
}

impl Operator for Lookup {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        // Other conditions may guard a key or a value that fails, so errors are left to the filter.
        let (Some(rows), Ok(values)) =
            (self.indexed_rows(&node.inputs[0], scope)?, scope.frame(&[]).values(&self.values))
        else {
            return Ok(node.inputs[0].open(scope, hints)?.into_source());
        };
        let key = row_key(&values);
        let mut positions = 0..;
        Ok(from_rows(move || {
            Ok(rows.by_key.get(&key).and_then(|rows| rows.get::<usize>(positions.next()?)).cloned())
        }))
    }

    fn describe(&self) -> String {
        "Temporary Index".into()
    }
}

impl Lookup {
    fn indexed_rows(&self, scan: &Arc<Node>, scope: &Scope) -> Result<Option<Arc<IndexedRows>>> {
        let address = std::ptr::from_ref(self).addr();
        let version = self.common_table.map(|id| scope.table(id).map(|table| table.version)).transpose()?;
        let indexes = &scope.execution.temporary_indexes;
        // Computing a common table may need the lock for other lookups.
        let known = indexes.lock().remove(&address);
        let mut index = known.filter(|index| index.version == version).unwrap_or_default();
        if index.runs == SCANS_MAX {
            index.rows = self.build(scan, scope).ok().flatten().map(Arc::new);
        }
        indexes
            .lock()
            .insert(address, TemporaryIndex { version, runs: index.runs + 1, rows: index.rows.clone() });
        Ok(index.rows)
    }

    fn build(&self, scan: &Arc<Node>, scope: &Scope) -> Result<Option<IndexedRows>> {
        let mut input = scan.open(scope, Hints { ignores_conditions: true, ..Hints::default() })?;
        let mut index = IndexedRows { by_key: HashMap::new(), memory: scope.reservation() };
        while let Some(rows) = input.next_rows(CHUNK_ROWS)? {
            for row in rows {
                let key = row_key(&scope.frame(&row).values(&self.keys)?);
                if index.memory.used_bytes() > INDEX_BYTES_MAX
                    || index.memory.grow(ENTRY_BYTES + key.len() + row_bytes(&row)).is_err()
                {
                    return Ok(None);
                }
                index.by_key.entry(key).or_insert_with(|| Vec::with_capacity(1)).push(row);
            }
        }
        Ok(Some(index))
    }
}
