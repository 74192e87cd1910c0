//! The catalog in the root, reduced to the groups of each table.

use photondb_base::{GroupId, TreeId};
use photondb_protocol::records::{self, LOADED, PROGRESS, RECORDS, Records, TABLE, TableRecord, maintenance};
use photondb_protocol::{ROOT_GROUP, TableVersion, decoded, encoded};
use photondb_storage::{Batch, Snapshot};
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_fields};

use super::Result;
use super::tables::{TABLES, Table};
use super::world::GROUPS;

const TREE: TreeId = TreeId(20);
const KEY: &[u8] = b"catalog";
/// No run fills it.
const ROW_LOG_BYTES: u64 = 16 << 20;

/// The table that stays in the root.
pub(super) const ROOT_TABLE: Table = Table(0);
/// The table that stays in all other groups.
pub(super) const SPREAD_TABLE: Table = Table(1);
/// The tables that leave a group free, to which they can move.
pub(super) const MOVING_TABLES: [Table; 2] = [Table(2), Table(3)];

/// The groups that share the rows of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Home {
    pub(super) groups: Vec<GroupId>,
    /// The version of the catalog that first named it. This is also the table's version there, and the attempt of its move.
    pub(super) version: u64,
}

pub(super) struct Placement {
    pub(super) home: Home,
    pub(super) target: Option<Home>,
}

pub(super) struct Catalog {
    pub(super) version: u64,
    tables: Vec<Placement>,
}

byte_form_of_fields! {
    Home { groups, version }
    Placement { home, target }
    Catalog { version, tables }
}

impl Home {
    pub(super) fn group_of(&self, key: u64) -> GroupId {
        self.groups[key as usize % self.groups.len()]
    }

    pub(super) fn version_of(&self, table: Table) -> TableVersion {
        TableVersion { id: table.id(), version: self.version }
    }
}

impl Catalog {
    pub(super) fn first() -> Self {
        let homes = [vec![ROOT_GROUP], GROUPS.to_vec(), GROUPS[..1].to_vec(), GROUPS[1..].to_vec()];
        let tables = homes.map(|groups| Placement { home: Home { groups, version: 1 }, target: None });
        Self { version: 1, tables: tables.into() }
    }

    /// What a group has when it is founded.
    pub(super) fn first_batch(group: GroupId) -> Batch {
        let catalog = Self::first();
        let mut batch = catalog.changes_for(group, &Records::default());
        if group == ROOT_GROUP {
            catalog.put(&mut batch);
        } else {
            batch.put(RECORDS, [records::ROW_LOG_BYTES], encoded(&ROW_LOG_BYTES));
        }
        batch
    }

    pub(super) fn load(root: &dyn Snapshot) -> Result<Self> {
        decoded(root.get(TREE, KEY)?.unwrap_or_default())
    }

    pub(super) fn put(&self, batch: &mut Batch) {
        batch.put(TREE, KEY, encoded(self));
    }

    pub(super) fn home(&self, table: Table) -> &Home {
        &self.tables[table.0 as usize].home
    }

    pub(super) fn placement_mut(&mut self, table: Table) -> &mut Placement {
        &mut self.tables[table.0 as usize]
    }

    /// What a group must log to follow this catalog.
    pub(super) fn changes_for(&self, group: GroupId, records: &Records) -> Batch {
        let mut batch = maintenance();
        if records.catalog >= self.version {
            return batch;
        }

        for table in TABLES {
            let known = records.tables.get(&table.id());
            let wanted = self.record(table, group);
            if let Some(known) = known
                && wanted.as_ref().is_none_or(|wanted| wanted.version != known.version)
            {
                known.trees().for_each(|tree| batch.drop_tree(tree));
                batch.delete(RECORDS, records::key(TABLE, table.id()));
                batch.delete(PROGRESS, records::key(LOADED, table.id()));
            }
            if let Some(wanted) = wanted
                && known != Some(&wanted)
            {
                wanted.put(&mut batch);
            }
        }

        if !batch.is_empty() {
            batch.put(RECORDS, [records::CATALOG], encoded(&self.version));
        }
        batch
    }

    fn record(&self, table: Table, group: GroupId) -> Option<TableRecord> {
        let Placement { home, target } = &self.tables[table.0 as usize];
        if home.groups.contains(&group) {
            return Some(TableRecord { layout: table.layout(), version: home.version, attempt: 0 });
        }
        let target = target.as_ref().filter(|target| target.groups.contains(&group))?;
        Some(TableRecord { layout: table.layout(), version: target.version, attempt: target.version })
    }
}
