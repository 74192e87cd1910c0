//! The objects described by the metadata.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{DatabaseId, IndexId, IndexKind, TableId, TreeId};
use photondb_datum::{Datum, Text};
use photondb_scram::ScramCredentials;
use photondb_table::cold::FlushPolicy;
use photondb_table::{DeclarationLayout, Durability, IndexLayout, TableLayout, ViewLayout};

use crate::declarations::Proposal;
use crate::expiry::Expiry;
use crate::graphql::GraphqlSettings;
use crate::hidden_index::HiddenIndex;
use crate::permissions::Grants;
use crate::profiles::UserProfile;
use crate::role::Role;
use crate::rollup::Rollup;
use crate::rules::TableRules;
use crate::sync::SyncSettings;
use crate::timers::Timers;
use crate::view::DependentView;

/// Identifies a server for as long as its data directory exists.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ServerId(pub u128);

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        TableId(self.0).fmt(f)
    }
}

impl fmt::Debug for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A database.
#[derive(Clone, Debug, PartialEq)]
pub struct Database {
    /// The database.
    pub id: DatabaseId,
    /// Its name.
    pub name: Text,
    /// What it is to SQL.
    pub kind: DatabaseKind,
}

/// What a database is to SQL. ReQL does not distinguish these.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum DatabaseKind {
    /// Both a database and a schema of the other shared ones. ReQL and earlier versions create these.
    #[default]
    Shared,
    /// The result of `CREATE DATABASE`, whose only schemas are its own.
    Separate,
    /// A schema of one database.
    Schema {
        /// That database.
        parent: DatabaseId,
        /// Its name there.
        name: Text,
    },
}

/// A table and its settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    /// The table.
    pub id: TableId,
    /// The database that contains it.
    pub database: DatabaseId,
    /// Its name within the database.
    pub name: Text,
    /// Name of the primary key field.
    pub primary_key: Text,
    /// Whether primary keys may be longer than in RethinkDB.
    pub long_keys: bool,
    /// The tree of its documents.
    pub tree: TreeId,
    /// The durability of writes that do not specify one.
    pub durability: Durability,
    /// How many replicas must confirm a write.
    pub write_acks: WriteAcks,
    /// The servers with its documents. There is at least one shard.
    pub shards: Vec<ShardConfig>,
    /// Whether the shards are Raft groups, and which.
    pub partitioning: crate::Partitioning,
    /// The secondary indexes by name.
    pub indexes: BTreeMap<Text, Arc<Index>>,
    /// The function that is applied to every write.
    pub write_hook: Option<WriteHookConfig>,
    /// How documents expire, if they do.
    pub expiry: Option<Expiry>,
    /// When a stored function is called for it.
    pub timers: Timers,
    /// The tables with aggregates of this one.
    pub rollups: Vec<Rollup>,
    /// The view that it contains.
    pub view: Option<ViewLayout>,
    /// The views that read it.
    pub dependents: Vec<DependentView>,
    /// Which rows restricted users may read and write. Without rules, the table is closed to them.
    pub rules: Option<TableRules>,
    /// How GraphQL serves it, if it does.
    pub graphql: Option<Arc<GraphqlSettings>>,
    /// Its declarations, and the foreign keys that refer to it. `None` if there are neither.
    pub declared: Option<Arc<DeclarationLayout>>,
    /// The indexes that find the rows of a file, one for each column. The records of files have one on their uploader.
    pub file_indexes: Vec<HiddenIndex>,
    /// The change of its declarations that is being verified.
    pub proposal: Option<Proposal>,
    /// When and where its documents are flushed.
    pub cold: Option<FlushPolicy>,
    /// Whether it can have cold documents. With a policy that only flushes on request, that begins at the first flush. After the
    /// removal of the policy, it lasts until all documents are back.
    pub is_tiered: bool,
    /// How others follow it.
    pub sync: SyncSettings,
    /// Arbitrary data that the user stores with the table's settings. Null unless set.
    pub data: Datum,
}

impl Table {
    /// The hidden indexes of its rules.
    pub fn rule_indexes(&self) -> &[HiddenIndex] {
        self.rules.as_ref().map_or(&[], |rules| &rules.indexes)
    }

    /// The hidden indexes of its rules, its files and its timers.
    pub fn hidden_indexes(&self) -> impl Iterator<Item = &HiddenIndex> {
        self.rule_indexes().iter().chain(&self.file_indexes).chain(&self.timers.index)
    }

    pub(crate) fn hidden_indexes_mut(&mut self) -> impl Iterator<Item = &mut HiddenIndex> {
        let of_rules = self.rules.iter_mut().flat_map(|rules| &mut rules.indexes);
        of_rules.chain(&mut self.file_indexes).chain(&mut self.timers.index)
    }

    /// The trees of its documents and indexes.
    pub(crate) fn trees(&self) -> impl Iterator<Item = TreeId> {
        let indexes = self.indexes.values().map(|index| index.tree);
        let expiry = self.expiry.iter().map(|expiry| expiry.tree);
        let rollups = self.rollups.iter().map(|rollup| rollup.tree);
        let views =
            self.view.iter().map(|view| view.tree).chain(self.dependents.iter().map(|view| view.notes));
        let hidden = self.hidden_indexes().map(|index| index.tree);
        let log = self.sync.change_log.map(|log| log.tree);
        std::iter::once(self.tree)
            .chain(indexes)
            .chain(expiry)
            .chain(rollups)
            .chain(views)
            .chain(hidden)
            .chain(log)
    }

    /// The trees that are in its groups if it is partitioned. Its change log, its rollups and the notes for views stay in the root.
    pub fn row_trees(&self) -> impl Iterator<Item = TreeId> {
        let log = self.sync.change_log.map(|log| log.tree);
        let derived = self
            .rollups
            .iter()
            .map(|rollup| rollup.tree)
            .chain(self.dependents.iter().map(|view| view.notes));
        let in_root: Vec<_> = derived.chain(log).collect();
        self.trees().filter(move |tree| !in_root.contains(tree))
    }

    /// Its layout with only these trees.
    pub fn layout_in_groups(&self) -> TableLayout {
        let mut layout = TableLayout { partitions: None, change_log: None, ..self.layout() };
        layout.indexes.retain(|index| !index.stays_in_root());
        layout
    }

    /// The description of the table that is needed to open it.
    pub fn layout(&self) -> TableLayout {
        let indexes = self.indexes.values().map(|index| index.layout());
        let indexes = indexes.chain(self.rule_indexes().iter().map(HiddenIndex::rule_layout));
        let indexes = indexes.chain(self.file_indexes.iter().map(HiddenIndex::file_layout));
        let indexes = indexes.chain(self.timers.index_layout());
        let notes = self.dependents.iter().map(|view| ViewLayout::notes_index(view.notes));
        let views = notes.chain(self.view.iter().map(ViewLayout::state_index));
        TableLayout {
            id: self.id,
            primary_key: self.primary_key.clone(),
            long_keys: self.long_keys,
            tree: self.tree,
            durability: self.durability,
            indexes: indexes.chain(self.rollups.iter().map(Rollup::layout)).chain(views).collect(),
            write_hook: self.write_hook.as_ref().map(|hook| hook.function.clone()),
            expiry: self.expiry.as_ref().map(Expiry::layout),
            declarations: self.declared.clone(),
            is_tiered: self.is_tiered,
            change_log: self.sync.change_log,
            is_replica: self.sync.is_replica,
            partitions: self.partitioning.layout(),
        }
    }
}

/// A secondary index.
#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    /// The index.
    pub id: IndexId,
    /// Its name.
    pub name: Text,
    /// The tree of its entries.
    pub tree: TreeId,
    /// Its kind.
    pub kind: IndexKind,
    /// The stored function. Its format is only known to the evaluator.
    pub function: Bytes,
    /// The text that describes the index in its status.
    pub query: Text,
    /// Whether the tree is complete. For the progress, see
    /// [`photondb_table::Shards::index_progress`].
    pub ready: bool,
}

impl Index {
    /// The description of the index that is needed to open it.
    pub fn layout(&self) -> IndexLayout {
        IndexLayout {
            id: self.id,
            name: self.name.clone(),
            tree: self.tree,
            kind: self.kind.clone(),
            function: self.function.clone(),
            ready: self.ready,
        }
    }
}

/// How many replicas must confirm a write before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum WriteAcks {
    /// A single replica.
    Single,
    /// A majority of the replicas.
    #[default]
    Majority,
}

/// The servers on which a shard of a table is placed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardConfig {
    /// The server with the primary replica.
    pub primary: ServerId,
    /// The servers with a replica, including the primary.
    pub replicas: Vec<ServerId>,
    /// Those with a non-voting replica.
    pub nonvoting: Vec<ServerId>,
    /// The replicas that were asked for each tag, if it is a partition and tags were named. Healing may depart from them for a while.
    pub request: Option<Arc<crate::Replicas>>,
}

/// A table's write hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteHookConfig {
    /// The stored function. Its format is only known to the evaluator.
    pub function: Bytes,
    /// The text that describes the hook in its status.
    pub query: Text,
}

/// A user account.
#[derive(Clone, Debug, PartialEq)]
pub struct User {
    /// The name.
    pub name: Text,
    /// The credentials that verify the password.
    pub credentials: ScramCredentials,
    /// Whether the password is not empty.
    pub has_password: bool,
    /// The permissions of the user.
    pub grants: Grants,
    /// The role, which adds to the grants or restricts them.
    pub role: Option<Role>,
    /// When the user was deleted, in milliseconds since 1970. It then has no logins and permissions, but keeps its name.
    pub deleted_at_ms: Option<u64>,
    /// The properties that SQL sets.
    pub profile: UserProfile,
}

/// A server and its settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Server {
    /// The server.
    pub id: ServerId,
    /// Its name.
    pub name: Text,
    /// Its tags in their order. The default is `default`.
    pub tags: Vec<Text>,
    /// The size of its page cache.
    pub cache: CacheSetting,
    /// When its process started, in milliseconds since 1970. 0 outside of a cluster.
    pub started_ms: u64,
    /// The [`LEVEL`](crate::LEVEL) of its program. 0 outside of a cluster.
    pub level: u64,
}

/// The size of a server's page cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheSetting {
    /// In bytes. `None` lets the server choose.
    pub bytes: Option<u64>,
    /// Whether the size is from the command line, and only holds until the server stops.
    pub is_temporary: bool,
}

/// Settings of the cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ClusterConfig {
    /// Time in seconds after which an unresponsive server counts as disconnected.
    pub heartbeat_timeout_seconds: f64,
}

impl Default for ClusterConfig {
    fn default() -> Self {
        Self { heartbeat_timeout_seconds: 10.0 }
    }
}
