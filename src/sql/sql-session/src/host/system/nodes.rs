//! The servers of the cluster, or the only one.

use std::sync::Arc;

use photondb_catalog::{Permission, Server};
use photondb_sql_exec::Row;
use photondb_sql_value::Kind::{Bool, Jsonb, Text};
use photondb_sql_value::Result;

use super::SystemTable;
use super::objects::jsonb;
use crate::host::names::Names;

pub(super) const NODES: SystemTable = SystemTable {
    name: "nodes",
    columns: &[
        ("node_id", Text),
        ("name", Text),
        ("address", Text),
        ("tags", Jsonb),
        ("status", Text),
        ("is_leader", Bool),
        ("server_id", Text),
    ],
    rows: nodes,
};

fn nodes(names: &Names) -> Result<Vec<Row>> {
    if !names.may_administer(Permission::Read, "server_status") {
        return Ok(Vec::new());
    }
    let database = names.leading_database()?;
    let state = database.catalog.state();
    let members = database.sources.process.peers().map(|peers| peers.replication()).unwrap_or_default();
    let describe = |server: &Arc<Server>| {
        let progress = members.iter().find(|progress| progress.member.id == server.id);
        let is_leader = server.id == state.server().id;
        let status = match progress.map(|progress| &progress.member) {
            _ if is_leader => "healthy",
            Some(member) if member.is_ready => "healthy",
            Some(member) if member.is_connected => "joining",
            _ => "unreachable",
        };
        let tags: serde_json::Value = server.tags.iter().map(|tag| tag.as_str()).collect();
        Ok(row![
            server.name.as_str(),
            server.name.as_str(),
            progress.map(|progress| progress.address.as_str()),
            jsonb(&tags.to_string())?,
            status,
            is_leader,
            server.id.to_string(),
        ])
    };
    state.servers().map(describe).collect()
}
