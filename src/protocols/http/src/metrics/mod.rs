//! `/_metrics`: the server's metrics in the text format of Prometheus.

mod cluster;
mod families;
mod groups;
mod process;
mod reader;
mod storage;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use photondb_catalog::Principal;
use photondb_server::Context;
use photondb_server::access::Access;
use photondb_server::metrics::{LATENCY_BOUNDS_US, QueryKind};
use prometheus::TEXT_FORMAT;

use crate::caller::Caller;
use crate::endpoint::{HttpEndpoint, Shared};
use crate::error::HttpError;
use families::Families;
use reader::Reader;

/// Returns the metrics of this server, and of the tables that the caller may read.
pub(crate) async fn metrics(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
) -> Result<Response, HttpError> {
    respond(shared, Some(caller.principal())).await
}

/// Returns the metrics to a request that has been authenticated. A proxy knows no principal, and has no tables.
pub(crate) async fn respond(
    shared: Arc<Shared>,
    principal: Option<Principal>,
) -> Result<Response, HttpError> {
    let workers = shared.context.workers.clone();
    // Runs on a worker because the numbers of tables are read from their trees.
    let text = workers.run(move || collect(&shared, principal.as_ref())).await??;
    Ok(([(CONTENT_TYPE, TEXT_FORMAT)], text).into_response())
}

fn mail(context: &Context, families: &mut Families) {
    let Some(status) = context.process.mailer.get().map(|mailer| mailer.status()) else { return };
    let outcomes = [("sent", status.sent), ("refused", status.refused), ("failed", status.failed_attempts)];
    for (outcome, count) in outcomes {
        let help = "Attempts to send the mails of accounts. After a failed one, the mail stays in the queue.";
        families.counter("photondb_mail_attempts_total", help, &[("outcome", outcome)], count as f64);
    }
}

fn timers(context: &Context, families: &mut Families) {
    let timers = &context.process.timers;
    for (outcome, count) in [("committed", &timers.runs), ("failed", &timers.failures)] {
        let help = "Calls of stored functions by timers and schedules. A failed one is tried again.";
        families.counter("photondb_timer_calls_total", help, &[("outcome", outcome)], count.get() as f64);
    }
    for (outcome, count) in [("delivered", &timers.deliveries), ("failed", &timers.failed_deliveries)] {
        let help = "Attempts to deliver the rows of tables. After a failed one, the row stays.";
        families.counter(
            "photondb_delivery_attempts_total",
            help,
            &[("outcome", outcome)],
            count.get() as f64,
        );
    }
    let help = "Timers and requests that wait for another attempt at this server.";
    families.gauge("photondb_timers_failing", help, &[], timers.failing() as f64);
}

fn collect(shared: &Shared, principal: Option<&Principal>) -> Result<String, HttpError> {
    let context = &shared.context;
    let mut families = Families::default();
    protocols(context, &mut families);
    refusals(&context.access, &mut families);
    live(&shared.endpoint, context, &mut families);
    transactions(context, &mut families);
    certificates(context, &mut families);
    families.counter(
        "photondb_webhook_failures_total",
        "Posts of alerts that have failed, or that the webhook has refused.",
        &[],
        context.process.metrics.webhook_failures.get() as f64,
    );
    mail(context, &mut families);
    timers(context, &mut families);
    process::collect(context, &mut families);
    if let (Some(database), Some(principal)) = (context.backend.database(), principal) {
        let reader = Reader::new(database.catalog.state(), principal);
        storage::engine(&context.process.storage_statistics(database.engine.as_ref()), &mut families);
        storage::column_cache(&database, &mut families);
        storage::encryption(&database, &mut families);
        storage::log(&database, &mut families);
        storage::tables(&database, &reader, &mut families);
        storage::backups(&database, &mut families);
        storage::issues(&database, &mut families);
        storage::issue_types(&database, &mut families);
        storage::stuck_work(&database, &mut families);
        cluster::collect(&database, &mut families);
        groups::collect(&database, &reader, &mut families);
    }
    families.encode().map_err(|error| {
        HttpError::new(
            axum::http::StatusCode::INTERNAL_SERVER_ERROR,
            "Internal",
            format!("The metrics cannot be written: {error}."),
        )
    })
}

/// Adds the metrics of each protocol.
fn protocols(context: &Context, families: &mut Families) {
    for (protocol, counts) in context.process.metrics.protocols() {
        for kind in QueryKind::ALL {
            let latencies = counts.latencies(kind);
            let labels = [("door", protocol), ("kind", kind.name())];
            let classes = latencies.classes();
            families.counter(
                "photondb_queries_total",
                "Completed queries by protocol (`door`) and kind of result.",
                &labels,
                classes.iter().sum::<u64>() as f64,
            );
            families.histogram(
                "photondb_query_duration_seconds",
                "Time from the arrival of a query to its first response.",
                &labels,
                &LATENCY_BOUNDS_US.map(|bound| bound as f64 / 1e6),
                &classes,
                latencies.total_seconds(),
            );
        }
        let labels = [("door", protocol)];
        let rows = counts.rows.get() as f64;
        families.counter("photondb_rows_sent_total", "Rows sent to clients.", &labels, rows);
        families.gauge(
            "photondb_queries_open",
            "Running queries and open cursors, without changefeeds.",
            &labels,
            counts.queries.now() as f64,
        );
        families.gauge("photondb_feeds_open", "Open changefeeds.", &labels, counts.feeds.now() as f64);
        families.histogram(
            "photondb_feed_delay_seconds",
            "Time from the arrival of a change at a changefeed until its connection takes the rows.",
            &labels,
            &LATENCY_BOUNDS_US.map(|bound| bound as f64 / 1e6),
            &counts.deliveries.classes(),
            counts.deliveries.total_seconds(),
        );
        let (now, total) = (counts.connections.now(), counts.connections.total());
        families.gauge("photondb_connections", "Open connections.", &labels, now as f64);
        // OpenMetrics treats a counter and a gauge whose names differ only by `_total` as one
        // metric. Both names are already used by monitoring, so this one is not declared as a
        // counter.
        families.untyped(
            "photondb_connections_total",
            "Connections opened since the start.",
            &labels,
            total as f64,
        );
    }
}

/// Adds when each certificate expires.
fn certificates(context: &Context, families: &mut Families) {
    for (protocol, expiry) in context.process.certificates.read().iter() {
        let Some(seconds) = expiry() else { continue };
        families.gauge(
            "photondb_certificate_expiry_timestamp_seconds",
            "When the certificate of a protocol (`door`) expires, in seconds since 1970.",
            &[("door", protocol)],
            seconds as f64,
        );
    }
}

/// Adds the metrics of transactions.
fn transactions(context: &Context, families: &mut Families) {
    let metrics = &context.process.transaction_metrics;
    for (name, help, count) in [
        ("photondb_transaction_commits_total", "Committed transactions.", &metrics.commits),
        (
            "photondb_transaction_conflicts_total",
            "Conflicts that were reported to clients.",
            &metrics.conflicts,
        ),
        (
            "photondb_transaction_retries_total",
            "Conflicts after which the server tried again.",
            &metrics.retries,
        ),
    ] {
        families.counter(name, help, &[], count.load(Ordering::Relaxed) as f64);
    }
    let open = metrics.open.load(Ordering::Relaxed) as f64;
    families.gauge("photondb_transactions_open", "Open transactions of several queries.", &[], open);
}

/// Adds the numbers of connections and queries that the access limits have refused.
fn refusals(access: &Access, families: &mut Families) {
    for (what, count) in [("connection", &access.refused_connections), ("query", &access.refused_queries)] {
        families.counter(
            "photondb_refused_total",
            "Connections and queries that were refused because of the limits for addresses and users.",
            &[("what", what)],
            count.get() as f64,
        );
    }
}

/// Adds the metrics of requests, sessions, cursors and feeds.
fn live(endpoint: &HttpEndpoint, context: &Context, families: &mut Families) {
    for (class, count) in endpoint.answers.all() {
        families.counter(
            "photondb_http_requests_total",
            "Completed requests by class of status.",
            &[("status", &class)],
            count as f64,
        );
    }
    let feeds = context.backend.feed_usage();
    families.counter(
        "photondb_feed_dropped_changes_total",
        "Changes that readers of changefeeds have lost because they were too far behind.",
        &[],
        feeds.dropped_changes as f64,
    );
    let mut gauge = |name, help, value: usize| families.gauge(name, help, &[], value as f64);
    gauge("photondb_http_cursors", "Open cursors of HTTP clients.", endpoint.cursors.len());
    gauge("photondb_http_sessions", "Users who are logged in with a cookie.", endpoint.sessions.len());
    gauge(
        "photondb_http_feeds_lost",
        "Changefeeds kept for clients that lost their connection.",
        endpoint.live.lost(),
    );
    gauge(
        "photondb_feed_resume_bytes",
        "Memory of the sent rows that are kept for resuming changefeeds, in bytes.",
        endpoint.live.sent_bytes(),
    );
    gauge(
        "photondb_feed_queue_bytes",
        "Memory of the changes that are queued for slow readers, in bytes.",
        feeds.memory_bytes,
    );
    gauge(
        "photondb_feed_spill_bytes",
        "Size of the temporary files with changes for slow readers.",
        feeds.disk_bytes as usize,
    );
    let jobs = context.process.jobs.list().len();
    gauge("photondb_queries_running", "Queries running on worker threads.", jobs);
    gauge("photondb_workers_idle", "Idle worker threads.", context.workers.idle());
    gauge("photondb_query_memory_bytes", "Memory of running queries.", context.process.memory.used_bytes());
}
