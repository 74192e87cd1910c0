//! What all transports share: hosts, origins, TLS, limits and metrics.

use std::sync::Arc;

use photondb_firebase::{TREE, TreeOptions};
use photondb_server::metrics::QueryKind;
use photondb_server::protocol::Stream;
use photondb_server::tls::TlsFiles;
use reqwest::Method;
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::support::{PATIENCE, Site, send};

/// Sends bytes, and returns all that the server sends until it closes the connection.
pub async fn exchange(mut stream: impl Stream, requests: &str) -> String {
    stream.write_all(requests.as_bytes()).await.expect("sent");
    let mut responses = Vec::new();
    // The end may be a reset.
    drop(timeout(PATIENCE, stream.read_to_end(&mut responses)).await.expect("in time"));
    String::from_utf8(responses).expect("UTF-8")
}

#[tokio::test]
async fn urls_may_contain_quotation_marks() {
    let site = Site::emulator().await;
    let requests = [
        "PUT /a.json HTTP/1.1\r\nHost: localhost\r\nUpgrade: h2c\r\nContent-Length: 6\r\n\r\n\"<x>\"\n",
        "PUT /b.json HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n\"y\r\n1\r\n\"\r\n0\r\n\r\n",
        "GET /.json?orderBy=\"$key\"&startAt=\"<\" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
    ];
    let responses = exchange(site.socket().await, &requests.concat()).await;
    assert!(responses.ends_with(r#"{"a":"<x>","b":"y"}"#), "{responses}");
}

#[tokio::test]
async fn the_first_label_of_a_host_names_an_existing_namespace() {
    let site = Site::start().await;
    for namespace in ["default", "chat"] {
        site.set_rules(namespace, json!({".read": true, ".write": true})).await;
        site.put(&format!("/.json?ns={namespace}"), json!(namespace)).await.ok();
    }
    for (host, query, expected) in [
        ("Chat.db.example.com:9000", "", json!("chat")),
        ("chat.example.com", "ns=chat", json!("chat")),
        ("chat.example.com", "ns=default", json!("default")),
        ("chat.example", "", json!("default")),
        ("db.example.com", "", json!("default")),
        ("db.example.com", "ns=db", json!("default")),
        ("db.example.com", "ns=chat", json!("chat")),
        ("db.example.com", "ns=other", Value::Null),
        ("_x.example.com", "", json!("default")),
        ("127.0.0.1:9000", "ns=127", json!("default")),
        ("localhost", "ns=", json!("default")),
    ] {
        let reply = send(site.request(Method::GET, &format!("/.json?{query}")).header("host", host)).await;
        assert_eq!(if reply.status == 404 { Value::Null } else { reply.ok() }, expected, "{host} {query}");
    }
    let create = site.request(Method::PUT, "/.settings/rules.json?ns=db").header("host", "db.example.com");
    send(create.bearer_auth(site.administrator()).body(r#"{"rules": {}}"#)).await.ok();
    site.get("/.json?ns=db").await.error(401);
    assert_eq!(site.get("/.json").await.ok(), "default");
}

#[tokio::test]
async fn pages_of_all_origins_may_use_the_port() {
    let site = Site::start().await;
    let request = |method| site.request(method, "/a.json").header("origin", "https://app.example");
    let preflight = send(request(Method::OPTIONS).header("access-control-request-headers", "if-match")).await;
    assert_eq!((preflight.status, preflight.header("access-control-allow-headers")), (204, Some("if-match")));
    assert!(
        preflight.header("access-control-allow-methods").is_some_and(|methods| methods.contains("PATCH"))
    );
    for reply in [preflight, send(request(Method::GET)).await] {
        assert_eq!(reply.header("access-control-allow-origin"), Some("*"));
        assert!(reply.header("access-control-expose-headers").is_some_and(|names| names.contains("ETag")));
        assert_eq!(
            (reply.header("access-control-allow-credentials"), reply.header("set-cookie")),
            (None, None)
        );
    }
}

#[tokio::test]
async fn the_emulator_accepts_only_local_and_listed_pages() {
    let (host_names, cors_origins) = (vec!["db.internal".to_owned()], vec!["https://app.example".to_owned()]);
    let site =
        Site::start_with(TreeOptions { is_emulator: true, host_names, cors_origins }, None, |_| {}).await;
    for (name, value, is_allowed) in [
        ("host", "localhost:9000", true),
        ("host", "10.0.2.2:9000", true),
        ("host", "db.internal", true),
        ("host", "other.example", false),
        ("host", "localhost.other.example", false),
        ("origin", "http://localhost:5173", true),
        ("origin", "http://[::1]:5173", true),
        ("origin", "https://app.example", true),
        ("origin", "https://other.example", false),
        ("origin", "http://192.0.2.1", false),
        ("origin", "null", false),
        ("referer", "http://127.0.0.1:5173/page?a=\"", true),
        ("referer", "https://other.example/http://localhost/", false),
        ("sec-fetch-site", "none", true),
        ("sec-fetch-site", "cross-site", false),
    ] {
        for (method, path) in [
            (Method::PUT, "/a.json"),
            (Method::OPTIONS, "/a.json"),
            (Method::GET, "/.lp"),
            (Method::GET, "/.ws"),
        ] {
            let reply =
                send(site.request(method.clone(), path).header(name, value).body(json!(value).to_string()))
                    .await;
            assert_eq!(reply.status != 403, is_allowed, "{method} {path} {name}: {value}");
        }
        assert_eq!(site.get("/a.json").await.ok() == value, is_allowed);
    }
    let response =
        exchange(site.socket().await, "GET /.json HTTP/1.1\r\nHost: localhost\r\nHost: b\r\n\r\n").await;
    assert!(response.starts_with("HTTP/1.1 400"), "{response}");
}

#[tokio::test]
async fn a_certificate_makes_tls_necessary() {
    let folder = tempfile::tempdir().expect("a folder");
    let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("a certificate");
    let (certificate, key) = (folder.path().join("cert.pem"), folder.path().join("key.pem"));
    std::fs::write(&certificate, issued.cert.pem()).expect("written");
    std::fs::write(&key, issued.signing_key.serialize_pem()).expect("written");
    let options = TreeOptions { is_emulator: true, ..TreeOptions::default() };
    let site =
        Site::start_with(options, Some(TlsFiles { certificate, key, client_authorities: None }), |_| {})
            .await;
    assert!(site.get("/.json").await.error(400).contains("TLS only"));

    let mut roots = RootCertStore::empty();
    roots.add(issued.cert.der().clone()).expect("a root");
    let mut config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    let name = "localhost".try_into().expect("a name");
    let stream = TlsConnector::from(Arc::new(config)).connect(name, site.socket().await).await.expect("TLS");
    assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"http/1.1"[..]));
    let request = "GET /.json?orderBy=\"$key\" HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    assert!(exchange(stream, request).await.ends_with("\r\n\r\nnull"));
}

#[tokio::test]
async fn the_networks_of_http_apply() {
    let site = Site::start_with(TreeOptions::default(), None, |process| {
        process.access.write().http_networks = vec!["192.0.2.0/24".parse().expect("a network")];
    })
    .await;
    site.get("/.json").await.error(403);
}

#[tokio::test]
async fn clients_of_a_reverse_proxy_are_refused_while_admin_has_no_password() {
    let site = Site::emulator().await;
    send(site.request(Method::GET, "/.json").header("x-forwarded-for", "127.0.0.1")).await.error(403);
}

#[tokio::test]
async fn visitors_behind_a_trusted_proxy_have_their_own_limits() {
    for is_trusted in [true, false] {
        let site = Site::start_with(TreeOptions::default(), None, |process| {
            let proxies = is_trusted.then(|| "127.0.0.0/8".parse().expect("a network"));
            *process.trusted_proxies.write() = proxies.into_iter().collect();
            process.restricted_limits.write().feeds_max = 1;
            process.access.write().allows_remote_admin_without_password = true;
        })
        .await;
        site.set_rules("default", json!({".read": true})).await;
        let (mut statuses, mut open) = (Vec::new(), Vec::new());
        for address in ["192.0.2.1", "198.51.100.1", "192.0.2.1"] {
            let request = site.request(Method::GET, "/.watch").header("x-forwarded-for", address);
            let response = request.send().await.expect("a response");
            statuses.push(response.status().is_success());
            open.push(response);
        }
        assert_eq!(statuses, [true, is_trusted, false]);
    }
}

#[tokio::test]
async fn requests_and_connections_are_counted() {
    let site = Site::emulator().await;
    site.put("/a.json", json!(1)).await.ok();
    site.get("/a$.json").await.error(400);
    let mut stream = site.stream("/a.json").await;
    stream.next().await;
    let metrics = site.context.process.metrics.protocol(TREE);
    let count = |kind| metrics.latencies(kind).classes().iter().sum::<u64>();
    assert_eq!([QueryKind::Value, QueryKind::Error, QueryKind::Feed].map(count), [1, 1, 1]);
    assert_eq!((metrics.feeds.now(), metrics.queries.now(), metrics.rows.get()), (1, 0, 1));
    assert_eq!(site.value("r.db('rethinkdb').table('connections')('protocol').contains('tree')").await, true);
    drop(stream);
    let closed = async {
        while metrics.feeds.now() > 0 {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, closed).await.expect("the stream ends with its connection");
}
