//! Commands: changes of the metadata as data.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{DatabaseId, IndexId, TableId, TreeId};
use photondb_datum::Text;
use photondb_scram::ScramCredentials;
use photondb_storage::{Batch, Engine, memory_trees};
use photondb_table::cold::StorageDefinition;

use crate::declarations::{self, Definition, Revision};
use crate::error::CatalogError;
use crate::indexes::IndexOptions;
use crate::model::{ClusterConfig, DatabaseKind, Server, ServerId, Table, User, WriteHookConfig};
use crate::permissions::{PermissionsEdit, Scope};
use crate::plugins::{self, Plugin};
use crate::role::Role;
use crate::server::ServerEdit;
use crate::state::State;
use crate::tables::{TableEdit, TableOptions};
use crate::view::ViewDefinition;
use crate::{
    cold, databases, indexes, levels, rollup_targets, server, shard_maps, staging, tables, users, views,
};

/// A change of the metadata. It contains everything that is random, so that the same command turns
/// the same data into the same next state, on every server.
#[derive(Clone, Debug)]
pub enum Command {
    /// Changes the settings of a server.
    ConfigureServer {
        /// The server.
        id: ServerId,
        /// The changes.
        edit: ServerEdit,
    },
    /// Adds a server of the cluster, or notes that it has started again.
    RegisterServer(Server),
    /// Removes the settings of servers that have left the cluster.
    ForgetServers(Vec<ServerId>),
    /// Changes the settings of the cluster.
    ConfigureCluster(ClusterConfig),
    /// Turns automatic sharding on or off.
    SetSharding(Option<crate::AutomaticSharding>),
    /// Ends the connections of a user.
    DisconnectUser {
        /// The user.
        name: Text,
        /// The time in milliseconds since 1970.
        now_ms: u64,
    },
    /// Raises the level of the cluster to that of this version.
    RaiseLevel,
    /// Empties the indexes and views that an earlier release has computed differently, so that they are built again.
    RebuildOutdated {
        /// The indexes, with their tables.
        indexes: Vec<(TableId, IndexId)>,
        /// The tables of the views.
        views: Vec<TableId>,
    },
    /// Creates a database.
    CreateDatabase {
        /// Its id, which must not be in use.
        id: DatabaseId,
        /// Its name.
        name: Text,
    },
    /// Renames a database.
    RenameDatabase {
        /// The database.
        id: DatabaseId,
        /// Its new name.
        name: Text,
    },
    /// Sets what a database is to SQL.
    SetDatabaseKind(DatabaseId, DatabaseKind),
    /// Sets aside so many numbers of trees for a [branch](crate::CatalogBranch).
    ReserveTrees(u64),
    /// Drops a database and its tables.
    DropDatabase(DatabaseChoice),
    /// Creates a table.
    CreateTable {
        /// Its id, which must not be in use.
        id: TableId,
        /// The name of its database.
        database: Text,
        /// Its name.
        name: Text,
        /// Its settings.
        options: Box<TableOptions>,
        /// The id of the index of expiry times, if documents expire.
        expiry: IndexId,
        /// The ids of the indexes of new rollups.
        rollups: Vec<IndexId>,
    },
    /// Changes the settings of a table.
    ConfigureTable {
        /// The table.
        id: TableId,
        /// The changes.
        edit: Box<TableEdit>,
        /// The id of the index of expiry times, if the rule changes.
        expiry: IndexId,
        /// The ids of the indexes of new rollups.
        rollups: Vec<IndexId>,
        /// The version of the verified proposal, if the declarations change.
        proposal: u64,
    },
    /// Makes writes observe further declarations, until they are confirmed or withdrawn.
    ProposeDeclarations {
        /// The table.
        table: TableId,
        /// The declarations.
        definition: Box<Definition>,
    },
    /// Withdraws proposed declarations.
    WithdrawDeclarations {
        /// The table.
        table: TableId,
        /// The version of the proposal.
        version: u64,
    },
    /// Sets declarations that the documents are known to meet.
    SetDeclarations {
        /// The table.
        table: TableId,
        /// The declarations.
        definition: Box<Definition>,
    },
    /// Notes the fields that have to be removed from the documents of a table.
    SetLeftovers {
        /// The table.
        table: TableId,
        /// The fields.
        fields: Vec<Text>,
    },
    /// Makes a change of columns take effect, whose fields the documents have. The same sequence sets the declarations.
    ReviseTable(TableId, Box<Revision>),
    /// Fails if the name, the declarations or the indexes of a table differ from this earlier version of it.
    ExpectTable(Arc<Table>),
    /// Gives a staged table its name.
    PublishTable {
        /// The staged table.
        id: TableId,
        /// Its name.
        name: Text,
        /// The table of the same database that is dropped for it.
        replaced: Option<TableId>,
    },
    /// Turns a table that the same sequence has created into a view.
    StartView(Box<ViewDefinition>),
    /// Executes all of these commands about tables, or none.
    Sequence(Vec<Command>),
    /// Creates the table that a rollup is written to.
    CreateRollupTarget {
        /// The table that the rollup aggregates.
        source: TableId,
        /// The rollup.
        rollup: IndexId,
        /// The id of the new table, which must not be in use.
        target: TableId,
    },
    /// Gives all servers equally many partitions of a table.
    RebalanceTable(TableId),
    /// Moves a table between groups, or groups between servers.
    Partition(crate::PartitionStep),
    /// Moves replicas of a table to other servers. Does nothing if it was dropped.
    MoveReplicas {
        /// The table.
        table: TableId,
        /// The servers that are about to be removed.
        leaving: Vec<crate::ServerId>,
    },
    /// Deletes documents that no server has any more, and builds the indexes of their table again.
    EraseDocuments {
        /// The table.
        table: TableId,
        /// The encoded primary keys.
        keys: Vec<Bytes>,
        /// Whether they were in cold files, and not on other servers.
        are_cold: bool,
        /// New ids for the indexes, including those of rollups and expiry times.
        indexes: Vec<IndexId>,
    },
    /// Drops a table.
    DropTable(TableChoice),
    /// Creates a secondary index.
    CreateIndex {
        /// Its id, which must not be in use.
        id: IndexId,
        /// The table.
        table: TableId,
        /// The definition of the index.
        options: Box<IndexOptions>,
    },
    /// Drops a secondary index.
    DropIndex {
        /// The table.
        table: TableId,
        /// The index.
        name: Text,
    },
    /// Renames a secondary index. Does nothing if both names are the same.
    RenameIndex {
        /// The table.
        table: TableId,
        /// The current name.
        old: Text,
        /// The new name.
        new: Text,
        /// Whether to drop an index that has the new name.
        overwrite: bool,
    },
    /// Records whether the tree of an index is complete. Does nothing if the index was dropped.
    MarkIndex {
        /// The table.
        table: TableId,
        /// The index.
        index: IndexId,
        /// Whether it is complete.
        ready: bool,
    },
    /// Sets or removes a write hook.
    SetWriteHook {
        /// The table.
        table: TableId,
        /// The hook.
        hook: Option<WriteHookConfig>,
    },
    /// Adds a version of a plugin with its code.
    InstallPlugin(Arc<Plugin>, Bytes),
    /// Removes the version of a plugin with this id.
    RemovePlugin(Text),
    /// Adds or replaces a storage.
    PutStorage(Box<StorageDefinition>),
    /// Removes a storage.
    DropStorage(Text),
    /// Sets whether a table can have cold documents.
    SetTiered(TableId, bool),
    /// Adds a user without permissions.
    CreateUser {
        /// The name.
        name: Text,
        /// The password.
        password: NewPassword,
    },
    /// Adds a user, or changes all its settings apart from the grants.
    PutUser {
        /// The user.
        name: Text,
        /// The password. `None` keeps that of an existing user.
        password: Option<NewPassword>,
        /// The role.
        role: Option<Role>,
        /// When it was deleted, in milliseconds since 1970.
        deleted_at_ms: Option<u64>,
    },
    /// Stores users, each in the place of its expected version.
    ReplaceUsers(Vec<(Option<Arc<User>>, User)>),
    /// Sets or removes the role of a user.
    SetRole {
        /// The user.
        name: Text,
        /// The role.
        role: Option<Role>,
    },
    /// Changes a password.
    SetPassword {
        /// The user.
        name: Text,
        /// The password.
        password: NewPassword,
    },
    /// Removes a user.
    DropUser {
        /// The user.
        name: Text,
    },
    /// Changes some permissions of a user.
    Grant {
        /// The user.
        name: Text,
        /// The level at which the permissions are set.
        scope: Scope,
        /// The changes.
        edit: PermissionsEdit,
    },
}

/// A database, by id or by name.
#[derive(Clone, Debug)]
pub enum DatabaseChoice {
    /// By id.
    Id(DatabaseId),
    /// By name.
    Name(Text),
}

/// A table, by id or by name.
#[derive(Clone, Debug)]
pub enum TableChoice {
    /// By id.
    Id(TableId),
    /// By the names of its database and its own.
    Name(Text, Text),
}

/// What is stored of a password.
#[derive(Clone, Debug)]
pub struct NewPassword {
    /// The credentials that verify it.
    pub credentials: ScramCredentials,
    /// Whether it is not empty.
    pub is_set: bool,
}

/// The next state, and the batch that stores it.
pub(crate) struct Edit {
    pub(crate) state: State,
    pub(crate) batch: Batch,
    /// Only for reading.
    pub(crate) engine: Arc<dyn Engine>,
}

impl Edit {
    /// A new tree number.
    pub(crate) fn new_tree(&mut self) -> TreeId {
        let tree = TreeId(self.state.next_tree);
        self.state.next_tree += 1;
        tree
    }

    /// A new tree for an index. It is in memory if the tree of the documents is.
    pub(crate) fn new_tree_beside(&mut self, documents: TreeId) -> TreeId {
        let tree = self.new_tree();
        if memory_trees::is_in_memory(documents) { memory_trees::in_memory(tree) } else { tree }
    }
}

impl Command {
    /// The users that the command changes.
    pub(crate) fn users(&self) -> Vec<Text> {
        match self {
            Self::CreateUser { name, .. }
            | Self::PutUser { name, .. }
            | Self::SetPassword { name, .. }
            | Self::SetRole { name, .. }
            | Self::DropUser { name }
            | Self::DisconnectUser { name, .. }
            | Self::Grant { name, .. } => vec![name.clone()],
            Self::ReplaceUsers(users) => users.iter().map(|(_, user)| user.name.clone()).collect(),
            _ => Vec::new(),
        }
    }

    /// Changes a copy of the current state, and adds the changed records to its batch. If this
    /// fails, the copy is discarded.
    pub(crate) fn apply(self, edit: &mut Edit) -> Result<(), CatalogError> {
        match self {
            Self::ConfigureServer { id, edit: changes } => server::configure(edit, id, changes),
            Self::RegisterServer(server) => {
                server::register(edit, server);
                Ok(())
            }
            Self::ForgetServers(gone) => {
                server::forget(edit, &gone);
                Ok(())
            }
            Self::ConfigureCluster(cluster) => {
                edit.state.cluster = cluster;
                Ok(())
            }
            Self::SetSharding(sharding) => crate::partitions::set_automatic(edit, sharding),
            Self::RaiseLevel => levels::raise(edit),
            Self::RebuildOutdated { indexes, views } => crate::outdated::rebuild(edit, &indexes, &views),
            Self::CreateDatabase { id, name } => databases::create(edit, id, name),
            Self::RenameDatabase { id, name } => databases::rename(edit, id, name),
            Self::SetDatabaseKind(id, kind) => databases::set_kind(edit, id, kind),
            Self::ReserveTrees(count) => {
                crate::branch::reserve(edit, count);
                Ok(())
            }
            Self::DropDatabase(choice) => databases::remove(edit, &choice),
            Self::CreateTable { id, database, name, options, expiry, rollups } => {
                tables::create(edit, id, &database, name, *options, expiry, &rollups)
            }
            Self::ConfigureTable { id, edit: changes, expiry, rollups, proposal } => {
                tables::configure(edit, id, *changes, expiry, &rollups, proposal)
            }
            Self::ProposeDeclarations { table, definition } => {
                declarations::propose(edit, table, *definition)
            }
            Self::WithdrawDeclarations { table, version } => {
                declarations::withdraw(edit, table, version);
                Ok(())
            }
            Self::SetDeclarations { table, definition } => declarations::set(edit, table, *definition),
            Self::SetLeftovers { table, fields } => declarations::set_leftovers(edit, table, fields),
            Self::ReviseTable(table, revision) => declarations::revise(edit, table, *revision),
            Self::ExpectTable(table) => declarations::expect(&edit.state, &table),
            Self::PublishTable { id, name, replaced } => staging::publish(edit, id, name, replaced),
            Self::StartView(view) => views::start(edit, &view),
            Self::Sequence(commands) => commands.into_iter().try_for_each(|command| command.apply(edit)),
            Self::CreateRollupTarget { source, rollup, target } => {
                rollup_targets::create(edit, source, rollup, target)
            }
            Self::Partition(step) => crate::partitions::apply(edit, step),
            Self::RebalanceTable(id) => crate::partitions::rebalance(edit, id),
            Self::MoveReplicas { table, leaving } => crate::partitions::move_replicas(edit, table, &leaving),
            Self::EraseDocuments { table, keys, are_cold, indexes } => {
                shard_maps::erase(edit, table, &keys, are_cold, &indexes)
            }
            Self::DropTable(choice) => tables::remove(edit, &choice),
            Self::CreateIndex { id, table, options } => indexes::create(edit, id, table, *options),
            Self::DropIndex { table, name } => indexes::remove(edit, table, &name),
            Self::RenameIndex { table, old, new, overwrite } => {
                indexes::rename(edit, table, &old, &new, overwrite)
            }
            Self::MarkIndex { table, index, ready } => indexes::mark(edit, table, index, ready),
            Self::SetWriteHook { table, hook } => indexes::set_write_hook(edit, table, hook),
            Self::InstallPlugin(plugin, code) => plugins::install(edit, plugin, &code),
            Self::RemovePlugin(id) => plugins::remove(edit, &id),
            Self::PutStorage(storage) => cold::put_storage(edit, *storage),
            Self::DropStorage(name) => cold::drop_storage(edit, &name),
            Self::SetTiered(table, is_tiered) => cold::set_tiered(edit, table, is_tiered),
            Self::CreateUser { name, password } => users::create(edit, name, password),
            Self::SetPassword { name, password } => users::set_password(edit, &name, password),
            Self::PutUser { name, password, role, deleted_at_ms } => {
                users::put(edit, name, password, role, deleted_at_ms)
            }
            Self::ReplaceUsers(users) => crate::profiles::replace(edit, users),
            Self::SetRole { name, role } => users::set_role(edit, &name, role),
            Self::DisconnectUser { name, now_ms } => crate::profiles::disconnect(edit, &name, now_ms),
            Self::DropUser { name } => users::remove(edit, &name),
            Self::Grant { name, scope, edit: changes } => users::grant(edit, &name, scope, changes),
        }
    }
}
