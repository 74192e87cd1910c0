//! The stack of calls as text, for `PG_CONTEXT` and `PG_EXCEPTION_CONTEXT`.
//!
//! An error collects a line in each body that it leaves. The lines of the bodies around a handler come from its backend.

use std::sync::Arc;

use photondb_sql_plan::Language;
use photondb_sql_plan::procedural::Position;
use photondb_sql_value::Error;

use super::{Backend, Interpreter};

/// A line shows at most so many characters of a statement.
const SHOWN_CHARACTERS_MAX: usize = 1000;

/// The place in a body that is running.
#[derive(Clone)]
pub(super) struct Location {
    /// The name of the function, with the types of its parameters in PL/pgSQL.
    pub(super) function: Arc<str>,
    pub(super) language: Language,
    pub(super) position: Position,
}

/// A statement of a body, within which other functions may run.
pub(crate) struct CallSite {
    /// The line for its text, unless it is an expression.
    statement: Option<String>,
    location: Location,
    outer: Option<Arc<CallSite>>,
}

impl Location {
    fn line(&self) -> String {
        let Self { function, position: Position { line, activity }, .. } = self;
        match (self.language, line) {
            (Language::Sql, _) => format!("SQL function \"{function}\" statement {line}"),
            (Language::Plpgsql, 0) => format!("PL/pgSQL function {function} {activity}"),
            (Language::Plpgsql, _) => format!("PL/pgSQL function {function} line {line} {activity}"),
        }
    }
}

pub(super) fn statement_line(text: &str) -> String {
    format!("SQL statement \"{:.SHOWN_CHARACTERS_MAX$}\"", text.trim())
}

impl<B: Backend> Interpreter<'_, B> {
    /// Passes the origin of the next statement to the backend.
    pub(super) fn announce(&mut self, statement: Option<String>) {
        let site = CallSite { statement, location: self.location.clone(), outer: self.backend.callers() };
        self.backend.set_call_site(site);
    }

    /// Adds the line of this body to an error that reaches a handler, or leaves the body.
    pub(super) fn located(&mut self, error: Error) -> Error {
        // `RAISE` without parameters keeps the place of the first failure.
        if std::mem::take(&mut self.is_raised_again) { error } else { error.within(&self.location.line()) }
    }

    /// Some inner lines, and then those of the callers.
    pub(super) fn with_callers(&self, inner: &str) -> String {
        let mut text = inner.to_owned();
        let innermost = self.backend.callers();
        for site in std::iter::successors(innermost.as_deref(), |site| site.outer.as_deref()) {
            for line in site.statement.iter().chain([&site.location.line()]) {
                text.extend(["\n", line]);
            }
        }
        text
    }

    pub(super) fn current_context(&self) -> String {
        self.with_callers(&self.location.line())
    }
}
