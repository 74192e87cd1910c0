//! Runs and explains ReQL for an assistant.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_mcp::{Access, Deadline, Failure, Output, Query};
use photondb_reql::text::{Definitions, TextQuery};

use super::{hide_credentials, json};
use crate::command_error::CommandError;
use crate::session::{Rows, Session, SessionPool};
use crate::shell::query::{explained, wire_form};
use crate::shell::refusals::check_writes;
use crate::shell::sql::syntax::is_sql;

/// The server takes a limit of zero for none.
const TIMEOUT_SECONDS_MIN: f64 = 0.001;

/// What happens with a query.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Run,
    /// The server plans it without any effect, so it may contain writes.
    Explain,
}

/// How reading a result has ended.
enum End {
    /// At its last row, or at a limit of its size.
    Done,
    Stopped,
}

/// Writes the results of all queries of a text, until one fails.
pub(super) fn answer(
    pool: &SessionPool,
    query: Query<'_>,
    mode: Mode,
    deadline: &Deadline,
    output: &mut Output,
) -> Result<(), Failure> {
    let statements = parse(query.text)?;
    if mode == Mode::Run && query.access != Access::ReadWrite {
        statements.iter().try_for_each(check_only_reads)?;
    }

    let mut session = pool.open()?;
    for statement in &statements {
        if deadline.has_passed() {
            return Err(Failure::Stopped);
        }

        let mut options = vec![("db", Term::db(query.database)), hide_credentials()];
        if mode == Mode::Explain {
            options.push(("explain", true.into()));
        }
        // A query in this process cannot be cancelled, but it can stop itself.
        if matches!(session, Session::Embedded(_)) {
            options
                .push(("query_timeout", deadline.remaining().as_secs_f64().max(TIMEOUT_SECONDS_MIN).into()));
        }

        match write_result(&mut session, statement, &options, deadline, output) {
            Ok(End::Done) => {}
            Ok(End::Stopped) => return Err(Failure::Stopped),
            Err(_) if deadline.has_passed() => return Err(Failure::Stopped),
            Err(error) => {
                session.wait_without_end()?;
                return Err(explained(&mut session, error, statement, query.text).into());
            }
        }
    }
    Ok(())
}

fn parse(text: &str) -> Result<Vec<TextQuery>, Failure> {
    match TextQuery::parse_all(text, &mut Definitions::default()) {
        Ok(statements) if statements.is_empty() => {
            Err(Failure::Message("The text contains no query.".to_owned()))
        }
        Ok(statements) => Ok(statements),
        Err(_) if is_sql(text) => {
            Err(Failure::Message("This is SQL: use run_sql or explain_sql.".to_owned()))
        }
        Err(error) => Err(Failure::Message(error.render(text))),
    }
}

/// Checks the very tree that is sent, with the table of terms by which a server tells reads from writes. No term makes
/// other terms from data, and scripts and plugins reach neither tables nor the network.
fn check_only_reads(statement: &TextQuery) -> Result<(), Failure> {
    let mut terms = statement.ast.terms().map(|(_, term)| term.info());
    match terms.find(|term| term.effect.may_change_something()) {
        None => Ok(()),
        Some(term) => Err(Failure::Message(format!(
            "`{}` cannot run in a read-only session, so nothing was run. The user can allow it by starting \
             `photondb mcp` with --allow-writes.",
            term.method
        ))),
    }
}

fn write_result(
    session: &mut Session,
    statement: &TextQuery,
    options: &[(&str, Term)],
    deadline: &Deadline,
    output: &mut Output,
) -> Result<End, CommandError> {
    let ticket = session.send(&wire_form(statement, options))?;
    let Some(rows) = session.receive_while(ticket, &|| !deadline.has_passed())? else {
        return Ok(End::Stopped);
    };

    if rows.is_feed() {
        let deadline = deadline.for_feed();
        if let End::Stopped = write_rows(rows, &deadline, output)? {
            let seconds = deadline.limit().as_secs_f64();
            output.remark(format!("The changefeed was followed for {seconds} s, and then closed."));
        }
        return Ok(End::Done);
    }
    if rows.is_sequence() {
        return write_rows(rows, deadline, output);
    }

    // The elements of an array are rows, too, so that a long one is cut between two of them.
    let value = rows.into_value()?;
    match &value {
        Datum::Array(items) => push_rows(items.iter(), output)?,
        value => output.push_line(&json(value)?),
    }
    check_writes(&statement.ast, &value).map(|()| End::Done)
}

fn write_rows(mut rows: Rows<'_>, deadline: &Deadline, output: &mut Output) -> Result<End, CommandError> {
    loop {
        push_rows(rows.buffered(), output)?;
        if output.is_cut() || !rows.has_more() {
            return Ok(End::Done);
        }

        if !rows.fetch_while(&|| !deadline.has_passed())? && deadline.has_passed() {
            // A batch may have arrived at the last moment.
            push_rows(rows.buffered(), output)?;
            return Ok(End::Stopped);
        }
    }
}

fn push_rows(rows: impl IntoIterator<Item = Datum>, output: &mut Output) -> Result<(), CommandError> {
    for row in rows {
        output.push_row(&json(&row)?);
        if output.is_cut() {
            break;
        }
    }
    Ok(())
}
