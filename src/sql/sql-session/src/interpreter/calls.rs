//! The parameters and the results of functions.

use std::ops::Range;
use std::sync::Arc;

use photondb_sql_plan::procedural::{Block, Function, Position, Query, Source};
use photondb_sql_plan::{Language, OutputColumn, Routine};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

use super::variables::fields_of;
use super::{Backend, Content, Flow, Interpreter, RowKind, RowValue, Slot, Started, Typed, text};

/// What the caller of a stored function wants for each result.
#[derive(Clone)]
pub(crate) enum Expected {
    /// Nothing: the function returns `void`.
    Nothing,
    Value(Type),
    /// A row with these fields.
    Row(Vec<(String, Type)>),
    /// Any row.
    Record,
}

/// One call of a stored function.
pub(crate) struct Invocation<'a> {
    pub(crate) routine: &'a Routine,
    pub(crate) body: &'a Block,
    /// What the context of an error calls it.
    pub(crate) title: Arc<str>,
    /// A value for each of its parameters. Those that it only returns are null.
    pub(crate) parameters: Vec<Content>,
    pub(crate) expected: Expected,
}

/// A stored function that is running.
pub(super) struct Progress {
    expected: Expected,
    language: Language,
    is_set: bool,
    /// The positions of the variables for its output parameters.
    outputs: Vec<usize>,
    results: Vec<Value>,
}

fn no_return() -> Error {
    Error::new(
        SqlState::FUNCTION_EXECUTED_NO_RETURN_STATEMENT,
        "control reached end of function without RETURN",
    )
}

fn misfit(detail: String) -> Error {
    Error::new(SqlState::DATATYPE_MISMATCH, "structure of query does not match function result type")
        .with_detail(detail)
}

impl<B: Backend> Interpreter<'_, B> {
    /// Returns the results of a temporary function by their names. Without arguments, it is not run, and they are null.
    pub(crate) async fn call_temporary(
        &mut self,
        function: &Function,
        arguments: Option<Vec<Typed>>,
    ) -> Result<Vec<(String, Content)>> {
        let own: Range<usize> = self.variables.len()..self.variables.len() + function.parameters.len();
        let mut given = arguments.iter().flatten().cloned();
        for (variable, is_given, _) in &function.parameters {
            self.declare(variable, Some(&function.name)).await?;
            if let Some(value) = is_given.then(|| given.next()).flatten() {
                self.learn_enums().await?;
                self.assign(std::slice::from_ref(&variable.name), value)?;
            }
        }
        self.location.function = function.name.as_str().into();
        let flow = match &arguments {
            Some(_) => self.body(&function.body).await?,
            None => Flow::Return(Some(Typed::default())),
        };

        if let Some(shape) = &function.result {
            let Flow::Return(Some(value)) = flow else { return Err(no_return()) };
            let content = self.empty(shape).await?;
            if arguments.is_some() {
                self.learn_enums().await?;
            }
            self.push(Slot::new(&function.name, content))?;
            self.assign(std::slice::from_ref(&function.name), value)?;
            return Ok(Vec::from_iter(self.variables.pop().map(Slot::into_parts)));
        }
        let parameters = self.variables.drain(own).zip(&function.parameters);
        let results: Vec<_> = parameters
            .filter(|(_, (.., is_returned))| *is_returned)
            .map(|(result, _)| result.into_parts())
            .collect();
        let nothing = (function.name.clone(), Content::Value((Value::text(""), Kind::Void.into())));
        Ok(if results.is_empty() { vec![nothing] } else { results })
    }

    /// Declares the parameters of a stored function, by their names and their numbers.
    fn enter(&mut self, invocation: Invocation<'_>) -> Result<()> {
        let Invocation { routine, title, parameters, expected, .. } = invocation;
        self.implicit_count = self.variables.len();
        let mut outputs = Vec::new();
        // The language SQL has no variables for outputs.
        let has_variable =
            |mode: photondb_sql_plan::ParameterMode| routine.language == Language::Plpgsql || mode.is_input();
        let declared =
            routine.parameters.iter().zip(parameters).filter(|(parameter, _)| has_variable(parameter.mode));
        for (number, (parameter, content)) in (1..).zip(declared) {
            let position = self.variables.len();
            self.push(Slot::new(&format!("${number}"), content))?;
            if !parameter.name.is_empty() {
                self.push(
                    Slot::new(&parameter.name, Content::Alias(position)).within(Some(&routine.place.name)),
                )?;
            }
            outputs.extend(
                (parameter.mode.is_output() && routine.language == Language::Plpgsql).then_some(position),
            );
        }

        self.location.function = title;
        self.location.language = routine.language;
        self.call = Some(Progress {
            expected,
            language: routine.language,
            is_set: routine.is_set,
            outputs,
            results: Vec::new(),
        });
        Ok(())
    }

    /// Runs a stored function. It has exactly one result, unless it returns a set.
    pub(crate) async fn call_stored(&mut self, invocation: Invocation<'_>) -> Result<Vec<Value>> {
        let body = invocation.body;
        self.enter(invocation)?;
        let results = self.body(body).await.and_then(|flow| self.results(flow));
        results.map_err(|error| self.located(error))
    }

    fn results(&mut self, flow: Flow) -> Result<Vec<Value>> {
        self.location.position =
            Position { line: 0, activity: "while casting return value to function's return type" };
        let call = self.progress()?;
        let is_implied =
            call.is_set || !call.outputs.is_empty() || matches!(call.expected, Expected::Nothing);
        let result = match flow {
            Flow::Return(Some(_)) if is_implied => {
                let message = "RETURN cannot have a parameter in a function that returns void, a set or output parameters";
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
            }
            // The language SQL discards the rows of a function that returns nothing.
            _ if call.language == Language::Sql && matches!(call.expected, Expected::Nothing) => {
                return Ok(Vec::from_iter((!call.is_set).then_some(Value::Null)));
            }
            _ if call.is_set => return Ok(std::mem::take(&mut call.results)),
            Flow::Return(Some(value)) => self.result_of(value)?,
            _ if matches!(call.expected, Expected::Nothing) => text("").0,
            _ if call.language == Language::Sql => call.results.pop().unwrap_or_default(),
            _ if is_implied => self.result_of_outputs()?,
            _ => return Err(no_return()),
        };
        Ok(vec![result])
    }

    /// Checks the statements of a function in the language SQL against the tables, without running them.
    pub(crate) async fn check_stored(&mut self, invocation: Invocation<'_>) -> Result<()> {
        let body = invocation.body;
        self.enter(invocation)?;
        self.conflicts = body.conflicts;
        let mut columns = Vec::new();
        for query in body.body.iter().filter_map(|instruction| instruction.statement()) {
            columns.clear();
            if query.is_data {
                let (text, values) = self.prepare(query)?;
                columns = self.columns_of(&text, &super::inputs_of(values).declared).await?;
            }
        }

        let fits = |column: &OutputColumn, ty: Type| {
            // A bare string or null has become text.
            column.ty.is(Kind::Text)
                || column.ty.without_modifier() == ty
                || photondb_sql_value::cast_context(column.ty, ty)
                    .is_some_and(|context| context <= photondb_sql_value::CastContext::Assignment)
        };
        let is_valid = match (&self.progress()?.expected, &columns[..]) {
            (Expected::Nothing, _) => true,
            (Expected::Value(ty), [only]) => fits(only, *ty),
            (Expected::Row(_), [only]) if only.ty.is(Kind::Record) => true,
            (Expected::Row(fields), _) => {
                fields.len() == columns.len()
                    && columns.iter().zip(fields).all(|(column, (_, ty))| fits(column, *ty))
            }
            (Expected::Record, columns) => !columns.is_empty(),
            (Expected::Value(_), _) => false,
        };
        if !is_valid {
            return Err(Error::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                "return type mismatch in function",
            )
            .with_detail("Its last statement must return the columns that it declares."));
        }
        Ok(())
    }

    fn progress(&mut self) -> Result<&mut Progress> {
        self.call
            .as_mut()
            .ok_or_else(|| Error::new(SqlState::DATATYPE_MISMATCH, "only a stored function can return a set"))
    }

    fn set_progress(&mut self) -> Result<&mut Progress> {
        let not_a_set = || {
            Error::new(
                SqlState::DATATYPE_MISMATCH,
                "cannot use RETURN NEXT or RETURN QUERY in a non-SETOF function",
            )
        };
        Some(self.progress()?)
            .filter(|call| call.is_set || call.language == Language::Sql)
            .ok_or_else(not_a_set)
    }

    /// A value as the caller expects it.
    fn result_of(&mut self, value: Typed) -> Result<Value> {
        match (self.progress()?.expected.clone(), &value.0) {
            (Expected::Value(ty), _) => self.convert(value, ty),
            (_, Value::Null) => Ok(Value::Null),
            (_, Value::Record(record)) => self.result_of_row(fields_of(record)),
            _ => Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                "cannot return non-composite value from function returning composite type",
            )),
        }
    }

    /// The same for the fields of a row. A single value comes as a row with one field.
    fn result_of_row(&mut self, mut fields: Vec<(String, Typed)>) -> Result<Value> {
        let shape = match self.progress()?.expected.clone() {
            Expected::Nothing => return Ok(text("").0),
            Expected::Value(ty) if fields.len() == 1 => return self.convert(fields.remove(0).1, ty),
            Expected::Value(_) => {
                return Err(misfit(format!("It has {} columns instead of one.", fields.len())));
            }
            Expected::Row(wanted) if wanted.len() != fields.len() => {
                return Err(misfit(format!("It has {} columns instead of {}.", fields.len(), wanted.len())));
            }
            Expected::Row(wanted) => RowValue::empty(wanted, RowKind::Declared),
            Expected::Record => RowValue::empty([], RowKind::Record),
        };
        Ok(self.with_fields(&shape, fields)?.value())
    }

    fn result_of_outputs(&mut self) -> Result<Value> {
        let outputs = self.progress()?.outputs.clone();
        let mut fields: Vec<_> = outputs
            .iter()
            .map(|position| (String::new(), self.variables[*position].exact().typed()))
            .collect();
        if fields.len() == 1 { self.result_of(fields.remove(0).1) } else { self.result_of_row(fields) }
    }

    fn add_result(&mut self, result: Value) -> Result<()> {
        self.memory.grow(result.size_bytes())?;
        self.progress()?.results.push(result);
        Ok(())
    }

    pub(super) async fn return_next(&mut self, query: Option<&Query>) -> Result<()> {
        let result = match (query, self.set_progress()?.outputs.is_empty()) {
            (Some(query), true) => {
                let value = self.evaluate(query).await?;
                match &self.progress()?.expected {
                    // A set holds a null row as a row of nulls.
                    Expected::Row(fields) if value.0.is_null() => {
                        RowValue { is_null: false, ..RowValue::empty(fields.clone(), RowKind::Declared) }
                            .value()
                    }
                    _ => self.result_of(value)?,
                }
            }
            (None, false) => self.result_of_outputs()?,
            (None, true) => {
                return Err(Error::new(SqlState::SYNTAX_ERROR, "RETURN NEXT must have a parameter"));
            }
            (Some(_), false) => {
                let message = "RETURN NEXT cannot have a parameter in function with OUT parameters";
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
            }
        };
        self.add_result(result)
    }

    pub(super) async fn return_query(&mut self, source: &Source) -> Result<()> {
        let Progress { is_set, language, .. } = *self.set_progress()?;
        let returns_nothing = matches!(self.progress()?.expected, Expected::Nothing);
        let rows_max = (!is_set && !returns_nothing).then_some(1);
        let (mut rows, columns) = match self.open(source, rows_max).await? {
            Started::Rows(rows, columns) => (rows, columns),
            Started::Done(_) if returns_nothing => return Ok(()),
            Started::Done(_) => return Err(misfit("It returns no rows.".to_owned())),
        };

        let mut count = 0;
        while (is_set || count == 0)
            && let Some(row) = self.backend.next_rows(&mut rows, 1).await?.pop()
        {
            count += 1;
            let mut fields: Vec<_> = columns
                .iter()
                .zip(row)
                .map(|(column, value)| (column.name.clone(), (value, column.ty)))
                .collect();
            let is_whole =
                language == Language::Sql && matches!(&columns[..], [only] if only.ty.is(Kind::Record));
            let result =
                if is_whole { self.result_of(fields.remove(0).1)? } else { self.result_of_row(fields)? };
            self.add_result(result)?;
        }
        self.row_count = count;
        self.set_found(count > 0);
        Ok(())
    }
}
