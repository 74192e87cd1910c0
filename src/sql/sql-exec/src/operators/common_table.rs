//! The tables of `WITH`, and recursion. Both compute only as many rows as are read.

use std::sync::Arc;

use photondb_sql_plan::{Column, CommonTableId, Plan, Recursive};
use photondb_sql_value::Result;

use super::set::RowCounts;
use crate::compiler::{Compiler, Demand};
use crate::memory::Reservation;
use crate::node::{Hints, Node, Operator};
use crate::scope::Scope;
use crate::stream::{CHUNK_BYTES, Chunk, Source, Stream, replay};

/// Rows that are kept for several readers.
pub(crate) struct CommonTable {
    chunks: Vec<Chunk>,
    memory: Reservation,
    /// The rows that no reader has reached yet.
    rest: Source,
}

impl CommonTable {
    fn new(scope: &Scope, rest: Source) -> Self {
        Self { chunks: Vec::new(), memory: scope.reservation(), rest }
    }

    fn push(&mut self, mut chunk: Chunk) -> Result<()> {
        if let Chunk::Batch(batch) = &mut chunk {
            *batch = batch.compacted();
            self.memory.grow(size_of_val(&batch.vectors[..]))?;
        }
        self.memory.grow(size_of::<Chunk>() + chunk.expanded_bytes())?;
        self.chunks.push(chunk);
        Ok(())
    }

    fn chunk(&mut self, position: usize, wanted: usize) -> Result<Option<Chunk>> {
        if position == self.chunks.len() {
            match (self.rest)(wanted).and_then(|chunk| chunk.map(|chunk| self.push(chunk)).transpose()) {
                Ok(_) => {}
                // A kernel discards errors and tries again. That must not look like a table with fewer rows.
                Err(error) => {
                    self.rest = Box::new(move |_| Err(error.clone()));
                    return (self.rest)(wanted);
                }
            }
        }
        Ok(self.chunks.get(position).cloned())
    }
}

struct Definition(CommonTableId);

struct Reference(CommonTableId);

struct Recursion {
    id: CommonTableId,
    is_distinct: bool,
}

impl Compiler<'_> {
    pub fn with(
        &mut self,
        id: CommonTableId,
        definition: &Plan,
        body: &Plan,
        demand: Demand,
    ) -> Result<Arc<Node>> {
        let definition = self.exact_node(definition, &definition.columns())?;
        let body = self.node(body, demand)?;
        Ok(self.finish(Definition(id), body.columns.clone(), vec![definition, body]))
    }

    pub fn common_table(&mut self, id: CommonTableId, columns: &[Column]) -> Arc<Node> {
        self.finish(Reference(id), columns.to_vec(), Vec::new())
    }

    pub fn recursive(&mut self, union: &Recursive) -> Result<Arc<Node>> {
        let base = self.exact_node(&union.base, &union.base.columns())?;
        let step = self.exact_node(&union.step, &union.step.columns())?;
        Ok(self.finish(
            Recursion { id: union.id, is_distinct: union.is_distinct },
            union.columns.clone(),
            vec![base, step],
        ))
    }
}

impl Operator for Definition {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let definition = Arc::clone(&node.inputs[0]);
        let enclosing = scope.clone();
        let mut stream: Option<Stream> = None;
        let rows = Box::new(move |wanted| match &mut stream {
            Some(stream) => stream.next(wanted),
            None => stream.insert(definition.open(&enclosing, Hints::batches(Vec::new()))?).next(wanted),
        });
        Ok(node.inputs[1]
            .open(&scope.with_table(self.0, CommonTable::new(scope, rows)), hints)?
            .into_source())
    }

    fn describe(&self) -> String {
        format!("With CTE {}", self.0.0)
    }
}

impl Operator for Reference {
    fn open(self: Arc<Self>, _: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        let binding = Arc::clone(scope.table(self.0)?);
        let mut position = 0;
        Ok(Box::new(move |wanted| {
            Ok(binding.table.lock().chunk(position, wanted)?.inspect(|_| position += 1))
        }))
    }

    fn describe(&self) -> String {
        format!("CTE Scan on {}", self.0.0)
    }
}

impl Operator for Recursion {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, _: Hints) -> Result<Source> {
        let mut current = node.inputs[0].open(scope, Hints::default())?;
        let step = Arc::clone(&node.inputs[1]);
        let scope = scope.clone();
        let mut returned = RowCounts::new(&scope);
        let mut produced = CommonTable::new(&scope, replay(Vec::new()));
        Ok(Box::new(move |wanted| {
            // Steps may have one row each, so a chunk holds the rows of several.
            let mut output = Vec::new();
            let mut output_bytes = 0;
            while output.len() < wanted && output_bytes < CHUNK_BYTES {
                let Some(candidates) = current.next_rows(wanted - output.len())? else {
                    if produced.chunks.is_empty() {
                        break;
                    }
                    let previous =
                        std::mem::replace(&mut produced, CommonTable::new(&scope, replay(Vec::new())));
                    current = step.open(&scope.with_table(self.id, previous), Hints::default())?;
                    continue;
                };
                let start = output.len();
                for row in candidates {
                    if !self.is_distinct || returned.add(&row)? {
                        output.push(row);
                    }
                }
                if output.len() > start {
                    let chunk = Chunk::Rows(output[start..].to_vec());
                    output_bytes += chunk.expanded_bytes();
                    produced.push(chunk)?;
                }
            }
            Ok((!output.is_empty()).then_some(Chunk::Rows(output)))
        }))
    }

    fn describe(&self) -> String {
        format!("Recursive Union {}", self.id.0)
    }
}
