//! Subscribing to changes through a table handle.

use std::slice;
use std::sync::Arc;

use photondb_base::IndexId;
use photondb_catalog::RuleField;
use photondb_datum::Datum;
use photondb_plan::feed::{
    FeedDelivery, FeedIdentity, FeedKind, FeedOptions, FeedPlan, FeedScope, FeedStream, FeedTransform,
};
use photondb_plan::feed_access::FeedView;
use photondb_plan::feed_filter::FeedFilter;
use photondb_plan::feed_order::RankingPlan;
use photondb_plan::live::{LiveInput, LivePlan};

use super::{Read, TableHandle};
use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::{FeedTable, GuardedFeed, selected_values};
use crate::rules::ReadTime;

/// The plan of a changefeed on a table that its principal may read. Only a table handle creates one.
pub(crate) struct DocumentsFeed {
    pub(super) plan: FeedPlan,
    pub(super) table: FeedTable,
}

/// What happens between a table and `changes()`. See [`FeedPlan`] for the fields.
#[derive(Default)]
pub(crate) struct FeedStages {
    pub(crate) filter: Option<Arc<FeedFilter>>,
    pub(crate) transform: Option<Arc<dyn FeedTransform>>,
    pub(crate) ranking: RankingPlan,
}

/// Documents that an aggregate or a join follows, and that its principal may read. Only a table handle creates one.
pub(crate) struct FollowedInput {
    input: LiveInput,
    table: FeedTable,
}

/// A changefeed that has not been opened.
pub(crate) enum TableFeed {
    Documents(Box<DocumentsFeed>),
    /// An aggregate or a join, with the tables of its inputs.
    Live(Box<LivePlan>, Vec<FeedTable>),
}

impl TableHandle<'_, Read> {
    /// Plans a changefeed on the documents in `scope`.
    pub(crate) fn subscribe(
        &self,
        env: &Environment,
        scope: FeedScope,
        stages: FeedStages,
        options: FeedOptions,
    ) -> Result<DocumentsFeed> {
        let FeedStages { filter, transform, ranking } = stages;
        let table = self.feed_table(&scope, filter.as_deref());
        let plan = FeedPlan {
            table: self.table.id,
            primary_key: self.table.primary_key.clone(),
            scope,
            view: feed_view(env, &table)?,
            filter,
            transform,
            ranking,
            delivery: None,
            options,
            identifiers: self.table.identifiers,
            reader: self.query.principal.user().clone(),
            identity: None,
        };
        Ok(DocumentsFeed { plan, table })
    }

    /// Plans that an aggregate or a join receives the changes of the documents in `scope`.
    pub(crate) fn follow(
        &self,
        env: &Environment,
        scope: FeedScope,
        filter: Option<Arc<FeedFilter>>,
    ) -> Result<FollowedInput> {
        let table = self.feed_table(&scope, filter.as_deref());
        let input = LiveInput { table: table.id, scope, view: feed_view(env, &table)?, filter };
        Ok(FollowedInput { input, table })
    }

    fn feed_table(&self, scope: &FeedScope, filter: Option<&FeedFilter>) -> FeedTable {
        let values_of = |field: &RuleField| {
            selected_values(self.query.catalog().table_by_id(self.table.id)?, field, scope, filter)
        };
        let view = self.view().map(|view| match view.has_references() {
            true => view.following(&self.query.services.tables.shards, &values_of),
            false => Arc::clone(view),
        });
        let may_lack_documents = self.table.may_lack_documents;
        FeedTable {
            database: self.table.database.id,
            id: self.table.id,
            view,
            definition: None,
            may_lack_documents,
        }
    }

    /// The values under which an index lists a document.
    pub(crate) fn index_values(&self, index: IndexId, document: &Datum) -> Result<Vec<Datum>> {
        Ok(self.shards().index_values(self.table.id, index, document)?)
    }
}

fn feed_view(env: &Environment, table: &FeedTable) -> Result<Option<Arc<dyn FeedView>>> {
    table.view.as_ref().map(|view| view.for_feed(env, ReadTime::OneQuery)).transpose()
}

/// Adds what the principal may see of some tables to an identity, so that only feeds with the same rows are equal.
fn with_views(identity: FeedIdentity, tables: &[FeedTable]) -> FeedIdentity {
    let mut views = Vec::new();
    tables.iter().filter_map(|table| table.view.as_ref()).for_each(|view| view.write_identity(&mut views));
    FeedIdentity { views: (!views.is_empty()).then(|| views.into()), ..identity }
}

impl DocumentsFeed {
    /// The documents that the feed includes.
    pub(crate) fn scope(&self) -> &FeedScope {
        &self.plan.scope
    }

    /// Lets the feed share its rows with all others of the same identity.
    pub(crate) fn share(&mut self, identity: FeedIdentity) {
        self.plan.identity = Some(with_views(identity, slice::from_ref(&self.table)));
    }
}

impl TableFeed {
    /// The feed of an aggregate or a join. `plan` gets its inputs here.
    pub(crate) fn live(mut plan: LivePlan, inputs: Vec<FollowedInput>) -> Self {
        let mut tables = Vec::with_capacity(inputs.len());
        for FollowedInput { input, table } in inputs {
            plan.inputs.push(input);
            tables.push(table);
        }
        plan.identity = plan.identity.map(|identity| with_views(identity, &tables));
        Self::Live(Box::new(plan), tables)
    }

    /// Opens feeds as one stream, which ends when the principal may see other documents of one of their tables.
    /// An aggregate or a join must be the only feed.
    pub(crate) fn open_all(env: &Environment, feeds: Vec<Self>) -> Result<Box<dyn FeedStream>> {
        let opener = &env.query()?.services.tables.feeds;
        let (mut plans, mut tables) = (Vec::with_capacity(feeds.len()), Vec::with_capacity(feeds.len()));
        for feed in feeds {
            match feed {
                Self::Documents(feed) => {
                    plans.push(feed.plan);
                    tables.push(feed.table);
                }
                Self::Live(plan, tables) => {
                    return GuardedFeed::open(env, &tables, || opener.open_live(*plan));
                }
            }
        }
        GuardedFeed::open(env, &tables, || opener.open(plans))
    }

    /// The kind of the feed.
    pub(crate) fn kind(&self) -> FeedKind {
        match self {
            Self::Documents(feed) => feed.plan.kind(),
            Self::Live(plan, _) => plan.kind,
        }
    }

    /// Whether other queries may receive the rows of this feed.
    pub(crate) fn is_shared(&self) -> bool {
        match self {
            Self::Documents(feed) => feed.plan.identity.is_some(),
            Self::Live(plan, _) => plan.identity.is_some(),
        }
    }

    /// Sets what converts each row before it is delivered.
    pub(crate) fn set_delivery(&mut self, delivery: Arc<dyn FeedDelivery>) {
        match self {
            Self::Documents(feed) => feed.plan.delivery = Some(delivery),
            Self::Live(plan, _) => plan.delivery = Some(delivery),
        }
    }
}
