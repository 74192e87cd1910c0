//! Building a syntax tree of ReQL from nested expressions.

use std::cell::{Cell, RefCell};

use photondb_datum::{Datum, DatumRef, Text, pseudo};
use photondb_reql::{Ast, EXACT_TIMES, GlobalOptions, StartQuery, TermId, TermType as T};

use crate::error::Result;
use crate::source::Source;

/// A parameter of a function. Unlike a node, it can be used repeatedly.
#[derive(Clone, Copy)]
pub(crate) struct Variable(u32);

/// A growing query. Each node must become the argument of exactly one other.
pub(crate) struct Tree {
    ast: RefCell<Ast>,
    database: Text,
    variables: Cell<u32>,
    has_microseconds: Cell<bool>,
}

impl Tree {
    pub(crate) fn new(database: &str) -> Self {
        Self {
            ast: RefCell::new(Ast::with_capacity(32)),
            database: database.into(),
            variables: Cell::new(0),
            has_microseconds: Cell::new(false),
        }
    }

    pub(crate) fn finish(self, root: TermId) -> Result<StartQuery> {
        let mut ast = self.ast.into_inner();
        ast.set_root(root);
        let mut query = StartQuery::of_tree(ast, GlobalOptions::new(), false)?;
        if self.has_microseconds.get() {
            query.set_option(EXACT_TIMES.0, EXACT_TIMES.1.into());
        }
        Ok(query)
    }

    pub(crate) fn value(&self, value: impl Into<Datum>) -> TermId {
        let value = value.into();
        if has_microseconds(value.view()) {
            self.has_microseconds.set(true);
        }
        self.ast.borrow_mut().add_constant(value)
    }

    pub(crate) fn number(&self, number: usize) -> TermId {
        self.value(Datum::Number(number as f64))
    }

    pub(crate) fn null(&self) -> TermId {
        self.value(Datum::Null)
    }

    pub(crate) fn empty_array(&self) -> TermId {
        self.value(Datum::array([]))
    }

    pub(crate) fn term(&self, term: T, arguments: impl IntoIterator<Item = TermId>) -> TermId {
        self.with_options::<Text>(term, arguments, [])
    }

    pub(crate) fn with_options<K: Into<Text>>(
        &self,
        term: T,
        arguments: impl IntoIterator<Item = TermId>,
        options: impl IntoIterator<Item = (K, TermId)>,
    ) -> TermId {
        // The iterators may add nodes themselves.
        let arguments = arguments.into_iter().collect();
        let options = options.into_iter().map(|(name, value)| (name.into(), value)).collect();
        self.ast.borrow_mut().add_term(term, arguments, options)
    }

    pub(crate) fn table(&self, source: &Source) -> TermId {
        let database = self.term(T::Db, [self.value(self.database.clone())]);
        self.term(T::Table, [database, self.value(source.table().name.clone())])
    }

    /// `call` or `ask`
    pub(crate) fn call(&self, term: T, function: &str, arguments: Datum) -> TermId {
        self.term(term, [self.value(format!("{}.{function}", self.database)), self.value(arguments)])
    }

    pub(crate) fn function<const N: usize>(&self, body: impl FnOnce([Variable; N]) -> TermId) -> TermId {
        let parameters = [(); N].map(|()| Variable(self.variables.replace(self.variables.get() + 1)));
        let names = self.value(Datum::array(parameters.map(|parameter| parameter.0.into())));
        self.term(T::Func, [names, body(parameters)])
    }

    /// `value.do(body)`
    pub(crate) fn bind(&self, value: TermId, body: impl FnOnce(Variable) -> TermId) -> TermId {
        self.each(T::Funcall, value, body)
    }

    /// A term such as `rows.map(body)`.
    pub(crate) fn each(&self, term: T, input: TermId, body: impl FnOnce(Variable) -> TermId) -> TermId {
        let function = self.function(|[parameter]| body(parameter));
        self.term(term, if term == T::Funcall { [function, input] } else { [input, function] })
    }

    pub(crate) fn variable(&self, variable: Variable) -> TermId {
        self.term(T::Var, [self.value(variable.0)])
    }

    pub(crate) fn field(&self, row: Variable, name: &str) -> TermId {
        self.term(T::Bracket, [self.variable(row), self.value(name)])
    }

    pub(crate) fn item(&self, array: Variable, position: usize) -> TermId {
        self.term(T::Nth, [self.variable(array), self.number(position)])
    }

    /// Whether a field is neither missing nor null.
    pub(crate) fn has(&self, row: Variable, name: &str) -> TermId {
        self.term(T::HasFields, [self.variable(row), self.value(name)])
    }

    /// The only part of a key, or an array of several.
    pub(crate) fn key(&self, parts: Vec<TermId>) -> TermId {
        if let [part] = parts[..] { part } else { self.term(T::MakeArray, parts) }
    }
}

fn has_microseconds(value: DatumRef<'_>) -> bool {
    match value {
        DatumRef::Array(items) => items.iter().any(has_microseconds),
        DatumRef::Object(object) => {
            let seconds = object.get("epoch_time").and_then(DatumRef::as_number);
            seconds.is_some_and(|it| it != pseudo::round_to_milliseconds(it))
                || object.nested().any(has_microseconds)
        }
        _ => false,
    }
}
