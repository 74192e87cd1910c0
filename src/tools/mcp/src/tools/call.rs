//! A call of a tool: its checked arguments, and what it does.

use std::time::Duration;

use rmcp::model::JsonObject;
use serde::Deserialize;
use serde_json::Value;

use super::{Parameter, Tool};
use crate::{Database, Deadline, Failure, Options, Output, Query, manual};

/// The arguments of all tools.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Arguments {
    query: String,
    table: String,
    database: Option<String>,
    page: Option<String>,
    seconds: Option<f64>,
    analyze: bool,
}

#[derive(Debug)]
pub(crate) struct Call {
    tool: Tool,
    arguments: Arguments,
}

impl Call {
    /// Checks the arguments. The error explains what is wrong with them.
    pub(crate) fn new(tool: Tool, mut given: JsonObject) -> Result<Self, String> {
        // Some models fill in every argument, also those that they do not mean to give.
        given.retain(|_, value| !value.is_null() && value.as_str() != Some(""));

        // A misspelled `database` must not let a write go to the default one.
        let names: Vec<&str> = tool.parameters().iter().map(|parameter| parameter.name).collect();
        if let Some(unknown) = given.keys().find(|name| !names.contains(&name.as_str())) {
            return Err(format!(
                "There is no argument `{unknown}`. {} takes: {}.",
                tool.name(),
                names.join(", ")
            ));
        }
        tool.parameters().iter().try_for_each(|parameter| check(parameter, given.get(parameter.name)))?;

        let arguments = serde_json::from_value(Value::Object(given)).map_err(|error| error.to_string())?;
        Ok(Self { tool, arguments })
    }

    pub(crate) fn tool(&self) -> Tool {
        self.tool
    }

    /// The time that the call asks for.
    pub(crate) fn wanted_time(&self) -> Option<Duration> {
        self.arguments.seconds.map(|seconds| Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
    }

    /// Does the work, which may block until the deadline.
    pub(crate) fn run(
        &self,
        database: &dyn Database,
        options: &Options,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure> {
        let arguments = &self.arguments;
        let query = Query {
            text: &arguments.query,
            database: arguments.database.as_deref().unwrap_or(&options.database),
            access: self.tool.access(options),
        };

        match self.tool {
            Tool::ListTables => database.list_tables(arguments.database.as_deref(), deadline, output),
            Tool::DescribeTable => {
                let table = arguments.table.as_str();
                let (home, table) = table.rsplit_once('.').unwrap_or((query.database, table));
                database.describe_table(home, table, deadline, output)
            }
            Tool::RunReql => database.run_reql(query, deadline, output),
            Tool::ExplainReql => database.explain_reql(query, deadline, output),
            Tool::RunSql => database.run_sql(query, deadline, output),
            Tool::ExplainSql => {
                // The text could add ANALYZE or a second statement, but the query only has access for reading.
                let command = if arguments.analyze { "EXPLAIN ANALYZE" } else { "EXPLAIN" };
                let text = format!("{command} {}", query.text);
                database.run_sql(Query { text: &text, ..query }, deadline, output)
            }
            Tool::SearchManual => {
                manual::search(&arguments.query, output);
                Ok(())
            }
            Tool::ReadManual => manual::read(arguments.page.as_deref(), output),
        }
    }
}

fn check(parameter: &Parameter, value: Option<&Value>) -> Result<(), String> {
    let Parameter { name, json_type, .. } = parameter;
    match (value, *json_type) {
        (None, _) if parameter.is_required => Err(format!("The argument `{name}` is missing.")),
        (None, _) | (Some(Value::String(_)), "string") | (Some(Value::Bool(_)), "boolean") => Ok(()),
        (Some(value), "number") if value.as_f64().is_some_and(|number| number > 0.0) => Ok(()),
        (_, "number") => Err(format!("The argument `{name}` must be a positive number.")),
        _ => Err(format!("The argument `{name}` must be a {json_type}.")),
    }
}
