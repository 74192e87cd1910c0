//! What one execution of a statement works with.

use std::path::Path;
use std::sync::Arc;

use photondb_sql_value::{Environment, Value};

use crate::reader::TableReader;

/// The memory that a statement may use.
pub trait MemoryBudget: Send + Sync {
    /// Takes some bytes, or returns false and takes none. A refusal is not final: the statement may spill and go on.
    fn try_reserve(&self, bytes: usize) -> bool;

    /// Gives back bytes that were taken.
    fn release(&self, bytes: usize);
}

/// The inputs and resources of one execution. Clones are cheap.
#[derive(Clone)]
pub struct Context {
    /// The tables.
    pub reader: Arc<dyn TableReader>,
    /// The time, the settings and cancellation.
    pub environment: Arc<dyn Environment>,
    /// The values of the parameters, which have their types.
    pub parameters: Arc<[Value]>,
    /// The memory. An operator that gets no more spills, or fails with SQLSTATE 53200.
    pub budget: Arc<dyn MemoryBudget>,
    /// The directory for temporary files, which is created when it is needed. Without one, nothing spills.
    pub spill_directory: Option<Arc<Path>>,
    /// Whether simple plans run row by row. Otherwise they also run on Arrow arrays, with the same results.
    pub uses_fast_path: bool,
}
