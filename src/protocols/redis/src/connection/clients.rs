//! `CLIENT`: the names of connections, and the list of those of this port.

use std::collections::{BTreeMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::Text;
use photondb_server::connections::NAME_BYTES_MAX;

use super::Connection;
use super::table::{is_word, syntax_error};
use crate::numbers::parse_integer;
use crate::pubsub::Topic;
use crate::reply::{Reply, Version, error_about};

/// The connections of a port, by their ids.
#[derive(Default)]
pub(super) struct Clients(Mutex<BTreeMap<u64, Arc<Mutex<Facts>>>>);

/// Keeps a connection in the list.
pub(super) struct Listing {
    clients: Arc<Clients>,
    id: u64,
    facts: Arc<Mutex<Facts>>,
}

/// What the list shows of a connection.
struct Facts {
    id: u64,
    client: SocketAddr,
    since: Instant,
    name: String,
    library: String,
    library_version: String,
    user: Text,
    bucket: Text,
    version: Version,
    channels: usize,
    patterns: usize,
    shard_channels: usize,
    is_in_transaction: bool,
}

impl Clients {
    pub(super) fn add(self: &Arc<Self>, id: u64, client: SocketAddr) -> Listing {
        let facts = Arc::new(Mutex::new(Facts {
            id,
            client: SocketAddr::new(client.ip().to_canonical(), client.port()),
            since: Instant::now(),
            name: String::new(),
            library: String::new(),
            library_version: String::new(),
            user: Text::empty(),
            bucket: Text::empty(),
            version: Version::Resp2,
            channels: 0,
            patterns: 0,
            shard_channels: 0,
            is_in_transaction: false,
        }));
        self.0.lock().insert(id, Arc::clone(&facts));
        Listing { clients: Arc::clone(self), id, facts }
    }
}

impl Drop for Listing {
    fn drop(&mut self) {
        self.clients.0.lock().remove(&self.id);
    }
}

impl Facts {
    fn subscribes(&self) -> bool {
        self.channels + self.patterns + self.shard_channels > 0
    }

    fn line(&self) -> String {
        let Self {
            id,
            client,
            name,
            library,
            library_version,
            bucket,
            channels,
            patterns,
            shard_channels,
            ..
        } = self;
        let flags = match (self.subscribes(), self.is_in_transaction) {
            (false, false) => "N",
            (false, true) => "x",
            (true, false) => "P",
            (true, true) => "Px",
        };
        let (age, index) = (self.since.elapsed().as_secs(), bucket.parse::<u32>().unwrap_or(0));
        let resp = if self.version == Version::Resp3 { 3 } else { 2 };
        // Clients split the list at spaces and line breaks, which the name of a user may contain.
        let user = self.user.replace(|letter: char| letter.is_whitespace(), "_");
        format!(
            "id={id} addr={client} name={name} age={age} flags={flags} db={index} bucket={bucket} sub={channels} \
             psub={patterns} ssub={shard_channels} user={user} resp={resp} lib-name={library} lib-ver={library_version}\n"
        )
    }
}

impl Connection {
    /// Shows the current state of the connection in the list.
    pub(super) fn update_listing(&self) {
        let count = |topic| self.subscriber.as_ref().map_or(0, |subscriber| subscriber.names(topic).len());
        let mut facts = self.listing.facts.lock();
        facts.user =
            self.login.session().map(|session| session.identity().user().clone()).unwrap_or_default();
        (facts.bucket, facts.version) = (self.bucket.clone(), self.version);
        (facts.channels, facts.patterns) = (count(Topic::Channel), count(Topic::Pattern));
        facts.shard_channels = count(Topic::Shard);
        facts.is_in_transaction = self.queue.is_some();
    }

    pub(super) fn client_name(&self) -> Reply {
        let name = self.listing.facts.lock().name.clone();
        Reply::optional((!name.is_empty()).then(|| name.into()))
    }

    pub(super) fn set_client_name(&self, name: &[u8]) -> Result<Reply, Reply> {
        let name = check_client_name(name)?;
        self.permit.set_name(Some(name).filter(|name| !name.is_empty()));
        name.clone_into(&mut self.listing.facts.lock().name);
        Ok(Reply::ok())
    }

    pub(super) fn clear_client_name(&self) {
        self.permit.set_name(None);
        self.listing.facts.lock().name.clear();
    }

    pub(super) fn set_client_info(&self, attribute: &[u8], value: &[u8]) -> Result<Reply, Reply> {
        let mut facts = self.listing.facts.lock();
        let field = match attribute {
            _ if is_word(attribute, "lib-name") => &mut facts.library,
            _ if is_word(attribute, "lib-ver") => &mut facts.library_version,
            _ => return Err(error_about("ERR Unrecognized option '", attribute, "'")),
        };
        check_label(&String::from_utf8_lossy(attribute), value)?.clone_into(field);
        Ok(Reply::ok())
    }

    pub(super) fn client_info(&self) -> Reply {
        Reply::Verbatim(self.listing.facts.lock().line().into())
    }

    /// `admin` sees all connections, and other users see their own.
    pub(super) fn client_list(&self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let is_wanted: Box<dyn Fn(&Facts) -> bool> = match arguments {
            [] => Box::new(|_| true),
            [filter, kind] if is_word(filter, "type") => match kind.to_ascii_lowercase().as_slice() {
                b"normal" => Box::new(|facts| !facts.subscribes()),
                b"pubsub" => Box::new(Facts::subscribes),
                b"master" | b"replica" | b"slave" => Box::new(|_| false),
                _ => return Err(error_about("ERR Unknown client type '", kind, "'")),
            },
            [filter, ids @ ..] if is_word(filter, "id") && !ids.is_empty() => {
                let ids: Option<HashSet<i64>> = ids.iter().map(|id| parse_integer(id)).collect();
                let ids = ids.ok_or_else(|| Reply::error("ERR Invalid client ID"))?;
                Box::new(move |facts| ids.contains(&(facts.id as i64)))
            }
            _ => return Err(syntax_error()),
        };
        let principal = self.login.session()?.principal();
        let all: Vec<_> = self.port.clients.0.lock().values().cloned().collect();
        let all = all.iter().map(|facts| facts.lock());
        let visible =
            all.filter(|facts| (principal.is_admin() || facts.user == *principal.user()) && is_wanted(facts));
        Ok(Reply::Verbatim(visible.map(|facts| facts.line()).collect::<String>().into()))
    }
}

pub(super) fn check_client_name(name: &[u8]) -> Result<&str, Reply> {
    check_label("Client names", name)
}

/// Fails unless a text fits into a line of the list.
fn check_label<'a>(subject: &str, label: &'a [u8]) -> Result<&'a str, Reply> {
    if label.len() > NAME_BYTES_MAX {
        return Err(Reply::error(format!("ERR {subject} may have {NAME_BYTES_MAX} bytes.")));
    }
    let text = str::from_utf8(label).ok().filter(|_| label.iter().all(u8::is_ascii_graphic));
    text.ok_or_else(|| {
        Reply::error(format!("ERR {subject} cannot contain spaces, newlines or special characters."))
    })
}
