//! Who was allowed to see what, after each step of the writer.

use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use crate::audience::{BY_ROOM, TABLES};

/// The rules of a table. All of them have the same `with` function.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Rule {
    #[default]
    Members,
    MembersAndAuthor,
    MembersUnlessDraft,
}

impl Rule {
    pub(super) const ALL: [Self; 3] = [Self::Members, Self::MembersAndAuthor, Self::MembersUnlessDraft];

    pub(super) fn clauses(self) -> String {
        match self {
            Self::Members => BY_ROOM.to_owned(),
            Self::MembersAndAuthor => format!("{BY_ROOM}, {{field: 'author', auth: 'uid'}}"),
            Self::MembersUnlessDraft => {
                r#"{field: 'room', auth: 'rooms', where: "(auth, row) => row('draft').not()"}"#.to_owned()
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Rights {
    /// Users and their rooms.
    pub(super) members: BTreeSet<(&'static str, u64)>,
    pub(super) rules: [Rule; TABLES.len()],
}

impl Rights {
    fn show(&self, user: &'static str, table: usize, row: &Value) -> bool {
        let is_member = self.members.contains(&(user, row["room"].as_u64().expect("a room")));
        match self.rules[table] {
            Rule::Members => is_member,
            Rule::MembersAndAuthor => is_member || row["author"] == user,
            Rule::MembersUnlessDraft => is_member && row["draft"] == false,
        }
    }
}

/// The writer records each step before the server hears of it, and has its answer before it begins the next.
#[derive(Default)]
pub(super) struct History {
    /// The rights after each step. The field `step` of a row names the step that wrote this version.
    pub(super) steps: Vec<Rights>,
    /// The newest key of each page.
    pub(super) keys: Vec<String>,
    /// The step that revoked a key.
    pub(super) revoked: HashMap<String, usize>,
}

impl History {
    /// Whether the user has been allowed to see this version of a row at any moment since it was written.
    pub(super) fn has_shown(&self, user: &'static str, table: usize, row: &Value) -> bool {
        self.steps[step_of(row)..].iter().any(|rights| rights.show(user, table, row))
    }

    /// Whether this version of a row was written only after the key had been revoked.
    pub(super) fn is_too_late(&self, key: &str, row: &Value) -> bool {
        self.revoked.get(key).is_some_and(|step| *step < step_of(row))
    }
}

fn step_of(row: &Value) -> usize {
    row["step"].as_u64().expect("a step") as usize
}
