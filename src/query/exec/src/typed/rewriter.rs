//! Copies a syntax tree, and follows the shapes of its values.

use std::collections::{BTreeSet, HashSet};

use photondb_base::stack::descend;
use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, Node, Optargs, ReqlError, TermId, TermType as T, Variable, binds_row};

use super::comparisons::Need;
use super::shape::Shape;
use super::spellings::has_spellings;
use super::{Adapted, Conversion, Named, Probe, Result, Tables};
use crate::terms::builtin;

/// The variables of added functions count down from here. They are negative, so `r.row` does not refer to them.
const FIRST_VARIABLE: i64 = -1_000_000;

/// A node of the copy.
#[derive(Clone)]
pub(super) struct Typed {
    pub(super) id: TermId,
    pub(super) shape: Shape,
}

pub(super) struct Rewriter<'a> {
    pub(super) source: &'a Ast,
    pub(super) tables: Option<&'a Tables<'a>>,
    pub(super) keeps_microseconds: bool,
    /// Whether a string equals the declared value of which it is a spelling.
    pub(super) converts_strings: bool,
    pub(super) is_feed: bool,
    pub(super) is_changed: bool,
    /// Whether the original would take a declared value for its stored form in a way that matters, apart from the order of a `bigint`.
    pub(super) has_misread_values: bool,
    /// Whether it has replaced intervals by their lengths.
    pub(super) measures_intervals: bool,
    pub(super) probes: Vec<Probe>,
    /// The nodes of the copy that calculate with long numbers.
    pub(super) exact_results: HashSet<TermId>,
    placeholders: &'a [TermId],
    copied_placeholders: Vec<(TermId, usize)>,
    ast: Ast,
    origins: Vec<TermId>,
    /// The node of the source for which nodes are being added.
    site: TermId,
    variables: Vec<(Variable, Shape)>,
    /// The shape of `r.row`.
    row: Shape,
    /// The types of the long numbers in the tables so far.
    long_types: BTreeSet<String>,
    /// Their other types with several spellings.
    spelled_types: BTreeSet<String>,
}

impl<'a> Rewriter<'a> {
    pub(super) fn new(source: &'a Ast, tables: Option<&'a Tables<'a>>, placeholders: &'a [TermId]) -> Self {
        Self {
            source,
            tables,
            keeps_microseconds: false,
            converts_strings: true,
            is_feed: source.has(T::Changes),
            is_changed: false,
            has_misread_values: false,
            measures_intervals: false,
            probes: Vec::new(),
            exact_results: HashSet::new(),
            placeholders,
            copied_placeholders: Vec::new(),
            ast: Ast::with_capacity(source.len()),
            origins: Vec::with_capacity(source.len()),
            site: source.root(),
            variables: Vec::new(),
            row: Shape::Plain,
            long_types: BTreeSet::new(),
            spelled_types: BTreeSet::new(),
        }
    }

    /// `None` if the copy does not differ.
    pub(super) fn finish(mut self, root: TermId, options: Vec<(Text, TermId)>) -> Option<Adapted> {
        self.ast.set_root(root);
        let Self { ast, origins, copied_placeholders: placeholders, is_changed, .. } = self;
        is_changed.then_some(Adapted { ast, origins, options, placeholders })
    }

    pub(super) fn visit(&mut self, id: TermId) -> Result<Typed> {
        let Node::Term { term, .. } = self.source.node(id) else {
            return Ok(Typed { id: self.copy_literal(id), shape: Shape::Literal });
        };
        self.at(id, |this| match *term {
            T::Func => this.function(id, &[]),
            T::Funcall => this.function_call(id),
            T::Eq | T::Ne | T::Lt | T::Le | T::Gt | T::Ge => this.comparison(id, *term),
            T::Add | T::Sub | T::Mul | T::Div | T::Mod | T::Floor | T::Ceil | T::Round => {
                this.arithmetic(id, *term)
            }
            T::Iso8601 | T::EpochTime | T::Time => this.time(id, *term),
            T::Var
            | T::ImplicitVar
            | T::Table
            | T::MakeArray
            | T::MakeObj
            | T::Branch
            | T::And
            | T::Or
            | T::Default => this.value(id, *term),
            _ if this.source.args(id).is_empty() => this.value(id, *term),
            _ => this.method(id, *term),
        })
    }

    /// Adds nodes for one of the source.
    pub(super) fn at<R>(&mut self, id: TermId, add: impl FnOnce(&mut Self) -> R) -> R {
        let outer = std::mem::replace(&mut self.site, id);
        let added = descend(self.source.len(), || add(self));
        self.site = outer;
        added
    }

    pub(super) fn visit_all(&mut self, ids: &[TermId]) -> Result<Vec<Typed>> {
        ids.iter().map(|id| self.visit(*id)).collect()
    }

    /// A term that only passes values on.
    fn value(&mut self, id: TermId, term: T) -> Result<Typed> {
        let arguments = self.visit_all(self.source.args(id))?;
        let mut options = Optargs::new();
        let mut fields = Vec::new();
        for (name, value) in self.source.optargs(id) {
            let value = self.visit(*value)?;
            options.push((name.clone(), value.id));
            fields.push((name.clone(), value.shape));
        }
        let shapes = arguments.iter().map(|argument| argument.shape.clone());
        let shape = match term {
            T::Var => {
                let bound = self.variables.iter().rfind(|(name, _)| Some(*name) == self.source.variable(id));
                bound.map_or(Shape::Plain, |(_, shape)| shape.clone())
            }
            T::ImplicitVar => self.row.clone(),
            T::Table => self.rows(id).list(),
            T::MakeArray => Shape::tuple(shapes),
            T::MakeObj => Shape::object(fields),
            T::Branch => self.one_of(arguments.iter().skip(1).step_by(2).chain(arguments.last())),
            T::And | T::Or | T::Default => self.one_of(arguments.iter()),
            _ => Shape::Literal,
        };
        Ok(Typed { id: self.add_with(term, arguments.iter().map(|argument| argument.id), options), shape })
    }

    /// The shape of a term that returns one of some results.
    fn one_of<'r>(&self, results: impl Iterator<Item = &'r Typed> + Clone) -> Shape {
        let is_spelled_list = |result: &Typed| {
            let shape = &result.shape;
            matches!(shape, Shape::List(_)) && shape.has_spellings() && !shape.has_long_numbers()
        };
        let has_spelled_list = results.clone().any(is_spelled_list);

        let shapes = results.filter(|result| !self.has_no_values(result.id)).map(|result| {
            let is_written = matches!(result.shape, Shape::Literal)
                || result.shape.is_plain() && self.term_type(result.id) == T::MakeArray;
            // The elements of an array in the query may be other spellings of the column's.
            if has_spelled_list && is_written {
                Shape::List(Shape::Literal.into())
            } else {
                result.shape.clone()
            }
        });
        // The columns come first, because two written arrays together would be plain.
        let mut shapes: Vec<Shape> = shapes.collect();
        shapes.sort_by_key(|shape| !shape.has_spellings());
        Shape::any_of(shapes)
    }

    /// Whether a node of the copy is null or an empty array. Neither is another spelling of anything.
    fn has_no_values(&self, id: TermId) -> bool {
        match self.constant(id) {
            Some(Datum::Array(elements)) => elements.is_empty(),
            Some(value) => value.is_null(),
            None => self.term_type(id) == T::MakeArray && self.ast.args(id).is_empty(),
        }
    }

    /// The shape of the documents of a term `table`.
    fn rows(&mut self, id: TermId) -> Shape {
        let Some(tables) = self.tables else { return Shape::Plain };
        match tables.named(self.source, id) {
            Named::Table(table) => {
                self.note_types(table);
                Shape::of_rows(table)
            }
            Named::Missing => Shape::Plain,
            Named::Computed => {
                tables.state.tables().for_each(|table| self.note_types(table));
                Shape::Unknown
            }
        }
    }

    /// Notes that values of unknown shape may come from a table.
    pub(super) fn note_types(&mut self, table: &Table) {
        let types = table.declarations().columns.iter().map(|column| column.column_type);
        for column_type in types {
            if column_type.stores_numbers_as_strings() {
                self.long_types.insert(column_type.scalar.to_string());
            } else if has_spellings(column_type) {
                self.spelled_types.insert(column_type.scalar.to_string());
            }
        }
    }

    /// An argument that may be a function of values with these shapes. Then the shape is that of its result.
    pub(super) fn function(&mut self, id: TermId, parameters: &[Shape]) -> Result<Typed> {
        self.function_with(id, parameters, |this, body| this.visit(body))
    }

    /// The same, where `visit` copies the body, or the argument if it is no function.
    pub(super) fn function_with(
        &mut self,
        id: TermId,
        parameters: &[Shape],
        visit: impl FnOnce(&mut Self, TermId) -> Result<Typed>,
    ) -> Result<Typed> {
        if self.source.term_type(id) != T::Func {
            return visit(self, id);
        }
        let (Some(names), [list, body]) = (self.source.parameters(id), self.source.args(id)) else {
            return self.at(id, |this| this.value(id, T::Func));
        };
        let shape = |position: usize| parameters.get(position).cloned().unwrap_or(Shape::Plain);
        let outer_count = self.variables.len();
        let outer_row = self.row.clone();
        if binds_row(&names) {
            self.row = shape(0);
        }
        self.variables.extend(names.into_iter().enumerate().map(|(position, name)| (name, shape(position))));
        let body = visit(self, *body)?;
        self.variables.truncate(outer_count);
        self.row = outer_row;
        let list = self.visit(*list)?.id;
        Ok(Typed { id: self.at(id, |this| this.add(T::Func, [list, body.id])), shape: body.shape })
    }

    fn function_call(&mut self, id: TermId) -> Result<Typed> {
        let Some((function, arguments)) = self.source.args(id).split_first() else {
            return self.value(id, T::Funcall);
        };
        let mut arguments = self.visit_all(arguments)?;
        let builtin = self.source.builtin_call(*function);
        if builtin.is_some_and(builtin::takes_numbers) {
            for argument in &mut arguments {
                argument.id = self.needed(argument.clone(), Need::Number, &Shape::Plain);
            }
        }

        let mut shapes: Vec<_> = arguments.iter().map(|argument| argument.shape.clone()).collect();
        let mut key = None;
        if let Some(Shape::Grouped(group)) = shapes.first().cloned() {
            key = Some(group.0.clone());
            shapes[0] = group.1.clone();
        }
        let result = self.function(*function, &shapes)?;
        let is_opaque = self.source.term_type(*function) == T::Javascript
            && builtin.is_none()
            && !shapes.iter().all(Shape::is_plain);
        let shape = if is_opaque { Shape::Unknown } else { result.shape };
        let ids = [result.id].into_iter().chain(arguments.iter().map(|argument| argument.id));
        let shape = key.map_or(shape.clone(), |key| Shape::grouped(key, shape));
        Ok(Typed { id: self.add_like(id, ids.collect(), &[])?, shape })
    }

    /// A term that makes a time from a literal, and would round it.
    fn time(&mut self, id: TermId, term: T) -> Result<Typed> {
        let time = self.value(id, term)?.id;
        let source = self.source.args(id).get(if term == T::Time { 5 } else { 0 }).copied();
        let has_microseconds = |source: &TermId| match self.source.constant(*source) {
            Some(Datum::Number(seconds)) => {
                photondb_datum::pseudo::round_to_milliseconds(*seconds) != *seconds
            }
            Some(Datum::String(text)) => text
                .split_once('.')
                .is_some_and(|(_, rest)| rest.bytes().take_while(u8::is_ascii_digit).count() > 3),
            _ => self.placeholders.contains(source),
        };
        let Some(source) = source.filter(|source| self.keeps_microseconds && has_microseconds(source)) else {
            return Ok(Typed { id: time, shape: Shape::Literal });
        };
        let source = self.copy_literal(source);
        let both = self.add(T::MakeArray, [time, source]);
        Ok(Typed { id: self.coerce(both, Conversion::Microseconds), shape: Shape::Literal })
    }

    pub(super) fn copy_literal(&mut self, id: TermId) -> TermId {
        self.origins.push(id);
        let copy = self.ast.add_constant(self.source.constant(id).cloned().unwrap_or(Datum::Null));
        let position = self.placeholders.iter().position(|placeholder| *placeholder == id);
        self.copied_placeholders.extend(position.map(|position| (copy, position)));
        copy
    }

    /// Whether the copy may have exact sums and keys. Stored functions keep their results, and the last release lacks both.
    pub(super) fn has_current_conversions(&self) -> bool {
        self.tables.is_some_and(|tables| tables.shards.is_some() && tables.state.is_upgraded())
    }

    /// Whether a node of the copy is a literal or a placeholder.
    pub(super) fn is_literal(&self, id: TermId) -> bool {
        self.ast.constant(id).is_some()
    }

    /// Whether a node of the source stands for a value that differs from run to run.
    pub(super) fn is_placeholder(&self, id: TermId) -> bool {
        self.placeholders.contains(&id)
    }

    /// The value of a node of the copy that is a literal, and no placeholder.
    pub(super) fn constant(&self, id: TermId) -> Option<&Datum> {
        let is_known = self.copied_placeholders.iter().all(|(placeholder, _)| *placeholder != id);
        if is_known { self.ast.constant(id) } else { None }
    }

    /// Whether the strings of an operand may be converted. The claims of a user may not: two names could mean the same value.
    pub(super) fn may_convert_strings(&self, value: &Typed) -> bool {
        self.converts_strings || !value.shape.is_plain() || self.is_literal(value.id)
    }

    /// Copies a part of another tree, which has no variables from outside.
    pub(super) fn copy_from(&mut self, tree: &Ast, id: TermId) -> TermId {
        descend(tree.len(), || match tree.node(id) {
            Node::Constant(value) => self.literal(value.clone()),
            Node::Term { term, args, optargs } => {
                let arguments: Vec<_> = args.iter().map(|argument| self.copy_from(tree, *argument)).collect();
                let options = optargs
                    .iter()
                    .map(|(name, value)| (name.clone(), self.copy_from(tree, *value)))
                    .collect();
                self.add_with(*term, arguments, options)
            }
        })
    }

    pub(super) fn term_type(&self, id: TermId) -> T {
        self.ast.term_type(id)
    }

    pub(super) fn literal(&mut self, value: impl Into<Datum>) -> TermId {
        self.origins.push(self.site);
        self.ast.add_constant(value.into())
    }

    pub(super) fn add(&mut self, term: T, arguments: impl IntoIterator<Item = TermId>) -> TermId {
        self.add_with(term, arguments, Optargs::new())
    }

    pub(super) fn add_with(
        &mut self,
        term: T,
        arguments: impl IntoIterator<Item = TermId>,
        options: Optargs,
    ) -> TermId {
        self.origins.push(self.site);
        self.ast.add_term(term, arguments.into_iter().collect(), options)
    }

    /// Adds a term of the source with other arguments. Functions among its options get `parameters`.
    pub(super) fn add_like(
        &mut self,
        id: TermId,
        arguments: Vec<TermId>,
        parameters: &[Shape],
    ) -> Result<TermId> {
        let mut options = Optargs::new();
        for (name, value) in self.source.optargs(id) {
            options.push((name.clone(), self.function(*value, parameters)?.id));
        }
        Ok(self.add_with(self.source.term_type(id), arguments, options))
    }

    /// Adds a function of one value. `body` gets the number of its variable.
    pub(super) fn add_function(
        &mut self,
        body: impl FnOnce(&mut Self, i64) -> Result<TermId>,
    ) -> Result<TermId> {
        let name = FIRST_VARIABLE - self.ast.len() as i64;
        let list = self.literal(Datum::array([Datum::Number(name as f64)]));
        let body = body(self, name)?;
        self.is_changed = true;
        Ok(self.add(T::Func, [list, body]))
    }

    /// The same for a function of two values.
    pub(super) fn add_function_of_two(&mut self, body: impl FnOnce(&mut Self, i64, i64) -> TermId) -> TermId {
        let first = FIRST_VARIABLE - self.ast.len() as i64;
        let list = self.literal(Datum::array([first, first - 1].map(|name| Datum::Number(name as f64))));
        let body = body(self, first, first - 1);
        self.is_changed = true;
        self.add(T::Func, [list, body])
    }

    pub(super) fn add_variable(&mut self, name: i64) -> TermId {
        let name = self.literal(Datum::Number(name as f64));
        self.add(T::Var, [name])
    }

    pub(super) fn coerce(&mut self, value: TermId, conversion: Conversion) -> TermId {
        self.is_changed = true;
        let name = self.literal(conversion.name());
        self.add(T::CoerceTo, [value, name])
    }

    /// Converts some places in a value. A literal is converted at once, so that indexes and feeds can use it.
    pub(super) fn convert(&mut self, value: TermId, conversion: Conversion, places: Datum) -> TermId {
        if places.is_null()
            || matches!(self.ast.term_type(value), T::Args | T::Javascript | T::Minval | T::Maxval)
        {
            return value;
        }
        if let Some(literal) = self.constant(value)
            && let Ok(converted) = conversion.apply_at(literal.clone(), &places)
        {
            if converted == *literal {
                return value;
            }
            self.is_changed = true;
            return self.literal(converted);
        }
        let places = self.literal(places);
        let both = self.add(T::MakeArray, [value, places]);
        self.coerce(both, conversion)
    }

    /// Makes a value of unknown shape fail if it may be a declared one, and that would change the result. `equal` or `unequal`
    /// is a literal of the source with which it is compared.
    pub(super) fn checked(
        &mut self,
        value: TermId,
        equal: Option<TermId>,
        unequal: Option<TermId>,
    ) -> TermId {
        let has_intervals = self.spelled_types.contains("interval");
        let may_be_text = |id: TermId| {
            self.placeholders.contains(&id)
                || self.source.constant(id).is_some_and(|it| it.as_str().is_some())
        };
        let checks_spellings =
            !self.spelled_types.is_empty() && (has_intervals || equal.or(unequal).is_some_and(may_be_text));
        if self.ast.term_type(value) == T::Args || self.long_types.is_empty() && !checks_spellings {
            return value;
        }

        let names = |types: &BTreeSet<String>| Datum::array(types.iter().map(|name| name.as_str().into()));
        let mut parts = vec![value, self.literal(names(&self.long_types))];
        parts.extend(equal.map(|literal| self.copy_literal(literal)));
        if checks_spellings {
            if equal.is_none() {
                parts.push(self.literal(Datum::Null));
            }
            parts.push(self.literal(names(&self.spelled_types)));
            parts.extend(unequal.map(|literal| self.copy_literal(literal)));
        }
        let all = self.add(T::MakeArray, parts);
        self.coerce(all, Conversion::Checked)
    }

    pub(super) fn error(&self, message: String) -> ReqlError {
        ReqlError::logic(message).at(self.source.backtrace(self.site))
    }
}
