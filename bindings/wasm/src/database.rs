//! Runs queries and background work on the caller's thread.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_base::{Cancel, Scheduler};
use photondb_datum::Datum;
use photondb_exec::{BatchLimits, Executor, Outcome, Principal, Request};
use photondb_frames::{HEADER_BYTES, ResponseNote, ResponseType, ResponseWriter, Token, write_error};
use photondb_reql::template::{Template, encode_options};
use photondb_reql::{ErrorKind, Query, ReqlError, StartQuery, TermType, decode_query_within};
use photondb_storage::{Engine, MemoryEngine, Snapshot};

use crate::cursor::{Batch, Cursor, Source};
use crate::refusals::{check_terms, unavailable};
use crate::saving::OpenError;
use crate::services::assemble;

/// The terms that add data.
const GROWING: [TermType; 5] =
    [TermType::Insert, TermType::Update, TermType::Replace, TermType::IndexCreate, TermType::TableCreate];

/// Leaves a terminated query the time to end by itself.
const ABORT_AFTER_MIN: Duration = Duration::from_secs(5);

/// The limits of a database.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Options {
    /// The memory from which the budgets of queries, feeds and caches are derived.
    pub memory_bytes: usize,
    /// The longest time for a query or a batch. Only enforced in WebAssembly.
    pub timeout: Duration,
    /// Called before a query that adds data, which it can refuse.
    pub before_growth: fn() -> Result<(), ReqlError>,
    /// Called within work that cannot be terminated, such as the build of an index, after twice the timeout.
    pub abort: fn(),
}

impl Default for Options {
    fn default() -> Self {
        Self {
            memory_bytes: 1 << 30,
            timeout: Duration::from_secs(60),
            before_growth: || Ok(()),
            abort: || (),
        }
    }
}

/// A response of the driver protocol.
pub struct Reply {
    /// The number that the host has given to the query.
    pub id: u32,
    /// The kind of its error, if it is one.
    pub error: Option<ErrorKind>,
    frame: Vec<u8>,
}

impl Reply {
    /// The response as JSON.
    pub fn json(&self) -> &[u8] {
        &self.frame[HEADER_BYTES..]
    }
}

/// An open database, with the session of `admin`.
pub struct Database {
    engine: Arc<MemoryEngine>,
    executor: Executor,
    scheduler: Scheduler,
    options: Options,
    cursors: BTreeMap<u32, Cursor>,
    replies: Vec<Reply>,
}

impl Database {
    /// Opens the database in an engine, or creates one in an empty engine.
    pub fn open(engine: MemoryEngine, options: Options) -> Result<Self, OpenError> {
        let engine = Arc::new(engine);
        let scheduler = Scheduler::manual();
        let executor = scheduler.scope(|| assemble(engine.clone(), options.memory_bytes))?;
        scheduler.finish_jobs();
        Ok(Self { engine, executor, scheduler, options, cursors: BTreeMap::new(), replies: Vec::new() })
    }

    /// The committed data. Later writes do not change it.
    pub fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.engine.snapshot()
    }

    /// Starts a query in its text form. `arguments` has a line of JSON for each parameter, and `options` is a JSON object.
    pub fn run(&mut self, id: u32, text: &str, arguments: &str, options: &str) -> Vec<Reply> {
        self.answer(id, |this| {
            this.receive(id, &Template::cached(text)?.fill(arguments, &encode_options(options)?)?)
        })
    }

    /// Starts, continues or stops a query with a message of the driver protocol. Also returns the batches of feeds that have
    /// waited for it.
    pub fn send(&mut self, id: u32, message: &[u8]) -> Vec<Reply> {
        self.answer(id, |this| this.receive(id, message))
    }

    /// Does the background work that is due, and returns the batches of feeds.
    pub fn step(&mut self) -> Vec<Reply> {
        self.call(|this| this.scheduler.step())
    }

    /// The time until the next [`Database::step`]. `None` if there is no background work.
    pub fn due_in(&self) -> Option<Duration> {
        self.cursors.values().filter_map(Cursor::due_in).chain(self.scheduler.due_in()).min()
    }

    fn answer(&mut self, id: u32, work: impl FnOnce(&mut Self) -> Result<(), ReqlError>) -> Vec<Reply> {
        self.call(|this| {
            if let Err(error) = work(this) {
                this.fail(id, &error);
            }
        })
    }

    fn call(&mut self, work: impl FnOnce(&mut Self)) -> Vec<Reply> {
        let Options { timeout, abort, .. } = self.options;
        let _watchdog = self.scheduler.watchdog("abort", ABORT_AFTER_MIN.max(timeout * 2), move || {
            abort();
            None
        });
        self.scheduler.clone().scope(|| {
            work(self);
            self.settle()
        })
    }

    /// Builds new indexes, and advances the cursors that have work.
    fn settle(&mut self) -> Vec<Reply> {
        self.scheduler.finish_jobs();
        let due: Vec<_> =
            self.cursors.extract_if(.., |_, cursor| cursor.due_in() == Some(Duration::ZERO)).collect();
        for (id, cursor) in due {
            if let Err(error) = self.advance(id, cursor, None) {
                self.fail(id, &error);
            }
        }
        std::mem::take(&mut self.replies)
    }

    fn receive(&mut self, id: u32, message: &[u8]) -> Result<(), ReqlError> {
        let query = decode_query_within(message, Some(&self.executor.parse_budget()))?;
        match query {
            Query::Start(query) => self.start(id, query),
            Query::Continue => {
                let ended = || {
                    ReqlError::op_failed(
                        "The cursor has ended, because the database was restarted after an error.",
                    )
                };
                self.cursors.get_mut(&id).map(Cursor::request).ok_or_else(ended)
            }
            Query::Stop => {
                self.cursors.remove(&id);
                self.succeed(id, ResponseType::SuccessSequence, &[], Some(&[]), None)
            }
            _ => Err(unavailable("This kind of request", "a server")),
        }
    }

    fn start(&mut self, id: u32, query: Box<StartQuery>) -> Result<(), ReqlError> {
        check_terms(&query.ast)?;
        if GROWING.iter().any(|term| query.ast.has(*term)) {
            (self.options.before_growth)()?;
        }
        let limits = BatchLimits::of(&query);
        let cancel = Cancel::default();
        let principal = Principal::embedded_admin();
        let request = Request { query, principal, cancel: cancel.clone(), memory: Arc::default() };
        let answer =
            self.in_time(cancel.clone(), || self.executor.run(request).map_err(|failure| failure.error))?;
        let profile = answer.profile.as_ref();
        let source = match answer.outcome {
            Outcome::Atom(value) => {
                return self.succeed(id, ResponseType::SuccessAtom, &[value], None, profile);
            }
            Outcome::Stream(stream) => Source::Stream(stream),
            Outcome::Feed(feed) => Source::Feed(feed),
        };
        self.advance(id, Cursor::new(source, limits, cancel), profile)
    }

    /// Replies with the next batch if there is one, and keeps the cursor unless it has ended.
    fn advance(&mut self, id: u32, mut cursor: Cursor, profile: Option<&Datum>) -> Result<(), ReqlError> {
        if let Some(Batch { rows, has_more }) = self.in_time(cursor.cancel.clone(), || cursor.advance())? {
            let kind = if has_more { ResponseType::SuccessPartial } else { ResponseType::SuccessSequence };
            self.succeed(id, kind, &rows, Some(&cursor.notes()), profile)?;
            if !has_more {
                return Ok(());
            }
        }
        self.cursors.insert(id, cursor);
        Ok(())
    }

    /// Terminates work at the time limit, because the host cannot interrupt it without losing the data.
    fn in_time<T>(
        &self,
        cancel: Cancel,
        work: impl FnOnce() -> Result<T, ReqlError>,
    ) -> Result<T, ReqlError> {
        let is_late = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_late);
        let _watchdog = self.scheduler.watchdog("timeout", self.options.timeout, move || {
            flag.store(true, Ordering::Relaxed);
            cancel.terminate();
            None
        });
        work().map_err(|error| {
            if !is_late.load(Ordering::Relaxed) {
                return error;
            }
            ReqlError::resource_limit(format!(
                "The query was stopped after {} ms (`timeoutMs`). Outside a transaction, the writes that it has made remain.",
                self.options.timeout.as_millis()
            ))
        })
    }

    fn succeed(
        &mut self,
        id: u32,
        kind: ResponseType,
        rows: &[Datum],
        notes: Option<&[ResponseNote]>,
        profile: Option<&Datum>,
    ) -> Result<(), ReqlError> {
        let mut frame = Vec::new();
        let mut writer = ResponseWriter::begin(Token(id.into()), kind, &mut frame);
        rows.iter().try_for_each(|row| writer.row(row))?;
        writer.finish(notes, profile);
        self.replies.push(Reply { id, error: None, frame });
        Ok(())
    }

    fn fail(&mut self, id: u32, error: &ReqlError) {
        let mut frame = Vec::new();
        write_error(Token(id.into()), error, None, &mut frame);
        self.replies.push(Reply { id, error: Some(error.kind), frame });
    }
}
