//! Runs PL/pgSQL. Each expression and each statement of SQL goes to the host like one of the client, within the same
//! transaction. A block with handlers has a savepoint.

mod queries;
mod variables;

use std::collections::HashSet;
use std::pin::Pin;
use std::pin::pin;

use photondb_sql_plan::procedural::{Block, Function, Instruction, Query, Raise, Source, Target};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

pub(super) use self::queries::inputs_of;
use super::SqlSession;
use crate::reply::Notice;

/// No client can give a savepoint this name.
const SAVEPOINT: &str = "";

/// A value with its type.
pub(super) type Typed = (Value, Type);

/// What a variable holds.
#[derive(Clone)]
pub(super) enum Content {
    Value(Typed),
    /// Fields, and whether their names and types are declared.
    Row(Vec<(String, Typed)>, bool),
}

/// Where the run continues after a statement.
enum Flow {
    Next,
    Exit,
    Continue,
    Return(Option<Typed>),
}

pub(super) struct Interpreter<'a> {
    session: &'a mut SqlSession,
    /// Inner ones are last.
    variables: Vec<(String, Content)>,
    /// The error that is being handled.
    error: Option<Error>,
    row_count: u64,
    /// The addresses of the queries in which no variable could also be a column.
    unambiguous: HashSet<usize>,
}

fn text(value: &str) -> Typed {
    (Value::text(value), Kind::Text.into())
}

/// Whether a handler's condition covers an error. A code that ends with 000 stands for its class.
fn catches(conditions: &[SqlState], state: SqlState) -> bool {
    let covers = |condition: &SqlState| {
        state.code().starts_with(condition.code().strip_suffix("000").unwrap_or(condition.code()))
    };
    conditions.iter().any(covers)
        || conditions.is_empty() && ![SqlState::QUERY_CANCELED, SqlState::ASSERT_FAILURE].contains(&state)
}

impl<'a> Interpreter<'a> {
    pub(super) fn new(session: &'a mut SqlSession) -> Self {
        let found = ("found".to_owned(), Content::Value((Value::Bool(false), Kind::Bool.into())));
        Self { session, variables: vec![found], error: None, row_count: 0, unambiguous: HashSet::new() }
    }

    pub(super) async fn run_block(&mut self, block: &Block) -> Result<()> {
        match self.block(block).await? {
            Flow::Return(Some(_)) => {
                Err(Error::new(SqlState::DATATYPE_MISMATCH, "RETURN cannot have a parameter in DO"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the results of a function by their names. Without arguments, it is not run, and they are null.
    pub(super) async fn call(
        &mut self,
        function: &Function,
        arguments: Option<Vec<Typed>>,
    ) -> Result<Vec<(String, Content)>> {
        let first = self.variables.len();
        let mut given = arguments.iter().flatten().cloned();
        for (variable, is_given, _) in &function.parameters {
            self.declare(variable).await?;
            if let Some(value) = is_given.then(|| given.next()).flatten() {
                self.assign(std::slice::from_ref(&variable.name), value)?;
            }
        }
        let flow = if arguments.is_some() {
            self.block(&function.body).await?
        } else {
            Flow::Return(Some((Value::Null, Type::default())))
        };
        if let Some(shape) = &function.result {
            let Flow::Return(Some(value)) = flow else {
                return Err(Error::new(
                    SqlState::FUNCTION_EXECUTED_NO_RETURN_STATEMENT,
                    "control reached end of function without RETURN",
                ));
            };
            let content = self.empty(shape).await?;
            self.variables.push((function.name.clone(), content));
            self.assign(std::slice::from_ref(&function.name), value)?;
            return Ok(Vec::from_iter(self.variables.pop()));
        }
        let parameters = self.variables.drain(first..).zip(&function.parameters);
        let results: Vec<_> =
            parameters.filter(|(_, (.., is_returned))| *is_returned).map(|(result, _)| result).collect();
        let nothing = (function.name.clone(), Content::Value((Value::text(""), Kind::Void.into())));
        Ok(if results.is_empty() { vec![nothing] } else { results })
    }

    async fn block(&mut self, block: &Block) -> Result<Flow> {
        let outer = self.variables.len();
        for variable in &block.variables {
            self.declare(variable).await?;
        }
        let flow = if block.handlers.is_empty() {
            self.instructions(&block.body).await
        } else {
            self.guarded(block).await
        };
        self.variables.truncate(outer);
        flow
    }

    async fn guarded(&mut self, block: &Block) -> Result<Flow> {
        let own = self.variables.len();
        self.session.add_savepoint(SAVEPOINT)?;
        let flow = self.instructions(&block.body).await;
        if flow.is_err() {
            self.session.roll_back_to(SAVEPOINT)?;
        }
        self.session.release_savepoint(SAVEPOINT)?;
        let Err(error) = flow else { return flow };
        let Some((_, handler)) =
            block.handlers.iter().find(|(conditions, _)| catches(conditions, error.state()))
        else {
            return Err(error);
        };
        self.session.apply_markers().await;
        self.variables.truncate(own);
        for (name, value) in [("sqlstate", error.state().code()), ("sqlerrm", error.message())] {
            self.variables.push((name.to_owned(), Content::Value(text(value))));
        }
        let outer = self.error.replace(error);
        let flow = self.instructions(handler).await;
        self.error = outer;
        flow
    }

    fn instructions<'b>(
        &'b mut self,
        instructions: &'b [Instruction],
    ) -> Pin<Box<dyn Future<Output = Result<Flow>> + Send + 'b>> {
        Box::pin(async move {
            // An empty loop can be cancelled, too.
            tokio::task::yield_now().await;
            self.session.cancellation.supervise(pin!(async { Ok(()) })).await?;
            for instruction in instructions {
                match self.instruction(instruction).await? {
                    Flow::Next => {}
                    other => return Ok(other),
                }
            }
            Ok(Flow::Next)
        })
    }

    async fn instruction(&mut self, instruction: &Instruction) -> Result<Flow> {
        match instruction {
            Instruction::Block(block) => return self.block(block).await,
            Instruction::Assign(target, query) => {
                let value = self.evaluate(query).await?;
                self.assign(target, value)?;
            }
            Instruction::Run { source, into, is_strict, discards } => {
                self.run(source, into, *is_strict, *discards).await?
            }
            Instruction::If(branches, otherwise) => {
                for (condition, body) in branches {
                    if self.holds(Some(condition)).await? {
                        return self.instructions(body).await;
                    }
                }
                return self.instructions(otherwise).await;
            }
            Instruction::Loop(condition, body) => {
                while self.holds(condition.as_ref()).await? {
                    match self.instructions(body).await? {
                        Flow::Next | Flow::Continue => {}
                        Flow::Exit => break,
                        returned => return Ok(returned),
                    }
                }
            }
            Instruction::For(targets, source, body, counts) => {
                return self.for_each(targets, source, body, *counts).await;
            }
            Instruction::Exit(condition) if self.holds(condition.as_ref()).await? => return Ok(Flow::Exit),
            Instruction::Continue(condition) if self.holds(condition.as_ref()).await? => {
                return Ok(Flow::Continue);
            }
            Instruction::Exit(_) | Instruction::Continue(_) => {}
            Instruction::Return(None) => return Ok(Flow::Return(None)),
            Instruction::Return(Some(query)) => return Ok(Flow::Return(Some(self.evaluate(query).await?))),
            Instruction::Raise(raise) => self.raise(raise).await?,
            Instruction::Diagnostics(items) => {
                items.iter().try_for_each(|(target, item)| self.assign(target, self.diagnostics(item)?))?
            }
        }
        Ok(Flow::Next)
    }

    async fn holds(&mut self, condition: Option<&Query>) -> Result<bool> {
        let Some(condition) = condition else { return Ok(true) };
        let value = self.evaluate(condition).await?;
        Ok(self.convert(value, Kind::Bool.into())? == Value::Bool(true))
    }

    async fn for_each(
        &mut self,
        targets: &[Target],
        source: &Source,
        body: &[Instruction],
        counts: bool,
    ) -> Result<Flow> {
        let outer = self.variables.len();
        let (rows, _) = self.open(source).await?;
        let mut rows =
            rows.ok_or_else(|| Error::new(SqlState::SYNTAX_ERROR, "the statement of FOR returns no rows"))?;
        if counts {
            self.variables
                .push((targets.concat().concat(), Content::Value((Value::Null, Kind::Int4.into()))));
        }
        let mut flow = Flow::Next;
        let mut is_found = false;
        while matches!(flow, Flow::Next | Flow::Continue)
            && let Some(row) = self.session.next_rows(&mut rows, 1).await?.pop()
        {
            is_found = true;
            self.assign_row(targets, rows.columns(), Some(row))?;
            flow = self.instructions(body).await?;
        }
        self.variables.truncate(outer);
        self.set_found(is_found);
        Ok(if matches!(flow, Flow::Return(_)) { flow } else { Flow::Next })
    }

    fn diagnostics(&self, item: &str) -> Result<Typed> {
        let no_handler = || {
            Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "this item can only be read in an exception handler",
            )
        };
        if item == "row_count" {
            return Ok((Value::Int(self.row_count as i64), Kind::Int8.into()));
        }
        let error = self.error.as_ref().ok_or_else(no_handler)?;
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

    async fn raise(&mut self, raise: &Raise) -> Result<()> {
        if raise.state.is_none() && raise.pieces.is_empty() && raise.options.is_empty() {
            let outside = || {
                Error::new(
                    SqlState::SYNTAX_ERROR,
                    "RAISE without parameters cannot be used outside an exception handler",
                )
            };
            return Err(self.error.clone().unwrap_or_else(outside));
        }
        let mut message = raise.pieces.first().cloned();
        for (argument, piece) in raise.arguments.iter().zip(raise.pieces.iter().skip(1)) {
            let shown = self.evaluate_text(argument).await?;
            message.get_or_insert_default().extend([shown.as_deref().unwrap_or("<NULL>"), piece]);
        }
        let mut state = raise.state;
        let mut fields = Vec::new();
        for (name, query) in &raise.options {
            let null =
                || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "RAISE statement option cannot be null");
            let value = self.evaluate_text(query).await?.ok_or_else(null)?;
            let unknown = || {
                Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("unrecognized exception condition \"{value}\""),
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
        match raise.level {
            Some("debug" | "log") => {}
            Some("warning") => {
                self.session.notify(Notice::warning(state.unwrap_or(SqlState::WARNING), message))
            }
            Some("info" | "notice") => self.session.notify(Notice::plain(message)),
            _ => {
                let error = Error::new(state.unwrap_or(SqlState::RAISE_EXCEPTION), message);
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
