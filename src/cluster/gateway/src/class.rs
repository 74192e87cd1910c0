//! Classifies queries in their wire form for the router.

use std::cell::OnceCell;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use photondb_reql::{
    Ast, Effect, ErrorKind, Query, READ_MODE, StartQuery, TermId, TermType, TransactionMode, decode_query,
    may_write,
};
use photondb_router::{Class, Effects};

use crate::effects::effects;
use crate::partitioned::{AcceptsWrites, is_write_by_keys, names_table};
use crate::queries::FEED_BARRIER;

/// The errors with which a replica declines a read. What a server keeps in memory, such as the progress of an index, can
/// differ, and the leader's state counts.
pub const SERVER_DEPENDENT_ERRORS: [ErrorKind; 2] = [ErrorKind::OpFailed, ErrorKind::Permission];

/// The term `changes` in the wire form.
static CHANGES: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("152"));
const SYSTEM_DATABASE: &str = "rethinkdb";
/// The beginning of most queries in the wire form. The number of the outermost term follows.
const START: &[u8] = b"[1,[";
/// The read mode that allows old data.
const OUTDATED: &str = "outdated";

/// The class of a request in its wire form, which is only decoded if that is necessary.
pub struct QueryClass<'a> {
    request: &'a [u8],
    decoded: OnceCell<Option<Box<StartQuery>>>,
    sender: Option<Sender<'a>>,
    partitions: Option<AcceptsWrites<'a>>,
    /// Whether the router has already chosen the read replica.
    is_at_replica: bool,
}

/// What the gateway knows about the client of a request.
pub(crate) struct Sender<'a> {
    /// Whether it expects the responses in the order of its requests, which only a single database ensures.
    pub(crate) expects_order: bool,
    /// Whether one of its queries with `noreply` is under way.
    pub(crate) has_noreply: &'a dyn Fn() -> bool,
}

impl<'a> QueryClass<'a> {
    /// The class of a request by itself.
    pub fn new(request: &'a [u8]) -> Self {
        Self { request, decoded: OnceCell::new(), sender: None, partitions: None, is_at_replica: false }
    }

    /// The class of a request that arrives at the gateway.
    pub(crate) fn sent_by(sender: Sender<'a>, request: &'a [u8]) -> Self {
        Self { sender: Some(sender), ..Self::new(request) }
    }

    /// The class of a request in the lane to the read replica.
    pub(crate) fn at_replica(request: &'a [u8]) -> Self {
        Self { is_at_replica: true, ..Self::new(request) }
    }

    /// Names the partitioned tables, if there are any.
    #[must_use]
    pub fn with_partitions(self, partitions: Option<AcceptsWrites<'a>>) -> Self {
        Self { partitions, ..self }
    }

    /// The query that the request starts.
    fn query(&self) -> Option<&StartQuery> {
        let decode = || match decode_query(self.request) {
            Ok(Query::Start(query)) => Some(query),
            _ => None,
        };
        self.decoded.get_or_init(decode).as_deref()
    }
}

impl Class for QueryClass<'_> {
    fn effects(&self) -> Effects {
        effects(self.request)
    }

    fn is_feed(&self) -> bool {
        // The barrier must reach the server that runs the feeds.
        if FEED_BARRIER == self.request {
            return true;
        }
        // Decoding is only necessary if an array begins with the number of the term.
        let begins_array = |at: usize| self.request[..at].trim_ascii_end().ends_with(b"[");
        !is_plain_write(self.request)
            && CHANGES.find_iter(self.request).any(begins_array)
            && self
                .query()
                .is_some_and(|query| query.ast.has(TermType::Changes) && !query.explain && !may_write(query))
    }

    fn is_read_of_tables(&self) -> bool {
        let expects_order = self.sender.as_ref().is_some_and(|sender| sender.expects_order);
        !expects_order && !is_plain_write(self.request) && self.query().is_some_and(is_read_of_tables)
    }

    fn is_write_to_partitions(&self) -> bool {
        let Some(accepts) = self.partitions else {
            return self.is_at_replica && is_plain_write(self.request);
        };
        self.sender.as_ref().is_none_or(|sender| !sender.expects_order)
            && is_plain_write(self.request)
            && names_table(self.request, accepts)
            && self.query().is_some_and(|query| is_write_by_keys(query, accepts))
    }

    fn accepts_old_data(&self) -> bool {
        // Decoding is only necessary for queries that contain the word.
        static WORD: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(OUTDATED));
        !is_plain_write(self.request)
            && WORD.find(self.request).is_some()
            && self.query().is_some_and(accepts_old_data)
    }

    fn needs_no_quorum(&self) -> bool {
        self.query().is_some_and(needs_no_quorum)
    }

    fn waits_for_quorum(&self) -> bool {
        self.sender.is_some()
    }

    fn follows_pending_writes(&self) -> bool {
        self.sender.as_ref().is_some_and(|sender| (sender.has_noreply)())
    }
}

/// Whether a query certainly only reads documents of stored tables, so that every server with all data returns the
/// same. Changefeeds are not included.
fn is_read_of_tables(query: &StartQuery) -> bool {
    let ast = &query.ast;
    let returns_rows = !query.explain && query.optarg("explain").is_none() && !query.flag("noreply", false);
    returns_rows
        && !is_part_of_transaction(query)
        && ast.has(TermType::Table)
        && all_terms(query, |node| is_same_everywhere(ast, node))
}

/// Whether a query accepts old data of all its tables.
fn accepts_old_data(query: &StartQuery) -> bool {
    let ast = &query.ast;
    query.transaction_mode().is_none()
        && all_terms(query, |node| {
            let own =
                ast.optargs(node).iter().find(|(name, _)| name.as_str() == READ_MODE).map(|(_, mode)| *mode);
            let mode = own.or_else(|| query.optarg(READ_MODE)).and_then(|mode| ast.constant(mode)?.as_str());
            ast.term_type(node) != TermType::Table || mode == Some(OUTDATED)
        })
}

/// Whether a server can answer a query by itself while the cluster has lost its majority: it reads no documents of
/// stored tables, and changes nothing except by an emergency repair.
fn needs_no_quorum(query: &StartQuery) -> bool {
    let ast = &query.ast;
    let is_system = |db: TermId| {
        let name = || ast.args(db).first().and_then(|name| ast.constant(*name)?.as_str());
        ast.term_type(db) == TermType::Db && name() == Some(SYSTEM_DATABASE)
    };
    let is_stored_table = |node: &TermId| {
        let database =
            || if let [database, _] = ast.args(*node) { Some(*database) } else { query.optarg("db") };
        ast.term_type(*node) == TermType::Table && !database().is_some_and(is_system)
    };
    let is_possible = |node: TermId| {
        let options = || ast.optargs(node).iter();
        match ast.term_type(node) {
            TermType::Config | TermType::Status | TermType::Wait | TermType::IndexList => true,
            TermType::Reconfigure => options().any(|(name, _)| name.as_str() == "emergency_repair"),
            term => {
                let mut operands = ast.args(node).iter().chain(options().map(|(_, option)| option));
                matches!(term.info().effect, Effect::Read | Effect::Describe)
                    && !operands.any(is_stored_table)
            }
        }
    };
    !query.flag("noreply", false)
        && !is_part_of_transaction(query)
        && !is_stored_table(&ast.root())
        && all_terms(query, is_possible)
}

/// Whether a query belongs to an open transaction, which only the leader has.
pub(crate) fn is_part_of_transaction(query: &StartQuery) -> bool {
    matches!(query.transaction_mode(), Some(TransactionMode::Part(_)))
}

/// Whether the outermost term writes. That is the case for most writes, which therefore need not be decoded here.
pub(crate) fn is_plain_write(request: &[u8]) -> bool {
    let digits =
        request.strip_prefix(START).unwrap_or_default().iter().take_while(|byte| byte.is_ascii_digit());
    let number =
        digits.fold(0_u64, |number, digit| number.saturating_mul(10).saturating_add(u64::from(digit - b'0')));
    TermType::from_id(number).is_some_and(|term| term.info().effect.is_write())
}

/// Whether a term depends on nothing but documents and its arguments.
fn is_same_everywhere(ast: &Ast, node: TermId) -> bool {
    match ast.term_type(node) {
        TermType::Db => !may_be_system_database(ast, node),
        TermType::Changes => false,
        term => term.info().effect == Effect::Read,
    }
}

fn may_be_system_database(ast: &Ast, node: TermId) -> bool {
    let name = || ast.args(node).first().and_then(|name| ast.constant(*name)?.as_str());
    ast.term_type(node) == TermType::Db && name().is_none_or(|name| name == SYSTEM_DATABASE)
}

/// Whether a condition is true for all terms of a query and its options.
pub(crate) fn all_terms(query: &StartQuery, condition: impl Fn(TermId) -> bool) -> bool {
    let ast = &query.ast;
    let mut nodes: Vec<TermId> = query.optargs.iter().map(|(_, option)| *option).collect();
    nodes.push(ast.root());
    while let Some(node) = nodes.pop() {
        if !condition(node) {
            return false;
        }
        nodes.extend(ast.args(node));
        nodes.extend(ast.optargs(node).iter().map(|(_, option)| *option));
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request_of::{request_of, term_of};

    #[test]
    fn changefeeds() {
        for (request, expected) in [
            (request_of("r.table('t').changes()", r#"{"db":[14,["test"]]}"#), true),
            (request_of("r.db('a').table('t').changes()", "{}"), true),
            (request_of("r.table('t')", "{}"), false),
            // The number 152 is `changes` only as the first element of an array.
            (request_of("r.expr(152).add(1)", "{}"), false),
            ("[1,[152]]".to_owned(), false),
            (request_of("r.db('rethinkdb').table('jobs').changes()", "{}"), true),
            (request_of("r.table('t').insert({a: 1}).changes()", "{}"), false),
            (format!("[100,{}]", term_of("r.table('t').changes()")), false),
        ] {
            assert_eq!(QueryClass::new(request.as_bytes()).is_feed(), expected, "{request}");
        }
    }

    #[test]
    fn reads_of_stored_tables() {
        for (request, expected) in [
            (request_of("r.table('t').get(56)", r#"{"db":[14,["test"]]}"#), true),
            // Some drivers write spaces.
            (
                r#" [1, [43, [[39, [[15, [[14, ["a"]], "t"]], {"a": 1}]]]], {"profile": true}]"#.to_owned(),
                true,
            ),
            (request_of("r.table('t').eqJoin('a', r.table('u'))", "{}"), true),
            // No table.
            ("[1,7]".to_owned(), false),
            ("[2]".to_owned(), false),
            ("[1,[16,[[15,".to_owned(), false),
            // Writes, also within a function and in an option.
            (request_of("r.table('t').insert({a: 1})", "{}"), false),
            (request_of("r.table('t').forEach(row => r.table('t').insert({a: row}))", "{}"), false),
            (
                request_of(
                    "r.table('t')",
                    &format!(r#"{{"db":{}}}"#, term_of("r.do(r.db('test'), r.table('t').delete())")),
                ),
                false,
            ),
            // `noreply` has no answer, and the plan depends on the leader.
            (request_of("r.table('t')", r#"{"noreply":true}"#), false),
            (request_of("r.table('t')", r#"{"explain":true}"#), false),
            (format!("[100,{}]", term_of("r.table('t')")), false),
            (request_of("r.table('t').changes()", "{}"), false),
            (request_of("r.table('t').info()", "{}"), false),
            (request_of("r.table('t').indexStatus()", "{}"), false),
            (request_of("r.table('t').status()", "{}"), false),
            (request_of("[r.tableList(), r.table('t').count()]", "{}"), false),
            (request_of("r.table('t').wait()", "{}"), false),
            (request_of("r.table('t').map(row => r.http('http://localhost:1/'))", "{}"), false),
            // Only the leader has open transactions.
            (request_of("r.table('t')", r#"{"read_mode":"serializable"}"#), true),
            (request_of("r.table('t')", r#"{"read_mode":{"transaction":"a"}}"#), false),
            // System tables.
            (request_of("r.db('rethinkdb').table('jobs')", "{}"), false),
            (request_of("r.table('jobs')", r#"{"db":[14,["rethinkdb"]]}"#), false),
            (request_of("r.db(r.expr({a: 'rethinkdb'})('a')).table('jobs')", "{}"), false),
        ] {
            assert_eq!(QueryClass::new(request.as_bytes()).is_read_of_tables(), expected, "{request}");
        }
    }

    #[test]
    fn queries_without_a_leader() {
        const SYSTEM: &str = r#"{"db":[14,["rethinkdb"]]}"#;
        for (query, options, expected) in [
            ("r.expr(1).add(1)", "{}", true),
            ("r.tableList().map(name => r.table(name).status())", "{}", true),
            ("r.db('rethinkdb').table('current_issues').count()", "{}", true),
            ("r.table('table_status')", SYSTEM, true),
            ("r.table('t').reconfigure({emergencyRepair: 'unsafe_rollback'})", "{}", true),
            ("r.table('t').wait()", "{}", true),
            ("r.table('t').wait()", r#"{"noreply":true}"#, false),
            ("r.table('t').reconfigure({shards: 1, replicas: 1})", "{}", false),
            ("r.table('t')", "{}", false),
            ("r.db('test').table('t').count()", SYSTEM, false),
            ("r.table(r.table('names').nth(0)).status()", "{}", false),
            ("r.expr({rows: r.table('t')})", "{}", false),
            ("r.db('rethinkdb').table('users').delete()", "{}", false),
            ("r.db('rethinkdb').table('table_status').changes()", "{}", true),
            ("r.table('t').changes()", "{}", false),
            ("r.table('t').get(1).changes()", "{}", false),
        ] {
            assert_eq!(
                QueryClass::new(request_of(query, options).as_bytes()).needs_no_quorum(),
                expected,
                "{query}"
            );
        }
    }

    #[test]
    fn reads_of_old_data() {
        const OUTDATED: &str = r#"{"read_mode":"outdated"}"#;
        for (query, options, expected) in [
            ("r.table('t', {readMode: 'outdated'})", "{}", true),
            ("r.table('t')", OUTDATED, true),
            ("r.table('t', {readMode: 'outdated'})", r#"{"read_mode":"serializable"}"#, false),
            ("r.table('t', {readMode: 'single'})", OUTDATED, false),
            ("r.table('t', {readMode: 'outdated'}).union(r.table('u'))", "{}", false),
            ("r.table('t').get('outdated')", "{}", false),
            ("r.table('t')", "{}", false),
        ] {
            let request = request_of(query, options);
            assert_eq!(QueryClass::new(request.as_bytes()).accepts_old_data(), expected, "{request}");
        }
    }
}
