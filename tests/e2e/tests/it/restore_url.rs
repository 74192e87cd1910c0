//! Restoring backups from a web server.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::{Arc, Mutex};
use std::thread;

use photondb_test_support::server_binary;

/// The login `admin:secret`.
const LOGIN: &str = "basic ywrtaw46c2vjcmv0";

/// Serves a directory. The first response with the content of each file breaks off.
#[derive(Default)]
struct WebServer {
    directory: PathBuf,
    /// Number of bytes that were sent of each file.
    sent: BTreeMap<String, usize>,
    /// A file that must not be read.
    forbidden: Option<String>,
}

impl WebServer {
    fn respond(&mut self, mut socket: TcpStream) {
        let lines = BufReader::new(&socket).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let lines: Vec<String> = lines.map(|line| line.to_lowercase()).collect();
        let header = |name: &str| lines.iter().find_map(|line| line.strip_prefix(name));
        let Some(name) = lines.first().and_then(|line| line.split(' ').nth(1)?.strip_prefix('/')) else {
            return;
        };
        let content = || fs::read(self.directory.join(name)).expect("a file");
        let (status, body) = match header("range: bytes=").and_then(|range| range.split_once('-')) {
            _ if header("authorization: ") != Some(LOGIN) => (401, Vec::new()),
            _ if self.forbidden.as_deref() == Some(name) => (403, Vec::new()),
            _ if name.is_empty() => {
                let links = names(&self.directory).into_iter().map(|name| format!("<a href=\"{name}\">"));
                (200, links.collect::<String>().into_bytes())
            }
            Some((first, last)) => {
                (206, content()[first.parse().expect("a number")..=last.parse().expect("a number")].to_vec())
            }
            None => (200, content()),
        };
        let head =
            format!("HTTP/1.1 {status} x\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len());
        let length = match status {
            _ if lines[0].starts_with("head") => 0,
            206 if !self.sent.contains_key(name) => 1,
            _ => body.len(),
        };
        if status == 206 {
            *self.sent.entry(name.to_owned()).or_default() += length;
        }
        socket.write_all(&[head.as_bytes(), &body[..length]].concat()).ok();
    }
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).expect("a directory");
    let mut names: Vec<String> =
        entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
fn only_necessary_backups_are_downloaded() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |line: &str| -> Output {
        let mut command = Command::new(server_binary());
        command.env_clear().current_dir(&folder).args(line.split(' ')).output().expect("it runs")
    };
    let succeed = |line: &str| {
        let output = run(line);
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("text")
    };
    fs::create_dir(folder.path().join("source")).expect("a folder");
    fs::write(folder.path().join("password"), "secret\n").expect("written");
    succeed("query --data-dir=source r.tableCreate('t')");
    for _ in 0..3 {
        succeed("query --data-dir=source r.table('t').insert(r.range(100).map(n=>({n:n})))");
        succeed("backup --data-dir=source --into=backups --full");
    }
    let directory = folder.path().join("backups");
    let files = names(&directory);
    let server = Arc::new(Mutex::new(WebServer { directory, ..WebServer::default() }));
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let shared = Arc::clone(&server);
    thread::spawn(move || {
        listener.incoming().flatten().for_each(|socket| shared.lock().unwrap().respond(socket))
    });

    succeed(&format!("restore {url} --data-dir=restored --password-file=password"));
    assert_eq!(succeed("query --data-dir=restored r.table('t').count()").trim(), "300");
    let sent = server.lock().unwrap().sent.clone();
    assert!(sent[&files[0]] < 200 && sent[&files[1]] < 200 && sent[&files[2]] > 3000, "{sent:?}");

    // An older state is not restored in place of one that cannot be read now.
    server.lock().unwrap().forbidden = Some(files[2].clone());
    for (arguments, reason) in [
        (format!("{url} --password-file=password"), "403"),
        (url.clone(), "401"),
        (url.replace("http", "https"), "--tls-cert"),
        (url.replace("//", "//admin:secret@"), "--password-file"),
    ] {
        let output = run(&format!("restore {arguments} --data-dir=other"));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(reason) && !error.contains("secret"), "{error}");
    }
    assert!(!folder.path().join("other").exists());
}
