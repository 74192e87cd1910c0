//! Selects the queries that begin on the thread of their connection.
//!
//! That saves the time for waking another thread, which is more than most queries need. While a query
//! runs, [`photondb_base::inline_budget`] limits how much it can read and compute there, and a query that
//! exceeds these limits begins again on another thread. So this only excludes queries that probably
//! exceed them, and those that cannot begin again.

use std::ops::Deref;

use photondb_base::limits::INLINE_ROWS_MAX;
use photondb_catalog::SYSTEM_DATABASE;
use photondb_datum::Datum;
use photondb_reql::{Ast, Node, TermId, TermType};

use crate::feeds::is_feed;

/// Maximum number of terms in such a query.
const TERMS_MAX: usize = 256;

/// A query that may be short.
struct Candidate<'a> {
    ast: &'a Ast,
    /// Whether row rules probably leave only a few rows of each table.
    has_small_tables: bool,
}

impl Deref for Candidate<'_> {
    type Target = Ast;

    fn deref(&self) -> &Ast {
        self.ast
    }
}

/// Whether a query is probably short.
pub(crate) fn is_cheap(ast: &Ast) -> bool {
    is_cheap_transaction(ast) && writes_last(ast) || is_cheap_feed(ast)
}

/// Whether a query only opens one changefeed. Dropping that undoes it, and it reads no more than its first rows.
fn is_cheap_feed(ast: &Ast) -> bool {
    use TermType as T;
    if ast.len() > TERMS_MAX || !ast.has(T::Changes) || !is_feed(ast, ast.root()) {
        return false;
    }

    let is_name = |id: &TermId| ast.constant(*id).and_then(Datum::as_str).is_some();
    let mut id = ast.root();
    loop {
        id = match (ast.term_type(id), ast.args(id)) {
            (T::Filter | T::Map | T::Merge | T::Pluck | T::Without, [rows, ..]) => *rows,
            (T::Bracket | T::GetField, [rows, name]) if is_name(name) => *rows,
            (T::Changes, [source]) => {
                return is_planned(&Candidate { ast, has_small_tables: false }, Some(*source));
            }
            _ => return false,
        };
    }
}

/// The same for a restricted principal, to whom a whole table is what `getAll` is to others.
pub(crate) fn is_cheap_under_rules(ast: &Ast) -> bool {
    ast.len() <= TERMS_MAX
        && is_short(&Candidate { ast, has_small_tables: true }, ast.root())
        && writes_last(ast)
}

/// Whether a query that is a transaction is probably short. It can begin again until its commit, whatever it has written.
pub(crate) fn is_cheap_transaction(ast: &Ast) -> bool {
    ast.len() <= TERMS_MAX && is_short(&Candidate { ast, has_small_tables: false }, ast.root())
}

/// Whether a query does nothing after its write but select parts of the result. A query that has written cannot begin
/// again, so later work would have no limit, and could not be cancelled.
fn writes_last(ast: &Ast) -> bool {
    use TermType as T;
    let mut last = ast.root();
    while let (T::Bracket | T::GetField | T::Nth | T::Pluck | T::Without, [subject, rest @ ..]) =
        (ast.term_type(last), ast.args(last))
        && rest.iter().all(|arg| ast.constant(*arg).is_some())
    {
        last = *subject;
    }
    ast.terms().all(|(id, term)| id == last || !term.info().effect.is_write())
}

/// Whether a term probably reads few rows of tables, and changes at most one.
fn is_short(ast: &Candidate<'_>, id: TermId) -> bool {
    let Node::Term { term, args, optargs } = ast.node(id) else { return true };
    let first = args.first().copied();
    let rest = |from: usize| args.iter().skip(from).all(|arg| is_short(ast, *arg));
    let args_are_short = match term {
        // These wait for others, or write repeatedly.
        TermType::Http | TermType::ForEach | TermType::Changes => false,
        TermType::Table => is_system_table(ast, args) || ast.has_small_tables && rest(0),
        TermType::Get
        | TermType::GetAll
        | TermType::Between
        | TermType::GetIntersecting
        | TermType::GetNearest
        | TermType::Info
        | TermType::TypeOf
        | TermType::Config
        | TermType::Status
        | TermType::IndexList
        | TermType::IndexStatus
        | TermType::GetWriteHook => (is_table(ast, first) || rest(0)) && rest(1),
        TermType::Update | TermType::Replace | TermType::Delete => {
            first.is_some_and(|first| ast.term_type(first) == TermType::Get) && rest(0)
        }
        TermType::Insert => {
            is_table(ast, first) && args.get(1).is_some_and(|arg| is_small_literal(ast, *arg)) && rest(1)
        }
        TermType::Ask => false,
        _ if term.info().effect.is_write() => false,
        TermType::EqJoin => {
            let (others, table) = args.split_at(args.len().min(2));
            is_table(ast, table.first().copied()) && others.iter().all(|arg| is_short(ast, *arg))
        }
        // The planner may find an index. If it does not, the query moves to another thread before it reads a row.
        TermType::Filter | TermType::Min | TermType::Max => is_planned(ast, first) && rest(1),
        TermType::InnerJoin | TermType::OuterJoin => {
            first.is_some_and(|left| is_short(ast, left)) && is_planned(ast, args.get(1).copied()) && rest(2)
        }
        TermType::Limit => {
            let few = args.get(1).and_then(|arg| ast.constant(*arg)?.as_number());
            let few = few.is_some_and(|few| few <= INLINE_ROWS_MAX as f64);
            (if few { is_planned(ast, first) } else { rest(0) }) && rest(1)
        }
        // These only count, or read a single row.
        TermType::Count if args.len() == 1 => is_lazy(ast, first) || rest(0),
        TermType::Nth | TermType::IsEmpty => is_planned(ast, first) && rest(1),
        _ => rest(0),
    };
    args_are_short && optargs.iter().all(|(_, value)| is_short(ast, *value))
}

/// Whether a term returns few rows, or rows of a table of which the planner may read only those that are needed.
fn is_planned(ast: &Candidate<'_>, id: Option<TermId>) -> bool {
    use TermType as T;
    let Some(id) = id else { return false };
    match (ast.term_type(id), ast.args(id)) {
        (T::Table, _) => is_table(ast, Some(id)),
        (T::Bracket | T::GetField, [rows, name]) if ast.constant(*name).is_some() => {
            is_planned(ast, Some(*rows))
        }
        (
            T::OrderBy | T::Pluck | T::Without | T::Merge | T::Map | T::Zip | T::EqJoin | T::InnerJoin,
            [rows, rest @ ..],
        ) => {
            let is_join = matches!(ast.term_type(id), T::EqJoin | T::InnerJoin);
            let mut others = rest.iter().chain(ast.optargs(id).iter().map(|(_, value)| value));
            is_planned(ast, Some(*rows))
                && others.all(|it| if is_join { is_planned(ast, Some(*it)) } else { is_short(ast, *it) })
        }
        _ => is_short(ast, id),
    }
}

/// Whether a term returns stored rows, of which only the requested ones are read.
fn is_lazy(ast: &Candidate<'_>, id: Option<TermId>) -> bool {
    let Some(id) = id else { return false };
    let first = ast.args(id).first().copied();
    match ast.term_type(id) {
        TermType::Table => is_table(ast, Some(id)),
        TermType::OrderBy => {
            ast.args(id).len() == 1
                && ast.optargs(id).iter().all(|(name, by)| name.as_str() == "index" && is_short(ast, *by))
                && is_lazy(ast, first)
        }
        TermType::Between => is_short(ast, id),
        _ => false,
    }
}

/// Whether a term is a table whose name can be determined quickly.
fn is_table(ast: &Candidate<'_>, id: Option<TermId>) -> bool {
    id.is_some_and(|id| {
        ast.term_type(id) == TermType::Table
            && ast.args(id).iter().all(|arg| is_short(ast, *arg))
            && ast.optargs(id).iter().all(|(_, value)| is_short(ast, *value))
    })
}

/// Whether the arguments of `table` name a system table, which usually has few rows.
fn is_system_table(ast: &Ast, args: &[TermId]) -> bool {
    let [database, _] = args else { return false };
    let name = ast.args(*database).first().and_then(|name| ast.constant(*name)?.as_text());
    ast.term_type(*database) == TermType::Db && name.is_some_and(|name| name.as_str() == SYSTEM_DATABASE)
}

/// Whether this is a single document, and not an array or stream of documents.
fn is_small_literal(ast: &Ast, id: TermId) -> bool {
    match ast.node(id) {
        Node::Constant(datum) => matches!(datum, Datum::Object(_)),
        Node::Term { term, .. } => *term == TermType::MakeObj,
    }
}

#[cfg(test)]
mod tests {
    use photondb_reql::text::TextQuery;

    use super::*;

    fn is_cheap_text(text: &str) -> bool {
        let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
        is_cheap(&query.ast)
    }

    #[test]
    fn short_queries_are_recognized() {
        for query in [
            "r.expr(1).add(2)",
            "r.db('d').table('t').get(1)",
            "r.db('d').table('t').get(1).merge({a: 1})",
            "r.db('d').table('t').get(1).update({a: 1})",
            "r.db('d').table('t').insert({a: 1})",
            "r.db('d').table('t').insert({a: 1})('generated_keys')(0)",
            "r.db('d').table('t').count()",
            "r.db('d').table('t').isEmpty()",
            "r.db('d').table('t').limit(10)",
            "r.db('d').table('t').getAll(1, 2, {index: 'a'})",
            "r.db('d').table('t').getAll(1, {index: 'a'}).count()",
            "r.db('d').table('t').getAll(1, {index: 'a'}).orderBy('b').pluck('a')",
            "r.db('d').table('t').between(1, 2).filter(row => row.getField('k').gt(3))",
            "r.db('d').table('t').between(1, r.maxval, {index: 'a'}).orderBy({index: 'a'}).limit(10)",
            "r.db('d').table('t').orderBy({index: r.desc('a')}).nth(0)",
            "r.db('d').table('t').limit(10).eqJoin('a', r.db('d').table('t'), {index: 'a'}).zip()",
            "r.db('d').table('t').changes()('new_val')",
            "r.db('d').table('t').filter({a: 1}).orderBy('b').limit(10).changes({includeInitial: true})",
            // Computations are limited while they run.
            "r.expr([1, 2]).map(row => 1)",
            "r.db('d').table('t').get(1)('a').map(row => 1)",
            "r.range(1000000000).count()",
            "r.expr('text').match('a.c')",
            "r.uuid()",
            "r.js('1')",
            "r.db('d').table('t').info()",
            "r.db('d').table('t').typeOf()",
            "r.db('d').tableList()",
            "r.db('d').table('t').orderBy('a').pluck('b').limit(10)",
            "r.db('d').table('t').filter({a: 1})",
            "r.db('d').table('t')('a').min()",
            "r.db('rethinkdb').table('users').filter({id: 'admin'})",
        ] {
            assert!(is_cheap_text(query), "{query}");
        }
    }

    #[test]
    fn whole_tables_are_short_under_rules() {
        let is_cheap = |text| is_cheap_under_rules(&TextQuery::parse(text).expect("a query").ast);
        assert!(is_cheap("r.table('t')") && is_cheap("r.table('t').filter({a: 1}).orderBy('b')"));
        assert!(!is_cheap("r.table('t').changes().nth(0)") && !is_cheap("r.table('t').delete()"));
    }

    #[test]
    fn long_queries_are_recognized() {
        for query in [
            "r.db('d').table('t')",
            "r.db('d').table('t').pluck('a')",
            "r.db('d').table('t').limit(100000)",
            "r.db('d').table('t').orderBy({index: 'a'})",
            "r.db('d').table('t').orderBy('a')",
            "r.db('d').table('t').filter({a: 1}).delete()",
            "r.db('d').table('t').count({a: 1})",
            "r.db('d').table('t').insert([{}, {}])",
            "r.db('d').table('t').getAll(1).update({a: 1})",
            "r.db('d').table('t').innerJoin(r.db('d').table('t'), true)",
            "r.db('d').table('t').changes().limit(1).coerceTo('array')",
            "r.db('d').table('t').changes().merge(row => r.table('u').get(1))",
            "r.http('http://localhost')",
            "r.expr([1, 2]).forEach(row => r.db('d').table('t').insert({}))",
            "r.dbCreate('d')",
            "r.db('d').table('t').insert({a: 1}).do(_ => r.range(1000000000).sum())",
            "[r.db('d').table('t').get(1).delete(), r.js('while (true) {}')]",
        ] {
            assert!(!is_cheap_text(query), "{query}");
        }
        let many = format!("r.add({})", vec!["r.expr(1).add(r.expr(1).add(1))"; TERMS_MAX].join(", "));
        assert!(!is_cheap_text(&many));
    }
}
