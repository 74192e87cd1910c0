//! GraphQL with `graphql`, `graphql-http`, `graphql-ws`, Apollo Client and GraphQL Code Generator.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{Cluster, JavascriptClient, Script, Server, ServerOptions};

const FOLDER: &str = "graphql-16.16.0-1.23.1-6.5.0-4.3.8-6.2.2";
const PACKAGES: [&str; 10] = [
    "graphql@16.16.0",
    "graphql-http@1.23.1",
    "graphql-ws@6.5.0",
    "@apollo/client@4.3.8",
    "@graphql-codegen/core@6.2.2",
    "@graphql-codegen/typescript@6.1.2",
    "@graphql-codegen/typescript-operations@6.2.0",
    "rxjs@7.8.2",
    "typescript@6.0.3",
    "ws@8.23.4",
];
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(900);
/// Little memory, and no limits that depend on the speed of the machine.
const ARGUMENTS: [&str; 3] =
    ["--query-memory-max=64MB", "--restricted-rate=100000", "--restricted-time-ms=120000"];

#[test]
fn schemas_values_and_mutations() {
    at_one_server("tables.js", Vec::new());
}

#[test]
#[ignore = "long run"]
fn random_operations_answer_like_the_reference_executor() {
    let rounds = if photondb_sample::omits("most random operations") { 100 } else { 2000 };
    at_one_server("random.js", vec![("PHOTONDB_GRAPHQL_ROUNDS", rounds)]);
}

#[test]
#[ignore = "long run"]
fn subscriptions() {
    at_one_server("live.js", Vec::new());
}

#[test]
#[ignore = "long run"]
fn reads_and_limits() {
    at_one_server("limits.js", Vec::new());
}

#[test]
#[ignore = "long run"]
fn audits_and_generated_types() {
    at_one_server("tools.js", Vec::new());
}

#[test]
#[ignore = "long run"]
fn clients_continue_through_a_failover() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with_http_and(folder.path(), &ARGUMENTS.map(str::to_owned), |_| ())
        .expect("a cluster");
    let addresses = cluster.members.each_ref().map(|member| member.address());
    let proxy = Server::start_proxy(&addresses, true).expect("a proxy");
    let position = cluster.leader().expect("a leader");
    let [leader, follower] =
        [0, 1].map(|offset| cluster.members[(position + offset) % 3].server.as_ref().expect("it runs"));
    let variables = vec![
        ("PHOTONDB_PID", leader.process_id()),
        ("PHOTONDB_LEADER_PORT", http_port(leader)),
        ("PHOTONDB_PROXY_PORT", http_port(&proxy)),
    ];
    run("failover.js", follower, variables);
}

fn http_port(server: &Server) -> u32 {
    server.http_port().expect("HTTP is on").into()
}

fn at_one_server(script: &str, mut variables: Vec<(&str, u32)>) {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ServerOptions {
        arguments: ARGUMENTS.map(str::to_owned).into(),
        http: true,
        ..ServerOptions::default()
    };
    let server = Server::start_with(folder.path(), &options).expect("the server starts");
    variables.push(("PHOTONDB_PID", server.process_id()));
    run(script, &server, variables);
}

fn run(script: &str, server: &Server, mut variables: Vec<(&str, u32)>) {
    let folder = tempfile::tempdir().expect("a folder");
    variables.push(("PHOTONDB_HTTP_PORT", http_port(server)));
    let mut command = JavascriptClient::fetch_packages(FOLDER, &PACKAGES).expect("the packages").command();
    command.arg("--test-reporter=tap").arg(file("scripts/graphql").join(script)).current_dir(&folder);
    command.envs(variables.into_iter().map(|(name, value)| (name, value.to_string())));
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("Node can be started");
    let has_passed =
        output.success && output.stdout.contains("\nok 1 ") && !server.output().contains("panicked");
    assert!(has_passed, "{}\n{}\n{}", output.stdout, output.stderr, server.output());
}
