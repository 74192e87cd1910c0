//! A cache of the views whose rules read tables, so that a user's requests evaluate `with` once.
//!
//! An entry holds while the metadata and those tables are unchanged. Each use compares their versions, so a write takes
//! effect with the next query on every server that has applied it, and writers do nothing for this cache.

use std::sync::{Arc, Weak};

use photondb_base::{TableId, inline_budget};
use photondb_catalog::{LookedUpTable, State};
use photondb_datum::Datum;
use photondb_table::{Shards, TreeVersion};
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use smallvec::SmallVec;

use super::{RowRules, RowView};
use crate::environment::Environment;
use crate::error::Result;
use crate::value::DatabaseRef;

/// Estimated memory of all cached views, in bytes.
const CACHE_BYTES_MAX: u64 = 16 << 20;
/// Expected number of entries. So few give the cache large shards, which have room for users with many values.
const CACHE_ENTRIES: usize = 256;
/// Estimated memory of an entry without its values, in bytes.
const ENTRY_BYTES: usize = 768;

/// The views by their table, and the `auth` of their principal. Their references are not bound.
pub(crate) struct KnownViews(Cache<(TableId, Datum), Arc<KnownView>, ByBytes>);

struct KnownView {
    view: Arc<RowView>,
    state: Weak<State>,
    /// The tables that `with` names, as they were before it read them.
    versions: Versions,
}

type Versions = SmallVec<[(TableId, TreeVersion); 1]>;

#[derive(Clone)]
struct ByBytes;

impl Weighter<(TableId, Datum), Arc<KnownView>> for ByBytes {
    fn weight(&self, _: &(TableId, Datum), known: &Arc<KnownView>) -> u64 {
        (ENTRY_BYTES + known.view.value_bytes()) as u64
    }
}

impl Default for KnownViews {
    fn default() -> Self {
        Self(Cache::with_weighter(CACHE_ENTRIES, CACHE_BYTES_MAX, ByBytes))
    }
}

impl KnownViews {
    /// The cached view of a table in `state` for the principal of a query, or else the one that `bind` makes.
    pub(super) fn get_or_bind(
        &self,
        env: &Environment,
        state: &State,
        (table, database): (TableId, &DatabaseRef),
        rules: &RowRules,
        bind: impl FnOnce() -> Result<RowView>,
    ) -> Result<Arc<RowView>> {
        if rules.looked_up_tables().next().is_none() {
            return bind().map(Arc::new);
        }

        // The functions find their tables in the newest metadata, which a long statement may not have.
        let query = env.query()?;
        let newest = query.catalog();
        if !std::ptr::eq(state, newest.as_ref()) {
            return bind().map(Arc::new);
        }

        let shards = query.services.tables.unchecked();
        let auth = query.principal.auth();
        if let Some(known) = self.0.get(&(table, auth.clone()))
            && known.holds(state, shards)
        {
            return Ok(Arc::clone(&known.view));
        }

        // Taken first, so that a write during the evaluation makes the entry useless instead of wrong.
        let versions = versions(state, database, rules, shards);
        let view = Arc::new(bind()?);

        // Beyond its budget, the evaluation may have taken a failed read for a missing value.
        if let Some(versions) = versions
            && inline_budget::before_steps(1).is_ok()
        {
            let known = KnownView { view: Arc::clone(&view), state: Arc::downgrade(&newest), versions };
            self.0.insert((table, auth), Arc::new(known));
        }
        Ok(view)
    }
}

impl KnownView {
    fn holds(&self, state: &State, shards: &dyn Shards) -> bool {
        // The evaluation reports why a table is unavailable.
        let is_unchanged =
            |(table, known): &(TableId, TreeVersion)| shards.has_version(*table, known).unwrap_or(false);
        std::ptr::eq(self.state.as_ptr(), state) && self.versions.iter().all(is_unchanged)
    }
}

/// `None` if the result of `with` can change although no version does.
fn versions(
    state: &State,
    database: &DatabaseRef,
    rules: &RowRules,
    shards: &dyn Shards,
) -> Option<Versions> {
    let of_table = |named: &LookedUpTable| {
        let table = state.table(named.database.as_ref().unwrap_or(&database.name), &named.name).ok()?;
        // A view or a rollup can become incomplete, and so unreadable, with the same rows.
        if state.may_lack_documents(table) {
            return None;
        }
        Some((table.id, shards.version(table.id).ok()??))
    };
    rules.looked_up_tables().map(of_table).collect()
}

#[cfg(test)]
mod tests {
    use photondb_catalog::Rules;

    use super::*;

    #[test]
    fn many_users_need_no_more_memory_than_the_limit() {
        let views = KnownViews::default();
        let stored = Rules::parse(&Datum::object([("read", true.into())]), "id").expect("valid");
        let rules = Arc::new(RowRules::unbound(&stored.expect("rules")).expect("compiled"));
        for user in 0..2000 {
            let auth = Datum::object([("uid", Datum::from(user)), ("claim", "x".repeat(10_000).into())]);
            let database = DatabaseRef { id: photondb_base::DatabaseId(1), name: "test".into() };
            let view =
                RowView::of_results(Arc::clone(&rules), auth.clone(), auth.clone(), database, "t".into());
            let known = KnownView { view: Arc::new(view), state: Weak::new(), versions: Versions::new() };
            views.0.insert((TableId(1), auth), Arc::new(known));
        }
        let kept = views.0.len() as u64;
        assert!((100..CACHE_BYTES_MAX / 20_000).contains(&kept), "{kept}");
    }
}
