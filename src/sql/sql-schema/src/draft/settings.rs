//! The settings of a table beside its declarations: rules, expiry, durability, GraphQL and the flush policy.

use photondb_base::IndexId;
use photondb_catalog::graphql::GraphqlSettings;
use photondb_catalog::{Command, Rules, ShardConfig, Table, TableEdit, TableOptions, TimeToLive};
use photondb_datum::Datum;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::PartitionBy;
use photondb_table::cold::FlushPolicy;
use photondb_table::{AccessLevel, Durability, TableType, UPDATED_COLUMN};

use super::Draft;
use crate::describe::HIDDEN_KEY;

/// The settings that a statement changes.
#[derive(Default)]
pub(crate) struct Settings {
    /// For how long a row stays after its last change.
    pub lifetime_seconds: Option<f64>,
    /// For how long deleted rows are kept. With 0, they are not.
    pub retention_seconds: Option<f64>,
    pub flush_policy: Option<FlushPolicy>,
    /// The setting `partition`, and the shards.
    pub placement: Option<(Option<PartitionBy>, Vec<ShardConfig>)>,
    /// Whether a new plain view gets the rule `read`.
    pub is_open_view: bool,
    /// The rules that an access level gives a stream. The inner `None` closes it.
    pub stream_rules: Option<Option<Rules>>,
    pub graphql: Option<GraphqlSettings>,
}

/// The rules that let every user read and write all rows.
fn open_rules() -> Datum {
    Datum::object(["read", "insert", "update", "delete"].map(|rule| (rule, Datum::Bool(true))))
}

/// The access level of a stream, which its rules stand for. `None` if it has rules of its own.
pub(crate) fn stream_access(stream: &Table) -> Option<AccessLevel> {
    match &stream.rules {
        None => Some(AccessLevel::Private),
        Some(stored) => (stored.rules.describe() == open_rules()).then_some(AccessLevel::Public),
    }
}

impl Settings {
    fn ttl(&self) -> Option<TimeToLive> {
        Some(TimeToLive { field: UPDATED_COLUMN.into(), seconds: Some(self.lifetime_seconds?) })
    }
}

impl Draft<'_> {
    /// The settings of a new table. The copy of an existing one inherits them when it is published.
    pub fn initial_settings(&self) -> Result<TableOptions> {
        let (partition, placement) = self
            .old
            .as_ref()
            .map(|old| (old.partitioning.by, old.shards.clone()))
            .or_else(|| self.settings.placement.clone())
            .unzip();
        let placed = TableOptions { partition: partition.flatten(), placement, ..TableOptions::default() };
        if self.old.is_some() {
            return Ok(placed);
        }
        let is_stream = matches!(self.declarations.table_type, Some(TableType::Stream { .. }));
        let rules = match &self.settings.stream_rules {
            Some(rules) => rules.clone(),
            None => self.parse_rules(&self.initial_rules())?,
        };
        Ok(TableOptions {
            rules,
            ttl: self.settings.ttl(),
            cold: self.settings.flush_policy.clone(),
            durability: if is_stream { Durability::Soft } else { Durability::Hard },
            ..placed
        })
    }

    /// Opens a stream to all users, or closes it.
    pub fn set_stream_access(&mut self, level: AccessLevel) -> Result<()> {
        if self.old.as_deref().is_some_and(|old| stream_access(old).is_none()) {
            let message =
                format!("stream \"{}\" has row rules, which an access level would replace", self.table.name);
            let hint =
                "Change them with `photondb rules set`, or close the stream with `photondb rules remove`.";
            return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).with_hint(hint));
        }

        let rules = match level {
            AccessLevel::Public => self.parse_rules(&open_rules())?,
            AccessLevel::Private => None,
            AccessLevel::Restricted => {
                let hint = "A stream is PUBLIC or PRIVATE. For anything between, give it row rules.";
                return Err(Error::unsupported("a RESTRICTED stream").with_hint(hint));
            }
        };
        self.settings.stream_rules = Some(rules);
        Ok(())
    }

    fn parse_rules(&self, rules: &Datum) -> Result<Option<Rules>> {
        Rules::parse(rules, &self.stored_primary_key()).map_err(|error| Error::internal(error.to_string()))
    }

    fn initial_rules(&self) -> Datum {
        let owner = ("owner", Datum::string(format!("{HIDDEN_KEY}[0]")));
        let no_writes = ["insert", "update", "delete"].map(|rule| (rule, Datum::Bool(false)));
        match self.declarations.table_type {
            Some(TableType::User) => Datum::object([owner]),
            // With an owner, they are erased together with their user.
            Some(TableType::DeletedRows) if self.is_per_user => {
                Datum::object(no_writes.into_iter().chain([owner]))
            }
            None if self.settings.is_open_view => Datum::object([("read", Datum::Bool(true))]),
            Some(TableType::DeletedRows | TableType::Stream { .. }) | None => Datum::Null,
            // They apply only to the users whom the access level admits.
            Some(TableType::Shared(_)) => open_rules(),
        }
    }

    /// Makes the fields of GraphQL follow a column that is renamed, or dropped if it has no new name.
    pub(super) fn rename_graphql_field(&mut self, old: &str, new: Option<&str>) {
        let stored = self.old.as_ref().and_then(|table| table.graphql.as_deref());
        let Some(mut graphql) = self.settings.graphql.as_ref().or(stored).cloned() else { return };

        if let Some(fields) = &mut graphql.fields
            && let Some(column_type) = fields.remove(old)
        {
            fields.extend(new.map(|name| (name.into(), column_type)));
            self.settings.graphql = Some(graphql);
        }
    }

    /// The command that changes the settings of an existing table.
    pub fn settings_command(&self) -> Option<Command> {
        let (partition, shards) = self.settings.placement.clone().unzip();
        let edit = TableEdit {
            partition,
            shards,
            ttl: self.settings.ttl().map(Some),
            cold: self.settings.flush_policy.clone().map(Some),
            rules: self.settings.stream_rules.clone(),
            graphql: self.settings.graphql.clone().map(Some),
            ..TableEdit::default()
        };
        let has_change = edit.ttl.is_some()
            || edit.cold.is_some()
            || edit.shards.is_some()
            || edit.rules.is_some()
            || edit.graphql.is_some();
        (self.old.is_some() && has_change).then(|| Command::ConfigureTable {
            id: self.id,
            edit: Box::new(edit),
            expiry: IndexId(self.host.catalog().new_table_id().0),
            rollups: Vec::new(),
            proposal: 0,
        })
    }
}
