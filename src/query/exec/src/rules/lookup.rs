//! The functions in `with`, whose results are added to `auth`. They read tables without rules.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_catalog::{AUTH_DATABASE, FILES_DATABASE, LookedUpTable, RulesError, SYSTEM_DATABASE, State};
use photondb_datum::{Datum, Text};
use photondb_plan::FunctionTemplate;
use photondb_reql::{Ast, ErrorKind, NamedTable, TermId, TermType};

use super::function::{Uses, parse};
use super::listed_fields::{ListedField, listed_fields};
use crate::environment::{Environment, EvaluationOptions};
use crate::error::{EvalError, Result};
use crate::function::Function;
use crate::sequence::Sequence;
use crate::typed::{Tables, adapt_rule};
use crate::value::{DatabaseRef, Value};

/// Maximum number of elements in a result, and in the arrays that lead to it.
const VALUES_MAX: usize = 10_000;
/// Maximum size of a result in bytes.
const BYTES_MAX: usize = 1 << 20;

/// A function in `with`.
pub(super) struct Lookup {
    pub(super) name: Text,
    pub(super) template: Arc<FunctionTemplate>,
    pub(super) tables: Vec<LookedUpTable>,
    /// The fields whose values it returns.
    pub(super) listed: Vec<ListedField>,
    adapted: Mutex<Option<AdaptedFunction>>,
}

/// The function for the declared columns and the indexes in one state of the catalog.
struct AdaptedFunction {
    state: Weak<State>,
    template: Arc<FunctionTemplate>,
}

impl Lookup {
    pub(super) fn parse(name: &Text, text: &str) -> std::result::Result<Self, RulesError> {
        let place = format!("with.{name}");
        let template = parse(&place, text, &["auth"], Uses::Tables)?;
        let ast = template.ast.as_ref();
        let terms = ast.terms().filter(|(_, term)| *term == TermType::Table);
        let tables = terms.map(|(id, _)| named_table(ast, id)).collect::<Option<Vec<_>>>();
        let tables = tables
            .ok_or_else(|| RulesError::new(&place, "Tables must be named by strings, without options."))?;
        let mut databases = tables.iter().filter_map(|table| table.database.as_ref());
        if let Some(database) =
            databases.find(|name| [SYSTEM_DATABASE, AUTH_DATABASE, FILES_DATABASE].contains(&name.as_str()))
        {
            return Err(RulesError::new(&place, format!("Rules cannot read the database `{database}`.")));
        }
        let listed = listed_fields(ast, template.body.site);
        Ok(Self { name: name.clone(), template, tables, listed, adapted: Mutex::default() })
    }

    fn adapted(&self, state: &Arc<State>, database: &DatabaseRef) -> Result<Arc<FunctionTemplate>> {
        if let Some(known) = &*self.adapted.lock()
            && known.state.as_ptr() == Arc::as_ptr(state)
        {
            return Ok(Arc::clone(&known.template));
        }

        let tables = Tables::of_database(state, &database.name);
        let template = adapt_rule(Arc::clone(&self.template), None, Some(&tables))?;
        *self.adapted.lock() =
            Some(AdaptedFunction { state: Arc::downgrade(state), template: Arc::clone(&template) });
        Ok(template)
    }

    /// The result for a principal. `None` if the function fails for its `auth` or for the documents, which denies
    /// whatever needs the result. An error means that the result is unknown.
    pub(super) fn evaluate(
        &self,
        env: &Environment,
        auth: &Datum,
        database: &DatabaseRef,
        table: &str,
    ) -> Result<Option<Datum>> {
        // The options of the query must not affect what the rules find.
        let options = EvaluationOptions {
            array_size_max: VALUES_MAX,
            database: Some(database.clone()),
            narrowing: env.options.narrowing,
            parallelism: env.options.parallelism,
            feed_guards: Arc::clone(&env.options.feed_guards),
            ..EvaluationOptions::default()
        };
        let template = self.adapted(&env.query()?.catalog(), database)?;
        let own = Arc::new(env.unrestricted(Arc::clone(&template.ast), options)?);
        let value = Function::standalone(template).call(&own, std::slice::from_ref(auth));
        let error = match value.and_then(|value| into_result(&own, value)) {
            Ok(result) => return Ok(Some(result)),
            Err(error) => error,
        };
        env.check_cancelled()?;
        let reason = match error.kind() {
            ErrorKind::QueryLogic | ErrorKind::NonExistence | ErrorKind::User => return Ok(None),
            ErrorKind::ResourceLimit => &format!(
                "It needs more than {VALUES_MAX} values, {} MiB for its result, or the memory of the query.",
                BYTES_MAX >> 20
            ),
            _ => error.message(),
        };
        let (name, database) = (&self.name, &database.name);
        let message =
            format!("The rule `with.{name}` of table `{database}.{table}` cannot be evaluated. {reason}");
        Err(EvalError::new(error.kind(), message).because(error.reason()))
    }
}

/// The table that a term names, unless that depends on the evaluation.
pub(super) fn named_table(ast: &Ast, id: TermId) -> Option<LookedUpTable> {
    ast.named_table(id).map(|NamedTable { database, name }| LookedUpTable { database, name })
}

/// Converts the value of a function to data. A stream becomes an array.
fn into_result(env: &Arc<Environment>, value: Value) -> Result<Datum> {
    let result = match value.as_datum() {
        Some(datum) => datum.clone(),
        None => Datum::Array(Sequence::from_value(value)?.collect(env)?),
    };
    env.check_array_size(result.as_array().map_or(0, |items| items.len()))?;
    if result.packed_bytes() > BYTES_MAX {
        return Err(EvalError::resource("The result is too large."));
    }
    // A copy, because a view can last long, and parts of documents would keep their pages in memory.
    Ok(result.view().to_datum())
}
