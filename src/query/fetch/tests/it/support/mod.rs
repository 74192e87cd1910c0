//! A minimal web server with a thread for each connection.

// Each test file uses only a part of this module.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use photondb_base::{Cancel, SeededRandom};
use photondb_exec::{FetchBody, FetchError, FetchMethod, FetchRequest, FetchResponse, FetchSession, Fetcher};
use photondb_fetch::HttpFetcher;

/// A received request.
#[derive(Clone, Debug)]
pub struct Seen {
    pub method: String,
    pub target: String,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Seen {
    /// The value of a header. `name` must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

/// The reaction of the server to a request.
pub enum Reply {
    /// Sends these bytes and waits for the next request.
    Send(Vec<u8>),
    /// Sends these bytes and closes the connection.
    SendAndClose(Vec<u8>),
    /// Sends nothing for this time.
    Sleep(Duration),
}

/// A server on a free port.
pub struct WebServer {
    pub port: u16,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl WebServer {
    /// Calls `serve` for each request, until the test process ends.
    pub fn start(serve: impl Fn(&Seen) -> Reply + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("an address").port();
        let seen = Arc::new(Mutex::new(Vec::new()));
        let (serve, record) = (Arc::new(serve), Arc::clone(&seen));
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (serve, record) = (Arc::clone(&serve), Arc::clone(&record));
                thread::spawn(move || converse(stream, &*serve, &record));
            }
        });
        Self { port, seen }
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    /// The requests received so far.
    pub fn seen(&self) -> Vec<Seen> {
        self.seen.lock().expect("no panic").clone()
    }
}

fn converse(stream: TcpStream, serve: &dyn Fn(&Seen) -> Reply, record: &Mutex<Vec<Seen>>) {
    let mut writer = stream.try_clone().expect("a second handle");
    let mut reader = BufReader::new(stream);
    while let Some(seen) = read(&mut reader) {
        let reply = serve(&seen);
        record.lock().expect("no panic").push(seen);
        match reply {
            Reply::Send(bytes) if writer.write_all(&bytes).is_ok() => {}
            Reply::Send(_) => return,
            Reply::SendAndClose(bytes) => {
                // The client may have closed the connection, which some tests examine.
                writer.write_all(&bytes).unwrap_or_default();
                return;
            }
            Reply::Sleep(time) => {
                thread::sleep(time);
                return;
            }
        }
    }
}

fn read(reader: &mut BufReader<TcpStream>) -> Option<Seen> {
    let mut line = String::new();
    reader.read_line(&mut line).ok().filter(|length| *length > 0)?;
    let mut words = line.split_whitespace().map(str::to_owned);
    let (method, target) = (words.next()?, words.next()?);
    let mut headers = Vec::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim().split_once(':') else { break };
        headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
    }
    let mut seen = Seen { method, target, headers, body: Vec::new() };
    let length = seen.header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
    seen.body = vec![0; length];
    reader.read_exact(&mut seen.body).ok()?;
    Some(seen)
}

/// A response with a `Content-Length`.
pub fn answer(status: &str, headers: &[&str], body: &[u8]) -> Reply {
    let lines: String = headers.iter().map(|line| format!("{line}\r\n")).collect();
    let head = format!("HTTP/1.1 {status}\r\n{lines}Content-Length: {}\r\n\r\n", body.len());
    Reply::Send([head.as_bytes(), body].concat())
}

pub fn ok(body: &[u8]) -> Reply {
    answer("200 OK", &[], body)
}

/// A request with a short timeout.
pub fn get(url: impl Into<String>) -> FetchRequest {
    FetchRequest {
        method: FetchMethod::Get,
        url: url.into(),
        parameters: Vec::new(),
        headers: Vec::new(),
        body: FetchBody::Empty,
        credentials: None,
        timeout: Duration::from_secs(10),
        attempts: 1,
        redirects: 5,
        verify: true,
    }
}

/// A session with a limit of 100,000 bytes for bodies.
pub fn session(cancel: Cancel) -> Box<dyn FetchSession> {
    HttpFetcher::with_limit(Arc::new(SeededRandom::new(5)), 100_000).open(cancel)
}

pub fn fetch(request: &FetchRequest) -> Result<FetchResponse, FetchError> {
    session(Cancel::default()).fetch(request)
}
