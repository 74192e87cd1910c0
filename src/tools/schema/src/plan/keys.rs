//! Declarations: columns, checks and keys.

use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};
use photondb_table::Declarations;

use super::access::Exposure;
use super::columns::renamed_in;
use super::types::conversions;
use super::values::{UNFILLED_PREFIX, bare_column, emptied_columns, removed_columns};
use super::{Cost, Planner, Step};
use crate::model::{Table, name_of, referenced_table, with_field};

impl Planner {
    /// Like [`Planner::configure`] for declarations, which bring and take indexes, and are verified.
    pub(super) fn redeclare(
        &mut self,
        name: &TableName,
        action: &str,
        settings: Vec<(&'static str, Option<Datum>)>,
    ) -> Option<&mut Step> {
        let before = self.table(name).clone();
        self.configure(name, action, settings)?;

        // The index of a former unique key goes with it. That of a former foreign key stays.
        let table = self.table_mut(name);
        let needed = table.key_indexes();
        for key in before.list("unique_keys").iter().map(name_of) {
            if table.indexes.get(&key) != needed.get(&key) {
                table.indexes.remove(&key);
            }
        }
        for (key, index) in needed {
            table.indexes.entry(key).or_insert(index);
        }

        let is_verified = ["columns", "key_columns", "checks", "unique_keys", "foreign_keys"]
            .into_iter()
            .any(|setting| has_more(table, &before, setting));
        let constraints = new_constraints(name, &before, table);
        let lost: Vec<_> =
            before.indexes.keys().filter(|index| !table.indexes.contains_key(*index)).collect();
        for index in lost {
            self.note_missing_index(name, index);
        }

        let step = self.steps.last_mut()?;
        step.constraints = constraints;
        if is_verified {
            step.cost = Cost::Reads(before.facts.rows);
        }
        Some(step)
    }

    /// Removes the foreign keys that are not wanted as they are, or hold on to something that changes.
    pub(super) fn release_foreign_keys(&mut self, name: &TableName) {
        let mut keys = self.table(name).list("foreign_keys");
        keys.retain(|key| self.keeps_foreign_key(name, key));
        self.redeclare(name, "remove foreign keys", vec![("foreign_keys", Some(Datum::array(keys)))]);
    }

    fn keeps_foreign_key(&self, name: &TableName, key: &Datum) -> bool {
        let target = referenced_table(key, &name.database);
        let renames = self.renames_of(&target);
        let key = &renamed_in(&renamed_in(key, "columns", &self.renames_of(name)), "references", &renames);
        if self.converts_any(name, key.get("columns")) || self.converts_any(&target, key.get("references")) {
            return false;
        }
        let is_wanted = self.wanted.tables.get(name).is_some_and(|it| it.list("foreign_keys").contains(key));
        if !is_wanted || self.replaced.contains(name) || self.replaced.contains(&target) {
            return false;
        }

        let (Some(present), Some(wanted)) =
            (self.present.tables.get(&target), self.wanted.tables.get(&target))
        else {
            return true;
        };
        let mut unique_keys: Vec<_> = present
            .list("unique_keys")
            .iter()
            .map(|unique| renamed_in(unique, "columns", &renames))
            .collect();
        unique_keys.retain(|unique| unique.get("columns") == key.get("references"));
        unique_keys.iter().all(|unique| wanted.list("unique_keys").contains(unique))
    }

    fn converts_any(&self, name: &TableName, columns: Option<Datum>) -> bool {
        let columns = items(columns);
        self.present.tables.get(name).zip(self.wanted.tables.get(name)).is_some_and(|(present, wanted)| {
            conversions(present, wanted).iter().any(|it| columns.contains(&it.column.as_str().into()))
        })
    }

    pub(super) fn declare(&mut self, name: &TableName, wanted: &Table) {
        let before = self.table(name).clone();

        // These stay until their values have gone.
        let emptied = emptied_columns(&before, wanted);
        let mut columns = wanted.list("columns");
        columns
            .extend(emptied.iter().filter_map(|it| before.entry("columns", it)).map(|it| bare_column(&it)));
        let mut declared = wanted.clone();
        declared.set("columns", Some(Datum::array(columns)));

        let mut undeclared = removed_columns(&before, wanted);
        undeclared.retain(|column| !emptied.contains(column) && wanted.note("view").is_none());
        let mut losses: Vec<String> =
            loss_by_type(before.get("table_type"), wanted.get("table_type")).into_iter().collect();
        for column in &undeclared {
            let advice = self.rename_advice_for(name, column);
            losses.extend(
                advice.map(|advice| {
                    format!("the column `{column}`, whose values no new column gets; {advice}")
                }),
            );
        }

        let settings = Declarations::OWN_SETTINGS.map(|setting| (setting, declared.get(setting)));
        let Some(step) = self.redeclare(name, "change the declarations", settings.to_vec()) else { return };
        step.loss = (!losses.is_empty()).then(|| losses.join(", and "));
        step.details
            .extend(undeclared.iter().map(|column| format!("  the values of `{column}` stay in the rows")));

        // Further columns, checks and keys only refuse more.
        let loosens =
            ["columns", "checks", "unique_keys"].into_iter().any(|it| has_more(&before, wanted, it));
        if loosens
            || before.get("table_type") != wanted.get("table_type")
            || before.note("triggers") != wanted.note("triggers")
        {
            self.exposures.push(Exposure::Rows(name.clone()));
        }
    }

    pub(super) fn add_foreign_keys(&mut self, name: &TableName, wanted: &Table) {
        self.redeclare(name, "add foreign keys", vec![("foreign_keys", wanted.get("foreign_keys"))]);
    }
}

/// The checks and keys that a table gets, apart from those that only get another name.
fn new_constraints(name: &TableName, before: &Table, after: &Table) -> Vec<String> {
    let mut found = Vec::new();
    for (setting, kind) in
        [("checks", "check"), ("unique_keys", "unique key"), ("foreign_keys", "foreign key")]
    {
        let known: Vec<Datum> = before.list(setting).iter().map(|it| with_field(it, "name", None)).collect();
        for entry in after.list(setting) {
            if !known.contains(&with_field(&entry, "name", None))
                && !name_of(&entry).starts_with(UNFILLED_PREFIX)
            {
                found.push(format!("{kind} `{}` of {name}", name_of(&entry)));
            }
        }
    }
    found
}

/// Whether a list of a table has an entry that the same list of another one lacks.
fn has_more(table: &Table, other: &Table, setting: &str) -> bool {
    let known = other.list(setting);
    items(table.get(setting)).iter().any(|entry| !known.contains(entry))
}

fn loss_by_type(before: Option<Datum>, after: Option<Datum>) -> Option<String> {
    let kind = |table_type: &Option<Datum>| table_type.as_ref().and_then(|it| text(it, "kind"));
    if before == after {
        None
    } else if kind(&after).as_deref() == Some("stream") {
        Some("the rows that the stream does not keep".to_owned())
    } else if before.is_some() && after.is_none() {
        Some("the deleted rows that the table keeps".to_owned())
    } else {
        None
    }
}
