//! Runs a vector file with a server.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use photondb_test_support::{Connection, PartitionedCluster, Response, SupportError, kind};
use serde_json::Value;

use crate::judge::{has_recorded_message, judge};
use crate::template::{Bindings, fill};
use crate::vector::{Match, Operation, ValueMatch, Vector, VectorFile};

const QUERY_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time to wait for a given number of rows.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which rows are collected if no number is given.
const COLLECT_TIME: Duration = Duration::from_secs(1);
/// Maximum time for a file, so that a server that does not respond does not delay the tests for
/// hours.
const FILE_TIMEOUT: Duration = Duration::from_secs(60);

const ADMIN: &str = "admin";

/// The result of one check.
#[derive(Debug, Clone)]
pub struct Check {
    /// The line number.
    pub n: usize,
    /// The query as ReQL.
    pub reql: String,
    /// Why the check failed.
    pub failure: Option<String>,
    /// Whether the error message is exactly the recorded one; `None` if it differs between runs.
    pub message_agrees: Option<bool>,
    /// Whether the backtrace is the recorded one; `None` if none was recorded.
    pub backtrace_agrees: Option<bool>,
}

/// The results of a file.
#[derive(Debug, Clone)]
pub struct FileReport {
    /// The file's name.
    pub name: String,
    /// The checks in order.
    pub checks: Vec<Check>,
    /// Duration of the run.
    pub elapsed: Duration,
}

impl FileReport {
    /// Number of passed checks.
    pub fn passes(&self) -> usize {
        self.checks.iter().filter(|check| check.failure.is_none()).count()
    }
}

/// Runs `file` with the server on `port`, and multiplies the time limits by a factor.
pub fn play(port: u16, file: &VectorFile, timeout_factor: u32) -> FileReport {
    let start = Instant::now();
    let mut player = Player::new(port, timeout_factor);
    if let Err(error) = player.reset(file.uses_scratch_table) {
        eprintln!("{}: emptying the server: {error}", file.name);
    }
    player.forget_connections();
    let mut checks = Vec::with_capacity(file.checks());
    for vector in &file.vectors {
        player.backtrace = None;
        player.message_agrees = None;
        let outcome = if start.elapsed() > FILE_TIMEOUT * timeout_factor {
            Err("not run: the file took too long".to_owned())
        } else {
            player.step(vector).unwrap_or_else(|error| {
                player.forget_connections();
                Err(error.to_string())
            })
        };
        if vector.ok {
            checks.push(Check {
                n: vector.n,
                reql: vector.reql.clone().unwrap_or_else(|| format!("{:?}", vector.operation)),
                failure: outcome.err(),
                message_agrees: player.message_agrees,
                backtrace_agrees: vector.backtrace.as_ref().map(|b| Some(b) == player.backtrace.as_ref()),
            });
        }
    }
    FileReport { name: file.name.clone(), checks, elapsed: start.elapsed() }
}

/// An open cursor.
struct Cursor {
    user: String,
    token: u64,
    rows: VecDeque<Value>,
    /// The response that ended it.
    end: Option<Response>,
}

struct Player {
    port: u16,
    query_timeout: Duration,
    fetch_timeout: Duration,
    connections: HashMap<String, Connection>,
    cursors: HashMap<usize, Cursor>,
    bindings: Bindings,
    /// The backtrace of the last error.
    backtrace: Option<Value>,
    /// Whether the last response has the recorded message, if one was recorded.
    message_agrees: Option<bool>,
}

/// The result of a line that could be run.
type Verdict = Result<(), String>;

impl Player {
    fn new(port: u16, timeout_factor: u32) -> Self {
        Self {
            port,
            query_timeout: QUERY_TIMEOUT * timeout_factor,
            fetch_timeout: FETCH_TIMEOUT * timeout_factor,
            connections: HashMap::new(),
            cursors: HashMap::new(),
            bindings: Bindings::new(),
            backtrace: None,
            message_agrees: None,
        }
    }

    /// Closes all connections, and with them their cursors.
    fn forget_connections(&mut self) {
        self.connections.clear();
        self.cursors.clear();
    }

    fn connection(&mut self, user: &str) -> Result<&mut Connection, SupportError> {
        if !self.connections.contains_key(user) {
            let connection = Connection::open(self.port, user, "", self.query_timeout)?;
            self.connections.insert(user.to_owned(), connection);
        }
        Ok(self.connections.get_mut(user).expect("it was put there"))
    }

    /// Removes everything except an empty database `test`, and the anchor of a partitioned cluster.
    fn reset(&mut self, with_scratch_table: bool) -> Result<(), SupportError> {
        let timeout = self.query_timeout;
        let connection = self.connection(ADMIN)?;
        let mut run = |term: String| connection.run(&format!("[1,{term},{{}}]"), timeout);
        let databases = names(run("[59,[]]".into())?.response);
        for database in databases.iter().filter(|name| !["rethinkdb", "test"].contains(&name.as_str())) {
            run(format!("[58,[{}]]", Value::from(database.as_str())))?;
        }
        if !databases.iter().any(|name| name == "test") {
            run("[57,[\"test\"]]".into())?;
        }
        for table in names(run("[62,[[14,[\"test\"]]]]".into())?.response) {
            if table != PartitionedCluster::ANCHOR {
                run(format!("[61,[[14,[\"test\"]],{}]]", Value::from(table)))?;
            }
        }
        if with_scratch_table {
            run("[54,[[15,[[14,[\"rethinkdb\"]],\"_debug_scratch\"]]]]".into())?;
        }
        Ok(())
    }

    fn step(&mut self, vector: &Vector) -> Result<Verdict, SupportError> {
        let user = vector.user.as_deref().unwrap_or(ADMIN);
        let query = vector.query.as_ref().map(|raw| fill(raw.get(), &self.bindings)).unwrap_or_default();
        let timeout = self.query_timeout;
        match vector.operation {
            Operation::Sleep => {
                std::thread::sleep(Duration::from_secs_f64(vector.seconds.unwrap_or(0.0)));
                Ok(Ok(()))
            }
            Operation::Setup => self.connection(user)?.run(&query, timeout).map(|_| Ok(())),
            Operation::Query => {
                let response = self.connection(user)?.run(&query, timeout)?.response;
                self.backtrace.clone_from(&response.backtrace);
                self.message_agrees = has_recorded_message(vector, &response, &self.bindings);
                Ok(judge(vector, &response, &mut self.bindings))
            }
            Operation::Noreply => self.connection(user)?.send(&query).map(|_| Ok(())),
            Operation::NoreplyWait => {
                let response = self.connection(user)?.noreply_wait(timeout)?;
                Ok(expect_kind(&response, kind::WAIT_COMPLETE))
            }
            Operation::Open => self.open(vector, user, &query),
            Operation::Fetch | Operation::Drain | Operation::Close => self.use_cursor(vector),
        }
    }

    fn open(&mut self, vector: &Vector, user: &str, query: &str) -> Result<Verdict, SupportError> {
        let timeout = self.query_timeout;
        let connection = self.connection(user)?;
        let token = connection.send(query)?;
        let response = connection.receive(token, timeout)?;
        let is_error = response.is_error();
        let message = response.message().to_owned();
        let mut cursor = Cursor { user: user.to_owned(), token, rows: VecDeque::new(), end: None };
        absorb(connection, &mut cursor, response)?;
        self.cursors.insert(vector.n, cursor);
        let skipped = matches!(vector.compare, Some(Match::Value(ValueMatch::Skip)) | None);
        let wanted = vector.response.as_ref().and_then(|recorded| recorded.kind);
        let wants_error = wanted.is_some_and(|wanted| wanted >= kind::FIRST_ERROR);
        Ok(if skipped || wants_error == is_error {
            Ok(())
        } else {
            Err(format!("expected response type {wanted:?}, got {message:?}"))
        })
    }

    fn use_cursor(&mut self, vector: &Vector) -> Result<Verdict, SupportError> {
        let opened = vector.cursor.and_then(|line| self.cursors.get_mut(&line));
        let Some(cursor) = opened else {
            return Ok(Err(format!("cursor {:?} was not opened", vector.cursor)));
        };
        let Some(connection) = self.connections.get_mut(&cursor.user) else {
            return Ok(Err("the cursor's connection is gone".to_owned()));
        };
        let (rows_wanted, timeout) = match (vector.operation, vector.limit) {
            (Operation::Close, _) => return connection.send_stop(cursor.token).map(Ok),
            (Operation::Fetch, Some(limit)) => (limit, self.fetch_timeout),
            (Operation::Fetch, None) => (usize::MAX, COLLECT_TIME),
            _ => (usize::MAX, self.query_timeout),
        };
        let end = Instant::now() + timeout;
        while cursor.end.is_none() && cursor.rows.len() < rows_wanted {
            match connection.receive(cursor.token, end.saturating_duration_since(Instant::now())) {
                Ok(response) => absorb(connection, cursor, response)?,
                Err(SupportError::Timeout { .. }) if vector.operation == Operation::Fetch => break,
                Err(error) => return Err(error),
            }
        }
        let failed = cursor.end.as_ref().filter(|end| end.is_error());
        if let (Operation::Drain, Some(response)) = (vector.operation, failed) {
            return Ok(judge(vector, response, &mut self.bindings));
        }
        let taken = rows_wanted.min(cursor.rows.len());
        let response = Response {
            kind: kind::SEQUENCE,
            rows: cursor.rows.drain(..taken).collect(),
            error: None,
            backtrace: None,
            notes: Vec::new(),
        };
        Ok(judge(vector, &response, &mut self.bindings))
    }
}

/// Stores the rows of a response, and requests more if there are any.
fn absorb(
    connection: &mut Connection,
    cursor: &mut Cursor,
    mut response: Response,
) -> Result<(), SupportError> {
    if !response.is_error() {
        cursor.rows.extend(response.rows.drain(..));
    }
    if response.kind == kind::PARTIAL {
        return connection.send_continue(cursor.token);
    }
    cursor.end = Some(response);
    Ok(())
}

fn expect_kind(response: &Response, wanted: u64) -> Verdict {
    if response.kind == wanted {
        Ok(())
    } else {
        Err(format!("expected response type {wanted}, got {}: {:?}", response.kind, response.rows))
    }
}

/// Returns the strings of a response that is an array or a sequence of strings.
fn names(response: Response) -> Vec<String> {
    let rows = match response.rows.into_iter().next() {
        Some(Value::Array(items)) => items,
        other => other.into_iter().collect(),
    };
    rows.into_iter().filter_map(|row| row.as_str().map(str::to_owned)).collect()
}
