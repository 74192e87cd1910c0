//! A session as the backend of `DO` and of temporary functions. Each of their statements goes to the host like one of the
//! client, within the same transaction.

use std::pin::{Pin, pin};
use std::sync::Arc;

use photondb_base::Cancel;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Command, OutputColumn, Syntax};
use photondb_sql_value::budget::MemoryBudget;
use photondb_sql_value::{Environment, Error, Result, Type};

use super::{Rows, SqlSession};
use crate::interpreter::{Backend, Started};
use crate::reply::{Notice, Reply};
use crate::request::Inputs;
use crate::statement::Statement;

/// No client can give a savepoint this name.
const SAVEPOINT: &str = "";

impl SqlSession {
    /// It is boxed, because a command can lead back here.
    fn run_for_block<'a>(
        &'a mut self,
        statement: &'a Statement,
        inputs: Inputs,
    ) -> Pin<Box<dyn Future<Output = Result<Reply>> + Send + 'a>> {
        Box::pin(async move {
            match statement.syntax() {
                Syntax::Data(_) if !statement.effects().calls_own_function => {
                    self.run_data(statement.clone(), inputs, false).await
                }
                Syntax::Definition(_) => self.define(statement, false).await,
                Syntax::Command(command @ Command::Administer(syntax)) => {
                    self.check_within_do(syntax)?;
                    self.run_command(statement, command, inputs, false).await
                }
                Syntax::Command(
                    command @ (Command::Object(_)
                    | Command::Routine(_)
                    | Command::Refresh(_)
                    | Command::Set { .. }
                    | Command::Reset(_)
                    | Command::Show(_)
                    | Command::Lock(..)
                    | Command::SetConstraints(..)
                    | Command::Notify(..)
                    | Command::Listen(_)
                    | Command::Unlisten(_)
                    | Command::Explain { .. }
                    | Command::DropFunction(..)
                    | Command::Ignored(_)),
                ) => self.run_command(statement, command, inputs, false).await,
                _ => Err(Error::unsupported(format!("\"{:.40}\" in PL/pgSQL", statement.text()))),
            }
        })
    }
}

impl Backend for SqlSession {
    type Rows = Rows;

    fn environment(&self) -> &dyn Environment {
        Self::environment(self)
    }

    async fn parse(&mut self, text: String) -> Result<Vec<Statement>> {
        self.parse_inner(text).await
    }

    async fn describe(&mut self, statement: Statement, types: Arc<[Type]>) -> Result<Vec<OutputColumn>> {
        Ok(self.describe_data(statement, &types).await?.columns.clone().unwrap_or_default())
    }

    async fn start(&mut self, statement: &Statement, inputs: Inputs) -> Result<Started<Rows>> {
        match self.run_for_block(statement, inputs).await? {
            Reply::Rows(rows) => {
                let columns = rows.columns().to_vec();
                Ok(Started::Rows(rows, columns))
            }
            Reply::Done(tag) => Ok(Started::Done(tag.rows.unwrap_or_default())),
            Reply::CopyIn(_) | Reply::CopyOut(..) => Err(Error::unsupported("COPY in PL/pgSQL")),
        }
    }

    async fn next_rows(&mut self, rows: &mut Rows, rows_max: usize) -> Result<Vec<Row>> {
        Self::next_rows(self, rows, rows_max).await
    }

    async fn check_cancelled(&mut self) -> Result<()> {
        tokio::task::yield_now().await;
        self.cancellation.supervise(pin!(async { Ok(()) })).await
    }

    fn add_savepoint(&mut self) -> Result<()> {
        Self::add_savepoint(self, SAVEPOINT)
    }

    fn release_savepoint(&mut self) -> Result<()> {
        Self::release_savepoint(self, SAVEPOINT)
    }

    async fn roll_back(&mut self) -> Result<()> {
        self.roll_back_to(SAVEPOINT)?;
        Self::release_savepoint(self, SAVEPOINT)?;
        self.apply_markers().await;
        Ok(())
    }

    fn may_catch(&self, _: &Error) -> bool {
        true
    }

    fn notify(&mut self, notice: Notice) {
        Self::notify(self, notice);
    }

    fn limits(&self) -> (Arc<dyn MemoryBudget>, Cancel) {
        (self.conversion_limits().memory, self.cancellation.flag())
    }
}
