//! `DO`, and the temporary functions of a session. A function runs before the query that calls it, whose text then gets its
//! results as parameters.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_sql_plan::TableName;
use photondb_sql_plan::procedural::{Block, Call, Function, find_call};
use photondb_sql_schema::TEMPORARY_SCHEMA;
use photondb_sql_value::{Error, Result, SqlState, Type};

use super::SqlSession;
use crate::errors::too_many;
use crate::interpreter::{Content, Interpreter, Typed, inputs_of};
use crate::reply::{Notice, Reply};
use crate::request::{Description, Inputs};
use crate::statement::Statement;

/// Maximum size of the texts of a session's functions.
const FUNCTIONS_BYTES_MAX: usize = 4 << 20;

/// The functions by their names. Savepoints share them.
pub(super) type Functions = Option<Arc<BTreeMap<String, Arc<Function>>>>;

/// The size of the texts of some functions.
pub(super) fn functions_bytes(functions: &Functions) -> usize {
    functions.iter().flat_map(|functions| functions.values()).map(|function| function.text_bytes).sum()
}

fn no_function(name: impl std::fmt::Display) -> Error {
    Error::new(SqlState::UNDEFINED_FUNCTION, format!("function {name} does not exist"))
}

impl SqlSession {
    /// A loop would outlast the limits of a restricted user, which count each statement.
    fn check_may_interpret(&self) -> Result<()> {
        self.check_not_acting()?;
        match self.client.restricted_limits() {
            Some(_) => {
                Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied for language plpgsql"))
            }
            None => Ok(()),
        }
    }

    pub(super) async fn run_block(&mut self, block: &Block, is_last: bool) -> Result<()> {
        self.check_may_interpret()?;
        Interpreter::new(self).run_block(block).await?;
        if is_last { self.commit_implicit().await } else { Ok(()) }
    }

    pub(super) fn create_function(&mut self, function: &Arc<Function>, replaces: bool) -> Result<()> {
        self.check_may_interpret()?;
        let functions = Arc::make_mut(self.functions.get_or_insert_default());
        if !replaces && functions.contains_key(&function.name) {
            return Err(Error::new(
                SqlState::DUPLICATE_FUNCTION,
                format!("function \"{}\" already exists", function.name),
            ));
        }
        functions.insert(function.name.clone(), Arc::clone(function));
        if functions_bytes(&self.functions) > FUNCTIONS_BYTES_MAX {
            return Err(too_many("MiB of functions", FUNCTIONS_BYTES_MAX >> 20));
        }
        Ok(())
    }

    pub(super) fn drop_functions(&mut self, names: &[TableName], if_exists: bool) -> Result<()> {
        for name in names {
            let functions =
                self.functions.as_mut().filter(|_| name.schema.as_deref() == Some(TEMPORARY_SCHEMA));
            match functions.and_then(|functions| Arc::make_mut(functions).remove(&name.name)) {
                Some(_) => {}
                None if if_exists => {
                    self.notify(Notice::plain(format!("function {name} does not exist, skipping")))
                }
                None => return Err(no_function(name)),
            }
        }
        Ok(())
    }

    /// The function of a call, and the query of its arguments.
    async fn called(&mut self, call: &Call<'_>) -> Result<(Arc<Function>, Option<Statement>)> {
        self.check_may_interpret()?;
        let function = self.functions.as_ref().and_then(|functions| functions.get(&call.name)).cloned();
        let function = function.ok_or_else(|| no_function(format!("{TEMPORARY_SCHEMA}.{}", call.name)))?;
        if call.around.iter().any(|text| {
            text.split('$').skip(1).any(|rest| rest.starts_with(|next: char| next.is_ascii_digit()))
        }) {
            return Err(Error::unsupported("a parameter beside the call of a temporary function"));
        }
        let arguments = match call.arguments {
            "" => None,
            text => self.parse_inner(format!("SELECT {text}")).await?.pop(),
        };
        Ok((function, arguments))
    }

    pub(super) async fn describe_call(
        &mut self,
        statement: &Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Description>> {
        let call = find_call(statement.text())?;
        let (function, arguments) = self.called(&call).await?;
        let parameters = match arguments {
            Some(query) => Arc::clone(&self.describe_data(query, declared).await?.parameters),
            None => Arc::clone(declared),
        };
        let results = Interpreter::new(self).call_temporary(&function, None).await?;
        let (query, inputs) = self.with_results(&call, results).await?;
        let columns = self.describe_data(query, &inputs.declared).await?.columns.clone();
        Ok(Arc::new(Description { parameters, columns }))
    }

    pub(super) async fn call_function(
        &mut self,
        statement: &Statement,
        mut inputs: Inputs,
        is_last: bool,
    ) -> Result<Reply> {
        let call = find_call(statement.text())?;
        let (function, arguments) = self.called(&call).await?;
        let expected = inputs.expected.take();
        if let Some(expected) = &expected {
            inputs.declared = Arc::clone(&expected.parameters);
        }
        let mut interpreter = Interpreter::new(self);
        let arguments = match arguments {
            Some(query) => interpreter.first_row(&query, inputs).await?,
            None => Vec::new(),
        };
        if arguments.len() != function.parameters.iter().filter(|(_, is_given, _)| *is_given).count() {
            return Err(no_function(format!(
                "{TEMPORARY_SCHEMA}.{} with {} arguments",
                call.name,
                arguments.len()
            )));
        }
        let results = interpreter.call_temporary(&function, Some(arguments)).await?;
        let (query, inputs) = self.with_results(&call, results).await?;
        let reply = self.run_data(query, inputs, is_last).await?;
        if let (Some(expected), Reply::Rows(rows)) = (expected, &reply) {
            expected.check_columns(&rows.description)?;
        }
        Ok(reply)
    }

    /// The query of a call, with the results in its place.
    async fn with_results(
        &mut self,
        call: &Call<'_>,
        mut results: Vec<(String, Content)>,
    ) -> Result<(Statement, Inputs)> {
        let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
        let mut values: Vec<Typed> = Vec::new();
        let mut parameter = |name: &str, value| {
            values.push(value);
            format!("${} AS {}", values.len(), quoted(name))
        };
        if let [(_, Content::Row(row))] = &results[..] {
            results = row
                .fields
                .iter()
                .map(|(name, value)| (name.clone(), Content::Value(value.clone())))
                .collect();
        }
        if results.len() != 1 && !call.is_source {
            return Err(
                Error::unsupported("selecting a function with several results").with_hint("Call it in FROM.")
            );
        }
        let mut items = Vec::new();
        let mut rows = Vec::new();
        for (name, content) in results {
            match content {
                Content::Value(value) => items.push(parameter(&name, value)),
                Content::Alias(_) | Content::Table(_) => {}
                Content::Row(row) => {
                    let fields: Vec<_> =
                        row.fields.into_iter().map(|(name, value)| parameter(&name, value)).collect();
                    items.push(format!("row_{} AS {}", rows.len(), quoted(&name)));
                    rows.push(format!("(SELECT {}) row_{}", fields.join(", "), rows.len()));
                }
            }
        }
        let sources = if rows.is_empty() { String::new() } else { format!(" FROM {}", rows.join(", ")) };
        let alias = if call.has_alias { String::new() } else { format!("AS {}", quoted(&call.name)) };
        let [before, after] = call.around;
        let text = format!("{before} (SELECT {}{sources}) {alias} {after}", items.join(", "));
        let query =
            self.parse_inner(text).await?.pop().ok_or_else(|| Error::internal("a query is missing"))?;
        Ok((query, inputs_of(values)))
    }

    /// Parses a text within the limits of the current statement.
    pub(super) async fn parse_inner(&mut self, text: String) -> Result<Vec<Statement>> {
        match Statement::cached(&text) {
            Some(known) => Ok(vec![known]),
            None => self.convert_on_worker(move || Statement::parse_tree(&text)).await,
        }
    }
}
