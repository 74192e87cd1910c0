//! Which queries can run on the server that a driver is connected to, although another server leads.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use photondb_reql::{
    Ast, Effect, Query, READ_MODE, StartQuery, TermId, TermType, TransactionMode, decode_query, may_write,
};

/// The term `changes` in the wire form.
static CHANGES: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("152"));
const SYSTEM_DATABASE: &str = "rethinkdb";
/// The beginning of most queries in the wire form. The number of the outermost term follows.
const START: &[u8] = b"[1,[";
/// The read mode that allows old data.
const OUTDATED: &str = "outdated";

/// Whether a query is a changefeed, which runs on the server that the client is connected to.
pub fn is_feed(request: &[u8]) -> bool {
    // Decoding is only necessary if an array begins with the number of the term.
    let begins_array = |at: usize| request[..at].trim_ascii_end().ends_with(b"[");
    if is_plain_write(request) || !CHANGES.find_iter(request).any(begins_array) {
        return false;
    }
    let Ok(Query::Start(query)) = decode_query(request) else { return false };
    query.ast.has(TermType::Changes) && !query.explain && !may_write(&query)
}

/// Whether a query certainly only reads documents of stored tables, so that every server with all data returns the
/// same. Changefeeds are not included.
pub fn is_read_of_tables(request: &[u8]) -> bool {
    if is_plain_write(request) {
        return false;
    }
    let Ok(Query::Start(query)) = decode_query(request) else { return false };
    let ast = &query.ast;
    let returns_rows = !query.explain && query.optarg("explain").is_none() && !query.flag("noreply", false);
    returns_rows
        && !is_part_of_transaction(&query)
        && ast.has(TermType::Table)
        && all_terms(&query, |node| is_same_everywhere(ast, node))
}

/// Whether a query accepts old data of all its tables.
pub fn accepts_old_data(request: &[u8]) -> bool {
    // Decoding is only necessary for queries that contain the word.
    static WORD: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new(OUTDATED));
    if WORD.find(request).is_none() {
        return false;
    }
    let Ok(Query::Start(query)) = decode_query(request) else { return false };
    let ast = &query.ast;
    query.transaction_mode().is_none()
        && all_terms(&query, |node| {
            let own =
                ast.optargs(node).iter().find(|(name, _)| name.as_str() == READ_MODE).map(|(_, mode)| *mode);
            let mode = own.or_else(|| query.optarg(READ_MODE)).and_then(|mode| ast.constant(mode)?.as_str());
            ast.term_type(node) != TermType::Table || mode == Some(OUTDATED)
        })
}

/// Whether a server can answer a query by itself while the cluster has lost its majority: it reads no documents of
/// stored tables, and changes nothing except by an emergency repair.
pub fn needs_no_leader(request: &[u8]) -> bool {
    let Ok(Query::Start(query)) = decode_query(request) else { return false };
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
        && !is_part_of_transaction(&query)
        && !is_stored_table(&ast.root())
        && all_terms(&query, is_possible)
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
fn all_terms(query: &StartQuery, condition: impl Fn(TermId) -> bool) -> bool {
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
            assert_eq!(is_feed(request.as_bytes()), expected, "{request}");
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
            assert_eq!(is_read_of_tables(request.as_bytes()), expected, "{request}");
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
            assert_eq!(needs_no_leader(request_of(query, options).as_bytes()), expected, "{query}");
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
            assert_eq!(accepts_old_data(request.as_bytes()), expected, "{request}");
        }
    }
}
