//! The `OTEL_*` variables.
//!
//! As their specification demands, an empty variable counts as unset, the case of keywords does not matter, and a malformed
//! number or sampler is logged and ignored. OpenTelemetry's exporter itself reads the headers and the compression.

use std::num::NonZeroUsize;
use std::str::FromStr;
use std::time::Duration;

use ureq::http::Uri;

use crate::error::TracesError;
use crate::sampling::Sampling;

/// The endpoint if the exporter is asked for without one.
const DEFAULT_ENDPOINT: &str = "http://localhost:4318/v1/traces";
/// Follows the endpoint that all signals share.
const TRACES_PATH: &str = "/v1/traces";
const PROTOCOL: &str = "http/protobuf";

/// The defaults of the specification.
const TIMEOUT_MS: u32 = 10_000;
const DELAY_MS: u32 = 5_000;
const QUEUE_SPANS_MAX: usize = 2048;
const BATCH_SPANS_MAX: usize = 512;

/// Looks up variables.
#[derive(Clone, Copy)]
pub(crate) struct Variables<'a>(pub(crate) &'a dyn Fn(&str) -> Option<String>);

/// A variable that is set.
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) value: String,
}

impl Variables<'_> {
    pub(crate) fn get(self, name: &str) -> Option<Variable> {
        let value = self.0(name)?.trim().to_owned();
        (!value.is_empty()).then(|| Variable { name: name.to_owned(), value })
    }

    /// A setting of the exporter. That for traces wins against that for all signals.
    pub(crate) fn of_exporter(self, setting: &str) -> Option<Variable> {
        let for_traces = self.get(&format!("OTEL_EXPORTER_OTLP_TRACES_{setting}"));
        for_traces.or_else(|| self.get(&format!("OTEL_EXPORTER_OTLP_{setting}")))
    }

    fn number<T: FromStr>(self, name: &str) -> Option<T> {
        self.get(name)?.number()
    }
}

impl Variable {
    pub(crate) fn number<T: FromStr>(&self) -> Option<T> {
        self.value.parse().inspect_err(|_| self.ignore("a number in its range")).ok()
    }

    /// Logs that the value is not what is `expected`.
    pub(crate) fn ignore(&self, expected: &str) {
        tracing::warn!("{} is ignored, because `{}` is not {expected}", self.name, self.value);
    }
}

/// How spans are exported.
#[derive(Debug, PartialEq)]
pub(crate) struct Settings {
    pub(crate) endpoint: Uri,
    /// For one batch. `None` if there is no limit.
    pub(crate) timeout: Option<Duration>,
    /// How long a span waits for a batch to fill.
    pub(crate) delay: Duration,
    pub(crate) queue_spans_max: usize,
    pub(crate) batch_spans_max: usize,
    /// Longer values of attributes are cut, in characters.
    pub(crate) value_length_max: Option<usize>,
    pub(crate) sampling: Sampling,
}

impl Settings {
    /// `None` if no traces are wanted.
    pub(crate) fn read(variables: Variables<'_>) -> Result<Option<Self>, TracesError> {
        if !is_wanted(variables)? {
            return Ok(None);
        }
        if let Some(Variable { name, value }) = variables.of_exporter("PROTOCOL")
            && !value.eq_ignore_ascii_case(PROTOCOL)
        {
            return Err(TracesError::Protocol { variable: name, protocol: value });
        }

        let milliseconds = |count: u32| Duration::from_millis(count.into());
        let timeout_ms = variables.of_exporter("TIMEOUT").and_then(|timeout| timeout.number());
        let timeout_ms = timeout_ms.unwrap_or(TIMEOUT_MS);
        let delay_ms = variables.number("OTEL_BSP_SCHEDULE_DELAY").unwrap_or(DELAY_MS);

        let size = |name| variables.number::<NonZeroUsize>(name).map(usize::from);
        let queue_spans_max = size("OTEL_BSP_MAX_QUEUE_SIZE").unwrap_or(QUEUE_SPANS_MAX);
        let batch_spans_max = size("OTEL_BSP_MAX_EXPORT_BATCH_SIZE").unwrap_or(BATCH_SPANS_MAX);
        let value_length_max = variables.number("OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT");

        Ok(Some(Self {
            endpoint: endpoint(variables)?,
            timeout: (timeout_ms > 0).then(|| milliseconds(timeout_ms)),
            // The thread must not spin.
            delay: milliseconds(delay_ms.max(1)),
            queue_spans_max,
            batch_spans_max: batch_spans_max.min(queue_spans_max),
            value_length_max: value_length_max
                .or_else(|| variables.number("OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT")),
            sampling: Sampling::read(variables),
        }))
    }

    /// The host and port of the collector. The rest of its URL may contain credentials.
    pub(crate) fn collector(&self) -> String {
        let host = self.endpoint.host().unwrap_or_default();
        self.endpoint.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
    }
}

fn is_wanted(variables: Variables<'_>) -> Result<bool, TracesError> {
    if let Some(disabled) = variables.get("OTEL_SDK_DISABLED") {
        if disabled.value.eq_ignore_ascii_case("true") {
            return Ok(false);
        }
        if !disabled.value.eq_ignore_ascii_case("false") {
            disabled.ignore("`true` or `false`");
        }
    }

    // Unlike in the specification, the exporter is not on by default: a database connects nowhere unless it is told to.
    let Some(exporters) = variables.get("OTEL_TRACES_EXPORTER") else {
        return Ok(variables.of_exporter("ENDPOINT").is_some());
    };
    let has = |wanted| exporters.value.split(',').any(|name| name.trim().eq_ignore_ascii_case(wanted));
    if has("none") {
        Ok(false)
    } else if has("otlp") {
        Ok(true)
    } else {
        Err(TracesError::Exporter(exporters.value))
    }
}

fn endpoint(variables: Variables<'_>) -> Result<Uri, TracesError> {
    let Some(Variable { name, value }) = variables.of_exporter("ENDPOINT") else {
        return Ok(Uri::from_static(DEFAULT_ENDPOINT));
    };
    let is_for_traces = name == opentelemetry_otlp::OTEL_EXPORTER_OTLP_TRACES_ENDPOINT;
    let url = if is_for_traces {
        value
    } else {
        format!("{}{TRACES_PATH}", value.strip_suffix('/').unwrap_or(&value))
    };

    match url.parse::<Uri>() {
        Ok(uri) if matches!(uri.scheme_str(), Some("http" | "https")) => Ok(uri),
        _ => Err(TracesError::Endpoint(name)),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Calls a function with the variables of a text such as `A=1 B=2`, whose names lack `OTEL_`.
    pub(crate) fn with_variables<T>(text: &str, read: impl FnOnce(Variables<'_>) -> T) -> T {
        let find = |wanted: &str| {
            let mut pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            pairs.find(|(name, _)| format!("OTEL_{name}") == wanted).map(|(_, value)| value.to_owned())
        };
        read(Variables(&find))
    }

    fn endpoint_for(text: &str) -> Result<Option<String>, String> {
        let settings = with_variables(text, Settings::read).map_err(|error| error.to_string())?;
        Ok(settings.map(|settings| settings.endpoint.to_string()))
    }

    #[test]
    fn traces_are_only_sent_on_request() {
        for (variables, expected) in [
            ("", None),
            ("SERVICE_NAME=db EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_METRICS_ENDPOINT=http://a", None),
            ("EXPORTER_OTLP_ENDPOINT= TRACES_EXPORTER=", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a SDK_DISABLED=TRUE", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a TRACES_EXPORTER=None", None),
            ("EXPORTER_OTLP_ENDPOINT=http://a SDK_DISABLED=1", Some("http://a/v1/traces")),
            ("EXPORTER_OTLP_ENDPOINT=https://a:1/b/", Some("https://a:1/b/v1/traces")),
            ("EXPORTER_OTLP_ENDPOINT=http://a EXPORTER_OTLP_TRACES_ENDPOINT=http://b", Some("http://b/")),
            ("TRACES_EXPORTER=console,OTLP", Some(DEFAULT_ENDPOINT)),
            (
                "TRACES_EXPORTER=otlp EXPORTER_OTLP_PROTOCOL=grpc EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf",
                Some(DEFAULT_ENDPOINT),
            ),
        ] {
            assert_eq!(endpoint_for(variables), Ok(expected.map(str::to_owned)), "{variables}");
        }
    }

    #[test]
    fn refusals_name_their_variable_and_no_endpoint() {
        for (variables, expected) in [
            ("TRACES_EXPORTER=zipkin", "OTEL_TRACES_EXPORTER is `zipkin`"),
            ("TRACES_EXPORTER=otlp EXPORTER_OTLP_PROTOCOL=grpc", "OTEL_EXPORTER_OTLP_PROTOCOL is `grpc`"),
            ("EXPORTER_OTLP_TRACES_ENDPOINT=hidden:4318", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT must be"),
            ("EXPORTER_OTLP_ENDPOINT=grpc://hidden", "OTEL_EXPORTER_OTLP_ENDPOINT must be"),
        ] {
            let text = endpoint_for(variables).expect_err(variables);
            assert!(text.starts_with(expected) && !text.contains("hidden"), "{text}");
        }
    }

    #[test]
    fn malformed_numbers_are_ignored() {
        let read = |text: &str| {
            let variables = format!("EXPORTER_OTLP_ENDPOINT=http://ann:secret@a:1/key {text}");
            with_variables(&variables, Settings::read).expect("valid").expect("wanted")
        };
        assert_eq!(read("BSP_MAX_QUEUE_SIZE=0 BSP_SCHEDULE_DELAY=soon EXPORTER_OTLP_TIMEOUT=-1"), read(""));

        let small = read("BSP_MAX_QUEUE_SIZE=7 EXPORTER_OTLP_TIMEOUT=0");
        assert_eq!((small.queue_spans_max, small.batch_spans_max, small.timeout), (7, 7, None));
        assert_eq!(small.collector(), "a:1");
    }
}
