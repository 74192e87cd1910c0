//! Keeps a small table in a hash table, when a correlated subquery searches it again and again without an index.

use std::collections::HashMap;
use std::sync::Arc;

use photondb_sql_plan::{Expr, Scan};
use photondb_sql_value::Result;

use super::row_key;
use crate::Row;
use crate::compiler::Compiler;
use crate::expression::Scalar;
use crate::memory::{ENTRY_BYTES, Reservation, row_bytes};
use crate::node::{Hints, Node, Operator};
use crate::optimizer::{Constraints, Path, as_column, join_key};
use crate::scope::Scope;
use crate::stream::{CHUNK_ROWS, Source, from_rows};

/// So many runs scan the table before it is indexed.
const SCANS_MAX: usize = 2;
/// A larger table is scanned in each run.
const INDEX_BYTES_MAX: usize = 16 << 20;

/// Returns at least the rows of a scan in which a column has a value.
struct Lookup {
    position: usize,
    value: Scalar,
}

/// What one execution knows about a [`Lookup`].
#[derive(Default)]
pub(crate) struct TemporaryIndex {
    runs: usize,
    rows: Option<Arc<IndexedRows>>,
}

struct IndexedRows {
    by_key: HashMap<Vec<u8>, Vec<Row>>,
    memory: Reservation,
}

impl Compiler<'_> {
    /// Adds a lookup to a scan of all rows, if one of its columns must equal a column of an enclosing query.
    pub(super) fn with_temporary_index(
        &mut self,
        input: Arc<Node>,
        scan: &Scan,
        conditions: &[&Expr],
    ) -> Result<Arc<Node>> {
        if self.outer.is_empty()
            || !matches!(self.optimizer.best_path(scan, &Constraints::new(scan, conditions)), Path::All)
        {
            return Ok(input);
        }
        let [own, outer] =
            [&input.columns, &self.outer].map(|columns| columns.iter().map(|column| column.id).collect());
        let mut keys = conditions.iter().filter_map(|condition| join_key(condition, &own, &outer));
        let Some((column, value)) =
            keys.find_map(|(column, value, _)| as_column(value).and(as_column(column)).zip(Some(value)))
        else {
            return Ok(input);
        };
        let lookup = Lookup { position: input.position(column)?, value: self.scalar(value, &[])? };
        Ok(self.finish(lookup, input.columns.clone(), vec![input]))
    }
}

impl Operator for Lookup {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let Some(rows) = self.indexed_rows(&node.inputs[0], scope)? else {
            return Ok(node.inputs[0].open(scope, hints)?.into_source());
        };
        let key = row_key(&[scope.frame(&[]).value(&self.value)?]);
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
        // A scan of all rows evaluates no subquery, so nothing else needs the lock meanwhile.
        let mut indexes = scope.execution.temporary_indexes.lock();
        let index = indexes.entry(std::ptr::from_ref(self).addr()).or_default();
        if index.runs == SCANS_MAX {
            index.rows = self.build(scan, scope)?.map(Arc::new);
        }
        index.runs += 1;
        Ok(index.rows.clone())
    }

    fn build(&self, scan: &Arc<Node>, scope: &Scope) -> Result<Option<IndexedRows>> {
        let mut input = scan.open(scope, Hints::default())?;
        let mut index = IndexedRows { by_key: HashMap::new(), memory: scope.reservation() };
        while let Some(rows) = input.next_rows(CHUNK_ROWS)? {
            for row in rows {
                let key = row_key(&row[self.position..=self.position]);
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
