//! Opening changefeeds from sequences.

mod delivery;
mod dependencies;
mod filter;
mod guard;
mod guarded;
mod identity;
mod joined;
mod lookups;
mod mixed;
mod quota;
mod read_rights;
mod references;
mod rows;
pub(crate) mod since;
mod window;

use std::sync::Arc;

use photondb_plan::feed::{FeedDelivery, FeedStream};
use photondb_plan::feed_access::FeedLimits;

use crate::environment::Environment;
use crate::error::Result;
use crate::sequence::{Density, Interleave, Output, Pipeline, Sequence, Source, Stage};
use crate::tables::TableFeed;

pub(crate) use filter::filter_of;
pub use guard::NeededColumns;
pub(crate) use guard::{FeedGuards, KnownDefinition};
pub(crate) use guarded::{FeedRights, FeedTable, GuardedFeed};
pub(crate) use identity::{SharedQuery, is_feed};
pub(crate) use lookups::{FollowedLookups, LookupKey};
pub(crate) use references::selected_values;
pub(crate) use rows::{FeedInput, FeedRows};

use delivery::StageDelivery;
use joined::JoinedFeed;
use mixed::MixedFeed;
use window::FeedWindow;

/// Opens a sequence that is based on changefeeds, with the stages and limits after `changes()`.
pub(crate) fn open(env: &Arc<Environment>, sequence: Sequence) -> Result<Box<dyn FeedStream>> {
    let (inner, skip, take, stages) = match sequence {
        Sequence { source: Source::Feed(plans), stages, .. } => return open_plans(env, plans, stages),
        Sequence { source: Source::Window { inner, skip, take }, stages, .. } => {
            (open(env, *inner)?, skip, take, stages)
        }
        Sequence { source: Source::Union(inputs, Interleave::No), stages, .. } => {
            (open_union(env, inputs)?, 0, None, stages)
        }
        other => return Ok(Box::new(JoinedFeed::open(env, other)?)),
    };
    if stages.is_empty() && skip == 0 && take.is_none() {
        return Ok(inner);
    }
    let delivery = (!stages.is_empty()).then(|| StageDelivery::new(env, stages, false));
    Ok(Box::new(FeedWindow::new(inner, delivery, skip, take)))
}

/// Opens the feeds of `changes()`. The stages directly after it are shared by all readers.
pub(crate) fn open_plans(
    env: &Arc<Environment>,
    mut plans: Vec<TableFeed>,
    stages: Vec<Stage>,
) -> Result<Box<dyn FeedStream>> {
    if !stages.is_empty() {
        let is_shared = plans.iter().any(TableFeed::is_shared);
        let delivery: Arc<dyn FeedDelivery> = Arc::new(StageDelivery::new(env, stages, is_shared));
        for plan in &mut plans {
            plan.set_delivery(Arc::clone(&delivery));
        }
    }
    TableFeed::open_all(env, plans)
}

/// Opens a union with some changefeeds among its inputs.
fn open_union(env: &Arc<Environment>, inputs: Vec<Sequence>) -> Result<Box<dyn FeedStream>> {
    let mut mixed = MixedFeed::new(Arc::clone(env));
    for input in inputs {
        if input.is_feed() {
            mixed.push_feed(open(env, input)?);
        } else {
            mixed.push_stream(input.open(env)?);
        }
    }
    Ok(Box::new(mixed))
}

/// Stages that are applied to single rows.
pub(crate) fn pipeline(env: &Arc<Environment>, stages: Vec<Stage>) -> Arc<Pipeline> {
    Arc::new(Pipeline {
        env: Arc::clone(env),
        stages,
        terminal: None,
        output: Output::Rows,
        density: Density::Dense,
        groups_max: None,
        site: env.ast.root(),
        of_table: false,
    })
}

/// The limits for the feeds of a query, if its principal is restricted.
pub(crate) fn limits(env: &Environment) -> Option<Arc<FeedLimits>> {
    let limits = env.query().ok()?.restricted_limits()?;
    Some(Arc::new(FeedLimits {
        queue_bytes_max: limits.feed_queue_bytes_max,
        ranking_bytes_max: limits.memory_bytes_max,
        rows_read_max: limits.rows_read_max,
        steps_max: limits.feed_steps_max,
    }))
}
