//! The settings with which others follow a table: its change log, its merge rules, and whether it is a replica itself.

use photondb_base::TreeId;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_table::{ChangeLogLayout, DeclarationLayout, MergeRules, Retention};

use crate::codec::FORMAT_VERSION_SYNC;
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::{Index, Table};
use crate::record::Fields;
use crate::state::State;

type Result<T> = std::result::Result<T, CatalogError>;

/// How a table is followed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SyncSettings {
    /// Its change log, if it has one.
    pub change_log: Option<ChangeLogLayout>,
    /// How the writes of replicas are merged.
    pub merge: MergeRules,
    /// Whether it is an application's copy of a table on a server.
    pub is_replica: bool,
}

/// Changes of [`SyncSettings`]. `None` keeps the current value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SyncEdit {
    /// How much of the change log is kept. The inner `None` drops it.
    pub change_log: Option<Option<Retention>>,
    /// How the writes of replicas are merged.
    pub merge: Option<MergeRules>,
    /// Makes the table a replica with this primary key. The caller removes the rows that have another one.
    pub replica_key: Option<Text>,
}

impl SyncSettings {
    /// The setting `change_log`.
    pub fn retention(&self) -> Option<Retention> {
        self.change_log.map(|log| log.retention)
    }

    /// Its fields in `table_config`.
    pub(crate) fn describe(&self) -> impl Iterator<Item = (&'static str, Datum)> {
        let merge = (!self.merge.is_empty()).then(|| ("merge", self.merge.describe()));
        self.retention().map(|retention| ("change_log", retention.describe())).into_iter().chain(merge)
    }

    /// Its stored form, unless it is the default.
    pub(crate) fn record(&self) -> Option<Datum> {
        let tree = self.change_log.map(|log| ("tree", Datum::Number(log.tree.0 as f64)));
        let replica = self.is_replica.then_some(("replica", Datum::Bool(true)));
        (*self != Self::default()).then(|| Datum::object(self.describe().chain(tree).chain(replica)))
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self> {
        let fields = Fields::of(record);
        let setting = |name| fields.find(name).map_or(Datum::Null, |value| value.to_datum());
        let retention =
            Retention::parse(&setting("change_log")).map_err(|_| CatalogError::Damaged("change_log"))?;
        let layout =
            |retention| fields.whole("tree").map(|tree| ChangeLogLayout { tree: TreeId(tree), retention });
        Ok(Self {
            change_log: retention.map(layout).transpose()?,
            merge: MergeRules::parse(&setting("merge")).map_err(|_| CatalogError::Damaged("merge"))?,
            is_replica: fields.find("replica").is_some(),
        })
    }
}

impl Index {
    /// Begins the `query` of an index that a replica has copied from its server.
    pub const COPY_MARK: &str = "/* from the server */ ";

    /// Whether a replica has copied it from its server.
    pub fn is_copied(&self) -> bool {
        self.query.starts_with(Self::COPY_MARK)
    }
}

pub(crate) fn set(edit: &mut Edit, table: &mut Table, changes: SyncEdit) -> Result<()> {
    match (&mut table.sync.change_log, changes.change_log) {
        (_, None) => {}
        (Some(log), Some(Some(retention))) => log.retention = retention,
        (_, Some(retention)) => replace_log(edit, table, retention),
    }
    if let Some(merge) = changes.merge {
        table.sync.merge = merge;
    }
    if let Some(primary_key) = changes.replica_key {
        table.primary_key = primary_key;
        table.sync.is_replica = true;
    }
    if table.sync != SyncSettings::default() {
        edit.state.require_format(FORMAT_VERSION_SYNC);
    }
    Ok(())
}

/// Drops the change log, so that all its positions are lost. With a retention, it begins a new one.
pub(crate) fn replace_log(edit: &mut Edit, table: &mut Table, retention: Option<Retention>) {
    if let Some(former) = table.sync.change_log {
        edit.batch.drop_tree(former.tree);
    }
    table.sync.change_log =
        retention.map(|retention| ChangeLogLayout::create(edit.new_tree(), retention, &mut edit.batch));
}

/// Refuses settings that cannot be kept together with a change log, or on a replica.
pub(crate) fn check(old: &State, new: &State) -> Result<()> {
    let refuse =
        |table: &Table, why| Err(CatalogError::Declarations(format!("Table `{}` {why}.", table.name)));
    for (before, after) in old.changed_tables(new) {
        if let Some(before) = before.filter(|table| table.sync.is_replica)
            && after.is_none_or(|after| after.name != before.name || after.database != before.database)
        {
            return refuse(
                before,
                "is a replica, and cannot be dropped or renamed. `unfollow` removes its rows",
            );
        }
        let Some(table) = after else { continue };
        let is_view = table.view.is_some() || table.sql_view_query().is_some();
        if is_view && table.sync.change_log.is_some() {
            // Its rows have no owner by which they could be erased from the log.
            return refuse(table, "is a view, which has no change log. Log the tables that it reads");
        }
        if table.sync.is_replica && (is_view || changes_or_refuses_rows(table)) {
            return refuse(
                table,
                "is a replica. Unique indexes, write hooks, declarations, `ttl` and `cold` belong on the server",
            );
        }
    }
    Ok(())
}

fn changes_or_refuses_rows(table: &Table) -> bool {
    table.write_hook.is_some()
        || table.expiry.is_some()
        || table.declared.as_deref().is_some_and(|declared| !is_copied(declared))
        || table.cold.is_some()
        || table.indexes.values().any(|index| index.kind.is_unique())
}

/// Whether these are only the columns that a replica copies. The declarations of a user would begin as a proposal.
fn is_copied(declared: &DeclarationLayout) -> bool {
    declared.proposed.is_none()
        && declared.referrers.is_empty()
        && declared.leftovers.is_empty()
        && declared.current.checks.is_empty()
        && declared.current.foreign_keys.is_empty()
        && declared.current.table_type.is_none()
}
