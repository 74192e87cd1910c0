//! `photondb admin test-alert` and `test-mail`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Command;
use std::thread;

use photondb_test_support::server_binary;
use serde_json::{Value, json};

/// Answers one request, and returns its body.
fn receive(listener: &TcpListener, status: u16) -> Value {
    let (mut socket, _) = listener.accept().expect("a connection");
    let mut reader = BufReader::new(&socket);
    let lines = reader.by_ref().lines().map(|line| line.expect("a line").to_lowercase());
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let body = serde_json::from_reader(reader.take(length.expect("a length"))).expect("JSON");
    write!(socket, "HTTP/1.1 {status} Status\r\nContent-Length: 0\r\n\r\n").expect("answers");
    body
}

#[test]
fn a_test_alert_only_succeeds_if_it_is_accepted() {
    for (status, code) in [(200, 0), (400, 1)] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
        let url = format!("http://{}/secret", listener.local_addr().expect("an address"));
        let receiver = thread::spawn(move || receive(&listener, status));

        let arguments = ["admin", "test-alert", "--alert-webhook", &url];
        let output = Command::new(server_binary()).env_clear().args(arguments).output().expect("runs");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(!format!("{output:?}").contains("secret"));
        assert_eq!(receiver.join().expect("no panic")["event"], "test");
    }
}

#[test]
fn each_receiver_gets_its_format() {
    for (format, pointer, expected) in [
        ("discord", "/allowed_mentions/parse", json!([])),
        ("pagerduty", "/routing_key", json!("secret")),
        ("alertmanager", "/0/labels/alertname", json!("PhotonDBIssue")),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
        let url = format!("http://{}/?routing_key=secret", listener.local_addr().expect("an address"));
        let receiver = thread::spawn(move || receive(&listener, 202));

        let arguments = ["admin", "test-alert", "--alert-webhook", &url, "--alert-format", format];
        let output = Command::new(server_binary()).env_clear().args(arguments).output().expect("runs");
        assert!(output.status.success(), "{output:?}");
        assert_eq!(receiver.join().expect("no panic").pointer(pointer), Some(&expected));
    }
}

/// Takes one mail, answers it with a code, and returns its text.
fn receive_mail(listener: &TcpListener, code: u16) -> String {
    let (socket, _) = listener.accept().expect("a connection");
    let reply = |code: u16| write!(&socket, "{code} Reply\r\n").expect("answers");
    let mut lines = BufReader::new(&socket).lines().map_while(Result::ok);
    reply(220);
    while lines.next().expect("a command") != "DATA" {
        reply(250);
    }
    reply(354);
    let text = lines.take_while(|line| line != ".").collect();
    reply(code);
    text
}

#[test]
fn a_test_mail_only_succeeds_if_it_is_accepted() {
    for (reply, code) in [(250, 0), (554, 1)] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("binds");
        let url = format!("--smtp-url=smtp://{}", listener.local_addr().expect("an address"));
        let receiver = thread::spawn(move || receive_mail(&listener, reply));

        let arguments = ["admin", "test-mail", "ann@example.com", &url, "--mail-from=shop@example.com"];
        let output = Command::new(server_binary()).env_clear().args(arguments).output().expect("runs");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(receiver.join().expect("no panic").contains("To: ann@example.com"));
    }
}
