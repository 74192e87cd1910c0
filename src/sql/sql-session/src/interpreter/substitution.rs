//! Writes the text with which a statement of a body is run. Its variables and transition tables become parameters.

use std::ops::Range;

use photondb_sql_functions::quote_literal;
use photondb_sql_plan::procedural::{
    Bound, Expansion, Name, NameConflict, Query, ROW_FUNCTION, TABLE_FUNCTION, Usage, VARIABLE_FUNCTION,
    parse_dynamic,
};
use photondb_sql_value::budget::{Reservation, check_room};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value};

use super::variables::{Place, fields_of};
use super::{Backend, Content, Interpreter, RowKind, RowValue, Typed};

/// The rows that a statement has changed, as its triggers read them.
pub(crate) struct TransitionTable {
    /// The name and the type of each column, and its values as an array.
    pub(crate) columns: Vec<(String, Type, Value)>,
    pub(crate) _memory: Reservation,
}

/// Which value of a variable a parameter has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Exact,
    /// An array with the nulls that are its room to grow. That needs no copy, and each subscript gives the same.
    Padded,
}

/// The changes of a text, and the parameters that they mention.
#[derive(Default)]
struct Rewriting<'a> {
    values: Vec<Typed>,
    /// What stands for each variable. One that occurs twice must be the same expression, for `GROUP BY`.
    known: Vec<((Place<'a>, Form), String)>,
    edits: Vec<(Range<usize>, String)>,
    edits_bytes: usize,
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

impl Rewriting<'_> {
    fn add(&mut self, value: Typed) -> String {
        match &value.0 {
            // The binder must know its fields.
            Value::Record(record) => {
                self.add_row(RowValue { fields: fields_of(record), kind: RowKind::Record, is_null: false })
            }
            _ => {
                self.values.push(value);
                format!("${}", self.values.len())
            }
        }
    }

    fn add_row(&mut self, row: RowValue) -> String {
        let fields = row
            .fields
            .into_iter()
            .map(|(name, value)| format!(", {}, {}", quote_literal(&name), self.add(value)));
        format!("\"{ROW_FUNCTION}\"({}{})", row.is_null, fields.collect::<String>())
    }

    /// What stands for `row.*`.
    fn add_expanded(&mut self, row: RowValue, expansion: Expansion) -> String {
        if expansion == Expansion::Whole {
            return self.add_row(row);
        }
        let field = |(name, value): (String, Typed)| match self.add(value) {
            value if expansion == Expansion::Columns => format!("{value} AS {}", quoted(&name)),
            value => value,
        };
        row.fields.into_iter().map(field).collect::<Vec<_>>().join(", ")
    }

    /// What stands for a call that asks for a bound of an array. It keeps the name of that function as a column.
    fn add_bound(&mut self, bound: Bound, first: i64, length: i64) -> String {
        let (function, number) = match bound {
            Bound::Lower => ("array_lower", first),
            Bound::Upper => ("array_upper", first + length - 1),
            Bound::Length => ("array_length", length),
            Bound::Cardinality => ("cardinality", length),
        };
        let value = if length == 0 && bound != Bound::Cardinality { Value::Null } else { Value::Int(number) };
        let parameter = self.add((value, Kind::Int4.into()));
        format!("\"{VARIABLE_FUNCTION}\"({},{function},{parameter})", NameConflict::UseVariable as u8)
    }

    fn add_table(&mut self, name: &str, table: &TransitionTable) -> String {
        let column = |(name, ty, values): &(String, Type, Value)| {
            let sample = self.add((Value::Null, *ty));
            let values = self.add((values.clone(), Type::new(Kind::Record).array()));
            format!(", {}, {sample}, {values}", quote_literal(name))
        };
        let columns: String = table.columns.iter().map(column).collect();
        format!("\"{TABLE_FUNCTION}\"({}{columns})", quote_literal(name))
    }

    fn replace(&mut self, place: Range<usize>, replacement: String) -> Result<()> {
        // Each mention of a row spells out all its fields.
        self.edits_bytes += replacement.len();
        check_room(self.edits_bytes + size_of_val(&self.values[..]))?;
        self.edits.push((place, replacement));
        Ok(())
    }

    /// Applies the edits so far to a text.
    fn applied(&mut self, original: &str) -> String {
        self.edits.sort_by_key(|(place, _)| (place.start, place.end));
        let mut text = String::new();
        let mut end = 0;
        for (place, replacement) in self.edits.drain(..) {
            // A replaced place may contain further names.
            if let Some(between) = original.get(end..place.start) {
                text.extend([between, &replacement]);
                end = place.end;
            }
        }
        text + &original[end..]
    }
}

impl<B: Backend> Interpreter<'_, B> {
    /// The text that a query is run with, and the values of its parameters.
    pub(super) fn prepare(&self, query: &Query) -> Result<(String, Vec<Typed>)> {
        self.prepare_with(query, None)
    }

    /// The same, with another value for one of its names.
    pub(super) fn prepare_with(
        &self,
        query: &Query,
        exception: Option<(&Name, Typed)>,
    ) -> Result<(String, Vec<Typed>)> {
        self.limited(|| {
            let mut rewriting = Rewriting::default();
            for name in &query.names {
                match &exception {
                    Some((meant, value)) if meant.start == name.start => {
                        let parameter = rewriting.add(value.clone());
                        rewriting.replace(name.start..name.ends[name.path.len() - 1], parameter)?
                    }
                    _ => self.substitute(query, name, &mut rewriting)?,
                }
            }
            Ok((rewriting.applied(&query.text), rewriting.values))
        })
    }

    /// The same for the text of `EXECUTE`, which sees its arguments and the transition tables, but no variables.
    pub(super) fn prepare_dynamic(
        &self,
        text: String,
        arguments: Vec<Typed>,
    ) -> Result<(String, Vec<Typed>)> {
        let has_rows = arguments.iter().any(|(value, _)| matches!(value, Value::Record(_)));
        if !has_rows && !self.variables.iter().any(|slot| matches!(slot.content, Content::Table(_))) {
            return Ok((text, arguments));
        }

        self.limited(|| {
            let mut rewriting = Rewriting { values: arguments.clone(), ..Rewriting::default() };
            let mut statements = Vec::new();
            for query in parse_dynamic(&text)? {
                for name in &query.names {
                    let number =
                        name.path[0].strip_prefix('$').and_then(|digits| digits.parse::<usize>().ok());
                    let argument = number.and_then(|number| arguments.get(number.checked_sub(1)?));
                    substitute_argument(name, argument, &mut rewriting)?;
                    self.substitute_table(name, &mut rewriting)?;
                }
                statements.push(rewriting.applied(&query.text));
            }
            Ok((statements.join("\n;"), rewriting.values))
        })
    }

    fn substitute_table(&self, name: &Name, rewriting: &mut Rewriting<'_>) -> Result<()> {
        let own = &name.path[0];
        match (&name.usage, self.transition_table(own)) {
            (Usage::Table, Some(table)) => {
                let call = rewriting.add_table(own, table);
                rewriting.replace(name.start..name.ends[0], call)
            }
            (Usage::Target, Some(_)) => Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("relation \"{own}\" cannot be the target of a modifying statement"),
            )),
            _ => Ok(()),
        }
    }

    fn substitute<'p>(&self, query: &Query, name: &'p Name, rewriting: &mut Rewriting<'p>) -> Result<()> {
        if matches!(name.usage, Usage::Table | Usage::Target) {
            return self.substitute_table(name, rewriting);
        }
        let Some(place) = self.place(&name.path) else { return Ok(()) };
        let is_whole = place.length == name.path.len();

        // Its subscripts begin with 0, and those of all other arrays with 1.
        let is_tg_argv = self.is_tg_argv(place);
        let mut form = Form::Exact;
        match &name.usage {
            Usage::Wildcard { place: written, expansion, is_relation } if is_whole => {
                let Some(row) = self.expanded_row(name, place, *is_relation)? else { return Ok(()) };
                let fields = rewriting.add_expanded(row, *expansion);
                return rewriting.replace(written.clone(), fields);
            }
            Usage::Element(subscript) if is_tg_argv => {
                rewriting.replace(subscript.start..subscript.start, "1 + (".to_owned())?;
                rewriting.replace(subscript.end..subscript.end, ")".to_owned())?;
            }
            Usage::Element(_) if is_whole => form = Form::Padded,
            Usage::Bound(bound, call) if is_tg_argv || is_whole && !query.reads_tables => {
                if let Some(length) = self.array_length(place) {
                    let answer = rewriting.add_bound(*bound, i64::from(!is_tg_argv), length as i64);
                    return rewriting.replace(call.clone(), answer);
                }
            }
            Usage::Shape if is_tg_argv => {
                return Err(Error::unsupported("this use of the subscripts of TG_ARGV")
                    .with_hint("They are 0 to TG_NARGS - 1."));
            }
            _ => {}
        }

        let value = match self.parameter_for(place, form, rewriting) {
            // The row has no such field, but a table with its name may have such a column.
            Err(_) if self.conflicts == NameConflict::UseColumn && query.reads_tables => return Ok(()),
            value => value?,
        };
        let path = &name.path[..place.length];
        let mention = match path {
            [number] if number.starts_with('$') => value,
            _ => {
                // The binder would take a label before a row for a schema.
                let conflicts = if path.len() > 2 { NameConflict::UseVariable } else { self.conflicts };
                let parts: Vec<_> = path.iter().map(|part| quoted(part)).collect();
                format!("\"{VARIABLE_FUNCTION}\"({},{},{value})", conflicts as u8, parts.join("."))
            }
        };
        let mention = if is_whole { mention } else { format!("({mention})") };
        rewriting.replace(name.start..name.ends[place.length - 1], mention)
    }

    /// The row that `name.*` means. `None` if that is the row of a table.
    fn expanded_row(&self, name: &Name, place: Place<'_>, is_relation: bool) -> Result<Option<RowValue>> {
        let row = match self.read(place)? {
            Content::Row(row) => row,
            Content::Value((Value::Record(record), _)) => {
                RowValue { fields: fields_of(&record), kind: RowKind::Record, is_null: false }
            }
            _ => return Ok(None),
        };
        match (is_relation, self.conflicts) {
            (true, NameConflict::UseColumn) => Ok(None),
            (true, NameConflict::Error) => Err(NameConflict::error(&format!("{}.*", name.path.join(".")))),
            _ => Ok(Some(row)),
        }
    }

    fn parameter_for<'p>(
        &self,
        place: Place<'p>,
        form: Form,
        rewriting: &mut Rewriting<'p>,
    ) -> Result<String> {
        let padded = if form == Form::Padded { self.padded_array(place) } else { None };
        let key = (place, if padded.is_some() { Form::Padded } else { Form::Exact });
        if let Some((_, known)) = rewriting.known.iter().find(|(known, _)| *known == key) {
            return Ok(known.clone());
        }

        let value = match padded.map_or_else(|| self.read(place), |array| Ok(Content::Value(array)))? {
            Content::Row(row) => rewriting.add_row(row),
            other => rewriting.add(other.typed()),
        };
        rewriting.known.push((key, value.clone()));
        Ok(value)
    }
}

/// Gives an argument of `EXECUTE` that is a row the form from which the binder knows its fields.
fn substitute_argument(name: &Name, argument: Option<&Typed>, rewriting: &mut Rewriting<'_>) -> Result<()> {
    let Some((Value::Record(record), _)) = argument else { return Ok(()) };
    let row = RowValue { fields: fields_of(record), kind: RowKind::Record, is_null: false };
    let (place, replacement) = match &name.usage {
        Usage::Wildcard { place, expansion, .. } if name.path.len() == 1 => {
            (place.clone(), rewriting.add_expanded(row, *expansion))
        }
        _ => (name.start..name.ends[0], format!("({})", rewriting.add_row(row))),
    };
    rewriting.replace(place, replacement)
}
