//! Making and combining queries, and testing vectors with them.

use photondb_sql_value::budget::check_room;
use photondb_sql_value::search::{
    self, Configuration, Matcher, Node, Operator, SearchError, TsQuery, search_error,
};
use photondb_sql_value::{Kind, Result, Value};
use rustc_hash::FxHashSet;

use super::vectors::to_tsvector;
use super::{REGCONFIG, TSQUERY, TSVECTOR, configured, result};
use crate::call::{Call, count_value, wrong_type};
use crate::function::{Function, scalar};
use crate::types::{BOOL, INT4, TEXT, TypePattern};

const TWO: &[TypePattern] = &[TSQUERY, TSQUERY];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("to_tsquery", &[REGCONFIG, TEXT], TSQUERY, |call| parse(call, Configuration::query)),
    scalar("to_tsquery", &[TEXT], TSQUERY, |call| parse(call, Configuration::query)).stable(),
    scalar("plainto_tsquery", &[REGCONFIG, TEXT], TSQUERY, |call| parse(call, Configuration::plain_query)),
    scalar("plainto_tsquery", &[TEXT], TSQUERY, |call| parse(call, Configuration::plain_query)).stable(),
    scalar("phraseto_tsquery", &[REGCONFIG, TEXT], TSQUERY, |call| parse(call, Configuration::phrase_query)),
    scalar("phraseto_tsquery", &[TEXT], TSQUERY, |call| parse(call, Configuration::phrase_query)).stable(),
    scalar("websearch_to_tsquery", &[REGCONFIG, TEXT], TSQUERY, |call| parse(call, Configuration::web_query)),
    scalar("websearch_to_tsquery", &[TEXT], TSQUERY, |call| parse(call, Configuration::web_query)).stable(),
    scalar("@@", &[TSVECTOR, TSQUERY], BOOL, |call| matches(call.text(0)?, call.text(1)?)),
    scalar("@@", &[TSQUERY, TSVECTOR], BOOL, |call| matches(call.text(1)?, call.text(0)?)),
    scalar("@@", &[TEXT, TSQUERY], BOOL, |call| {
        matches(to_tsvector(call)?.as_text().ok_or_else(wrong_type)?, call.text(1)?)
    })
    .stable(),
    scalar("&&", TWO, TSQUERY, |call| join(call, Ok(Operator::And))),
    scalar("||", TWO, TSQUERY, |call| join(call, Ok(Operator::Or))),
    scalar("<->", TWO, TSQUERY, phrase),
    scalar("tsquery_phrase", &[TSQUERY, TSQUERY, INT4], TSQUERY, phrase).optional(1),
    scalar("!!", &[TSQUERY], TSQUERY, |call| result(call, query(call, 0)?.negated())),
    scalar("@>", TWO, BOOL, |call| Ok(contains(&query(call, 0)?, &query(call, 1)?))),
    scalar("<@", TWO, BOOL, |call| Ok(contains(&query(call, 1)?, &query(call, 0)?))),
    scalar("numnode", &[TSQUERY], INT4, |call| Ok(count_value(query(call, 0)?.nodes().len()))),
    scalar("querytree", &[TSQUERY], TEXT, query_tree),
];

fn query(call: &Call<'_>, index: usize) -> Result<TsQuery> {
    search::query(call.text(index)?)
}

fn parse(call: &Call<'_>, read: fn(Configuration, &str) -> Result<TsQuery, SearchError>) -> Result<Value> {
    let (configuration, call) = configured(call)?;
    check_room(call.text(0)?.len())?;
    result(&call, read(configuration, call.text(0)?))
}

fn matches(vector: &str, query: &str) -> Result<Value> {
    Ok(Matcher::new(&search::query(query)?).matches(&search::vector(vector)?).into())
}

fn join(call: &Call<'_>, operator: Result<Operator, SearchError>) -> Result<Value> {
    let operator = operator.map_err(|error| search_error(error, Kind::Tsquery, ""))?;
    result(call, query(call, 0)?.join(operator, query(call, 1)?))
}

fn phrase(call: &Call<'_>) -> Result<Value> {
    join(call, Operator::followed_by(call.optional(2, Call::int)?.unwrap_or(1)))
}

/// Whether a query has all lexemes of another one, however they are combined.
fn contains(outer: &TsQuery, inner: &TsQuery) -> Value {
    let known: FxHashSet<&str> = outer.operands().map(|operand| &*operand.text).collect();
    inner.operands().all(|operand| known.contains(&*operand.text)).into()
}

/// The part of a query that an index can search for, or `T` if there is none.
fn query_tree(call: &Call<'_>) -> Result<Value> {
    let query = query(call, 0)?;
    let positive = query.without_negations();
    let is_all = matches!((query.nodes(), positive.nodes()), ([Node::Operand(_), ..], []));
    Ok(if is_all { "T".into() } else { positive.to_string().into() })
}
