//! Evaluating a formula for documents.

use std::sync::Arc;

use photondb_datum::{Datum, DatumRef};
use photondb_plan::{Determinism, lower_function};
use photondb_reql::Ast;

use super::formula::{BASE, Formula};
use crate::encoding::Encoder;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::{Function, NativeFunction};
use crate::kernel::{Kernel, Operand, Truths};
use crate::row_expression::{Answer, Fallback};
use crate::sequence::{FilterDefault, Stage};
use crate::terms::document::HasFields;

/// What a filter of the planner is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FilterRole {
    /// The result depends on it.
    Required,
    /// A later stage drops the same rows.
    Shortcut,
}

/// A closure with a syntax tree of its own, to whose terms neither errors nor byte forms may refer.
struct FormulaFunction {
    env: Arc<Environment>,
    formula: Formula,
    closure: Function,
    role: Option<FilterRole>,
}

impl Formula {
    /// A function of a document. `None` unless the formula [is of](Self::is_of) one input.
    pub(crate) fn to_function(&self, env: &Arc<Environment>) -> Option<Arc<Function>> {
        match self.field_name() {
            Some(name) => Some(Arc::new(Function::field(name.clone(), env.ast.root()))),
            None => self.lowered(env, None),
        }
    }

    /// The same as a filter.
    pub(super) fn to_filter(&self, env: &Arc<Environment>, role: FilterRole) -> Option<Stage> {
        Some(Stage::Filter { predicate: self.lowered(env, Some(role))?, default: FilterDefault::Skip })
    }

    fn lowered(&self, env: &Arc<Environment>, role: Option<FilterRole>) -> Option<Arc<Function>> {
        let mut ast = Ast::new();
        let root = self.add_function(&mut ast)?;
        ast.set_root(root);

        let closure = Function::standalone(lower_function(Arc::new(ast)).ok()?);
        let function = FormulaFunction { env: Arc::clone(env), formula: self.moved_to(BASE), closure, role };
        Some(Arc::new(Function::native(Arc::new(function), env.ast.root())))
    }
}

impl NativeFunction for FormulaFunction {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        self.closure.datum(env, arguments).or_else(|error| {
            env.check_cancelled()?;
            Err(EvalError::new(error.kind(), error.message()))
        })
    }

    fn answer<'a>(&'a self, rows: &[DatumRef<'a>]) -> Answer<'a> {
        if self.role.is_none() {
            return self.closure.answer(&self.env, rows);
        }
        let row = *rows.first().ok_or(Fallback::Unsure)?;
        self.closure.predicate_result(&self.env, row).map(DatumRef::Bool)
    }

    fn truths<'a>(&'a self, kernel: &Kernel<'a>, row: &Operand<'a>) -> Option<Truths> {
        self.closure.truths(&self.env, kernel, row)
    }

    fn determinism(&self) -> Determinism {
        Determinism::ALWAYS
    }

    fn formula(&self, row: &Formula) -> Formula {
        match row {
            Formula::Field { input, path } if path.is_empty() => self.formula.moved_to(*input),
            _ => Formula::Opaque,
        }
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        match self.role {
            // Another server does without it, so that it can still run the other stages.
            Some(FilterRole::Shortcut) => HasFields::of_nothing().encode(out),
            _ => out.obstacle("a function of the planner"),
        }
    }
}
