//! Declaring, finding and assigning variables.

use photondb_sql_plan::OutputColumn;
use photondb_sql_plan::procedural::{Shape, Target, Variable};
use photondb_sql_value::budget::unlimited;
use photondb_sql_value::{
    CastContext, Error, Result, SqlState, Type, Value, cast, cast_context, parse_text, to_text,
};

use super::{Content, Interpreter, Typed};

impl Interpreter<'_> {
    pub(super) async fn declare(&mut self, variable: &Variable) -> Result<()> {
        let content = self.empty(&variable.shape).await?;
        let default = match &variable.default {
            Some(query) => Some(self.evaluate(query).await?),
            None => None,
        };
        self.variables.push((variable.name.clone(), content));
        default.map_or(Ok(()), |value| self.assign(std::slice::from_ref(&variable.name), value))
    }

    /// What a new variable holds.
    pub(super) async fn empty(&mut self, shape: &Shape) -> Result<Content> {
        let value = |columns: Vec<OutputColumn>| {
            Content::Value((Value::Null, columns.first().map(|only| only.ty).unwrap_or_default()))
        };
        let row = |columns: Vec<OutputColumn>| {
            Content::Row(
                columns.into_iter().map(|column| (column.name, (Value::Null, column.ty))).collect(),
                true,
            )
        };
        match shape {
            Shape::Record => Ok(Content::Row(Vec::new(), false)),
            Shape::Value(query) => self.columns_of(query, &[]).await.map(value),
            Shape::Row(query) => self.columns_of(query, &[]).await.map(row),
            Shape::Named(of_type, of_table) => match self.columns_of(of_type, &[]).await {
                Ok(columns) => Ok(value(columns)),
                Err(error) => self.columns_of(of_table, &[]).await.map(row).map_err(|_| error),
            },
        }
    }

    fn content(&mut self, name: &str) -> Option<&mut Content> {
        self.variables.iter_mut().rfind(|(known, _)| known == name).map(|(_, content)| content)
    }

    /// The variable or the field that a name means, if any.
    pub(super) fn find(&mut self, path: &[String]) -> Result<Option<&mut Typed>> {
        let Some((name, rest)) = path.split_first() else { return Ok(None) };
        match (self.content(name), rest) {
            (Some(Content::Value(value)), []) => Ok(Some(value)),
            (Some(Content::Row(..)), []) => {
                Err(Error::unsupported(format!("using the whole row \"{name}\""))
                    .with_hint("Use its fields."))
            }
            (Some(Content::Row(fields, _)), [field]) => {
                match fields.iter_mut().find(|(known, _)| known == field) {
                    Some((_, value)) => Ok(Some(value)),
                    None => Err(Error::new(
                        SqlState::UNDEFINED_COLUMN,
                        format!("record \"{name}\" has no field \"{field}\""),
                    )),
                }
            }
            _ => Ok(None),
        }
    }

    /// Converts a value as an assignment does, or else by its text.
    pub(super) fn convert(&self, (value, from): Typed, to: Type) -> Result<Value> {
        let environment = self.session.environment();
        unlimited(|| match cast_context(from, to) {
            _ if value.is_null() => Ok(value),
            Some(CastContext::Implicit | CastContext::Assignment) => {
                cast(value, from, to, CastContext::Assignment, environment)
            }
            _ => parse_text(&to_text(&value, from, environment)?, to, environment),
        })
    }

    pub(super) fn assign(&mut self, target: &[String], value: Typed) -> Result<()> {
        let unknown = || {
            Error::new(SqlState::SYNTAX_ERROR, format!("\"{}\" is not a known variable", target.join(".")))
        };
        let ty = self.find(target)?.ok_or_else(unknown)?.1;
        let value = self.convert(value, ty)?;
        self.find(target)?.ok_or_else(unknown)?.0 = value;
        Ok(())
    }

    /// Assigns a row to one variable for rows, or else its values to several ones. Missing values are null.
    pub(super) fn assign_row(
        &mut self,
        targets: &[Target],
        columns: &[OutputColumn],
        row: Option<Vec<Value>>,
    ) -> Result<()> {
        let values = row.into_iter().flatten().chain(std::iter::repeat(Value::Null));
        let mut values =
            values.zip(columns.iter().map(|column| column.ty).chain(std::iter::repeat(Type::default())));
        let mut targets = targets.to_vec();
        if let [target] = &targets[..]
            && let [name] = &target[..]
            && let Some(Content::Row(fields, is_declared)) = self.content(name)
        {
            if !*is_declared {
                *fields = columns.iter().map(|column| column.name.clone()).zip(values).collect();
                return Ok(());
            }
            targets = fields.iter().map(|(field, _)| vec![name.clone(), field.clone()]).collect();
        }
        targets.iter().zip(&mut values).try_for_each(|(target, value)| self.assign(target, value))
    }

    pub(super) fn set_found(&mut self, is_found: bool) {
        if let Some((_, Content::Value((value, _)))) = self.variables.first_mut() {
            *value = Value::Bool(is_found);
        }
    }
}
