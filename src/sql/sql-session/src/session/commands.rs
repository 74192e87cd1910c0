//! The statements that control a session.

use std::sync::Arc;

use photondb_sql_exec::evaluate_constant;
use photondb_sql_plan::{Command, Syntax, Table, TransactionModes, ast, bind_row_expression};
use photondb_sql_value::budget::{collect, measure};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

use super::environment::SessionEnvironment;
use super::rows::{Completion, Rows, no_cursor};
use super::{SqlSession, TransactionStatus, inputs_of};
use crate::host::result_columns;
use crate::reply::{Notice, Prepared, Reply, Tag};
use crate::request::{Description, Inputs, Output};
use crate::settings::Settings;
use crate::statement::Statement;

impl SqlSession {
    pub(super) async fn describe(
        &mut self,
        statement: &Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Description>> {
        let command = match statement.syntax() {
            Syntax::Data(_) if statement.effects().calls_own_function => {
                return Box::pin(self.describe_call(statement, declared)).await;
            }
            Syntax::Data(_) => return self.describe_data(statement.clone(), declared).await,
            Syntax::Command(Command::ExecuteAs(user, statement)) => {
                return self.describe_as(user, inner(statement), declared).await;
            }
            Syntax::Definition(_) => None,
            Syntax::Command(command) => Some(command),
        };
        let parameters = match command {
            Some(
                Command::Explain { statement: query, .. }
                | Command::Declare { query, .. }
                | Command::CopyTo(query, _),
            ) => Arc::clone(&self.describe_data(inner(query), declared).await?.parameters),
            _ => declared
                .iter()
                .map(|ty| if ty.kind == Kind::Unknown { Type::new(Kind::Text) } else { *ty })
                .collect(),
        };
        let columns = match command {
            Some(Command::Explain { .. }) => Description::of_plan().columns,
            Some(Command::Administer(statement)) => result_columns(statement),
            Some(Command::Show(name)) => Some(self.show(name.as_deref())?.columns().to_vec()),
            Some(Command::Execute(name, _)) => self.statement(name)?.description.columns.clone(),
            Some(Command::Fetch { name, is_move: false, .. }) => self.cursor_columns(name).map(<[_]>::to_vec),
            _ => None,
        };
        Ok(Arc::new(Description { parameters, columns }))
    }

    pub(super) async fn run_command(
        &mut self,
        statement: &Statement,
        command: &Command,
        mut inputs: Inputs,
        is_last: bool,
    ) -> Result<Reply> {
        // The columns are those of the command, and the parameters those of the statement within it.
        let expected = inputs.expected.take();
        if let Some(expected) = &expected {
            inputs.declared = Arc::clone(&expected.parameters);
        }
        let reply = match command {
            Command::Commit | Command::Rollback => {
                self.end(matches!(command, Command::Commit)).await.map(done)?
            }
            Command::Show(name) => Reply::Rows(self.show(name.as_deref())?),
            Command::Prepare(name, types, query) => {
                let prepared = Box::pin(self.prepare(statement.part(query), types)).await?;
                self.keep_statement(name, prepared)?;
                done("PREPARE")
            }
            Command::Execute(name, arguments) => {
                Box::pin(self.execute_named(name, arguments, is_last)).await?
            }
            Command::Declare { name, query, is_held } => {
                Box::pin(self.declare(name, statement.part(query), inputs, *is_held, is_last)).await?;
                done("DECLARE CURSOR")
            }
            Command::Fetch { name, count, is_move } => self.advance(name, *count, *is_move).await?,
            Command::Explain { statement, analyzes } => {
                inputs.output = if *analyzes { Output::TimedPlan } else { Output::Plan };
                Box::pin(self.run_data(inner(statement), inputs, is_last)).await?
            }
            Command::CopyFrom(table, _, options) => {
                Box::pin(self.begin_copy(statement, &table.name, options)).await?
            }
            // The protocol has yet to check the options, so a write must not commit.
            Command::CopyTo(query, _) if inner(query).effects().updates_users => {
                return Err(Error::unsupported("COPY of an update of system.users"));
            }
            Command::CopyTo(query, options) => {
                match Box::pin(self.run_data(inner(query), inputs, false)).await? {
                    Reply::Rows(mut rows) => {
                        rows.completion = Completion::Counted("COPY");
                        Reply::CopyOut(rows, options.clone())
                    }
                    _ => return Err(Error::unsupported("COPY of a write without RETURNING")),
                }
            }
            Command::DiscardTemporary => {
                Box::pin(self.discard_temporary(is_last)).await?;
                done("DISCARD TEMP")
            }
            Command::DiscardAll => Box::pin(self.discard_all(is_last)).await.map(|()| done("DISCARD ALL"))?,
            Command::Administer(syntax) => Box::pin(self.administer(statement, syntax, is_last)).await?,
            Command::Subscribe(_) => {
                return Err(Error::unsupported("SUBSCRIBE TO on this connection").with_hint(
                    "Send it to the WebSocket /v1/ws of the HTTP port, or run it last in `photondb query`.",
                ));
            }
            Command::Use(name) => Box::pin(self.use_namespace(name)).await.map(|()| done("USE"))?,
            Command::ExecuteAs(user, statement) => {
                self.execute_as(user, inner(statement), inputs, is_last).await?
            }
            Command::Do(block) => Box::pin(self.run_block(block, is_last)).await.map(|()| done("DO"))?,
            Command::Refresh(_) | Command::Object(_) | Command::Routine(_) => {
                Box::pin(self.define(statement, is_last)).await?
            }
            Command::Lock(..)
            | Command::SetConstraints(..)
            | Command::Listen(_)
            | Command::Unlisten(_)
            | Command::Notify(..) => Box::pin(self.run_at_host(statement, command, is_last)).await?,
            Command::RollbackTo(name) => {
                self.explicit_block("ROLLBACK TO SAVEPOINT")?;
                self.roll_back_to(name)?;
                self.apply_markers().await;
                done("ROLLBACK")
            }
            other => done(self.change_state(other, is_last)?),
        };
        if let (Some(expected), Reply::Rows(rows)) = (expected, &reply) {
            expected.check_columns(&rows.description)?;
        }
        Ok(reply)
    }

    /// Runs a command that needs no host, and returns its tag.
    fn change_state(&mut self, command: &Command, is_last: bool) -> Result<&'static str> {
        match command {
            Command::Begin(tag, modes) => self.begin(*modes).map(|()| *tag),
            Command::Savepoint(name) => {
                self.explicit_block("SAVEPOINT")?;
                self.add_savepoint(name).map(|()| "SAVEPOINT")
            }
            Command::Release(name) => {
                self.explicit_block("RELEASE SAVEPOINT")?;
                self.release_savepoint(name).map(|()| "RELEASE")
            }
            Command::CreateFunction(function, replaces) => {
                self.create_function(function, *replaces).map(|()| "CREATE FUNCTION")
            }
            Command::DropFunction(names, if_exists) => {
                self.drop_functions(names, *if_exists).map(|()| "DROP FUNCTION")
            }

            Command::SetTransaction(modes) => {
                self.warn_outside_block("SET TRANSACTION", is_last);
                self.change_settings(true, |settings| set_modes(settings, "", *modes)).map(|()| "SET")
            }
            Command::SetTransactionDefaults(modes) => self
                .change_settings(false, |settings| set_modes(settings, "default_", *modes))
                .map(|()| "SET"),
            Command::Set { name, values, is_local } => {
                self.warn_outside_block("SET LOCAL", *is_local && is_last);
                self.remember_setting(name)?;
                let set = |settings: &mut Settings| match values.as_slice() {
                    [] => settings.set(name, None),
                    values => settings.set_list(name, values),
                };
                self.change_settings(*is_local, set).map(|()| "SET")
            }
            Command::Reset(Some(name)) => {
                self.change_settings(false, |settings| settings.set(name, None)).map(|()| "RESET")
            }
            Command::Reset(None) => self.reset_all().map(|()| "RESET"),
            Command::Deallocate(Some(name)) => {
                self.statement(name)?;
                self.forget_statement(name);
                Ok("DEALLOCATE")
            }
            Command::Deallocate(None) => {
                self.deallocate_all();
                Ok("DEALLOCATE ALL")
            }
            Command::DiscardSequences => {
                self.sequence_values.clear();
                Ok("DISCARD SEQUENCES")
            }
            Command::Close(Some(name)) => {
                self.cursors.remove(name).map(|_| "CLOSE CURSOR").ok_or_else(|| no_cursor(name))
            }
            Command::Close(None) => {
                self.cursors.clear();
                Ok("CLOSE CURSOR ALL")
            }
            Command::Ignored(tag) => Ok(tag),
            _ => Err(Error::unsupported("this command")),
        }
    }

    pub(super) fn warn_outside_block(&mut self, command: &str, is_alone: bool) {
        if is_alone && let Err(error) = self.explicit_block(command) {
            self.notify(Notice::warning(error.state(), error.message()));
        }
    }

    fn begin(&mut self, modes: TransactionModes) -> Result<()> {
        if std::mem::replace(&mut self.block().is_explicit, true) {
            self.notify(Notice::warning(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "there is already a transaction in progress",
            ));
        }
        if modes == TransactionModes::default() {
            return Ok(());
        }
        self.change_settings(true, |settings| set_modes(settings, "", modes))
    }

    async fn end(&mut self, commits: bool) -> Result<&'static str> {
        let status = self.status();
        if status == TransactionStatus::Idle {
            self.notify(Notice::warning(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "there is no transaction in progress",
            ));
        }
        if commits && status != TransactionStatus::Failed {
            return self.commit().await.map(|()| "COMMIT");
        }
        self.end_block(false);
        Ok("ROLLBACK")
    }

    fn reset_all(&mut self) -> Result<()> {
        self.change_settings(false, |settings| {
            settings.reset_all();
            Ok(())
        })
    }

    fn deallocate_all(&mut self) {
        self.statements.retain(|name, _| name.is_empty());
        self.statements_bytes = 0;
    }

    async fn discard_all(&mut self, is_last: bool) -> Result<()> {
        if self.status() != TransactionStatus::Idle {
            return Err(Error::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "DISCARD ALL cannot run inside a transaction block",
            ));
        }
        self.deallocate_all();
        self.sequence_values.clear();
        self.discard_temporary(is_last).await?;
        self.cursors.clear();
        self.discard_registration().await;
        self.reset_all()
    }

    fn show(&self, name: Option<&str>) -> Result<Rows> {
        let (description, rows) = match name {
            Some(name) => {
                let (name, value) = self.settings().show(name)?;
                (Description::of_texts(&[&name]), vec![vec![Value::text(&value)]])
            }
            None => {
                let row =
                    |setting| <[String; 3]>::from(setting).iter().map(|text| Value::text(text)).collect();
                (
                    Description::of_texts(&["name", "setting", "description"]),
                    self.settings().all().into_iter().map(row).collect(),
                )
            }
        };
        Ok(Rows::new(
            Arc::new(description),
            rows,
            None,
            Completion::Fixed(Tag { command: "SHOW".into(), rows: None }),
        ))
    }

    async fn execute_named(&mut self, name: &str, arguments: &[ast::Expr], is_last: bool) -> Result<Reply> {
        let prepared = self.statement(name)?;
        if !matches!(prepared.statement.syntax(), Syntax::Data(_)) {
            return Err(Error::unsupported("EXECUTE of anything but a query or a write"));
        }
        if arguments.len() != prepared.parameters().len() && !prepared.parameters().is_empty() {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                format!("wrong number of parameters for prepared statement \"{name}\""),
            ));
        }
        let inputs = inputs_of(&prepared, self.evaluate_arguments(&prepared, arguments).await?);
        self.run_data(prepared.statement, inputs, is_last).await
    }

    /// Arguments are any expressions, so they may take long.
    async fn evaluate_arguments(
        &mut self,
        prepared: &Prepared,
        arguments: &[ast::Expr],
    ) -> Result<Vec<Value>> {
        let arguments: Vec<_> = arguments.iter().cloned().zip(prepared.parameters().to_vec()).collect();
        let mut environment = SessionEnvironment::new(self.environment.facts.clone());
        environment.execution = Some(self.cancellation.flag());
        let evaluate = move |(argument, ty)| {
            let (bound, _) = measure(|| bind_row_expression(&argument, &Table::default(), Some(ty)))?;
            evaluate_constant(&bound, &environment)
        };
        self.convert_on_worker(move || collect(arguments.into_iter().map(evaluate), Value::size_bytes)).await
    }
}

fn inner(statement: &photondb_sql_plan::Statement) -> Statement {
    statement.clone().into()
}

fn done(command: &'static str) -> Reply {
    Reply::Done(Tag { command: command.into(), rows: None })
}

/// Sets the modes of the transaction, or with a prefix their defaults.
fn set_modes(settings: &mut Settings, prefix: &str, modes: TransactionModes) -> Result<()> {
    if modes.isolation.is_some() {
        settings.set(&format!("{prefix}transaction_isolation"), modes.isolation)?;
    }
    if let Some(is_read_only) = modes.is_read_only {
        settings
            .set(&format!("{prefix}transaction_read_only"), Some(if is_read_only { "on" } else { "off" }))?;
    }
    Ok(())
}
