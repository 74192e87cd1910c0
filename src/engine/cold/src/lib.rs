//! Cold documents of PhotonDB in Parquet files, in directories and object stores.
//!
//! [`ParquetStores`] implements the traits of [`photondb_table::cold`]. [`BackupBucket`] sends backups with the same clients.
//!
//! Invariants: a document is read byte for byte as it was written. No byte of a file is decoded before its checksum is
//! verified. A file is durable and has been read back when its write returns. Caches, retries and waits for the network
//! are bounded. Errors contain no credentials. Only the credentials `instance` lead to the metadata service of a cloud.
//!
//! Does not know about: trees and stubs, when files are written or deleted, the names of files, SQL.

mod cache;
mod error;
mod format;
mod reader;
mod storage;
mod store;

pub use storage::{BackupBucket, Credentials, directory_below};
pub use store::ParquetStores;
