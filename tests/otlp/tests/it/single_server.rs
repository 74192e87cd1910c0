//! The attributes of spans, and the variables.

use std::collections::BTreeMap;
use std::sync::Arc;

use opentelemetry_proto::tonic::trace::v1::span::SpanKind;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde_json::json;

use crate::clients::{SECRET, create_orders, http, insert, insert_in_trace, parent, reql, sql};
use crate::collector::{Collector, Received};
use crate::{exporting, start, wait_for_log};

#[track_caller]
fn assert_attributes(span: &Received, expected: &[(&str, &str)]) {
    let expected = expected.iter().chain(&[("client.address", "127.0.0.1")]);
    let expected: BTreeMap<_, _> =
        expected.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    assert_eq!(span.attributes(), expected);

    let status = span.span.status.clone().unwrap_or_default();
    assert_eq!(status.code() == StatusCode::Error, expected.contains_key("error.type"));
    assert!(span.span.start_time_unix_nano < span.span.end_time_unix_nano);
}

#[test]
fn spans_follow_the_conventions_and_have_no_values() {
    let collector = Collector::start(None);
    let (server, _folder) = start(exporting(&collector.endpoint(), &[]));
    create_orders(&server);
    let in_trace = |trace| collector.find(|span| span.trace() == trace);

    insert_in_trace(&server, 1);
    assert_eq!(in_trace(1).span.kind(), SpanKind::Server);
    assert_attributes(
        &in_trace(1),
        &[
            ("db.system.name", "photondb"),
            ("db.namespace", "test"),
            ("db.collection.name", "orders"),
            ("db.operation.name", "insert"),
            ("db.query.summary", "insert orders"),
            ("db.query.text", r#"r.table("orders").insert(?)"#),
        ],
    );

    // The messages of these errors quote values.
    assert_eq!(reql(&server, &json!([12, [SECRET]]), &json!({ "traceparent": parent(2) })).message(), SECRET);
    assert_eq!(in_trace(2).attributes()["error.type"], "ReqlUserError");
    let duplicate =
        format!("/*traceparent='{}'*/ INSERT INTO orders VALUES ('{SECRET}-1', $${SECRET}$$)", parent(3));
    assert!(format!("{:?}", sql(&server).batch_execute(&duplicate)).contains(SECRET));
    assert_attributes(
        &in_trace(3),
        &[
            ("db.system.name", "photondb"),
            ("db.namespace", "test"),
            ("db.collection.name", "orders"),
            ("db.operation.name", "INSERT"),
            ("db.query.summary", "INSERT orders"),
            ("db.query.text", "INSERT INTO orders VALUES (?, ?)"),
            ("db.response.status_code", "23505"),
            ("error.type", "23505"),
        ],
    );

    assert_eq!(http(&server, &format!("GET /api/{SECRET}?a={SECRET}"), &parent(4), &json!({})), 404);
    let of_http =
        [("http.request.method", "GET"), ("url.scheme", "http"), ("http.response.status_code", "404")];
    assert_attributes(&in_trace(4), &of_http);

    // The option of a query wins against the header, and a malformed header is ignored.
    for (trace, query) in
        [(5, insert(5)), (6, json!(format!("r.table('orders').insert({{id: '{SECRET}'}})")))]
    {
        let request = json!({ "query": query, "options": { "traceparent": parent(trace) } });
        assert_eq!(http(&server, "POST /api/query", SECRET, &request), 200);
        collector.expect_trace(trace, &["ann: insert orders"]);
    }

    let large = json!([56, [[15, ["orders"]], { "id": SECRET.repeat(2), "note": SECRET.repeat(10_000) }]]);
    assert!(!reql(&server, &large, &json!({ "traceparent": parent(7) })).is_error());
    collector.expect_trace(7, &["ann: insert"]);
    collector.assert_no_values();
}

#[test]
fn the_variables_choose_tls_headers_and_the_resource() {
    let files = tempfile::tempdir().expect("a folder");
    let put = |name: &str, text: String| {
        std::fs::write(files.path().join(name), text).expect("written");
        files.path().join(name).display().to_string()
    };
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "An authority of a test");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority =
        CertifiedIssuer::self_signed(params, KeyPair::generate().expect("a key")).expect("an authority");
    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a name");
    let certificate = params.signed_by(&key, &authority).expect("a certificate");

    // The collector demands a certificate, and both ends use the same.
    let provider = Arc::new(default_provider());
    let mut roots = RootCertStore::empty();
    roots.add(authority.der().clone()).expect("an authority");
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider)).build();
    let tls = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("versions");
    let tls = tls.with_client_cert_verifier(clients.expect("a verifier"));
    let tls = tls
        .with_single_cert(vec![certificate.der().clone()], PrivateKeyDer::Pkcs8(key.serialize_der().into()));
    let collector = Collector::start(Some(Arc::new(tls.expect("a configuration"))));

    let (server, _folder) = start(exporting(
        &format!("https://{}/base", collector.address),
        &[
            ("EXPORTER_OTLP_CERTIFICATE", &put("ca.pem", authority.pem())),
            ("EXPORTER_OTLP_CLIENT_CERTIFICATE", &put("cert.pem", certificate.pem())),
            ("EXPORTER_OTLP_CLIENT_KEY", &put("key.pem", key.serialize_pem())),
            ("EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20t0ken"),
            ("EXPORTER_OTLP_COMPRESSION", "gzip"),
            ("SERVICE_NAME", "shop-db"),
            ("RESOURCE_ATTRIBUTES", "region=a%2Cb"),
            ("TRACES_SAMPLER", "parentbased_always_off"),
            ("ATTRIBUTE_VALUE_LENGTH_LIMIT", "9"),
        ],
    ));
    create_orders(&server);
    insert_in_trace(&server, 1);

    let span = collector.find(|span| span.trace() == 1);
    assert_eq!(collector.spans().len(), 1);
    assert_eq!([&span.resource["service.name"], &span.resource["region"]], ["shop-db", "a,b"]);
    assert_eq!(span.attributes()["db.query.text"], r#"r.table(""#);
    let head = &collector.heads()[0];
    for line in
        ["POST /base/v1/traces ", "authorization: Bearer t0ken", "encoding: gzip", "application/x-protobuf"]
    {
        assert!(head.contains(line), "{head}");
    }
    assert!(!server.output().contains("t0ken"));
}

#[test]
fn a_server_that_must_not_or_cannot_export_connects_nowhere() {
    let collector = Collector::start(None);
    for (variable, warning) in [
        (("SDK_DISABLED", "true"), None),
        (("TRACES_EXPORTER", "none"), None),
        (("EXPORTER_OTLP_PROTOCOL", "grpc"), Some("is `grpc`, but this server speaks only `http/protobuf`")),
    ] {
        let (server, _folder) = start(exporting(&collector.endpoint(), &[variable]));
        assert_eq!(reql(&server, &json!(7), &json!({ "traceparent": parent(1) })).rows, [7]);
        match warning {
            Some(warning) => wait_for_log(&server, warning),
            None => assert!(!server.output().contains("traces"), "{}", server.output()),
        }

        // It would send its spans now.
        assert!(server.stop("TERM").expect("an end").success());
        assert_eq!(collector.heads(), [""; 0]);
    }
}
