//! Metadata as shown to users: the rows of `db_config`, `table_config` and other system tables.

use photondb_base::IdentifierFormat;
use photondb_datum::{Datum, Text, pseudo};
use photondb_table::Durability;

use crate::model::{Database, ServerId, ShardConfig, Table, User, WriteAcks, WriteHookConfig};
use crate::permissions::{Permission, Permissions};
use crate::rollup;
use crate::state::State;

impl State {
    /// The row of a table in `table_config`. The table may belong to an older or newer state.
    pub fn describe_table(&self, table: &Table, format: IdentifierFormat) -> Datum {
        let database = match format {
            IdentifierFormat::Name => Datum::String(self.database_name(table)),
            IdentifierFormat::Uuid => Datum::string(table.database.to_string()),
        };
        self.describe_table_in(table, database, format)
    }

    /// [`State::describe_table`] for a table whose database may no longer exist.
    pub fn describe_table_in(&self, table: &Table, database: Datum, format: IdentifierFormat) -> Datum {
        // Dumps carry this row, and a restore sets all of its fields. So a new setting must be added below.
        let Table {
            id: _,
            database: _,
            name: _,
            primary_key: _,
            long_keys: _,
            tree: _,
            durability,
            write_acks,
            shards: _,
            partitioning,
            indexes: _,
            write_hook: _,
            expiry: _,
            timers,
            rollups: _,
            view: _,
            dependents: _,
            rules: _,
            graphql,
            declared: _,
            proposal: _,
            file_indexes: _,
            cold: _,
            is_tiered: _,
            sync,
            data: _,
        } = table;
        let durability = if *durability == Durability::Hard { "hard" } else { "soft" };
        let acks = if *write_acks == WriteAcks::Majority { "majority" } else { "single" };
        let placement = self.listed_shards(table);
        let shards = placement.iter().map(|shard| self.describe_shard(shard, format));
        let hook = table.write_hook.as_ref().map_or(Datum::Null, WriteHookConfig::describe);
        let mut fields = vec![
            ("db", database),
            ("durability", Datum::from(durability)),
            ("id", Datum::string(table.id.to_string())),
            ("indexes", Datum::array(table.indexes.keys().cloned().map(Datum::String))),
            ("name", Datum::String(table.name.clone())),
            ("primary_key", Datum::String(table.primary_key.clone())),
            ("shards", Datum::array(shards)),
            ("write_acks", Datum::from(acks)),
            ("write_hook", hook),
        ];
        if !table.data.is_null() {
            fields.push(("data", table.data.clone()));
        }
        fields.extend(partitioning.by.map(|by| ("partition", by.name().into())));
        if table.long_keys {
            fields.push(("long_keys", Datum::Bool(true)));
        }
        if let Some(expiry) = &table.expiry {
            fields.push(("ttl", expiry.ttl.describe()));
        }
        fields.extend(table.flush_policy().map(|policy| ("cold", policy.describe())));
        fields.extend(sync.describe());
        fields.extend(timers.describe());
        if !table.rollups.is_empty() {
            fields.push(("rollups", rollup::describe(&table.rollups)));
        }
        if let Some(stored) = &table.rules {
            fields.push(("rules", stored.rules.describe()));
        }
        fields.extend(graphql.as_ref().map(|settings| ("graphql", settings.describe())));
        if table.views().next().is_some() {
            fields.push(("views", Datum::array(table.views().map(|view| view.rule.describe()))));
        }
        if table.declared.is_some() {
            fields.extend(self.describe_declarations(table));
        }
        Datum::object(fields)
    }

    /// The name or the id of a server.
    pub fn server_label(&self, id: ServerId, format: IdentifierFormat) -> Datum {
        match (format, self.server_by_id(id)) {
            (IdentifierFormat::Name, Some(server)) => Datum::String(server.name.clone()),
            _ => Datum::string(id.to_string()),
        }
    }

    fn describe_shard(&self, shard: &ShardConfig, format: IdentifierFormat) -> Datum {
        let server = |id: &ServerId| self.server_label(*id, format);
        Datum::object([
            ("nonvoting_replicas", Datum::array(shard.nonvoting.iter().map(server))),
            ("primary_replica", server(&shard.primary)),
            ("replicas", Datum::array(shard.replicas.iter().map(server))),
        ])
    }
}

impl WriteHookConfig {
    /// The result of `getWriteHook`.
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("function", Datum::Binary(self.function.clone())),
            ("query", Datum::String(self.query.clone())),
        ])
    }
}

impl Database {
    /// The row in `db_config`.
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("id", Datum::string(self.id.to_string())),
            ("name", Datum::String(self.name.clone())),
        ])
    }
}

impl User {
    /// The row in `users`.
    pub fn describe(&self) -> Datum {
        let fields = [("id", Datum::String(self.name.clone())), ("password", Datum::Bool(self.has_password))];
        let role = self.role.map(|role| ("role", Datum::string(role.name())));
        let deleted_at =
            self.deleted_at_ms.map(|at| ("deleted_at", pseudo::time(at as f64 / 1000.0, "+00:00")));
        Datum::object(fields.into_iter().chain(role).chain(deleted_at))
    }
}

impl Permissions {
    /// The permissions that are set.
    pub fn describe(&self) -> Datum {
        let granted = |permission: Permission| {
            self.get(permission).map(|value| (Text::from(permission.name()), Datum::Bool(value)))
        };
        Datum::object(Permission::ALL.into_iter().filter_map(granted))
    }
}
