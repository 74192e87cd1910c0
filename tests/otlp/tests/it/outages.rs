//! Collectors that take no spans.

use photondb_test_support::Server;
use tokio::net::TcpSocket;

use crate::collector::{Behaviour, Collector};
use crate::{PATIENCE, eventually, exporting, start, wait_for_log};

/// Many more than the queues of these tests hold.
const QUERIES: usize = 200;
const SMALL_QUEUE: (&str, &str) = ("BSP_MAX_QUEUE_SIZE", "8");
const LOST: &str = "spans of traces were lost";

fn run_queries(server: &Server) {
    let mut connection = server.connect().expect("a connection");
    for number in 0..QUERIES {
        assert_eq!(connection.value(&number.to_string()).expect("an answer"), number);
    }
}

/// Stops a server, and returns its log.
fn stop(mut server: Server) -> String {
    server.signal("TERM").expect("signalled");
    assert!(server.wait_for_exit(PATIENCE).expect("an end").success());
    server.output()
}

#[test]
fn a_collector_that_is_down_is_reported_once() {
    // The port is taken, but refuses connections.
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let endpoint = format!("http://ann:passw0rd@{}/t0ken", socket.local_addr().expect("an address"));
    let (server, _folder) = start(exporting(&endpoint, &[SMALL_QUEUE]));

    run_queries(&server);
    wait_for_log(&server, "refused");
    run_queries(&server);

    // The second report is that at the end.
    let log = stop(server);
    assert!((1..=2).contains(&log.matches(LOST).count()), "{log}");
    assert!(!log.contains("passw0rd") && !log.contains("t0ken"), "{log}");
}

#[test]
fn a_collector_that_never_answers_holds_up_neither_queries_nor_the_end() {
    let collector = Collector::start(None);
    collector.set(Behaviour::NeverAnswers);
    let (server, _folder) =
        start(exporting(&collector.endpoint(), &[SMALL_QUEUE, ("EXPORTER_OTLP_TIMEOUT", "0")]));

    // Without a timeout, the first request never ends. So whatever waited for it would never end either.
    run_queries(&server);
    eventually(|| collector.heads().pop().ok_or_else(|| server.output()));
    run_queries(&server);

    let log = stop(server);
    assert!(log.contains("stopping without the last spans"), "{log}");
    assert_eq!(collector.heads().len(), 1);
}

#[test]
fn the_log_says_why_spans_are_lost_and_the_export_goes_on() {
    for (behaviour, reason) in [
        (Behaviour::NeverAnswers, "the collector does not answer in time"),
        (Behaviour::Refuses, "the collector answers 401 Unauthorized"),
        (Behaviour::Rejects, "the collector has rejected them"),
    ] {
        let collector = Collector::start(None);
        collector.set(behaviour);
        let timeout = if matches!(behaviour, Behaviour::NeverAnswers) { "300" } else { "0" };
        let (server, _folder) =
            start(exporting(&collector.endpoint(), &[("EXPORTER_OTLP_TIMEOUT", timeout)]));
        run_queries(&server);
        wait_for_log(&server, reason);

        collector.set(Behaviour::Accepts);
        eventually(|| {
            run_queries(&server);
            collector.spans().pop().ok_or_else(|| server.output())
        });
    }
}
