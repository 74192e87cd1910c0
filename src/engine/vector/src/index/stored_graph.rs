//! The graphs of an index.

use std::cell::RefCell;

use bytes::Bytes;
use photondb_table::{IndexReader, RowError, TableError};

use super::keys;
use crate::codes::Coder;
use crate::graph::{Blocks, DamagedGraph, Efforts, GraphReader, Section};

/// Fetches the blocks of a graph from its index, through the page cache.
pub(super) struct StoredGraph<'a> {
    index: &'a IndexReader<'a>,
    /// The number of the graph.
    pub(super) number: u32,
    head: Bytes,
    /// Why a block could not be read.
    error: RefCell<Option<TableError>>,
}

impl<'a> StoredGraph<'a> {
    /// All graphs of an index.
    pub(super) fn all(index: &'a IndexReader<'a>) -> Result<Vec<Self>, TableError> {
        let graph = |stored: Result<photondb_table::StoredEntry, TableError>| {
            let entry = stored?.entry;
            let number = keys::graph_of(&entry.key).ok_or_else(|| damaged(DamagedGraph))?;
            Ok(Self { index, number, head: entry.payload, error: RefCell::new(None) })
        };
        index.entries(keys::heads()).map(graph).collect()
    }

    pub(super) fn open(&self, coder: Coder) -> Result<GraphReader<'_>, TableError> {
        GraphReader::open(coder, self.head.clone(), self).map_err(|error| self.failure(error))
    }

    /// The efforts that the graph needs, if they were measured.
    pub(super) fn efforts(&self) -> Result<Option<Efforts>, TableError> {
        let block = self.index.get(&keys::block(self.number, Section::Efforts, 0), &[])?;
        Ok(block.and_then(|block| Efforts::decode(&block)))
    }

    /// The reason why a search has failed.
    pub(super) fn failure(&self, error: DamagedGraph) -> TableError {
        self.error.take().unwrap_or_else(|| damaged(error))
    }
}

fn damaged(error: DamagedGraph) -> TableError {
    TableError::IndexQuery(RowError::new(format!("The index cannot be searched: {error}.")))
}

impl Blocks for StoredGraph<'_> {
    fn block(&self, section: Section, number: u32) -> Option<Bytes> {
        match self.index.get(&keys::block(self.number, section, number), &[]) {
            Ok(block) => block,
            Err(error) => {
                self.error.replace(Some(error));
                None
            }
        }
    }
}
