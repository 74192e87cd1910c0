//! Measures how much effort the searches of a new graph need.
//!
//! That depends on the vectors. Those of a language model lie near a surface of few dimensions, on which links lead
//! to the nearest ones quickly. Noise in hundreds of dimensions has no such structure, and is better scanned. It also
//! depends on the query: links lead from each vector to its own nearest ones, which may not help a query that resembles
//! none of them.

use std::convert::Infallible;

use bytes::Buf;
use photondb_base::{Random, SeededRandom};

use super::build::{BuildCancelled, GraphBlocks};
use super::walk::{Nodes, walk};
use super::{estimate_of, walk_effort_max};
use crate::codes::Coder;
use crate::limits::{EFFORT_MAX, SEARCH_EFFORT, TRIAL_QUERIES, TRIAL_RECALL};
use crate::metric::{Metric, length};

/// Number of nearest nodes that a trial search should find.
const NEAREST: usize = 10;
/// Number of entry points with which a query is compared to find out whether it resembles the stored vectors.
const SAMPLE_ENTRIES: usize = 32;
/// With `l2` and `cosine`, a query is remote if the square of its distance is this many times the usual one.
const REMOTE_FACTOR: f32 = 2.5;
/// With `dot`, it is remote if its cosine is this much lower than the usual one.
const REMOTE_COSINE: f32 = 0.1;
const SEED: u64 = 0x7e57;

/// The efforts with which searches of a graph reach [`TRIAL_RECALL`]. [`EFFORT_MAX`] if a scan is faster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Efforts {
    /// For queries that resemble the stored vectors.
    pub usual: u32,
    /// For other queries.
    pub remote: u32,
    /// The highest [`remoteness`] of a usual query.
    remoteness_max: f32,
}

/// Those of a graph that was not measured.
impl Default for Efforts {
    fn default() -> Self {
        Self { usual: SEARCH_EFFORT as u32, remote: SEARCH_EFFORT as u32, remoteness_max: f32::INFINITY }
    }
}

impl Efforts {
    pub(super) fn encode(self) -> Vec<u8> {
        [self.usual.to_le_bytes(), self.remote.to_le_bytes(), self.remoteness_max.to_le_bytes()].concat()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let (usual, remote) = (bytes.try_get_u32_le().ok()?, bytes.try_get_u32_le().ok()?);
        Some(Self { usual, remote, remoteness_max: bytes.try_get_f32_le().ok()? })
    }

    /// The effort for a query.
    pub(super) fn of(self, nodes: &impl Nodes, coder: Coder, query: &[u8]) -> usize {
        let is_remote = self.remote > self.usual && remoteness(nodes, coder, query) > self.remoteness_max;
        (if is_remote { self.remote } else { self.usual }) as usize
    }
}

/// How unlike a query is to a sample of the vectors: the lowest estimate, or for `dot` the lowest negative cosine.
fn remoteness(nodes: &impl Nodes, coder: Coder, query: &[u8]) -> f32 {
    let size =
        |codes| if coder.metric() == Metric::Dot { coder.shape(codes).square.sqrt() as f32 } else { 1.0 };
    let sample = nodes.entries().take(SAMPLE_ENTRIES);
    sample.map(|(_, codes)| coder.estimate(query, codes) / size(codes)).fold(f32::INFINITY, f32::min)
        / size(query)
}

/// A query whose answer is known.
struct Trial {
    codes: Vec<u8>,
    /// The point that the query was taken from. Its own links would lead straight to the answer.
    hidden: Option<u32>,
    /// The estimate of the last of the nearest points.
    limit: f32,
}

/// A graph in memory, without one of its points.
struct Without<'a> {
    graph: &'a GraphBlocks,
    hidden: Option<u32>,
}

impl Nodes for Without<'_> {
    type Error = Infallible;

    fn count(&self) -> u32 {
        self.graph.points()
    }

    fn entries(&self) -> impl Iterator<Item = (u32, &[u8])> {
        let entries = self.graph.entries().iter().filter(|entry| Some(**entry) != self.hidden);
        entries.map(|entry| (*entry, self.graph.codes(*entry)))
    }

    fn codes(&mut self, node: u32) -> Result<&[u8], Infallible> {
        Ok(self.graph.codes(node))
    }

    fn links(&mut self, node: u32, visit: impl FnMut(u32)) -> Result<(), Infallible> {
        self.graph.targets(node).filter(|target| Some(*target) != self.hidden).for_each(visit);
        Ok(())
    }
}

impl Trial {
    fn new(graph: &GraphBlocks, coder: Coder, codes: Vec<u8>, hidden: Option<u32>) -> Self {
        let points = (0..graph.points()).filter(|point| Some(*point) != hidden);
        let mut estimates: Vec<f32> =
            points.map(|point| coder.estimate(&codes, graph.codes(point))).collect();
        let limit = *estimates.select_nth_unstable_by(NEAREST - 1, f32::total_cmp).1;
        Self { codes, hidden, limit }
    }

    /// How many of the nearest points a search finds.
    fn hits(&self, graph: &GraphBlocks, coder: Coder, effort: usize) -> usize {
        let Ok(found) = walk(&mut Without { graph, hidden: self.hidden }, coder, &self.codes, effort);
        found.into_iter().take(NEAREST).filter(|found| estimate_of(*found) <= self.limit).count()
    }
}

/// Runs trial searches in a graph.
pub(super) struct Measurement<'a> {
    graph: &'a GraphBlocks,
    coder: Coder,
    random: SeededRandom,
    should_continue: &'a dyn Fn() -> bool,
}

impl<'a> Measurement<'a> {
    pub(super) fn new(graph: &'a GraphBlocks, coder: Coder, should_continue: &'a dyn Fn() -> bool) -> Self {
        Self { graph, coder, random: SeededRandom::new(SEED), should_continue }
    }

    pub(super) fn run(&self) -> Result<Efforts, BuildCancelled> {
        let Self { graph, coder, .. } = *self;
        if graph.points() as usize <= SEARCH_EFFORT {
            return Ok(Efforts::default());
        }
        let points: Vec<u32> =
            (0..TRIAL_QUERIES).map(|_| self.random.below(graph.points().into()) as u32).collect();
        let stored = points.iter().map(|point| (graph.codes(*point).to_vec(), Some(*point)));
        let mut usual = self.needed_effort(stored, SEARCH_EFFORT)?;
        let remoteness_max = self.remoteness_max(&points);
        // Each kind of query has to reach the recall by itself, and so have those among them that do not count as remote.
        let mut remote = usual;
        for is_opposite in [false, true] {
            let queries =
                points.iter().filter_map(|point| self.unusual_query(*point, is_opposite, remoteness_max));
            let (far, near): (Vec<_>, Vec<_>) = queries.map(|codes| (codes, None)).partition(|(codes, _)| {
                remoteness(&Without { graph, hidden: None }, coder, codes) > remoteness_max
            });
            remote = self.needed_effort(far.into_iter(), remote)?;
            if coder.metric() == Metric::Dot && near.len() > TRIAL_QUERIES / 4 {
                usual = self.needed_effort(near.into_iter(), usual)?;
            }
        }
        Ok(Efforts { usual: usual as u32, remote: remote.max(usual) as u32, remoteness_max })
    }

    /// A remoteness that lies clearly beyond that of nine in ten points.
    fn remoteness_max(&self, points: &[u32]) -> f32 {
        let Self { graph, coder, .. } = *self;
        let of =
            |point: &u32| remoteness(&Without { graph, hidden: Some(*point) }, coder, graph.codes(*point));
        let mut all: Vec<f32> = points.iter().map(of).collect();
        let usual = *all.select_nth_unstable_by(points.len() * 9 / 10, f32::total_cmp).1;
        if coder.metric() == Metric::Dot { usual + REMOTE_COSINE } else { usual * REMOTE_FACTOR }
    }

    /// The codes of a query that points away from a point, or in any direction.
    fn unusual_query(&self, point: u32, is_opposite: bool, remoteness_max: f32) -> Option<Vec<u8>> {
        let mut vector = self.coder.decode(self.graph.codes(point));
        let direction: Vec<f64> = vector.iter().map(|_| self.random.below(2000) as f64 - 999.5).collect();
        let scale = 2.0 * f64::from(remoteness_max).sqrt() / length(&direction);
        for (value, direction) in vector.iter_mut().zip(direction) {
            *value = match self.coder.metric() {
                _ if is_opposite => -*value,
                Metric::Dot => direction,
                Metric::Cosine | Metric::L2 => *value + scale * direction,
            };
        }
        self.coder.encode(&vector).ok()
    }

    /// The lowest effort, from `effort` on, that is enough for some queries and the points that are hidden from them.
    fn needed_effort(
        &self,
        queries: impl Iterator<Item = (Vec<u8>, Option<u32>)>,
        mut effort: usize,
    ) -> Result<usize, BuildCancelled> {
        let Self { graph, coder, .. } = *self;
        let go_on = || (self.should_continue)().then_some(()).ok_or(BuildCancelled);
        let mut trials = Vec::new();
        for (codes, hidden) in queries.filter(|_| effort < EFFORT_MAX) {
            go_on()?;
            trials.push(Trial::new(graph, coder, codes, hidden));
        }
        let hits = |effort| trials.iter().map(|trial| trial.hits(graph, coder, effort)).sum::<usize>();
        while (hits(effort) as f64) < TRIAL_RECALL * (NEAREST * trials.len()) as f64 {
            go_on()?;
            effort += effort / 4;
            if effort > walk_effort_max(graph.points() as usize) {
                return Ok(EFFORT_MAX);
            }
        }
        Ok(effort)
    }
}
