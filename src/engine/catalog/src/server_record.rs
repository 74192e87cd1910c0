//! Storing the settings of the servers of a cluster.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef, Text, packed};
use photondb_storage::{Batch, Snapshot};

use crate::codec::{self, HEADER, METADATA_TREE, uuid, whole};
use crate::error::CatalogError;
use crate::model::{CacheSetting, Server, ServerId};
use crate::record::{Fields, view};
use crate::state::State;

/// After the header, where versions without clusters do not read.
const SERVERS_KEY: [u8; 2] = [HEADER, 2];

type Result<T> = std::result::Result<T, CatalogError>;

/// The settings of all servers, as the cluster that has written the metadata knows them. Empty outside of a cluster.
pub fn stored_servers(snapshot: &dyn Snapshot) -> Result<Vec<Arc<Server>>> {
    let Some(record) = snapshot.get(METADATA_TREE, &SERVERS_KEY)? else { return Ok(Vec::new()) };
    Fields::of(view(&record)?).items("servers")?.map(|item| read_server(&Fields::of(item))).collect()
}

/// The server that has written the metadata. `None` for a new data directory.
pub fn stored_server(snapshot: &dyn Snapshot) -> Result<Option<Server>> {
    let Some(header) = snapshot.get(METADATA_TREE, &[HEADER])? else { return Ok(None) };
    let state = codec::read_header(&Fields::of(view(&header)?))?;
    Ok(Some(Server::clone(&state.server)))
}

/// The servers that an entry of the metadata tree names as its own. Accepts the entries of all format versions.
pub fn servers_in_record(key: &[u8], record: &[u8]) -> Result<Vec<ServerId>> {
    if key == [HEADER] {
        return Ok(vec![ServerId(Fields::of(view(record)?).uuid("server_id")?)]);
    }
    if key != SERVERS_KEY {
        return Ok(Vec::new());
    }
    Fields::of(view(record)?)
        .items("servers")?
        .map(|item| Fields::of(item).uuid("id").map(ServerId))
        .collect()
}

impl Server {
    /// The settings as bytes, for other servers.
    pub fn encode(&self) -> Bytes {
        packed::encode(&server_record(self))
    }

    /// Reads what [`Server::encode`] returns.
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        read_server(&Fields::of(view(bytes)?)).map(Arc::unwrap_or_clone)
    }
}

/// Stores the servers of a state.
pub(crate) fn put(batch: &mut Batch, state: &State) {
    let registered = state.servers().filter(|server| server.is_registered());
    let servers = Datum::array(registered.map(|server| server_record(server)));
    codec::put(batch, SERVERS_KEY, &Datum::object([("servers", servers)]));
}

/// Renames a server in the settings of an earlier cluster, which a restored directory still has.
pub(crate) fn rename(batch: &mut Batch, snapshot: &dyn Snapshot, id: ServerId, name: &str) -> Result<()> {
    let servers = stored_servers(snapshot)?;
    if servers.iter().all(|server| server.id != id || server.name == *name) {
        return Ok(());
    }

    // A former member with that name is about to be forgotten anyway.
    let kept = servers.iter().filter(|server| server.id == id || server.name != *name);
    let records = kept.map(|server| match server.id == id {
        true => server_record(&Server { name: name.into(), ..Server::clone(server) }),
        false => server_record(server),
    });
    codec::put(batch, SERVERS_KEY, &Datum::object([("servers", Datum::array(records))]));
    Ok(())
}

fn server_record(server: &Server) -> Datum {
    Datum::object([
        ("cache_bytes", server.cache.bytes.map_or(Datum::Null, whole)),
        ("cache_is_temporary", Datum::Bool(server.cache.is_temporary)),
        ("id", uuid(server.id.0)),
        ("level", whole(server.level)),
        ("name", Datum::String(server.name.clone())),
        ("started_ms", whole(server.started_ms)),
        ("tags", Datum::array(server.tags.iter().cloned().map(Datum::String))),
    ])
}

fn read_server(fields: &Fields<'_>) -> Result<Arc<Server>> {
    Ok(Arc::new(Server {
        cache: CacheSetting {
            bytes: match fields.field("cache_bytes")? {
                DatumRef::Null => None,
                _ => Some(fields.whole("cache_bytes")?),
            },
            is_temporary: fields.bool("cache_is_temporary")?,
        },
        id: ServerId(fields.uuid("id")?),
        // Servers without levels do not store it.
        level: fields.find("level").map_or(Ok(0), |_| fields.whole("level"))?,
        name: fields.text("name")?,
        started_ms: fields.whole("started_ms")?,
        tags: read_tags(fields, "tags")?,
    }))
}

/// The tags of a server.
pub(crate) fn read_tags(fields: &Fields<'_>, name: &'static str) -> Result<Vec<Text>> {
    let tags = fields.items(name)?.map(|tag| tag.as_str().map(Text::from));
    tags.collect::<Option<_>>().ok_or(CatalogError::Damaged(name))
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Engine, MemoryEngine};

    use super::*;

    #[test]
    fn headers_of_earlier_versions_are_read_and_stored_unchanged() {
        let header = Datum::object([
            ("format_version", whole(1)),
            ("heartbeat_timeout_seconds", Datum::Number(10.0)),
            ("next_tree", whole(16)),
            ("server_id", uuid(7)),
            ("server_name", Datum::from("old")),
            ("server_tags", Datum::array([Datum::from("default")])),
            ("version", whole(3)),
        ]);
        let engine = MemoryEngine::new();
        let mut batch = Batch::new();
        codec::put(&mut batch, [HEADER], &header);
        engine.commit(batch).unwrap();
        let snapshot = engine.snapshot();
        let server = stored_server(snapshot.as_ref()).unwrap().unwrap();
        let expected =
            Server { id: ServerId(7), name: "old".into(), tags: vec!["default".into()], ..Server::default() };
        assert_eq!(server, expected);
        assert_eq!(stored_servers(snapshot.as_ref()).unwrap(), []);
        let mut batch = Batch::new();
        codec::put_header(&mut batch, &codec::read_header(&Fields::of(header.view())).unwrap());
        engine.commit(batch).unwrap();
        let stored = engine.snapshot().get(METADATA_TREE, &[HEADER]).unwrap();
        assert_eq!(stored, Some(packed::encode(&header)));
    }
}
