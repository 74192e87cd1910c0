//! What one principal may see of a table.

use std::fmt;
use std::sync::{Arc, OnceLock};

use photondb_base::IndexId;
use photondb_catalog::{ClauseTest, RuleField};
use photondb_datum::{Datum, DatumRef, Text};
use photondb_reql::TermType;
use photondb_table::DocumentSet;
use smallvec::SmallVec;

use super::compiled::Clause;
use super::fields::ViewField;
use super::function::decide_row;
use super::report::Report;
use super::view_size::ViewSize;
use super::{LookedUpTable, Reference, RowRules};
use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::{FollowedLookups, LookupKey, is_feed};
use crate::function::Function;
use crate::value::{DatabaseRef, TableRef};

type Values = SmallVec<[Datum; 1]>;

/// The rules of a table for one `auth`. Only its references hold anything of the query that has made it.
#[derive(Clone)]
pub(crate) struct RowView {
    rules: Arc<RowRules>,
    /// With the results of `with`.
    auth: Datum,
    /// Without them.
    own_auth: Datum,
    pub(super) clauses: SmallVec<[ViewClause; 1]>,
    /// The fields that the principal may not read or write in all rows.
    pub(super) fields: Vec<ViewField>,
    /// Whether one of them may be hidden.
    pub(crate) hides_fields: bool,
    database: DatabaseRef,
    table: Text,
    /// The time of the query, if a function uses it.
    pub(super) now_seconds: f64,
    /// Only if the query has a profile.
    pub(super) report: Option<Arc<Report>>,
    pub(super) shared: Arc<SharedFacts>,
}

/// What the reads of a view and of its copies find out once. A view with references has none of it.
#[derive(Default)]
pub(super) struct SharedFacts {
    /// The sets of its clauses. `None` if only the whole table has all visible rows.
    pub(super) sets: OnceLock<Option<Arc<[DocumentSet]>>>,
    pub(super) size: ViewSize,
}

/// A clause that can hold for the principal.
#[derive(Clone)]
pub(crate) struct ViewClause {
    pub(super) clause: Arc<Clause>,
    values: Values,
    /// Takes the place of the values.
    pub(crate) reference: Option<Box<Reference>>,
}

impl fmt::Debug for RowView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RowView({})", self.table_name())
    }
}

impl RowView {
    pub(super) fn new(
        env: &Environment,
        rules: Arc<RowRules>,
        own_auth: Datum,
        database: DatabaseRef,
        table: Text,
    ) -> Result<Self> {
        let auth = match followed_lookups(env, &rules, &own_auth, &database)? {
            Some(auth) => auth,
            None => with_lookups(env, &rules, &own_auth, &database, &table)?,
        };
        Ok(Self::of_results(rules, own_auth, auth, database, table))
    }

    /// `auth` has the results of `with`.
    pub(super) fn of_results(
        rules: Arc<RowRules>,
        own_auth: Datum,
        auth: Datum,
        database: DatabaseRef,
        table: Text,
    ) -> Self {
        let clauses = rules.clauses.iter().filter_map(|clause| ViewClause::new(clause, &auth)).collect();
        let fields: Vec<_> = rules.fields.iter().filter_map(|rule| ViewField::new(rule, &auth)).collect();
        Self {
            hides_fields: fields.iter().any(ViewField::may_hide),
            fields,
            rules,
            auth,
            own_auth,
            clauses,
            database,
            table,
            now_seconds: 0.0,
            report: None,
            shared: Arc::default(),
        }
    }

    /// Estimated memory of its values, in bytes.
    pub(super) fn value_bytes(&self) -> usize {
        let values = self.clauses.iter().flat_map(|clause| &clause.values);
        let compared: usize =
            values.map(|value| size_of::<(Datum, DocumentSet)>() + value.packed_bytes()).sum();
        self.auth.packed_bytes() + self.own_auth.packed_bytes() + compared
    }

    /// Whether the principal may see a row. Null is never visible.
    pub(crate) fn is_visible(&self, row: &Datum) -> bool {
        self.shows(row.view())
    }

    /// The same for a borrowed row.
    #[inline]
    pub(crate) fn shows(&self, row: DatumRef<'_>) -> bool {
        if row.is_null() {
            return false;
        }
        if let Some(report) = &self.report {
            report.note_read(self, row);
        }
        self.clauses.iter().any(|clause| clause.matches(row) && self.fulfils(clause, row))
    }

    /// Whether `where` holds for a row, if the clause has it.
    #[inline]
    fn fulfils(&self, clause: &ViewClause, row: DatumRef<'_>) -> bool {
        let condition = clause.clause.condition.as_ref();
        condition.is_none_or(|condition| decide_row(condition, &self.rules.env, &self.auth, row).is_ok())
    }

    /// Whether every row is visible.
    pub(crate) fn sees_all(&self) -> bool {
        self.clauses.iter().any(|clause| clause.field().is_none() && !clause.has_condition())
    }

    /// The argument of the rules' functions, with the results of `with`.
    pub(crate) fn auth(&self) -> &Datum {
        &self.auth
    }

    pub(crate) fn rules(&self) -> &RowRules {
        &self.rules
    }

    /// The clauses that can hold. Without any, no row is visible.
    pub(crate) fn clauses(&self) -> &[ViewClause] {
        &self.clauses
    }

    /// The clause of `owner`. `None` if the rules have none, or the principal has no `uid`.
    pub(crate) fn owner_clause(&self) -> Option<&ViewClause> {
        let first = self.rules.owner().and(self.rules.clauses.first())?;
        self.clauses.first().filter(|bound| Arc::ptr_eq(&bound.clause, first))
    }

    /// `db.table`, as in error messages.
    pub(crate) fn table_name(&self) -> String {
        format!("{}.{}", self.database.name, self.table)
    }

    /// Whether the view depends on documents that the functions in `with` have read.
    pub(crate) fn has_lookups(&self) -> bool {
        reads_tables(&self.rules)
    }

    /// What determines the results of `with`.
    pub(crate) fn lookup_key(&self) -> LookupKey {
        lookup_key(&self.rules, &self.own_auth, &self.database)
    }

    /// Whether a function in `with` reads a table, in these rules or in those of a referenced table.
    pub(super) fn looks_up(&self, table: &TableRef) -> bool {
        let is_table = |read: &LookedUpTable| {
            read.name == table.name
                && *read.database.as_ref().unwrap_or(&self.database.name) == table.database.name
        };
        self.rules.looked_up_tables().any(is_table)
            || self
                .references()
                .filter_map(|reference| reference.view.as_ref())
                .any(|view| view.looks_up(table))
    }

    /// Evaluates the functions in `with` again, over the tables of `env`. Returns `auth` with their results.
    pub(crate) fn look_up_again(&self, env: &Environment) -> Result<Datum> {
        with_lookups(env, &self.rules, &self.own_auth, &self.database, &self.table)
    }
}

fn reads_tables(rules: &RowRules) -> bool {
    rules.looked_up_tables().next().is_some()
}

fn lookup_key(rules: &RowRules, auth: &Datum, database: &DatabaseRef) -> LookupKey {
    LookupKey { database: database.id, functions: rules.stored().with.clone(), auth: auth.clone() }
}

/// `auth` with the results of `with`, if the query only opens a changefeed, and another one of the user follows them.
fn followed_lookups(
    env: &Environment,
    rules: &RowRules,
    auth: &Datum,
    database: &DatabaseRef,
) -> Result<Option<Datum>> {
    // Other queries may read an earlier state, or their own writes.
    let only_follows = || env.ast.has(TermType::Changes) && is_feed(&env.ast, env.ast.root());
    if !reads_tables(rules) || env.transaction().is_some() || !only_follows() {
        return Ok(None);
    }
    let followed = FollowedLookups::find(env, &lookup_key(rules, auth, database))?;
    Ok(followed.map(|followed| followed.auth.clone()))
}

/// Adds the results of `with` to `auth`. A claim with the name of a function never takes its place.
fn with_lookups(
    env: &Environment,
    rules: &RowRules,
    auth: &Datum,
    database: &DatabaseRef,
    table: &str,
) -> Result<Datum> {
    let Some(mut all) = auth.as_object().filter(|_| !rules.lookups.is_empty()).cloned() else {
        return Ok(auth.clone());
    };
    for lookup in &rules.lookups {
        all = match lookup.evaluate(env, auth, database, table)? {
            Some(result) => all.with(lookup.name.clone(), result),
            None => all.without(&lookup.name),
        };
    }
    Ok(Datum::Object(all))
}

/// A field of `auth`. Claims can have dots in their names, so these only separate names if there is no such field.
pub(super) fn claim(auth: &Datum, name: &str) -> Option<Datum> {
    auth.get(name).or_else(|| name.split('.').try_fold(auth.clone(), |parent, name| parent.get(name)))
}

/// The elements of an array, or any other value, sorted and without repetitions and those that match nothing.
fn comparable(value: Option<Datum>) -> Values {
    let mut values: Values = match value {
        Some(Datum::Array(items)) => items.iter().collect(),
        other => other.into_iter().collect(),
    };
    values.retain(|value| RuleField::is_comparable(value));
    if values.len() > 1 {
        values.sort();
        values.dedup();
    }
    values
}

impl ViewClause {
    /// `None` if the clause holds for no row.
    pub(super) fn new(clause: &Arc<Clause>, auth: &Datum) -> Option<Self> {
        let stored =
            |value, is_claim| crate::typed::stored_for_rule(value, clause.long_type.as_ref(), is_claim);
        let values = match &clause.stored.test {
            ClauseTest::None | ClauseTest::Reference(..) => Values::new(),
            ClauseTest::FieldAndAuth(_, name) => {
                comparable(claim(auth, name).map(|claim| stored(claim, true)))
            }
            ClauseTest::FieldAndValue(_, value) => comparable(Some(stored(value.clone(), false))),
            ClauseTest::AuthAndValue(name, value) => {
                let wanted = comparable(Some(value.clone()));
                comparable(claim(auth, name)).iter().find(|value| wanted.binary_search(value).is_ok())?;
                Values::new()
            }
        };
        let needs_values =
            matches!(clause.stored.test, ClauseTest::FieldAndAuth(..) | ClauseTest::FieldAndValue(..));
        (!needs_values || !values.is_empty()).then(|| Self {
            clause: Arc::clone(clause),
            values,
            reference: None,
        })
    }

    /// Its place in the rules: `owner`, `read` or `read[0]`.
    pub(crate) fn name(&self) -> &Text {
        &self.clause.stored.name
    }

    /// The field that it compares. Without one, any row can be visible.
    pub(crate) fn field(&self) -> Option<&RuleField> {
        self.clause.stored.field()
    }

    /// The values that it accepts in its field, sorted and without repetitions. They can be keys of indexes.
    pub(crate) fn values(&self) -> &[Datum] {
        &self.values
    }

    /// The hidden index on its field, if there is one and it is complete.
    pub(crate) fn index(&self) -> Option<IndexId> {
        self.clause.index
    }

    /// Its `where`.
    pub(super) fn condition(&self) -> Option<&Function> {
        self.clause.condition.as_ref()
    }

    /// Whether it has a `where`.
    pub(crate) fn has_condition(&self) -> bool {
        self.clause.condition.is_some()
    }

    /// Whether the field of a row has one of the values, or refers to a visible row. Ignores `where`.
    #[inline]
    pub(crate) fn matches(&self, row: DatumRef<'_>) -> bool {
        if let Some(reference) = &self.reference {
            // An array is one key. Its elements could be the keys of other users' rows.
            return self.field().and_then(|field| field.value(row)).is_some_and(|key| reference.shows(key));
        }

        let is_accepted = |found: DatumRef<'_>| match self.values.as_slice() {
            [only] => only.view() == found,
            values => values.binary_search_by(|value| value.view().cmp(&found)).is_ok(),
        };
        self.field().is_none_or(|field| field.values(row).any(is_accepted))
    }
}
