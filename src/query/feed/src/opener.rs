//! Opening feeds from their plans.

use std::sync::Arc;

use photondb_base::{Clock, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedOpener, FeedPlan, FeedScope, FeedStream, Squash};
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_plan::live::LivePlan;
use photondb_plan::shapes::Shapes;
use photondb_reql::ReqlError;
use photondb_table::{DatumRange, ReadSnapshot, Shards, Source};

use crate::context::FeedContext;
use crate::documents::DocumentsFeed;
use crate::expression::{Audience, Expression};
use crate::gauge::Gauge;
use crate::hub::{FeedRequest, Hubs};
use crate::initial::Initial;
use crate::interest::Interest;
use crate::limits::{TOTAL_BYTES_DEFAULT, UNION_MEMBERS_MAX};
use crate::live::LiveResults;
use crate::logged::{LogWatcher, LoggedFeed};
use crate::member::Member;
use crate::order_limit::Rankings;
use crate::row::{RowFormat, RowFormats};
use crate::rows::{RowTables, RowsFeed};
use crate::selection::Selection;
use crate::shapes::FollowedShapes;
use crate::stream::Feed;
use crate::top::Order;

/// Opens feeds on tables.
pub struct Feeds {
    context: Arc<FeedContext>,
    hubs: Hubs,
    rankings: Rankings,
    results: LiveResults,
    formats: RowFormats,
    row_tables: Option<Arc<dyn RowTables>>,
}

impl Feeds {
    /// Creates feeds of the tables in `shards`. `clock` determines when changes held back by
    /// `squash` are released.
    pub fn new(shards: Arc<dyn Shards>, clock: Arc<dyn Clock>) -> Self {
        let context =
            Arc::new(FeedContext { shards, clock, gauge: Arc::new(Gauge::new(TOTAL_BYTES_DEFAULT)) });
        let hubs = Hubs::new(Arc::clone(&context));
        let (rankings, formats) = (Rankings::default(), RowFormats::default());
        Self { context, hubs, rankings, results: LiveResults::default(), formats, row_tables: None }
    }

    /// Adds support for tables without a log, such as the system tables.
    #[must_use]
    pub fn with_row_tables(self, row_tables: Arc<dyn RowTables>) -> Self {
        Self { row_tables: Some(row_tables), ..self }
    }

    /// Limits the memory of all pending changes, in bytes. Above it, slow readers lose changes.
    #[must_use]
    pub fn with_bytes_max(self, bytes_max: usize) -> Self {
        self.context.gauge.set_bytes_max(bytes_max);
        self
    }

    /// Total memory of all pending changes, in bytes.
    pub fn queued_bytes(&self) -> usize {
        self.hubs.queued_bytes()
    }

    fn member(&self, plan: FeedPlan, format: &Arc<RowFormat>) -> Result<Box<dyn Member>, ReqlError> {
        if let Some(table) = self.row_tables.as_ref().and_then(|tables| tables.table(plan.table)) {
            let feed = RowsFeed::new(table, plan, Arc::clone(format), Arc::clone(&self.context.clock))?;
            return Ok(Box::new(feed));
        }
        let FeedPlan {
            table,
            primary_key,
            scope,
            view,
            transform,
            filter_after_limit: filter,
            delivery,
            options,
            identity,
            ..
        } = plan;
        let squash = options.squash;
        let interest = Interest::of(&scope)?;
        let request = {
            let expression = Expression {
                audience: Audience::of(view),
                limits: options.limits,
                transform,
                delivery,
                joins_hits: squash != Squash::Off,
                flushes: options.flushes,
                ..Expression::plain(&self.context, table, interest, format)
            };
            FeedRequest { expression, identity, squash, rows_max: options.queue_rows_max }
        };
        let start = match scope {
            FeedScope::OrderLimit { index, range, direction, limit } => {
                let order = Order { index, primary_key, range, direction, limit, squash, filter };
                return Ok(Box::new(self.rankings.open(&self.hubs, table, request, order)?));
            }
            FeedScope::Point { key } => Start::Key(key),
            FeedScope::Primary { range } => Start::Source(Source::Primary(range)),
            FeedScope::PrimaryKeys { keys } => Start::Source(Source::PrimaryKeys(keys)),
            FeedScope::Index { index, ranges } => Start::Source(Source::Index { index, ranges }),
        };
        let reader = self.hubs.join(table, request)?;
        let initial = match (options.include_initial, start) {
            (false, _) => reader.skip_earlier().map(|()| None)?,
            (true, Start::Key(key)) => Some(Initial::of_key(&reader, &key)?),
            (true, Start::Source(source)) => Some(Initial::of_source(&reader, source)?),
        };
        Ok(Box::new(DocumentsFeed::new(reader, initial)))
    }
}

/// The source of a feed's initial values.
enum Start {
    Key(Datum),
    Source(Source),
}

impl FeedOpener for Feeds {
    fn open(&self, plans: Vec<FeedPlan>) -> Result<Box<dyn FeedStream>, ReqlError> {
        if let [plan] = plans.as_slice()
            && let Some(since) = plan.options.since
        {
            let watcher = Arc::<LogWatcher>::default();
            let watch =
                self.watch(plan.table, &FeedScope::Primary { range: DatumRange::all() }, watcher.clone())?;
            let selection =
                Selection::new(&self.context, plan, self.formats.get(plan.options.include_types, false))?;
            return Ok(Box::new(LoggedFeed::open(
                selection,
                since,
                plan.options.include_states,
                (watcher, watch),
            )?));
        }
        let kinds = plans.iter().map(|plan| Some(plan.scope.kind()));
        let Some(kind) = kinds.reduce(FeedKind::joined).flatten() else {
            return Err(ReqlError::internal("a changefeed without a table"));
        };
        if plans.len() > UNION_MEMBERS_MAX {
            return Err(ReqlError::resource_limit(format!(
                "A union of changefeeds may have at most {UNION_MEMBERS_MAX} of them."
            )));
        }
        let options = plans.first().map(|plan| plan.options.clone()).unwrap_or_default();
        let delivery = plans.first().and_then(|plan| plan.delivery.clone());
        let format = self.formats.get(options.include_types, options.include_offsets);
        let members =
            plans.into_iter().map(|plan| self.member(plan, format)).collect::<Result<_, ReqlError>>()?;
        let (initial, states) = (options.include_initial, options.include_states);
        Ok(Box::new(Feed::new(members, kind, Arc::clone(format), delivery, initial, states)))
    }

    fn open_with_snapshot(&self, plan: FeedPlan) -> Result<(Box<dyn FeedStream>, ReadSnapshot), ReqlError> {
        let (kind, delivery) = (plan.scope.kind(), plan.delivery.clone());
        let format = self.formats.get(plan.options.include_types, false);
        let member = self.member(plan, format)?;
        let snapshot = member.start()?;
        let members = std::iter::once(member).collect();
        Ok((Box::new(Feed::new(members, kind, Arc::clone(format), delivery, false, false)), snapshot))
    }

    fn open_live(&self, plan: LivePlan) -> Result<Box<dyn FeedStream>, ReqlError> {
        let (kind, delivery) = (plan.kind, plan.delivery.clone());
        let (initial, states) = (plan.options.include_initial, plan.options.include_states);
        let format = self.formats.get(plan.options.include_types, false);
        let member: Box<dyn Member> = Box::new(self.results.open(&self.hubs, &self.context, format, plan)?);
        let members = std::iter::once(member).collect();
        Ok(Box::new(Feed::new(members, kind, Arc::clone(format), delivery, initial, states)))
    }

    fn open_shapes(&self, plans: Vec<FeedPlan>) -> Result<Box<dyn Shapes>, ReqlError> {
        Ok(Box::new(FollowedShapes::open(&self.hubs, &self.context, self.formats.get(false, false), plans)?))
    }

    fn watch(
        &self,
        table: TableId,
        scope: &FeedScope,
        watcher: Arc<dyn FeedWatcher>,
    ) -> Result<Watch, ReqlError> {
        let plain =
            Expression::plain(&self.context, table, Interest::of(scope)?, self.formats.get(false, false));
        let expression = Expression { audience: Audience::Watcher(watcher), ..plain };
        let request = FeedRequest { expression, identity: None, squash: Squash::Off, rows_max: 1 };
        Ok(Box::new(self.hubs.join(table, request)?))
    }
}
