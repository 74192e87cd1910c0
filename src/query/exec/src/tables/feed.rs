//! Subscribing to changes through a table handle.

use std::sync::Arc;

use photondb_plan::feed::{
    FeedDelivery, FeedIdentity, FeedOptions, FeedPlan, FeedScope, FeedStream, FeedTransform,
};

use super::{Read, TableHandle};
use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::GuardedFeed;

/// The plan of a changefeed on a table that its principal may read. Only a table handle creates one.
pub(crate) struct TableFeed(FeedPlan);

impl TableHandle<'_, Read> {
    /// Plans a changefeed on the documents in `scope`. See [`FeedPlan`] for the arguments.
    pub(crate) fn subscribe(
        &self,
        scope: FeedScope,
        transform: Option<Arc<dyn FeedTransform>>,
        filter_after_limit: Option<Arc<dyn FeedTransform>>,
        options: FeedOptions,
    ) -> TableFeed {
        TableFeed(FeedPlan {
            database: self.table.database.id,
            table: self.table.id,
            primary_key: self.table.primary_key.clone(),
            scope,
            transform,
            filter_after_limit,
            delivery: None,
            options,
            identifiers: self.table.identifiers,
            reader: self.query.principal.user().clone(),
            identity: None,
        })
    }
}

impl TableFeed {
    /// Opens feeds as one stream, which ends when the principal loses the permission to read one of their tables.
    pub(crate) fn open_all(env: &Environment, feeds: Vec<Self>) -> Result<Box<dyn FeedStream>> {
        let plans: Vec<FeedPlan> = feeds.into_iter().map(|feed| feed.0).collect();
        let tables = plans.iter().map(|plan| (plan.database, plan.table)).collect();
        let stream = env.query()?.services.tables.feeds.open(plans)?;
        GuardedFeed::wrap(env, tables, stream)
    }

    /// The documents that the feed includes.
    pub(crate) fn scope(&self) -> &FeedScope {
        &self.0.scope
    }

    /// Lets the feed share its rows with all others of the same identity.
    pub(crate) fn share(&mut self, identity: FeedIdentity) {
        self.0.identity = Some(identity);
    }

    /// Whether other queries may receive the rows of this feed.
    pub(crate) fn is_shared(&self) -> bool {
        self.0.identity.is_some()
    }

    /// Sets what converts each row before it is delivered.
    pub(crate) fn set_delivery(&mut self, delivery: Arc<dyn FeedDelivery>) {
        self.0.delivery = Some(delivery);
    }
}
