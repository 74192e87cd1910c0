//! Log messages: written to stderr and the log file, and stored for the system table `logs`.
//!
//! Whatever may quote documents or queries must be logged in the field `detail`, which that table shows only to `admin`.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};
use std::sync::Arc;

use photondb::LogBook;
use photondb_server::query_log;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::filter::{FilterExt, LevelFilter, ParseError, filter_fn};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, fmt, registry};

use crate::command_line::LogFormat;
use crate::printable::one_line;
use crate::serve::log_file;

/// These libraries and their subcrates send requests, and may quote their secret URLs at any level.
const HTTP_CLIENTS: [&str; 3] = ["object_store", "reqwest", "ureq"];

/// Below the level `info`, any library may log statements, headers or messages with their values.
fn is_free_of_values(metadata: &Metadata<'_>) -> bool {
    let target = metadata.target();
    target.starts_with("photondb")
        || (*metadata.level() <= Level::INFO && !HTTP_CLIENTS.iter().any(|name| target.starts_with(name)))
}

/// Starts logging. From now on, panics are logged as errors.
pub fn start(level: &str, format: LogFormat, book: Arc<LogBook>) -> Result<(), ParseError> {
    // Without a hint for each part, libraries would pass all their messages on to be filtered.
    let without_values = filter_fn(is_free_of_values).with_max_level_hint(LevelFilter::TRACE);
    let filter = EnvFilter::builder().parse(level)?.and(without_values.clone());
    let is_terminal = io::stderr().is_terminal() && !log_file::is_open();
    let output = fmt::layer().with_writer(move || EventWriter { is_terminal }).with_ansi(is_terminal);
    let output = match format {
        LogFormat::Text => output.with_target(false).with_filter(filter).boxed(),
        LogFormat::Json => output.json().with_filter(filter).boxed(),
    };
    // The table does not depend on the level for stderr.
    let book = BookLayer(book).with_filter(LevelFilter::INFO.and(without_values));
    // This fails only if logging was already started.
    drop(registry().with(output).with(book).try_init());
    std::panic::set_hook(Box::new(|panic| {
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        let detail = panic.payload_as_str().unwrap_or("no message");
        tracing::error!(place, detail, "panic");
    }));
    Ok(())
}

/// Writes each log message to stderr as a single line.
struct EventWriter {
    /// Whether to keep the formatter's colours. The formatter escapes control characters in fields
    /// itself.
    is_terminal: bool,
}

impl Write for EventWriter {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let line = text.strip_suffix('\n').unwrap_or(&text);
        let line = match self.is_terminal {
            true => Cow::Owned(line.replace('\r', "\\r").replace('\n', "\\n")),
            false => one_line(line),
        };
        log_file::append(&line);
        // A single write, so that lines of several threads are not mixed.
        io::stderr().write_all(format!("{line}\n").as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Copies messages to the log book.
struct BookLayer(Arc<LogBook>);

impl<S: Subscriber> Layer<S> for BookLayer {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
        if event.metadata().target() == query_log::TARGET {
            return;
        }
        let level = match *event.metadata().level() {
            Level::ERROR => "error",
            Level::WARN => "warn",
            Level::INFO => "info",
            // The filter excludes all other levels.
            _ => return,
        };
        let mut text = MessageText::default();
        event.record(&mut text);
        let line = one_line(&(text.message + &text.fields)).into_owned();
        match text.detail {
            Some(detail) => self.0.push_with_detail(level, line, &one_line(&detail)),
            None => self.0.push(level, line),
        }
    }
}

#[derive(Default)]
struct MessageText {
    message: String,
    fields: String,
    detail: Option<String>,
}

impl Visit for MessageText {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        match field.name() {
            "message" => self.message.push_str(&format!("{value:?}")),
            "detail" => self.detail = Some(format!("{value:?}")),
            name => self.fields.push_str(&format!(" {name}={value:?}")),
        }
    }
}
