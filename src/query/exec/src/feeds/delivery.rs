//! The stages after `changes()`.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::FeedDelivery;
use photondb_plan::feed_access::{FeedLimits, within_steps};
use photondb_reql::ReqlError;

use super::{limits, pipeline};
use crate::environment::Environment;
use crate::sequence::{Machine, Pipeline, RowRef, Stage};
use crate::terms::feed::check_stage;

/// Applies stages to each row of a feed.
pub(super) struct StageDelivery {
    pipeline: Arc<Pipeline>,
    limits: Option<Arc<FeedLimits>>,
    /// Whether the stages may read tables under rules. Each row then finds the rules as they are at that time.
    renews_views: bool,
    is_deterministic: bool,
}

impl StageDelivery {
    /// The stages of a feed that `is_shared` use nothing but their rows.
    pub(super) fn new(env: &Arc<Environment>, stages: Vec<Stage>, is_shared: bool) -> Self {
        let env = if is_shared { Arc::new(env.lasting()) } else { Arc::clone(env) };
        let limits = limits(&env);
        let is_deterministic = is_shared || stages.iter().all(is_deterministic);
        Self {
            is_deterministic,
            pipeline: pipeline(&env, stages),
            renews_views: limits.is_some() && !is_shared,
            limits,
        }
    }
}

fn is_deterministic(stage: &Stage) -> bool {
    match stage {
        // The arguments of terms such as `merge` are no longer known.
        Stage::Apply(transform) => transform.field().is_some(),
        other => check_stage(other).is_ok(),
    }
}

impl FeedDelivery for StageDelivery {
    fn is_deterministic(&self) -> bool {
        self.is_deterministic
    }

    fn deliver(&self, row: Datum, out: &mut Vec<Datum>) -> Result<(), ReqlError> {
        let Pipeline { env, stages, .. } = self.pipeline.as_ref();
        let mut machine = Machine::new(match self.renews_views {
            true => pipeline(&Arc::new(env.with_new_views()), stages.clone()),
            false => Arc::clone(&self.pipeline),
        });
        let start = out.len();
        let push = || machine.push(RowRef::Owned(row), None, out).map_err(|error| error.into_reql(&env.ast));
        within_steps(self.limits.as_deref(), 1, push).inspect_err(|_| out.truncate(start))
    }
}
