//! Commands about servers and the cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_datum::Text;

use crate::catalog::{Applied, Catalog, CatalogEditor};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{CacheSetting, ClusterConfig, Server, ServerId};
use crate::names::{NameKind, check_name};
use crate::partitions::add_replicas;
use crate::server_record;

/// Changes of a server's settings. `None` keeps the current value.
#[derive(Clone, Debug, Default)]
pub struct ServerEdit {
    /// Its name.
    pub name: Option<Text>,
    /// Its tags, by which tables select servers.
    pub tags: Option<BTreeSet<Text>>,
    /// The size of its page cache in bytes. The inner `None` lets the server choose.
    pub cache_bytes: Option<Option<u64>>,
}

impl CatalogEditor<'_> {
    /// Renames this server.
    pub fn rename_server(&self, name: &str) -> Result<Applied<Arc<Server>>, CatalogError> {
        let edit = ServerEdit { name: Some(Text::from(name)), ..ServerEdit::default() };
        self.configure_server(self.catalog.state().server().id, edit)
    }

    /// Changes the settings of a server.
    pub fn configure_server(
        &self,
        id: ServerId,
        edit: ServerEdit,
    ) -> Result<Applied<Arc<Server>>, CatalogError> {
        if let Some(name) = &edit.name {
            check_name(NameKind::Server, name)?;
        }
        self.execute(Command::ConfigureServer { id, edit })?
            .try_map(|_, new| new.server_by_id(id).cloned().ok_or(CatalogError::ServerGone))
    }

    /// Changes the settings of the cluster.
    pub fn configure_cluster(&self, cluster: ClusterConfig) -> Result<Applied<()>, CatalogError> {
        Ok(self.execute(Command::ConfigureCluster(cluster))?.map(|_, _| ()))
    }
}

impl Catalog {
    /// Adds a server of the cluster, or notes that it has started again. Its name and tags only apply to a new
    /// one.
    pub fn register_server(&self, server: Server) -> Result<Applied<()>, CatalogError> {
        Ok(self.edit().execute(Command::RegisterServer(server))?.map(|_, _| ()))
    }

    /// Forgets the servers that have left the cluster.
    pub fn forget_servers(&self, gone: Vec<ServerId>) -> Result<Applied<()>, CatalogError> {
        Ok(self.edit().execute(Command::ForgetServers(gone))?.map(|_, _| ()))
    }
}

pub(crate) fn configure(edit: &mut Edit, id: ServerId, changes: ServerEdit) -> Result<(), CatalogError> {
    let old = edit.state.server_by_id(id).ok_or(CatalogError::ServerGone)?;
    let mut server = Server::clone(old);
    server.name = changes.name.unwrap_or(server.name);
    if edit.state.servers().any(|other| other.id != id && other.name == server.name) {
        return Err(CatalogError::ServerRename { old: old.name.to_string(), new: server.name.to_string() });
    }
    if let Some(tags) = changes.tags {
        server.tags = tags.into_iter().collect();
    }
    if let Some(bytes) = changes.cache_bytes.filter(|bytes| *bytes != server.cache.bytes) {
        server.cache = CacheSetting { bytes, is_temporary: false };
    }
    store(edit, server);
    Ok(())
}

pub(crate) fn register(edit: &mut Edit, new: Server) {
    let server = match edit.state.server_by_id(new.id) {
        Some(known) => {
            let cache = known.cache.after_start(new.cache);
            Server { cache, started_ms: new.started_ms, level: new.level, ..Server::clone(known) }
        }
        None => {
            add_replicas(edit, &new);
            new
        }
    };
    let name = unused_name(edit, &server);
    store(edit, Server { name, ..server });
}

/// The name of a server, with a number if another one has been renamed to it since this one joined.
fn unused_name(edit: &Edit, server: &Server) -> Text {
    let is_used =
        |name: &Text| edit.state.servers().any(|other| other.id != server.id && other.name == *name);
    let numbered = (2..).map(|number: u32| Text::from(format!("{}_{number}", server.name)));
    let mut names = std::iter::once(server.name.clone()).chain(numbered);
    names.find(|name| !is_used(name)).unwrap_or_default()
}

pub(crate) fn forget(edit: &mut Edit, gone: &[ServerId]) {
    let others = edit.state.others.iter().filter(|server| !gone.contains(&server.id));
    edit.state.others = others.cloned().collect();
    server_record::put(&mut edit.batch, &edit.state);
}

fn store(edit: &mut Edit, server: Server) {
    let (own, server) = (edit.state.server.id, Arc::new(server));
    if server.id == own {
        edit.state.server = server;
    } else {
        let others = edit.state.others.iter().filter(|other| other.id != server.id).cloned();
        edit.state.others = others.chain([server.clone()]).collect();
    }
    if edit.state.is_member {
        server_record::put(&mut edit.batch, &edit.state);
    }
}

impl Server {
    /// Whether the cluster knows the settings of this server.
    pub fn is_registered(&self) -> bool {
        self.started_ms > 0
    }
}

impl CacheSetting {
    /// A size from the command line, which holds until the server stops.
    pub fn given(bytes: Option<u64>) -> Self {
        Self { bytes, is_temporary: bytes.is_some() }
    }

    /// The setting after the server has started with the size `given`.
    pub(crate) fn after_start(self, given: Self) -> Self {
        match given.bytes {
            Some(_) => given,
            None if self.is_temporary => Self::default(),
            None => self,
        }
    }
}
