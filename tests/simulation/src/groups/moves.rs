//! Moves of tables to other groups.

use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_protocol::coordinator::Coordinator;
use photondb_protocol::leader::{self, Leader, Load};
use photondb_protocol::records::maintenance;
use photondb_protocol::table_move::{self, Mover};
use photondb_protocol::{CommitId, Cut, ROOT_GROUP};
use photondb_storage::Fork;
use photondb_table::TableError;

use super::catalog::{Catalog, Home, MOVING_TABLES};
use super::executor::join_all;
use super::host::Host;
use super::root::RootLeader;
use super::tables::{Query, Rows, Table};
use super::view::View;
use super::world::{GROUPS, World};
use super::{Result, clients};

const ROWS_PER_LOAD: usize = 3;

struct Move {
    host: Rc<Host>,
    root: RootLeader,
    table: Table,
    source: Home,
    target: Home,
    uncopied: Range<u64>,
    /// The rows up to whose changes the keys have been noted. Comparing them takes the place of a feed.
    followed: Rows,
    noted: BTreeSet<u64>,
    loads: u64,
}

struct Fence {
    root: RootLeader,
    id: CommitId,
}

impl Drop for Fence {
    fn drop(&mut self) {
        self.root.ledger(|ledger| ledger.end(self.id));
    }
}

/// Begins to move any table. This overtakes an earlier move of it.
pub(super) fn begin(world: &World) {
    if let Some(term) = world.leader(ROOT_GROUP) {
        let table = world.choose(&MOVING_TABLES);
        Rc::clone(&term.host).begin(
            "a move",
            Duration::from_millis(50),
            Box::pin(run(RootLeader(term), table)),
        );
    }
}

async fn run(root: RootLeader, table: Table) -> Result<()> {
    let host = Rc::clone(&root.0.host);
    let choose_target = |catalog: &mut Catalog| {
        let source = catalog.home(table).clone();
        let free: Vec<_> = GROUPS.into_iter().filter(|group| !source.groups.contains(group)).collect();
        let groups = if host.world.one_in(2) { vec![host.world.choose(&free)] } else { free };

        let target = Home { groups, version: catalog.version };
        catalog.placement_mut(table).target = Some(target.clone());
        Ok((source, target))
    };
    let (source, target) = change_catalog(&root, choose_target).await?;

    let mut mover = Move {
        host,
        root,
        table,
        source,
        target,
        uncopied: table.keys(),
        followed: Rows::new(),
        noted: BTreeSet::new(),
        loads: 0,
    };
    mover.followed = mover.logged_rows().await?;
    table_move::run(&mut mover).await
}

async fn change_catalog<T>(root: &RootLeader, change: impl FnOnce(&mut Catalog) -> Result<T>) -> Result<T> {
    let fork = Fork::new(root.root());
    let mut catalog = Catalog::load(fork.snapshot().as_ref())?;
    catalog.version += 1;
    let result = change(&mut catalog)?;

    let mut batch = maintenance();
    catalog.put(&mut batch);
    if root.0.log(&[], batch, Some(fork)).await? { Ok(result) } else { Err(TableError::Conflict) }
}

impl Move {
    async fn read(&self, cut: Cut, query: Query) -> Result<Rows> {
        Ok(View::new(&self.host, cut, self.root.root()).read(self.table, query).await?.rows)
    }

    async fn logged_rows(&self) -> Result<Rows> {
        self.read(Cut::LoggedNewest, Query::Range(self.table.keys())).await
    }

    async fn copy(&mut self, keys: Vec<u64>) -> Result<()> {
        let rows = self.read(Cut::Newest, Query::Keys(keys)).await?;
        self.loads += 1;

        let load = |&group: &GroupId| {
            let rows = rows.iter().filter(|(key, _)| self.target.group_of(**key) == group);
            let load = Load {
                table: self.target.version_of(self.table),
                attempt: self.target.version,
                number: self.loads,
                rows: rows.map(|(key, row)| row.stored(*key)).collect(),
            };
            self.host.ask(group, async move |replica| {
                let term = replica.term()?;
                term.catch_up(load.attempt).await?;
                leader::load(&*term, load.clone()).await
            })
        };
        join_all(self.target.groups.iter().map(load)).await.into_iter().collect()
    }
}

impl Mover for Move {
    type Fence = Fence;

    fn now(&self) -> Duration {
        self.host.now()
    }

    async fn copy_next_rows(&mut self) -> Result<bool> {
        let keys = self.uncopied.by_ref().take(ROWS_PER_LOAD).collect();
        self.copy(keys).await?;
        Ok(!self.uncopied.is_empty())
    }

    async fn copy_changed_rows(&mut self) -> Result<()> {
        // Otherwise, the notes lag.
        if self.host.world.one_in(4) {
            self.wait_for_changes().await?;
        }
        let keys = std::mem::take(&mut self.noted);
        if keys.is_empty() { Ok(()) } else { self.copy(keys.into_iter().collect()).await }
    }

    async fn indexed_version(&mut self) -> Result<Option<u64>> {
        if self.host.world.one_in(4) {
            self.host.sleep(Duration::from_millis(20)).await;
            return Ok(None);
        }
        Ok(Some(self.source.version))
    }

    async fn fence(&mut self) -> Result<Fence> {
        clients::begin_burst(&self.host.world);
        self.host.world.sleep_up_to(Duration::from_millis(100)).await;

        let id = self.root.new_commit_id();
        self.root.ledger(|ledger| ledger.begin(id));
        let fence = Fence { root: self.root.clone(), id };

        let table = self.table.id();
        let set = |&group: &GroupId| {
            self.host.ask(group, async move |replica| leader::fence(&*replica.term()?, table, id).await)
        };
        join_all(self.source.groups.iter().map(set)).await.into_iter().collect::<Result<()>>()?;
        Ok(fence)
    }

    async fn wait_for_changes(&mut self) -> Result<()> {
        let rows = self.logged_rows().await?;
        self.noted.extend(rows.keys().filter(|key| self.followed.get(key) != rows.get(key)));
        self.followed = rows;
        Ok(())
    }

    async fn switch(&mut self, _version: u64) -> Result<bool> {
        let world = &self.host.world;
        // As if the table's settings had changed.
        if world.one_in(8) {
            return Ok(false);
        }

        let switch = |catalog: &mut Catalog| {
            let placement = catalog.placement_mut(self.table);
            placement.home =
                placement.target.take_if(|target| *target == self.target).ok_or(TableError::Moved)?;
            Ok(())
        };
        clients::begin_before_switch(&self.host, self.table);
        change_catalog(&self.root, switch).await?;
        world.note(self.host.number, format_args!("{:?} has moved to {:?}", self.table, self.target));
        world.summary.borrow_mut().moves += 1;

        clients::begin_after_switch(world, self.table);
        Ok(true)
    }
}
