//! The functions of checks and defaults.

use std::sync::Arc;

use photondb_base::Random;
use photondb_datum::{Datum, DatumRef};
use photondb_reql::{Ast, Effect, ErrorKind, TermId, TermType};
use photondb_table::{CheckFunction, DefaultFunction, RowError};

use crate::environment::Environment;
use crate::function::Function;
use crate::row_expression::Fallback;
use crate::text_function;

pub(crate) struct LoadedCheck {
    function: Function,
    parameter_count: usize,
    /// The environment of all calls, unless the function needs the time of each.
    shared: Option<Arc<Environment>>,
}

impl LoadedCheck {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let parse = |parameters| {
            text_function::parse(text, parameters, |ast, id, term| {
                needs_more(ast, id, term).then_some("a check can only use its document and `r.now`")
            })
        };
        let template = parse(&["row", "stored"]).or_else(|_| parse(&["row"]))?;
        let parameter_count = template.parameters.len();
        let shared = (!template.ast.has(TermType::Now)).then(|| Environment::of_rules(0.0));
        Ok(Self { function: Function::standalone(template), parameter_count, shared })
    }
}

impl CheckFunction for LoadedCheck {
    fn passes(&self, row: &Datum, stored: &Datum, now_seconds: f64) -> Result<bool, RowError> {
        let env = self.shared.clone().unwrap_or_else(|| Environment::of_rules(now_seconds));
        match self.function.answer(&env, &[row.view(), stored.view()][..self.parameter_count]) {
            Ok(DatumRef::Bool(passes)) => return Ok(passes),
            Err(Fallback::Absent) => return Ok(true),
            _ => {}
        }
        match self.function.datum(&env, &[row.clone(), stored.clone()][..self.parameter_count]) {
            // As in `filter`, so that `match` is a condition.
            Ok(result) => Ok(result.is_truthy()),
            Err(error) if error.kind() == ErrorKind::NonExistence => Ok(true),
            Err(error) => Err(RowError::new(error.message())),
        }
    }
}

pub(crate) struct LoadedDefault {
    function: Function,
    random: Arc<dyn Random>,
}

impl LoadedDefault {
    pub(crate) fn parse(text: &str, random: Arc<dyn Random>) -> Result<Self, String> {
        let template = text_function::parse(text, &[], |ast, id, term| {
            let is_chance = matches!(term, TermType::Uuid | TermType::Random);
            (!is_chance && needs_more(ast, id, term))
                .then_some("a default can only compute, and use `r.now`, `r.uuid` and `r.random`")
        })?;
        Ok(Self { function: Function::standalone(template), random })
    }
}

impl DefaultFunction for LoadedDefault {
    fn value(&self, now_seconds: f64) -> Result<Datum, RowError> {
        let env = Environment::of_default(now_seconds, Arc::clone(&self.random));
        self.function.datum(&env, &[]).map_err(|error| RowError::new(error.message()))
    }
}

/// Whether a term depends on more than its arguments and the time.
fn needs_more(ast: &Ast, id: TermId, term: TermType) -> bool {
    term.info().effect != Effect::Read || !ast.own_determinism(id).allows_folding()
}
