//! Grants and row rules, in an order in which nobody may do more than before or after the plan.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::{APP, users_of_functions};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, app_user_creation, configuration, items, text};

use super::{Planner, Step};
use crate::error::Mistake;
use crate::function_text::strings_in;
use crate::model::{Grants, Index, Schema, Table, fields};

/// A change that alters what unchanged rules let through.
pub(super) enum Exposure {
    /// Of what a table's rows have or may have. It concerns its own rules, and those that read it.
    Rows(TableName),
    /// Of what rules find when they read a table of this name.
    Lookup(String),
}

/// Some permissions of a user. `None` leaves one to the level above.
type Permissions = BTreeMap<String, Option<bool>>;

/// Which changes of grants are made.
#[derive(Clone, Copy)]
enum Direction {
    Restrict,
    Extend,
}

impl Planner {
    /// Users belong to a server. Only the one that it would create by itself is created.
    pub(super) fn create_users(&mut self) -> Result<(), Mistake> {
        let databases =
            self.wanted.databases.values().filter_map(|it| Some((it.source.as_ref()?, &it.grants)));
        let tables = self.wanted.tables.values().map(|table| (&table.source, &table.grants));
        let mut needs_app = false;
        for (source, grants) in databases.chain(tables) {
            for user in grants.keys().filter(|user| !self.present.users.contains(*user)) {
                if user != APP {
                    let message = format!("The server has no user `{user}`. Create it first.");
                    return Err(source.mistake(&format!("grants.{user}"), message));
                }
                needs_app = true;
            }
        }

        for table in self.wanted.tables.values() {
            let named = table.get("sql").map(|notes| users_of_functions(&notes)).unwrap_or_default();
            let is_unknown = |user: &&str| *user != APP && !self.present.users.contains(*user);
            if let Some(user) = named.iter().map(|user| user.as_str()).find(is_unknown) {
                let message = format!(
                    "The server has no user `{user}`, who owns or may call a function. Create it first."
                );
                return Err(table.source.mistake("sql.functions", message));
            }
        }

        if needs_app {
            self.push(Step::new(&APP, "create the user whom accounts share", app_user_creation()));
        }
        Ok(())
    }

    pub(super) fn restrict_grants(&mut self) {
        self.change_grants(Direction::Restrict);
    }

    pub(super) fn extend_grants(&mut self) {
        self.change_grants(Direction::Extend);
    }

    fn change_grants(&mut self, direction: Direction) {
        for (name, database) in &mut self.present.databases {
            let Some(wanted) = self.wanted.databases.get(name) else { continue };
            let changes = move_grants(&mut database.grants, &wanted.grants, direction);
            self.steps.extend(grant_steps(name, &Term::db(name), &changes, direction));
        }
        for (name, table) in &mut self.present.tables {
            let Some(wanted) = self.wanted.tables.get(self.renames.get(name).unwrap_or(name)) else {
                continue;
            };
            let changes = move_grants(&mut table.grants, &wanted.grants, direction);
            self.steps.extend(grant_steps(name, &name.term(), &changes, direction));
        }
    }

    /// Sets the rules. Old ones end at the position `first_change`, so that no failure leaves them in force. The new ones
    /// replace them there, unless they may count on a later step. Then the table is closed until all of these are done.
    pub(super) fn set_rules(&mut self, original: &Schema, first_change: usize) {
        let mut closings = Vec::new();
        let mut replacements = Vec::new();
        for (name, table) in &original.tables {
            if table.get("rules").is_none() {
                continue;
            }
            let rules = self.wanted_for(name).and_then(|wanted| wanted.get("rules"));
            let changes = rules != table.get("rules");
            let action = if rules.is_none() {
                "remove the rules"
            } else if self.count_exposures(original, name) > 1
                || changes && self.is_prepared_later(original, name)
            {
                "close the table to restricted users meanwhile"
            } else {
                if changes && self.configure(name, "set the rules", vec![("rules", rules)]).is_some() {
                    replacements.extend(self.steps.pop());
                }
                continue;
            };

            let query = configuration(&name.term(), &Datum::object([("rules", Datum::Null)]));
            closings.push(Step::new(name, action, query));
            let final_name = self.final_name(name).clone();
            if let Some(table) = self.present.tables.get_mut(&final_name) {
                table.set("rules", None);
            }
        }
        self.steps.splice(first_change..first_change, closings.into_iter().chain(replacements));

        // The rules of a closed table may refer to those that are replaced.
        let mut tables: Vec<_> = self.wanted.tables.clone().into_iter().collect();
        tables.sort_by_key(|(name, _)| self.table(name).get("rules").is_none());
        for (name, wanted) in tables {
            self.configure(&name, "set the rules", vec![("rules", wanted.get("rules"))]);
        }
    }

    /// Whether the plan gives a table something that its new rules may count on: its name, a declaration that limits what
    /// they let users write, or an index of a table that they read.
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
        limits.into_iter().any(|setting| before.get(setting) != after.get(setting))
            || after.indexes.iter().any(|(index, it)| it.flags.unique && is_new(before, index, it))
            || original.tables.iter().any(gets_index)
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

/// Those permissions that are `false`.
pub(super) fn denials(grants: &Grants) -> Grants {
    let mut denials = Grants::new();
    move_grants(&mut denials, grants, Direction::Restrict);
    denials
}

/// Gives permissions their wanted values where that goes in one direction, and returns these changes by user.
fn move_grants(present: &mut Grants, wanted: &Grants, direction: Direction) -> BTreeMap<String, Permissions> {
    // What is not set follows the level above, so it gives no less than `false`, and no more than `true`.
    let rank = |value: Option<bool>| value.map_or(1, |value| if value { 2 } else { 0 });
    let value = |grants: &Grants, user: &str, permission: &str| grants.get(user)?.get(permission).copied();

    let mut changes = BTreeMap::<String, Permissions>::new();
    for (user, permissions) in present.iter().chain(wanted) {
        for permission in permissions.keys() {
            let before = value(present, user, permission);
            let after = value(wanted, user, permission);
            let is_due = match direction {
                Direction::Restrict => rank(after) < rank(before),
                Direction::Extend => rank(after) > rank(before),
            };
            if is_due {
                changes.entry(user.clone()).or_default().insert(permission.clone(), after);
            }
        }
    }

    for (user, permissions) in &changes {
        let known = present.entry(user.clone()).or_default();
        for (permission, value) in permissions {
            match value {
                Some(value) => known.insert(permission.clone(), *value),
                None => known.remove(permission),
            };
        }
    }
    changes
}

fn grant_steps(
    target: &impl ToString,
    scope: &Term,
    changes: &BTreeMap<String, Permissions>,
    direction: Direction,
) -> Vec<Step> {
    let verb = match direction {
        Direction::Restrict => "restrict",
        Direction::Extend => "extend",
    };
    let step = |(user, permissions): (&String, &Permissions)| {
        let (query, details) = grant(scope.clone(), user, permissions);
        Step { details, ..Step::new(target, format!("{verb} the permissions of `{user}`"), query) }
    };
    changes.iter().map(step).collect()
}

/// The query that sets permissions, and its lines for [`Step::details`].
pub(super) fn grant(scope: Term, user: &str, permissions: &Permissions) -> (Term, Vec<String>) {
    let values =
        permissions.iter().map(|(name, value)| (name.as_str(), value.map_or(Datum::Null, Datum::Bool)));
    let query = Term::call(TermType::Grant, &[scope, user.into(), Datum::object(values).into()], &[]);
    let line = |(name, value): (&String, &Option<bool>)| match value {
        Some(value) => format!("+ grants.{user}.{name} = {value}"),
        None => format!("- grants.{user}.{name}"),
    };
    (query, permissions.iter().map(line).collect())
}
