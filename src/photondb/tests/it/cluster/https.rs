//! Every server of a cluster answers HTTP itself: TLS, logins, health checks and metrics.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use rcgen::{Certificate, CertificateParams, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tempfile::TempDir;

use super::{PATIENCE, PROGRAM, Server, insert, leader, term, wait, wait_for_line, wait_until_ready};

const SECRET: &str = "--cluster-secret=a secret for the servers of this test only";
const TEXT: &str = "Content-Type: text/plain";

type Stream = StreamOwned<ClientConnection, TcpStream>;

fn self_signed() -> (Certificate, KeyPair) {
    let key = KeyPair::generate().expect("a key");
    let parameters = CertificateParams::new(["localhost".to_owned()]).expect("a name");
    (parameters.self_signed(&key).expect("signed"), key)
}

/// Gives a server a certificate that no other one has. Returns it with the flags for it.
fn certify(server: &Server) -> (Certificate, Vec<String>) {
    let (certificate, key) = self_signed();
    let write = |(kind, text)| {
        let path = server.directory.with_extension(kind);
        fs::write(&path, text).expect("written");
        format!("--http-tls-{kind}={}", path.display())
    };
    let flags = [("cert", certificate.pem()), ("key", key.serialize_pem())].map(write).to_vec();
    (certificate, flags)
}

/// A client of one server.
struct Https {
    port: u16,
    config: Arc<ClientConfig>,
}

impl Https {
    fn new(server: &Server, trusted: &[&Certificate], own: Option<&(Certificate, KeyPair)>) -> Self {
        let mut roots = RootCertStore::empty();
        trusted.iter().for_each(|certificate| roots.add(certificate.der().clone()).expect("a root"));
        let config = ClientConfig::builder().with_root_certificates(roots);
        let config = match own {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
                config.with_client_auth_cert(vec![certificate.der().clone()], key).expect("a key")
            }
        };
        let port = wait_for_line(server, "HTTP connections on port ").parse().expect("a port");
        Self { port, config: Arc::new(config) }
    }

    fn send(&self, method_and_path: &str, headers: &str, body: &str) -> io::Result<Stream> {
        let socket = TcpStream::connect(("127.0.0.1", self.port))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let name = "localhost".try_into().expect("a name");
        let mut stream =
            StreamOwned::new(ClientConnection::new(Arc::clone(&self.config), name).expect("TLS"), socket);
        let head = format!("{method_and_path} HTTP/1.1\r\nHost: localhost\r\n{headers}");
        write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len())?;
        Ok(stream)
    }

    fn try_request(&self, method_and_path: &str, headers: &str, body: &str) -> io::Result<String> {
        let mut response = String::new();
        let headers = format!("Connection: close\r\n{headers}");
        self.send(method_and_path, &headers, body)?.read_to_string(&mut response)?;
        Ok(response)
    }

    fn request(&self, method_and_path: &str, headers: &str, body: &str) -> String {
        self.try_request(method_and_path, headers, body).expect("a response")
    }

    /// Retries a request, which an election may interrupt, until its response contains a text.
    fn until(&self, method_and_path: &str, headers: &str, body: &str, expected: &str) -> String {
        let response =
            || Some(self.request(method_and_path, headers, body)).filter(|text| text.contains(expected));
        wait(&format!("{expected} for {method_and_path} {body}"), response)
    }

    /// Returns the headers of further requests.
    fn log_in(&self, user: &str, password: &str) -> String {
        let body = format!(r#"{{"user":"{user}","password":"{password}"}}"#);
        let response = self.until("POST /api/login", "Content-Type: application/json", &body, "set-cookie");
        let (cookie, csrf) =
            (between(&response, "set-cookie: ", ';'), between(&response, "\"csrf\":\"", '"'));
        format!("{TEXT}\r\nCookie: {cookie}\r\nX-CSRF-Token: {csrf}")
    }

    fn user(&self, session: &str) -> String {
        between(&self.request("GET /api/session", session, ""), "\"user\":\"", '"').to_owned()
    }
}

fn between<'a>(text: &'a str, before: &str, after: char) -> &'a str {
    let (_, rest) = text.split_once(before).unwrap_or_else(|| panic!("{before} in {text}"));
    rest.split(after).next().unwrap_or_default()
}

fn receive_until(stream: &mut Stream, expected: &str) {
    let mut received = String::new();
    while !received.contains(expected) {
        let mut buffer = [0; 4096];
        let length = stream.read(&mut buffer).unwrap_or_default();
        assert!(length > 0, "the stream has ended before {expected}: {received}");
        received.push_str(&String::from_utf8_lossy(&buffer[..length]));
    }
}

/// Starts servers with HTTPS. Each client only trusts the certificate of its own server.
pub(super) fn start_cluster(
    folder: &Path,
    names: &[&str],
    flags: &[&str],
) -> (Vec<Server>, Vec<Certificate>) {
    let (mut servers, mut certificates) = (Vec::<Server>::new(), Vec::new());
    for name in names {
        let mut server = Server::new(folder, name);
        let (certificate, mut own) = certify(&server);
        own.extend(servers.first().map(|first| format!("--join={}", first.address())));
        server.start(
            &own.iter().map(String::as_str).chain([SECRET]).chain(flags.iter().copied()).collect::<Vec<_>>(),
        );
        servers.push(server);
        certificates.push(certificate);
        wait_until_ready(&servers[0], servers.len());
    }
    (servers, certificates)
}

pub(super) fn start_proxy(
    folder: &Path,
    name: &str,
    member: &Server,
    has_certificate: bool,
) -> (Server, Certificate) {
    let mut proxy = Server::new(folder, name);
    let (certificate, flags) = certify(&proxy);
    let log = File::create(proxy.directory.with_extension("log")).expect("a log");
    let process = Command::new(PROGRAM)
        .args(["proxy", "--http-port", "0", "--driver-port", &proxy.driver_port.to_string()])
        .args(["--join", &member.address(), SECRET])
        .args(flags.iter().filter(|_| has_certificate))
        .stdout(log.try_clone().expect("a log"))
        .stderr(log)
        .spawn();
    proxy.process = Some(process.expect("it starts"));
    (proxy, certificate)
}

#[test]
#[ignore = "long run; needs a cluster"]
fn live_queries_logins_and_the_audit_log_survive_the_leader() {
    let folder = TempDir::new().expect("a folder");
    let (mut servers, certificates) = start_cluster(folder.path(), &["ann", "bob", "eve"], &["--audit-log"]);
    let (proxy, of_proxy) = start_proxy(folder.path(), "proxy", &servers[0], true);
    let (relay, _) = start_proxy(folder.path(), "relay", &servers[0], false);
    let mut clients: Vec<Https> =
        servers.iter().zip(&certificates).map(|(server, own)| Https::new(server, &[own], None)).collect();
    clients.push(Https::new(&proxy, &[&of_proxy], None));
    clients.push(Https::new(&relay, &certificates.iter().collect::<Vec<_>>(), None));
    servers[0].run(&term("r.tableCreate('scores')"));
    servers[0].run(&term("r.db('rethinkdb').table('users').insert({id: 'ida', password: 'x'})"));

    let leader = leader(&servers);
    let (kept, ended) = (clients[leader].log_in("ida", "x"), clients[3].log_in("ida", "x"));
    clients.iter().for_each(|client| assert_eq!([client.user(&kept), client.user(&ended)], ["ida", "ida"]));
    clients[(leader + 1) % 3].until("POST /api/logout", &ended, "", "200 OK");
    // Without a session, this cluster takes everyone for `admin`.
    clients.iter().for_each(|client| assert_eq!(client.user(&ended), "admin"));

    clients.remove(leader);
    let watch = |client: &Https| {
        let mut events =
            client.send("GET /api/changes?query=r.table(%27scores%27).changes()", TEXT, "").expect("sent");
        receive_until(&mut events, "event: open");
        events
    };
    let mut feeds: Vec<Stream> = clients.iter().map(watch).collect();
    let upgrade = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==";
    let mut socket = clients[2].send("GET /api/ws", upgrade, "").expect("sent");
    receive_until(&mut socket, "101 Switching Protocols");

    servers.remove(leader).kill();
    insert(&servers[0], 4711);
    feeds.iter_mut().for_each(|events| receive_until(events, "4711"));
    // A masked ping, which the server answers with its payload.
    socket.write_all(b"\x89\x84\0\0\0\0ping").expect("sent");
    receive_until(&mut socket, "ping");
    let events = "r.db('rethinkdb').table('audit_log').filter({event: 'user'})('message')";
    for client in &clients {
        assert_eq!([client.user(&kept), client.user(&ended)], ["ida", "admin"]);
        client.until("POST /api/query", TEXT, events, "`ida`");
        client.until("GET /api/backups", TEXT, "", "\"sets\":[]");
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn health_checks_and_metrics_describe_the_server_that_is_asked() {
    let folder = TempDir::new().expect("a folder");
    let (mut servers, certificates) = start_cluster(folder.path(), &["ann", "bob"], &[]);
    let (proxy, of_proxy) = start_proxy(folder.path(), "proxy", &servers[0], true);
    let mut clients: Vec<Https> =
        servers.iter().zip(&certificates).map(|(server, own)| Https::new(server, &[own], None)).collect();
    let names = |metrics: &str| -> Vec<String> {
        metrics.lines().filter_map(|line| Some(line.strip_prefix("# TYPE ")?.to_owned())).collect()
    };
    for (number, client) in clients.iter().enumerate() {
        client.until("GET /health/ready", TEXT, "", "200 OK");
        (0..=number).for_each(|_| drop(client.until("POST /api/query", TEXT, "r.expr(7)", "\"result\":7")));
    }
    let metrics =
        [0, 1].map(|number| clients[number].until("GET /_metrics", TEXT, "", "photondb_server_round_trip"));
    assert_eq!(names(&metrics[0]), names(&metrics[1]));
    let answered = r#"photondb_queries_total{door="http",kind="value"} "#;
    assert_eq!(metrics.each_ref().map(|text| between(text, answered, '\n')), ["1", "2"]);

    clients.push(Https::new(&proxy, &[&of_proxy], None));
    clients[2].until("GET /health/ready", TEXT, "", "200 OK");
    let own = clients[2].until("GET /_metrics", TEXT, "", "process_resident_memory_bytes");
    assert!(
        own.contains("photondb_connections{door=\"http\"} 1") && !own.contains("photondb_tables"),
        "{own}"
    );
    clients[2].until("GET /_metrics", "Authorization: Basic YTpi", "", "401 Unauthorized");

    servers[0].kill();
    for client in &clients[1..] {
        client.until("GET /health/ready", TEXT, "", "503 Service Unavailable");
        client.until("GET /api/tables/t/documents/1", TEXT, "", r#""NoLeader""#);
        client.until(
            "POST /api/databases",
            "Content-Type: application/json",
            r#"{"name":"d"}"#,
            r#""NoLeader""#,
        );
        assert!(client.request("GET /health/live", TEXT, "").contains("200 OK"));
    }
}

#[test]
#[ignore = "needs a cluster"]
fn a_proxy_does_not_spare_clients_their_certificates() {
    let folder = TempDir::new().expect("a folder");
    let own = self_signed();
    let authority = folder.path().join("clients.pem");
    fs::write(&authority, own.0.pem()).expect("written");
    let mut server = Server::new(folder.path(), "ann");
    let (of_server, flags) = certify(&server);
    let mut flags: Vec<String> = flags.iter().map(|flag| flag.replace("--http-tls", "--tls")).collect();
    flags.extend([SECRET.to_owned(), format!("--tls-ca={}", authority.display())]);
    server.start(&flags.iter().map(String::as_str).collect::<Vec<_>>());
    wait_until_ready(&server, 1);
    let (proxy, of_proxy) = start_proxy(folder.path(), "proxy", &server, true);

    let known = Https::new(&proxy, &[&of_server, &of_proxy], Some(&own));
    known.until("POST /api/query", TEXT, "r.expr(7)", "\"result\":7");
    let stranger = Https::new(&proxy, &[&of_server, &of_proxy], None);
    let response = stranger.try_request("POST /api/query", TEXT, "r.expr(7)");
    assert!(response.is_err(), "{response:?}");
    let plain = super::try_request(stranger.port, "POST /api/query", TEXT, "r.expr(7)");
    assert!(plain.contains("This port speaks TLS only"), "{plain}");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn http_clients_of_a_proxy_do_not_notice_that_the_leader_stops() {
    let folder = TempDir::new().expect("a folder");
    let (mut servers, _) = start_cluster(folder.path(), &["ann", "bob", "eve"], &[]);
    servers[0].run(&term("r.tableCreate('scores')"));
    let (proxy, of_proxy) = start_proxy(folder.path(), "proxy", &servers[0], true);
    let client = Https::new(&proxy, &[&of_proxy], None);
    client.until("GET /health/ready", TEXT, "", "200 OK");
    let leader = leader(&servers);
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| servers[leader].stop());
        let mut later = 0..10;
        while !stopping.is_finished() || later.next().is_some() {
            let response = client.request("POST /api/query", TEXT, "r.table('scores').insert({})");
            assert!(response.contains(r#""inserted":1"#), "{response}");
        }
    });
}
