//! `RAISE` and `GET DIAGNOSTICS`.

use photondb_sql_plan::procedural::Raise;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::{Backend, Interpreter, Typed, text};
use crate::reply::Notice;

impl<B: Backend> Interpreter<'_, B> {
    pub(super) fn diagnostics(&self, item: &str) -> Result<Typed> {
        let no_handler = || {
            Error::new(
                SqlState::STACKED_DIAGNOSTICS_ACCESSED_WITHOUT_ACTIVE_HANDLER,
                "this item can only be read in an exception handler",
            )
        };
        if item == "row_count" {
            return Ok((Value::Int(self.row_count as i64), Kind::Int8.into()));
        }
        if item == "pg_context" {
            return Ok(text(&self.current_context()));
        }
        let error = self.error.as_ref().ok_or_else(no_handler)?;
        if item == "pg_exception_context" {
            return Ok(text(&self.with_callers(error.context())));
        }
        let state = error.state();
        let value = match item {
            "returned_sqlstate" => Some(state.code()),
            "message_text" => Some(error.message()),
            "pg_exception_detail" => error.detail(),
            "pg_exception_hint" => error.hint(),
            "constraint_name" => error.constraint(),
            "table_name" => error.table(),
            "schema_name" => error.schema(),
            _ => error.column(),
        };
        Ok(text(value.unwrap_or_default()))
    }

    pub(super) async fn raise(&mut self, raise: &Raise) -> Result<()> {
        if raise.state.is_none() && raise.pieces.is_empty() && raise.options.is_empty() {
            let outside = || {
                Error::new(
                    SqlState::STACKED_DIAGNOSTICS_ACCESSED_WITHOUT_ACTIVE_HANDLER,
                    "RAISE without parameters cannot be used outside an exception handler",
                )
            };
            self.is_raised_again = self.error.is_some();
            return Err(self.error.clone().unwrap_or_else(outside));
        }

        let mut memory = self.reserve(0)?;
        let mut message = raise.pieces.first().cloned();
        for (argument, piece) in raise.arguments.iter().zip(raise.pieces.iter().skip(1)) {
            let shown = self.evaluate_text(argument).await?;
            let shown = shown.as_deref().unwrap_or("<NULL>");
            memory.grow(shown.len() + piece.len())?;
            message.get_or_insert_default().extend([shown, piece]);
        }

        let mut state = raise.state;
        let mut fields = Vec::new();
        for (name, query) in &raise.options {
            let null =
                || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "RAISE statement option cannot be null");
            let value = self.evaluate_text(query).await?.ok_or_else(null)?;
            memory.grow(value.len())?;
            let unknown = || {
                Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("unrecognized exception condition \"{value:.200}\""),
                )
            };
            match *name {
                "errcode" => {
                    state = Some(
                        SqlState::from_code(&value).or(SqlState::from_name(&value)).ok_or_else(unknown)?,
                    )
                }
                "message" => message = Some(value),
                other => fields.push((other, value)),
            }
        }

        let message = message.unwrap_or_else(|| state.unwrap_or(SqlState::RAISE_EXCEPTION).to_string());
        // A notice has its own account.
        drop(memory);
        match raise.level {
            Some("debug" | "log") => {}
            Some("warning") => {
                self.backend.notify(Notice::warning(state.unwrap_or(SqlState::WARNING), message))
            }
            Some("info" | "notice") => self.backend.notify(Notice::plain(message)),
            _ => {
                let error = Error::new(state.unwrap_or(SqlState::RAISE_EXCEPTION), message).raised();
                return Err(fields.into_iter().fold(error, |error, (name, value)| match name {
                    "detail" => error.with_detail(value),
                    "hint" => error.with_hint(value),
                    "constraint" => error.with_constraint(value),
                    "table" => error.with_table(value),
                    "schema" => error.with_schema(value),
                    _ => error.with_column(value),
                }));
            }
        }
        Ok(())
    }
}
