//! Describing indexes. What queries may assume about one follows from its stored function.

use photondb_base::IndexKind as StoredKind;
use photondb_catalog as catalog;
use photondb_datum::Text;
use photondb_reql::index_function::IndexFunction;
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, TermId, TermType, encode_canonical};
use photondb_sql_plan::{Index, IndexKind, TableColumn};
use photondb_table::USER_COLUMN;

use crate::describe::{key_columns, positions};
use crate::hidden_columns::{is_hidden_index, visible_declarations};
use crate::notes::{IndexMethod, IndexNote, Notes};

/// The metrics of vector indexes, with their operators and operator classes.
pub(crate) const METRICS: [(&str, &str, &str); 3] =
    [("cosine", "<=>", "vector_cosine_ops"), ("l2", "<->", "vector_l2_ops"), ("dot", "<#>", "vector_ip_ops")];

pub(crate) fn describe_indexes(table: &catalog::Table, notes: &Notes, columns: &[TableColumn]) -> Vec<Index> {
    let (primary_key, declarations) = visible_declarations(table);
    let key = key_columns(&declarations, &primary_key);
    let others = table.confirmed_indexes().filter(|index| !is_hidden_index(table, &index.name));
    let primary =
        positions(columns, key).filter(|_| !key.is_empty() && notes.view.is_none()).map(|columns| Index {
            name: primary_key_name(&table.name, notes),
            columns,
            is_primary: true,
            has_user_prefix: table.declarations().is_per_user(),
            is_unique: true,
            is_constraint: true,
            ..Index::default()
        });
    primary.into_iter().chain(others.map(|index| secondary(table, notes, columns, index))).collect()
}

pub(crate) fn primary_key_name(table: &str, notes: &Notes) -> String {
    notes.primary_key.clone().unwrap_or_else(|| format!("{table}_pkey"))
}

/// The name in SQL of an index. ReQL's names are only unique within their table.
pub(crate) fn index_name(table: &str, notes: &Notes, stored: &str, is_unique: bool) -> String {
    if notes.indexes.contains_key(stored)
        || notes.unique_keys.contains_key(stored)
        || notes.foreign_keys.contains_key(stored)
    {
        return stored.to_owned();
    }
    format!("{table}_{stored}_{}", if is_unique { "key" } else { "idx" })
}

impl IndexNote {
    /// Whether an index still has the function that this was compiled to.
    pub(crate) fn describes(&self, function: &[u8]) -> bool {
        let canonical = |ast: &Ast| encode_canonical(ast, ast.root());
        let both = IndexFunction::decode(function).ok().zip(TextQuery::parse(&self.reql).ok());
        both.is_some_and(|(stored, noted)| canonical(&stored.function) == canonical(&noted.ast))
    }
}

fn secondary(
    table: &catalog::Table,
    notes: &Notes,
    columns: &[TableColumn],
    stored: &catalog::Index,
) -> Index {
    let name = stored.name.as_str();
    let note = notes.indexes.get(name).filter(|note| note.describes(&stored.function));
    let is_key = table.declarations().unique_keys.iter().any(|key| key.name == stored.name);
    let mut index = Index {
        name: index_name(&table.name, notes, name, stored.kind.is_unique()),
        stored_name: Some(name.to_owned()),
        kind: IndexKind::Opaque,
        is_unique: stored.kind.is_unique(),
        is_constraint: is_key && notes.unique_keys.get(name) != Some(&false),
        is_hidden: !is_key && notes.foreign_keys.contains_key(name),
        ..Index::default()
    };
    let mut structure = structure(stored, note);
    if let Some((IndexKind::Ordered, fields)) =
        structure.as_mut().filter(|_| table.declarations().is_per_user())
    {
        let is_named = fields.len() > 1 && fields[0] == *USER_COLUMN;
        fields.drain(..usize::from(is_named));
        // The columns of a note leave it out.
        index.has_user_prefix = is_named || note.is_some();
    }
    if let Some((kind, fields)) = structure
        && let Some(positions) = positions(columns, &fields)
    {
        index.kind = if stored.ready { kind } else { IndexKind::Opaque };
        index.columns = positions;
    }
    let Some(note) = note else { return index };
    index.is_constraint = note.is_constraint;
    index.computed_fields = note.computed_fields();
    index.are_nulls_equal = note.are_nulls_equal;
    // Earlier versions have not noted which of the missing methods it was.
    index.access_method =
        note.access_method.clone().or_else(|| (note.method == IndexMethod::Empty).then(|| "gin".to_owned()));
    index.predicate.clone_from(&note.predicate);
    if note.predicate.is_some() {
        index.kind = IndexKind::Opaque;
    }
    let wrapped = index.columns.iter().zip(&note.columns).filter(|(_, (_, is_wrapped))| *is_wrapped);
    index.wrapped_columns = wrapped.map(|(position, _)| *position).collect();
    if index.columns.is_empty() || note.parts.iter().any(|(_, suffix)| !suffix.is_empty()) {
        index.expressions =
            note.parts.iter().map(|(expression, suffix)| format!("{expression}{suffix}")).collect();
    }
    index
}

/// How an index finds rows, and by which fields.
fn structure(index: &catalog::Index, note: Option<&IndexNote>) -> Option<(IndexKind, Vec<Text>)> {
    let stored = IndexFunction::decode(&index.function).ok()?;
    let ast = &stored.function;
    match &index.kind {
        StoredKind::Ordered { multi: false, .. } => {
            let noted = note.filter(|note| !note.columns.is_empty());
            let noted = noted.map(|note| note.columns.iter().map(|(name, _)| name.as_str().into()).collect());
            Some((IndexKind::Ordered, stored.fields().or(noted)?))
        }
        StoredKind::Named(kind) if &**kind == "text" => {
            let text = member(ast, "text")?;
            let parts = if ast.term_type(text) == TermType::MakeArray { ast.args(text) } else { &[text] };
            let fields: Option<_> = parts.iter().map(|part| field(ast, *part)).collect();
            Some((IndexKind::Text, fields.unwrap_or_default()))
        }
        StoredKind::Named(kind) if &**kind == "vector" => {
            let metric =
                member(ast, "metric").map_or(Some("cosine"), |metric| ast.constant(metric)?.as_str())?;
            let (_, operator, _) = METRICS.into_iter().find(|(name, ..)| *name == metric)?;
            Some((IndexKind::Vector(operator), vec![field(ast, member(ast, "vector")?)?]))
        }
        _ => None,
    }
}

/// A member of the object that a function returns.
fn member(ast: &Ast, name: &str) -> Option<TermId> {
    let body = *ast.args(ast.root()).get(1)?;
    let is_named = |pair: &&[TermId]| ast.constant(pair[0]).is_some_and(|key| key.as_str() == Some(name));
    ast.optarg(body, name).or_else(|| Some(ast.args(body).chunks_exact(2).find(is_named)?[1]))
}

/// The field of the document that a term reads.
fn field(ast: &Ast, term: TermId) -> Option<Text> {
    let (TermType::GetField | TermType::Bracket, [row, name]) = (ast.term_type(term), ast.args(term)) else {
        return None;
    };
    let is_document = matches!(ast.term_type(*row), TermType::Var | TermType::ImplicitVar);
    ast.constant(*name)?.as_text().filter(|_| is_document).cloned()
}
