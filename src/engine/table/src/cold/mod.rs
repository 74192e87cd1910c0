//! The cold tier: documents in files outside of the data directory.

pub(crate) mod files;
pub(crate) mod ledger;
mod settings;
mod storages;
mod store;
mod template;

pub use crate::local::{MovableTable, Moved, Mover, Target};
pub use files::{Files, Losses};
pub use ledger::{ColdTotals, FileRecord, Ledger};
pub use settings::{FlushPolicy, LOCAL_STORAGE, StorageDefinition, StorageKind};
pub use storages::{FindStorage, Storages};
pub use store::{ColdError, ColdFile, ColdStore, ColdStores, Depth, Loss, StoreLocation};
pub use template::escape_name;
