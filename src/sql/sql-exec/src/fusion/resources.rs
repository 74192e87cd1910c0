//! The memory, temporary files and settings of DataFusion's operators.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use datafusion_common::{DataFusionError, Result as EngineResult};
use datafusion_execution::config::SessionConfig;
use datafusion_execution::disk_manager::DiskManagerMode;
use datafusion_execution::memory_pool::{MemoryPool, MemoryReservation};
use datafusion_execution::runtime_env::RuntimeEnv;
use datafusion_execution::{DiskManager, SpillFile, TaskContext, TempFileFactory};
use parking_lot::Mutex;
use photondb_sql_value::Result;

use super::from_engine;
use super::sealed_spill::protect;
use crate::context::MemoryBudget;
use crate::scope::Scope;
use crate::stream::BATCH_ROWS;

/// The most that one statement writes to temporary files.
const SPILL_BYTES_MAX: u64 = 16 << 30;
/// How many temporary files are merged at once.
const OPEN_FILES_MAX: usize = 32;
/// What a sort sets aside for merging before it spills.
const MERGE_BYTES: usize = 256 << 10;

/// The context for one operator, which may be confined to a part of the memory.
pub(super) fn task(scope: &Scope, batch_rows: usize, bytes_max: Option<usize>) -> Result<Arc<TaskContext>> {
    static SETTINGS: LazyLock<SessionConfig> = LazyLock::new(|| {
        SessionConfig::new()
            .with_target_partitions(1)
            .with_batch_size(BATCH_ROWS)
            .with_sort_spill_reservation_bytes(MERGE_BYTES)
            // Sorting concatenated batches would count their shared bytes once for each batch of the result.
            .with_sort_in_place_threshold_bytes(0)
    });

    let mut settings = SETTINGS.clone();
    if batch_rows != BATCH_ROWS {
        settings = settings.with_batch_size(batch_rows);
    }
    let mut runtime = runtime(scope)?;
    if let Some(bytes_max) = bytes_max {
        runtime = Arc::new(RuntimeEnv { memory_pool: pool(scope, bytes_max), ..RuntimeEnv::clone(&runtime) });
    }
    let task =
        TaskContext::new(None, String::new(), settings, [].into(), [].into(), [].into(), [].into(), runtime);
    Ok(Arc::new(task))
}

/// The resources of an execution, which are made when its first operator needs them.
fn runtime(scope: &Scope) -> Result<Arc<RuntimeEnv>> {
    static DEFAULTS: LazyLock<RuntimeEnv> = LazyLock::new(RuntimeEnv::default);

    if let Some(runtime) = scope.execution.runtime.get() {
        return Ok(Arc::clone(runtime));
    }
    let context = scope.context();
    let mode = match context.spill_directory.clone() {
        Some(path) => DiskManagerMode::Custom(Arc::new(SpillDirectory { path, files: Mutex::new(None) })),
        None => DiskManagerMode::Disabled,
    };
    let files = DiskManager::builder()
        .with_mode(mode)
        .with_max_spill_merge_fan_in(OPEN_FILES_MAX)
        .build()
        .map_err(from_engine)?;
    let runtime = RuntimeEnv {
        memory_pool: pool(scope, usize::MAX),
        disk_manager: Arc::new(files),
        ..DEFAULTS.clone()
    };
    Ok(Arc::clone(scope.execution.runtime.get_or_init(|| Arc::new(runtime))))
}

fn pool(scope: &Scope, bytes_max: usize) -> Arc<dyn MemoryPool> {
    Arc::new(BudgetPool { budget: Arc::clone(&scope.context().budget), bytes_max, usage: Mutex::default() })
}

/// Touches the disk only when the first file is needed. Files are removed when they are dropped.
struct SpillDirectory {
    path: Arc<Path>,
    files: Mutex<Option<Arc<DiskManager>>>,
}

impl TempFileFactory for SpillDirectory {
    fn create_temp_file(&self, description: &str) -> EngineResult<Arc<dyn SpillFile>> {
        let mut files = self.files.lock();
        if let Some(files) = &*files {
            return files.create_tmp_file(description).map(protect);
        }
        photondb_seal::private::create_directories(&self.path)?;
        let mode = DiskManagerMode::Directories(vec![self.path.to_path_buf()]);
        let manager =
            DiskManager::builder().with_mode(mode).with_max_temp_directory_size(SPILL_BYTES_MAX).build()?;
        files.insert(Arc::new(manager)).create_tmp_file(description).map(protect)
    }
}

struct BudgetPool {
    budget: Arc<dyn MemoryBudget>,
    bytes_max: usize,
    usage: Mutex<Usage>,
}

/// Operators use more than was granted when they report memory that they have allocated already.
#[derive(Default)]
struct Usage {
    used_bytes: usize,
    granted_bytes: usize,
}

impl MemoryPool for BudgetPool {
    fn name(&self) -> &str {
        "statement"
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        if self.try_grow(reservation, additional).is_err() {
            self.usage.lock().used_bytes += additional;
        }
    }

    fn shrink(&self, _: &MemoryReservation, bytes: usize) {
        let mut usage = self.usage.lock();
        usage.used_bytes -= bytes;
        if usage.granted_bytes > usage.used_bytes {
            self.budget.release(usage.granted_bytes - usage.used_bytes);
            usage.granted_bytes = usage.used_bytes;
        }
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> EngineResult<()> {
        // An operator that can spill leaves a third of the memory to the operators that read from it.
        let headroom = if reservation.consumer().can_spill() { reservation.size() / 2 } else { 0 };
        let mut usage = self.usage.lock();
        let total = usage.used_bytes + additional;
        if total > self.bytes_max || !self.budget.try_reserve(total - usage.granted_bytes + headroom) {
            return Err(DataFusionError::ResourcesExhausted("the memory limit is reached".into()));
        }
        self.budget.release(headroom);
        *usage = Usage { used_bytes: total, granted_bytes: total };
        Ok(())
    }

    fn reserved(&self) -> usize {
        self.usage.lock().used_bytes
    }
}

impl fmt::Display for BudgetPool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl fmt::Debug for BudgetPool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}
