//! Running the statements that inspect or manage the server.

use std::sync::Arc;

use photondb_server::database::OpenDatabase;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Administration, Command, OutputColumn, Syntax};
use photondb_sql_value::{Error, Kind, Result, Type};
use photondb_table::{Acknowledgement, Durability};

use super::Served;
use super::definition::Definer;
use super::execution::Runner;
use crate::errors::require_worker;
use crate::request::{Description, Response};
use crate::statement::Statement;

/// The names and types of the columns of a result. There are none if the statement returns no rows.
pub(crate) type Columns = &'static [(&'static str, Kind)];

/// What such a statement works with. It runs on a worker, and at the leader unless it only reads.
pub(super) struct Administrator<'a> {
    pub(super) runner: Runner<'a>,
    /// The catalog, the principal, notices, and ReQL with the rights of the caller.
    pub(super) definer: Definer<'a>,
    pub(super) database: &'a Arc<OpenDatabase>,
}

/// The result of a statement.
pub(super) struct Report {
    pub(super) tag: &'static str,
    pub(super) rows: Vec<Row>,
}

impl Report {
    pub(super) fn done(tag: &'static str) -> Self {
        Self { tag, rows: Vec::new() }
    }
}

/// The columns of a statement's result, which follow from its syntax.
pub(crate) fn result_columns(statement: &Administration) -> Option<Vec<OutputColumn>> {
    let columns: Columns = match statement {
        Administration::Storage(statement) => &[],
        _ => &[],
    };
    let column = |(name, kind): &(&str, Kind)| OutputColumn {
        name: (*name).to_owned(),
        ty: Type::new(*kind),
        origin: None,
    };
    (!columns.is_empty()).then(|| columns.iter().map(column).collect())
}

pub(super) fn run(
    runner: Runner<'_>,
    statement: &Statement,
    acknowledgement: &mut Acknowledgement,
) -> Result<Served> {
    require_worker()?;
    let Syntax::Command(Command::Administer(statement)) = statement.syntax() else {
        return Err(Error::internal("this statement does not manage the server"));
    };
    let database = &runner.host.descriptions.database()?;
    let administrator = Administrator { runner, definer: Definer::new(runner), database };
    let report = runner.caller.cancel().scope(|| match statement {
        Administration::Storage(statement) => Err(Error::unsupported("this statement")),
        _ => Err(Error::unsupported("this statement")),
    });
    if !statement.is_read_only() {
        *acknowledgement = Acknowledgement::of(runner.host.descriptions.position(), Durability::Hard);
    }
    let Report { tag, rows } = report?;
    let description = Description { parameters: Arc::default(), columns: result_columns(statement) };
    let response = Response {
        description: Some(Arc::new(description)),
        text: tag.to_owned(),
        rows,
        notices: administrator.definer.into_notices(),
        ..Response::default()
    };
    Ok((response, None))
}
