//! Moving vectors into graphs, in the background.
//!
//! Documents can change while a graph is built. The graph remains valid: it contains the vectors with their
//! stamps, and a changed vector has another stamp and an entry of its own. For the same reason, the entries
//! of vectors that were added to the graph can be removed even if their document has changed meanwhile and
//! changed back.
//!
//! A graph exists when its head is stored, which is the last step. Blocks without a head are left over from a
//! process that was killed, and are removed before the next build.

use photondb_table::{IndexChange, IndexEntry, IndexReader, IndexUpkeep, TableError};

use super::keys;
use super::stored_graph::StoredGraph;
use crate::codes::Coder;
use crate::graph::{GraphBlocks, GraphBuilder, Section};
use crate::limits::{
    BUILD_BYTES_MIN, BUILD_CACHE_FRACTION, CHANGE_BYTES, DEAD_FRACTION, GRAPH_VECTORS_MAX, SCANNED_BYTES_MAX,
    SCANNED_VECTORS_MAX,
};

/// When graphs are built, and how large they are.
#[derive(Clone, Copy, Debug)]
pub struct UpkeepLimits {
    /// Maximum number of vectors outside of graphs, with which every search compares its query.
    pub scanned_vectors_max: u64,
    /// Maximum number of vectors in a graph.
    pub graph_vectors_max: usize,
}

impl Default for UpkeepLimits {
    fn default() -> Self {
        Self { scanned_vectors_max: SCANNED_VECTORS_MAX, graph_vectors_max: GRAPH_VECTORS_MAX }
    }
}

/// Whether there are many vectors outside of graphs, many in graphs that are out of date, or a graph whose efforts are
/// unknown.
pub(super) fn is_needed(
    coder: Coder,
    limits: UpkeepLimits,
    index: &IndexReader<'_>,
) -> Result<bool, TableError> {
    let recent = index.count(&keys::all_recent())?;
    if recent > limits.scanned_vectors_max.min((SCANNED_BYTES_MAX / coder.code_bytes().max(1)) as u64) {
        return Ok(true);
    }
    let mut total = 0;
    for graph in StoredGraph::all(index)? {
        if graph.efforts()?.is_none() {
            return Ok(true);
        }
        total += u64::from(graph.open(coder)?.vectors());
    }
    let live = index.count(&keys::documents())?.saturating_sub(recent);
    Ok(is_out_of_date(total, live))
}

/// Whether too many vectors of a graph, or of all graphs, are out of date.
fn is_out_of_date(total: u64, live: u64) -> bool {
    total.saturating_sub(live) > total / DEAD_FRACTION
}

/// A graph whose vectors may be moved into a new one.
struct OldGraph {
    number: u32,
    total: u64,
    /// Number of vectors that documents still have.
    live: u64,
    is_measured: bool,
}

/// Builds one graph from vectors outside of graphs, and from graphs that are small or out of date. Returns
/// whether that has changed anything.
pub(super) fn run(coder: Coder, limits: UpkeepLimits, index: &IndexUpkeep<'_>) -> Result<bool, TableError> {
    remove_unfinished(index)?;
    let memory_max = (index.cache_bytes_max() / BUILD_CACHE_FRACTION).max(BUILD_BYTES_MIN);
    let vectors_max = (memory_max / GraphBuilder::vector_bytes(coder) as u64).max(1) as usize;
    let vectors_max = limits.graph_vectors_max.min(vectors_max);
    let loan = index.borrow_memory((vectors_max * GraphBuilder::vector_bytes(coder)) as u64);
    let mut builder = GraphBuilder::new(coder);
    let (recent, replaced, number) = index.read(|reader| {
        let recent = add_recent(reader, &mut builder, vectors_max)?;
        let mut old_graphs = old_graphs(coder, reader, index)?;
        let number = old_graphs.iter().map(|old| old.number + 1).max().unwrap_or_default();
        old_graphs.sort_by_key(|old| old.live);
        let mut replaced = Vec::new();
        for old in old_graphs {
            let size = builder.len() as u64;
            // Small graphs are only merged into one of at least twice their size, so vectors move rarely.
            let is_small = old.live <= size;
            let fits = size + old.live <= vectors_max as u64 || size == 0;
            if fits && (is_small || !old.is_measured || is_out_of_date(old.total, old.live)) {
                add_graph(coder, reader, old.number, &mut builder)?;
                replaced.push(old.number);
            }
        }
        Ok((recent, replaced, number))
    })?;
    if (builder.is_empty() && replaced.is_empty()) || !index.should_continue() {
        return Ok(false);
    }
    let Ok(graph) = builder.build(&|| index.should_continue()) else { return Ok(false) };
    store_graph(index, &graph, number, &replaced)?;
    drop(loan);
    let mut moved = graph.members().take(recent);
    in_parts(index, |change| {
        let Some((stamp, document)) = moved.next() else { return false };
        change.remove(&keys::recent(stamp), document);
        true
    })?;
    replaced.iter().try_for_each(|number| remove_blocks(index, *number))?;
    Ok(true)
}

/// Adds vectors that are in no graph. Returns how many.
fn add_recent(
    reader: &IndexReader<'_>,
    builder: &mut GraphBuilder,
    vectors_max: usize,
) -> Result<usize, TableError> {
    for stored in reader.entries(keys::all_recent()).take(vectors_max) {
        let stored = stored?;
        if let Some(stamp) = keys::stamp_of_recent(&stored.entry.key) {
            builder.add(stamp, &stored.entry.payload, &stored.document);
        }
    }
    Ok(builder.len())
}

/// All graphs, with the number of their vectors that are up to date.
fn old_graphs(
    coder: Coder,
    reader: &IndexReader<'_>,
    index: &IndexUpkeep<'_>,
) -> Result<Vec<OldGraph>, TableError> {
    let mut old_graphs = Vec::new();
    for stored in StoredGraph::all(reader)? {
        let mut live = 0;
        each_live(coder, reader, &stored, &mut |_, _, _| live += 1)?;
        old_graphs.push(OldGraph {
            number: stored.number,
            total: u64::from(stored.open(coder)?.vectors()),
            live,
            is_measured: stored.efforts()?.is_some(),
        });
        if !index.should_continue() {
            break;
        }
    }
    Ok(old_graphs)
}

/// Adds the vectors of a graph that are up to date.
fn add_graph(
    coder: Coder,
    reader: &IndexReader<'_>,
    number: u32,
    builder: &mut GraphBuilder,
) -> Result<(), TableError> {
    for stored in StoredGraph::all(reader)?.iter().filter(|stored| stored.number == number) {
        each_live(coder, reader, stored, &mut |stamp, codes, document| builder.add(stamp, codes, document))?;
    }
    Ok(())
}

/// Receives the stamp, the codes and the document of a vector.
type VectorVisitor<'a> = &'a mut dyn FnMut(u64, &[u8], &[u8]);

/// Visits all vectors of a graph that are up to date.
fn each_live(
    coder: Coder,
    reader: &IndexReader<'_>,
    stored: &StoredGraph<'_>,
    visit: VectorVisitor<'_>,
) -> Result<(), TableError> {
    let mut graph = stored.open(coder)?;
    for node in 0..graph.nodes() {
        let members = graph.members(node).map_err(|error| stored.failure(error))?;
        let stamp = members.stamp;
        for document in members {
            let is_current =
                reader.get(keys::STAMP, &document)?.is_some_and(|now| *now == stamp.to_le_bytes());
            if is_current && reader.get(&keys::recent(stamp), &document)?.is_none() {
                visit(stamp, graph.codes(node).map_err(|error| stored.failure(error))?, &document);
            }
        }
    }
    Ok(())
}

/// Stores a new graph, which replaces others.
fn store_graph(
    index: &IndexUpkeep<'_>,
    graph: &GraphBlocks,
    number: u32,
    replaced: &[u32],
) -> Result<(), TableError> {
    let mut change = index.change();
    graph.write(|section, block, bytes| {
        if section == Section::Head {
            // The order of these changes does not matter, because they are one batch.
            replaced.iter().for_each(|number| change.remove(&keys::head(*number), &[]));
            if !graph.is_empty() {
                change.put(IndexEntry::new(keys::head(number).to_vec(), bytes));
            }
        } else {
            change.put(IndexEntry::new(keys::block(number, section, block).to_vec(), bytes));
        }
        if section == Section::Head || change.bytes() >= CHANGE_BYTES {
            index.store(std::mem::replace(&mut change, index.change()))?;
        }
        Ok(())
    })
}

/// Removes the blocks of graphs without a head.
fn remove_unfinished(index: &IndexUpkeep<'_>) -> Result<(), TableError> {
    let unfinished = index.read(|reader| {
        let mut unfinished = Vec::new();
        let mut blocks = reader.entries(keys::all_blocks());
        while let Some(number) = blocks.next_key()?.and_then(|key| keys::graph_of(&key)) {
            if reader.get(&keys::head(number), &[])?.is_none() {
                unfinished.push(number);
            }
            let Some(next) = number.checked_add(1) else { break };
            blocks.seek(&keys::first_block(next), &[]);
        }
        Ok(unfinished)
    })?;
    unfinished.into_iter().try_for_each(|number| remove_blocks(index, number))
}

fn remove_blocks(index: &IndexUpkeep<'_>, number: u32) -> Result<(), TableError> {
    let blocks = index.read(|reader| {
        let (mut blocks, mut keys) = (reader.entries(keys::blocks(number)), Vec::new());
        while let Some(key) = blocks.next_key()? {
            keys.push(key);
        }
        Ok(keys)
    })?;
    let mut blocks = blocks.into_iter();
    in_parts(index, |change| match blocks.next() {
        Some(key) => {
            change.remove(&key, &[]);
            true
        }
        None => false,
    })
}

/// Stores changes in batches of limited size, until `add` has none left and returns `false`.
fn in_parts(
    index: &IndexUpkeep<'_>,
    mut add: impl FnMut(&mut IndexChange) -> bool,
) -> Result<(), TableError> {
    loop {
        let mut change = index.change();
        let mut is_last = false;
        while !is_last && change.bytes() < CHANGE_BYTES {
            is_last = !add(&mut change);
        }
        index.store(change)?;
        if is_last {
            return Ok(());
        }
    }
}
