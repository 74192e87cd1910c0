//! Computes the columns of rows: from those of an input, or from lists of expressions.

use std::sync::Arc;

use photondb_sql_plan::{Column, ColumnId, Expr, Plan};
use photondb_sql_value::Result;

use crate::columnar::Batch;
use crate::compiler::{Compiler, Demand};
use crate::expression::{Operation, Scalar};
use crate::memory::row_bytes;
use crate::node::{Hints, KeyHint, Node, Operator};
use crate::optimizer::{ColumnSet, as_column, is_volatile};
use crate::scope::Scope;
use crate::stream::{CHUNK_BYTES, Chunk, Source, from_rows};

/// How many rows are computed before their size is known.
const FIRST_ROWS: usize = 32;
/// A longer list of rows is not a point read.
const CHEAP_ROWS_MAX: usize = 100;

struct Projection {
    scalars: Vec<Scalar>,
    /// The columns that are copies, with their originals.
    sources: Vec<(ColumnId, ColumnId)>,
}

struct Values(Vec<Vec<Scalar>>);

impl Compiler<'_> {
    pub fn project(&mut self, input: &Plan, columns: &[(Column, Expr)], demand: Demand) -> Result<Arc<Node>> {
        let columns: Vec<_> =
            columns.iter().filter(|(column, expr)| demand.needs(column) || is_volatile(expr)).collect();
        let demand =
            Demand { columns: ColumnSet::default(), ..demand }.with(columns.iter().map(|(_, expr)| expr));
        let input = self.node(input, demand)?;
        self.projection(input, &columns)
    }

    /// Returns exactly these columns of a node, in this order.
    pub fn select(&mut self, input: Arc<Node>, columns: &[Column]) -> Result<Arc<Node>> {
        if input.columns == columns {
            return Ok(input);
        }
        self.extend(input, columns, []).map(|(node, _)| node)
    }

    /// Returns some columns of a node and the values of expressions, with the positions of those values.
    pub fn extend<'e>(
        &mut self,
        input: Arc<Node>,
        kept: &[Column],
        expressions: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<(Arc<Node>, Vec<usize>)> {
        let mut columns: Vec<(Column, Expr)> =
            kept.iter().map(|column| (*column, (*column).into())).collect();
        let mut positions = Vec::new();
        for expr in expressions {
            let known = columns.iter().position(|(_, other)| other == expr).filter(|_| !is_volatile(expr));
            positions.push(known.unwrap_or(columns.len()));
            if known.is_none() {
                let original = input.columns.iter().copied().find(|column| Expr::from(*column) == *expr);
                columns.push((original.unwrap_or_else(|| self.optimizer.new_column(expr.ty)), expr.clone()));
            }
        }
        Ok((self.projection(input, &columns.iter().collect::<Vec<_>>())?, positions))
    }

    fn projection(&mut self, input: Arc<Node>, list: &[&(Column, Expr)]) -> Result<Arc<Node>> {
        let columns: Vec<_> = list.iter().map(|(column, _)| *column).collect();
        if columns == input.columns {
            return Ok(input);
        }
        let scalars = self.scalars(list.iter().map(|(_, expr)| expr), &input.columns)?;
        let sources = list.iter().filter_map(|(column, expr)| Some((column.id, as_column(expr)?))).collect();
        Ok(self.finish(Projection { scalars, sources }, columns, vec![input]))
    }

    pub fn values(&mut self, columns: &[Column], rows: &[Vec<Expr>]) -> Result<Arc<Node>> {
        let rows = rows.iter().map(|row| self.scalars(row, &[])).collect::<Result<_>>()?;
        Ok(self.finish(Values(rows), columns.to_vec(), Vec::new()))
    }
}

impl Operator for Projection {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let mut input = node.inputs[0]
            .open(scope, Hints { keys: KeyHint::renamed(&hints.keys, &self.sources), ..hints })?;
        let is_in_place = |(position, scalar): (usize, &Scalar)| matches!(scalar.operation, Operation::Column(source) if source == position);
        if self.scalars.len() == node.inputs[0].columns.len()
            && self.scalars.iter().enumerate().all(is_in_place)
        {
            return Ok(input.into_source());
        }
        let mut rows_max = if self.only_copies() { usize::MAX } else { FIRST_ROWS };
        Ok(Box::new(move |wanted| {
            let Some(mut chunk) = input.next(wanted.min(rows_max))? else { return Ok(None) };
            let bytes = self.apply(&mut chunk, &input.scope)?;
            rows_max = 1 + CHUNK_BYTES * chunk.len() / (1 + bytes);
            Ok(Some(chunk))
        }))
    }

    fn describe(&self) -> String {
        "Projection".into()
    }

    fn is_cheap(&self) -> bool {
        true
    }

    fn only_copies(&self) -> bool {
        self.sources.len() == self.scalars.len()
    }
}

impl Projection {
    /// Replaces the rows, and returns the size of what was computed.
    fn apply(&self, chunk: &mut Chunk, scope: &Scope) -> Result<usize> {
        let mut memory = scope.reservation();
        match chunk {
            Chunk::Rows(rows) => {
                for row in rows {
                    *row = scope.frame(row).values(&self.scalars)?;
                    if !self.only_copies() {
                        memory.grow_in_flight(row_bytes(row))?;
                    }
                }
            }
            Chunk::Batch(batch) => {
                let mut vectors = Vec::with_capacity(self.scalars.len());
                for scalar in &self.scalars {
                    let vector = scalar.vector(batch, scope)?;
                    if !matches!(scalar.operation, Operation::Column(_)) {
                        memory.grow_in_flight(vector.expanded_bytes())?;
                    }
                    vectors.push(vector);
                }
                *batch = Batch { vectors, len: batch.len };
            }
        }
        Ok(memory.used_bytes())
    }
}

impl Operator for Values {
    fn open(self: Arc<Self>, _: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        let scope = scope.clone();
        let mut positions = 0..self.0.len();
        Ok(from_rows(move || {
            positions.next().map(|position| scope.frame(&[]).values(&self.0[position])).transpose()
        }))
    }

    fn describe(&self) -> String {
        "Values".into()
    }

    fn is_cheap(&self) -> bool {
        self.0.len() <= CHEAP_ROWS_MAX
    }
}
