//! Presents streams, conditions and aggregates to DataFusion.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion_common::{DataFusionError, Result as EngineResult};
use datafusion_execution::{SendableRecordBatchStream, TaskContext};
use datafusion_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion_expr::{
    Accumulator, AggregateUDF, AggregateUDFImpl, ColumnarValue, EmitTo, GroupsAccumulator, Signature,
    Volatility,
};
use datafusion_physical_expr::PhysicalExpr;
use datafusion_physical_expr::aggregate::{AggregateExprBuilder, AggregateFunctionExpr};
use datafusion_physical_expr::expressions::Column;
use datafusion_physical_plan::ExecutionPlan;
use datafusion_physical_plan::stream::RecordBatchStreamAdapter;
use datafusion_physical_plan::streaming::{PartitionStream, StreamingTableExec};
use parking_lot::Mutex;
use photondb_sql_value::Result;

use super::{from_engine, to_engine};
use crate::columnar::{Batch, Layout, Vector};
use crate::expression::Scalar;
use crate::operators::{Aggregator, GroupStates};
use crate::scope::Scope;

/// DataFusion wants to print, compare and hash what it is given. Each adapter equals only itself.
macro_rules! opaque {
    ($($adapter:ident),*) => {$(
        impl fmt::Debug for $adapter {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(stringify!($adapter))
            }
        }

        impl PartialEq for $adapter {
            fn eq(&self, other: &Self) -> bool {
                std::ptr::eq(self, other)
            }
        }

        impl Eq for $adapter {}

        impl Hash for $adapter {
            fn hash<H: Hasher>(&self, state: &mut H) {
                std::ptr::hash(self, state);
            }
        }
    )*};
}

opaque!(Input, Condition, Aggregate);

/// Columns are named after their positions.
pub(crate) fn schema(layouts: &[Layout]) -> SchemaRef {
    let fields = layouts
        .iter()
        .enumerate()
        .map(|(position, layout)| Field::new(position.to_string(), layout.data_type(), true));
    Arc::new(Schema::new(fields.collect::<Vec<_>>()))
}

pub(crate) fn column(position: usize) -> Arc<dyn PhysicalExpr> {
    Arc::new(Column::new(&position.to_string(), position))
}

/// A plan that can be run once, and returns the arrays that `next` makes. It has at least one column.
pub(crate) fn input(
    layouts: &[Layout],
    mut next: impl FnMut() -> Result<Option<Vec<ArrayRef>>> + Send + 'static,
) -> Result<Arc<dyn ExecutionPlan>> {
    let schema = schema(layouts);
    let batches = Box::new(std::iter::from_fn(move || next().transpose()));
    let partition = Arc::new(Input { schema: Arc::clone(&schema), batches: Mutex::new(Some(batches)) });
    Ok(Arc::new(
        StreamingTableExec::try_new(schema, vec![partition], None, [], false, None).map_err(from_engine)?,
    ))
}

type Batches = Box<dyn Iterator<Item = Result<Vec<ArrayRef>>> + Send>;

struct Input {
    schema: SchemaRef,
    batches: Mutex<Option<Batches>>,
}

impl PartitionStream for Input {
    fn schema(&self) -> &SchemaRef {
        &self.schema
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let schema = Arc::clone(&self.schema);
        let batches = self.batches.lock().take().into_iter().flatten();
        let batches = batches
            .map(move |arrays| Ok(RecordBatch::try_new(Arc::clone(&schema), arrays.map_err(to_engine)?)?));
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.schema), futures_util::stream::iter(batches)))
    }
}

/// A condition for batches with these layouts. Evaluating it notices cancellation.
pub(crate) fn condition(scalar: &Arc<Scalar>, layouts: Vec<Layout>, scope: &Scope) -> Arc<dyn PhysicalExpr> {
    Arc::new(Condition { scalar: Arc::clone(scalar), layouts, scope: scope.clone() })
}

struct Condition {
    scalar: Arc<Scalar>,
    layouts: Vec<Layout>,
    scope: Scope,
}

impl fmt::Display for Condition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, formatter)
    }
}

impl PhysicalExpr for Condition {
    fn data_type(&self, _: &Schema) -> EngineResult<DataType> {
        Ok(DataType::Boolean)
    }

    fn nullable(&self, _: &Schema) -> EngineResult<bool> {
        Ok(true)
    }

    fn evaluate(&self, batch: &RecordBatch) -> EngineResult<ColumnarValue> {
        self.scope.environment().check_cancelled().map_err(to_engine)?;
        let batch = Batch::from_arrays(&self.layouts, batch.columns(), batch.num_rows());
        Ok(ColumnarValue::Array(Arc::new(self.scalar.mask(&batch, &self.scope).map_err(to_engine)?)))
    }

    fn children(&self) -> Vec<&Arc<dyn PhysicalExpr>> {
        Vec::new()
    }

    fn with_new_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn PhysicalExpr>>,
    ) -> EngineResult<Arc<dyn PhysicalExpr>> {
        Ok(self)
    }

    fn fmt_sql(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, formatter)
    }
}

/// An aggregate for groups, whose inputs are at some positions of `schema`.
pub(crate) fn aggregate(
    aggregator: &Arc<Aggregator>,
    positions: Range<usize>,
    schema: SchemaRef,
    scope: &Scope,
) -> Result<Arc<AggregateFunctionExpr>> {
    let function = Aggregate {
        aggregator: Arc::clone(aggregator),
        signature: Signature::variadic_any(Volatility::Immutable),
        scope: scope.clone(),
    };
    let name = format!("aggregate {}", positions.start);
    let builder = AggregateExprBuilder::new(
        Arc::new(AggregateUDF::new_from_impl(function)),
        positions.map(column).collect(),
    );
    builder.schema(schema).alias(name).build().map(Arc::new).map_err(from_engine)
}

struct Aggregate {
    aggregator: Arc<Aggregator>,
    signature: Signature,
    scope: Scope,
}

impl AggregateUDFImpl for Aggregate {
    fn name(&self) -> &str {
        "aggregate"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> EngineResult<DataType> {
        Ok(Layout::new(self.aggregator.result).data_type())
    }

    fn accumulator(&self, _: AccumulatorArgs<'_>) -> EngineResult<Box<dyn Accumulator>> {
        Err(DataFusionError::Internal("an aggregation has no keys".into()))
    }

    fn state_fields(&self, arguments: StateFieldsArgs<'_>) -> EngineResult<Vec<FieldRef>> {
        Ok(vec![Arc::new(Field::new(arguments.name, Layout::Packed.data_type(), true))])
    }

    fn groups_accumulator_supported(&self, _: AccumulatorArgs<'_>) -> bool {
        true
    }

    fn create_groups_accumulator(&self, _: AccumulatorArgs<'_>) -> EngineResult<Box<dyn GroupsAccumulator>> {
        Ok(Box::new(Groups {
            states: self.aggregator.start(&self.scope),
            layouts: self.aggregator.input_layouts(),
        }))
    }
}

struct Groups {
    states: Box<dyn GroupStates>,
    layouts: Vec<Layout>,
}

impl GroupsAccumulator for Groups {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        _: Option<&BooleanArray>,
        group_count: usize,
    ) -> EngineResult<()> {
        self.states.resize(group_count).map_err(to_engine)?;
        self.states
            .update(&Batch::from_arrays(&self.layouts, values, groups.len()).vectors, groups)
            .map_err(to_engine)
    }

    fn evaluate(&mut self, groups: EmitTo) -> EngineResult<ArrayRef> {
        Ok(self.states.take_results(groups).map_err(to_engine)?.to_array())
    }

    fn state(&mut self, groups: EmitTo) -> EngineResult<Vec<ArrayRef>> {
        Ok(vec![self.states.take_states(groups).map_err(to_engine)?.to_array()])
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], group_count: usize) -> EngineResult<()> {
        self.states.resize(group_count).map_err(to_engine)?;
        self.states.merge(&Vector::new(Layout::Packed, &states[0]), groups).map_err(to_engine)
    }

    fn convert_to_state(&self, _: &[ArrayRef], _: Option<&BooleanArray>) -> EngineResult<Vec<ArrayRef>> {
        Err(DataFusionError::Internal("an aggregation is partial".into()))
    }

    fn size(&self) -> usize {
        self.states.size_bytes()
    }
}
