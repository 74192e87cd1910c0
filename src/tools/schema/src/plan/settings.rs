//! The settings that take one write each: expiry, GraphQL, the change log and others.

use photondb_catalog::{DELIVER, DUE, SCHEDULE};
use photondb_datum::Datum;
use photondb_restore::{TableName, text};

use super::{Cost, Planner};
use crate::model::{Table, with_field};

/// Those that depend on nothing, and lose nothing.
const SIMPLE_SETTINGS: [&str; 6] = ["long_keys", "durability", "write_acks", "merge", "cold", "data"];

impl Planner {
    /// Removes the settings that would be in the way of later steps.
    pub(super) fn release_settings(&mut self, name: &TableName) {
        let present = self.table(name).clone();
        let wanted = self.wanted.tables.get(name).cloned();

        // Another table may be about to get its name.
        let exposed_name = |table: &Table| table.get("graphql").map(|graphql| graphql.get("name"));
        if wanted.as_ref().is_none_or(|wanted| exposed_name(wanted) != exposed_name(&present)) {
            self.configure(name, "remove the table from GraphQL", vec![("graphql", None)]);
        }

        // Their columns or their functions may be about to go.
        for (setting, noun) in [(DUE, "timers"), (DELIVER, "deliveries")] {
            if wanted.as_ref().is_none_or(|wanted| wanted.get(setting) != present.get(setting)) {
                self.configure(name, &format!("stop the {noun}"), vec![(setting, None)]);
            }
        }

        // A foreign key cannot refer to a table whose rows expire. A stream needs its `ttl` while it is one.
        if wanted.is_some_and(|wanted| wanted.get("ttl").is_none()) && present.get("table_type").is_none() {
            self.configure(name, "stop the expiry of rows", vec![("ttl", None)]);
        }
    }

    pub(super) fn set_other_settings(&mut self, name: &TableName, wanted: &Table) {
        let present = self.table(name).clone();
        let simple = SIMPLE_SETTINGS.map(|setting| (setting, wanted.get(setting)));
        self.configure(name, "change settings", simple.to_vec());

        if let Some(step) =
            self.configure(name, "set the change log", vec![("change_log", wanted.get("change_log"))])
            && let Some(before) = present.get("change_log")
        {
            let after = wanted.get("change_log").unwrap_or(Datum::Null);
            if ["keep_seconds", "keep_bytes"]
                .into_iter()
                .any(|limit| number(&after, limit) < number(&before, limit))
            {
                step.loss = Some("entries of the change log".to_owned());
            }
        }

        // Without columns or `fields`, the server chooses the fields by a sample.
        let mut graphql = wanted.get("graphql");
        if let Some(settings) = &mut graphql
            && settings.get("fields").is_none()
            && wanted.get("columns").is_none()
        {
            *settings =
                with_field(settings, "fields", present.get("graphql").and_then(|it| it.get("fields")));
        }
        self.configure(name, "serve the table by GraphQL", vec![("graphql", graphql)]);

        self.configure(name, "set the schedule", vec![(SCHEDULE, wanted.get(SCHEDULE))]);
        for (setting, noun) in [(DUE, "timers"), (DELIVER, "deliveries")] {
            if let Some(step) =
                self.configure(name, &format!("start the {noun}"), vec![(setting, wanted.get(setting))])
            {
                step.cost = Cost::Reads(present.facts.rows);
            }
        }

        if let Some(step) = self.configure(name, "set the expiry of rows", vec![("ttl", wanted.get("ttl"))])
            && let Some(ttl) = wanted.get("ttl")
        {
            step.cost = Cost::Reads(present.facts.rows);
            if !present.get("ttl").is_some_and(|before| keeps_as_long(&before, &ttl, wanted)) {
                step.loss = Some("the rows that expire".to_owned());
            }
        }
    }
}

/// Whether no row expires earlier by the `ttl` of a file than by the former one.
fn keeps_as_long(before: &Datum, after: &Datum, wanted: &Table) -> bool {
    let field = text(after, "field").unwrap_or_default();
    let names = [Some(&field), wanted.hints.former_columns.get(&field)];
    names.contains(&text(before, "field").as_ref()) && number(after, "seconds") >= number(before, "seconds")
}

fn number(object: &Datum, field: &str) -> f64 {
    object.get(field).and_then(|value| value.as_number()).unwrap_or_default()
}
