//! Joins whose build side exceeds the memory. Both sides are sorted in temporary files, and merged.

use std::sync::Arc;

use datafusion_common::NullEquality;
use datafusion_physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::joins::SortMergeJoinExec;
use datafusion_physical_plan::sorts::sort::SortExec;
use photondb_sql_value::{Error, Result};

use super::{BUILD, HashJoin, PROBE};
use crate::fusion::{self, SPILLED_BATCH_BYTES, from_engine};
use crate::node::Node;
use crate::operators::sort::ASCENDING;
use crate::stream::{Source, Stream};

/// The least memory of a sort, and how many of its batches must fit into it.
const SORT_BYTES_MIN: usize = 640 << 10;
const SORT_BATCHES_MIN: usize = 32;

impl HashJoin {
    pub(super) fn sort_and_merge(
        self: &Arc<Self>,
        node: &Node,
        [mut build, mut probe]: [Stream; 2],
        free_bytes: usize,
    ) -> Result<Source> {
        let scope = build.scope.clone();
        // Otherwise the first sort would leave nothing for the second one and for the merge.
        let sort_bytes = (free_bytes / 3).max(SORT_BYTES_MIN);
        let batch_bytes = SPILLED_BATCH_BYTES.min(sort_bytes / SORT_BATCHES_MIN);
        let batch_rows = build.rows_within(batch_bytes)?.min(probe.rows_within(batch_bytes)?);
        let plan = SortMergeJoinExec::try_new(
            self.sorted(BUILD, build, batch_rows, sort_bytes)?,
            self.sorted(PROBE, probe, batch_rows, sort_bytes)?,
            self.on(),
            self.filter(&scope),
            self.join_type,
            vec![ASCENDING; self.keys.len()],
            NullEquality::NullEqualsNothing,
        );
        fusion::run(&plan.map_err(from_engine)?, self.projection.clone(), node.layouts(), batch_rows, &scope)
    }

    fn sorted(
        self: &Arc<Self>,
        side: usize,
        mut rows: Stream,
        batch_rows: usize,
        bytes_max: usize,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let scope = rows.scope.clone();
        let input =
            self.input(side, move || Ok(rows.next_batch(batch_rows)?.map(|batch| batch.compacted())))?;
        let keys =
            self.sides[side].keys.iter().map(|key| PhysicalSortExpr::new(fusion::column(*key), ASCENDING));
        let ordering = LexOrdering::new(keys).ok_or_else(|| Error::internal("a join has no key"))?;
        let mut next = fusion::arrays(&SortExec::new(ordering, input), batch_rows, Some(bytes_max), &scope)?;
        fusion::input(&self.sides[side].layouts, move || Ok(next()?.map(|batch| batch.columns().to_vec())))
    }
}
