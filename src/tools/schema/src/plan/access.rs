//! Row rules, in an order in which nobody may do more than before or after the plan, and nobody is refused for good meanwhile.

use std::collections::BTreeSet;

use photondb_catalog::Rules;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::{TableName, configuration, items, text};

use super::{Planner, Step};
use crate::function_text::strings_in;
use crate::model::{Index, Schema, Table, fields};

/// A change that alters what unchanged rules let through.
pub(super) enum Exposure {
    /// Of what a table's rows have or may have. It concerns its own rules, and those that read it.
    Rows(TableName),
    /// Of what rules find when they read a table of this name.
    Lookup(String),
}

impl Planner {
    /// Ends the rules that change before the other changes, so that no failure leaves them in force. The new ones replace
    /// them at the position `first_change`, unless they may count on a later step. Then the table is paused at the position
    /// `first_restriction`. Returns the final names of the paused tables.
    pub(super) fn end_former_rules(
        &mut self,
        original: &Schema,
        first_restriction: usize,
        first_change: usize,
    ) -> BTreeSet<TableName> {
        let mut paused = BTreeSet::new();
        let mut closings = Vec::new();
        let mut replacements = Vec::new();
        for (name, table) in &original.tables {
            let Some(former) = table.get("rules") else { continue };
            let final_name = self.final_name(name).clone();
            let rules = self.wanted_for(name).and_then(|wanted| wanted.get("rules"));
            let changes = rules.as_ref() != Some(&former);

            if rules.is_none() {
                closings.push(Step::new(name, "remove the rules", with_rules(name, Datum::Null)));
            } else if changes && former == Rules::paused() {
                // An earlier run has not finished.
                paused.insert(final_name.clone());
            } else if self.count_exposures(original, name) > 1
                || self.lacks_index_meanwhile(original, name)
                || changes && self.is_prepared_later(original, name)
            {
                closings.push(pause(name));
                paused.insert(final_name.clone());
            } else {
                if changes && self.configure(name, "set the rules", vec![("rules", rules)]).is_some() {
                    replacements.extend(self.steps.pop());
                }
                continue;
            }

            if let Some(table) = self.present.tables.get_mut(&final_name) {
                table.set("rules", None);
            }
        }

        self.steps.splice(first_change..first_change, replacements);
        self.steps.splice(first_restriction..first_restriction, closings);
        paused
    }

    /// Gives some tables the rules that they still lack.
    pub(super) fn set_rules(&mut self, includes: impl Fn(&TableName) -> bool) {
        for (name, wanted) in self.wanted.tables.clone() {
            if includes(&name) {
                self.configure(&name, "set the rules", vec![("rules", wanted.get("rules"))]);
            }
        }
    }

    /// Notes that a step takes away an index. The server refuses that while rules read it.
    pub(super) fn note_missing_index(&mut self, name: &TableName, index: &str) {
        if self.wanted_for(name).is_some_and(|wanted| wanted.indexes.contains_key(index)) {
            self.missing_indexes.push((name.table.clone(), index.to_owned()));
        }
    }

    /// Whether the rules of a table may read an index that only comes back with a later step.
    fn lacks_index_meanwhile(&self, original: &Schema, name: &TableName) -> bool {
        let read = self.tables_read(original, name);
        self.missing_indexes.iter().any(|(table, index)| read.contains(table) && read.contains(index))
    }

    /// Whether the plan gives a table something that its new rules may count on: its name, a declaration that limits what
    /// they let users write, or an index or a grant of a table that they read.
    fn is_prepared_later(&self, original: &Schema, name: &TableName) -> bool {
        let (Some(before), Some(after)) = (original.tables.get(name), self.wanted_for(name)) else {
            return true;
        };
        if self.final_name(name) != name || self.replaced.contains(name) {
            return true;
        }

        let limits = ["columns", "checks", "unique_keys", "foreign_keys", "table_type"];
        let is_new =
            |table: &Table, index: &str, definition: &Index| table.indexes.get(index) != Some(definition);
        let read = self.tables_read(original, name);
        let gets_index = |(other, table): (&TableName, &Table)| {
            let mut indexes = self.wanted_for(other).into_iter().flat_map(|wanted| &wanted.indexes);
            read.contains(&other.table) && indexes.any(|(index, it)| is_new(table, index, it))
        };
        let has_other_grants = |(other, table): (&TableName, &Table)| {
            let [former, next] = [original, &self.wanted]
                .map(|schema| schema.databases.get(&other.database).map(|it| &it.grants));
            read.contains(&other.table)
                && (former != next || self.wanted_for(other).is_some_and(|it| it.grants != table.grants))
        };
        limits.into_iter().any(|setting| before.get(setting) != after.get(setting))
            || after.indexes.iter().any(|(index, it)| it.flags.unique && is_new(before, index, it))
            || original.tables.iter().any(gets_index)
            || original.tables.iter().any(has_other_grants)
    }

    /// The number of steps that change what the rules of a table let through, including changes of rules.
    fn count_exposures(&self, original: &Schema, name: &TableName) -> usize {
        let final_name = self.final_name(name);
        let read = self.tables_read(original, name);
        let bears = |exposure: &&Exposure| match exposure {
            Exposure::Rows(table) => table == final_name || read.contains(&table.table),
            Exposure::Lookup(table) => read.contains(table),
        };
        let changes_rules = |(other, table): &(&TableName, &Table)| {
            (*other == name || read.contains(&other.table))
                && table.get("rules") != self.wanted_for(other).and_then(|wanted| wanted.get("rules"))
        };
        self.exposures.iter().filter(bears).count() + original.tables.iter().filter(changes_rules).count()
    }

    /// The names of the tables that the old or the new rules of a table may read, also through the rules of others.
    /// Databases are disregarded, and any string counts, which errs on the closed side.
    fn tables_read(&self, original: &Schema, name: &TableName) -> BTreeSet<String> {
        let own = original.tables.get(name).into_iter().chain(self.wanted_for(name));
        let mut pending: Vec<String> = own.flat_map(named_in_rules).collect();
        let mut read = BTreeSet::new();
        while let Some(next) = pending.pop() {
            if read.insert(next.clone()) {
                let all = original.tables.iter().chain(&self.wanted.tables);
                pending.extend(
                    all.filter(|(name, _)| name.table == next).flat_map(|(_, it)| named_in_rules(it)),
                );
            }
        }
        read
    }
}

fn with_rules(name: &TableName, rules: Datum) -> Term {
    configuration(&name.term(), &Datum::object([("rules", rules)]))
}

fn pause(name: &TableName) -> Step {
    // The last release lacks pauses, and so does a cluster until its upgrade from there is finished.
    let warning = "The table is closed instead, so clients take it for a loss of access.";
    Step {
        fallback: Some((with_rules(name, Datum::Null), warning)),
        ..Step::new(name, "pause the table for restricted users", with_rules(name, Rules::paused()))
    }
}

fn named_in_rules(table: &Table) -> Vec<String> {
    let rules = table.get("rules").unwrap_or(Datum::Null);
    let mut names = Vec::new();
    for (_, function) in fields(rules.get("with")) {
        names.extend(strings_in(function.as_str().unwrap_or_default()));
    }
    for reference in items(rules.get("read")).iter().filter_map(|clause| text(clause, "references")) {
        names.extend(reference.rsplit('.').next().map(str::to_owned));
    }
    names
}
