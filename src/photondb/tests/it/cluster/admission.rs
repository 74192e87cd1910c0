//! Who may enter a cluster: secrets and their files, and the tokens of proxies.

use std::fs;
use std::time::Duration;

use photondb::{ClusterMember, ClusterOptions, DatabaseOptions, Ended, ServerOptions};
use photondb_mesh::{
    Attempt, Authority, Credentials, Identity, Leader, MemberFiles, Mesh, RelayKind, finish_upgrade, remove,
    status,
};
use photondb_reql::TermType;
use tokio::io::AsyncReadExt;
use tokio::runtime::Runtime;
use tokio::sync::Notify;

use super::{Server, Term, port, tool};

const SECRET: &str = "/k3Jx0uQ9mZr/7bTqVn2LwYh5sCe8DfGa1PoXi4RtUc=";
/// How long the proxy tokens of earlier versions are valid. They state no role.
const EARLIER_TOKEN_VALID: Duration = Duration::from_hours(30 * 365 * 24);

fn started(server: &mut Server, arguments: &[&str]) {
    server.start(arguments);
    server.run(&Term::call(TermType::DbList, &[], &[]));
}

fn log(server: &Server) -> String {
    fs::read_to_string(server.directory.with_extension("log")).expect("a log")
}

#[test]
#[ignore = "needs a cluster"]
fn a_missing_file_does_not_become_the_secret() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("photondb_cluster_secret_file");
    let path = file.to_str().expect("a path");
    let mut first = Server::new(folder.path(), "first");
    for flag in ["--cluster-secret", "--cluster-secret-file", "--join-token", "--join-token-file"] {
        first.start(&[flag, path]);
        let error = first.failure();
        assert!(error.contains(path) && error.contains("-file"), "{error}");
        assert!(!ClusterMember::exists(&first.directory));
    }
    fs::write(&file, format!("{SECRET}\n")).expect("written");
    started(&mut first, &["--cluster-secret-file", path]);
    let mut second = Server::new(folder.path(), "second");
    started(&mut second, &["--join", &first.address(), "--cluster-secret", SECRET]);

    // A member needs the file no longer.
    second.stop();
    fs::remove_file(&file).expect("removed");
    started(&mut second, &["--cluster-secret", path]);
    assert!(log(&second).contains("continues with its stored certificate"));
}

#[test]
#[ignore = "needs a cluster"]
fn a_member_whose_secret_is_a_path_only_starts_with_a_new_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let missing = folder.path().join("photondb_cluster_secret_file").display().to_string();
    let file = folder.path().join("secret");
    fs::write(&file, &missing).expect("written");
    let mut server = Server::new(folder.path(), "first");
    started(&mut server, &["--cluster-secret-file", file.to_str().expect("a path")]);
    server.stop();
    server.start(&["--cluster-secret", &missing]);
    let error = server.failure();
    assert!(error.contains("is the path") && error.contains("--cluster-secret-file"), "{error}");

    fs::write(&file, SECRET).expect("written");
    started(&mut server, &["--cluster-secret-file", file.to_str().expect("a path")]);
}

/// What a server answers first to a proxy that continues a session with a ticket.
fn answer_to_ticket(proxy: &Credentials, address: String, kind: RelayKind, ticket: &[u8]) -> String {
    Runtime::new().expect("a runtime").block_on(async {
        let mesh = Mesh::proxy(proxy, vec![address]).expect("a proxy");
        let attempt = |leader| -> Attempt<'_, _> {
            let Leader::Peer(peer) = leader else { unreachable!("a proxy does not lead") };
            Box::pin(mesh.open_relay(peer, kind, ([127, 0, 0, 1], 1).into(), ticket))
        };
        let (mut stream, _) = mesh.with_leader(attempt).await;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("an answer");
        String::from_utf8_lossy(&answer).into_owned()
    })
}

#[test]
#[ignore = "needs a cluster"]
fn tokens_of_proxies_do_not_give_the_rights_of_a_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut first = Server::new(folder.path(), "first");
    started(&mut first, &["--cluster-secret", SECRET]);
    let token = String::from_utf8(tool(&first, &["token", "--proxy"]).stdout).expect("a token");
    let earlier = Authority::of_secret(SECRET).and_then(|authority| authority.issue(EARLIER_TOKEN_VALID));
    for identity in [Identity::of_proxy_token(&token), earlier] {
        let identity = identity.expect("a certificate");
        let mut intruder = Server::new(folder.path(), "intruder");
        intruder.start(&["--join", &first.address(), "--join-token", &identity.text()]);
        assert!(intruder.failure().contains("only allows relaying clients"), "{}", log(&intruder));
        assert!(!ClusterMember::exists(&intruder.directory));

        let credentials = Credentials::Token(identity);
        let files = MemberFiles {
            number: 1,
            credentials,
            address: first.address(),
            others: Vec::new(),
            cluster: None,
            keys: None,
        };
        for refused in [remove(&files, "first"), finish_upgrade(&files).map(drop)] {
            let error = refused.expect_err("refused").to_string();
            assert!(error.contains("only allows relaying clients"), "{error}");
        }
        assert_eq!(status(&files.credentials, &first.address()).expect("the servers").len(), 1);

        // The version of the protocol, a made-up fingerprint, and a user.
        let ticket = [&[10][..], &[0; 32], b"admin"].concat();
        for kind in [RelayKind::Driver, RelayKind::Queries, RelayKind::Feeds] {
            let answer = answer_to_ticket(&files.credentials, first.address(), kind, &ticket);
            assert!(answer.contains("was removed or has a new password"), "{answer}");
        }
    }
}

#[test]
#[ignore = "needs a cluster"]
fn the_directory_of_a_member_is_free_when_it_has_stopped() {
    let folder = tempfile::tempdir().expect("a folder");
    let database = DatabaseOptions::directory(folder.path());
    let cluster = ClusterOptions::new(port::free_port().expect("a free port"), "127.0.0.1");
    let options = ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() };
    let member = ClusterMember::open(&database, &cluster).expect("founded");
    let runtime = Runtime::new().expect("a runtime");
    let (opened, reload) = (Notify::new(), Notify::new());
    let serving = member.serve(&options, |_| opened.notify_one(), |_| {}, &reload, opened.notified());
    assert_eq!(runtime.block_on(serving).expect("it stops"), Ended::Stopped);
    ClusterMember::open(&database, &cluster).expect("opens again");
}
