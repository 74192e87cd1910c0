//! The alerts and dashboards for Prometheus, and the webhook.

mod by_hand;
mod prometheus;
mod webhook;

use std::fs;
use std::path::Path;
use std::process::Command;

use photondb_test_support::{installed_program, workspace_root};

const RULES: &str = "helm/photondb/monitoring/alerts.yaml";

fn read(path: &str) -> String {
    fs::read_to_string(workspace_root().join(path)).expect("a file of the project")
}

/// Checks or tests a file with rules.
pub fn promtool(verb: &str, file: &Path) {
    let program = installed_program("prometheus", "promtool");
    let output = Command::new(program).args([verb, "rules"]).arg(file).output().expect("promtool runs");
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "long run; needs Prometheus"]
fn rules_fire_for_their_conditions_only() {
    promtool("test", &workspace_root().join("tests/e2e/tests/it/alerts/rules.yaml"));
}

#[test]
fn each_alert_is_documented_tested_and_links_to_the_runbook() {
    let runbook = read("docs/guide/runbook.md").to_lowercase().replace(' ', "-");
    let guide = read("docs/guide/monitoring.md");
    let rules = read(RULES);
    assert_eq!(rules.matches("- alert: ").count(), guide.matches("| `PhotonDB").count());
    for rule in rules.split("- alert: ").skip(1) {
        let name = rule.lines().next().expect("a name");
        let (_, anchor) = rule.trim_end().split_once("runbook.md#").expect("a link");
        assert!(runbook.contains(&format!("\n##-{anchor}\n")), "{name}");
        assert!(guide.contains(name) && include_str!("rules.yaml").contains(name), "{name}");
    }
}
