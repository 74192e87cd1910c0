//! The system tables that describe the catalog.

use std::sync::Arc;

use photondb_catalog::{
    AUTH_DATABASE, Database, FILES_DATABASE, Permission, Role, Table, User, is_temporary_database,
};
use photondb_sql_exec::Row;
use photondb_sql_plan::TableKind;
use photondb_sql_schema::{schema_versions, table_options};
use photondb_sql_value::Kind::{Bool, Int4, Int8, Jsonb, Text, Timestamptz};
use photondb_sql_value::{FixedEnvironment, Result, Type, Value, parse_text};
use serde_json::json;

use super::{SYSTEM_NAMESPACE, SystemTable, timestamp};
use crate::host::names::Names;

pub(in crate::host) const USERS: SystemTable = SystemTable {
    name: "users",
    columns: &[
        ("user_id", Text),
        ("username", Text),
        ("role", Text),
        ("email", Text),
        ("auth_type", Text),
        ("oauth_provider", Text),
        ("oauth_subject", Text),
        ("created_at", Timestamptz),
        ("updated_at", Timestamptz),
        ("deleted_at", Timestamptz),
    ],
    rows: users,
};

pub(in crate::host) const NAMESPACES: SystemTable = SystemTable {
    name: "namespaces",
    columns: &[("namespace_id", Text), ("name", Text), ("table_count", Int8)],
    rows: namespaces,
};

pub(in crate::host) const TABLES: SystemTable = SystemTable {
    name: "tables",
    columns: &[
        ("namespace_id", Text),
        ("table_name", Text),
        ("table_type", Text),
        ("storage_id", Text),
        ("schema_version", Int4),
        ("options", Jsonb),
        ("created_at", Timestamptz),
        ("updated_at", Timestamptz),
        ("table_id", Text),
        ("namespace", Text),
    ],
    rows: |names| all_tables(names).map(|table| table_row(names, table)).collect(),
};

pub(in crate::host) const TABLE_SCHEMAS: SystemTable = SystemTable {
    name: "table_schemas",
    columns: &[
        ("namespace_id", Text),
        ("table_name", Text),
        ("schema_version", Int4),
        ("is_latest", Bool),
        ("columns", Jsonb),
        ("created_at", Timestamptz),
        ("table_id", Text),
    ],
    rows: |names| {
        Ok(all_tables(names).map(|table| version_rows(names, table)).collect::<Result<Vec<_>>>()?.concat())
    },
};

/// The columns of [`TABLE_SCHEMAS`], and then the current settings of the table.
pub(super) const SCHEMAS: SystemTable = SystemTable {
    name: "schemas",
    columns: &[
        ("namespace_id", Text),
        ("table_name", Text),
        ("schema_version", Int4),
        ("is_latest", Bool),
        ("columns", Jsonb),
        ("created_at", Timestamptz),
        ("table_id", Text),
        ("table_type", Text),
        ("storage_id", Text),
        ("options", Jsonb),
    ],
    rows: schemas,
};

pub(super) const STORAGE_LOCATIONS: SystemTable = SystemTable {
    name: "storage_locations",
    columns: &[("location_name", Text), ("location_type", Text), ("path", Text), ("usage_count", Int8)],
    rows: storage_locations,
};

pub(in crate::host) const STORAGES: SystemTable = SystemTable {
    name: "storages",
    columns: &[
        ("storage_id", Text),
        ("storage_type", Text),
        ("base_directory", Text),
        ("description", Text),
        ("shared_tables_template", Text),
        ("user_tables_template", Text),
        ("has_credentials", Bool),
    ],
    rows: storages,
};

fn users(names: &Names) -> Result<Vec<Row>> {
    let describe = |user: &Arc<User>| {
        let profile = &user.profile;
        let (provider, subject) = profile.oauth.clone().unzip();
        row![
            user.name.as_str(),
            user.name.as_str(),
            names.state.role(&user.name).map(Role::name),
            profile.email.as_deref(),
            if provider.is_some() { "oauth" } else { "password" },
            provider.as_deref(),
            subject.as_deref(),
            profile.created_at_ms.map(timestamp),
            profile.updated_at_ms.map(timestamp),
            user.deleted_at_ms.map(timestamp),
        ]
    };
    if names.may_administer(Permission::Read, "users") {
        return Ok(names.state.users().map(describe).collect());
    }
    Ok(names.own_user().and_then(|name| names.state.user(&name)).map(describe).into_iter().collect())
}

/// The databases of applications. A restricted user, a key or a token only sees those that are open to it.
pub(in crate::host) fn visible_databases(names: &Names) -> impl Iterator<Item = &Arc<Database>> {
    names.state.databases().filter(|database| {
        ![AUTH_DATABASE, FILES_DATABASE].contains(&database.name.as_str())
            && !is_temporary_database(&database.name)
            && names.lists(database.id)
    })
}

pub(in crate::host) fn visible_tables<'a>(
    names: &'a Names,
    database: &'a Database,
) -> impl Iterator<Item = &'a Arc<Table>> {
    names.state.tables_of(database.id).filter(|table| !table.holds_deleted_rows() && names.is_visible(table))
}

fn all_tables(names: &Names) -> impl Iterator<Item = &Arc<Table>> {
    visible_databases(names).flat_map(|database| visible_tables(names, database))
}

fn namespaces(names: &Names) -> Result<Vec<Row>> {
    let describe = |database: &Arc<Database>| {
        row![database.name.as_str(), database.name.as_str(), visible_tables(names, database).count()]
    };
    Ok(visible_databases(names).map(describe).collect())
}

pub(in crate::host) fn table_type(names: &Names, table: &Table) -> &'static str {
    match table.declarations().table_type {
        Some(table_type) => table_type.name(),
        None => match names.descriptions.declared(&names.state, table).kind {
            TableKind::View(_) => "view",
            TableKind::Sequence => "sequence",
            TableKind::Enum(_) => "type",
            TableKind::Function(_) => "function",
            TableKind::MaterializedView => "materialized view",
            TableKind::Stored | TableKind::System => "table",
        },
    }
}

/// The namespaces, names and types of the system tables themselves.
pub(in crate::host) fn system_table_rows() -> impl Iterator<Item = Row> {
    super::TABLES.iter().map(|table| row![SYSTEM_NAMESPACE, table.name, SYSTEM_NAMESPACE])
}

fn table_row(names: &Names, table: &Table) -> Result<Row> {
    let namespace = names.state.database_name(table);
    let versions = schema_versions(&names.state, table);
    Ok(row![
        namespace.as_str(),
        table.name.as_str(),
        table_type(names, table),
        table.flush_policy().map(|policy| policy.storage.as_str()),
        versions.last().map(|version| version.version),
        options(names, table)?,
        versions.first().and_then(|version| version.created_at_ms).map(timestamp),
        versions.last().and_then(|version| version.created_at_ms).map(timestamp),
        table.id.to_string(),
        namespace.as_str(),
    ])
}

fn options(names: &Names, table: &Table) -> Result<Value> {
    let options = table_options(&names.state, table).into_iter();
    let options: serde_json::Value =
        options.map(|(name, value)| (name.to_ascii_lowercase(), value)).collect();
    jsonb(&options.to_string())
}

fn schemas(names: &Names) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for table in all_tables(names) {
        let storage = table.flush_policy().map(|policy| policy.storage.as_str());
        let settings: Row = row![table_type(names, table), storage, options(names, table)?];
        rows.extend(
            version_rows(names, table)?.into_iter().map(|version| [version, settings.clone()].concat()),
        );
    }
    Ok(rows)
}

pub(in crate::host) fn version_rows(names: &Names, table: &Table) -> Result<Vec<Row>> {
    let namespace = names.state.database_name(table);
    let versions = schema_versions(&names.state, table);
    let mut rows = Vec::new();
    for version in &versions {
        let columns = version.columns.iter().map(|column| {
            json!({
                "column_name": column.name,
                "data_type": column.data_type,
                "is_nullable": column.is_nullable,
                "is_primary_key": column.is_primary_key,
                "column_default": column.default,
            })
        });
        rows.push(row![
            namespace.as_str(),
            table.name.as_str(),
            version.version,
            rows.len() + 1 == versions.len(),
            jsonb(&columns.collect::<serde_json::Value>().to_string())?,
            version.created_at_ms.map(timestamp),
            table.id.to_string(),
        ]);
    }
    Ok(rows)
}

fn storages(names: &Names) -> Result<Vec<Row>> {
    if !names.may_administer(Permission::Read, "storages") {
        return Ok(Vec::new());
    }
    let rows = names.state.storages().map(|storage| {
        row![
            storage.name.as_str(),
            storage.kind.name(),
            &storage.path,
            storage.description.as_ref(),
            storage.shared_template.as_ref(),
            storage.user_template.as_ref(),
            storage.credentials.is_some(),
        ]
    });
    Ok(rows.collect())
}

fn storage_locations(names: &Names) -> Result<Vec<Row>> {
    if !names.may_administer(Permission::Read, "storages") {
        return Ok(Vec::new());
    }
    let policies: Vec<_> = all_tables(names).filter_map(|table| table.flush_policy()).collect();
    let rows = names.state.storages().map(|storage| {
        let users = policies.iter().filter(|policy| policy.storage == storage.name);
        row![storage.name.as_str(), storage.kind.name(), &storage.path, users.count()]
    });
    Ok(rows.collect())
}

pub(super) fn jsonb(text: &str) -> Result<Value> {
    parse_text(text, Type::new(Jsonb), &FixedEnvironment::default())
}
