//! Measures the ports for the clients of Redis and FluxionDB, beside Redis and beside the same work by ReQL.

mod collections;
mod commands;
mod fluxion;
mod records;

use std::path::Path;

use photondb_test_support::Cluster;

use self::commands::{Counters, Target};
use crate::cluster::processes;
use crate::cost::{Case, Cost, choice, medians};
use crate::error::LoadError;
use crate::process::Processes;
use crate::redis::Redis;
use crate::run::Plan;
use crate::server::{announced_port, start};

const CLIENTS: u64 = 50;
const OPEN_RESP: &str = "--resp-port=0";

/// Work that runs in PhotonDB and in Redis.
struct Work {
    /// Selects it in `--run`.
    name: &'static str,
    title: &'static str,
    /// The least rate of PhotonDB, as a part of that of Redis.
    goal: f64,
    measure: fn(&Target, &Plan) -> Result<Cost, LoadError>,
}

/// The reads come first, because they expect the values that were loaded.
const BESIDE_REDIS: [Work; 6] = [
    Work { name: "get", title: "GET", goal: 0.7, measure: |target, plan| target.get(plan, 1) },
    Work {
        name: "pipeline",
        title: "GET in pipelines of 16",
        goal: 0.3,
        measure: |target, plan| target.get(plan, 16),
    },
    Work { name: "set", title: "SET", goal: 0.8, measure: Target::set },
    Work {
        name: "incr",
        title: "INCR of one key",
        goal: 0.8,
        measure: |target, plan| target.increment(plan, Counters::One),
    },
    Work { name: "script", title: "a rate limiter's script", goal: 0.5, measure: Target::limit_rate },
    Work { name: "publish", title: "PUBLISH to 100 subscribers", goal: 0.5, measure: Target::publish },
];

/// Starts servers, and prints a comparison.
type Comparison = fn(&Plan) -> Result<(), LoadError>;

const OTHERS: [(&str, Comparison); 4] = [
    ("members", collections::compare_sizes),
    ("cluster", compare_counters),
    ("ins", records::compare_inserts),
    ("qry", records::compare_queries),
];

/// Starts servers, and prints the rates. `chosen` has the names of the comparisons; all run if it is empty.
pub fn compare(plan: &Plan, redis_server: Option<&Path>, chosen: &[String]) -> Result<(), LoadError> {
    let names: Vec<&str> =
        BESIDE_REDIS.iter().map(|work| work.name).chain(OTHERS.map(|(name, _)| name)).collect();
    let is_chosen = choice(&names, chosen)?;
    println!(
        "{:<52}{:>14}{:>12}{:>16}{:>14}{:>6}",
        "work", "operations/s", "CPU µs/op", "per CPU second", "first / this", "goal"
    );
    let works: Vec<&Work> = BESIDE_REDIS.iter().filter(|work| is_chosen(work.name)).collect();
    if !works.is_empty() {
        compare_with_redis(plan, redis_server, &works)?;
    }
    OTHERS.iter().filter(|(name, _)| is_chosen(name)).try_for_each(|(_, compare)| compare(plan))
}

fn compare_with_redis(plan: &Plan, redis_server: Option<&Path>, works: &[&Work]) -> Result<(), LoadError> {
    let redis = redis_server.map(Redis::start).transpose()?;
    let (server, _folder) = start(&[OPEN_RESP])?;
    let own = Target {
        ports: vec![announced_port(&server, "Redis")?],
        processes: Processes::new(vec![server.process_id()]),
    };
    let other =
        redis.as_ref().map(|redis| Target { ports: vec![redis.port], processes: redis.processes.clone() });
    let other = other.as_ref();
    own.load(plan)?;
    other.map(|other| other.load(plan)).transpose()?;
    for work in works {
        let in_photondb = || (work.measure)(&own, plan);
        let in_redis = other.map(|other| move || (work.measure)(other, plan));
        let mut cases: Vec<Case<'_>> = vec![("PhotonDB", &in_photondb)];
        if let Some(in_redis) = &in_redis {
            cases.push(("Redis", in_redis));
        }
        print_comparison(work.title, work.goal, &cases)?;
    }
    Ok(())
}

/// The clients are spread over the servers, as by a load balancer.
fn compare_counters(plan: &Plan) -> Result<(), LoadError> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), None, &[OPEN_RESP], |_| {})?;
    let servers = cluster.members.iter().filter_map(|member| member.server.as_ref());
    let target = Target {
        ports: servers.map(|server| announced_port(server, "Redis")).collect::<Result<_, _>>()?,
        processes: Processes::new(processes(&cluster)),
    };
    let cases: [Case<'_>; 2] = [
        ("one key", &|| target.increment(plan, Counters::One)),
        ("different keys", &|| target.increment(plan, Counters::OnePerClient)),
    ];
    print_comparison("INCR on three servers", 0.8, &cases)
}

/// Runs cases in turns, and prints their rates. `goal` is the least ratio of the first one's rate per second of
/// processor time to that of the second.
fn print_comparison(work: &str, goal: f64, cases: &[Case<'_>]) -> Result<(), LoadError> {
    let mut first = None;
    for ((name, _), Cost { per_second, cpu_us }) in cases.iter().zip(medians(cases)?) {
        let rate = 1e6 / cpu_us;
        let ratio = first.map_or_else(String::new, |first: f64| format!("{:>14.2}{goal:>6.1}", first / rate));
        println!("{:<52}{per_second:>14.0}{cpu_us:>12.2}{rate:>16.0}{ratio}", format!("{work}, {name}"));
        first.get_or_insert(rate);
    }
    Ok(())
}
