//! Explaining queries.
//!
//! An explained query is evaluated like any other, so each read is planned by the same code. But no
//! document is read: a read is recorded, and returns one row whose content is [unknown](unknown). Values
//! that depend on it are unknown, too. Terms and functions that are not needed for such a row are evaluated
//! separately, so that the reads in all branches are recorded.

mod reads;
mod services;
mod unknown;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_plan::read::ReadDescription;
use photondb_plan::{Expression, FunctionTemplate, Operation, Plan, explain};
use photondb_reql::{ErrorKind, Family, TermId, TermType};
use photondb_table::Budget;

use crate::environment::{Environment, Observer};
use crate::error::{EvalError, Result};
use crate::evaluate::{self, Invocation};
use crate::frame::Frame;
use crate::sequence::{Sequence, Terminal};
use crate::value::{Kind, Value};

pub(crate) use reads::Expected;
pub(crate) use services::refused;
pub(crate) use unknown::{is_unknown, is_unknown_range, unknown_value};

/// Maximum number of terms that are evaluated. The reads of further ones are not shown.
const TERMS_MAX: usize = 20_000;

/// Returns the plan of a query with its reads.
pub(crate) fn explain_query(env: &Environment, plan: &Plan) -> Result<Datum> {
    let services = Arc::new(services::without_effects(&env.query()?.services));
    let env = Arc::new(env.explaining(services, Box::default())?);
    unknown::with_unknown_values(|| {
        if let Ok(value) = evaluate::value(&env, &plan.root, Frame::EMPTY) {
            read_value(&env, value);
        }
    });
    let Observer::Explainer(explainer) = &env.observer else { return Ok(Datum::Null) };
    let state = explainer.state.lock();
    let explained = explain(plan, &|expression| state.notes.get(&expression.site).cloned());
    let reads = Datum::array(state.reads.iter().map(|(_, read)| read.to_datum()));
    let Datum::Object(mut fields) = explained else { return Ok(explained) };

    let rewrites = state.rewrites.iter().map(|sentence| Datum::from(sentence.as_str())).collect();
    for (name, list) in
        [("rewrites", rewrites), ("suggested_indexes", env.memory.usage().suggested_indexes())]
    {
        if !Vec::is_empty(&list) {
            fields = fields.with(Text::from_static(name), list.into());
        }
    }
    Ok(Datum::Object(fields.with(Text::from_static("reads"), reads)))
}

/// Reads a value like the result of a query. Errors are recorded.
fn read_value(env: &Arc<Environment>, value: Value) {
    if !matches!(value.kind, Kind::Table(_) | Kind::TableSlice(_) | Kind::Selection(..) | Kind::Sequence(_)) {
        return;
    }
    let read = |sequence: Sequence| {
        if sequence.is_grouped() {
            return sequence.run(env, Terminal::Collect).map(drop);
        }
        let one = Budget { rows_max: 1, ..Budget::default() };
        sequence.open_step(env)?.next_batch(&one, &mut Vec::new()).map(drop)
    };
    let site = value.site;
    if let (Err(error), Some(explainer)) = (Sequence::from_value(value).and_then(read), env.explainer()) {
        explainer.note_error(site, &error);
    }
}

/// Records what an explained query would do.
#[derive(Default)]
pub(crate) struct Explainer {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The reads with their `table` terms, in the order in which they were planned.
    reads: Vec<(TermId, ReadDescription)>,
    /// What terms do.
    notes: HashMap<TermId, String>,
    /// How the planner departs from the query.
    rewrites: Vec<String>,
    /// The terms that were evaluated.
    evaluated: HashSet<TermId>,
    /// The terms whose value is unknown because they have failed.
    failed: HashSet<TermId>,
    /// Number of evaluations.
    count: usize,
    /// The terms that are being evaluated, the innermost last.
    open: Vec<TermId>,
    /// What the next read is expected to return.
    expected: Option<Expected>,
}

impl Explainer {
    /// Evaluates a term, and then the parts of it that were not needed.
    #[cold]
    #[inline(never)]
    pub(crate) fn term(
        &self,
        expression: &Expression,
        call: &Invocation<'_>,
        evaluate: fn(&Expression, &Invocation<'_>) -> Result<Value>,
    ) -> Result<Value> {
        let site = expression.site;
        {
            let mut state = self.state.lock();
            state.count += 1;
            if state.count > TERMS_MAX || state.failed.contains(&site) {
                return Ok(Value::datum(unknown_value(), site));
            }
        }
        // The last use of a variable takes its value out of the frame, but all parts need it here.
        let (captures, parameters) = call.frame.to_vecs();
        let call = Invocation { frame: Frame::new(&captures, &parameters), ..*call };
        let value = self.within(site, || match call.call.term.info() {
            // These change the catalog, or wait.
            info if info.effect.is_write() && info.family != Family::Write => {
                Err(EvalError::new(ErrorKind::Internal, "The query is only explained."))
            }
            _ => evaluate(expression, &call),
        });
        if let Err(error) = &value {
            self.note_error(site, error);
            self.state.lock().failed.insert(site);
            if processes_sequences(call.call.term) && !self.has_read_input(call.env, site) {
                self.read_input(site, &call);
            }
        }
        let parts = call.call.arguments.iter().chain(call.call.options.iter().map(|(_, option)| option));
        parts.for_each(|part| self.visit(&call, site, part));
        Ok(value.unwrap_or_else(|_| Value::datum(unknown_value(), site)))
    }

    /// Runs the evaluation of a term.
    pub(crate) fn within<T>(&self, site: TermId, work: impl FnOnce() -> T) -> T {
        {
            let mut state = self.state.lock();
            state.evaluated.insert(site);
            state.open.push(site);
        }
        let result = work();
        self.state.lock().open.pop();
        result
    }

    /// Records what a term does, if that depends on the query.
    pub(crate) fn note(&self, site: TermId, does: impl Into<String>) {
        self.state.lock().notes.entry(site).or_insert_with(|| does.into());
    }

    pub(crate) fn note_rewrite(&self, sentence: String) {
        let rewrites = &mut self.state.lock().rewrites;
        if !rewrites.contains(&sentence) {
            rewrites.push(sentence);
        }
    }

    /// Records an error that the query certainly has.
    fn note_error(&self, site: TermId, error: &EvalError) {
        if is_certain(error) {
            self.note(error.site().unwrap_or(site), format!("fails: {}", error.message()));
        }
    }

    /// Whether the table is read from which a term gets its rows.
    fn has_read_input(&self, env: &Environment, site: TermId) -> bool {
        let state = self.state.lock();
        let mut inputs = std::iter::successors(Some(site), |site| env.ast.args(*site).first().copied());
        inputs.any(|input| state.reads.iter().any(|(table, _)| *table == input))
    }

    /// Reads the input of a term that has failed because of an unknown value.
    fn read_input(&self, site: TermId, call: &Invocation<'_>) {
        if let Ok(input) = call.expression(0)
            && let Ok(value) = evaluate::value(call.env, input, call.frame)
        {
            self.within(site, || read_value(call.env, value));
        }
    }

    /// Evaluates a part of a term that was not needed so far: an argument, or the body of a function.
    fn visit(&self, call: &Invocation<'_>, site: TermId, part: &Expression) {
        let is_new = |part: &Expression| {
            matches!(part.operation, Operation::Call(_)) && !self.state.lock().evaluated.contains(&part.site)
        };
        match &part.operation {
            Operation::Function(template) if is_new(&template.body) => self.call(call, site, template),
            Operation::Call(_) if is_new(part) => {
                if let Ok(value) = evaluate::value(call.env, part, call.frame) {
                    self.within(site, || read_value(call.env, value));
                }
            }
            _ => {}
        }
    }

    /// Calls a function of a term with unknown arguments.
    fn call(&self, call: &Invocation<'_>, site: TermId, template: &FunctionTemplate) {
        let captures: Vec<Datum> =
            template.captures.iter().map(|capture| call.frame.read(capture.slot, false)).collect();
        let parameters: Vec<Datum> = template.parameters.iter().map(|_| unknown_value()).collect();
        if let Ok(value) = evaluate::value(call.env, &template.body, Frame::new(&captures, &parameters)) {
            self.within(site, || read_value(call.env, value));
        }
    }
}

/// Whether an error does not depend on unknown values, because it is about a table, an index or a
/// permission.
fn is_certain(error: &EvalError) -> bool {
    matches!(error.kind(), ErrorKind::OpFailed | ErrorKind::Permission)
}

/// Whether a term reads its first argument if that is a table.
fn processes_sequences(term: TermType) -> bool {
    matches!(
        term.info().family,
        Family::Transformation | Family::Aggregation | Family::Join | Family::Series | Family::Document
    )
}
