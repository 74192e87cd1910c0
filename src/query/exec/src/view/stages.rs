//! The terms of a view that handle each row by itself, including joins.

use std::slice;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_reql::{Ast, ReqlError, TermId, TermType};
use photondb_table::limits::VIEW_ROWS_PER_DOCUMENT_MAX;
use photondb_table::{TableError, ViewError, ViewTables};

use super::functions::{FunctionBuilder, UNBOUND, selector};
use super::{Names, Parsed, failed, unsupported};
use crate::chain::{AstTerm, Role, StageKind, Term};
use crate::environment::Environment;
use crate::error::EvalError;
use crate::function::Function;

/// A row, after the values that distinguish it from the other rows of its document.
type PathAndRow = (Vec<Datum>, Datum);

/// The tables of the view. `None` for stages that cannot have lookups.
type Tables<'a, 'b> = Option<&'a mut (dyn ViewTables + 'b)>;

/// One term of the chain.
pub(super) enum Stage {
    /// Applies the term to an array with one row. It also receives the results of the lookups, which it does not do
    /// itself.
    Apply { function: Function, lookups: Vec<Lookup>, multiplies: bool },
    /// `eqJoin`
    Join { key: Function, place: Place, is_outer: bool },
}

/// Where documents are looked up: a table and an index of it, as positions in [`Names`].
#[derive(Clone, Copy)]
pub(super) struct Place {
    table: usize,
    index: Option<usize>,
}

/// A `get` or `getAll` in the function of a stage.
pub(super) struct Lookup {
    /// Returns the keys for a row and the results of earlier lookups.
    keys: Function,
    place: Place,
    is_single: bool,
}

impl Stage {
    /// Without `names`, the stage may not read tables.
    pub(super) fn parse(term: AstTerm<'_>, names: Option<&mut Names>) -> Parsed<Self> {
        let AstTerm { ast, id } = term;
        let Role::Stage(kind) = term.role() else { return Err(unsupported(ast, id)) };
        if kind == StageKind::Join {
            let (Some(names), [_, key, table]) = (names, ast.args(id)) else {
                return Err(unsupported(ast, id));
            };
            let is_outer = match ast.optarg(id, "outer").map(|option| ast.constant(option)) {
                None => false,
                Some(Some(Datum::Bool(is_outer))) => *is_outer,
                Some(_) => return Err(ReqlError::logic("In a view, `outer` must be `true` or `false`.")),
            };
            return Ok(Self::Join {
                key: selector(ast, *key)?,
                place: Place::parse(ast, id, *table, names)?,
                is_outer,
            });
        }
        let mut lookups = Lookups { ast, stage: id, names, found: Vec::new() };
        let mut builder = FunctionBuilder::new(ast);
        let body = builder.copy(id, &mut |builder, node| match ast.args(id).first() == Some(&node) {
            true => Ok(Some(builder.value())),
            false => lookups.replace(builder, node),
        })?;
        let function = builder.finish(body, UNBOUND)?;
        Ok(Self::Apply { function, lookups: lookups.found, multiplies: kind == StageKind::FlatMap })
    }

    pub(super) fn has_lookups(&self) -> bool {
        !matches!(self, Self::Apply { lookups, .. } if lookups.is_empty())
    }

    fn apply(
        &self,
        env: &Arc<Environment>,
        (path, row): PathAndRow,
        tables: &mut Tables<'_, '_>,
        out: &mut Vec<PathAndRow>,
    ) -> Result<(), ViewError> {
        let extended = |part: Option<Datum>| path.iter().cloned().chain(part).collect();
        match self {
            Self::Apply { function, lookups, multiplies } => {
                let mut results = Vec::with_capacity(lookups.len());
                for lookup in lookups {
                    results.push(lookup.result(env, &row, &results, tables)?);
                }
                let rows =
                    function.datum(env, &[Datum::array([row]), Datum::array(results)]).map_err(failed)?;
                for (position, row) in rows.as_array().iter().flat_map(|rows| rows.iter()).enumerate() {
                    out.push((extended(multiplies.then_some(Datum::Number(position as f64))), row));
                }
            }
            Self::Join { key, place, is_outer } => {
                let key = match key.datum(env, slice::from_ref(&row)) {
                    Err(error) if error.is_absent() => Datum::Null,
                    key => key.map_err(failed)?,
                };
                let found = match key {
                    Datum::Null => Vec::new(),
                    key => place.look_up(&key, tables).map_err(ViewError::Table)?.map_err(failed)?,
                };
                if *is_outer && found.is_empty() {
                    // Null cannot be a part of a key.
                    let path = extended(place.index.map(|_| Datum::Bool(false)));
                    out.push((path, Datum::object([("left", row.clone())])));
                }

                // A multi index can have the same value twice for a document.
                for copies in found.chunk_by(|a, b| a.0 == b.0) {
                    for (copy, (key, right)) in copies.iter().enumerate() {
                        let part = if copy == 0 {
                            key.clone()
                        } else {
                            Datum::array([key.clone(), Datum::Number(copy as f64)])
                        };
                        let pair = Datum::object([("left", row.clone()), ("right", right.clone())]);
                        out.push((extended(place.index.map(|_| part)), pair));
                    }
                }
            }
        }
        Ok(())
    }
}

/// The rows into which some stages turn a row.
pub(super) fn run(
    env: &Arc<Environment>,
    stages: &[Stage],
    row: Datum,
    mut tables: Tables<'_, '_>,
) -> Result<Vec<PathAndRow>, ViewError> {
    let mut rows = vec![(Vec::new(), row)];
    for stage in stages {
        for row in std::mem::take(&mut rows) {
            stage.apply(env, row, &mut tables, &mut rows)?;
            if rows.len() > VIEW_ROWS_PER_DOCUMENT_MAX {
                return Err(failed(EvalError::resource("A document has too many rows in the view.")));
            }
        }
    }
    Ok(rows)
}

impl Place {
    /// The place in which a term with the option `index` looks up documents.
    fn parse(ast: &Ast, term: TermId, table: TermId, names: &mut Names) -> Parsed<Self> {
        let table = names.table(ast, table)?;
        Ok(Self { table, index: names.index(ast, term, table)? })
    }

    /// The documents with a key, after their primary keys. The inner error is about the key.
    fn look_up(
        self,
        key: &Datum,
        tables: &mut Tables<'_, '_>,
    ) -> Result<Result<Vec<(Datum, Datum)>, EvalError>, TableError> {
        if key.is_null() {
            return Ok(Err(EvalError::absent("Keys cannot be NULL.")));
        }
        match tables.as_mut().map_or(Ok(Vec::new()), |tables| tables.look_up(self.table, self.index, key)) {
            Err(TableError::Key(error)) => Ok(Err(error.into())),
            found => found.map(Ok),
        }
    }
}

impl Lookup {
    /// The result in an array. A failed lookup must only fail the function that uses it, and `default` must catch the same
    /// errors. So the array is empty if something is missing, and other errors return no array.
    fn result(
        &self,
        env: &Arc<Environment>,
        row: &Datum,
        earlier: &[Datum],
        tables: &mut Tables<'_, '_>,
    ) -> Result<Datum, ViewError> {
        let failure = |error: EvalError| {
            if error.is_absent() { Datum::from(Vec::<Datum>::new()) } else { Datum::Bool(false) }
        };
        let mut keys = match self.keys.datum(env, &[row.clone(), Datum::from(earlier.to_vec())]) {
            Ok(keys) => keys.as_array().map(|keys| keys.to_vec()).unwrap_or_default(),
            Err(error) => return Ok(failure(error)),
        };
        keys.sort();
        let mut documents = Vec::new();
        for key in &keys {
            match self.place.look_up(key, tables).map_err(ViewError::Table)? {
                Ok(found) => documents.extend(found.into_iter().map(|(_, document)| document)),
                Err(error) => return Ok(failure(error)),
            }
        }
        Ok(Datum::array([if self.is_single {
            documents.pop().unwrap_or(Datum::Null)
        } else {
            Datum::from(documents)
        }]))
    }
}

/// Takes the lookups out of a stage.
struct Lookups<'a> {
    ast: &'a Ast,
    stage: TermId,
    names: Option<&'a mut Names>,
    /// Inner ones precede those whose keys use them.
    found: Vec<Lookup>,
}

impl Lookups<'_> {
    /// If a node is a lookup, returns the expression for its result.
    fn replace(&mut self, builder: &mut FunctionBuilder<'_>, id: TermId) -> Parsed<Option<TermId>> {
        const OUTSIDE: &str = "The keys of `get` and `getAll` can only depend on the row. For an array of keys, use \
                               `getAll(r.args(keys))`.";
        let ast = self.ast;
        let (term @ (TermType::Get | TermType::GetAll), [table, keys @ ..], Some(names)) =
            (ast.term_type(id), ast.args(id), self.names.as_deref_mut())
        else {
            return Ok(None);
        };
        let place = Place::parse(ast, id, *table, names)?;
        let mut inner = FunctionBuilder::new(ast);
        let keys = keys.iter().map(|key| inner.copy(*key, &mut |inner, node| self.replace(inner, node)));
        let keys = keys.collect::<Parsed<Vec<TermId>>>()?;
        let mut body = inner.term(TermType::MakeArray, keys);
        // The keys are evaluated with the parameter of the stage's function.
        let argument = std::iter::successors(Some(id), |node| ast.parent(*node))
            .find(|node| ast.parent(*node) == Some(self.stage));
        if let Some(function) = argument.filter(|argument| ast.term_type(*argument) == TermType::Func) {
            if ast.term_type(self.stage) == TermType::Merge && ast.args(self.stage).get(1) != Some(&function)
            {
                return Err(ReqlError::logic(
                    "Only the first argument of `merge` can look up documents. Use another `merge`.",
                ));
            }
            let parameters = inner.copy(ast.args(function)[0], &mut |_, _| Ok(None))?;
            let call = [inner.term(TermType::Func, [parameters, body]), inner.value()];
            body = inner.term(TermType::Funcall, call);
        }
        self.found.push(Lookup {
            keys: inner.finish(body, OUTSIDE)?,
            place,
            is_single: term == TermType::Get,
        });
        let result = builder.result(self.found.len() - 1);
        Ok(Some(builder.element(result, 0)))
    }
}
