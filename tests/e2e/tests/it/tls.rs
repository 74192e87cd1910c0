//! TLS with the server's flags, the official drivers, the command line tools, and a renewed
//! certificate.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use photondb_test_support::{JavascriptClient, PythonClient, Script, Server, ServerOptions, server_binary};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;

const TIMEOUT: Duration = Duration::from_secs(60);
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_PAUSE: Duration = Duration::from_millis(20);

/// A folder with an authority, a certificate and the data of a server.
struct TlsFolder {
    folder: TempDir,
}

type Authority = CertifiedIssuer<'static, KeyPair>;

impl TlsFolder {
    fn new() -> Self {
        let folder = Self { folder: tempfile::tempdir().expect("a temporary folder") };
        folder.certify(&authority());
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn put(&self, name: &str, text: &str) -> String {
        let path = self.path(name);
        std::fs::write(&path, text).expect("a file can be written");
        path.display().to_string()
    }

    /// Writes a new certificate signed by an authority, its key, and the authority's own
    /// certificate.
    fn certify(&self, authority: &Authority) {
        let key = KeyPair::generate().expect("a key");
        let names = ["localhost".to_owned(), "127.0.0.1".to_owned()];
        let params = CertificateParams::new(names).expect("good names");
        let certificate = params.signed_by(&key, authority).expect("a certificate");
        self.put("cert.pem", &certificate.pem());
        self.put("key.pem", &key.serialize_pem());
        self.put("ca.pem", &authority.pem());
    }

    fn start(&self) -> Server {
        self.start_with(&[])
    }

    /// Starts a server with additional files, given as pairs of flag and file name.
    fn start_with(&self, more: &[(&str, &str)]) -> Server {
        let files = [("--tls-cert", "cert.pem"), ("--tls-key", "key.pem")];
        let arguments = self.flags(&[&files, more].concat());
        let options = ServerOptions { arguments, ..ServerOptions::default() };
        let mut server = Server::spawn(&self.path("data"), &options).expect("the server can be spawned");
        wait_for(&mut server, "Server ready");
        server
    }

    /// Returns flags with the paths of files.
    fn flags(&self, files: &[(&str, &str)]) -> Vec<String> {
        let words =
            files.iter().map(|(flag, name)| [(*flag).to_owned(), self.path(name).display().to_string()]);
        words.flatten().collect()
    }

    /// Runs a query with the command line tool; `arguments` contain the connection options.
    fn query(&self, server: &Server, arguments: &[&str]) -> Output {
        Command::new(server_binary())
            .args(["query", "--connect", &format!("localhost:{}", server.port())])
            .args(arguments)
            .arg("r.expr(20).add(22)")
            .output()
            .expect("the tool can be started")
    }

    fn query_trusting(&self, server: &Server, name: &str) -> Output {
        self.query(server, &["--tls-cert", &self.path(name).display().to_string()])
    }
}

fn authority() -> Authority {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "An authority of a test");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().expect("a key")).expect("an authority")
}

fn wait_for(server: &mut Server, words: &str) {
    let end = Instant::now() + TIMEOUT;
    while !server.output().contains(words) {
        let may_appear = server.is_running() && Instant::now() < end;
        assert!(may_appear, "no {words:?} in what the server printed:\n{}", server.output());
        std::thread::sleep(POLL_PAUSE);
    }
}

fn hang_up(server: &Server) {
    let sent = Command::new("kill").args(["-HUP", &server.process_id().to_string()]).status();
    assert!(sent.expect("`kill` can be started").success());
}

fn assert_answers(output: &Output) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!((String::from_utf8_lossy(&output.stdout).trim(), error.trim()), ("42", ""));
}

fn assert_refuses(output: &Output, words: &str) {
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains(words), "no {words:?} in: {error}");
}

#[test]
fn the_tools_connect_with_tls_and_plain_connections_get_an_error_message() {
    let folder = TlsFolder::new();
    let mut server = folder.start();
    assert_answers(&folder.query_trusting(&server, "ca.pem"));
    assert_refuses(&folder.query(&server, &[]), "speaks TLS only");
    wait_for(&mut server, "a client without TLS was refused");
    folder.put("strange.pem", &authority().pem());
    assert_refuses(&folder.query_trusting(&server, "strange.pem"), "certificate");
    folder.put("empty.pem", "");
    assert_refuses(&folder.query_trusting(&server, "empty.pem"), "no certificate");
    assert!(server.stop("TERM").expect("it stops").success());
}

#[test]
fn a_self_signed_certificate_can_be_trusted_directly() {
    let folder = TlsFolder::new();
    // A self-signed certificate as created by `openssl req -x509`, without a host name.
    let alone = authority();
    folder.put("cert.pem", &alone.pem());
    folder.put("key.pem", &alone.key().serialize_pem());
    let server = folder.start();
    assert_answers(&folder.query_trusting(&server, "cert.pem"));
    assert_refuses(&folder.query_trusting(&server, "ca.pem"), "certificate");
}

/// A folder that also has a certificate for clients, from another authority.
fn folder_with_client() -> TlsFolder {
    let folder = TlsFolder::new();
    for name in ["cert.pem", "key.pem", "ca.pem"] {
        std::fs::rename(folder.path(name), folder.path(&format!("client-{name}"))).expect("renamed");
    }
    folder.certify(&authority());
    folder
}

#[test]
fn commands_find_the_https_port_and_present_their_certificate() {
    let folder = folder_with_client();
    let arguments =
        folder.flags(&[("--tls-cert", "cert.pem"), ("--tls-key", "key.pem"), ("--tls-ca", "client-ca.pem")]);
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let mut server = Server::spawn(&folder.path("data"), &options).expect("the server can be spawned");
    wait_for(&mut server, "Server ready");
    let output = Command::new(server_binary())
        .args(["key", "create", "app", "--connect", &format!("localhost:{}", server.port())])
        .args(folder.flags(&[("--tls-cert", "ca.pem"), ("--tls-client-cert", "client-cert.pem")]))
        .args(folder.flags(&[("--tls-client-key", "client-key.pem")]))
        .output()
        .expect("the tool can be started");
    assert!(output.stdout.starts_with(b"pdb_"), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn client_certificates_are_accepted() {
    let folder = folder_with_client();
    let server = folder.start_with(&[("--tls-ca", "client-ca.pem")]);
    let own = [("--tls-client-cert", "client-cert.pem"), ("--tls-client-key", "client-key.pem")];
    let trusted = ("--tls-cert", "ca.pem");
    let query = |files: &[(&str, &str)]| {
        let flags = folder.flags(files);
        folder.query(&server, &flags.iter().map(String::as_str).collect::<Vec<_>>())
    };
    assert_answers(&query(&[own[0], own[1], trusted]));
    assert_refuses(&query(&[trusted]), "hint: this server requires a client certificate");
    // Error messages mention the missing or wrong option.
    assert_refuses(&query(&own), "--tls-cert");
    assert_refuses(&query(&[own[0], trusted]), "--tls-client-key");
    assert_refuses(&query(&[own[0], ("--tls-client-key", "key.pem"), trusted]), "key.pem");
    assert_refuses(&query(&[own[0], ("--tls-client-key", "client-cert.pem"), trusted]), "no private key");
    // A client certificate of another authority is rejected.
    let strange = [("--tls-client-cert", "cert.pem"), ("--tls-client-key", "key.pem"), trusted];
    assert_refuses(&query(&strange), "cannot connect");
}

#[test]
fn a_renewed_certificate_is_read_on_a_signal_and_a_bad_one_changes_nothing() {
    let folder = TlsFolder::new();
    let mut server = folder.start();
    std::fs::copy(folder.path("ca.pem"), folder.path("first.pem")).expect("copied");
    folder.certify(&authority());
    assert_refuses(&folder.query_trusting(&server, "ca.pem"), "certificate");
    hang_up(&server);
    wait_for(&mut server, "the certificate was reloaded");
    assert_answers(&folder.query_trusting(&server, "ca.pem"));
    assert_refuses(&folder.query_trusting(&server, "first.pem"), "certificate");
    let path = folder.put("cert.pem", "not a certificate");
    hang_up(&server);
    wait_for(&mut server, "the certificate is unchanged");
    assert!(server.output().contains(&format!("{path} contains no certificate")), "{}", server.output());
    assert_answers(&folder.query_trusting(&server, "ca.pem"));
}

#[test]
fn bad_certificate_files_are_named_at_the_start() {
    let folder = TlsFolder::new();
    let key = folder.path("key.pem").display().to_string();
    for (certificate, words) in [
        (folder.path("nowhere.pem").display().to_string(), "nowhere.pem"),
        (folder.put("empty.pem", ""), "empty.pem contains no certificate"),
        (folder.path("ca.pem").display().to_string(), "key.pem does not belong to the certificate in"),
    ] {
        let arguments = ["--tls-cert", &certificate, "--tls-key", &key].map(String::from).to_vec();
        let options = ServerOptions { arguments, ..ServerOptions::default() };
        let mut server = Server::spawn(&folder.path("data"), &options).expect("the server can be spawned");
        let status = server.wait_for_exit(TIMEOUT).expect("it gives up by itself");
        assert!(!status.success() && server.output().contains(words), "{words}:\n{}", server.output());
    }
}

#[test]
fn the_python_driver_connects_with_tls() {
    run(PythonClient::fetch().expect("the Python driver can be fetched").command(), "tls.py");
}

#[test]
#[ignore = "long run"]
fn the_javascript_driver_connects_with_tls() {
    run(JavascriptClient::fetch().expect("the JavaScript driver can be fetched").command(), "tls.js");
}

#[test]
fn rethinkdb_ts_connects_with_tls() {
    let client = JavascriptClient::fetch_packages("rethinkdb-ts-3.0.0", &["rethinkdb-ts@3.0.0"])
        .expect("rethinkdb-ts can be fetched");
    run(client.command(), "tls_typescript.js");
}

fn run(mut command: Command, script: &str) {
    let folder = TlsFolder::new();
    let server = folder.start();
    command
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts").join(script))
        .env("PHOTONDB_PORT", server.port().to_string())
        .env("TRUSTED_CERTIFICATES", folder.path("ca.pem"))
        .env("STRANGE_CERTIFICATES", folder.put("strange.pem", &authority().pem()));
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    let shown = || format!("{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert!(output.success && output.stdout.contains("7 checks passed"), "{script}:\n{}", shown());
}
