//! The states and the open tables of a replica, which follow its applied entries.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{ManualClock, TableId};
use photondb_protocol::records::{RECORDS, Records};
use photondb_protocol::{GroupState, History};
use photondb_storage::{Engine, Fork, KeyRange};
use photondb_table::{LocalShards, LocalShardsOptions, TableLayout, TableLayouts, Tables};

use super::Result;
use super::tables::ListLength;

pub(super) struct Store {
    pub(super) tables: LocalShards,
    pub(super) history: RefCell<History>,
    engine: Arc<dyn Engine>,
    newest: Arc<Newest>,
}

struct Newest(Mutex<GroupState>);

impl TableLayouts for Newest {
    fn layout(&self, table: TableId) -> Option<TableLayout> {
        Some(self.0.lock().records.tables.get(&table)?.layout.clone())
    }
}

impl Store {
    pub(super) fn open(engine: Arc<dyn Engine>, clock: &Arc<ManualClock>) -> Result<Self> {
        let records = Arc::new(Records::load(engine.snapshot().as_ref())?);
        let newest = Arc::new(Newest(Mutex::new(GroupState::of(engine.snapshot(), records)?)));

        let options = LocalShardsOptions::default();
        let tables =
            LocalShards::new(Arc::clone(&engine), Arc::new(ListLength), Arc::clone(clock) as _, options)
                .following();
        tables.open_when_used(Arc::clone(&newest) as _);
        Ok(Self { tables, history: RefCell::default(), engine, newest })
    }

    pub(super) fn newest(&self) -> GroupState {
        self.newest.0.lock().clone()
    }

    pub(super) fn on_applied(&self, now: Duration) -> Result<()> {
        let before = self.newest();
        let mut after = GroupState::of(self.engine.snapshot(), Arc::clone(&before.records))?;
        let has_new_records = !have_same_records(&before, &after)?;
        if has_new_records {
            after.records = Arc::new(Records::load(after.trees.as_ref())?);
        }

        let mut history = self.history.borrow_mut();
        history.note_entry(before, after.decided, now);
        history.trim(now);

        *self.newest.0.lock() = after;
        if has_new_records {
            self.tables.refresh(|table| self.newest.layout(table))?;
        }
        Ok(())
    }
}

fn have_same_records(before: &GroupState, after: &GroupState) -> Result<bool> {
    let fork = Fork::new(Arc::clone(&before.trees));
    fork.snapshot().count(RECORDS, &KeyRange::all())?;
    Ok(fork.read_set().validate(after.trees.as_ref())?)
}
