//! Decoding queries from their JSON wire format.

use photondb_datum::{Datum, Text};
use smallvec::SmallVec;

use crate::check::{check, check_query};
use crate::lexer::Kind;
use crate::term::GLOBAL_OPTARGS;
use crate::term_decoder::TermDecoder;
use crate::{Ast, Backtrace, ReqlError, TermId, TreeBudget};

/// The query type for running a query.
pub(crate) const START_QUERY_TYPE: u64 = 1;
/// The query type for the plan of a query. Those of RethinkDB end at 5.
pub const EXPLAIN_QUERY_TYPE: u64 = 100;
/// The query type for a physical backup.
pub const BACKUP_QUERY_TYPE: u64 = 101;

/// The query type for compacting the data file.
pub const COMPACT_QUERY_TYPE: u64 = 102;
/// The query type with which a server passes on the call of a procedure that may write.
pub const WRITING_CALL_QUERY_TYPE: u64 = 103;
/// The same for a procedure that only reads.
pub const READING_CALL_QUERY_TYPE: u64 = 104;

/// A request of a driver.
#[derive(Clone, Debug, PartialEq)]
pub enum Query {
    /// Run a query, or return its plan.
    Start(Box<StartQuery>),
    /// Send the next batch.
    Continue,
    /// End the query and discard its results.
    Stop,
    /// Reply when all queries with `noreply` are done.
    NoreplyWait,
    /// Return the name and id of the server.
    ServerInfo,
    /// Send a physical backup: of everything, or of the changes since a mark of the log.
    Backup(Option<Text>),
    /// Compact the data file, to return unused space to the file system.
    Compact,
    /// Run a procedure for the client of another protocol. The server reads the rest of the request.
    Call {
        /// Whether it may write.
        writes: bool,
    },
}

/// A query to run.
#[derive(Clone, Debug, PartialEq)]
pub struct StartQuery {
    /// The query. Global options are in the same tree, without a parent.
    pub ast: Ast,
    /// The global options, as expressions.
    pub optargs: GlobalOptions,
    /// Whether the plan is requested instead of the result.
    pub explain: bool,
}

/// The global options of a query, which are nodes of its tree.
pub type GlobalOptions = SmallVec<[(Text, TermId); 4]>;

impl StartQuery {
    /// Checks a query that was built as a tree. `optargs` are nodes of the tree without parents.
    pub fn of_tree(ast: Ast, optargs: GlobalOptions, explain: bool) -> Result<Self, ReqlError> {
        let query = Self { ast, optargs, explain };
        query.check(false)?;
        Ok(query)
    }

    /// Checks the names of the options and, unless that was done while decoding, all terms.
    fn check(&self, is_checked: bool) -> Result<(), ReqlError> {
        // Errors of options precede those of the term.
        for (name, value) in &self.optargs {
            check_option_name(name)?;
            if !is_checked {
                // Backtraces refer to the term of the query. Options have no place in them.
                check_query(&self.ast, *value).map_err(|error| error.at(Backtrace::new()))?;
            }
        }
        if is_checked { Ok(()) } else { check_query(&self.ast, self.ast.root()) }
    }

    /// The expression of a global option.
    pub fn optarg(&self, name: &str) -> Option<TermId> {
        self.optargs.iter().find(|(key, _)| key.as_str() == name).map(|(_, id)| *id)
    }

    /// Sets a global option to a literal.
    pub fn set_option(&mut self, name: &'static str, value: Datum) {
        self.optargs.retain(|(key, _)| key.as_str() != name);
        self.optargs.push((Text::from_static(name), self.ast.add_constant(value)));
    }

    /// The value of a global option, if it is a literal.
    pub fn constant_optarg(&self, name: &str) -> Option<&Datum> {
        self.ast.constant(self.optarg(name)?)
    }

    /// Whether it has the option [`EXACT_TIMES`].
    pub fn has_exact_times(&self) -> bool {
        let (name, value) = EXACT_TIMES;
        self.constant_optarg(name).and_then(Datum::as_str) == Some(value)
    }

    /// A global option that must be known before the query runs, such as `noreply`. Returns the
    /// default unless the option is a literal boolean.
    pub fn flag(&self, name: &str, default: bool) -> bool {
        match self.constant_optarg(name) {
            Some(Datum::Bool(value)) => *value,
            _ => default,
        }
    }
}

/// The run option with which the times in a query keep their microseconds. Other servers accept and ignore it.
pub const EXACT_TIMES: (&str, &str) = ("time_format", "exact");

/// Decodes a query from a driver: `[type, term, options]`.
pub fn decode_query(text: &[u8]) -> Result<Query, ReqlError> {
    decode_query_within(text, None)
}

/// Like [`decode_query`]. The memory of a large tree is taken from a budget before it is built.
pub fn decode_query_within(text: &[u8], budget: Option<&dyn TreeBudget>) -> Result<Query, ReqlError> {
    // Shortcut for the usual text, which drivers send for each batch of a feed.
    if text == b"[2]" {
        return Ok(Query::Continue);
    }
    let mut decoder = TermDecoder::new(text, budget);
    let (query, has_rounded) = photondb_datum::pseudo::noting_rounded_times(|| envelope(&mut decoder));
    let mut query = query?;
    decoder.lexer.end()?;
    if has_rounded && let Query::Start(start) = &mut query {
        if start.has_exact_times() {
            drop(query);
            return photondb_datum::pseudo::keeping_microseconds(|| {
                envelope(&mut TermDecoder::new(text, None))
            });
        }
        start.ast.set_text_with_microseconds(text);
    }
    Ok(query)
}

/// Decodes and checks a single term, such as a stored index function.
pub fn decode_term(text: &[u8]) -> Result<Ast, ReqlError> {
    decode_term_within(text, None)
}

/// Like [`decode_term`]. The memory of a large tree is taken from a budget before it is built.
pub fn decode_term_within(text: &[u8], budget: Option<&dyn TreeBudget>) -> Result<Ast, ReqlError> {
    let mut decoder = TermDecoder::new(text, budget);
    let root = decoder.node()?;
    decoder.lexer.end()?;
    decoder.ast.set_root(root);
    check(&decoder.ast, root)?;
    Ok(decoder.ast)
}

fn envelope(decoder: &mut TermDecoder<'_>) -> Result<Query, ReqlError> {
    let kind = decoder.lexer.kind()?;
    if kind != Kind::Array {
        let message = format!("Expected a query to be an array, but found {}.", kind.name());
        return Err(envelope_error(&message));
    }
    let mut first = true;
    decoder.lexer.expect(b'[')?;
    if !decoder.lexer.element(&mut first, b']')? {
        return Err(count_error(0));
    }
    let kind = decoder.lexer.kind()?;
    if kind != Kind::Number {
        let message = format!("Expected a query type as a number, but found {}.", kind.name());
        return Err(envelope_error(&message));
    }
    let (number, text) = decoder.number()?;
    let query = match number {
        Some(START_QUERY_TYPE) => return start_query(decoder, false),
        Some(EXPLAIN_QUERY_TYPE) => return start_query(decoder, true),
        Some(BACKUP_QUERY_TYPE) => return backup(decoder),
        Some(2) => Query::Continue,
        Some(3) => Query::Stop,
        Some(4) => Query::NoreplyWait,
        Some(5) => Query::ServerInfo,
        Some(COMPACT_QUERY_TYPE) => Query::Compact,
        Some(WRITING_CALL_QUERY_TYPE) => Query::Call { writes: true },
        Some(READING_CALL_QUERY_TYPE) => Query::Call { writes: false },
        _ => {
            return Err(envelope_error(&format!(
                "Unrecognized QueryType: {}.",
                String::from_utf8_lossy(text)
            )));
        }
    };
    let mut count = 1;
    while decoder.lexer.element(&mut first, b']')? {
        decoder.lexer.value()?;
        count += 1;
    }
    if count > 3 { Err(count_error(count)) } else { Ok(query) }
}

/// `[101]`, or `[101, "mark"]`.
fn backup(decoder: &mut TermDecoder<'_>) -> Result<Query, ReqlError> {
    let (mut first, mut mark, mut count) = (false, None, 1);
    while decoder.lexer.element(&mut first, b']')? {
        count += 1;
        if decoder.lexer.kind()? != Kind::String {
            return Err(envelope_error("Expected the mark of a log as a string."));
        }
        let text = decoder.lexer.scalar()?;
        mark = text.get(1..text.len() - 1).and_then(|text| std::str::from_utf8(text).ok()).map(Text::from);
    }
    if count > 2 { Err(count_error(count)) } else { Ok(Query::Backup(mark)) }
}

fn start_query(decoder: &mut TermDecoder<'_>, explain: bool) -> Result<Query, ReqlError> {
    let mut first = false;
    if !decoder.lexer.element(&mut first, b']')? {
        let name = if explain { "an EXPLAIN" } else { "a START" };
        return Err(envelope_error(&format!("Expected a term in {name} query.")));
    }
    let root = decoder.node()?;
    decoder.ast.set_root(root);
    let mut optargs = SmallVec::new();
    let mut count = 2;
    while decoder.lexer.element(&mut first, b']')? {
        count += 1;
        if count > 3 {
            decoder.lexer.value()?;
            continue;
        }
        let kind = decoder.lexer.kind()?;
        if kind != Kind::Object {
            let message = format!("Expected global optargs as an object, but found {}.", kind.name());
            return Err(envelope_error(&message));
        }
        optargs = global_optargs(decoder)?;
    }
    if count > 3 {
        return Err(count_error(count));
    }
    // Most queries were checked while decoding. If not, check in order to find the first error.
    let query = StartQuery { ast: std::mem::take(&mut decoder.ast), optargs, explain };
    query.check(decoder.is_checked)?;
    Ok(Query::Start(Box::new(query)))
}

fn global_optargs(decoder: &mut TermDecoder<'_>) -> Result<GlobalOptions, ReqlError> {
    let mut optargs = GlobalOptions::new();
    let mut first = true;
    decoder.lexer.expect(b'{')?;
    while decoder.lexer.element(&mut first, b'}')? {
        let name = decoder.key()?;
        let value = decoder.node()?;
        if optargs.iter().any(|(key, _)| *key == name) {
            let message = format!("Duplicate global optional argument: `{}`.", name.as_str());
            return Err(ReqlError::compile(message));
        }
        optargs.push((name, value));
        // At least one of so many names is unknown.
        if optargs.len() > GLOBAL_OPTARGS.len() {
            optargs.iter().try_for_each(|(name, _)| check_option_name(name))?;
        }
    }
    Ok(optargs)
}

fn check_option_name(name: &str) -> Result<(), ReqlError> {
    if GLOBAL_OPTARGS.contains(&name) {
        return Ok(());
    }
    Err(ReqlError::compile(format!("Unrecognized global optional argument `{name}`.")))
}

fn envelope_error(message: &str) -> ReqlError {
    ReqlError::client(format!("Server could not parse query: {message}"))
}

fn count_error(count: usize) -> ReqlError {
    envelope_error(&format!("Expected 1 to 3 elements in the top-level query, but found {count}."))
}
