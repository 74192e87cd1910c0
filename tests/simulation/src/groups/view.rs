//! The tables of the workload in a view. This takes the place of `photondb-table`, which reads the root and routes the keys.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use photondb_protocol::moment::{self, Extent};
use photondb_protocol::session::Session;
use photondb_protocol::view::{self, TableHome};
use photondb_protocol::{Cut, ROOT_GROUP};
use photondb_storage::{Fork, Snapshot};
use photondb_table::{TableError, ViewKind};

use super::catalog::{Catalog, Home};
use super::host::Host;
use super::session::{Found, HostSession, find};
use super::tables::{Query, Table};
use super::world::GROUPS;
use super::{GroupMistake, Result};

type ViewState = view::View<HostSession>;

pub(super) struct View {
    pub(super) host: Rc<Host>,
    pub(super) state: ViewState,
    pub(super) root: Fork,
    /// Whether a table was read there.
    pub(super) uses_root: bool,
    /// Whether its statement finds a table where the newest catalog has it, as one does that opens the table late.
    pub(super) opens_tables_late: bool,
    homes: BTreeMap<Table, Home>,
}

impl From<ViewState> for View {
    fn from(state: ViewState) -> Self {
        Self {
            host: Rc::clone(&state.session().host),
            root: Fork::new(Arc::clone(state.root())),
            state,
            uses_root: false,
            opens_tables_late: false,
            homes: BTreeMap::new(),
        }
    }
}

impl View {
    pub(super) fn new(host: &Rc<Host>, cut: Cut, root: Arc<dyn Snapshot>) -> Self {
        ViewState::new(&HostSession::origin(host), ViewKind::Snapshot, root).with_cut(cut).into()
    }

    /// A view that pins each group at its first read.
    pub(super) async fn lazy(host: &Rc<Host>, kind: ViewKind) -> Result<Self> {
        let root = host.current_root().await?;
        Ok(ViewState::new(&HostSession::origin(host), kind, root).into())
    }

    /// One moment in all groups that have a leader.
    pub(super) async fn moment(host: &Rc<Host>, kind: ViewKind) -> Result<Self> {
        if host.world.makes(GroupMistake::SkipBarriers) {
            return Self::lazy(host, kind).await;
        }

        let origin = HostSession::origin(host);
        let extent = || {
            let (included, left_out) = GROUPS.into_iter().partition(|group| host.knows_leader(*group));
            Extent { included, left_out }
        };
        let state = moment::take(&origin, kind, &extent, &|| Ok(origin.newest_root())).await?;
        Ok(state.into())
    }

    /// Positions in the logs of all groups. A backup takes its cuts in the same way, so the increments of the run end there.
    pub(super) async fn for_feed(host: &Rc<Host>) -> Result<Self> {
        let origin = HostSession::origin(host);
        origin.wait_for_root().await?;

        // Real conflicts are too rare to be the only way to a pause.
        let fails_next = Cell::new(host.world.one_in(2));
        let pin = async |view: &mut ViewState| {
            if fails_next.take() {
                return Err(TableError::Conflict);
            }
            view.require_catalog(origin.catalog_in(view.root().as_ref())?);
            view.pin_at(&Cut::LoggedAtDecision, None, GROUPS).await
        };
        let (state, ()) =
            moment::logged(&origin, &|| GROUPS.into(), &|| Ok(origin.newest_root()), pin).await?;

        let root = photondb_replica::Replica::index_of(state.root().as_ref())?;
        host.world.backup.borrow_mut().add_cut(root, state.indexes().into_values().collect());
        Ok(state.into())
    }

    /// Identifies it in the trace.
    pub(super) fn number(&self) -> u64 {
        self.state.session().id.number
    }

    /// Where its statement looks for a table.
    pub(super) fn home(&mut self, table: Table) -> Result<Home> {
        if let Some(home) = self.homes.get(&table) {
            return Ok(home.clone());
        }

        let own = Catalog::load(self.root.base().as_ref())?.home(table).clone();
        let newest = self.host.catalog()?.home(table).clone();
        // Two sets of groups are the same or disjoint in a cluster, but not after two moves among the few here.
        let is_disjoint = newest.groups.iter().all(|group| !own.groups.contains(group));
        let home = if self.opens_tables_late && is_disjoint { newest } else { own };
        Ok(self.homes.entry(table).or_insert(home).clone())
    }

    pub(super) async fn read(&mut self, table: Table, query: Query) -> Result<Found> {
        let home = self.home(table)?;
        if home.groups == [ROOT_GROUP] {
            self.uses_root = true;
            return find(&self.root, table, &query);
        }

        let mut groups = home.groups.clone();
        if let Query::Keys(keys) = &query {
            groups.retain(|group| keys.iter().any(|key| home.group_of(*key) == *group));
        }
        let queries: Vec<_> = groups.into_iter().map(|group| (group, (table, query.clone()))).collect();
        let located = TableHome { table: home.version_of(table), groups: home.groups.clone() };

        let mut all = Found::default();
        for (_, part) in self.state.read(&located, &queries).await? {
            all.rows.extend(part.rows);
            all.passed_over.extend(part.passed_over);
        }

        if *self.host.catalog()?.home(table) != home {
            self.host.world.summary.borrow_mut().reads_across_moves += 1;
        }
        Ok(all)
    }
}
