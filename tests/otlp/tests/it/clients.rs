//! Requests in each protocol.

use std::io::{Read, Write};
use std::net::TcpStream;

use photondb_test_support::{Response, Server};
use serde_json::{Value, json};

use crate::PATIENCE;

/// Every value of a document contains this.
pub const SECRET: &str = "s3cr3t";
/// The id of the client's span in each trace.
pub const CLIENT_SPAN: u64 = 0x00f0_67aa_0ba9_02b7;

/// The `traceparent` of a sampled trace.
pub fn parent(trace: u128) -> String {
    format!("00-{trace:032x}-{CLIENT_SPAN:016x}-01")
}

/// Inserts a document into `orders`.
pub fn insert(key: u128) -> Value {
    json!([56, [[15, ["orders"]], { "id": format!("{SECRET}-{key}"), "note": SECRET }]])
}

/// Creates `orders`, for ReQL and for SQL.
pub fn create_orders(server: &Server) {
    sql(server).batch_execute("CREATE TABLE orders (id text PRIMARY KEY, note text)").expect("a table");
}

pub fn reql(server: &Server, term: &Value, options: &Value) -> Response {
    let query = json!([1, term, options]).to_string();
    server.connect().expect("a connection").run(&query, PATIENCE).expect("an answer").response
}

/// Inserts a document with a driver, as a part of a trace.
pub fn insert_in_trace(server: &Server, trace: u128) {
    let response = reql(server, &insert(trace), &json!({ "traceparent": parent(trace) }));
    assert_eq!(response.rows[0]["inserted"], 1, "{response:?}");
}

pub fn sql(server: &Server) -> postgres::Client {
    let port = server.postgres_port().expect("a port");
    let address = format!("host=127.0.0.1 port={port} user=admin dbname=test");
    postgres::Client::connect(&address, postgres::NoTls).expect("a connection")
}

/// Sends a request such as `GET /path`, and returns the status.
pub fn http(server: &Server, request: &str, traceparent: &str, body: &Value) -> u16 {
    let mut stream =
        TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("a connection");
    let body = body.to_string();
    let headers = format!("Host: localhost\r\nContent-Type: application/json\r\ntraceparent: {traceparent}");
    write!(stream, "{request} HTTP/1.0\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
        .expect("sent");

    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status")
}
