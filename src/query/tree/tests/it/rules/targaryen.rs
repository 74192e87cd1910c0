//! Random rules, trees, reads and writes, compared with the npm package `targaryen`. The script
//! names the cases in which that package is not followed.

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_test_support::{JavascriptClient, Script};
use serde_json::Value;

use super::{Answer, NOW_MS, Trial, parse, query_of};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scripts/random_rules.js");
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(1_200);

fn cases(kind: &str, count: usize) -> Vec<Value> {
    let client = JavascriptClient::fetch_packages("targaryen-3.1.0", &["targaryen@3.1.0"])
        .expect("targaryen can be fetched");
    let mut command = client.command();
    let seed = photondb_sample::seed() as u32;
    command.args([SCRIPT, kind, &seed.to_string(), &count.to_string(), &NOW_MS.to_string()]);
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    assert!(output.success, "{}", output.stderr);
    let cases: Vec<Value> =
        output.stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    assert_eq!(cases.len(), count);
    cases
}

fn trial(case: &Value) -> Option<Trial> {
    Some(
        Trial::of(parse(&case["rules"]).ok()?)
            .with_tree(case["tree"].clone())
            .with_auth(case["auth"].clone()),
    )
}

/// Counts the outcomes, so that a generator that only makes one of them is noticed.
#[derive(Default)]
struct Tally {
    outcomes: BTreeMap<String, usize>,
    differences: Vec<String>,
}

impl Tally {
    fn add(&mut self, outcome: String, agrees: bool, describe: impl FnOnce() -> String) {
        if !agrees {
            self.differences.push(format!("{outcome} here: {}", describe()));
        }
        *self.outcomes.entry(outcome).or_default() += 1;
    }

    fn check(mut self, kinds: usize) {
        self.differences.sort_by_key(String::len);
        let shortest = self.differences[..self.differences.len().min(8)].join("\n");
        assert!(self.differences.is_empty(), "{} differences:\n{shortest}", self.differences.len());
        let total: usize = self.outcomes.values().sum();
        assert_eq!(self.outcomes.len(), kinds, "{:?}", self.outcomes);
        assert!(self.outcomes.values().all(|count| count * 25 > total), "{:?}", self.outcomes);
    }
}

fn compare_rules(kind: &str, count: usize, outcomes: usize) {
    let mut tally = Tally::default();
    for case in cases(kind, count) {
        let found = trial(&case).map_or(Answer::Refused, |trial| {
            let decision = trial.query(case["path"].as_str().expect("a path"), &query_of(&case["query"]));
            if decision.trace[0].error.is_some() { Answer::Fails } else { Answer::Is(decision.is_allowed) }
        });
        let expected = match &case["answer"] {
            Value::Bool(result) => Answer::Is(*result),
            answer if answer == "fails" => Answer::Fails,
            _ => Answer::Refused,
        };
        tally.add(format!("{found:?}"), found == expected, || case.to_string());
    }
    tally.check(outcomes);
}

#[test]
#[ignore = "long run; needs Node"]
fn expressions_agree() {
    compare_rules("expressions", photondb_sample::size(2_000, 60_000, "expressions"), 4);
}

#[test]
#[ignore = "long run; needs Node"]
fn patterns_agree() {
    compare_rules("patterns", photondb_sample::size(500, 15_000, "patterns"), 3);
}

#[test]
#[ignore = "needs Node"]
fn reads_and_writes_agree() {
    let mut tally = Tally::default();
    for case in cases("operations", photondb_sample::size(150, 5_000, "sets of rules")) {
        let trial = trial(&case).unwrap_or_else(|| panic!("refused: {}", case["rules"]));
        for operation in case["operations"].as_array().expect("a list") {
            let (kind, at) = (&operation["kind"], operation["path"].as_str().expect("a path"));
            let decision = match kind.as_str() {
                Some("read") => trial.query(at, &query_of(&operation["query"])),
                Some("put") => trial.put(at, operation["value"].clone()),
                _ => trial.patch(at, operation["value"].clone()),
            };
            let (rules, tree, auth) = (&case["rules"], &case["tree"], &case["auth"]);
            let agrees = operation["allowed"] == decision.is_allowed;
            tally.add(format!("{kind} {}", decision.is_allowed), agrees, || {
                format!("{operation} on {tree} as {auth} under {rules}")
            });
        }
    }
    tally.check(6);
}
