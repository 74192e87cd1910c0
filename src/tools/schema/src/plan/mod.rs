//! The steps from one schema to another.
//!
//! The planner goes through phases in the order in which the server accepts them. Each step also changes its copy of the
//! present schema, so a phase sees the server as it will be by then.

mod access;
mod checks;
mod columns;
mod computed;
mod dependents;
mod derived;
mod former_names;
mod grants;
mod indexes;
mod keys;
mod settings;
mod snapshots;
mod step;
mod tables;
mod types;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, configuration, items, method};

use self::access::Exposure;
pub use self::step::{Cost, Step};
use crate::error::Mistake;
use crate::files::toml_text::inline;
use crate::model::{DEFAULTS, Schema, Table, fields, with_field};

/// What has to be done to a server so that it has a schema.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Plan {
    /// In their order. There are none if both are the same.
    pub steps: Vec<Step>,
}

impl Plan {
    /// Compares the schema of a server with that of files. Fails if no steps lead there.
    pub fn new(present: &Schema, wanted: &Schema) -> Result<Self, Mistake> {
        let mut planner = Planner {
            present: present.clone(),
            wanted: wanted.with_oids_of(present),
            renames: BTreeMap::new(),
            replaced: BTreeSet::new(),
            former_rollups: present.derived("rollups").into_keys().collect(),
            unfilled_views: BTreeMap::new(),
            added_columns: BTreeMap::new(),
            exposures: Vec::new(),
            missing_indexes: Vec::new(),
            steps: Vec::new(),
        };
        planner.mirror_deleted_rows();
        planner.match_tables()?;
        planner.match_rollups();
        planner.match_snapshots();
        planner.check_column_renames()?;
        planner.check_index_renames()?;
        planner.check_dependents()?;
        planner.check_functions_of_checks()?;
        planner.find_possible_renames();

        planner.look_for_taken_fields();
        planner.look_for_uncomputed_rows();
        planner.look_for_unfillable_rows();
        planner.look_for_removed_labels();
        planner.look_for_sql();
        planner.create_users()?;
        planner.create_databases();
        planner.create_accounts_for_keys();
        let first_restriction = planner.steps.len();
        planner.restrict_grants();
        let first_change = planner.steps.len();

        // What depends on a table lets go of it, before it is renamed or replaced.
        planner.stop_rollups();
        planner.stop_views();
        planner.release_columns();
        planner.rename_tables();
        planner.each_present(Planner::release_foreign_keys);
        planner.each_present(Planner::release_settings);
        planner.drop_replaced_tables();

        planner.each_wanted(Planner::create_table);
        planner.each_wanted(Planner::rename_columns);
        planner.each_wanted(Planner::convert_columns);
        planner.each_wanted(Planner::fill_columns);
        planner.each_wanted(Planner::free_index_names);
        planner.each_wanted(Planner::declare);
        planner.each_wanted(Planner::add_foreign_keys);
        planner.each_wanted(Planner::build_indexes);
        planner.each_wanted(Planner::set_write_hook);
        planner.wait_for_derived();
        planner.start_views();
        planner.each_wanted(Planner::start_rollups);
        planner.each_wanted(Planner::set_other_settings);
        planner.each_wanted(Planner::empty_columns);
        planner.refresh_snapshots();
        let paused = planner.end_former_rules(present, first_restriction, first_change);
        planner.set_rules(|name| !paused.contains(name));

        // The former rules and views have used these until now.
        planner.each_wanted(Planner::drop_indexes);
        planner.drop_unwanted_tables();
        planner.extend_grants();

        // Their rules may refer to tables that have only now got their rules and grants.
        planner.set_rules(|name| paused.contains(name));
        Ok(Self { steps: planner.steps })
    }

    /// A sentence for each step that loses data.
    pub fn losses(&self) -> Vec<String> {
        let loss = |step: &Step| step.loss.as_ref().map(|loss| format!("{step}, which destroys {loss}"));
        self.steps.iter().filter_map(loss).collect()
    }
}

impl Schema {
    /// A sentence for each column that an earlier schema has and this one lacks, in a table that has also got new ones.
    pub fn possible_renames(&self, earlier: &Self) -> Vec<String> {
        let mut sentences = Vec::new();
        for (name, table) in &self.tables {
            if table.note("view").is_some() {
                continue;
            }
            let Some(before) = earlier.tables.get(name) else { continue };
            let added = values::added_columns(before, table);
            if added.is_empty() {
                continue;
            }
            for removed in values::removed_columns(before, table) {
                let advice = values::rename_advice(&removed, &added);
                sentences.push(format!("{name} has lost a column and got another; {advice}"));
            }
        }
        sentences
    }
}

struct Planner {
    /// The server after the steps so far.
    present: Schema,
    wanted: Schema,
    /// The new names of tables, by those that they have at the start.
    renames: BTreeMap<TableName, TableName>,
    /// The tables that are dropped early and created again, by their new names.
    replaced: BTreeSet<TableName>,
    /// The tables that rollups write at the start.
    former_rollups: Vec<TableName>,
    /// The materialized views that need a `REFRESH`, with the comments that they get afterwards.
    unfilled_views: BTreeMap<TableName, Option<Datum>>,
    /// The new columns of the tables that stay, by the new names of these.
    added_columns: BTreeMap<TableName, Vec<String>>,
    exposures: Vec<Exposure>,
    /// The indexes that one step takes away and a later one brings back, each after the name of its table.
    missing_indexes: Vec<(String, String)>,
    steps: Vec<Step>,
}

impl Planner {
    fn each_present(&mut self, phase: fn(&mut Self, &TableName)) {
        for name in self.present.tables.keys().cloned().collect::<Vec<_>>() {
            phase(self, &name);
        }
    }

    /// Visits the tables that stand for stored functions first, because triggers call them. Views of SQL come last,
    /// because they hold on to the columns that they read.
    fn each_wanted(&mut self, phase: fn(&mut Self, &TableName, &Table)) {
        let mut tables: Vec<_> = self.wanted.tables.clone().into_iter().collect();
        tables.sort_by_key(|(_, table)| (table.note("functions").is_none(), table.note("view").is_some()));
        for (name, table) in &tables {
            phase(self, name, table);
        }
    }

    /// The name that a table has in the end.
    fn final_name<'a>(&'a self, name: &'a TableName) -> &'a TableName {
        self.renames.get(name).unwrap_or(name)
    }

    /// What the files say about a table of the server, also before it is renamed.
    fn wanted_for(&self, name: &TableName) -> Option<&Table> {
        self.wanted.tables.get(self.final_name(name))
    }

    /// The tables that keep their rows, each with its present name, its present state and its file.
    fn kept_tables(&self) -> Vec<(TableName, Table, Table)> {
        let kept =
            self.present.tables.iter().filter(|(name, _)| !self.replaced.contains(self.final_name(name)));
        kept.filter_map(|(name, table)| Some((name.clone(), table.clone(), self.wanted_for(name)?.clone())))
            .collect()
    }

    /// Adds a step that fails with a message unless a selection of a table's rows is empty.
    fn check_empty(&mut self, name: &TableName, place: &str, action: String, rows: &Term, message: &str) {
        let count = self.table(name).facts.rows;
        let query = guarded(method(TermType::IsEmpty, rows), Term::object(&[]), message);
        let step = self.add(name, place, action, query);
        step.cost = Cost::Reads(count);
        step.is_check = true;
    }

    fn table(&self, name: &TableName) -> &Table {
        &self.present.tables[name]
    }

    fn table_mut(&mut self, name: &TableName) -> &mut Table {
        self.present.tables.entry(name.clone()).or_default()
    }

    /// Adds a step that a place in the file of a table asks for.
    fn add(&mut self, name: &TableName, place: &str, action: impl Into<String>, query: Term) -> &mut Step {
        let source =
            self.wanted_for(name).map(|table| &table.source).filter(|source| !source.file.is_empty());
        let place = source.map(|source| format!("{}:{}", source.file, source.line(place)));
        self.push(Step { place, ..Step::new(name, action, query) })
    }

    fn push(&mut self, step: Step) -> &mut Step {
        let position = self.steps.len();
        self.steps.push(step);
        &mut self.steps[position]
    }

    /// Adds one step for those of some settings that differ from the present ones, if any do.
    fn configure(
        &mut self,
        name: &TableName,
        action: &str,
        settings: Vec<(&'static str, Option<Datum>)>,
    ) -> Option<&mut Step> {
        let table = self.table_mut(name);
        let mut written = Vec::new();
        let mut details = Vec::new();
        for (setting, value) in settings {
            let before = table.get(setting);
            table.set(setting, value);
            let after = table.get(setting);
            if after != before {
                details.extend(differences(setting, before, after));
                written.push((setting, stored_value(table, setting)));
            }
        }

        let (place, _) = *written.first()?;
        let step = self.add(name, place, action, configuration(&name.term(), &Datum::object(written)));
        step.details = details;
        Some(step)
    }
}

/// What `table_config` needs for a setting of a table.
fn stored_value(table: &Table, setting: &str) -> Datum {
    match table.get(setting) {
        Some(notes) if setting == "sql" => {
            let local = table.facts.local_notes.iter();
            local.fold(notes, |notes, (name, value)| with_field(&notes, name, Some(value.clone())))
        }
        Some(value) => value,
        None => {
            DEFAULTS.iter().find(|(name, _)| *name == setting).map_or(Datum::Null, |(_, word)| (*word).into())
        }
    }
}

/// The lines of [`Step::details`] for a setting: the entries or the keys that only one side has.
fn differences(setting: &str, before: Option<Datum>, after: Option<Datum>) -> Vec<String> {
    let lines = |value: Option<Datum>| -> Vec<String> {
        match value {
            Some(Datum::Array(_)) => {
                items(value).iter().map(|it| format!("{setting}: {}", inline(it))).collect()
            }
            Some(Datum::Object(ref object)) if !object.is_empty() => {
                fields(value).iter().map(|(key, it)| format!("{setting}.{key} = {}", inline(it))).collect()
            }
            _ => value.iter().map(|it| format!("{setting} = {}", inline(it))).collect(),
        }
    };
    let before = lines(before);
    let after = lines(after);

    let removed = before.iter().filter(|line| !after.contains(line)).map(|line| format!("- {line}"));
    let added = after.iter().filter(|line| !before.contains(line)).map(|line| format!("+ {line}"));
    let details: Vec<String> = removed.chain(added).collect();
    if details.is_empty() { vec![format!("+ {setting}: another order")] } else { details }
}

/// One query that runs `second` after `first`, so that the end of the client cannot separate them.
fn then(first: Term, second: Term) -> Term {
    Term::call(TermType::Funcall, &[Term::function(|_| second), first], &[])
}

/// A query that fails with a message unless a condition holds, and then runs `query`.
fn guarded(condition: Term, query: Term, message: &str) -> Term {
    Term::call(
        TermType::Branch,
        &[condition, query, Term::call(TermType::Error, &[message.into()], &[])],
        &[],
    )
}
