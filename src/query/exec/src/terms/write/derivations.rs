//! Finds out how the function of a write uses the old row, so that a replica's write loses no concurrent one.

use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, TermId, TermType as T};
use photondb_table::{Derivation, Derivations};

use crate::function::Function;

/// `position` is that of the old row among the function's parameters.
pub(super) fn derivations_of(function: &Function, position: usize) -> Derivations {
    let Some((template, _)) = function.as_closure() else { return Derivations::default() };
    let ast = template.ast.as_ref();
    let is_row = |id: TermId| match ast.term_type(id) {
        T::ImplicitVar => true,
        T::Var => ast.variable(id) == template.parameters.get(position).copied(),
        _ => false,
    };

    let mut analysis = Analysis { ast, is_row: &is_row, found: Derivations::default() };
    analysis.value(template.body.site, &[]);
    analysis.found
}

struct Analysis<'a> {
    ast: &'a Ast,
    is_row: &'a dyn Fn(TermId) -> bool,
    found: Derivations,
}

impl Analysis<'_> {
    /// Looks at the term that gives the field at a path its new value.
    fn value(&mut self, id: TermId, path: &[Text]) {
        let ast = self.ast;
        match (ast.term_type(id), ast.args(id)) {
            _ if self.path_of(id).as_deref() == Some(path) => {}
            (T::MakeObj, _) => {
                for (name, value) in ast.optargs(id) {
                    self.value(*value, &[path, std::slice::from_ref(name)].concat());
                }
            }
            (T::Merge, parts) => parts.iter().for_each(|part| self.value(*part, path)),
            (T::Without, [object, names @ ..]) => {
                self.value(*object, path);
                names.iter().for_each(|name| self.reads(*name));
            }
            _ => match self.own_change(id, path) {
                Some((derivation, operands)) => {
                    self.found.add(path.to_vec(), derivation);
                    operands.into_iter().for_each(|operand| self.reads(operand));
                }
                None => self.reads(id),
            },
        }
    }

    /// If a term adds to the field at a path or takes from it: how it does so, and its other operands.
    fn own_change(&self, mut id: TermId, path: &[Text]) -> Option<(Derivation, Vec<TermId>)> {
        let ast = self.ast;
        let kind_of = |id| match ast.term_type(id) {
            T::Add | T::Sub => Some(Derivation::Counter),
            T::SetInsert | T::SetUnion | T::SetDifference => Some(Derivation::Set),
            _ => None,
        };
        let derivation = kind_of(id)?;
        let mut operands = Vec::new();
        while kind_of(id) == Some(derivation) {
            let (first, rest) = ast.args(id).split_first()?;
            operands.extend(rest);
            id = *first;
        }

        // A merge takes a missing value for zero, or for an empty set.
        if let (T::Default, [field, fallback]) = (ast.term_type(id), ast.args(id)) {
            let is_empty = match ast.constant(*fallback) {
                Some(value) => *value == Datum::Number(0.0) || *value == Datum::array([]),
                None => ast.term_type(*fallback) == T::MakeArray && ast.args(*fallback).is_empty(),
            };
            id = is_empty.then_some(*field)?;
        }
        (self.path_of(id)? == path).then_some((derivation, operands))
    }

    /// Notes each field that a term reads.
    fn reads(&mut self, root: TermId) {
        let ast = self.ast;
        let mut waiting = vec![root];
        while let Some(id) = waiting.pop() {
            match self.path_of(id) {
                Some(path) => self.found.add(path, Derivation::Read),
                None => {
                    waiting.extend(ast.args(id).iter().chain(ast.optargs(id).iter().map(|(_, value)| value)))
                }
            }
        }
    }

    /// The path of the field that a term takes from the old row.
    fn path_of(&self, mut id: TermId) -> Option<Vec<Text>> {
        let mut path = Vec::new();
        while let (T::Bracket | T::GetField, [object, name]) = (self.ast.term_type(id), self.ast.args(id)) {
            path.push(self.ast.constant(*name)?.as_text()?.clone());
            id = *object;
        }
        path.reverse();
        (self.is_row)(id).then_some(path)
    }
}
