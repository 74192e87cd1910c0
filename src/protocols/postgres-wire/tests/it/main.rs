//! The integration tests of `photondb-postgres-wire`.

mod copy;
mod messages;

use proptest::test_runner::{Config, RngSeed};

fn seeded() -> Config {
    let cases = photondb_sample::size(500, 100_000, "cases");
    Config {
        cases,
        rng_seed: RngSeed::Fixed(photondb_sample::seed()),
        failure_persistence: None,
        ..Config::default()
    }
}
