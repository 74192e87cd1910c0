//! Stopping and starting views and rollups.

use std::collections::BTreeSet;

use photondb_datum::Datum;
use photondb_restore::{TableName, configuration, text};

use super::access::Exposure;
use super::step::rows;
use super::tables::only_defines;
use super::{Cost, Planner};
use crate::function_text::strings_in;
use crate::model::{Table, with_field};

impl Planner {
    /// A rollup starts in an empty table, unless it continues the results of the same rule.
    pub(super) fn match_rollups(&mut self) {
        let running = self.present.derived("rollups");
        let wanted = self.wanted.derived("rollups");
        for (name, table) in &self.present.tables {
            let target = self.final_name(name).clone();
            let Some((source, entry)) = wanted.get(&target) else { continue };
            let Some(source) = self.wanted.tables.get_mut(source) else { continue };

            let earlier = running.get(name).map(|(_, entry)| with_field(entry, "into", None));
            if earlier == Some(with_field(entry, "into", None)) {
                source.hints.resumed_rollups.insert(target.table);
            } else if !source.hints.resumed_rollups.contains(&target.table)
                && (earlier.is_some() || table.facts.rows > 0)
            {
                self.replaced.insert(target);
            }
        }
    }

    pub(super) fn stop_rollups(&mut self) {
        for (target, (source, entry)) in self.present.derived("rollups") {
            let is_wanted =
                self.wanted_for(&source).is_some_and(|table| table.list("rollups").contains(&entry));
            if !is_wanted || self.renames.contains_key(&target) || self.replaced.contains(&target) {
                self.remove_entry(
                    &source,
                    "rollups",
                    &entry,
                    &format!("stop the rollup into `{}`", target.table),
                );
            }
        }
    }

    /// Ends the views that are not wanted, or are in the way.
    ///
    /// One that is needed again is dropped with its table. If that kept its rows, a later run could not tell them from
    /// rows that nothing can compute again.
    pub(super) fn stop_views(&mut self) {
        let wanted_views = self.wanted.derived("views");
        let mut doomed = BTreeSet::new();
        for (target, (source, entry)) in self.present.derived("views") {
            let final_name = self.final_name(&target);
            match wanted_views.get(final_name) {
                None if self.wanted.tables.contains_key(final_name)
                    && !self.replaced.contains(final_name) =>
                {
                    let action = format!("stop the view `{}`, which keeps its rows", target.table);
                    self.remove_entry(&source, "views", &entry, &action);
                }
                Some((wanted_source, _))
                    if *wanted_source == source && !self.is_disturbed(&target, &entry) => {}
                _ => drop(doomed.insert(target)),
            }
        }

        // ReQL cannot rename a table that a view of SQL names.
        for (name, table) in self.present.tables.clone() {
            let query = table.note("view").and_then(|view| text(&view, "query")).unwrap_or_default();
            let is_replaced = self.replaced.contains(self.final_name(&name)) && !doomed.contains(&name);
            let is_in_the_way = self.renames.keys().any(|renamed| query.contains(&renamed.table));
            let is_left = self.present.tables.contains_key(&name);
            if is_in_the_way && is_left && (only_defines(&table) || is_replaced) {
                let step =
                    self.drop_table(&name, "drop the view of SQL, because it names a table that is renamed");
                step.loss = (table.facts.rows > 0).then(|| rows(table.facts.rows));
            }
        }
        while let Some(target) = doomed.pop_first() {
            self.drop_view(&target, &mut BTreeSet::new());
        }
    }

    /// Whether a view's own table or something that it reads is about to change under it.
    fn is_disturbed(&self, target: &TableName, entry: &Datum) -> bool {
        let is_gone = |name: &TableName| self.renames.contains_key(name) || self.replaced.contains(name);
        let named = strings_in(&text(entry, "query").unwrap_or_default());
        let changes = |(name, table): (&TableName, &Table)| {
            let Some(wanted) = self.wanted_for(name) else { return true };
            let mut indexes = table.indexes.iter().filter(|(index, _)| named.contains(*index));
            is_gone(name)
                || !super::columns::pending_renames(table, wanted).is_empty()
                || indexes.any(|(index, definition)| wanted.indexes.get(index) != Some(definition))
        };

        let tables = self.present.tables.iter();
        is_gone(target)
            || tables
                .filter(|(name, _)| name.database == target.database && named.contains(&name.table))
                .any(changes)
    }

    /// Drops a view after those that read it.
    fn drop_view(&mut self, target: &TableName, visited: &mut BTreeSet<TableName>) {
        if !visited.insert(target.clone()) {
            return;
        }
        for (reader, (_, entry)) in self.present.derived("views") {
            let named = strings_in(&text(&entry, "query").unwrap_or_default());
            if reader.database == target.database && named.contains(&target.table) {
                self.drop_view(&reader, visited);
            }
        }

        let Some((source, entry)) = self.present.derived("views").remove(target) else { return };
        let table = self.table_mut(&source);
        table.set("views", Some(Datum::array(table.list("views").into_iter().filter(|it| *it != entry))));
        self.drop_table(target, "drop the view with its computed rows");
    }

    fn remove_entry(&mut self, source: &TableName, setting: &'static str, entry: &Datum, action: &str) {
        let others = self.table(source).list(setting).into_iter().filter(|known| known != entry);
        self.configure(source, action, vec![(setting, Some(Datum::array(others)))]);
    }

    /// Waits for the views and rollups that an earlier run has started, and that are still wanted.
    pub(super) fn wait_for_derived(&mut self) {
        for (target, (source, _)) in
            self.present.derived("views").into_iter().chain(self.present.derived("rollups"))
        {
            if self.present.tables.get(&target).is_some_and(|table| table.facts.is_incomplete) {
                let count = self.table(&source).facts.rows;
                self.add(&target, "", "wait until it is computed", target.term().sync()).cost =
                    Cost::Reads(count);
            }
        }
    }

    pub(super) fn start_views(&mut self) {
        // A table without a file only exists once its view does.
        let mut sources: Vec<_> = self.wanted.tables.clone().into_iter().collect();
        sources.sort_by_key(|(_, table)| self.reads_missing_table(table));

        for (source, wanted) in sources {
            let present = self.table(&source).list("views");
            let count = self.table(&source).facts.rows;
            let mut started = wanted.list("views");
            started.retain(|entry| !present.contains(entry));
            let targets: Vec<_> = started.iter().map(|entry| target_of(&source, entry)).collect();

            let setting = vec![("views", wanted.get("views"))];
            let Some(step) = self.configure(&source, "compute its views", setting) else { continue };
            step.cost = Cost::Reads(count);
            step.queries.extend(targets.iter().map(|target| target.term().sync()));
            self.exposures.extend(targets.into_iter().map(Exposure::Rows));
        }
    }

    fn reads_missing_table(&self, table: &Table) -> bool {
        let queries = table.list("views").into_iter().filter_map(|entry| text(&entry, "query"));
        let named: BTreeSet<String> = queries.flat_map(|query| strings_in(&query)).collect();
        let views = self.wanted.derived("views");
        views.keys().any(|view| named.contains(&view.table) && !self.present.tables.contains_key(view))
    }

    pub(super) fn start_rollups(&mut self, source: &TableName, wanted: &Table) {
        let present = self.table(source).list("rollups");
        let count = self.table(source).facts.rows;
        let mut written = Vec::new();
        let mut waits = Vec::new();
        for entry in wanted.list("rollups") {
            let target = target_of(source, &entry);
            let is_new = !present.contains(&entry);
            let resumes = is_new && wanted.hints.resumed_rollups.contains(&target.table);
            if is_new && self.present.tables.contains_key(&target) {
                waits.push(target.term().sync());
            }
            written.push(with_field(&entry, "resume", resumes.then_some(Datum::Bool(true))));
        }

        let setting = vec![("rollups", wanted.get("rollups"))];
        let Some(step) = self.configure(source, "start its rollups", setting) else { return };
        step.cost = Cost::Reads(count);
        step.queries =
            vec![configuration(&source.term(), &Datum::object([("rollups", Datum::array(written))]))];

        // A `ttl` that follows must not delete rows before they are counted.
        step.queries.extend(waits);
    }
}

fn target_of(source: &TableName, entry: &Datum) -> TableName {
    TableName::new(&source.database, &text(entry, "into").unwrap_or_default())
}
