//! Errors of commands, with RethinkDB's texts.

use photondb_reason::{Entity, Reason};
use photondb_storage::StorageError;
use photondb_table::cold::ColdError;
use photondb_table::{RefusedRow, TableError, storage_reason};
use thiserror::Error;

use crate::names::NameKind;

/// The class of an error, by which drivers choose the exception.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorClass {
    /// ReqlQueryLogicError
    Logic,
    /// ReqlOpFailedError
    OpFailed,
    /// ReqlPermissionError
    Permission,
    /// ReqlInternalError
    Internal,
}

/// Why a command or a lookup failed. Names of tables include their database.
#[derive(Debug, Error)]
pub enum CatalogError {
    /// A name that not even a table of SQL can have.
    #[error(
        "Table name {0:?} invalid (It cannot begin with a dot, or contain /, \\, \" or control characters)."
    )]
    InvalidSqlName(String),
    /// A name with invalid characters.
    #[error("{kind} name `{name}` invalid (Use A-Z, a-z, 0-9, _ and - only).")]
    InvalidName {
        /// The kind of the name.
        kind: NameKind,
        /// The name.
        name: String,
    },
    /// `dbCreate` with a name that is in use.
    #[error("Database `{0}` already exists.")]
    DatabaseExists(String),
    /// Renaming a database to a name that is in use.
    #[error("Cannot rename database `{old}` to `{new}` because database `{new}` already exists.")]
    DatabaseRename {
        /// Its current name.
        old: String,
        /// The new name.
        new: String,
    },
    /// There is no database with this name.
    #[error("Database `{0}` does not exist.")]
    NoDatabase(String),
    /// The system database cannot be changed.
    #[error("Database `rethinkdb` is special; you can't {0}.")]
    SystemDatabase(&'static str),
    /// `tableCreate` with a name that is in use.
    #[error("Table `{database}.{table}` already exists.")]
    TableExists {
        /// Its database.
        database: String,
        /// Its name.
        table: String,
    },
    /// Renaming a table to a name that is in use.
    #[error("Can't rename table `{old}` to `{new}` because table `{new}` already exists.")]
    TableRename {
        /// Its current full name.
        old: String,
        /// The new full name.
        new: String,
    },
    /// There is no table with this name.
    #[error("Table `{database}.{table}` does not exist.")]
    NoTable {
        /// The database that was searched.
        database: String,
        /// The name that was searched for.
        table: String,
    },
    /// The table was dropped after the query found it.
    #[error("The table was dropped.")]
    TableGone,
    /// The database was dropped after the query found it.
    #[error("The database was dropped.")]
    DatabaseGone,
    /// `indexCreate` with a name that is in use.
    #[error("Index `{index}` already exists on table `{database}.{table}`.")]
    IndexExists {
        /// The name.
        index: String,
        /// The table's database.
        database: String,
        /// The table.
        table: String,
    },
    /// `indexDrop` of an index that does not exist.
    #[error("Index `{index}` does not exist on table `{database}.{table}`.")]
    NoIndex {
        /// The name.
        index: String,
        /// The table's database.
        database: String,
        /// The table.
        table: String,
    },
    /// Reading by an index that does not exist.
    #[error("Index `{index}` was not found on table `{database}.{table}`.")]
    IndexNotFound {
        /// The name.
        index: String,
        /// The table's database.
        database: String,
        /// The table.
        table: String,
    },
    /// `indexRename` of a missing index, or to a name that is in use.
    #[error("Index `{old}` does not exist or index `{new}` already exists on table `{database}.{table}`.")]
    IndexRename {
        /// The current name.
        old: String,
        /// The new name.
        new: String,
        /// The table's database.
        database: String,
        /// The table.
        table: String,
    },
    /// An index with the name of the primary key.
    #[error("Index name conflict: `{0}` is the name of the primary key.")]
    IndexIsPrimaryKey(String),
    /// An index that should be both unique and geospatial.
    #[error("A geospatial index can't be unique.")]
    UniqueGeo,
    /// A rollup that does not fit other rollups, or the cluster.
    #[error(transparent)]
    Rollup(#[from] photondb_table::RollupError),
    /// A view that cannot be created, or that prevents a change.
    #[error(transparent)]
    View(#[from] crate::view::ViewRuleError),
    /// Declarations that documents violate, or that prevent a change.
    #[error("{0}")]
    Declarations(String),
    /// A change of something that a definition of SQL or a tree relies on.
    #[error("{0}")]
    Needed(String),
    /// Something that partitioned tables cannot have.
    #[error("{0}")]
    Partitions(String),
    /// A plugin that cannot be installed, read or removed.
    #[error("{0}")]
    Plugin(String),
    /// A table has changed since a change of its declarations has begun.
    #[error("Another query has changed the declarations meanwhile.")]
    Overtaken,
    /// A key whose name is that of another index.
    #[error(
        "Index `{0}` exists, but is not the one that the key `{0}` needs. Give the key another `name`, or drop the index."
    )]
    IndexOfKey(String),
    /// A rollup into the table that it aggregates.
    #[error("A rollup of the table `{0}` can't be written to the same table.")]
    RollupIntoItself(String),
    /// A rollup into a table from which other rollups lead to its source.
    #[error(
        "A rollup of the table `{source_table}` can't be written to `{name}`, because rollups of `{name}` lead back to it."
    )]
    RollupCycle {
        /// The name of the target.
        name: String,
        /// The table that the rollup aggregates.
        source_table: String,
    },
    /// A second rollup into the same table.
    #[error("Table `{name}` already contains a rollup of table `{source_table}`.")]
    RollupTargetTaken {
        /// The name of the target.
        name: String,
        /// The table that the first rollup aggregates.
        source_table: String,
    },
    /// A table that would take the name of a rollup's target.
    #[error(
        "The name `{name}` is reserved for a rollup of table `{source_table}`, which creates that table itself. To use \
         the name, first remove the rule from the `rollups` of `{source_table}`."
    )]
    RollupTargetName {
        /// The name.
        name: String,
        /// The table that the rollup aggregates.
        source_table: String,
    },
    /// Another table has the name of a rollup's target.
    #[error("Another table has taken the name `{0}`. Rename that table, or remove the rule.")]
    ForeignRollupTarget(String),
    /// A table without shards.
    #[error("Every table must have at least one shard.")]
    NoShards,
    /// A table with too many shards.
    #[error("Maximum number of shards is {max}.")]
    TooManyShards {
        /// The limit.
        max: usize,
    },
    /// A table without replicas.
    #[error(
        "You must set `replicas` to at least one. `replicas` includes the primary replica; if there are zero \
         replicas, there is nowhere to put the data."
    )]
    NoReplicas,
    /// A tag for primaries that has no replicas.
    #[error(
        "Can't use server tag `{0}` for primary replicas because you specified no replicas in server tag `{0}`."
    )]
    NoPrimaryReplicas(String),
    /// A tag for non-voting replicas that has no replicas.
    #[error(
        "You specified that the replicas in server tag `{0}` should be non-voting, but you didn't specify a \
         number of replicas in server tag `{0}`."
    )]
    NoNonvotingReplicas(String),
    /// Two tags of the same server.
    #[error(
        "Server tags `{tag}` and `{other}` overlap; the server `{server}` has both tags. The server tags used \
         for replication settings for a given table must be non-overlapping."
    )]
    TagsOverlap {
        /// A tag.
        tag: String,
        /// Another one.
        other: String,
        /// The name of the server that has both.
        server: String,
    },
    /// Renaming a server to a name that is in use.
    #[error("Cannot rename server `{old}` to `{new}` because server `{new}` already exists.")]
    ServerRename {
        /// Its current name.
        old: String,
        /// The new name.
        new: String,
    },
    /// The server has left the cluster after the query found it.
    #[error("The server has left the cluster.")]
    ServerGone,
    /// There is no server with this tag.
    #[error("Could not find any servers with server tag `{0}`.")]
    NoServers(String),
    /// There are fewer servers than replicas.
    #[error(
        "Can't put {replicas} replicas on servers with the tag `{tag}` because there are only {servers} servers \
         with the tag `{tag}`. It's impossible to have more replicas of the data than there are servers."
    )]
    TooManyReplicas {
        /// Number of requested replicas.
        replicas: usize,
        /// The servers' tag.
        tag: String,
        /// Number of available servers.
        servers: usize,
    },
    /// There is no storage with this name.
    #[error("Storage `{0}` does not exist.")]
    NoStorage(String),
    /// A storage with that name exists.
    #[error("Storage `{0}` already exists.")]
    StorageExists(String),
    /// A storage that is dropped has files of a table, or is in its flush policy.
    #[error("Storage `{storage}` is used by table `{table}`.")]
    StorageInUse {
        /// The storage.
        storage: String,
        /// The full name of the table.
        table: String,
    },
    /// A storage or a flush policy is invalid.
    #[error(transparent)]
    Cold(#[from] ColdError),
    /// There is no user with this name.
    #[error("User `{0}` not found.")]
    NoUser(String),
    /// A user with that name exists.
    #[error("User `{0}` already exists.")]
    UserExists(String),
    /// `admin` cannot be dropped.
    #[error("The user `admin` can't be deleted.")]
    AdminDrop,
    /// The permissions of `admin` cannot be changed.
    #[error("The permissions of the user `admin` can't be modified.")]
    AdminGrant,
    /// The user does not have the required permission.
    #[error("User `{user}` does not have the required `{permission}` permission.")]
    Denied {
        /// The user.
        user: String,
        /// The missing permission.
        permission: &'static str,
    },
    /// The user has a permission, but the key or token does not.
    #[error("The API key or token does not have the required `{0}` permission.")]
    BeyondScope(&'static str),
    /// The client has asked to be kept from credentials.
    #[error(
        "This session hides credentials, so it has no permission for `photondb_auth`, `rethinkdb.secrets` or `r.http`."
    )]
    HiddenCredentials,
    /// A `dba` tries to change a user with more permissions, or to give a user those.
    #[error(
        "The role `dba` cannot make this change of user `{0}`: only `admin` and the role `system` manage users who \
         have the role `system`, may write system tables, or have permissions on `photondb_auth`."
    )]
    PrivilegedUser(String),
    /// The database of credentials is created, renamed or dropped without all permissions.
    #[error("Only `admin` and the role `system` may create, rename or drop the database `photondb_auth`.")]
    AuthDatabase,
    /// The table of saved queries is created, renamed or dropped without all permissions.
    #[error(
        "Only `admin` and the role `system` may create, rename or drop the table `photondb.saved_queries`."
    )]
    SavedQueries,
    /// A connection with a former password tries to change credentials or permissions.
    #[error(
        "The password of this connection has been replaced. Connect again to manage credentials or permissions."
    )]
    ReplacedPassword,
    /// An upgrade cannot be finished, because of the server with this name.
    #[error("The server `{0}` runs an earlier version, or cannot be reached.")]
    NotUpgraded(String),
    /// An existing document does not meet proposed declarations.
    #[error("The declarations were not changed. {0}")]
    Violated(RefusedRow),
    /// The metadata was written by a newer version.
    #[error("the metadata has format version {found}; this version reads up to {supported}")]
    NewerFormat {
        /// Its version.
        found: u64,
        /// The highest version that can be read.
        supported: u64,
    },
    /// A metadata record that cannot be read.
    #[error("a metadata record is damaged: {0}")]
    Damaged(&'static str),
    /// An error of the table.
    #[error(transparent)]
    Table(#[from] TableError),
    /// An error of the storage engine.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl CatalogError {
    /// Whether the command may have taken effect although it failed.
    pub fn is_outcome_unknown(&self) -> bool {
        match self {
            Self::Table(error) => error.is_outcome_unknown(),
            Self::Storage(error) => matches!(error, StorageError::LeadershipLost),
            _ => false,
        }
    }

    /// The reason of the query that fails with this error.
    pub fn reason(&self) -> Reason {
        match self {
            Self::NoDatabase(_) => Reason::Missing(Entity::Database),
            Self::NoTable { .. } => Reason::Missing(Entity::Table),
            Self::NoIndex { .. } | Self::IndexNotFound { .. } | Self::IndexRename { .. } => {
                Reason::Missing(Entity::Index)
            }
            Self::NoStorage(_) => Reason::Missing(Entity::Other),
            Self::DatabaseGone => Reason::Dropped(Entity::Database),
            Self::TableGone => Reason::Dropped(Entity::Table),
            Self::DatabaseExists(_)
            | Self::DatabaseRename { .. }
            | Self::TableExists { .. }
            | Self::TableRename { .. }
            | Self::IndexExists { .. }
            | Self::ServerRename { .. }
            | Self::StorageExists(_)
            | Self::UserExists(_) => Reason::NameTaken,
            Self::Violated(row) => row.reason(),
            Self::Partitions(_) => Reason::AcrossPartitions,
            Self::Table(error) => error.into(),
            Self::Storage(error) => storage_reason(error),
            _ => Reason::Other,
        }
    }

    /// The class of the error.
    pub fn class(&self) -> ErrorClass {
        match self {
            Self::InvalidName { .. }
            | Self::InvalidSqlName(_)
            | Self::IndexIsPrimaryKey(_)
            | Self::UniqueGeo
            | Self::NoShards
            | Self::RollupCycle { .. }
            | Self::RollupIntoItself(_) => ErrorClass::Logic,
            Self::Denied { .. }
            | Self::BeyondScope(_)
            | Self::HiddenCredentials
            | Self::PrivilegedUser(_)
            | Self::AuthDatabase
            | Self::SavedQueries
            | Self::ReplacedPassword => ErrorClass::Permission,
            Self::NewerFormat { .. } | Self::Damaged(_) => ErrorClass::Internal,
            Self::Table(error) if !error.is_unavailable() => ErrorClass::Internal,
            Self::Storage(error) if !error.is_full() => ErrorClass::Internal,
            _ => ErrorClass::OpFailed,
        }
    }
}
