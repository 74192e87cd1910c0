//! Opening feeds from their plans.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{Clock, TableId};
use photondb_plan::feed::{FeedKind, FeedOpener, FeedPlan, FeedScope, FeedStream, Squash};
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_plan::live::LivePlan;
use photondb_plan::shapes::{ShapePlan, Shapes};
use photondb_plan::spill::SpillSpace;
use photondb_reql::ReqlError;
use photondb_table::{DatumRange, ReadSnapshot, Shards};

use crate::context::FeedContext;
use crate::documents::DocumentsFeed;
use crate::error::before_waiting;
use crate::expression::{Audience, Expression};
use crate::hub::{FeedRequest, Hubs};
use crate::initial::Initial;
use crate::interest::Interest;
use crate::limits::UNION_MEMBERS_MAX;
use crate::live::LiveResults;
use crate::logged::{LogWatcher, LoggedFeed};
use crate::member::Member;
use crate::order_limit::{Rankings, Start};
use crate::row::{RowFormat, RowFormats};
use crate::rows::{RowTables, RowsFeed};
use crate::selection::Selection;
use crate::shapes::FollowedShapes;
use crate::spill::{DiskLimit, Spill};
use crate::stream::{Feed, Sources};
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

/// What all feeds keep for their readers, and what they could not keep.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct FeedUsage {
    /// Memory of the pending changes, in bytes.
    pub memory_bytes: usize,
    /// Size of their temporary files, in bytes.
    pub disk_bytes: u64,
    /// Number of changes that were replaced by a notice. Each reader counts.
    pub dropped_changes: u64,
}

impl Feeds {
    /// Creates feeds of the tables in `shards`. `clock` determines when changes held back by
    /// `squash` are released.
    pub fn new(shards: Arc<dyn Shards>, clock: Arc<dyn Clock>) -> Self {
        let context = Arc::new(FeedContext::new(shards, clock));
        let hubs = Hubs::new(Arc::clone(&context));
        let (rankings, formats) = (Rankings::default(), RowFormats::default());
        Self { context, hubs, rankings, results: LiveResults::default(), formats, row_tables: None }
    }

    /// Adds support for tables without a log, such as the system tables.
    #[must_use]
    pub fn with_row_tables(self, row_tables: Arc<dyn RowTables>) -> Self {
        Self { row_tables: Some(row_tables), ..self }
    }

    /// Limits the memory of all pending changes, and separately that of the lists that refer to them, in bytes. Without
    /// temporary files, slow readers lose changes above it.
    #[must_use]
    pub fn with_bytes_max(self, bytes_max: usize) -> Self {
        self.context.gauge.set_bytes_max(bytes_max);
        self.context.list_gauge.set_bytes_max(bytes_max);
        self
    }

    /// Keeps the changes for which memory has no room in temporary files.
    #[must_use]
    pub fn with_spill(self, space: Arc<dyn SpillSpace>, limit: DiskLimit) -> Self {
        self.context.spill.get_or_init(|| Spill::new(space, limit));
        self
    }

    /// What the feeds keep now, and how many changes they have dropped.
    pub fn usage(&self) -> FeedUsage {
        let context = &self.context;
        FeedUsage {
            memory_bytes: context.gauge.bytes() + context.list_gauge.bytes(),
            disk_bytes: context.spill.get().map_or(0, Spill::bytes),
            dropped_changes: context.dropped_changes.load(Ordering::Relaxed),
        }
    }

    fn member(&self, plan: FeedPlan, format: &Arc<RowFormat>) -> Result<Box<dyn Member>, ReqlError> {
        if let Some(table) = self.row_tables.as_ref().and_then(|tables| tables.table(plan.table)) {
            before_waiting()?;
            let feed = RowsFeed::new(table, plan, Arc::clone(format), Arc::clone(&self.context.clock))?;
            return Ok(Box::new(feed));
        }
        let FeedPlan {
            table,
            primary_key,
            scope,
            view,
            transform,
            filter,
            ranking,
            delivery,
            options,
            identity,
            ..
        } = plan;
        let squash = options.squash;
        let interest = Interest::of(&scope)?;
        let mut request = {
            let expression = Expression {
                limits: options.limits,
                transform,
                delivery,
                joins_hits: squash != Squash::Off,
                flushes: options.flushes,
                ..Expression::plain(&self.context, table, interest, format).within(view, filter)
            };
            FeedRequest { expression, identity, squash, rows_max: options.queue_rows_max }
        };
        if let Some(order) = Order::of(&scope, ranking, primary_key.clone(), squash) {
            let start = if options.include_initial { Start::WithRows } else { Start::WithNextChange };
            return Ok(Box::new(self.rankings.open(&self.hubs, table, request, order, start)?));
        }

        let expression = &mut request.expression;
        expression.late_delivery = expression.delivery.take_if(|delivery| !delivery.is_deterministic());

        let reader = self.hubs.join_by_keys(table, request)?;
        let initial = match scope {
            _ if !options.include_initial => reader.skip_earlier().map(|()| None)?,
            FeedScope::Point { key } => Some(Initial::of_key(&reader, &key)?),
            other => Some(Initial::of_source(&reader, other.source(), primary_key)?),
        };
        Ok(Box::new(DocumentsFeed::new(reader, initial)))
    }
}

impl FeedOpener for Feeds {
    fn open(&self, plans: Vec<FeedPlan>) -> Result<Box<dyn FeedStream>, ReqlError> {
        if let [plan] = plans.as_slice()
            && let Some(since) = plan.options.since
        {
            before_waiting()?;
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
        let kinds = plans.iter().map(|plan| Some(plan.kind()));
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
        let sources = Sources::new(&self.context, plans.iter().map(|plan| plan.table));
        let members =
            plans.into_iter().map(|plan| self.member(plan, format)).collect::<Result<_, ReqlError>>()?;
        let (initial, states) = (options.include_initial, options.include_states);
        Ok(Box::new(Feed::new(sources, members, kind, Arc::clone(format), delivery, initial, states)))
    }

    fn open_with_snapshot(&self, plan: FeedPlan) -> Result<(Box<dyn FeedStream>, ReadSnapshot), ReqlError> {
        let (kind, delivery) = (plan.kind(), plan.delivery.clone());
        let format = self.formats.get(plan.options.include_types, false);
        let sources = Sources::new(&self.context, [plan.table]);
        let member = self.member(plan, format)?;
        let snapshot = member.start()?;
        let members = std::iter::once(member).collect();
        Ok((
            Box::new(Feed::new(sources, members, kind, Arc::clone(format), delivery, false, false)),
            snapshot,
        ))
    }

    fn open_live(&self, plan: LivePlan) -> Result<Box<dyn FeedStream>, ReqlError> {
        before_waiting()?;
        let (kind, delivery) = (plan.kind, plan.delivery.clone());
        let (initial, states) = (plan.options.include_initial, plan.options.include_states);
        let format = self.formats.get(plan.options.include_types, false);
        let sources = Sources::new(&self.context, plan.inputs.iter().map(|input| input.table));
        let member: Box<dyn Member> = Box::new(self.results.open(&self.hubs, &self.context, format, plan)?);
        let members = std::iter::once(member).collect();
        Ok(Box::new(Feed::new(sources, members, kind, Arc::clone(format), delivery, initial, states)))
    }

    fn open_shapes(&self, plans: Vec<ShapePlan>) -> Result<Box<dyn Shapes>, ReqlError> {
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
