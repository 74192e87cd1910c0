//! `photondb backup serve` gives only backups, and only for its password.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

/// For `admin` and `secret`.
const LOGIN: &str = "Authorization: Basic YWRtaW46c2VjcmV0\r\n";

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

#[test]
fn backups_are_served_in_ranges_to_those_with_the_password() {
    let folder = tempfile::tempdir().expect("a folder");
    fs::create_dir(folder.path().join("served")).expect("a folder");
    for (name, text) in
        [("password", "secret"), ("served/a.backup", "012345"), ("served/keys", "k"), ("b.backup", "b")]
    {
        fs::write(folder.path().join(name), text).expect("written");
    }

    let mut command = Command::new(env!("CARGO_BIN_EXE_photondb"));
    command.current_dir(folder.path()).args(["backup", "serve", "served", "--listen=127.0.0.1:0"]);
    assert!(
        String::from_utf8_lossy(&command.output().expect("it runs").stderr).contains("choose a password")
    );

    let mut server =
        Running(command.arg("--password-file=password").stdout(Stdio::piped()).spawn().expect("it starts"));
    let mut line = String::new();
    BufReader::new(server.0.stdout.as_mut().expect("a pipe")).read_line(&mut line).expect("a line");
    let (_, address) = line.trim().split_once("://").expect("an address");

    for (path, login, range, status, end) in [
        ("", LOGIN, "", 200, "\r\n<a href=\"a.backup\">a.backup</a>"),
        ("a.backup", LOGIN, "2-3", 206, "\n23"),
        ("a.backup", LOGIN, "4-18446744073709551615", 206, "\n45"),
        ("a.backup", LOGIN, "6-7", 416, ""),
        ("a.backup", LOGIN, "3-1", 416, ""),
        ("a.backup", "", "0-1", 401, ""),
        ("", "Authorization: Basic YWRtaW46\r\n", "", 401, ""),
        ("keys", LOGIN, "0-0", 404, ""),
        ("..%2Fb.backup", LOGIN, "0-0", 404, ""),
    ] {
        let mut socket = TcpStream::connect(address).expect("a connection");
        write!(socket, "GET /{path} HTTP/1.1\r\nConnection: close\r\n{login}Range: bytes={range}\r\n\r\n")
            .expect("sent");
        let mut response = String::new();
        socket.read_to_string(&mut response).expect("a response");
        assert!(
            response.starts_with(&format!("HTTP/1.1 {status}")) && response.ends_with(end),
            "{path} {range}: {response}"
        );
    }
}
