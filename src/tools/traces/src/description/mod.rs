//! Describes requests by OpenTelemetry's semantic conventions, without their values.

mod frame;
mod statement;

use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use photondb_span::{Outcome, SpanRecord, Subject};

/// The value of `db.system.name`, and the name of a span about which nothing else is known.
const SYSTEM: &str = "photondb";
/// Maximum number of characters of a query's text. Other attributes and the names of spans have the second limit.
const TEXT_LENGTH_MAX: usize = 2000;
const NAME_LENGTH_MAX: usize = 255;
const QUERY_TEXT: &str = "db.query.text";
/// From this status of HTTP on, a request counts as a failure of the server.
const SERVER_ERROR: u16 = 500;

/// What is known about a request to the database.
#[derive(Debug, Default, PartialEq, Eq)]
struct Operation {
    name: Option<String>,
    database: Option<String>,
    table: Option<String>,
    procedure: Option<String>,
    /// Without values.
    text: Option<String>,
}

impl Operation {
    /// The operation and its target, such as `insert orders`.
    fn summary(&self) -> Option<String> {
        let name = self.name.as_deref()?;
        let target = self.table.as_ref().or(self.procedure.as_ref());
        Some(target.map_or_else(|| name.to_owned(), |target| format!("{name} {target}")))
    }
}

/// The name and the attributes of a span.
struct Description {
    name: String,
    attributes: Vec<KeyValue>,
}

impl Description {
    fn of(subject: Subject) -> Self {
        let operation = match subject {
            Subject::Frame(body) => frame::operation(body.into()),
            Subject::Statement { outline, database } => statement::operation(&outline, database),
            Subject::Procedure { name, outline } => {
                return Self::of_database(
                    Some(outline),
                    Operation { procedure: Some(name), ..Operation::default() },
                );
            }
            Subject::Http { method, route, scheme } => return Self::of_http(method, route, scheme),
            _ => Operation::default(),
        };
        Self::of_database(operation.summary(), operation)
    }

    fn of_database(summary: Option<String>, operation: Operation) -> Self {
        let name = summary.clone().unwrap_or_else(|| SYSTEM.to_owned());
        let attributes = [
            ("db.system.name", Some(SYSTEM.to_owned())),
            ("db.namespace", operation.database),
            ("db.collection.name", operation.table),
            ("db.operation.name", operation.name),
            ("db.stored_procedure.name", operation.procedure),
            ("db.query.summary", summary),
            (QUERY_TEXT, operation.text),
        ];
        let known = attributes.into_iter().filter_map(|(key, value)| Some(KeyValue::new(key, value?)));
        Self { name, attributes: known.collect() }
    }

    fn of_http(method: Option<&'static str>, route: Option<&'static str>, scheme: &'static str) -> Self {
        let verb = method.unwrap_or("HTTP");
        let name = route.map_or_else(|| verb.to_owned(), |route| format!("{verb} {route}"));

        let mut attributes = vec![
            KeyValue::new("http.request.method", method.unwrap_or("_OTHER")),
            KeyValue::new("url.scheme", scheme),
        ];
        attributes.extend(route.map(|route| KeyValue::new("http.route", route)));
        Self { name, attributes }
    }

    /// Adds the attributes of an outcome, and returns the status of the span.
    fn add_outcome(&mut self, outcome: Outcome) -> Status {
        let error_type = match outcome {
            Outcome::Failed(kind) => kind.to_owned(),
            Outcome::SqlState(code) => {
                self.attributes.push(KeyValue::new("db.response.status_code", code.clone()));
                code
            }
            Outcome::Status(status) => {
                self.attributes.push(KeyValue::new("http.response.status_code", i64::from(status)));
                if status < SERVER_ERROR {
                    return Status::Unset;
                }
                status.to_string()
            }
            _ => return Status::Unset,
        };
        self.attributes.push(KeyValue::new("error.type", error_type));
        Status::error("")
    }

    fn shorten(&mut self, value_length_max: Option<usize>) {
        self.name = self.name.chars().take(NAME_LENGTH_MAX).collect();
        for KeyValue { key, value, .. } in &mut self.attributes {
            let own_max = if key.as_str() == QUERY_TEXT { TEXT_LENGTH_MAX } else { NAME_LENGTH_MAX };
            let length_max = value_length_max.unwrap_or(own_max).min(own_max);
            if let Value::String(text) = value
                && let Some((end, _)) = text.as_str().char_indices().nth(length_max)
            {
                *value = text.as_str()[..end].to_owned().into();
            }
        }
    }
}

/// A span as the exporter takes it. Values of attributes are cut after `value_length_max` characters.
pub(crate) fn span_data(span: SpanRecord, value_length_max: Option<usize>) -> SpanData {
    let SpanRecord { context, parent, client, subject, outcome, start, duration, .. } = span;
    let is_within_request = parent.is_some_and(|parent| !parent.is_remote);

    let mut description = Description::of(subject);
    let address = client.map(|client| KeyValue::new("client.address", client.to_canonical().to_string()));
    description.attributes.extend(address);
    let status = description.add_outcome(outcome);
    description.shorten(value_length_max);

    let trace_id = context.trace_id.into();
    let span_id = context.span_id.into();
    SpanData {
        span_context: SpanContext::new(trace_id, span_id, TraceFlags::SAMPLED, false, TraceState::NONE),
        parent_span_id: parent.map_or(SpanId::INVALID, |parent| parent.span_id.into()),
        parent_span_is_remote: parent.is_some_and(|parent| parent.is_remote),
        span_kind: if is_within_request { SpanKind::Internal } else { SpanKind::Server },
        name: description.name.into(),
        start_time: start,
        end_time: start + duration,
        attributes: description.attributes,
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status,
        instrumentation_scope: InstrumentationScope::builder(SYSTEM)
            .with_version(env!("CARGO_PKG_VERSION"))
            .build(),
    }
}
