//! A result that the shell shows one page at a time.

use std::collections::VecDeque;
use std::io;

use photondb_datum::Datum;

use crate::command_error::CommandError;
use crate::output::{OutputFormat, RowWriter, write_pretty};
use crate::session::{Rows, Session, Ticket};
use crate::shell::query::Page;

/// The rows of a result that were not shown yet.
#[derive(Default)]
pub struct Pages {
    received: VecDeque<Datum>,
    /// The query, if it may have further rows.
    rest: Option<Ticket>,
}

impl Pages {
    /// Takes over a sequence.
    pub fn of_rows(mut rows: Rows<'_>) -> Self {
        Self { received: rows.buffered().into(), rest: rows.pause() }
    }

    /// Takes over an array of documents. Any other value is printed at once.
    pub fn of_value(value: Datum) -> Result<Option<Self>, CommandError> {
        match value {
            Datum::Array(items) if !items.is_empty() && items.iter().all(|item| item.is_plain_object()) => {
                Ok(Some(Self { received: items.into_vec().into(), rest: None }))
            }
            value => write_pretty(&value).map(|()| None),
        }
    }

    /// Prints the next page. Returns the rest, if there is one.
    pub fn show(
        mut self,
        session: &mut Session,
        page: Page,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<Option<Self>, CommandError> {
        while self.received.len() <= page.rows
            && let Some(paused) = self.rest.take()
        {
            let Some(mut rows) = session.resume_while(paused, should_continue)? else { return Ok(None) };
            self.received.extend(rows.buffered());
            self.rest = rows.pause();
        }
        let mut writer =
            RowWriter::new(io::stdout().lock(), OutputFormat::Table).with_lines_max(Some(page.rows));
        self.received.drain(..page.rows.min(self.received.len())).try_for_each(|row| writer.push(row))?;
        writer.finish()?;
        Ok((!self.received.is_empty()).then_some(self))
    }

    /// Ends the query.
    pub fn close(self, session: &mut Session) -> Result<(), CommandError> {
        self.rest.map_or(Ok(()), |paused| session.stop(paused))
    }
}
