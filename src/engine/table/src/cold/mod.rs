//! The cold tier: documents in files outside of the data directory.

mod settings;
mod store;
mod template;

pub use settings::{FlushPolicy, LOCAL_STORAGE, StorageDefinition, StorageKind};
pub use store::{ColdError, ColdFile, ColdStore, ColdStores};
pub use template::escape_name;
