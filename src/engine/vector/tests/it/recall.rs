//! Searches of graphs find nearly all of the nearest vectors that a comparison with all vectors finds.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use photondb_vector::limits::{EFFORT_MAX, SEARCH_EFFORT};
use photondb_vector::{
    Blocks, BuildCancelled, Coder, DamagedGraph, GraphBlocks, GraphBuilder, GraphReader, Metric, Section,
    stamp,
};

struct Memory(HashMap<(Section, u32), Bytes>);

impl Blocks for Memory {
    fn block(&self, section: Section, number: u32) -> Option<Bytes> {
        self.0.get(&(section, number)).cloned()
    }
}

impl Memory {
    fn head(&self) -> Bytes {
        self.block(Section::Head, 0).unwrap()
    }
}

/// Uniform random numbers from -1 to 1.
struct Random(u64);

impl Random {
    fn number(&mut self) -> f64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) as f64 / (1u64 << 52) as f64 - 1.0
    }

    fn vector(&mut self, dimensions: usize) -> Vec<f64> {
        // The sum of several numbers is nearly normally distributed.
        (0..dimensions).map(|_| (0..4).map(|_| self.number()).sum()).collect()
    }
}

fn build(coder: Coder, vectors: &[Vec<f64>]) -> Memory {
    let graph = builder_of(coder, vectors).build(&|| true).unwrap();
    assert_eq!(graph.members().count(), vectors.len());
    blocks_of(&graph)
}

fn blocks_of(graph: &GraphBlocks) -> Memory {
    let mut blocks = HashMap::new();
    graph
        .write(|section, number, block| {
            blocks.insert((section, number), Bytes::from(block));
            Ok::<_, DamagedGraph>(())
        })
        .unwrap();
    Memory(blocks)
}

fn keys(graph: &mut GraphReader<'_>, nodes: &[u32]) -> Vec<usize> {
    let key = |key: Bytes| u32::from_be_bytes(key.as_ref().try_into().unwrap()) as usize;
    nodes.iter().flat_map(|node| graph.members(*node).unwrap().map(key)).collect()
}

/// The fraction of the 10 nearest vectors among the first 30 that a walk finds.
fn recall(metric: Metric, vectors: &[Vec<f64>], queries: &[Vec<f64>]) -> f64 {
    let coder = Coder::new(vectors[0].len(), metric);
    let blocks = build(coder, vectors);
    let mut found = 0;
    for query in queries {
        let mut graph = GraphReader::open(coder, blocks.head(), &blocks).unwrap();
        let nodes: Vec<u32> = graph
            .walk(&coder.encode(query).unwrap(), SEARCH_EFFORT)
            .unwrap()
            .iter()
            .take(30)
            .map(|found| found.node)
            .collect();
        let candidates: HashSet<usize> = keys(&mut graph, &nodes).into_iter().collect();
        let mut exact: Vec<(f64, usize)> =
            vectors.iter().enumerate().map(|(key, vector)| (metric.distance(query, vector), key)).collect();
        exact.sort_by(|a, b| a.0.total_cmp(&b.0));
        found += exact[..10].iter().filter(|(_, key)| candidates.contains(key)).count();
    }
    found as f64 / (10 * queries.len()) as f64
}

#[test]
fn graphs_find_the_nearest_of_random_vectors() {
    for (metric, dimensions) in [(Metric::Cosine, 24), (Metric::L2, 3), (Metric::Dot, 16), (Metric::L2, 80)] {
        let mut random = Random(7);
        let vectors: Vec<_> = (0..5000).map(|_| random.vector(dimensions)).collect();
        let queries: Vec<_> = (0..100).map(|_| random.vector(dimensions)).collect();
        let recall = recall(metric, &vectors, &queries);
        println!("{metric:?}, {dimensions} dimensions: {recall}");
        assert!(recall >= 0.95, "{metric:?} {dimensions}: {recall}");
    }
}

#[test]
fn graphs_find_the_nearest_in_clusters() {
    for metric in [Metric::Cosine, Metric::L2] {
        let mut random = Random(11);
        let centers: Vec<_> = (0..100).map(|_| random.vector(100)).collect();
        let mut near = |center: &Vec<f64>| -> Vec<f64> {
            center.iter().zip(random.vector(100)).map(|(center, offset)| center + 0.1 * offset).collect()
        };
        let vectors: Vec<_> = (0..10_000).map(|n| near(&centers[n % 100])).collect();
        let queries: Vec<_> = (0..100).map(|n| near(&centers[n])).collect();
        let recall = recall(metric, &vectors, &queries);
        println!("{metric:?}: {recall}");
        assert!(recall >= 0.95, "{metric:?}: {recall}");
    }
}

fn builder_of(coder: Coder, vectors: &[Vec<f64>]) -> GraphBuilder {
    let mut builder = GraphBuilder::new(coder);
    for (key, vector) in vectors.iter().enumerate() {
        let codes = coder.encode(vector).unwrap();
        builder.add(stamp(&codes), &codes, &(key as u32).to_be_bytes());
    }
    builder
}

#[test]
fn only_queries_that_links_would_mislead_get_a_higher_effort() {
    let mut random = Random(23);
    // Of different lengths, on one side of the origin.
    let mut shifted = || {
        let length = random.number().exp();
        random.vector(16).iter().map(|value| (3.0 + value) * length).collect::<Vec<_>>()
    };
    let vectors: Vec<_> = (0..3000).map(|_| shifted()).collect();
    let (usual, opposite) = (shifted(), shifted().iter().map(|value| -value).collect::<Vec<_>>());
    let coder = Coder::new(16, Metric::Dot);
    let built = builder_of(coder, &vectors).build(&|| true).unwrap();
    let blocks = blocks_of(&built);
    let graph = GraphReader::open(coder, blocks.head(), &blocks).unwrap();
    let effort = |query: &[f64]| graph.effort_for(built.efforts(), &coder.encode(query).unwrap());
    assert_eq!((effort(&usual), effort(&opposite)), (SEARCH_EFFORT, EFFORT_MAX));
}

#[test]
fn every_vector_can_be_found() {
    let mut random = Random(13);
    // Many equal vectors, many nearly equal ones, and a few others.
    let mut vectors = vec![vec![1.0; 100]; 10_000];
    vectors.extend(
        (0..2000).map(|_| random.vector(100).iter().map(|value| 5.0 + 1e-3 * value).collect::<Vec<_>>()),
    );
    vectors.extend((0..100).map(|_| random.vector(100)));
    let coder = Coder::new(100, Metric::L2);
    let blocks = build(coder, &vectors);
    let query = coder.encode(&vectors[12_050]).unwrap();
    let mut graph = GraphReader::open(coder, blocks.head(), &blocks).unwrap();
    let all = graph.nodes() as usize;
    assert!(all <= 2101, "equal vectors are one node, but there are {all}");
    let found = graph.walk(&query, all).unwrap();
    assert!(found.is_sorted_by(|a, b| a.estimate <= b.estimate));
    let nodes: Vec<u32> = found.iter().map(|found| found.node).collect();
    let mut keys = keys(&mut graph, &nodes);
    assert_eq!(keys[0], 12_050);
    keys.sort_unstable();
    assert!(keys.into_iter().eq(0..vectors.len()));
    assert_eq!(graph.walk(&query, 7).unwrap().len(), 7);
}

#[test]
fn small_graphs_work() {
    let coder = Coder::new(2, Metric::Cosine);
    for count in [0, 1, 2, 40] {
        let vectors: Vec<Vec<f64>> = (0..count).map(|n| vec![1.0, f64::from(n)]).collect();
        let blocks = build(coder, &vectors);
        let mut graph = GraphReader::open(coder, blocks.head(), &blocks).unwrap();
        let found = graph.walk(&coder.encode(&[1.0, 0.0]).unwrap(), 100).unwrap();
        let nodes: Vec<u32> = found.iter().map(|found| found.node).collect();
        assert_eq!(keys(&mut graph, &nodes), (0..count as usize).collect::<Vec<_>>());
    }
}

#[test]
fn builds_can_be_cancelled() {
    let coder = Coder::new(8, Metric::L2);
    let mut random = Random(17);
    let mut builder = GraphBuilder::new(coder);
    for key in 0..5000u32 {
        let codes = coder.encode(&random.vector(8)).unwrap();
        builder.add(stamp(&codes), &codes, &key.to_be_bytes());
    }
    assert_eq!(builder.build(&|| false).err(), Some(BuildCancelled));
}

#[test]
fn damaged_graphs_are_refused() {
    let coder = Coder::new(4, Metric::L2);
    let mut random = Random(19);
    let vectors: Vec<_> = (0..300).map(|_| random.vector(4)).collect();
    let mut blocks = build(coder, &vectors);
    assert!(GraphReader::open(Coder::new(5, Metric::L2), blocks.head(), &blocks).is_err());
    let query = coder.encode(&vectors[0]).unwrap();
    let links = blocks.0.get_mut(&(Section::Links, 0)).unwrap();
    *links = links.slice(..links.len() / 2);
    assert!(GraphReader::open(coder, blocks.head(), &blocks).unwrap().walk(&query, 300).is_err());
}
