//! An immutable state of the metadata.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use photondb_base::{DatabaseId, LogPosition, TableId};
use photondb_datum::Text;
use photondb_table::cold::StorageDefinition;

use crate::chunked_map::ChunkedMap;
use crate::error::CatalogError;
use crate::model::{ClusterConfig, Database, Index, Server, ServerId, Table, User};
use crate::placement::Work;
use crate::plugins::PluginList;
use crate::profiles::LinkedUsers;
use crate::staging::is_staged;
use crate::table_entry::TableEntry;
use crate::table_set::TableSet;
use crate::temporary::is_temporary_database;

/// The database of the system tables, which are not stored on disk.
pub const SYSTEM_DATABASE: &str = "rethinkdb";

/// Its id, which is the same on every server and in RethinkDB.
pub const SYSTEM_DATABASE_ID: DatabaseId = DatabaseId(0xb99b_9572_8e53_5fef_9a2b_5e6a_ba3e_df1c);

/// A table before and after a change.
pub type Changed<'a> = (Option<&'a Arc<Table>>, Option<&'a Arc<Table>>);

/// All metadata at one time. Immutable.
#[derive(Clone, Debug)]
pub struct State {
    /// The format of the stored metadata.
    pub(crate) format_version: u64,
    pub(crate) version: u64,
    /// Identifies a state of a branch. 0 for one that is stored.
    pub(crate) private_id: u64,
    pub(crate) server: Arc<Server>,
    /// The other registered servers of the cluster.
    pub(crate) others: Arc<[Arc<Server>]>,
    /// Whether this server belongs to a cluster.
    pub(crate) is_member: bool,
    /// The [level](crate::LEVEL) of the cluster.
    pub(crate) level: u64,
    /// The [revision](crate::outdated) of the evaluator that all indexes and views agree with.
    pub(crate) revision: u64,
    /// The work of all servers, once it was needed.
    pub(crate) work: Option<Arc<Work>>,
    pub(crate) cluster: ClusterConfig,
    pub(crate) sharding: Option<crate::AutomaticSharding>,
    pub(crate) databases: BTreeMap<Text, Arc<Database>>,
    pub(crate) databases_by_id: HashMap<DatabaseId, Arc<Database>>,
    pub(crate) tables: TableSet,
    pub(crate) users: Arc<ChunkedMap<Text, Arc<User>>>,
    pub(crate) linked_users: Arc<LinkedUsers>,
    pub(crate) plugins: PluginList,
    pub(crate) storages: Arc<BTreeMap<Text, Arc<StorageDefinition>>>,
    pub(crate) next_tree: u64,
    /// The log position of the command that created the state. 0 if it was loaded.
    pub(crate) position: LogPosition,
    /// The servers of the cluster, if there is one. Not stored.
    pub(crate) members: Arc<[ClusterMember]>,
}

/// The condition of a server of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterMember {
    /// Its id.
    pub id: ServerId,
    /// Its name.
    pub name: Text,
    /// Whether it runs the queries.
    pub is_leader: bool,
    /// Whether it counts towards the majority. A new server does not, until it has copied the data.
    pub votes: bool,
    /// Whether it has copied the data, and wants no vote.
    pub is_nonvoting: bool,
    /// Whether it is connected and has copied the data.
    pub is_ready: bool,
    /// Whether the leader reaches it.
    pub is_connected: bool,
    /// Whether its disk is full, so that it stores no changes.
    pub is_full: bool,
}

impl State {
    /// The version. Every change raises it. The states of branches have versions of their own, above all stored ones.
    pub fn version(&self) -> u64 {
        self.version.max(self.private_id)
    }

    /// The log position of the command that created the state. The state is durable when this
    /// position is. Loaded states always are.
    pub fn position(&self) -> LogPosition {
        self.position
    }

    /// This server.
    pub fn server(&self) -> &Arc<Server> {
        &self.server
    }

    /// All servers whose settings are known, beginning with this one.
    pub fn servers(&self) -> impl Iterator<Item = &Arc<Server>> {
        std::iter::once(&self.server).chain(self.others.iter())
    }

    /// A server by id.
    pub fn server_by_id(&self, id: ServerId) -> Option<&Arc<Server>> {
        self.servers().find(|server| server.id == id)
    }

    /// What is known about the condition of a server. `None` for a server outside of a cluster.
    pub fn member(&self, id: ServerId) -> Option<&ClusterMember> {
        self.members.iter().find(|member| member.id == id)
    }

    /// Whether a server can be reached.
    pub fn is_connected(&self, id: ServerId) -> bool {
        id == self.server.id || self.member(id).is_some_and(|member| member.is_connected)
    }

    /// Whether this server describes a cluster that has lost its majority, and so has no leader.
    pub fn is_majority_lost(&self) -> bool {
        !self.members.is_empty() && !self.members.iter().any(|member| member.is_leader)
    }

    /// The servers of the cluster. Empty for a server outside of a cluster.
    pub fn members(&self) -> &[ClusterMember] {
        &self.members
    }

    /// The settings of the cluster.
    pub fn cluster(&self) -> &ClusterConfig {
        &self.cluster
    }

    /// The databases in the order of their names, without the system database.
    pub fn databases(&self) -> impl ExactSizeIterator<Item = &Arc<Database>> {
        self.databases.values()
    }

    /// The result of `dbList`: the sorted names, with the system database and without temporary ones.
    pub fn database_names(&self) -> Vec<Text> {
        let mut names: Vec<Text> =
            self.databases.keys().filter(|name| !is_temporary_database(name)).cloned().collect();
        let system = Text::from(SYSTEM_DATABASE);
        let at = names.partition_point(|name| *name < system);
        names.insert(at, system);
        names
    }

    /// Finds a database by name. Does not include the system database.
    pub fn database(&self, name: &str) -> Result<&Arc<Database>, CatalogError> {
        self.databases.get(name).ok_or_else(|| CatalogError::NoDatabase(name.to_owned()))
    }

    /// A database by id.
    pub fn database_by_id(&self, id: DatabaseId) -> Option<&Arc<Database>> {
        self.databases_by_id.get(&id)
    }

    /// The tables of a database in the order of their names.
    pub fn tables_of(&self, database: DatabaseId) -> impl Iterator<Item = &Arc<Table>> {
        self.tables
            .of_database(database)
            .filter(|entry| !is_staged(&entry.name))
            .filter_map(|entry| entry.table())
    }

    /// The names of the tables of a database, in order.
    pub fn table_names(&self, database: DatabaseId) -> impl Iterator<Item = Text> {
        self.tables.names(database).filter(|name| !is_staged(name))
    }

    /// All tables, in the order of their ids.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.all().filter_map(|entry| entry.table())
    }

    /// The views, and the tables with unfinished indexes, expiring or cold documents, rollups or proposals.
    pub fn unsettled_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.unsettled().filter_map(|entry| entry.table())
    }

    /// The tables whose rules have `with` or `references`. Fails if the record of any table cannot be read.
    pub fn tables_with_dependent_rules(&self) -> Result<&[Arc<Table>], CatalogError> {
        Ok(self.tables.with_dependent_rules()?)
    }

    /// Number of tables.
    pub fn table_count(&self) -> usize {
        self.tables.count()
    }

    /// The tables that differ in a newer state, each as before and after. `None` if the table does
    /// not exist in one of the states. The costs are proportional to the number of changes.
    pub fn changed_tables<'a>(&'a self, newer: &'a Self) -> Vec<Changed<'a>> {
        let entries = self.tables.differences(&newer.tables);
        let table = |entry: Option<&'a Arc<TableEntry>>| entry.and_then(|entry| entry.table());
        entries.into_iter().map(|(old, new)| (table(old), table(new))).collect()
    }

    /// Finds a table by the names of its database and its own.
    pub fn table(&self, database: &str, name: &str) -> Result<&Arc<Table>, CatalogError> {
        let found = self.database(database)?;
        self.table_in(found, name)
    }

    /// Finds a table in a database.
    pub fn table_in(&self, database: &Database, name: &str) -> Result<&Arc<Table>, CatalogError> {
        let entry = self.tables.find(database.id, name).filter(|_| !is_staged(name)).ok_or_else(|| {
            CatalogError::NoTable { database: database.name.to_string(), table: name.to_owned() }
        })?;
        entry.try_table()?.ok_or(CatalogError::Damaged("the record of a table"))
    }

    /// A table by id.
    pub fn table_by_id(&self, id: TableId) -> Option<&Arc<Table>> {
        self.tables.find_id(id)?.table()
    }

    /// The name of a table's database.
    pub fn database_name(&self, table: &Table) -> Text {
        self.databases_by_id.get(&table.database).map(|database| database.name.clone()).unwrap_or_default()
    }

    /// Finds an index for a read. Fails with "was not found".
    pub fn index<'a>(&self, table: &'a Table, name: &str) -> Result<&'a Arc<Index>, CatalogError> {
        table.indexes.get(name).ok_or_else(|| CatalogError::IndexNotFound {
            index: name.to_owned(),
            database: self.database_name(table).to_string(),
            table: table.name.to_string(),
        })
    }

    /// The users, in the order of their names. Always includes `admin`.
    pub fn users(&self) -> impl ExactSizeIterator<Item = &Arc<User>> {
        self.users.values()
    }

    /// A user by name.
    pub fn user(&self, name: &str) -> Option<&Arc<User>> {
        self.users.get(name)
    }

    /// Makes this the state of a server of a cluster. If the cluster does not know its settings yet, it has those of
    /// its former data, or those that are given.
    pub(crate) fn with_member(mut self, given: &Server) -> Self {
        let registered = self.others.iter().find(|server| server.id == given.id).cloned();
        let others = self.others.iter().filter(|server| server.id != given.id).cloned();
        self.others = others.collect();
        self.server = registered.unwrap_or_else(|| {
            let former = (self.server.id == given.id).then(|| Server::clone(&self.server));
            let server = former.unwrap_or_else(|| given.clone());
            Arc::new(Server { name: given.name.clone(), started_ms: 0, ..server })
        });
        self.is_member = true;
        self
    }

    /// The work of all servers, apart from a table that is placed again.
    pub(crate) fn work_without(&self, table: Option<&Table>) -> Work {
        let mut work = match &self.work {
            Some(work) => Work::clone(work),
            // With a single server, there is no choice.
            None if self.others.is_empty() => return Work::default(),
            None => {
                let mut work = Work::default();
                self.tables().for_each(|table| work.add(table));
                work
            }
        };
        if let Some(table) = table {
            work.remove(table);
        }
        work
    }

    /// Notes that a table has changed.
    pub(crate) fn note_work(&mut self, old: Option<&Table>, new: Option<&Table>) {
        let Some(work) = &mut self.work else { return };
        let work = Arc::make_mut(work);
        if let Some(old) = old {
            work.remove(old);
        }
        if let Some(new) = new {
            work.add(new);
        }
    }

    /// Makes versions refuse the data that do not know a format.
    pub(crate) fn require_format(&mut self, version: u64) {
        self.format_version = self.format_version.max(version);
    }

    pub(crate) fn put_database(&mut self, database: Arc<Database>) {
        if let Some(old) = self.databases_by_id.insert(database.id, database.clone()) {
            self.databases.remove(&old.name);
        }
        self.databases.insert(database.name.clone(), database);
    }

    pub(crate) fn remove_database(&mut self, database: &Database) {
        self.databases.remove(&database.name);
        self.databases_by_id.remove(&database.id);
        self.tables.remove_database(database.id);
        self.work = None;
    }
}
