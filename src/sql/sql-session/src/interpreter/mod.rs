//! Runs the bodies of `DO` and of functions. Each expression and each statement of SQL goes to a [`Backend`], with its
//! variables as parameters. A block with handlers has a savepoint.
//!
//! Whatever stays in memory while further SQL runs is reserved first, because that SQL may call the same body again, and a
//! handler may go on after a refusal.

mod arrays;
mod backend;
mod calls;
mod context;
mod cursors;
mod enums;
mod loops;
mod queries;
mod raising;
mod substitution;
mod variables;

use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;

use photondb_base::Cancel;
use photondb_sql_plan::Language;
use photondb_sql_plan::procedural::{Block, Instruction, NameConflict, Position, Query};
use photondb_sql_value::budget::{self, MemoryBudget, Reservation};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

pub(crate) use self::backend::{Backend, Started};
pub(crate) use self::calls::{Expected, Invocation};
pub(crate) use self::context::CallSite;
pub(crate) use self::queries::inputs_of;
pub(crate) use self::substitution::TransitionTable;
pub(crate) use self::variables::{Content, RowKind, RowValue, Slot};

/// A value with its type.
pub(crate) type Typed = (Value, Type);

/// Where the run continues after a statement.
enum Flow {
    Next,
    /// After the innermost loop, or after the loop or the block with a label.
    Exit(Option<String>),
    Continue(Option<String>),
    Return(Option<Typed>),
}

pub(crate) struct Interpreter<'a, B> {
    backend: &'a mut B,
    /// Inner ones are last. The first is `FOUND`.
    variables: Vec<Slot>,
    /// The number of those that a trigger has before its first own one.
    implicit_count: usize,
    /// The positions of those that the query of a cursor does not see, while that is prepared.
    hidden: Range<usize>,
    /// The error that is being handled.
    error: Option<Error>,
    /// Whether the error on its way out is that one.
    is_raised_again: bool,
    location: context::Location,
    portals: cursors::Portals,
    enums: enums::Enums,
    row_count: u64,
    conflicts: NameConflict,
    /// Set for a stored function.
    call: Option<calls::Progress>,
    budget: Arc<dyn MemoryBudget>,
    cancel: Cancel,
    /// The memory of the variables and the results.
    memory: Reservation,
}

pub(crate) fn text(value: &str) -> Typed {
    (Value::text(value), Kind::Text.into())
}

/// Whether a handler's condition covers an error. A code that ends with 000 stands for its class.
///
/// `OTHERS` does not cover a refusal. PostgreSQL would have run that statement, so its author has to learn of it.
fn catches(conditions: &[SqlState], error: &Error) -> bool {
    let state = error.state();
    let covers = |condition: &SqlState| {
        state.code().starts_with(condition.code().strip_suffix("000").unwrap_or(condition.code()))
    };
    let needs_name =
        error.is_refusal() || [SqlState::QUERY_CANCELED, SqlState::ASSERT_FAILURE].contains(&state);
    conditions.iter().any(covers) || conditions.is_empty() && !needs_name
}

/// The size of the texts that `RAISE` can give an error.
fn error_bytes(error: &Error) -> usize {
    let fields =
        [error.detail(), error.hint(), error.constraint(), error.table(), error.schema(), error.column()];
    error.message().len() + error.context().len() + fields.into_iter().flatten().map(str::len).sum::<usize>()
}

impl<'a, B: Backend> Interpreter<'a, B> {
    pub(crate) fn new(backend: &'a mut B) -> Self {
        let (budget, cancel) = backend.limits();
        Self {
            backend,
            variables: vec![Slot::new("found", Content::Value((Value::Bool(false), Kind::Bool.into())))],
            implicit_count: 0,
            hidden: 0..0,
            error: None,
            is_raised_again: false,
            location: context::Location {
                function: "inline_code_block".into(),
                language: Language::Plpgsql,
                position: Position { line: 0, activity: "during function entry" },
            },
            portals: cursors::Portals::default(),
            enums: enums::Enums::default(),
            row_count: 0,
            conflicts: NameConflict::Error,
            call: None,
            memory: Reservation::new(&budget),
            budget,
            cancel,
        }
    }

    /// Runs `DO`.
    pub(crate) async fn run_block(&mut self, block: &Block) -> Result<()> {
        match self.body(block).await? {
            Flow::Return(Some(_)) => {
                Err(Error::new(SqlState::DATATYPE_MISMATCH, "RETURN cannot have a parameter in DO"))
            }
            _ => Ok(()),
        }
    }

    async fn body(&mut self, block: &Block) -> Result<Flow> {
        self.conflicts = block.conflicts;
        self.block(block).await
    }

    async fn block(&mut self, block: &Block) -> Result<Flow> {
        let outer = self.variables.len();
        for variable in &block.variables {
            self.location.position = Position {
                line: variable.line,
                activity: "during statement block local variable initialization",
            };
            self.declare(variable, block.label.as_deref()).await?;
        }
        let flow = if block.handlers.is_empty() {
            self.instructions(&block.body).await
        } else {
            self.guarded(block).await
        };
        self.keep_variables(outer);

        Ok(match flow? {
            Flow::Exit(label @ Some(_)) if label == block.label => Flow::Next,
            flow => flow,
        })
    }

    async fn guarded(&mut self, block: &Block) -> Result<Flow> {
        let own = self.variables.len();
        let portal_count = self.portals.count;
        self.backend.add_savepoint()?;
        let error = match self.instructions(&block.body).await {
            Ok(flow) => return self.backend.release_savepoint().map(|()| flow),
            Err(error) => error,
        };
        self.portals.keep_first(portal_count);
        self.backend.roll_back().await?;

        let handler = block.handlers.iter().find(|(conditions, _)| catches(conditions, &error));
        let Some((_, handler)) = handler.filter(|_| self.backend.may_catch(&error)) else {
            return Err(error);
        };
        let error = self.located(error);
        self.keep_variables(own);
        let _error_memory = self.reserve(error_bytes(&error))?;
        for (name, value) in [("sqlstate", error.state().code()), ("sqlerrm", error.message())] {
            self.push(Slot::new(name, Content::Value(text(value))))?;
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
            self.backend.check_cancelled().await?;
            let enclosing = self.location.position;
            let mut flow = Flow::Next;
            for instruction in instructions {
                flow = self.instruction(instruction).await?;
                if !matches!(flow, Flow::Next) {
                    break;
                }
            }

            // An error keeps its place instead.
            self.location.position = enclosing;
            Ok(flow)
        })
    }

    async fn instruction(&mut self, instruction: &Instruction) -> Result<Flow> {
        match instruction {
            Instruction::Block(block) => return self.block(block).await,
            Instruction::At(position) => self.location.position = *position,
            Instruction::Assign(target, query) => self.assign_result(target, query).await?,
            Instruction::AssignElement(target, position, query) => {
                let position = self.evaluate(position).await?;
                let _position_memory = self.reserve(position.0.size_bytes())?;
                let value = self.evaluate(query).await?;
                self.assign_element(target, position, value)?;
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
            Instruction::Loop(label, repetition, body) => {
                return self.repeat(label.as_deref(), repetition, body).await;
            }
            Instruction::Exit(label, condition) if self.holds(condition.as_ref()).await? => {
                return Ok(Flow::Exit(label.clone()));
            }
            Instruction::Continue(label, condition) if self.holds(condition.as_ref()).await? => {
                return Ok(Flow::Continue(label.clone()));
            }
            Instruction::Exit(..) | Instruction::Continue(..) => {}
            Instruction::Return(None) => return Ok(Flow::Return(None)),
            Instruction::Return(Some(query)) => return Ok(Flow::Return(Some(self.evaluate(query).await?))),
            Instruction::ReturnNext(query) => self.return_next(query.as_ref()).await?,
            Instruction::ReturnQuery(source) => self.return_query(source).await?,
            Instruction::Raise(raise) => self.raise(raise).await?,
            Instruction::Open(cursor, opening) => drop(Box::pin(self.open_cursor(cursor, opening)).await?),
            Instruction::Fetch { cursor, direction, distance, into } => {
                self.fetch(cursor, *direction, distance, into).await?
            }
            Instruction::Close(cursor) => self.close_cursor(cursor)?,
            Instruction::Diagnostics(items) => {
                items.iter().try_for_each(|(target, item)| self.assign(target, self.diagnostics(item)?))?
            }
        }
        Ok(Flow::Next)
    }

    pub(crate) async fn holds(&mut self, condition: Option<&Query>) -> Result<bool> {
        let Some(condition) = condition else { return Ok(true) };
        let value = self.evaluate(condition).await?;
        Ok(self.convert(value, Kind::Bool.into())? == Value::Bool(true))
    }

    /// Takes memory until the result is dropped.
    fn reserve(&self, bytes: usize) -> Result<Reservation> {
        let mut memory = Reservation::new(&self.budget);
        memory.grow(bytes)?;
        Ok(memory)
    }

    /// Converts values or writes a text, within the limits of the body.
    fn limited<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        // The checkpoints of an enclosing measurement must not unwind through the interpreter.
        budget::unmeasured(|| budget::scope(&self.budget, &self.cancel, None, work))
    }
}
