//! Users and grants. Permissions are taken away first and given last, but one that only moves between a database and its
//! table never ends.

use std::collections::BTreeMap;

use photondb_catalog::{APP, users_of_functions};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{app_user_creation, is_trigger_author};

use super::{Planner, Step};
use crate::error::Mistake;
use crate::model::Grants;

/// The permissions that mean the same for a table, whether it or its database gives them.
const INHERITED: [&str; 3] = ["read", "write", "config"];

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
            let notes = table.get("sql").unwrap_or(Datum::Null);
            let named = users_of_functions(&notes);
            let is_unknown = |user: &&str| *user != APP && !self.present.users.contains(*user);
            let Some(user) = named.iter().map(|user| user.as_str()).find(is_unknown) else { continue };
            let (place, advice) = if is_trigger_author(&notes, user) {
                ("sql.triggers", "who has created a trigger. Create the user first, or name another `author`")
            } else {
                ("sql.functions", "who owns or may call a function. Create it first")
            };
            return Err(table.source.mistake(place, format!("The server has no user `{user}`, {advice}.")));
        }

        if needs_app {
            self.push(Step::new(&APP, "create the user whom accounts share", app_user_creation()));
        }
        Ok(())
    }

    pub(super) fn restrict_grants(&mut self) {
        self.hand_down_grants();
        self.change_grants(Direction::Restrict);
    }

    pub(super) fn extend_grants(&mut self) {
        self.change_grants(Direction::Extend);

        // Tables have kept what their databases give now.
        self.change_grants(Direction::Restrict);
    }

    /// Gives tables the wanted permissions that they still have from their databases, which will lose them.
    fn hand_down_grants(&mut self) {
        // A grant on these also opens what they have from other tables.
        let mut derived: Vec<_> = self.present.derived("views").into_keys().collect();
        derived.extend(self.present.derived("rollups").into_keys());

        for (name, table) in &mut self.present.tables {
            let final_name = self.renames.get(name).unwrap_or(name);
            let (Some(wanted), Some(before), Some(after)) = (
                self.wanted.tables.get(final_name),
                self.present.databases.get(&name.database),
                self.wanted.databases.get(&name.database),
            ) else {
                continue;
            };
            if derived.contains(name) || table.note("view").is_some() {
                continue;
            }

            let mut own = table.grants.clone();
            for (user, permission) in given_only_by(&before.grants, &after.grants) {
                if value(&own, user, permission).is_none()
                    && value(&wanted.grants, user, permission) == Some(true)
                {
                    give(&mut own, user, permission);
                }
            }
            let changes = move_grants(&mut table.grants, &own, Direction::Extend);
            self.steps.extend(grant_steps(name, &name.term(), &changes, Direction::Extend));
        }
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

            // A table keeps what it will have from its database, until that gives it.
            let mut grants = wanted.grants.clone();
            if let (Some(now), Some(after)) =
                (self.present.databases.get(&name.database), self.wanted.databases.get(&name.database))
            {
                for (user, permission) in given_only_by(&after.grants, &now.grants) {
                    if value(&table.grants, user, permission) == Some(true)
                        && value(&grants, user, permission).is_none()
                    {
                        give(&mut grants, user, permission);
                    }
                }
            }
            let changes = move_grants(&mut table.grants, &grants, direction);
            self.steps.extend(grant_steps(name, &name.term(), &changes, direction));
        }
    }
}

/// Those permissions that are `false`.
pub(super) fn denials(grants: &Grants) -> Grants {
    let mut denials = Grants::new();
    move_grants(&mut denials, grants, Direction::Restrict);
    denials
}

fn value(grants: &Grants, user: &str, permission: &str) -> Option<bool> {
    grants.get(user)?.get(permission).copied()
}

/// The permissions that only the first of two states of a database gives, each after its user.
fn given_only_by<'a>(grants: &'a Grants, other: &Grants) -> Vec<(&'a str, &'static str)> {
    let all = grants.keys().flat_map(|user| INHERITED.map(|permission| (user.as_str(), permission)));
    all.filter(|(user, permission)| {
        value(grants, user, permission) == Some(true) && value(other, user, permission) != Some(true)
    })
    .collect()
}

fn give(grants: &mut Grants, user: &str, permission: &str) {
    grants.entry(user.to_owned()).or_default().insert(permission.to_owned(), true);
}

/// Gives permissions their wanted values where that goes in one direction, and returns these changes by user.
fn move_grants(present: &mut Grants, wanted: &Grants, direction: Direction) -> BTreeMap<String, Permissions> {
    // What is not set follows the level above, so it gives no less than `false`, and no more than `true`.
    let rank = |value: Option<bool>| value.map_or(1, |value| if value { 2 } else { 0 });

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
