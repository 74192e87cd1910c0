//! What is sent to an object store, and what is sent again. The service is a mock on this machine.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use photondb_backup::BackupStore;
use photondb_cold::{BackupBucket, ParquetStores};
use photondb_table::cold::{ColdStore, ColdStores, StorageKind};
use serde_json::{Value, json};

use crate::definitions::definition;

#[derive(Clone, Copy)]
enum Reply {
    Status(u16, &'static str),
    Truncated,
    Disconnect,
    Silence,
}

const OK: Reply = Reply::Status(200, "content");
const NEEDS_CHECKSUM: Reply = Reply::Status(
    400,
    "<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required</Message></Error>",
);

/// Gives each request the next reply. Returns the URL, and a thread that returns their heads.
fn serve(replies: Vec<Reply>) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let service = thread::spawn(move || {
        let mut requests = Vec::new();
        let mut stalled = Vec::new();
        for reply in replies {
            let (mut socket, _) = listener.accept().unwrap();
            let mut reader = BufReader::new(&socket);
            let lines = reader.by_ref().lines().map(Result::unwrap);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            io::copy(&mut reader.take(length.unwrap_or(0)), &mut io::sink()).unwrap();
            requests.push(head.join("\n"));

            match reply {
                Reply::Status(status, body) => socket.write_all(&response(status, body.len(), body)).unwrap(),
                Reply::Truncated => socket.write_all(&response(200, 7, "con")).unwrap(),
                Reply::Disconnect => {}
                Reply::Silence => stalled.push(socket),
            }
        }
        requests
    });
    (url, service)
}

fn response(status: u16, length: usize, body: &str) -> Vec<u8> {
    let headers = "Connection: close\r\nETag: \"a\"\r\nLast-Modified: Thu, 01 Jan 2026 00:00:00 GMT";
    format!("HTTP/1.1 {status} Status\r\n{headers}\r\nContent-Length: {length}\r\n\r\n{body}").into()
}

fn open(kind: StorageKind, keys: &Value) -> Arc<dyn ColdStore> {
    ParquetStores::default().open(&definition(kind, "files/cold", &keys.to_string()), None).unwrap()
}

fn s3(url: &str) -> Arc<dyn ColdStore> {
    open(
        StorageKind::S3,
        &json!({"key": "a", "secret": "b", "endpoint": url, "sse_kms_key_id": "alias/cold"}),
    )
}

#[test]
fn temporary_errors_are_retried() {
    let (url, service) = serve(vec![
        Reply::Status(503, "<Error><Code>SlowDown</Code></Error>"),
        Reply::Status(400, "<Error><Code>RequestTimeout</Code></Error>"),
        Reply::Status(429, ""),
        Reply::Disconnect,
        Reply::Truncated,
        OK,
    ]);
    assert_eq!(s3(&url).read_probe("a").unwrap(), "content");
    assert_eq!(service.join().unwrap().len(), 6);
}

#[test]
fn a_request_without_an_answer_is_sent_again() {
    let (url, service) = serve(vec![Reply::Silence, OK]);
    s3(&url).delete("a").unwrap();
    assert!(service.join().unwrap()[1].starts_with("DELETE /files/cold/a "));
}

#[test]
fn a_refusal_is_final() {
    let (url, _) = serve(vec![Reply::Status(400, "<Error><Code>ExpiredToken</Code></Error>"), OK]);
    let store = s3(&url);
    assert!(store.write_probe("a", b"").unwrap_err().0.ends_with("400 Bad Request (ExpiredToken)."));
    store.write_probe("a", b"").unwrap();
}

#[test]
fn a_write_names_the_key_of_kms() {
    let (url, service) = serve(vec![OK]);
    s3(&url).write_probe("a", b"").unwrap();
    let request = service.join().unwrap().concat();
    assert!(request.contains("x-amz-server-side-encryption: aws:kms"), "{request}");
    assert!(request.contains("x-amz-server-side-encryption-aws-kms-key-id: alias/cold"), "{request}");
}

#[test]
fn a_signature_of_azure_needs_no_account() {
    let (url, service) = serve(vec![Reply::Status(500, ""), OK]);
    let text = format!("BlobEndpoint={url}/shop/;BlobSecondaryEndpoint={url}/b;SharedAccessSignature=sig=c");
    open(StorageKind::Azure, &json!({"connection_string": text})).write_probe("a", b"").unwrap();
    let requests = service.join().unwrap();
    assert!(requests[1].starts_with("PUT /shop/files/cold/a?sig=c "), "{requests:?}");
}

#[test]
fn checksums_are_sent_once_the_service_demands_them() {
    let (url, service) = serve(vec![NEEDS_CHECKSUM, OK, OK]);
    let store = s3(&url);
    store.write_probe("a", b"").unwrap();
    store.write_probe("b", b"").unwrap();
    let requests = service.join().unwrap();
    assert!(requests.iter().map(|head| head.contains("x-amz-checksum-sha256: ")).eq([false, true, true]));
}

#[test]
fn an_upload_in_parts_gets_checksums_and_survives_an_error_inside_a_success() {
    let begun = Reply::Status(
        200,
        "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>",
    );
    let failed = Reply::Status(200, "<Error><Code>InternalError</Code></Error>");
    let complete =
        Reply::Status(200, "<CompleteMultipartUploadResult><ETag>a</ETag></CompleteMultipartUploadResult>");
    let (url, service) = serve(vec![begun, NEEDS_CHECKSUM, OK, begun, OK, OK, failed, complete]);
    let keys = json!({"key": "a", "secret": "b", "endpoint": url});
    let bucket = BackupBucket::new("s3://files/shop", &keys.to_string()).unwrap();

    let mut upload = bucket.create("base").unwrap();
    upload.write(&vec![0; 17 << 20]).unwrap();
    upload.finish().unwrap();

    let requests = service.join().unwrap();
    let methods: Vec<_> = requests.iter().filter_map(|head| head.split(' ').next()).collect();
    assert_eq!(methods, ["POST", "PUT", "DELETE", "POST", "PUT", "PUT", "POST", "POST"]);
    assert!(requests[3..6].iter().all(|head| head.contains("x-amz-checksum-")), "{requests:?}");
}
