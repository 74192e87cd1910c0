//! `LOOP`, `WHILE`, `FOR` and `FOREACH`.

use photondb_sql_plan::OutputColumn;
use photondb_sql_plan::procedural::{Direction, Instruction, Repetition, Shape};
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

use super::{Backend, Content, Flow, Interpreter, Slot, Started};

const INT4: Type = Type::new(Kind::Int4);

/// What a loop has yet to visit.
enum Remaining<R> {
    /// Whatever its condition decides.
    Unknown,
    Numbers {
        next: i64,
        last: i64,
        step: i64,
    },
    Rows(R, Vec<OutputColumn>),
    Portal {
        name: String,
        /// Whether the variable of its cursor was null before.
        is_unnamed: bool,
    },
    Elements {
        elements: std::vec::IntoIter<Value>,
        ty: Type,
        _memory: Reservation,
    },
}

impl<B: Backend> Interpreter<'_, B> {
    pub(super) async fn repeat(
        &mut self,
        label: Option<&str>,
        repetition: &Repetition,
        body: &[Instruction],
    ) -> Result<Flow> {
        let outer = self.variables.len();
        let mut remaining = self.begin_loop(label, repetition).await?;
        let is_own = |target: &Option<String>| target.is_none() || target.as_deref() == label;
        let mut is_found = false;
        let mut flow = Flow::Next;
        while self.advance(repetition, &mut remaining, outer).await? {
            is_found = true;
            match self.instructions(body).await? {
                Flow::Next => {}
                Flow::Continue(target) if is_own(&target) => {}
                Flow::Exit(target) if is_own(&target) => break,
                beyond => {
                    flow = beyond;
                    break;
                }
            }
        }

        self.keep_variables(outer);
        match (repetition, remaining) {
            (Repetition::Rows(targets, _), Remaining::Rows(_, columns)) if !is_found => {
                self.assign_row(targets, &columns, None)?
            }
            (Repetition::Cursor { cursor, .. }, Remaining::Portal { name, is_unnamed }) => {
                self.close_portal(&name)?;
                if is_unnamed {
                    self.assign(cursor, super::Typed::default())?;
                }
            }
            _ => {}
        }
        if !matches!(repetition, Repetition::While(_)) {
            self.set_found(is_found);
        }
        Ok(flow)
    }

    async fn begin_loop(
        &mut self,
        label: Option<&str>,
        repetition: &Repetition,
    ) -> Result<Remaining<B::Rows>> {
        Ok(match repetition {
            Repetition::While(_) => Remaining::Unknown,
            Repetition::Count { name, bounds, is_reverse } => {
                let mut numbers = [0; 3];
                for (number, query) in numbers.iter_mut().zip(bounds.iter()) {
                    let value = self.evaluate(query).await?;
                    let Value::Int(value) = self.convert(value, INT4)? else {
                        return Err(Error::new(
                            SqlState::NULL_VALUE_NOT_ALLOWED,
                            "a bound of a FOR loop cannot be null",
                        ));
                    };
                    *number = value;
                }
                let [next, last, step] = numbers;
                if step <= 0 {
                    return Err(Error::invalid_parameter("BY value of FOR loop must be greater than zero"));
                }
                self.push(Slot::new(name, Content::Value((Value::Null, INT4))).within(label))?;
                Remaining::Numbers { next, last, step: if *is_reverse { -step } else { step } }
            }
            Repetition::Rows(_, source) => match self.open(source, None).await? {
                Started::Rows(rows, columns) => Remaining::Rows(rows, columns),
                Started::Done(_) => {
                    return Err(Error::new(SqlState::SYNTAX_ERROR, "the statement of FOR returns no rows"));
                }
            },
            Repetition::Cursor { name: record, cursor, opening } => {
                let is_unnamed = self.cursor_variable(cursor)?.1.is_none();
                let name = Box::pin(self.open_cursor(cursor, opening)).await?;
                let content = self.empty(&Shape::Record).await?;
                self.push(Slot::new(record, content).within(label))?;
                Remaining::Portal { name, is_unnamed }
            }
            Repetition::Elements(_, query) => match self.evaluate(query).await? {
                (Value::Array(elements), ty) => {
                    if elements.iter().any(|element| matches!(element, Value::Array(_))) {
                        return Err(Error::unsupported("FOREACH over an array of several dimensions"));
                    }
                    let memory = self.reserve(elements.iter().map(Value::size_bytes).sum())?;
                    let elements = Vec::from(&*elements).into_iter();
                    Remaining::Elements { elements, ty: ty.element(), _memory: memory }
                }
                (Value::Null, _) => {
                    return Err(Error::new(
                        SqlState::NULL_VALUE_NOT_ALLOWED,
                        "FOREACH expression must not be null",
                    ));
                }
                (_, ty) => {
                    let message = format!("FOREACH expression must yield an array, not type {ty}");
                    return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
                }
            },
        })
    }

    /// Sets the variables for the next round, if there is one. A counter has the position `own`.
    async fn advance(
        &mut self,
        repetition: &Repetition,
        remaining: &mut Remaining<B::Rows>,
        own: usize,
    ) -> Result<bool> {
        match (repetition, remaining) {
            (Repetition::While(condition), _) => self.holds(condition.as_ref()).await,
            (_, Remaining::Numbers { next, last, step }) => {
                self.variables[own].content = Content::Value((Value::Int(*next), INT4));
                let is_within = (*last - *next) * step.signum() >= 0;
                *next += *step;
                Ok(is_within)
            }
            (Repetition::Rows(targets, _), Remaining::Rows(rows, columns)) => {
                let Some(row) = self.backend.next_rows(rows, 1).await?.pop() else { return Ok(false) };
                self.assign_row(targets, columns, Some(row)).map(|()| true)
            }
            (Repetition::Cursor { name: record, .. }, Remaining::Portal { name, .. }) => {
                Ok(self.fetch_from(name, Direction::Forward, 1, &[vec![record.clone()]])? > 0)
            }
            (Repetition::Elements(targets, _), Remaining::Elements { elements, ty, .. }) => {
                let Some(element) = elements.next() else { return Ok(false) };
                let [target] = &targets[..] else {
                    return Err(Error::unsupported("FOREACH with several variables"));
                };
                self.assign(target, (element, *ty)).map(|()| true)
            }
            _ => Err(Error::internal("a loop has lost its state")),
        }
    }
}
