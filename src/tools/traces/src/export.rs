//! The tracer of the process, and the thread that sends its spans.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::trace::SpanExporter as _;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_span::{SpanContext, SpanRecord, Tracer};

use crate::client::{CollectorClient, Problem};
use crate::description::span_data;
use crate::error::TracesError;
use crate::losses::{Losses, Report};
use crate::queue::{Batch, Queue};
use crate::resource::{Instance, resource};
use crate::sampling::Sampling;
use crate::settings::{Settings, Variables};

/// How long a process that ends waits for the collector to take the last spans.
const LAST_SPANS_TIMEOUT: Duration = Duration::from_secs(2);
/// The usual port of OTLP over gRPC.
const GRPC_PORT: u16 = 4317;

/// The running export. Dropping it sends the last spans, and waits two seconds at most.
#[must_use]
pub struct Export {
    tracer: Arc<QueueTracer>,
    /// Disconnected when the thread has ended.
    ended: Receiver<()>,
}

/// Traces the requests of this process from now on, if its variables ask for that. Must be called only once.
pub fn start(instance: Instance) -> Result<Option<Export>, TracesError> {
    let variables = Variables(&|name| std::env::var(name).ok());
    let Some(settings) = Settings::read(variables)? else { return Ok(None) };

    let client = Arc::new(CollectorClient::new(&settings, variables)?);
    let mut exporter = SpanExporter::builder()
        .with_http()
        .with_shared_http_client(Arc::<CollectorClient>::clone(&client))
        .with_protocol(Protocol::HttpBinary)
        .with_endpoint(settings.endpoint.to_string())
        .with_timeout(settings.timeout.unwrap_or(Duration::MAX))
        .build()?;
    exporter.set_resource(&resource(instance, variables));

    let collector = settings.collector();
    if settings.endpoint.port_u16() == Some(GRPC_PORT) {
        tracing::warn!(
            collector,
            "this port is usually for gRPC, but traces are sent as http/protobuf, usually to port 4318"
        );
    }

    let queue = Queue::new(settings.queue_spans_max, settings.batch_spans_max);
    let tracer = Arc::new(QueueTracer { sampling: settings.sampling, queue });
    let sender =
        Sender { tracer: Arc::clone(&tracer), exporter, client, settings, losses: Losses::default() };
    let (running, ended) = mpsc::channel();

    // It decodes queries, which may be nested deeply.
    let thread = thread::Builder::new().name("traces".to_owned()).stack_size(THREAD_STACK_BYTES);
    let run = move || {
        sender.run();
        drop(running);
    };
    thread.spawn(run).map_err(TracesError::Thread)?;

    photondb_span::install(Arc::<QueueTracer>::clone(&tracer));
    tracing::info!(collector, "exporting traces");
    Ok(Some(Export { tracer, ended }))
}

impl Drop for Export {
    fn drop(&mut self) {
        self.tracer.queue.close();
        if self.ended.recv_timeout(LAST_SPANS_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            tracing::warn!("stopping without the last spans, which the collector has not taken in time");
        }
    }
}

/// The part that runs within requests.
struct QueueTracer {
    sampling: Sampling,
    queue: Queue<SpanRecord>,
}

impl Tracer for QueueTracer {
    fn begin(&self, parent: Option<SpanContext>) -> SpanContext {
        self.sampling.begin(parent)
    }

    fn record(&self, span: SpanRecord) {
        self.queue.push(span);
    }
}

/// The part that runs on the thread.
struct Sender {
    tracer: Arc<QueueTracer>,
    exporter: SpanExporter,
    client: Arc<CollectorClient>,
    settings: Settings,
    losses: Losses,
}

impl Sender {
    fn run(mut self) {
        while let Some(Batch { items, dropped }) = self.tracer.queue.next_batch(self.settings.delay) {
            // This comes first, so that the report names a failure of the collector, which may be the cause.
            if dropped > 0 {
                let reason = "the queue is full: sample fewer traces, or raise OTEL_BSP_MAX_QUEUE_SIZE";
                self.losses.note_loss(dropped, reason.to_owned());
            }

            let count = items.len();
            if count > 0 {
                match self.send(items) {
                    Some(Problem::Failed(reason)) => self.losses.note_loss(count, reason),
                    Some(Problem::Rejected(spans)) => {
                        self.losses.note_loss(spans.min(count), "the collector has rejected them".to_owned());
                    }
                    None if dropped == 0 => self.losses.note_success(),
                    None => {}
                }
            }

            let report = self.losses.report(Instant::now());
            self.log(report);
        }

        let report = self.losses.take_rest();
        self.log(report);
    }

    /// Sends a batch. The exporter repeats it a few times if the collector may recover.
    fn send(&self, spans: Vec<SpanRecord>) -> Option<Problem> {
        let export = || {
            let spans = spans.into_iter().map(|span| span_data(span, self.settings.value_length_max));
            self.exporter.export(spans.collect()).now_or_never()
        };
        // A query that cannot be described must not end the export for good. The hook for panics logs it.
        let result = catch_unwind(AssertUnwindSafe(export));

        self.client.take_problem().or_else(|| match result {
            Ok(Some(Ok(()))) => None,
            Ok(Some(Err(error))) => Some(Problem::Failed(error.to_string())),
            Ok(None) | Err(_) => Some(Problem::Failed("the exporter has failed".to_owned())),
        })
    }

    fn log(&self, report: Option<Report>) {
        let Some(report) = report else { return };
        let collector = self.settings.collector();
        match report {
            Report::Lost { spans, reason } => {
                tracing::warn!(collector, spans, reason, "spans of traces were lost")
            }
            Report::Recovered => tracing::info!(collector, "traces are exported again"),
        }
    }
}
