//! SQL in `photondb query` and in the shell. The server parses and runs it, so this works in builds without SQL.

pub mod answer;
mod client;
pub mod completion;
mod printer;
pub mod syntax;

pub use client::{Request, SqlClient};
use printer::Printer;

use crate::command_error::CommandError;
use crate::output::{OutputFormat, counted};
use crate::printable::printable;
use crate::shell::acting::Acting;
use crate::shell::query::Page;

/// Statements, and how their results are shown.
pub struct SqlScript<'a> {
    pub text: &'a str,
    pub database: &'a str,
    pub acting: &'a Acting,
    /// `EXPLAIN ` or `EXPLAIN ANALYZE `, or else empty.
    pub prefix: &'a str,
    pub format: OutputFormat,
    /// The limit for each result that is shown as a table.
    pub page: Option<Page>,
    /// How the user gets all rows.
    pub advice: &'a str,
}

impl SqlScript<'_> {
    /// Runs the statements and prints their results. Returns false if `should_continue` has stopped them.
    pub fn run(
        &self,
        client: &mut SqlClient,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<bool, CommandError> {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        if self.acting.auth.is_some() {
            return usage("only ReQL can run as another user; for SQL, log in with --token-file");
        }
        // The others would run.
        if !self.prefix.is_empty() && syntax::count_statements(self.text) > 1 {
            return usage("only one statement can be explained at a time");
        }
        let text = format!("{}{}", self.prefix, self.text);
        let request = Request {
            max_rows: self.page.filter(|_| self.format == OutputFormat::Table).map(|page| page.rows),
            as_text: matches!(self.format, OutputFormat::Table | OutputFormat::Csv),
            ..Request::new(&text, self.database)
        };
        let mut printer = Printer::new(self.format);
        client.run(&request, should_continue, |result| {
            result.notices.iter().for_each(|notice| eprintln!("{}", printable(notice)));
            printer.print(&result)?;
            if result.truncated {
                eprintln!("… more than {}; {} shows all rows", counted(result.row_count, "row"), self.advice);
            }
            Ok(())
        })
    }
}
