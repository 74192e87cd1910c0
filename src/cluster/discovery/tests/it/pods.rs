//! Reads the pods of services and StatefulSets from a simulated Kubernetes API.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::thread;

use kube::{Client, Config};
use photondb_discovery::{keeps_in, pods_in, wanted_in};

const SLICES: &str = r#"{"kind": "EndpointSliceList", "apiVersion": "discovery.k8s.io/v1", "metadata": {}, "items": [
    {"metadata": {"name": "a"}, "addressType": "IPv4", "ports": [], "endpoints": [
        {"addresses": ["10.1.0.5"], "conditions": {"ready": true}},
        {"addresses": ["10.1.0.6"], "conditions": {"ready": false}}]},
    {"metadata": {"name": "b"}, "addressType": "IPv6", "ports": [], "endpoints": [{"addresses": ["fd00::7"]}]}]}"#;

/// Answers each request with the next response. Returns the address and the requested paths.
fn serve(responses: Vec<(u16, &'static str)>) -> (String, thread::JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    let answer = move || {
        let mut paths = Vec::new();
        for (status, body) in responses {
            let (mut socket, _) = listener.accept().expect("a client");
            let mut lines = BufReader::new(socket.try_clone().expect("a socket")).lines();
            let request = lines.next().expect("a request").expect("a line");
            paths.push(request.split(' ').nth(1).expect("a path").to_owned());
            lines.find(|line| line.as_ref().is_ok_and(String::is_empty));
            let head = format!(
                "HTTP/1.1 {status} X\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: {}",
                body.len()
            );
            write!(socket, "{head}\r\n\r\n{body}").expect("answered");
        }
        paths
    };
    (address, thread::spawn(answer))
}

#[tokio::test]
async fn pods_are_found_by_their_service() {
    let forbidden = r#"{"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": "endpointslices is forbidden", "reason": "Forbidden", "code": 403}"#;
    let (address, requests) = serve(vec![(200, SLICES), (200, SLICES), (403, forbidden)]);
    let mut config = Config::new(address.parse().expect("an address"));
    config.default_namespace = "shop".to_owned();
    let find = async |service: &str| {
        pods_in(Client::try_from(config.clone()).expect("a client"), service, 29015).await
    };
    let found = find("db").await.expect("pods");
    assert_eq!(found, ["10.1.0.5:29015", "10.1.0.6:29015", "[fd00::7]:29015"]);
    assert_eq!(find("db:7").await.expect("pods")[0], "10.1.0.5:7");
    let error = find("db").await.expect_err("forbidden").to_string();
    assert!(error.contains("endpointslices is forbidden") && error.contains("service account"), "{error}");
    let paths = requests.join().expect("no panic");
    assert!(paths[0].starts_with("/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?"), "{paths:?}");
    assert!(paths[0].contains("kubernetes.io%2Fservice-name%3Ddb"), "{paths:?}");
}

#[tokio::test]
async fn stateful_sets_know_their_pods() {
    let missing = r#"{"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "message": "not found", "reason": "NotFound", "code": 404}"#;
    let set = |metadata: &str, spec: &str| {
        let selector = r#""selector": {}, "serviceName": "db", "template": {}"#;
        let text = format!(
            r#"{{"kind": "StatefulSet", "apiVersion": "apps/v1", "metadata": {{{metadata}}}, "spec": {{{selector}, {spec}}}}}"#
        );
        &*Box::leak(text.into_boxed_str())
    };
    for (status, response, wanted) in [(200, set("", r#""replicas": 3"#), Some(3)), (404, missing, None)] {
        let (address, requests) = serve(vec![(status, response)]);
        let client = Client::try_from(Config::new(address.parse().expect("an address"))).expect("a client");
        assert_eq!(wanted_in(client, "db").await.expect("an answer"), wanted);
        requests.join().expect("no panic");
    }
    let deleted = r#""deletionTimestamp": "2026-01-01T00:00:00Z""#;
    for (status, response, pod, kept) in [
        (200, set("", r#""replicas": 3"#), "db-2", true),
        (200, set("", r#""replicas": 3"#), "db-3", false),
        (200, set("", r#""replicas": 3, "ordinals": {"start": 5}"#), "db-7", true),
        // Stopped, not made smaller.
        (200, set("", r#""replicas": 0"#), "db-2", true),
        (200, set(deleted, r#""replicas": 1"#), "db-2", true),
        (404, missing, "db-2", true),
    ] {
        let (address, requests) = serve(vec![(status, response)]);
        let mut config = Config::new(address.parse().expect("an address"));
        config.default_namespace = "shop".to_owned();
        let client = Client::try_from(config).expect("a client");
        assert_eq!(keeps_in(client, "db", pod).await.expect("an answer"), kept, "{response} {pod}");
        assert_eq!(requests.join().expect("no panic"), ["/apis/apps/v1/namespaces/shop/statefulsets/db"]);
    }
}
