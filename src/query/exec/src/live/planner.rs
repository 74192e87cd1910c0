//! Evaluating the arguments of an aggregate or a join, and finding the indexes that it needs.

use std::cell::RefCell;
use std::sync::Arc;

use photondb_base::{IndexId, IndexKind};
use photondb_datum::{Datum, Text};
use photondb_plan::read::Outcome;
use photondb_plan::{Expression, Operation, lower_function};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{TermId, TermType as T};
use photondb_table::Aggregate;

use super::flow::{EqualityJoin, Flow, Segment};
use super::lookups::{KeyPath, lookups, returned_fields};
use super::parts::{Method, Parts};
use super::relation::{Branch, Followed, Relation, Reverse};
use super::selection::Selection;
use crate::chain::{Role, StageKind, literal};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::Shortcut;
use crate::sequence::{FilterDefault, Sequence, Source, Stage, TableRead, Terminal};
use crate::terms::feed::{check_arguments, check_function, check_stage, eager, undetermined};
use crate::terms::{self, search, table};
use crate::value::{Kind, TableRef, Value};

/// The parts of a result.
pub(super) struct Planned {
    pub(super) relation: Relation,
    pub(super) terminal: Option<Terminal>,
    /// Whether the selection is a single document.
    pub(super) is_single: bool,
    /// The arguments that read tables whose changes are followed.
    pub(super) followed: Vec<TermId>,
}

/// Where the fields of a row were before a term.
enum Passage {
    /// In the same place, if these stages keep them.
    Stages(Vec<Stage>),
    /// In the same place, except for these.
    Merged(Vec<Text>),
    /// The row has become the field `left`.
    Left,
}

/// A key that is looked up for each row.
struct Lookup {
    /// Its position among the followed tables and indexes.
    followed: usize,
    /// Its place in the rows of the selections, if that is known.
    key: Option<KeyPath>,
    site: TermId,
}

struct Planner<'a> {
    call: &'a Invocation<'a>,
    segments: Vec<Segment>,
    /// The stages since the last `eqJoin`.
    stages: Vec<Stage>,
    passages: Vec<Passage>,
    followed: Vec<Followed>,
    followed_arguments: Vec<TermId>,
    lookups: Vec<Lookup>,
    is_grouped: bool,
}

/// Evaluates everything that is the same for all rows.
pub(super) fn plan(call: &Invocation<'_>, parts: &Parts<'_>) -> Result<Planned> {
    let base = crate::evaluate::value(call.env, parts.base, call.frame)?;
    let is_single = matches!(base.kind, Kind::Row(_));
    let selections = Selection::all_of(call.env, base)?;
    check_arguments(&call.env.ast, parts.base.site)?;
    let mut planner = Planner {
        call,
        segments: Vec::new(),
        stages: Vec::new(),
        passages: Vec::new(),
        followed: Vec::new(),
        followed_arguments: Vec::new(),
        lookups: Vec::new(),
        is_grouped: selections.iter().flat_map(|(_, stages)| stages).any(is_group),
    };
    for method in &parts.methods {
        match method.role {
            Role::Stage(StageKind::FlatMap) if parts.aggregate.is_none() => {
                return Err(EvalError::logic("Cannot call `changes` after `concat_map`."));
            }
            Role::Stage(StageKind::Join) => planner.equality_join(*method),
            _ => planner.stage(*method),
        }
        .map_err(|error| error.at(method.site))?;
    }
    let terminal = parts
        .aggregate
        .map(|(method, kind)| planner.terminal(method, kind).map_err(|error| error.at(method.site)));
    let terminal = terminal.transpose()?;
    if planner.is_grouped && terminal.is_none() {
        return Err(EvalError::logic("Cannot call `changes` after `group`."));
    }
    planner.segments.push(Segment { stages: std::mem::take(&mut planner.stages), join: None });
    let branches = selections.into_iter().map(|(selection, stages)| planner.branch(selection, stages));
    let branches = branches.collect::<Result<_>>()?;
    let relation = Relation::new(call.env, branches, planner.followed, planner.is_grouped);
    Ok(Planned { relation, terminal, is_single, followed: planner.followed_arguments })
}

fn is_group(stage: &Stage) -> bool {
    matches!(stage, Stage::Group(_))
}

impl Planner<'_> {
    /// Adds the stages of a term that is applied to each row.
    fn stage(&mut self, method: Method<'_>) -> Result<()> {
        self.find_lookups(method)?;
        if self.is_grouped && method.role == Role::Group {
            return Err(EvalError::logic(
                "Cannot call `group` on the output of `group` (did you mean to `ungroup`?).",
            ));
        }
        // The term adds its stages to any sequence.
        let rows = Box::new(Sequence::new(Source::Range(0, Some(0)), false, method.site));
        let first = RefCell::new(Some(Value::new(Kind::Sequence(rows), method.site)));
        let term = Invocation { call: method.call, site: method.site, first: Some(&first), ..*self.call };
        let stages = Sequence::from_value(terms::dispatch(&term)?)?.stages;
        if !method.arguments().iter().any(|argument| self.followed_arguments.contains(&argument.site)) {
            stages.iter().filter(|stage| matches!(stage, Stage::Filter { .. })).try_for_each(check_stage)?;
        } else if let Some(default) = method.call.option("default") {
            check_determined(default)?;
        }
        self.is_grouped |= stages.iter().any(is_group);
        let merged = (method.call.term == T::Merge).then(|| merged_fields(self.call.env, method)).flatten();
        self.passages.push(merged.map_or_else(|| Passage::Stages(stages.clone()), Passage::Merged));
        self.stages.extend(stages);
        Ok(())
    }

    fn equality_join(&mut self, method: Method<'_>) -> Result<()> {
        if self.is_grouped {
            return Err(EvalError::logic(
                "Cannot call `changes` on a join after `group`.  Join the rows first.",
            ));
        }
        let term = Invocation { call: method.call, site: method.site, first: None, ..*self.call };
        let env = term.env;
        let mut right = *table::table_argument(&term, 2)?;
        check_determined(term.expression(1)?)?;
        let by = term.function(1, Shortcut::Field)?;
        if let Some(index) = term.option_text("index")? {
            table::through_index(&term, &mut right, &index)?;
        }
        if let Some(explainer) = env.explainer() {
            explainer.look_up(env, &right, Outcome::Joined)?;
        }
        let fields = match by.as_closure() {
            Some((function, _)) => returned_fields(env, function),
            None => by.field_name().map(|name| vec![name.clone()]),
        };
        self.add_lookup(&right, fields.map(|fields| KeyPath { fields, is_list: false }), method.site)?;
        self.followed_arguments.push(term.expression(2)?.site);
        let is_outer = term.option_bool("outer")?.unwrap_or(false);
        let join = Some(EqualityJoin { by, right, is_outer, site: method.site });
        self.segments.push(Segment { stages: std::mem::take(&mut self.stages), join });
        self.passages.push(Passage::Left);
        Ok(())
    }

    fn terminal(&mut self, method: Method<'_>, kind: Aggregate) -> Result<Terminal> {
        self.find_lookups(method)?;
        let term = Invocation { call: method.call, site: method.site, first: None, ..*self.call };
        let has_argument = term.count() > 1;
        let by = || has_argument.then(|| term.function(1, Shortcut::Field)).transpose();
        Ok(match kind {
            Aggregate::Count => {
                if has_argument {
                    let predicate = search::sought(&term, 1)?;
                    self.stages.push(Stage::Filter { predicate, default: FilterDefault::Skip });
                }
                Terminal::Count
            }
            Aggregate::Sum => Terminal::sum(by()?),
            Aggregate::Average => Terminal::average(by()?),
            Aggregate::Minimum => Terminal::Extreme { maximum: false, by: by()? },
            Aggregate::Maximum => Terminal::Extreme { maximum: true, by: by()? },
        })
    }

    /// Adds the lookups in the functions of a term, and refuses other arguments whose values may change.
    fn find_lookups(&mut self, method: Method<'_>) -> Result<()> {
        for argument in method.arguments().iter().filter(|argument| !argument.determinism.allows_folding()) {
            let Operation::Function(function) = &argument.operation else {
                // The pattern of a filter is evaluated only once.
                if method.call.term == T::Filter {
                    continue;
                }
                return Err(undetermined(argument.site));
            };
            for lookup in lookups(self.call.env, function)? {
                let term = Invocation { call: lookup.call, site: lookup.site, first: None, ..*self.call };
                let read = looked_up(&term).map_err(|error| error.at(lookup.site))?;
                if let Some(explainer) = term.env.explainer() {
                    explainer.look_up(term.env, &read, Outcome::Joined)?;
                }
                lookup.keys.into_iter().try_for_each(|key| self.add_lookup(&read, key, lookup.site))?;
            }
            self.followed_arguments.push(argument.site);
        }
        Ok(())
    }

    /// Adds a lookup of a key that is at some place in the current rows.
    fn add_lookup(&mut self, read: &TableRead, key: Option<KeyPath>, site: TermId) -> Result<()> {
        let new = Followed::new(read).map_err(|error| error.at(site))?;
        let followed =
            self.followed.iter().position(|known| known.place() == new.place()).unwrap_or_else(|| {
                self.followed.push(new);
                self.followed.len() - 1
            });
        let key = self.passages.iter().rev().fold(key, |key, passage| passage.origin(key?));
        self.lookups.push(Lookup { followed, key, site });
        Ok(())
    }

    /// Puts a selection and its own stages before the flow.
    fn branch(&self, mut selection: Selection, stages: Vec<Stage>) -> Result<Branch> {
        for stage in &stages {
            match stage {
                Stage::Group(group) => {
                    group.functions.iter().try_for_each(|function| check_function(function))?
                }
                other => check_stage(other)?,
            }
        }
        let before_joins = self.segments.first().map_or(&[][..], |first| &first.stages);
        selection.learn_filter(self.call.env, &[&stages, before_joins].concat())?;

        let passage = Passage::Stages(stages.clone());
        let reverse = |lookup: &Lookup| {
            let key = lookup.key.clone().and_then(|key| passage.origin(key));
            let reverse = reverse(self.call.env, &selection, key).map_err(|error| error.at(lookup.site))?;
            Ok((lookup.followed, reverse))
        };
        let reverses = self.lookups.iter().map(reverse).collect::<Result<_>>()?;
        Ok(Branch { selection, flow: Flow::new(stages, &self.segments), reverses })
    }
}

impl Passage {
    /// Where a key was before the term. `None` if that is not known.
    fn origin(&self, mut key: KeyPath) -> Option<KeyPath> {
        let field = key.fields.first()?;
        let is_kept = match self {
            Self::Stages(stages) => stages.iter().all(|stage| match stage {
                Stage::Apply(transform) => transform.keeps(field),
                Stage::Map(_) | Stage::ConcatMap(_) => false,
                Stage::Filter { .. } | Stage::Repeat(_) | Stage::Group(_) | Stage::Meter(..) => true,
            }),
            Self::Merged(fields) => !fields.contains(field),
            Self::Left => key.fields.remove(0).as_str() == "left" && !key.fields.is_empty(),
        };
        is_kept.then_some(key)
    }
}

fn check_determined(argument: &Expression) -> Result<()> {
    if argument.determinism.allows_folding() { Ok(()) } else { Err(undetermined(argument.site)) }
}

/// The table and the index in which `get` or `getAll` looks up its keys.
fn looked_up(term: &Invocation<'_>) -> Result<TableRead> {
    let mut read = *table::table_argument(term, 0)?;
    if term.call.term == T::GetAll
        && let Some(index) = term.option_text("index")?
    {
        table::through_index(term, &mut read, &index)?;
    }
    Ok(read)
}

/// The fields that a `merge` may change, if all its arguments are or return object literals.
fn merged_fields(env: &Environment, method: Method<'_>) -> Option<Vec<Text>> {
    let mut fields = Vec::new();
    for argument in method.arguments() {
        let patch =
            if let Operation::Function(function) = &argument.operation { &function.body } else { argument };
        match (&patch.operation, literal(env, patch)) {
            (_, Some(Datum::Object(object))) if !object.is_pseudo() => fields.extend(object.keys()),
            (Operation::Call(object), _) if object.term == T::MakeObj => {
                fields.extend(object.options.iter().map(|(name, _)| name.clone()));
            }
            _ => return None,
        }
    }
    Some(fields)
}

/// Decides how the documents of a selection are found that have some keys at a place.
fn reverse(env: &Arc<Environment>, selection: &Selection, key: Option<KeyPath>) -> Result<Reverse> {
    let table = &selection.table;
    if let Some(key) = key.as_ref().filter(|_| !selection.is_short()) {
        if !key.is_list && key.fields == [table.primary_key.clone()] {
            return Ok(Reverse::Index(None));
        }
        if let Some(index) = index_on(env, table, key)? {
            return Ok(Reverse::Index(Some(index)));
        }
    }
    match key {
        key if selection.is_bounded() => Ok(Reverse::Scan(key)),
        Some(key) => Err(missing_index(table, &key)),
        None => Err(EvalError::logic(format!(
            "Cannot call `changes` on this join, because its key is not an unchanged field of the documents of `{}`.  \
             Join before `map` or `zip`, select the documents with `get`, `getAll` or `limit`, or create a view.",
            table.full_name()
        ))),
    }
}

/// A ready index whose values are the keys at a place.
fn index_on(env: &Environment, table: &TableRef, key: &KeyPath) -> Result<Option<IndexId>> {
    let query = env.query()?;
    let state = query.catalog();
    let config = state.table_by_id(table.id).ok_or_else(eager)?;
    for index in config.indexes.values() {
        let fields = || {
            let function =
                lower_function(Arc::new(IndexFunction::decode(&index.function).ok()?.function)).ok()?;
            returned_fields(env, &function)
        };
        if matches!(index.kind, IndexKind::Ordered { multi, .. } if multi == key.is_list)
            && fields().as_ref() == Some(&key.fields)
            && table.view.as_ref().is_none_or(|view| view.opens_index(index.id))
            && query.index_progress(table, index.id)?.ready
        {
            return Ok(Some(index.id));
        }
    }
    Ok(None)
}

fn missing_index(table: &TableRef, key: &KeyPath) -> EvalError {
    let quoted = |name: &str| Datum::from(name).print();
    let names: Vec<&str> = key.fields.iter().map(Text::as_str).collect();
    let mut arguments = quoted(&names.join("_"));
    if names.len() > 1 {
        arguments.push_str(", row => row");
        arguments.extend(names.iter().map(|name| format!("({})", quoted(name))));
    }
    if key.is_list {
        arguments.push_str(", {multi: true}");
    }
    EvalError::failed(format!(
        "A changefeed on this join needs an index on the field `{}` of `{}`.  Create it with \
         `r.db({}).table({}).indexCreate({arguments})`, and wait until it is ready.",
        names.join("."),
        table.full_name(),
        quoted(&table.database.name),
        quoted(&table.name),
    ))
}
