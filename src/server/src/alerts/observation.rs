//! The issues that a server sees at one moment, and which of them it reports.

use std::collections::BTreeMap;

use bytes::Bytes;
use photondb_catalog::State;
use photondb_datum::{Datum, packed};
use uuid::Uuid;

use crate::database::OpenDatabase;
use crate::issues;
use crate::records::RecordKind;

/// The types of issues that each server has for itself.
const OF_MACHINE: [&str; 10] = [
    "damaged_data",
    "disk_nearly_full",
    "diverged_replica",
    "failed_checkpoint",
    "foreign_cluster",
    "refused_write",
    "restored_replica",
    "stuck_work",
    "too_little_memory",
    "writing_stopped",
];
/// The type that describes a lost majority. An alert for each table would add nothing to it.
const OF_OUTAGE: &str = "unreachable_server";

/// Issues by the keys of their records.
pub(super) type Issues = BTreeMap<Bytes, TrackedIssue>;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct TrackedIssue {
    /// Its row in `current_issues`.
    pub row: Datum,
    /// The id of the server whose machine has it. `None` if it concerns the whole cluster.
    pub owner: Option<String>,
}

impl TrackedIssue {
    pub fn is_critical(&self) -> bool {
        self.row.get("critical") == Some(Datum::Bool(true))
    }

    /// Unlike the id of the row, this is the same under every leader.
    pub fn key(&self) -> Bytes {
        let info = self.row.get("info").unwrap_or(Datum::Null);
        let mut parts = vec![text(&self.row, "type"), self.owner.clone().unwrap_or_default()];
        parts.extend(["db", "table", "index", "into", "server"].map(|name| text(&info, name)));
        RecordKind::Alert.key(0, Uuid::new_v5(&Uuid::nil(), parts.join("\0").as_bytes()).as_bytes())
    }

    pub fn encode(&self) -> Bytes {
        let owner = self.owner.as_deref().map_or(Datum::Null, Datum::from);
        packed::encode(&Datum::object([("owner", owner), ("row", self.row.clone())]))
    }

    fn decode(bytes: Bytes) -> Option<Self> {
        let record = packed::decode(bytes).ok()?;
        Some(Self { row: record.get("row")?, owner: record.get("owner")?.as_str().map(str::to_owned) })
    }
}

/// Whether an issue is that of a table that works without an unreachable server, which has its own alert.
fn only_lacks_replicas(row: &Datum) -> bool {
    text(row, "type") == "table_availability" && row.get("critical") == Some(Datum::Bool(false))
}

/// A field that is a string, or else an empty one.
pub(super) fn text(object: &Datum, name: &str) -> String {
    object.get(name).as_ref().and_then(Datum::as_str).unwrap_or_default().to_owned()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Also a single server.
    Leader,
    Follower,
    /// The majority is lost, and this server has the lowest id of those that it reaches.
    FirstSurvivor,
    OtherSurvivor,
}

impl Role {
    fn of(database: &OpenDatabase, state: &State) -> Self {
        if !database.sources.is_read_replica {
            Self::Leader
        } else if !state.is_majority_lost() {
            Self::Follower
        } else if state.members().iter().any(|other| other.is_connected && other.id.0 < state.server().id.0) {
            Self::OtherSurvivor
        } else {
            Self::FirstSurvivor
        }
    }

    pub fn is_majority_lost(self) -> bool {
        matches!(self, Self::FirstSurvivor | Self::OtherSurvivor)
    }
}

pub(super) struct Observation {
    pub role: Role,
    pub server_id: String,
    pub server_name: String,
    /// The ids of all servers of the cluster, if this one leads.
    pub member_ids: Vec<String>,
    pub current: Issues,
    /// The issues whose beginning any server has delivered. `None` if the records cannot be read.
    pub stored: Option<Issues>,
}

impl Observation {
    /// Blocks.
    pub fn of(database: &OpenDatabase) -> Self {
        let state = database.catalog.state();
        let server_id = state.server().id.to_string();
        let current =
            issues::rows(&database.sources).into_iter().filter(|row| !only_lacks_replicas(row)).map(|row| {
                let owner = OF_MACHINE.contains(&text(&row, "type").as_str()).then(|| server_id.clone());
                TrackedIssue { row, owner }
            });
        let records = RecordKind::Alert.values(database.engine.snapshot().as_ref()).ok();
        Self {
            role: Role::of(database, &state),
            current: by_key(current),
            stored: records.map(|records| by_key(records.into_iter().filter_map(TrackedIssue::decode))),
            server_id,
            server_name: state.server().name.to_string(),
            member_ids: state.members().iter().map(|member| member.id.to_string()).collect(),
        }
    }

    /// Whether this server reports that one of its current issues has begun or changed.
    pub fn reports_beginning(&self, issue: &TrackedIssue) -> bool {
        let is_outage = text(&issue.row, "type") == OF_OUTAGE;
        issue.owner.is_some() || self.role == Role::Leader || (self.role == Role::FirstSurvivor && is_outage)
    }

    /// Whether an issue has ended if this server does not see it. The leader ends those of removed servers.
    pub fn reports_end(&self, issue: &TrackedIssue) -> bool {
        match &issue.owner {
            Some(owner) if *owner == self.server_id => true,
            Some(owner) if self.member_ids.contains(owner) => false,
            _ => self.role == Role::Leader,
        }
    }
}

pub(super) fn by_key(issues: impl Iterator<Item = TrackedIssue>) -> Issues {
    issues.map(|issue| (issue.key(), issue)).collect()
}
