//! A collector for OTLP over HTTP, which keeps what it receives.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::thread;

use flate2::read::GzDecoder;
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::clients::{CLIENT_SPAN, SECRET};
use crate::eventually;

/// How the collector answers.
#[derive(Clone, Copy, Default)]
pub enum Behaviour {
    #[default]
    Accepts,
    /// With the status 401.
    Refuses,
    /// With the status 200, and a body which says that a span was rejected.
    Rejects,
    NeverAnswers,
}

/// A span with the attributes of its process.
#[derive(Clone, Debug)]
pub struct Received {
    pub span: Span,
    pub resource: BTreeMap<String, String>,
}

impl Received {
    pub fn trace(&self) -> u128 {
        u128::from_be_bytes(self.span.trace_id[..].try_into().expect("16 bytes"))
    }

    pub fn attributes(&self) -> BTreeMap<String, String> {
        texts(&self.span.attributes)
    }
}

#[derive(Default)]
struct State {
    behaviour: Behaviour,
    /// The request line and the headers of each request.
    heads: Vec<String>,
    /// All bodies, without compression.
    bytes: Vec<u8>,
    spans: Vec<Received>,
}

pub struct Collector {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Collector {
    pub fn start(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let collector = Self { address: listener.local_addr().expect("an address"), state: Arc::default() };
        let state = Arc::clone(&collector.state);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let state = Arc::clone(&state);
                let session = tls.clone().map(|tls| ServerConnection::new(tls).expect("a session"));
                thread::spawn(move || match session {
                    Some(session) => serve(StreamOwned::new(session, stream), &state),
                    None => serve(stream, &state),
                });
            }
        });
        collector
    }

    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn set(&self, behaviour: Behaviour) {
        self.state.lock().behaviour = behaviour;
    }

    pub fn heads(&self) -> Vec<String> {
        self.state.lock().heads.clone()
    }

    pub fn spans(&self) -> Vec<Received> {
        self.state.lock().spans.clone()
    }

    /// Waits for a span that meets a condition.
    #[track_caller]
    pub fn find(&self, condition: impl Fn(&Received) -> bool) -> Received {
        eventually(|| self.spans().into_iter().find(&condition).ok_or_else(|| format!("{:#?}", self.spans())))
    }

    /// Waits until a trace has exactly these spans, as lines of `server: name` that are indented below their parents.
    #[track_caller]
    pub fn expect_trace(&self, trace: u128, expected: &[impl AsRef<str>]) {
        let expected: Vec<&str> = expected.iter().map(AsRef::as_ref).collect();
        eventually(|| {
            let spans: Vec<Received> =
                self.spans().into_iter().filter(|span| span.trace() == trace).collect();
            let mut lines = Vec::new();
            add_children(&spans, &[], 0, &mut lines);
            add_children(&spans, &CLIENT_SPAN.to_be_bytes(), 0, &mut lines);

            let is_connected = lines.len() == spans.len();
            let state = || format!("trace {trace} has {} spans: {lines:#?}, not {expected:#?}", spans.len());
            if is_connected && lines == expected { Ok(()) } else { Err(state()) }
        });
    }

    #[track_caller]
    pub fn assert_no_values(&self) {
        let state = self.state.lock();
        let received = state.heads.concat() + &String::from_utf8_lossy(&state.bytes);
        assert!(received.contains("orders") && !received.contains(SECRET), "{received}");
    }
}

fn add_children(spans: &[Received], parent: &[u8], depth: usize, lines: &mut Vec<String>) {
    let mut children: Vec<&Received> =
        spans.iter().filter(|child| child.span.parent_span_id == parent).collect();
    children.sort_by_key(|child| child.span.start_time_unix_nano);
    for Received { span, resource } in children {
        lines.push(format!("{}{}: {}", "  ".repeat(depth), resource["service.instance.id"], span.name));
        add_children(spans, &span.span_id, depth + 1, lines);
    }
}

fn texts(attributes: &[KeyValue]) -> BTreeMap<String, String> {
    let text = |attribute: &KeyValue| match attribute.value.as_ref().and_then(|value| value.value.as_ref()) {
        Some(Value::StringValue(text)) => text.clone(),
        Some(Value::IntValue(number)) => number.to_string(),
        other => format!("{other:?}"),
    };
    attributes.iter().map(|attribute| (attribute.key.clone(), text(attribute))).collect()
}

/// Answers the requests of a connection until that ends.
fn serve(stream: impl Read + Write, state: &Mutex<State>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let (head, body) = read_request(&mut stream)?;
        let mut state = state.lock();
        state.heads.push(head);
        state.bytes.extend_from_slice(&body);

        let mut answer = ExportTraceServiceResponse::default();
        let mut status = "200 OK";
        match state.behaviour {
            Behaviour::Accepts => state.spans.extend(decode(&body)),
            Behaviour::Refuses => status = "401 Unauthorized",
            Behaviour::Rejects => {
                answer.partial_success =
                    Some(ExportTracePartialSuccess { rejected_spans: 1, ..Default::default() });
            }
            Behaviour::NeverAnswers => continue,
        }
        drop(state);

        let answer = answer.encode_to_vec();
        let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n", answer.len());
        stream.get_mut().write_all(&[head.as_bytes(), &answer].concat())?;
    }
}

fn read_request(stream: &mut impl BufRead) -> io::Result<(String, Vec<u8>)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }

    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.expect("a length")];
    stream.read_exact(&mut body)?;
    if head.contains("content-encoding: gzip") {
        let compressed = std::mem::take(&mut body);
        GzDecoder::new(&compressed[..]).read_to_end(&mut body)?;
    }
    Ok((head, body))
}

fn decode(body: &[u8]) -> Vec<Received> {
    let mut received = Vec::new();
    for of_process in ExportTraceServiceRequest::decode(body).expect("OTLP").resource_spans {
        let resource = texts(&of_process.resource.expect("a resource").attributes);
        let spans = of_process.scope_spans.into_iter().flat_map(|scope| scope.spans);
        received.extend(spans.map(|span| Received { span, resource: resource.clone() }));
    }
    received
}
