//! The fields whose values a function in `with` returns. If one is a primary key, a clause that compares a field with the
//! result refers to rows, like one with `references`.

use photondb_catalog::LookedUpTable;
use photondb_datum::Text;
use photondb_reql::{Ast, TermId, TermType};

use super::lookup::named_table;

/// A field of the rows of a table.
pub(super) struct ListedField {
    pub(super) table: LookedUpTable,
    pub(super) name: Text,
}

/// What the values of a term are taken from, unchanged.
#[derive(Clone)]
enum Origin {
    Rows(LookedUpTable),
    Field(LookedUpTable, Text),
    /// One side of a join, with its origins.
    Member(Text, Vec<Origin>),
}

/// The fields that the value of a term, or its elements, can be taken from.
pub(super) fn listed_fields(ast: &Ast, id: TermId) -> Vec<ListedField> {
    let field = |origin| match origin {
        Origin::Field(table, name) => Some(ListedField { table, name }),
        _ => None,
    };
    origins(ast, id, &[]).into_iter().filter_map(field).collect()
}

/// A sequence has the origins of its elements. `argument` has those of the argument of the innermost function.
fn origins(ast: &Ast, id: TermId, argument: &[Origin]) -> Vec<Origin> {
    let arguments = ast.args(id);
    let of =
        |position: usize| arguments.get(position).map(|id| origins(ast, *id, argument)).unwrap_or_default();
    match ast.term_type(id) {
        TermType::Table => named_table(ast, id).map(Origin::Rows).into_iter().collect(),
        TermType::Var | TermType::ImplicitVar => argument.to_vec(),
        TermType::Get
        | TermType::GetAll
        | TermType::Between
        | TermType::Filter
        | TermType::HasFields
        | TermType::OrderBy
        | TermType::Limit
        | TermType::Skip
        | TermType::Slice
        | TermType::Nth
        | TermType::Distinct
        | TermType::CoerceTo
        | TermType::Pluck
        | TermType::WithFields
        | TermType::Without
        | TermType::Merge
        | TermType::Difference
        | TermType::SetDifference => of(0),
        TermType::Union
        | TermType::SetUnion
        | TermType::SetIntersection
        | TermType::SetInsert
        | TermType::Append
        | TermType::Prepend
        | TermType::Add
        | TermType::MakeArray
        | TermType::Default
        | TermType::Branch => (0..arguments.len()).flat_map(of).collect(),
        TermType::EqJoin => vec![Origin::Member("left".into(), of(0)), Origin::Member("right".into(), of(2))],
        TermType::InnerJoin | TermType::OuterJoin => {
            vec![Origin::Member("left".into(), of(0)), Origin::Member("right".into(), of(1))]
        }
        TermType::Zip => {
            let joined = of(0);
            ["left", "right"].into_iter().flat_map(|side| member(&joined, &side.into())).collect()
        }
        TermType::Bracket | TermType::GetField => {
            match arguments.get(1).and_then(|name| ast.constant(*name)?.as_text()) {
                Some(name) => member(&of(0), name),
                // A position selects an element.
                None => of(0),
            }
        }
        TermType::Map | TermType::ConcatMap => {
            arguments.last().map(|function| origins(ast, *function, &of(0))).unwrap_or_default()
        }
        TermType::Funcall => {
            arguments.first().map(|function| origins(ast, *function, &of(1))).unwrap_or_default()
        }
        TermType::Func => arguments.last().map(|body| origins(ast, *body, argument)).unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// The origins of a field of some values.
fn member(parents: &[Origin], name: &Text) -> Vec<Origin> {
    let of_parent = |parent: &Origin| match parent {
        Origin::Rows(table) => vec![Origin::Field(table.clone(), name.clone())],
        Origin::Member(known, origins) if known == name => origins.clone(),
        Origin::Member(..) | Origin::Field(..) => Vec::new(),
    };
    parents.iter().flat_map(of_parent).collect()
}
