//! Describes a query of ReQL, or a call between servers, from its wire form.

use bytes::Bytes;
use photondb_reql::{Ast, Query, StartQuery, TermId, TermType, WRITING_CALL_QUERY_TYPE, decode_query};
use photondb_server::RecordedQuery;
use photondb_server::procedures::Call;

use super::{Operation, TEXT_LENGTH_MAX};

/// The database of a query that names none.
const DEFAULT_DATABASE: &str = "test";
/// How drivers begin a query. The number of its outermost term follows.
const START: &str = "[1,[";
/// The name of a message with SQL on the port for drivers. It has the type of a call, but an object and no procedure.
const SQL_REQUEST: &str = "SQL request";

/// `body` may be only the beginning of the frame.
pub(super) fn operation(body: Bytes) -> Operation {
    if let Ok(envelope) = Call::from_envelope(&body) {
        return call(Some(envelope));
    }
    if body.starts_with(format!("[{WRITING_CALL_QUERY_TYPE},{{").as_bytes()) {
        return named(Some(SQL_REQUEST));
    }
    match decode_query(&body) {
        Ok(Query::Start(start)) => query(&start, &body),
        Ok(Query::Call { .. }) => call(Call::decode(&body).ok()),
        Ok(Query::Backup(_)) => named(Some("backup")),
        Ok(Query::Compact) => named(Some("compact")),
        _ => named(outermost_term(&body).map(method)),
    }
}

fn named(name: Option<&str>) -> Operation {
    Operation { name: name.map(str::to_owned), ..Operation::default() }
}

fn call(call: Option<Call>) -> Operation {
    Operation { procedure: call.map(|call| call.procedure().to_owned()), ..named(Some("CALL")) }
}

fn query(query: &StartQuery, wire: &[u8]) -> Operation {
    let ast = &query.ast;
    let recorded = RecordedQuery::new(query, wire, TEXT_LENGTH_MAX);
    let name = if query.explain { "explain" } else { method(ast.term_type(ast.root())) };

    // The table with which the chain of methods begins is the one that they read or write.
    let mut chain = std::iter::successors(Some(ast.root()), |term| ast.args(*term).first().copied());
    let table = chain.find(|term| ast.term_type(*term) == TermType::Table);
    let (database, table) = match table.map(|table| ast.args(table)) {
        Some(&[database, table]) => (database_name(ast, database), string(ast, table)),
        Some(&[table]) if query.optarg("db").is_none() => (Some(DEFAULT_DATABASE), string(ast, table)),
        Some(&[table]) => (recorded.database.as_deref(), string(ast, table)),
        _ => (recorded.database.as_deref(), None),
    };

    Operation {
        database: database.map(str::to_owned),
        table: table.map(str::to_owned),
        text: Some(recorded.outline),
        ..named(Some(name))
    }
}

/// The name of a term in drivers.
fn method(term: TermType) -> &'static str {
    term.info().method
}

/// `None` if the name is computed.
fn database_name(ast: &Ast, term: TermId) -> Option<&str> {
    match (ast.term_type(term), ast.args(term)) {
        (TermType::Db, &[name]) => string(ast, name),
        _ => None,
    }
}

fn string(ast: &Ast, term: TermId) -> Option<&str> {
    ast.constant(term)?.as_str()
}

/// What can be said of a query that is cut off or malformed.
fn outermost_term(body: &[u8]) -> Option<TermType> {
    let significant = body.iter().filter(|byte| !byte.is_ascii_whitespace());
    let beginning: String = significant.take(2 * START.len() + 1).map(|byte| char::from(*byte)).collect();
    let (number, _) = beginning.strip_prefix(START)?.split_once(',')?;
    TermType::from_id(number.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use photondb_reql::encode;
    use photondb_reql::text::TextQuery;

    use super::*;

    const QUERIES: [(&str, &str, Option<&str>, &str); 5] = [
        ("r.table('t').insert({secret: 'secret'})", "{}", Some("test"), "insert t"),
        ("r.db('d').table('t').get('secret').update({a: r.row('secret')})", "{}", Some("d"), "update t"),
        ("r.table('t').eqJoin('secret', r.table('u')).count()", r#"{"db":[14,["d"]]}"#, Some("d"), "count t"),
        ("r.db(r.add('secret', 'b')).table(r.add('secret', 'b')).delete()", "{}", None, "delete"),
        ("r.error('secret')", r#"{"auth":{"uid":"secret"}}"#, None, "error"),
    ];

    fn wire(text: &str, options: &str) -> Vec<u8> {
        let query = TextQuery::parse(text).expect(text);
        [b"[1,", &encode(&query.ast, query.ast.root())[..], b",", options.as_bytes(), b"]"].concat()
    }

    #[test]
    fn queries_have_an_operation_and_a_target() {
        for (text, options, database, summary) in QUERIES {
            let described = operation(wire(text, options).into());
            assert_eq!(
                (described.database.as_deref(), described.summary().as_deref()),
                (database, Some(summary))
            );
            assert!(!format!("{described:?}").contains("secret"), "{described:?}");
        }

        let call = Call::writing("resp", "secret".into(), Bytes::from_static(b"secret"));
        for frame in [call.to_envelope(), call.encode().expect("a query")] {
            assert_eq!(operation(frame.into()).summary().as_deref(), Some("CALL resp"));
        }
    }

    #[test]
    fn a_message_with_sql_has_a_name_and_no_text() {
        let frame = Bytes::from_static(br#"[103,{"sql":"SELECT 'secret'"}]"#);
        assert_eq!(operation(frame), named(Some(SQL_REQUEST)));
    }

    #[test]
    fn a_query_that_is_cut_off_keeps_only_its_operation() {
        for seed in 0..500 {
            let mut random = fastrand::Rng::with_seed(seed);
            let (text, options, _, summary) = QUERIES[random.usize(..QUERIES.len())];
            let mut wire = wire(text, options);
            let length = random.usize(..wire.len());
            wire.truncate(length);

            let name = if length > START.len() + 2 { summary.split(' ').next() } else { None };
            assert_eq!(operation(wire.into()), named(name), "{seed}");
        }
    }
}
