//! The materialized views that only SQL's `REFRESH` fills.
//!
//! One that changes is dropped and created again, so that its old rows never meet its new rules. Until it has been
//! filled, it has [`UNREFRESHED`] as its comment, which shows a later run what is left to do.

use std::collections::BTreeSet;

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, method, text};

use super::access::Exposure;
use super::step::Statement;
use super::types::conversions;
use super::{Cost, Planner};
use crate::files::sql_notes::UNREFRESHED;
use crate::model::{Schema, Table, with_field};
use crate::sql_text::{qualified_names, quoted};

/// The materialized views of a schema that are not live.
pub(super) fn snapshots(schema: &Schema) -> BTreeSet<TableName> {
    let live = schema.derived("views");
    let is_materialized = |table: &Table| {
        table.note("view").and_then(|it| it.get("is_materialized")) == Some(Datum::Bool(true))
    };
    let views =
        schema.tables.iter().filter(|(name, table)| is_materialized(table) && !live.contains_key(*name));
    views.map(|(name, _)| name.clone()).collect()
}

impl Planner {
    /// Finds the views that have to be filled, and the tables whose rows are the result of another query.
    pub(super) fn match_snapshots(&mut self) {
        let present = snapshots(&self.present);
        let mut wanted = snapshots(&self.wanted);
        let mut filled = BTreeSet::new();
        for (name, table) in &self.present.tables {
            let final_name = self.final_name(name).clone();
            let Some(view) = self.wanted_for(name).and_then(|wanted| wanted.note("view")) else { continue };
            if (present.contains(name) || wanted.contains(&final_name)) && table.note("view") != Some(view) {
                self.replaced.insert(final_name);
            } else if !table.facts.is_incomplete && !self.replaced.contains(&final_name) {
                filled.insert(final_name);
            }
        }

        // A table cannot be replaced under a snapshot that reads it, also through plain views.
        let mut gone: Vec<_> = self.replaced.iter().cloned().collect();
        let mut seen = BTreeSet::new();
        while let Some(name) = gone.pop() {
            for user in self.users_of(&name) {
                if self.table(&user).note("view").is_none() || !seen.insert(user.clone()) {
                    continue;
                }
                if present.contains(&user) && wanted.contains(&user) {
                    filled.remove(&user);
                    self.replaced.insert(user.clone());
                }
                gone.push(user);
            }
        }

        wanted.retain(|name| !filled.contains(name));
        for name in wanted {
            let Some(table) = self.wanted.tables.get_mut(&name) else { continue };
            self.unfilled_views.insert(name, table.note("comment"));
            table.set(
                "sql",
                table.get("sql").map(|notes| with_field(&notes, "comment", Some(UNREFRESHED.into()))),
            );
        }
    }

    /// Makes sure, before anything has changed, that the views can be filled and the columns converted.
    pub(super) fn look_for_sql(&mut self) {
        let mut tables = self.kept_tables().into_iter();
        let converted = tables.find(|(_, present, wanted)| !conversions(present, wanted).is_empty());
        let filled = self.unfilled_views.keys().next().map(|name| (name.clone(), "sql", "fills this view"));
        let converted = converted.map(|(name, ..)| (name, "columns", "converts columns"));
        let Some((name, place, task)) = filled.or(converted) else { return };
        let step = self.add(
            &name,
            place,
            format!("check that the server runs SQL, which {task}"),
            Term::object(&[]),
        );
        step.is_check = true;
        step.statement = Some(Statement { database: None, text: "SELECT 1".to_owned() });
    }

    pub(super) fn refresh_snapshots(&mut self) {
        let mut visited = BTreeSet::new();
        for name in self.unfilled_views.keys().cloned().collect::<Vec<_>>() {
            self.refresh_after_inputs(&name, &mut visited);
        }
    }

    fn refresh_after_inputs(&mut self, name: &TableName, visited: &mut BTreeSet<TableName>) {
        let Some(table) = self.wanted.tables.get(name) else { return };
        if !visited.insert(name.clone()) {
            return;
        }

        let query = table.note("view").and_then(|view| text(&view, "query")).unwrap_or_default();
        let inputs: Vec<TableName> = qualified_names(&query).into_iter().map(|named| named.name).collect();
        for input in &inputs {
            self.refresh_after_inputs(input, visited);
        }
        let Some(comment) = self.unfilled_views.remove(name) else { return };

        // `REFRESH` changes other notes, so only the comment is written.
        let comment = comment.map_or_else(|| Term::call(TermType::Literal, &[], &[]), Term::from);
        let notes = Term::object(&[("sql", Term::object(&[("comment", comment)]))]);
        let query = method(TermType::Config, &name.term()).update(notes);

        let count =
            inputs.iter().filter_map(|input| self.present.tables.get(input)).map(|it| it.facts.rows).sum();
        let statement = self.statement_about("REFRESH MATERIALIZED VIEW", name, "");
        self.exposures.push(Exposure::Rows(name.clone()));
        let step = self.add(name, "sql.view", "fill the materialized view", query);
        step.cost = Cost::Reads(count);
        step.statement = Some(statement);
    }

    /// A statement of SQL that has the name of a table between its `verb` and the `rest`.
    pub(super) fn statement_about(&self, verb: &str, name: &TableName, rest: &str) -> Statement {
        let kind = self.wanted.databases.get(&name.database).and_then(|database| database.kind.as_ref());
        let parent = kind.and_then(|kind| text(kind, "db"));
        Statement {
            database: Some(parent.unwrap_or_else(|| name.database.clone())),
            text: format!("{verb} {}.{}{rest}", quoted(&name.database), quoted(&name.table)),
        }
    }
}
