//! What the rules of a changefeed have read: the results of `with`, and the tables to which rows refer.

use std::sync::Arc;

use photondb_base::{TableId, inline_budget};
use photondb_reql::ReqlError;
use smallvec::SmallVec;

use super::guard::{Guard, rules_changed};
use super::guarded::FeedTable;
use super::lookups::FollowedLookups;
use super::references::FollowedReference;
use crate::environment::{Environment, QueryServices};
use crate::error::Result;
use crate::rules::RowView;

/// The subscriptions to everything that the rules of a feed have read.
pub(super) struct Dependencies {
    services: Arc<QueryServices>,
    tables: SmallVec<[TableId; 1]>,
    references: Box<[FollowedReference]>,
    _lookups: SmallVec<[Arc<FollowedLookups>; 2]>,
}

impl Dependencies {
    /// Makes changes of what the rules of some tables read end a feed. `None` if they read nothing.
    pub(super) fn watch(env: &Environment, guard: &Arc<Guard>, tables: &[FeedTable]) -> Result<Option<Self>> {
        let mut views: Vec<_> =
            tables.iter().filter_map(|table| table.view.as_ref()).flat_map(with_referenced).collect();
        views.retain(|view| view.has_lookups() || view.has_references());
        if views.is_empty() {
            return Ok(None);
        }
        if views.iter().any(|view| view.has_references()) {
            inline_budget::before_waiting()?;
        }

        views.sort_by_key(|view| Arc::as_ptr(view));
        views.dedup_by_key(|view| Arc::as_ptr(view));
        views.retain(|view| view.has_lookups());
        let lookups =
            views.iter().map(|view| FollowedLookups::follow(env, view, guard)).collect::<Result<_>>()?;

        let query = env.query()?;
        let state = query.catalog();
        let mut references = Vec::new();
        for table in tables {
            if let Some((config, view)) = state.table_by_id(table.id).zip(table.view.as_ref()) {
                references.extend(FollowedReference::start_all(query, guard, config, view)?);
            }
        }
        Ok(Some(Self {
            services: Arc::clone(&query.services),
            tables: guard.tables_read_by_rules(),
            references: references.into(),
            _lookups: lookups,
        }))
    }

    /// Whether [`Dependencies::settle`] is needed even if the feed has no rows.
    pub(super) fn is_unsettled(&self) -> bool {
        self.references.iter().any(FollowedReference::has_unverified_keys)
    }

    /// Waits until the subscribers have received all changes of the commits that have reached any feed. Fails if one of
    /// them has revealed rows through a reference.
    pub(super) fn settle(&self) -> std::result::Result<(), ReqlError> {
        self.services.tables.wait_for_delivery(&self.tables).map_err(|_| rules_changed())?;
        self.references
            .iter()
            .try_for_each(|reference| reference.verify(self.services.tables.unchecked()))
            .map_err(|_| rules_changed())
    }
}

/// A view, and those of the tables to which it refers, also through others.
fn with_referenced(view: &Arc<RowView>) -> Vec<&Arc<RowView>> {
    let referenced = view.references().filter_map(|reference| reference.view.as_ref());
    referenced.flat_map(with_referenced).chain([view]).collect()
}
