//! The line protocol at three members and a proxy. Each has a runtime of its own in this process.

use std::future::pending;
use std::path::Path;
use std::sync::mpsc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb::{ClusterMember, ClusterOptions, ClusterProxy, DatabaseOptions, ProxyOptions, ServerOptions};
use photondb_server::Listener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;

use super::{Client, NAME, PATIENCE, serve};
use crate::cluster::port::free_port;

const SECRET: &str = "a secret for the servers of this test only";

/// A member or a proxy. Dropping it ends its tasks at once, so its peers only notice the silence, as after a crash.
struct Node {
    runtime: Option<Runtime>,
    port: u16,
}

impl Node {
    fn start<F: Future<Output = ()> + Send + 'static>(serve_with: impl FnOnce(Listener) -> F) -> Self {
        let (sender, port) = mpsc::channel();
        let listener = Listener::tcp(NAME, 0, move |listener| {
            sender.send(listener.state().port).expect("the test waits");
            serve(listener)
        });
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("a runtime");
        runtime.spawn(serve_with(listener));
        Self { runtime: Some(runtime), port: port.recv_timeout(PATIENCE).expect("it serves") }
    }

    fn member(folder: &Path, name: &str, cluster: &ClusterOptions) -> Self {
        let database = DatabaseOptions {
            server_name: Some(name.to_owned()),
            ..DatabaseOptions::directory(folder.join(name))
        };
        let member = ClusterMember::open(&database, cluster).expect("a member");
        Self::start(|listener| async move {
            let (options, reload) = (server_options(), Notify::new());
            member
                .with_listener(listener)
                .serve(&options, |_| {}, |_| {}, &reload, pending())
                .await
                .expect("it runs");
        })
    }

    fn proxy(member: String) -> Self {
        let secret = Some(SECRET.to_owned());
        let options = ProxyOptions { join: vec![member], secret, ..ProxyOptions::default() };
        let proxy = ClusterProxy::open(&options).expect("a proxy");
        Self::start(|listener| async move {
            let (options, reload) = (server_options(), Notify::new());
            proxy.with_listener(listener).serve(&options, |_| {}, &reload, pending()).await.expect("it runs");
        })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

fn server_options() -> ServerOptions {
    ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() }
}

/// Retries a query, which an election may interrupt, until it has the expected result.
fn until(client: &mut Client, query: &str, expected: &str) {
    let end = Instant::now() + PATIENCE;
    loop {
        let line = client.ask(query);
        if line == expected {
            return;
        }
        assert!(Instant::now() < end, "{query}: {line}");
        sleep(Duration::from_millis(20));
    }
}

/// Stores a document. A retry changes nothing, so feeds get one change.
fn put(client: &mut Client, id: &str) {
    until(client, &format!("r.table('t').insert({{id: '{id}'}}, {{conflict: 'replace'}})('errors')"), "0");
}

/// Three members, numbered by their names, and a proxy.
fn start_cluster(folder: &Path) -> Vec<Node> {
    let ports = [(); 3].map(|()| free_port().expect("a free port"));
    let first = format!("127.0.0.1:{}", ports[0]);
    let mut nodes: Vec<Node> = Vec::new();
    for (number, port) in ports.into_iter().enumerate() {
        let mut options = ClusterOptions::new(port, "127.0.0.1");
        options.secret = Some(SECRET.to_owned());
        options.join.extend((number > 0).then(|| first.clone()));
        nodes.push(Node::member(folder, &format!("n{number}"), &options));
        let voters = "r.db('rethinkdb').table('server_config').count()";
        until(&mut Client::connect(nodes[0].port), voters, &(number + 1).to_string());
    }
    nodes.push(Node::proxy(first));
    nodes
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_protocol_without_code_for_clusters_works_at_every_server_and_survives_the_leader() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut nodes = start_cluster(folder.path());
    let mut clients: Vec<Client> = nodes.iter().map(|node| Client::connect(node.port)).collect();
    let create = "r.branch(r.tableList().contains('t'), 1, r.tableCreate('t')('tables_created'))";
    until(&mut clients[3], create, "1");

    for (number, client) in clients.iter_mut().enumerate() {
        put(client, &number.to_string());
        assert_eq!(client.ask("r.table('t').count()"), (number + 1).to_string());
        assert_eq!(client.ask("r.table('none')"), "error: Table `test.none` does not exist.");
        // A result of several batches.
        client.send("r.range(3000)");
        assert!((0..3000).all(|row| client.line() == row.to_string()));
    }

    let add_user = "r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'}, {conflict: 'replace'})('errors')";
    until(&mut clients[1], add_user, "0");
    for node in &nodes {
        assert_eq!(Client::log_in(node.port, "ida:y").line(), "error: Wrong user name or password.");
        let refused = Client::log_in(node.port, "ida:x").ask("r.table('t').count()");
        assert!(refused.contains("does not have the required `read` permission"), "{refused}");
    }

    let watch = |node: &Node| {
        let mut feed = Client::connect(node.port);
        assert_eq!(feed.ask("r.table('t').changes({includeStates: true})"), r#"{"state":"ready"}"#);
        feed
    };
    let mut feeds: Vec<Client> = nodes.iter().map(watch).collect();
    let change = |id: &str| format!(r#"{{"new_val":{{"id":"{id}"}},"old_val":null}}"#);
    put(&mut clients[2], "before");
    feeds.iter_mut().for_each(|feed| assert_eq!(feed.line(), change("before")));

    let leader = "r.db('rethinkdb').table('replication').filter({state: 'leader'})(0)('name').slice(1).coerceTo('number')";
    let leader: usize = clients[0].ask(leader).parse().expect("a leader");
    drop((nodes.remove(leader), clients.remove(leader), feeds.remove(leader)));
    for (number, client) in clients.iter_mut().enumerate() {
        let id = format!("after {number}");
        put(client, &id);
        feeds.iter_mut().for_each(|feed| assert_eq!(feed.line(), change(&id)));
    }
}
