//! Changefeeds on aggregates and joins.
//!
//! The query is divided into [selections](selection) of a table, the [flow](flow) of their documents through stages and
//! joins, and perhaps an [aggregate](aggregate). A step evaluates the flow for the documents that some changes affect:
//! once with the tables as they were, and once as they are.

mod aggregate;
mod best_rows;
mod flow;
mod join;
mod lookups;
mod parts;
mod planner;
mod refusals;
mod relation;
mod selection;

use photondb_plan::feed::{FeedIdentity, FeedKind};
use photondb_plan::live::{LivePlan, LiveQuery};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::{SharedQuery, since};
use crate::sequence::{Sequence, Source};
use crate::tables::TableFeed;
use crate::terms::feed::options;
use crate::value::{Kind, Value};

use aggregate::LiveAggregate;
use join::LiveJoin;
use parts::Parts;
use planner::Planned;
use relation::Relation;

/// Evaluates `changes` if its argument is an aggregate or a join. Otherwise, nothing has been evaluated.
pub(crate) fn changes(call: &Invocation<'_>) -> Result<Option<Value>> {
    let Some(parts) = Parts::of(call) else {
        return if parts::transforms_aggregate(call) { Err(refusals::after_aggregate()) } else { Ok(None) };
    };
    let Planned { mut relation, terminal, is_single, followed } = planner::plan(call, &parts)?;
    refusals::check_all_followed(&call.env.ast, call.expression(0)?.site, &followed)?;
    let options = options(call)?;
    if options.since.is_some() {
        return Err(since::unsupported());
    }
    if options.include_offsets {
        return Err(EvalError::logic("Cannot include offsets for changefeeds on aggregates and joins."));
    }
    let shared = SharedQuery::following(call.env, &followed);
    let identity =
        shared.map(|query| identity(call.env, query.identity((call.site.index(), 0), None), &relation));
    let identity = identity.transpose()?;
    if identity.is_some() {
        relation.outlive_query();
    }
    let inputs = relation.inputs()?;
    let has_one_value = is_single || (terminal.is_some() && !relation.is_grouped());
    let kind = if has_one_value { FeedKind::Atom } else { FeedKind::Sequence };
    let query: Box<dyn LiveQuery> = match terminal {
        Some(terminal) => Box::new(LiveAggregate::new(relation, terminal)),
        None => Box::new(LiveJoin::new(relation, is_single)),
    };
    let plan = LivePlan { inputs: Vec::new(), query, kind, delivery: None, options, identity };
    let sequence = Sequence::new(Source::Feed(vec![TableFeed::live(plan, inputs)]), false, call.site);
    Ok(Some(Value::new(Kind::Sequence(Box::new(sequence)), call.site)))
}

/// Adds what distinguishes results of the same query: the tables and indexes to which its names refer, its memory
/// limit, and the user, with whose permissions the result reads documents.
fn identity(env: &Environment, query: FeedIdentity, relation: &Relation) -> Result<FeedIdentity> {
    let user = env.query()?.principal.user();
    let context = format!("{:?}", (relation.places(), env.options.memory_bytes_max, user.as_str()));
    Ok(FeedIdentity { values: [context.as_bytes(), &query.values].concat().into(), ..query })
}
