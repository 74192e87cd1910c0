//! What the README claims, in one application: an ORM, live queries, search, time series, a cluster and dumps.

use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{Cluster, JavascriptClient, Script, Server, server_binary};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(180);

#[test]
#[ignore = "long run"]
fn an_application_runs_at_a_follower_after_a_failover_and_from_a_dump() {
    let client =
        JavascriptClient::fetch_packages("thinky-2.3.9", &["thinky@2.3.9"]).expect("thinky can be fetched");
    let run = |server: &Server, mode: &str| {
        let mut command = client.command();
        command.arg(file("scripts/greenhouse.js")).arg(mode).env("PHOTONDB_PORT", server.port().to_string());
        let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
        assert!(output.success, "{}\nserver:\n{}", output.stderr, server.output());
        output.stdout
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let lost = cluster.members[leader].server.take().expect("it runs");
    let follower = cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs");
    assert_eq!(run(follower, "fill"), "122 readings\n");
    lost.kill().expect("it is killed");
    assert_eq!(run(follower, "check"), "124 readings\n");

    let copy = Server::start(&folder.path().join("copy")).expect("the server starts");
    for (server, arguments) in
        [(follower, &["dump", "-f", "garden.tar.gz"][..]), (&copy, &["restore", "garden.tar.gz"])]
    {
        let mut command = Command::new(server_binary());
        command
            .current_dir(folder.path())
            .args(arguments)
            .env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.port()));
        let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the program can be started");
        assert!(output.success, "{}", output.stderr);
    }
    assert_eq!(run(&copy, "check"), "126 readings\n");
}
