//! Building graphs.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU32, Ordering};

use instant_distance::{Builder, Heuristic, Hnsw, Point};
use photondb_base::platform::IS_WASM;
use serde::{Serialize, Serializer};
use thiserror::Error;

use super::links::Links;
use super::trial::{Efforts, Measurement};
use super::{LIST_SHIFT, Section, VERSION, node_of, sortable, vector_shift};
use crate::codes::Coder;
use crate::limits::{BLOCK_BYTES, BUILD_EFFORT, ENTRIES_MAX};

/// Memory that a node needs during a build besides its codes: its links twice, and the copies that
/// `instant_distance` makes of the upper layers and of points.
const NODE_BYTES: usize = 736;
/// Number of distances after which a build checks whether it is still needed.
const DISTANCES_PER_CHECK: u32 = 1 << 16;
/// The priority of the thread that builds: 0 is normal, 19 the lowest.
#[cfg(target_os = "linux")]
const BUILD_NICENESS: i32 = 10;
/// Number of the last bits of a distance that break ties.
const RANDOM_BITS: u32 = 6;
/// The seed of the random numbers, so that the same vectors result in the same graph.
const SEED: u64 = 0x5eed;

/// The build has ended early, because its result is not needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the build of a graph was cancelled")]
pub struct BuildCancelled;

/// Collects vectors and builds a graph from them.
pub struct GraphBuilder {
    coder: Coder,
    /// The codes of all nodes.
    codes: Vec<u8>,
    /// Nodes by their stamps.
    nodes: HashMap<u64, u32>,
    stamps: Vec<u64>,
    /// Nodes and keys of all vectors. The keys are in `keys`, up to the given end.
    members: Vec<(u32, u32)>,
    keys: Vec<u8>,
}

/// A finished graph, as blocks.
pub struct GraphBlocks {
    builder: GraphBuilder,
    links: Links,
    /// Additional links, without which some nodes could not be reached.
    bridges: HashMap<u32, Vec<u32>>,
    /// The position in `builder` of each point. Points are numbered as in `links`.
    inputs: Vec<u32>,
    /// The points in the order in which they are stored.
    order: Vec<u32>,
    entries: Vec<u32>,
    efforts: Efforts,
}

/// A point of the graph.
#[derive(Clone, Copy)]
struct Node<'a> {
    codes: &'a [u8],
    stamp: u64,
    build: &'a Build<'a>,
}

/// What all points have in common.
struct Build<'a> {
    coder: Coder,
    distances: AtomicU32,
    should_continue: &'a (dyn Fn() -> bool + Sync),
}

impl Point for Node<'_> {
    fn distance(&self, other: &Self) -> f32 {
        let build = self.build;
        // One thread builds a graph, so the number is exact enough without an atomic addition.
        let distances = build.distances.load(Ordering::Relaxed).wrapping_add(1);
        build.distances.store(distances, Ordering::Relaxed);
        if distances.is_multiple_of(DISTANCES_PER_CHECK) && !(build.should_continue)() {
            // Only a panic can end a build of `instant_distance`. `run` catches it.
            resume_unwind(Box::new(BuildCancelled));
        }
        // A link is only left out if another one is strictly nearer. Among equal estimates, each node would keep the
        // most links, which takes many times as long. So the last bits are random.
        let random = (self.stamp.wrapping_mul(other.stamp) >> (u64::BITS - RANDOM_BITS)) as u32;
        f32::from_bits(build.coder.estimate(self.codes, other.codes).to_bits() ^ random)
    }
}

/// Points are not part of the links, for which graphs are serialized.
impl Serialize for Node<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_unit()
    }
}

impl GraphBuilder {
    /// A builder without vectors.
    pub fn new(coder: Coder) -> Self {
        Self {
            coder,
            codes: Vec::new(),
            nodes: HashMap::new(),
            stamps: Vec::new(),
            members: Vec::new(),
            keys: Vec::new(),
        }
    }

    /// Adds a vector with its key, which may have up to 65,535 bytes. The stamp is that of the codes.
    pub fn add(&mut self, stamp: u64, codes: &[u8], key: &[u8]) {
        let next = self.stamps.len() as u32;
        let node = *self.nodes.entry(stamp).or_insert(next);
        if node == next {
            self.stamps.push(stamp);
            self.codes.extend_from_slice(codes);
        }
        self.keys.extend_from_slice(key);
        self.members.push((node, self.keys.len() as u32));
    }

    /// Number of vectors.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether there are no vectors.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// An estimate of the memory in bytes that a build needs for each vector.
    pub fn vector_bytes(coder: Coder) -> usize {
        coder.code_bytes() + NODE_BYTES
    }

    /// Builds the graph on one thread, which inherits the priority of this one. Calls `should_continue` from time
    /// to time, and stops when it returns false.
    pub fn build(
        mut self,
        should_continue: &(dyn Fn() -> bool + Sync),
    ) -> Result<GraphBlocks, BuildCancelled> {
        self.nodes = HashMap::new();
        let build = Build { coder: self.coder, distances: AtomicU32::new(0), should_continue };
        let nodes = self.to_nodes(&build);
        let count = nodes.len();
        let (links, ids) = run(nodes, count)?;
        let mut inputs = vec![0; count];
        for (input, point) in ids.iter().enumerate() {
            inputs[*point as usize] = input as u32;
        }
        drop(ids);
        // The points are in random order, so the first ones are a sample of all.
        let entries_max = (BLOCK_BYTES / self.coder.code_bytes().max(1)).clamp(1, ENTRIES_MAX);
        let entries: Vec<u32> = (0..count.min(entries_max) as u32).collect();
        let nodes = self.to_nodes(&build);
        let codes = |point: u32| nodes[inputs[point as usize] as usize].codes;
        let distance = |a: u32, b: u32| self.coder.estimate(codes(a), codes(b));
        let links = links.enriched(&distance);
        let bridges = bridges(&links, &entries);
        let order = order(count as u32, &distance, &entries);
        drop(nodes);
        if !should_continue() {
            return Err(BuildCancelled);
        }
        let graph = GraphBlocks {
            builder: self,
            links,
            bridges,
            inputs,
            order,
            entries,
            efforts: Efforts::default(),
        };
        Ok(GraphBlocks {
            efforts: Measurement::new(&graph, graph.builder.coder, should_continue).run()?,
            ..graph
        })
    }

    fn to_nodes<'a>(&'a self, build: &'a Build<'a>) -> Vec<Node<'a>> {
        let codes = self.codes.chunks_exact(self.coder.code_bytes().max(1));
        codes.zip(&self.stamps).map(|(codes, stamp)| Node { codes, stamp: *stamp, build }).collect()
    }
}

/// Builds the graph. Returns its links and the point of each node.
fn run(nodes: Vec<Node<'_>>, count: usize) -> Result<(Links, Vec<u32>), BuildCancelled> {
    let build = move || {
        let (graph, ids): (Hnsw<Node<'_>>, _) = Builder::default()
            .ef_construction(BUILD_EFFORT)
            // Filling up the links with similar ones takes `instant_distance` much longer than
            // `Links::enriched`.
            .select_heuristic(Some(Heuristic { extend_candidates: false, keep_pruned: false }))
            .seed(SEED)
            .build_hnsw(nodes);
        let links = Links::of(&graph, count).expect("the graph of the pinned version of `instant_distance`");
        (links, ids.into_iter().map(|id| id.into_inner()).collect())
    };
    if IS_WASM {
        // Rayon uses the calling thread there.
        return Ok(build());
    }
    // Without a pool of its own, the build would use one thread for each processor.
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(1)
        .thread_name(|_| "graph-build".to_owned())
        .start_handler(|_| lower_priority())
        .build()
        .map_err(|_| BuildCancelled)?;
    match catch_unwind(AssertUnwindSafe(|| pool.install(build))) {
        Ok(built) => Ok(built),
        Err(cause) if cause.is::<BuildCancelled>() => Err(BuildCancelled),
        Err(cause) => resume_unwind(cause),
    }
}

/// Lets other threads run first.
fn lower_priority() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::setpriority_process(None, BUILD_NICENESS) {
        // The build competes with queries, which is slower but not wrong.
        tracing::debug!(%error, "the priority of a graph build could not be lowered");
    }
}

/// Additional links to nodes that could not be reached from the entry points, if possible from a near node.
fn bridges(links: &Links, entries: &[u32]) -> HashMap<u32, Vec<u32>> {
    let mut reached = vec![false; links.len()];
    let mut bridges: HashMap<u32, Vec<u32>> = HashMap::new();
    let mut open = Vec::new();
    let mut reach = |start: u32, reached: &mut Vec<bool>| {
        reached[start as usize] = true;
        open.push(start);
        while let Some(point) = open.pop() {
            for target in links.get(point) {
                if !std::mem::replace(&mut reached[*target as usize], true) {
                    open.push(*target);
                }
            }
        }
    };
    entries.iter().for_each(|entry| reach(*entry, &mut reached));
    for point in 0..links.len() as u32 {
        if !reached[point as usize] {
            let near = links.get(point).iter().find(|target| reached[**target as usize]);
            let from = near.or(entries.first()).copied().unwrap_or_default();
            bridges.entry(from).or_default().push(point);
            reach(point, &mut reached);
        }
    }
    bridges
}

/// The points, sorted by the nearest entry point.
fn order(points: u32, distance: &impl Fn(u32, u32) -> f32, entries: &[u32]) -> Vec<u32> {
    let mut groups: Vec<(u32, u32)> = (0..points)
        .map(|point| {
            let nearest = entries.iter().map(|entry| sortable(distance(point, *entry), *entry)).min();
            (nearest.map_or(0, node_of), point)
        })
        .collect();
    groups.sort_unstable();
    groups.into_iter().map(|(_, point)| point).collect()
}

impl GraphBlocks {
    /// Number of vectors.
    pub fn len(&self) -> usize {
        self.builder.len()
    }

    /// Whether there are no vectors.
    pub fn is_empty(&self) -> bool {
        self.builder.is_empty()
    }

    /// The efforts with which searches find nearly all of the nearest nodes, as measured with trial queries.
    pub fn efforts(&self) -> Efforts {
        self.efforts
    }

    pub(super) fn points(&self) -> u32 {
        self.order.len() as u32
    }

    pub(super) fn entries(&self) -> &[u32] {
        &self.entries
    }

    /// The points that a point links to.
    pub(super) fn targets(&self, point: u32) -> impl Iterator<Item = u32> {
        self.links.get(point).iter().chain(self.bridges.get(&point).into_iter().flatten()).copied()
    }

    /// The keys of all vectors, with their stamps.
    pub fn members(&self) -> impl Iterator<Item = (u64, &[u8])> {
        (0..self.len()).map(|member| {
            let (node, key) = self.member(member);
            (self.builder.stamps[node as usize], key)
        })
    }

    /// The node and the key of a vector.
    fn member(&self, member: usize) -> (u32, &[u8]) {
        let (node, end) = self.builder.members[member];
        let start = if member == 0 { 0 } else { self.builder.members[member - 1].1 };
        (node, &self.builder.keys[start as usize..end as usize])
    }

    /// Passes each block to `put`, the head last. Then the graph is complete.
    pub fn write<E>(&self, mut put: impl FnMut(Section, u32, Vec<u8>) -> Result<(), E>) -> Result<(), E> {
        let mut places = vec![0; self.order.len()];
        for (place, point) in self.order.iter().enumerate() {
            places[*point as usize] = place as u32;
        }
        for (number, points) in self.order.chunks(1 << vector_shift(self.builder.coder)).enumerate() {
            put(
                Section::Vectors,
                number as u32,
                points.iter().flat_map(|point| self.codes(*point)).copied().collect(),
            )?;
        }
        for (number, points) in self.order.chunks(1 << LIST_SHIFT).enumerate() {
            put(Section::Links, number as u32, self.links_of(points, &places))?;
        }
        self.write_members(&places, &mut put)?;
        put(Section::Efforts, 0, self.efforts.encode())?;
        put(Section::Head, 0, self.head(&places))
    }

    pub(super) fn codes(&self, point: u32) -> &[u8] {
        let length = self.builder.coder.code_bytes();
        &self.builder.codes[self.inputs[point as usize] as usize * length..][..length]
    }

    fn links_of(&self, points: &[u32], places: &[u32]) -> Vec<u8> {
        let (mut ends, mut targets) = (vec![0u32], Vec::new());
        for point in points {
            targets.extend(self.targets(*point).map(|target| places[target as usize]));
            ends.push(targets.len() as u32);
        }
        ends.resize((1 << LIST_SHIFT) + 1, targets.len() as u32);
        ends.iter().chain(&targets).flat_map(|number| number.to_le_bytes()).collect()
    }

    fn write_members<E>(
        &self,
        places: &[u32],
        put: &mut impl FnMut(Section, u32, Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut place_of_input = vec![0; places.len()];
        for (point, input) in self.inputs.iter().enumerate() {
            place_of_input[*input as usize] = places[point];
        }
        let place = |member: u32| place_of_input[self.member(member as usize).0 as usize];
        let mut members: Vec<u32> = (0..self.len() as u32).collect();
        members.sort_unstable_by_key(|member| (place(*member), *member));
        let mut members = members.into_iter().peekable();
        for (number, points) in self.order.chunks(1 << LIST_SHIFT).enumerate() {
            let (mut ends, mut lists) = (vec![0u32], Vec::new());
            for (offset, point) in points.iter().enumerate() {
                let stamp = self.builder.stamps[self.inputs[*point as usize] as usize];
                lists.extend_from_slice(&stamp.to_le_bytes());
                let own = (number << LIST_SHIFT) + offset;
                while let Some(member) = members.next_if(|member| place(*member) as usize == own) {
                    let key = self.member(member as usize).1;
                    lists.extend_from_slice(&(key.len() as u16).to_le_bytes());
                    lists.extend_from_slice(key);
                }
                ends.push(lists.len() as u32);
            }
            ends.resize((1 << LIST_SHIFT) + 1, lists.len() as u32);
            let mut block: Vec<u8> = ends.iter().flat_map(|end| end.to_le_bytes()).collect();
            block.append(&mut lists);
            put(Section::Members, number as u32, block)?;
        }
        Ok(())
    }

    fn head(&self, places: &[u32]) -> Vec<u8> {
        let mut head = vec![VERSION];
        let numbers =
            [self.order.len(), self.len(), self.entries.len()].into_iter().map(|number| number as u32);
        let entries = self.entries.iter().map(|entry| places[*entry as usize]);
        head.extend(numbers.chain(entries).flat_map(u32::to_le_bytes));
        self.entries.iter().for_each(|entry| head.extend_from_slice(self.codes(*entry)));
        head
    }
}
