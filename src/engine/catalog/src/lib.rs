//! The metadata: databases, tables, indexes, users, permissions, and the name and settings of the
//! server.
//!
//! Invariants:
//! * The state in memory equals the content of the metadata tree. A command is a single storage
//!   batch, so after a crash it is executed completely or not at all. The table directory is a
//!   cache in the same tree, and only valid for the version of the state that it contains.
//! * Readers use immutable states. Each command creates a new one.
//! * A tree belongs to at most one table or index, and its number is never reused.
//! * Only a move changes the groups of a table, and each change of a partitioned table raises the version that they compare.
//! * The pending indexes of a table belong to the transaction that holds it, and stay until that ends or gives them up.
//!
//! Does not know about: execution of queries, the documents in the tables, the network.
//!
//! # Loading
//!
//! At a start, the catalog reads only the name of each table, and whether it is a view or has indexes to build, rollups
//! or documents that expire. The rest is read when the table is first used. A server with many tables writes their
//! names into one record when it stops, and the next start reads only that
//! (`docs/decisions/011-a-directory-of-tables.md`).

#![deny(missing_docs)]

mod absent_documents;
mod access;
mod branch;
mod catalog;
mod check;
mod chunked_map;
mod codec;
mod cold;
mod command;
mod credential;
mod databases;
mod declarations;
mod dependencies;
mod derived;
mod describe;
mod directory_record;
mod error;
mod expiry;
mod files;
pub mod graphql;
mod hidden_index;
mod indexes;
mod invariants;
mod levels;
mod listing;
mod load;
mod model;
mod names;
pub mod namespaces;
mod outdated;
mod partitions;
mod permissions;
mod placement;
pub mod plugins;
pub mod presence;
mod principal;
mod profiles;
mod record;
mod replaced_passwords;
mod role;
mod rollup;
mod rollup_targets;
mod rules;
mod server;
mod server_record;
mod shard_maps;
pub mod signatures;
pub mod sql_text;
mod staging;
mod state;
mod stored_tables;
mod sync;
mod table_directory;
mod table_entry;
mod table_set;
mod tables;
mod temporary;
mod text_search;
mod timers;
mod tree_tables;
mod users;
mod view;
mod views;

pub use absent_documents::{IncompleteTable, incomplete_tables, table_names};
pub use access::{SAVED_QUERIES_DATABASE, SAVED_QUERIES_TABLE};
pub use branch::{BranchSavepoint, CatalogBranch};
pub use catalog::{Applied, Catalog, CatalogEditor, CatalogOptions, StateObserver};
pub use check::{CheckProgress, CheckReport, check};
pub use codec::METADATA_TREE;
pub use cold::stored_storage;
pub use command::{Command, DatabaseChoice, NewPassword, TableChoice};
pub use credential::{
    APP, AUTH_DATABASE, CredentialLimits, KeyScope, TREE_DATABASE, TREE_META_SUFFIX, TREE_ORDER_SUFFIX,
};
pub use databases::{DatabaseChange, DatabaseDrop};
pub use declarations::function_users::{FUNCTION_TABLE_PREFIX, users_of_functions, without_function_user};
pub use declarations::identities::NEXT_IDENTITIES;
pub use declarations::{
    DELETED_ROWS_SUFFIX, Definition, FORMER_COLUMNS, Proposal, Revision, ShapeLock, UNFINISHED_RESTORE,
    describes_plain_view,
};
pub use derived::CLOSED_TO;
pub use error::{CatalogError, ErrorClass};
pub use expiry::{Expiry, TimeToLive, TimeToLiveError};
pub use files::{FILE_PARTS, FILE_RECORDS, FILES_DATABASE, FileStore};
pub use hidden_index::HiddenIndex;
pub use indexes::{IndexOptions, WriteHookChange};
pub use levels::{LEVEL, OLDEST_LEVEL, store_first_settings, stored_level};
pub use model::{
    CacheSetting, ClusterConfig, Database, DatabaseKind, Index, Server, ServerId, ShardConfig, Table, User,
    WriteAcks, WriteHookConfig,
};
pub use names::{NameKind, check_name, check_sql_table_name};
pub use partitions::{
    AutomaticSharding, CatalogChange, GroupSet, Move, PartitionStep, PartitionedTrees, Partitioning,
    Regrouping, gather_partitions, gather_rows, implied_partition, may_have_partitions, stored_partitions,
    stored_state, stored_version,
};
pub use permissions::{Grants, Permission, Permissions, PermissionsEdit, PermissionsError, Scope};
pub use placement::{DEFAULT_TAG, Replicas, Shortfall};
pub use principal::Principal;
pub use profiles::UserProfile;
pub use role::Role;
pub use rollup::Rollup;
pub use rules::{
    ClauseTest, FieldKind, FieldRule, LookedUpTable, ReadClause, RuleField, Rules, RulesError, TableRules,
    WriteRule,
};
pub use server::ServerEdit;
pub use server_record::{servers_in_record, stored_server, stored_servers};
pub use state::{ClusterMember, SYSTEM_DATABASE, SYSTEM_DATABASE_ID, State};
pub use sync::{SyncEdit, SyncSettings};
pub use tables::{TableChange, TableEdit, TableOptions};
pub use temporary::{is_temporary_database, temporary_database_name};
pub use timers::{
    DELIVER, DUE, REQUEST_BODY, SCHEDULE, TIMER_SETTINGS, TIMERS_PAUSED, TimerRule, Timers, TimersEdit,
    pause_timers, takes_arguments,
};
pub use users::{ADMIN, ITERATIONS_MAX, Password, UserChange, UserSettings, app_user_row, changes_users};
pub use view::{DependentView, ViewDefinition, ViewRule, ViewRuleError};
