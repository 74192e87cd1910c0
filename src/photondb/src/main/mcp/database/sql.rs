//! Runs SQL for an assistant.

use std::sync::Arc;

use photondb_mcp::{Access, Deadline, Failure, Output, Query};
use serde_json::json;

use crate::session::SessionPool;
use crate::shell::sql::answer::SqlResult;
use crate::shell::sql::syntax::outer_words;
use crate::shell::sql::{Request, SqlClient};

/// A session that ends with its call.
struct SqlCall<'a> {
    client: SqlClient,
    deadline: &'a Deadline,
}

impl<'a> SqlCall<'a> {
    /// Begins a session to which credentials are closed. No text of the assistant is sent before the server has confirmed that.
    fn begin(pool: &Arc<SessionPool>, database: &str, deadline: &'a Deadline) -> Result<Self, Failure> {
        let mut call = Self { client: SqlClient::new(Arc::clone(pool)), deadline };
        call.run(&Request { hide_credentials: true, ..Request::new("SELECT 1", database) }, drop)?;
        Ok(call)
    }

    fn run(&mut self, request: &Request<'_>, mut receive: impl FnMut(SqlResult)) -> Result<(), Failure> {
        if self.deadline.has_passed() {
            return Err(Failure::Stopped);
        }

        let is_done = self.client.run(request, &|| !self.deadline.has_passed(), |result| {
            receive(result);
            Ok(())
        })?;
        if is_done { Ok(()) } else { Err(Failure::Stopped) }
    }
}

/// Writes the results of statements that may do what their query allows.
pub(super) fn answer(
    pool: &Arc<SessionPool>,
    query: Query<'_>,
    deadline: &Deadline,
    output: &mut Output,
) -> Result<(), Failure> {
    // It would only end at the time limit.
    if outer_words(query.text).first().is_some_and(|word| word == "subscribe") {
        return Err(Failure::Message("To watch a table, run its `changes()` with run_reql.".to_owned()));
    }
    if query.access != Access::ReadWrite {
        return read(pool, query.database, query.text, deadline, output);
    }

    let mut call = SqlCall::begin(pool, query.database, deadline)?;
    let mut writer = ResultWriter::new(output);
    let request =
        Request { max_rows: Some(writer.output.rows_max()), ..Request::new(query.text, query.database) };
    let outcome = call.run(&request, |result| writer.write(&result));

    // The lines of earlier statements would look like success.
    if matches!(outcome, Err(Failure::Message(_))) && writer.has_written {
        output.remark("The statements are one transaction, so those without a COMMIT have not taken effect.");
    }
    outcome?;
    Ok(call.client.check_idle("it is rolled back")?)
}

/// Writes the results of statements that cannot change anything. The server sees to that.
pub(super) fn read(
    pool: &Arc<SessionPool>,
    database: &str,
    text: &str,
    deadline: &Deadline,
    output: &mut Output,
) -> Result<(), Failure> {
    let mut call = SqlCall::begin(pool, database, deadline)?;

    // This is never committed, which also holds back the messages of `pg_notify`.
    call.run(&Request::new("BEGIN READ ONLY", database), drop)?;

    let mut writer = ResultWriter::new(output);
    let max_rows = Some(writer.output.rows_max());
    let request = Request { max_rows, read_only: true, ..Request::new(text, database) };
    call.run(&request, |result| writer.write(&result))
}

/// Writes results, which arrive in parts, as lines of JSON.
struct ResultWriter<'a> {
    output: &'a mut Output,
    has_written: bool,
    /// Whether the next part has further rows of the last result.
    is_within_result: bool,
}

impl<'a> ResultWriter<'a> {
    fn new(output: &'a mut Output) -> Self {
        Self { output, has_written: false, is_within_result: false }
    }

    fn write(&mut self, result: &SqlResult) {
        for notice in &result.notices {
            self.output.push_line(&json!({ "notice": notice }).to_string());
        }

        if let Some(tag) = &result.message {
            self.output.push_line(&json!({ "done": tag }).to_string());
        } else if !self.is_within_result {
            let names: Vec<&str> = result.schema.iter().map(|column| column.name.as_str()).collect();
            let types: Vec<&str> = result.schema.iter().map(|column| column.data_type.as_str()).collect();
            self.output.push_line(&json!({ "columns": names, "types": types }).to_string());
        }

        for row in &result.rows {
            // A value of the type `json` keeps its line breaks, which can only be between its tokens.
            let values: Vec<&str> = row.iter().map(|value| value.get()).collect();
            self.output.push_row(&format!("[{}]", values.join(",")).replace(['\n', '\r'], " "));
        }
        if result.truncated {
            self.output.note_omitted_rows();
        }

        self.has_written = true;
        self.is_within_result = result.is_partial;
    }
}
