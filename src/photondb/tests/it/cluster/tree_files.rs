//! `photondb tree` at the members and a proxy of a cluster with TLS.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use super::https::{start_cluster, start_proxy};
use super::{Server, leader, wait_for_line};
use crate::support::{binary, ran};

/// Runs a command at the HTTPS port of a server, and returns its output.
fn tree(server: &Server, words: &str, input: &str) -> String {
    let url = format!("--url=https://localhost:{}", wait_for_line(server, "HTTP connections on port "));
    let trusted = format!("--tls-cert={}", server.directory.with_extension("cert").display());
    let words: Vec<_> = ["tree", &url, &trusted].into_iter().chain(words.split(' ')).collect();
    let ran = ran(binary(Path::new("."), &words), input);
    let log = || fs::read_to_string(server.directory.with_extension("log")).unwrap_or_default();
    assert_eq!(ran.code, Some(0), "{words:?}: {}\n{}", ran.errors, log());
    ran.output
}

#[test]
#[ignore = "long run; needs a cluster"]
fn every_server_imports_and_exports_with_tls() {
    let folder = TempDir::new().expect("a folder");
    let (mut servers, _) = start_cluster(folder.path(), &["ann", "bob", "eve"], &[]);
    let (proxy, _) = start_proxy(folder.path(), "proxy", &servers[0], true);
    let mut first_leader = servers.remove(leader(&servers));
    tree(&servers[0], "import - --path a", "[1]");
    tree(&proxy, "import - --path b", r#"{".value": 2, ".priority": 3}"#);
    for server in [&first_leader, &servers[1], &proxy] {
        assert_eq!(tree(server, "export -", ""), "{\"a\":{\"0\":1},\"b\":{\".value\":2,\".priority\":3}}\n");
        tree(server, "check --dry-run", "");
    }
    // The command waits for the next leader.
    first_leader.kill();
    tree(&servers[1], "import - --force", r#"{"c": 4}"#);
    assert_eq!(tree(&servers[0], "export -", ""), "{\"c\":4}\n");
}
