//! An operator can see and end the queries that block a server.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use photondb_test_support::Server;
use serde_json::json;

use crate::credentials::with_http;
use crate::reql::{PATIENCE, ask, connect, eventually, term_of};

const JOBS: &str = "r.db('rethinkdb').table('jobs')";
/// More than the server has workers.
const WRITERS: usize = 300;

fn http(server: &Server, request: &str, body: &str) -> String {
    let mut stream =
        TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("it connects");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let login = BASE64_STANDARD.encode("admin:");
    let headers =
        format!("Host: localhost\r\nAuthorization: Basic {login}\r\nContent-Type: application/json");
    write!(stream, "{request} HTTP/1.0\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
        .expect("sent");

    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

#[test]
fn health_and_jobs_answer_while_all_workers_wait_for_a_row() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start_with(folder.path(), &with_http()).expect("it starts");
    let writer = &mut connect(&server);
    ask(writer, "r.tableCreate('t')");
    ask(writer, "r.table('t').insert({id: 1, n: 0, steps: 1e15})");
    let start = |text| format!("[1,{}]", term_of(text));

    // This update keeps the latch of the row. It has begun when another one gets no answer.
    let endless = "r.table('t').get(1).update(row => ({endless: r.range(row('steps')).sum()}))";
    let endless = writer.send(&start(endless)).expect("sent");
    eventually(|| {
        let probe = writer.send(&start("r.table('t').get(1).update({})")).expect("sent");
        writer
            .receive(probe, Duration::from_millis(500))
            .map_or(Ok(()), |_| Err("the row is free".to_owned()))
    });
    let increment = start("r.table('t').get(1).update(row => ({n: row('n').add(1)}))");
    let tokens: Vec<u64> = (0..WRITERS).map(|_| writer.send(&increment).expect("sent")).collect();

    let operator = &mut connect(&server);
    let in_batches = format!(r#"[1,{},{{"max_batch_rows":50}}]"#, term_of(JOBS));
    eventually(|| {
        let count = ask(operator, &format!("{JOBS}.count()"));
        if count.as_u64() > Some(WRITERS as u64) { Ok(()) } else { Err(format!("{count} jobs")) }
    });
    operator.run(&in_batches, PATIENCE).expect("all batches");
    assert!(http(&server, "GET /health/live", "").ends_with("live\n"));

    let delete = format!("{JOBS}.filter(job => job('info')('query').match('endles[s]')).delete()");
    let response = http(&server, "POST /api/query", &json!({ "query": delete }).to_string());
    assert!(response.contains(r#""deleted":1,"#), "{response}");
    writer.receive(endless, PATIENCE).expect("it ends");
    for token in tokens {
        assert!(!writer.receive(token, PATIENCE).expect("an answer").is_error());
    }
    assert_eq!(ask(operator, "r.table('t').get(1)('n')"), WRITERS);
}
