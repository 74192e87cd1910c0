//! Naming other servers in the settings of a table, when servers leave or a user rebalances it.

use std::cell::LazyCell;
use std::sync::Arc;

use photondb_base::TableId;

use crate::catalog::{Applied, Catalog, CatalogEditor};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{Server, ServerId, ShardConfig};
use crate::shard_maps;
use crate::state::State;
use crate::tables::store;

impl CatalogEditor<'_> {
    /// Executes `rebalance`: gives all servers with the same tags equally many partitions of a table.
    pub fn rebalance_table(&self, id: TableId) -> Result<Applied<()>, CatalogError> {
        Ok(self.execute(Command::RebalanceTable(id))?.map(|_, _| ()))
    }
}

impl Catalog {
    /// Moves the replicas of a table from servers that are gone or leaving to others, as far as there are enough. The
    /// remaining ones move when further servers have joined. Returns whether any has moved.
    pub fn move_replicas(&self, table: TableId, leaving: &[ServerId]) -> Result<bool, CatalogError> {
        let state = self.state();
        let is_needed =
            state.table_by_id(table).is_some_and(|table| moved(&state, table, leaving) != table.shards);
        if is_needed {
            self.edit().execute(Command::MoveReplicas { table, leaving: leaving.to_vec() })?;
        }
        Ok(is_needed)
    }
}

pub(crate) fn move_replicas(edit: &mut Edit, id: TableId, leaving: &[ServerId]) -> Result<(), CatalogError> {
    let Some(mut table) = edit.state.table_by_id(id).map(|table| (**table).clone()) else { return Ok(()) };
    table.shards = moved(&edit.state, &table, leaving);
    shard_maps::follow_servers(edit, &table)?;
    store(edit, table);
    Ok(())
}

/// Hashes keep the partitions equally large, so only their servers can be uneven.
pub(crate) fn rebalance(edit: &mut Edit, id: TableId) -> Result<(), CatalogError> {
    let table = edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?;
    for table in edit.state.rebalanced_with(table) {
        let mut table = Arc::unwrap_or_clone(table);
        table.shards = balanced(&edit.state, &table);
        store(edit, table);
    }
    Ok(())
}

impl State {
    /// Whether the tags of a table allow its rows on a server.
    pub(crate) fn may_store(&self, table: &crate::Table, server: &Server) -> bool {
        table.partitioning.by.is_none() || self.may_take(&table.shards, server)
    }

    /// Tags keep the rows of partitions off other servers. So a replica only moves to a server with a tag that was asked for, or
    /// without a request, to one that is like one of their own.
    pub fn may_take(&self, shards: &[ShardConfig], server: &Server) -> bool {
        if let Some(request) = shards.first().and_then(|shard| shard.request.as_ref()) {
            return request.tag_of(server).is_some();
        }
        let own = shards.iter().flat_map(|shard| &shard.replicas).filter_map(|id| self.server_by_id(*id));
        let mut own = own.peekable();
        own.peek().is_none() || own.any(|own| own.tags.iter().all(|tag| server.tags.contains(tag)))
    }

    /// Whether a server can expect replicas of partitions that no group names yet: those of a removed server, or those
    /// that the settings of a table give it.
    pub fn is_due_for_partitions(&self, id: ServerId) -> bool {
        let Some(server) = self.server_by_id(id) else { return self.partitioned_tables().next().is_some() };
        let mut tables = self.partitioned_tables().filter(|table| table.partitioning.by.is_some());
        tables.any(|table| {
            table.shards.iter().enumerate().any(|(number, wanted)| {
                if wanted.replicas.contains(&id) {
                    let mut groups = table.partitioning.sets().filter_map(|set| set.shards.get(number));
                    return !groups.any(|group| group.replicas.contains(&id));
                }
                let has_vacancy = wanted.replicas.iter().any(|replica| self.server_by_id(*replica).is_none());
                has_vacancy && self.may_store(table, server)
            })
        })
    }

    /// The tables whose replicas move if a partitioned table is rebalanced. Empty if it is balanced.
    ///
    /// The tables of its database in the same groups go with it, because it would have to be copied to leave them.
    pub fn rebalanced_with(&self, table: &crate::Table) -> Vec<Arc<crate::Table>> {
        if table.partitioning.home.is_none() || balanced(self, table) == table.shards {
            return Vec::new();
        }
        let shares_groups = |other: &&Arc<crate::Table>| {
            other.database == table.database
                && other.shards == table.shards
                && other.partitioning.home == table.partitioning.home
        };
        self.partitioned_tables().filter(shares_groups).cloned().collect()
    }

    /// Whether only servers with other tags could take one of the replicas that a server has of a table.
    pub fn lacks_tagged_successor(&self, table: &crate::Table, leaving: ServerId) -> bool {
        table.shards.iter().filter(|shard| shard.replicas.contains(&leaving)).any(|shard| {
            let mut free = self.servers().filter(|server| !shard.replicas.contains(&server.id)).peekable();
            free.peek().is_some() && !free.any(|server| self.may_store(table, server))
        })
    }
}

/// The servers that can take a replica.
fn ready_servers<'a>(state: &'a State, leaving: &[ServerId]) -> Vec<&'a Server> {
    let is_ready = |server: &&Server| state.member(server.id).is_some_and(|member| member.is_ready);
    let staying = state.servers().map(AsRef::as_ref).filter(|server: &&Server| !leaving.contains(&server.id));
    staying.filter(is_ready).collect()
}

/// The shards of a table without the servers that are gone or leaving, as far as others can take their places.
fn moved(state: &State, table: &crate::Table, leaving: &[ServerId]) -> Vec<ShardConfig> {
    let mut shards = table.shards.clone();
    // All servers have the documents of such a table. Automatic sharding still corrects the name of a lost one, for its status.
    let is_healing = state.sharding.is_some() && !leaving.is_empty();
    if table.is_on_all_servers() && !is_healing {
        return shards;
    }
    let targets = ready_servers(state, leaving);
    let request = LazyCell::new(|| table.partitioning.by.and_then(|_| state.request_of(&table.shards)));
    for number in 0..shards.len() {
        for from in shards[number].replicas.clone() {
            let known = state.server_by_id(from);
            if known.is_some() && !leaving.contains(&from) {
                continue;
            }
            let free = targets.iter().filter(|server| !shards[number].replicas.contains(&server.id));
            let free = free.filter(|server| state.may_store(table, server));
            let has_other_tags = |server: &Server| known.is_some_and(|from| from.tags != server.tags);
            let rank = |server: &Server| {
                let shortfall = state.shortfall_after(&shards[number], request.as_deref(), from, server.id);
                (
                    state.is_full(server.id),
                    shortfall,
                    has_other_tags(server),
                    load(&shards, server.id),
                    server.id,
                )
            };
            if let Some(to) = free.min_by_key(|server| rank(server)) {
                shards[number].replace(from, to.id);
                state.keep_request(&mut shards, request.as_ref());
            }
        }
    }
    shards
}

/// The shards of a table with equally many replicas on all servers with the same tags.
fn balanced(state: &State, table: &crate::Table) -> Vec<ShardConfig> {
    let mut shards = moved(state, table, &[]);
    let servers = ready_servers(state, &[]);
    while let Some((number, from, to)) = balancing_move(&shards, &servers) {
        shards[number].replace(from, to);
    }
    shards
}

/// The number of replicas on a server.
fn load(shards: &[ShardConfig], server: ServerId) -> usize {
    shards.iter().filter(|shard| shard.replicas.contains(&server)).count()
}

/// A shard, a server with a replica of it, and one with the same tags and at least two replicas fewer.
fn balancing_move(shards: &[ShardConfig], servers: &[&Server]) -> Option<(usize, ServerId, ServerId)> {
    let pairs = servers.iter().flat_map(|from| servers.iter().map(move |to| (from, to)));
    let pairs = pairs.filter(|(from, to)| from.tags == to.tags).map(|(from, to)| (from.id, to.id));
    let difference =
        |(from, to): &(ServerId, ServerId)| load(shards, *from).saturating_sub(load(shards, *to));
    let (from, to) = pairs.max_by_key(difference).filter(|pair| difference(pair) > 1)?;
    let number =
        shards.iter().position(|shard| shard.replicas.contains(&from) && !shard.replicas.contains(&to))?;
    Some((number, from, to))
}

impl ShardConfig {
    /// Gives a server the replica of another one, with the same role.
    pub fn replace(&mut self, from: ServerId, to: ServerId) {
        let servers = self.replicas.iter_mut().chain(&mut self.nonvoting).chain([&mut self.primary]);
        servers.filter(|server| **server == from).for_each(|server| *server = to);
        self.sort();
    }
}

impl crate::Table {
    /// Whether each server stores all of its documents, whichever servers its settings name.
    pub fn is_on_all_servers(&self) -> bool {
        self.shards.len() == 1 && self.partitioning.by.is_none()
    }
}
