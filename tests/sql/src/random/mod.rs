//! Random tables and queries whose answers do not depend on the plan, and their comparison with PostgreSQL.

mod expression;
mod query;
mod tables;
mod tree;

use postgres::Client;

use self::tree::Node;
use crate::logic::is_ordered;
use crate::{Answer, PhotonDb, Postgres};

/// A round ends after this many differences, since each takes a while to minimize.
const MAX_FAILURES: usize = 4;

struct Generator {
    random: fastrand::Rng,
    /// The tables and common table expressions that a query can read.
    relations: Vec<tables::Relation>,
    /// Tables with enough rows for lookups by index, sliding frames and DataFusion's sort.
    large_tables: Vec<tables::Relation>,
    /// A statement reads at most one large table, which bounds the size of its joins.
    reads_large_table: bool,
    alias_count: usize,
}

impl Generator {
    fn new(seed: u64) -> Self {
        Self {
            random: fastrand::Rng::with_seed(seed),
            relations: Vec::new(),
            large_tables: Vec::new(),
            reads_large_table: false,
            alias_count: 0,
        }
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.random.u32(..100) < percent
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.random.usize(..choices.len())].clone()
    }
}

/// Tables and queries as bare statements, for [`crate::logic::record`].
pub fn script(seed: u64, queries: usize) -> String {
    let mut generator = Generator::new(seed);
    let mut statements = generator.tables();
    statements.extend((0..queries).map(|_| generator.statement().to_string()));
    format!(
        "# Generated from the seed {seed}. Recording replaces this file.\n\n{};\n",
        statements.join(";\n")
    )
}

/// Runs queries on both servers, with the fast path on and off. Returns a minimized query for each difference.
/// Even seeds also have large tables.
pub fn compare(seed: u64, queries: usize, postgres: &Postgres) -> Vec<String> {
    postgres.reset();
    let server = PhotonDb::start();
    let mut comparison = Comparison {
        reference: postgres.connect(),
        clients: [true, false].map(|is_on| server.connect_with_fast_path(is_on)),
    };
    let mut generator = Generator::new(seed);
    let mut statements = generator.tables();
    if seed.is_multiple_of(2) {
        statements.extend(generator.large_tables());
    }
    for statement in statements {
        comparison.reference.batch_execute(&statement).expect(&statement);
        comparison.clients[0].batch_execute(&statement).expect(&statement);
    }
    let failures = (0..queries).filter_map(|_| {
        let query = generator.statement();
        let difference = comparison.run(&query)?;
        Some(format!("seed {seed}, {}", comparison.minimize(query, difference)))
    });
    failures.take(MAX_FAILURES).collect()
}

struct Comparison {
    reference: Client,
    /// With the fast path on, and with it off.
    clients: [Client; 2],
}

struct Difference {
    fast_path: &'static str,
    expected: Answer,
    found: Answer,
}

impl Comparison {
    fn run(&mut self, query: &Node) -> Option<Difference> {
        let sql = query.to_string();
        let expected = Answer::fetch(&mut self.reference, &sql, !is_ordered(&sql));
        // PostgreSQL cannot plan some full joins.
        if expected.state() == Some("0A000") {
            return None;
        }
        self.clients.iter_mut().zip(["on", "off"]).find_map(|(client, fast_path)| {
            let found = Answer::fetch(client, &sql, !is_ordered(&sql));
            assert!(found.state() != Some(""), "the connection was lost in: {sql}");
            (found != expected).then(|| Difference { fast_path, expected: expected.clone(), found })
        })
    }

    /// Simplifies the query as long as it fails in the same way, and describes the result.
    fn minimize(&mut self, mut query: Node, mut difference: Difference) -> String {
        let mut index = 0;
        while let Some(candidates) = query.simplifications(index) {
            let simpler = candidates.into_iter().find_map(|candidate| {
                let other = self.run(&candidate)?;
                let is_alike = other.expected.state() == difference.expected.state()
                    && other.found.state() == difference.found.state();
                is_alike.then_some((candidate, other))
            });
            match simpler {
                Some(simpler) => (query, difference) = simpler,
                None => index += 1,
            }
        }
        format!(
            "fast path {}: {query}\n{}",
            difference.fast_path,
            difference.found.difference(&difference.expected)
        )
    }
}
