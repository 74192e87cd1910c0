//! Recognising aggregates and joins in the argument of `changes`, without evaluating anything.

use photondb_plan::{Call, Expression, Operation};
use photondb_reql::{TermId, TermType as T};

use super::lookups::{has_lookup, literal_text};
use crate::environment::Environment;
use crate::evaluate::Invocation;

/// A term between a selection and `changes`.
#[derive(Clone, Copy)]
pub(super) struct Link<'a> {
    pub(super) call: &'a Call,
    pub(super) site: TermId,
}

/// The parts of a query whose result can be kept up to date.
pub(super) struct Chain<'a> {
    /// Selects documents of tables.
    pub(super) base: &'a Expression,
    /// The terms that are applied to each row, in that order.
    pub(super) links: Vec<Link<'a>>,
    pub(super) aggregate: Option<Link<'a>>,
}

impl<'a> Link<'a> {
    /// The term of an expression and its first argument, if the number of arguments is known.
    fn of(expression: &'a Expression) -> Option<(Self, &'a Expression)> {
        match &expression.operation {
            Operation::Call(call) if !call.spliced => {
                Some((Self { call, site: expression.site }, call.arguments.first()?))
            }
            _ => None,
        }
    }

    /// The arguments after the input.
    pub(super) fn arguments(&self) -> &'a [Expression] {
        self.call.arguments.get(1..).unwrap_or_default()
    }

    fn is_for_each_row(&self, env: &Environment) -> bool {
        match (self.call.term, self.arguments()) {
            (T::Map | T::ConcatMap | T::GetField, [_]) => true,
            (T::Bracket, [name]) => literal_text(env, name).is_some(),
            // With an index, it is a part of the selection.
            (T::Group, _) => !self.has_index(env),
            (term, _) => {
                matches!(term, T::Filter | T::HasFields | T::WithFields | T::EqJoin | T::Zip)
                    || keeps_row(term)
            }
        }
    }

    fn has_index(&self, env: &Environment) -> bool {
        self.call.option("index").or(env.options.global("index")).is_some()
    }

    fn is_aggregate(&self, env: &Environment, input: &Expression) -> bool {
        match self.call.term {
            T::Count => true,
            T::Sum | T::Avg => !self.has_index(env),
            // The first document of an index has a feed of its own.
            T::Min | T::Max => {
                !self.has_index(env) && (!self.arguments().is_empty() || term_of(input) != Some(T::Table))
            }
            _ => false,
        }
    }

    fn joins(&self, env: &Environment) -> bool {
        self.call.term == T::EqJoin || self.arguments().iter().any(|argument| has_lookup(env, argument))
    }
}

impl<'a> Chain<'a> {
    /// The parts of the argument of `changes`. `None` if it is neither an aggregate nor a join of a selection.
    pub(super) fn of(call: &Invocation<'a>) -> Option<Self> {
        let env = call.env;
        let mut base = call.call.arguments.first().filter(|_| call.first.is_none())?;
        let ungrouped = Link::of(base).filter(|(link, input)| link.call.term == T::Ungroup && input.grouped);
        let last = ungrouped.map_or(base, |(_, input)| input);
        let aggregate = Link::of(last).filter(|(link, input)| link.is_aggregate(env, input));
        base = aggregate.map_or(base, |(_, input)| input);
        let aggregate = aggregate.map(|(link, _)| link);
        let mut links = Vec::new();
        while let Some((link, input)) = Link::of(base).filter(|(link, _)| link.is_for_each_row(env)) {
            links.push(link);
            base = input;
        }
        links.reverse();
        let joins = || links.iter().any(|link| link.joins(env));
        let is_live = match term_of(base)? {
            T::Get => aggregate.is_none() && links.iter().all(|link| keeps_row(link.call.term)) && joins(),
            _ => is_selection(base) && (aggregate.is_some() || joins()),
        };
        is_live.then_some(Self { base, links, aggregate })
    }
}

/// Whether the argument of `changes` is computed from an aggregate of a selection, or from its groups by `do`.
pub(super) fn transforms_aggregate(call: &Invocation<'_>) -> bool {
    let Some(argument) = call.call.arguments.first().filter(|_| call.first.is_none()) else { return false };
    let mut links = inputs(argument).skip(1).filter_map(Link::of);
    match Link::of(argument) {
        Some((link, _)) if link.call.term == T::Funcall => link.arguments().first().is_some_and(|groups| {
            inputs(groups).any(|input| term_of(input) == Some(T::Group) && is_selection(input))
        }),
        _ => links.any(|(link, input)| link.is_aggregate(call.env, input) && inputs(input).any(is_selection)),
    }
}

/// An expression, and the first arguments from which its value is computed.
fn inputs(expression: &Expression) -> impl Iterator<Item = &Expression> {
    std::iter::successors(Some(expression), |outer| {
        let (link, input) = Link::of(outer)?;
        // The first argument of these is a condition, a function or a name.
        (!matches!(link.call.term, T::Branch | T::And | T::Or | T::Funcall | T::Table)).then_some(input)
    })
}

/// Whether a term treats a single document like a row of a sequence.
fn keeps_row(term: T) -> bool {
    matches!(term, T::Merge | T::Pluck | T::Without)
}

fn term_of(expression: &Expression) -> Option<T> {
    if let Operation::Call(call) = &expression.operation { Some(call.term) } else { None }
}

/// Whether an expression ends with a term that selects documents of tables.
fn is_selection(expression: &Expression) -> bool {
    let Some(term) = term_of(expression) else { return false };
    let reads_table = || inputs(expression).any(|input| matches!(term_of(input), Some(T::Table | T::GetAll)));
    matches!(term, T::Table | T::GetAll | T::Between | T::GetIntersecting)
        || (matches!(term, T::OrderBy | T::Limit | T::Slice | T::Union | T::Group) && reads_table())
}
