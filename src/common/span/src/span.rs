//! Running spans, and the tracer of the process.

use std::cell::Cell;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime};

use crate::context::SpanContext;
use crate::record::{Outcome, SpanRecord, Subject};

static TRACER: OnceLock<Arc<dyn Tracer>> = OnceLock::new();

thread_local! {
    /// The span of the future that this thread is polling.
    static CURRENT: Cell<Option<SpanContext>> = const { Cell::new(None) };
}

/// Samples and receives spans. Its methods run within requests, so they must not wait.
pub trait Tracer: Send + Sync {
    /// Chooses the ids of a new span, and whether it is sampled.
    fn begin(&self, parent: Option<SpanContext>) -> SpanContext;

    /// Takes a sampled span that has ended.
    fn record(&self, span: SpanRecord);
}

/// Traces all requests from now on. Like logging, this is set once for the whole process.
pub fn install(tracer: Arc<dyn Tracer>) {
    TRACER.get_or_init(|| tracer);
}

/// Whether the process has a tracer.
#[inline]
pub fn is_on() -> bool {
    TRACER.get().is_some()
}

/// The span within whose [`Span::around`] this is called.
#[inline]
pub fn current() -> Option<SpanContext> {
    CURRENT.get()
}

/// The work on a request. It ends when it is dropped. The default one does nothing.
#[derive(Debug, Default)]
pub struct Span(Option<Box<State>>);

#[derive(Debug)]
enum State {
    /// Only its children need it, for example to learn that their trace is not sampled.
    Unrecorded(SpanContext),
    Recorded(SpanRecord, Instant),
}

impl Span {
    /// Begins a child of `parent`, or else of the [`current`] span, or else a trace. `subject` is only called if the span is
    /// sampled.
    #[inline]
    pub fn begin(
        parent: Option<SpanContext>,
        client: Option<IpAddr>,
        subject: impl FnOnce() -> Subject,
    ) -> Self {
        let Some(tracer) = TRACER.get() else { return Self::default() };
        let parent = parent.or_else(current);
        let context = tracer.begin(parent);
        if !context.is_sampled {
            return Self::standing_for(context);
        }

        let start = SystemTime::now();
        let began = Instant::now();
        let subject = subject();
        let record = SpanRecord {
            context,
            parent,
            client,
            subject,
            outcome: Outcome::Done,
            start,
            duration: Duration::ZERO,
        };
        Self(Some(Box::new(State::Recorded(record, began))))
    }

    /// Stands for a span that is recorded elsewhere, so that work here becomes its child.
    pub fn standing_for(context: SpanContext) -> Self {
        Self(Some(Box::new(State::Unrecorded(context))))
    }

    /// The parent for work that belongs to this span.
    #[inline]
    pub fn context(&self) -> Option<SpanContext> {
        match self.0.as_deref()? {
            State::Unrecorded(context) => Some(*context),
            State::Recorded(record, _) => Some(record.context),
        }
    }

    /// Makes this the [`current`] span while a future runs. Tasks that the future spawns do not inherit it.
    pub fn around<F: Future>(&self, mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
        poll_fn(move |task| {
            let _outer = self.context().map(|context| Outer(CURRENT.replace(Some(context))));
            future.as_mut().poll(task)
        })
    }

    /// Ends the span, and says how the request has ended.
    #[inline]
    pub fn end(mut self, outcome: impl FnOnce() -> Outcome) {
        if let Some(State::Recorded(record, _)) = self.0.as_deref_mut() {
            record.outcome = outcome();
        }
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(state) = self.0.take()
            && let State::Recorded(record, began) = *state
            && let Some(tracer) = TRACER.get()
        {
            tracer.record(SpanRecord { duration: began.elapsed(), ..record });
        }
    }
}

/// The span that becomes the current one again, also after a panic.
struct Outer(Option<SpanContext>);

impl Drop for Outer {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}
