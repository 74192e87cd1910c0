//! The settings and the condition of members, as the catalog stores them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use photondb_catalog::{
    CacheSetting, Catalog, ClusterMember as CatalogMember, DEFAULT_TAG, LEVEL, Server, ServerId, State,
};
use photondb_mesh::Mesh;
use photondb_replica::{Member, Replica, Status};
use photondb_server::database::DatabaseOptions;

use crate::error::MemberError;

/// Stores the settings of a server that has started.
pub(crate) fn register(catalog: &Catalog, server: &Server) {
    let known = catalog.state().server_by_id(server.id).map(|known| (known.started_ms, known.level));
    if known != Some((server.started_ms, server.level))
        && let Err(error) = catalog.register_server(server.clone())
    {
        // The next check or the next leader tries again.
        tracing::debug!(%error, server = %server.name, "the settings of a server cannot be stored");
    }
}

/// The settings with which this server has started.
pub(crate) fn settings(
    replica: &Replica,
    options: &DatabaseOptions,
    started_ms: u64,
) -> Result<Server, MemberError> {
    let status = replica.status();
    let member = status.members.by_number.get(&status.own).map(|(member, _)| member);
    let member = member.ok_or_else(|| {
        MemberError::Cluster("this server is missing in the cluster's list of servers".to_owned())
    })?;
    let tags: BTreeSet<&str> = options.server_tags.iter().map(String::as_str).chain([DEFAULT_TAG]).collect();
    Ok(Server {
        id: id(member),
        name: member.name.as_str().into(),
        tags: tags.into_iter().map(Into::into).collect(),
        cache: CacheSetting::given(options.cache_size.given_bytes()),
        started_ms,
        level: LEVEL,
    })
}

/// The hosts and ports at which other servers reach this one. `address` is its advertised address.
pub(crate) fn reachable_at(address: &str, listening: &[IpAddr], port: u16) -> Vec<(String, u16)> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    match listening.iter().any(|ip| ip.to_string() == host) {
        true => listening.iter().map(|ip| (ip.to_string(), port)).collect(),
        // It has a name, or listens on all addresses.
        false => vec![(host.to_owned(), port)],
    }
}

pub(crate) fn id(member: &Member) -> ServerId {
    ServerId(member.id.as_u128())
}

/// The condition of the servers, as the leader sees it. `mesh` knows that a server has closed its connection
/// before it has been silent for long.
pub(crate) fn members(status: &Status, state: &State, mesh: Option<&Mesh>) -> Vec<CatalogMember> {
    let has_lost = |number| mesh.is_some_and(|mesh| mesh.is_open(number) == Some(false));
    let member = |(number, (member, votes)): (&u64, &(Member, bool))| {
        let is_leader = *number == status.own;
        let follower = status.followers.iter().find(|follower| follower.number == *number);
        let is_connected = follower.is_some_and(|follower| follower.is_connected) && !has_lost(*number);
        let server = state.server_by_id(id(member));
        let has_joined = status.members.has_joined(*number);
        CatalogMember {
            id: id(member),
            name: server.map_or_else(|| member.name.as_str().into(), |server| server.name.clone()),
            is_leader,
            votes: *votes,
            is_nonvoting: status.members.nonvoting.contains(number),
            is_ready: is_leader || (has_joined && is_connected),
            // New servers do not answer while they copy the data.
            is_connected: is_leader
                || is_connected
                || (!has_joined && mesh.is_none_or(|mesh| mesh.may_be_copying(*number))),
            is_full: follower.is_some_and(|follower| follower.is_full),
        }
    };
    status.members.by_number.iter().map(member).collect()
}
