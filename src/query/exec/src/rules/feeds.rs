//! A view as changefeeds use it: which changes reach them, and which of them can share their work.

use std::sync::Arc;

use photondb_catalog::RuleField;
use photondb_datum::{Datum, Text};
use photondb_plan::FunctionTemplate;
use photondb_plan::feed_access::{FeedView, ShownVersions};
use photondb_plan::feed_filter::{FieldRoute, RouteField};
use photondb_reql::{TermId, TermType, encode_value};
use photondb_table::{Change, NarrowOp, Narrowed, ReadOp, ShardStream, Shards, TableError};

use super::compiled::Clause;
use super::{Reference, RowView, ViewClause};

/// Only for a view without `where`: see [`RowView::for_feed`].
impl FeedView for RowView {
    fn may_show(&self, document: &Datum) -> bool {
        self.clauses().iter().any(|clause| clause.matches(document.view()))
    }

    fn may_show_change(&self, change: &Change) -> ShownVersions {
        let mut certain = ShownVersions::default();
        let mut possible = ShownVersions::default();
        for clause in self.clauses() {
            let shown = match clause.field().zip(clause.reference.as_deref().and_then(Reference::followed)) {
                Some((field, keys)) => keys.on_referring_change(field, change),
                None => ShownVersions::of(change, |row| clause.matches(row.view())),
            };
            possible = possible.or(shown);
            if !clause.has_condition() {
                certain = certain.or(shown);
            }
        }

        // The reader decides about this change later, when a key of another clause must not have entered.
        if possible != certain && self.clauses().len() > 1 {
            self.references().filter_map(Reference::followed).for_each(|keys| keys.fix());
        }
        possible
    }

    fn hides_fields(&self) -> bool {
        self.hides_fields
    }

    fn readable(&self, document: Datum) -> Datum {
        Self::readable(self, document)
    }

    fn routes(&self) -> Option<Vec<FieldRoute>> {
        if self.has_references() {
            return None;
        }
        let route = |bound: &ViewClause| {
            let field = Arc::clone(&bound.clause) as Arc<dyn RouteField>;
            bound.field().map(|_| FieldRoute { field, values: bound.values().to_vec(), ranges: Vec::new() })
        };
        self.clauses().iter().map(route).collect()
    }

    fn read(self: Arc<Self>, shards: &dyn Shards, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        // The snapshot can be older than the followed keys.
        match self.references().find_map(Reference::followed) {
            Some(keys) => Self::read(&self.looking_up(&keys.shards, op.snapshot.as_ref()), shards, op),
            None => Self::read(&self, shards, op),
        }
    }

    fn narrow(&self, shards: &dyn Shards, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        Self::narrow(self, shards, op)
    }
}

impl RouteField for Clause {
    fn name(&self) -> &str {
        self.stored.field().map(RuleField::text).map_or("", Text::as_str)
    }

    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum)) {
        if let Some(field) = self.stored.field() {
            field.values(document.view()).for_each(|value| visit(&value.to_datum()));
        }
    }
}

impl RowView {
    /// Appends all that decides which rows are visible. Views of a table with the same bytes show the same rows.
    pub(crate) fn write_identity(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.rules().version().to_le_bytes());
        // Each feed verifies its own keys, so it shares nothing.
        for keys in self.references().filter_map(Reference::followed) {
            out.extend_from_slice(&Arc::as_ptr(keys).addr().to_le_bytes());
        }

        // A missing field differs from null.
        let claim = |name: &Text| Datum::array(self.auth().get(name));
        let describe = |bound: &ViewClause| {
            let claims = bound.clause.claims.as_ref();
            let claims =
                claims.map_or_else(|| self.auth().clone(), |names| Datum::array(names.iter().map(claim)));
            Datum::array([
                Datum::String(bound.name().clone()),
                Datum::array(bound.values().iter().cloned()),
                claims,
            ])
        };
        encode_value(&Datum::array(self.clauses().iter().map(describe)), out);
        if self.hides_fields {
            encode_value(&Datum::array(self.fields.iter().map(super::fields::ViewField::identity)), out);
        }
        out.push(0);
    }
}

/// The fields of `auth` that a function of `auth` and a row reads. `None` if it uses the object in another way.
pub(super) fn claims_of(function: &FunctionTemplate) -> Option<Vec<Text>> {
    let (ast, auth) = (function.ast.as_ref(), *function.parameters.first()?);
    let is_auth = |id: TermId| ast.variable(id).is_none_or(|variable| variable == auth);
    let field = |variable: TermId| {
        let access = ast.parent(variable)?;
        match (ast.term_type(access), ast.args(access)) {
            (TermType::Bracket | TermType::GetField, [object, name]) if *object == variable => {
                ast.constant(*name)?.as_text().cloned()
            }
            _ => None,
        }
    };
    let variables = ast.terms().filter(|(_, term)| matches!(term, TermType::Var | TermType::ImplicitVar));
    variables.map(|(id, _)| id).filter(|id| is_auth(*id)).map(field).collect()
}

#[cfg(test)]
mod tests {
    use super::super::function::{Uses, parse};
    use super::*;

    #[test]
    fn the_claims_of_a_function_are_known_if_it_names_them() {
        for (body, expected) in [
            ("row('draft').not()", Some(vec![])),
            ("row('level').le(auth('level')).and(auth.getField('a')('b'))", Some(vec!["level", "a"])),
            ("row('tags').contains(tag => tag.eq(auth('tag')))", Some(vec!["tag"])),
            ("auth(row('claim'))", None),
            ("row('who').eq(auth)", None),
            ("auth.hasFields('admin')", None),
        ] {
            let function = parse("where", &format!("(auth, row) => {body}"), &["auth", "row"], Uses::Nothing);
            let claims = claims_of(&function.expect("a function"));
            assert_eq!(claims, expected.map(|names| names.into_iter().map(Text::from).collect()), "{body}");
        }
    }
}
