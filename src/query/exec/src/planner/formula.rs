//! Formulas: what a function of a query computes, in terms of the documents of its tables.

use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_reql::{Args, Ast, Optargs, TermId, TermType as T};
use photondb_table::Types;

use crate::path::Path;

/// The position of a table among those that a sequence reads.
pub(crate) type InputId = usize;

/// The table from which the sequence starts.
pub(super) const BASE: InputId = 0;

/// The options of `during`, with their defaults.
pub(super) const BOUND_OPTIONS: [(&str, &str); 2] = [("left_bound", "closed"), ("right_bound", "open")];

/// A value that is computed for each row.
#[derive(Clone)]
pub(crate) enum Formula {
    Constant(Datum),
    /// A field of a document, or the document itself if the path is empty.
    Field {
        input: InputId,
        path: Arc<[Text]>,
    },
    /// A deterministic term without options. Only `during` may have its [`BOUND_OPTIONS`], as two further operands.
    Call(T, Vec<Self>),
    Object(Vec<(Text, Self)>),
    /// An object, and another one that is merged into it.
    Merged(Box<[Self; 2]>),
    Projected(Box<Self>, Arc<Projection>),
    /// Some value of these types, provided that other formulas have the types that it needs.
    Unknown {
        gives: Types,
        needs: Vec<(Self, Types)>,
    },
    /// It may fail, or have effects.
    Opaque,
}

/// `pluck` or `without`.
pub(crate) enum Projection {
    Pluck(Path),
    Without(Path),
}

impl Projection {
    pub(super) fn keeps(&self, field: &str) -> bool {
        match self {
            Self::Pluck(path) => path.has_whole(field),
            Self::Without(path) => !path.mentions(field),
        }
    }

    pub(super) fn drops(&self, field: &str) -> bool {
        match self {
            Self::Pluck(path) => !path.mentions(field),
            Self::Without(path) => path.has_whole(field),
        }
    }
}

impl Formula {
    pub(super) fn document(input: InputId) -> Self {
        Self::Field { input, path: Arc::default() }
    }

    pub(super) fn field(input: InputId, name: &Text) -> Self {
        Self::Field { input, path: Arc::new([name.clone()]) }
    }

    pub(super) fn unknown(gives: Types) -> Self {
        Self::Unknown { gives, needs: Vec::new() }
    }

    /// A condition of which only its operand is known.
    pub(super) fn test_of(operand: Self, types: Types) -> Self {
        Self::Unknown { gives: Types::BOOL, needs: vec![(operand, types)] }
    }

    pub(super) fn compared(self, relation: T, value: Datum) -> Self {
        Self::Call(relation, vec![self, Self::Constant(value)])
    }

    pub(super) fn among(self, values: Datum) -> Self {
        Self::Call(T::Contains, vec![Self::Constant(values), self])
    }

    pub(super) fn is_base_document(&self) -> bool {
        matches!(self, Self::Field { input: BASE, path } if path.is_empty())
    }

    /// The name, if it is a field at the top of a document.
    pub(super) fn field_name(&self) -> Option<&Text> {
        match self {
            Self::Field { path, .. } if path.len() == 1 => path.first(),
            _ => None,
        }
    }

    /// Whether it can be computed from a document of one input alone.
    pub(super) fn is_of(&self, wanted: InputId) -> bool {
        match self {
            Self::Constant(_) => true,
            Self::Field { input, .. } => *input == wanted,
            Self::Call(_, operands) => operands.iter().all(|operand| operand.is_of(wanted)),
            _ => false,
        }
    }

    /// Whether two formulas certainly have the same value.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Constant(left), Self::Constant(right)) => left.view().is_identical(right.view()),
            (Self::Field { input, path }, Self::Field { input: other_input, path: other_path }) => {
                input == other_input && path == other_path
            }
            (Self::Call(term, left), Self::Call(other_term, right)) => {
                term == other_term
                    && left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| left.is_same(right))
            }
            _ => false,
        }
    }

    /// A formula of one input, for the documents of another one.
    pub(super) fn moved_to(&self, input: InputId) -> Self {
        match self {
            Self::Field { path, .. } => Self::Field { input, path: Arc::clone(path) },
            Self::Call(term, operands) => {
                Self::Call(*term, operands.iter().map(|operand| operand.moved_to(input)).collect())
            }
            other => other.clone(),
        }
    }

    /// The conditions that must all be true, in the order in which they are evaluated.
    pub(super) fn into_conjuncts(self) -> Vec<Self> {
        match self {
            Self::Call(T::And, operands) => operands.into_iter().flat_map(Self::into_conjuncts).collect(),
            other => vec![other],
        }
    }

    /// The fields of a spelled-out object whose values are spelled-out objects, times or geometries.
    pub(super) fn inner_objects(&self) -> Vec<(Text, Self)> {
        let mut fields: Vec<_> = match self {
            Self::Object(fields) => fields.clone(),
            Self::Constant(Datum::Object(object)) => {
                object.iter().map(|(name, value)| (name, Self::Constant(value))).collect()
            }
            _ => Vec::new(),
        };
        fields.retain(|(_, value)| matches!(value, Self::Object(_) | Self::Constant(Datum::Object(_))));
        fields
    }

    /// Number of its nodes.
    pub(super) fn size(&self) -> usize {
        1 + match self {
            Self::Constant(_) | Self::Field { .. } | Self::Opaque => 0,
            Self::Call(_, operands) => operands.iter().map(Self::size).sum(),
            Self::Object(fields) => fields.iter().map(|(_, value)| value.size()).sum(),
            Self::Merged(parts) => parts.iter().map(Self::size).sum(),
            Self::Projected(object, _) => object.size(),
            Self::Unknown { needs, .. } => needs.iter().map(|(needed, _)| needed.size()).sum(),
        }
    }

    /// The fields that it reads, with dots between the names of a path.
    pub(super) fn field_paths(&self) -> Vec<String> {
        let mut paths = match self {
            Self::Field { path, .. } if !path.is_empty() => {
                vec![path.iter().map(Text::as_str).collect::<Vec<_>>().join(".")]
            }
            Self::Call(_, operands) => operands.iter().flat_map(Self::field_paths).collect(),
            _ => Vec::new(),
        };
        paths.dedup();
        paths
    }

    /// Adds it to a syntax tree, as a function of a document. `None` unless it [is of](Self::is_of) one input.
    pub(super) fn add_function(&self, ast: &mut Ast) -> Option<TermId> {
        let parameters = ast.add_constant(Datum::array([DOCUMENT_VARIABLE]));
        let body = self.add_term(ast)?;
        Some(add_call(ast, T::Func, &[parameters, body]))
    }

    fn add_term(&self, ast: &mut Ast) -> Option<TermId> {
        match self {
            Self::Constant(value) => Some(ast.add_constant(value.clone())),
            Self::Field { path, .. } => {
                let variable = ast.add_constant(DOCUMENT_VARIABLE);
                let mut value = add_call(ast, T::Var, &[variable]);
                for name in path.iter() {
                    let name = ast.add_constant(Datum::String(name.clone()));
                    value = add_call(ast, T::Bracket, &[value, name]);
                }
                Some(value)
            }
            Self::Call(term, operands) => {
                let operands: Option<Vec<_>> = operands.iter().map(|operand| operand.add_term(ast)).collect();
                let mut operands = operands?;
                let options = if *term == T::During { operands.split_off(3) } else { Vec::new() };
                let names = BOUND_OPTIONS.into_iter().map(|(name, _)| Text::from_static(name));
                Some(ast.add_term(*term, operands.into_iter().collect(), names.zip(options).collect()))
            }
            _ => None,
        }
    }
}

const DOCUMENT_VARIABLE: Datum = Datum::Number(1.0);

fn add_call(ast: &mut Ast, term: T, arguments: &[TermId]) -> TermId {
    ast.add_term(term, arguments.iter().copied().collect::<Args>(), Optargs::new())
}
