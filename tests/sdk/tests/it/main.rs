//! Runs the tests in `bindings/typescript/test`. They start their own servers.

mod package;

use package::Package;

#[test]
fn types_are_sound() {
    Package::open().run("tsc", &[]);
}

#[test]
fn queries_and_logins() {
    Package::open().run("vitest", &["run", "queries", "auth", "sql.test"]);
}

#[test]
#[ignore = "long run"]
fn accounts_and_mail() {
    Package::open().run("vitest", &["run", "account.test"]);
}

#[test]
fn live_queries() {
    // The tests read `PHOTONDB_LONG` themselves. This prints what they leave out.
    let _is_sample = photondb_sample::omits("more random writes, and failovers in Node");
    Package::open().run("vitest", &["run", "live"]);
}

#[test]
#[ignore = "long run"]
fn presence() {
    Package::open().run("vitest", &["run", "presence"]);
}

#[test]
#[ignore = "long run"]
fn teams_through_losses_and_deploys() {
    let _is_sample = photondb_sample::omits("more seeds, with more writes");
    Package::open().run("vitest", &["run", "teams.test"]);
}

#[test]
#[ignore = "long run"]
fn rules_for_fields() {
    Package::open().run("vitest", &["run", "test/fields.test"]);
}

#[test]
#[ignore = "long run"]
fn stored_functions() {
    Package::open().run("vitest", &["run", "test/functions.test"]);
}

#[test]
#[ignore = "long run"]
fn restored_applications() {
    Package::open().run("vitest", &["run", "test/restores.test"]);
}

#[test]
fn files() {
    let _is_sample = photondb_sample::omits("a larger file");
    Package::open().run("vitest", &["run", "test/files.test"]);
}

#[test]
#[ignore = "long run"]
fn files_share_the_fate_of_rows() {
    Package::open().run("vitest", &["run", "test/files-fate"]);
}

#[test]
#[ignore = "long run"]
fn restored_files() {
    Package::open().run("vitest", &["run", "test/files-restores"]);
}

#[test]
fn second_factor() {
    Package::open().run("vitest", &["run", "test/second-factor.test"]);
}

#[test]
#[ignore = "long run"]
fn second_factor_through_faults_and_restores() {
    Package::open().run("vitest", &["run", "test/second-factor-fate"]);
}

#[test]
fn timers() {
    Package::open().run("vitest", &["run", "test/timers.test"]);
}

#[test]
#[ignore = "long run"]
fn deliveries() {
    Package::open().run("vitest", &["run", "test/deliveries"]);
}

#[test]
#[ignore = "long run; needs faketime"]
fn timers_through_faults_and_restores() {
    Package::open().run("vitest", &["run", "test/timers-fate"]);
}

#[test]
#[ignore = "long run"]
fn idempotency_keys() {
    Package::open().run("vitest", &["run", "test/idempotency.test"]);
}

#[test]
#[ignore = "long run"]
fn generated_types() {
    Package::open().run("vitest", &["run", "generated-types"]);
}

#[test]
#[ignore = "long run"]
fn replicas() {
    let run = |seed| photondb_simulation::run_replicas(seed, None).expect("a correct run").replay;
    let runs: Vec<_> = (1..=photondb_sample::size(30, 300, "replayed runs")).map(run).collect();
    let package = Package::open();
    package.write("test/replays.json", &format!("[{}]", runs.join(",")));
    package.run("vitest", &["run", "sync.test", "sync-changes", "sync-offline", "replay.test", "related"]);
}

#[test]
fn replicas_answer_as_the_server_does() {
    let _is_sample = photondb_sample::omits("more seeds, with other kinds of primary keys");
    Package::open().run_with_addon("vitest", &["run", "differential"]);
}

#[test]
#[ignore = "long run"]
fn installed_package_and_guides() {
    Package::open().run("vitest", &["run", "package"]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn hooks_in_a_browser() {
    Package::open().run_in_browser(&["hooks"]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn example_in_a_browser() {
    Package::open().run_in_browser(&["example", "--grep", "two users"]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn accounts_in_a_browser() {
    Package::open().run_in_browser(&["accounts.spec"]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn photos_in_a_browser() {
    Package::open().run_in_browser(&["photos.spec"]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn example_through_a_failover() {
    Package::open().run_in_browser(&["example", "--grep-invert", "two users"]);
}
