//! Extending the database in Rust, with functions, analyzers, kinds of indexes and protocols.
//!
//! Everything here is stable, including the modules [`index`] and [`protocol`].

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::Datum;
pub use photondb_exec::plugin::{Analyzer, Function, PluginError, Word};
use photondb_server::Listener;

/// The interface of the kinds of indexes.
pub mod index {
    pub use bytes::Bytes;
    pub use photondb_table::{
        DocumentFilter, IndexChange, IndexEntries, IndexEntry, IndexMatch, IndexMethod, IndexReader,
        IndexUpkeep, IndexValue, KeyRange, RowError, StoredEntry, TableError,
    };
}

/// The interface of protocols: connections, logins, and sessions that run queries. The built-in protocols use it, too.
pub mod protocol {
    pub use photondb_reql::text::TextQuery;
    pub use photondb_server::protocol::{
        Accepted, ClientQuery, ClientSession, Connection, FeedReader, FeedRow, Identity, LoginError,
        Password, ProtocolListener, ProtocolState, QueryAnswer, QueryError, QueryReply, RowCursor,
    };
}

/// A protocol on a TCP port.
pub trait Protocol: Send + Sync + 'static {
    /// Serves clients until the listener's `accept` returns `None`, and then returns soon.
    fn serve(&self, listener: protocol::ProtocolListener) -> impl Future<Output = ()> + Send;
}

/// Also those that this build lacks.
const BUILT_IN_PROTOCOLS: [&str; 7] = ["driver", "fluxion", "http", "postgres", "resp", "rpc", "tree"];

/// Creates the listener of a protocol for a server.
pub(crate) type NewListener = Arc<dyn Fn() -> Listener + Send + Sync>;

/// The extensions of a program, for [`Database::open_with_registry`](crate::Database::open_with_registry).
#[derive(Clone, Default)]
#[must_use]
pub struct Registry {
    pub(crate) evaluator: photondb_exec::plugin::Registry,
    pub(crate) protocols: BTreeMap<&'static str, NewListener>,
}

impl Registry {
    /// Adds a function. Fails unless the reference is new, and has the form `plugin:NAME@VERSION.FUNCTION`. Indexes store its
    /// results, so other results need another version.
    pub fn with_function(
        self,
        reference: &str,
        function: impl Function + 'static,
    ) -> Result<Self, PluginError> {
        Ok(Self { evaluator: self.evaluator.with_function(reference, Arc::new(function))?, ..self })
    }

    /// Adds an analyzer for text indexes. Fails unless the reference is new, and has the form `plugin:NAME@VERSION.ANALYZER`.
    pub fn with_analyzer(
        self,
        reference: &str,
        analyzer: impl Analyzer + 'static,
    ) -> Result<Self, PluginError> {
        Ok(Self { evaluator: self.evaluator.with_analyzer(reference, Arc::new(analyzer))?, ..self })
    }

    /// Adds a kind of index. An index has it if its function returns an object literal with a field of this name. `open`
    /// receives an object with the other fields, which are the options of the index. Fails if the name is taken.
    pub fn with_index_method<M: index::IndexMethod + 'static>(
        self,
        name: &str,
        open: impl Fn(&Datum) -> Result<M, index::RowError> + Send + Sync + 'static,
    ) -> Result<Self, PluginError> {
        check_new(name, self.evaluator.has_index_method(name))?;
        Ok(Self {
            evaluator: self.evaluator.with_index_method(name, move |options| Ok(Arc::new(open(options)?))),
            ..self
        })
    }

    /// Adds a protocol, whose port [`Database::serve`](crate::Database::serve) opens; 0 selects a free one. The name is a label of
    /// the metrics. Fails if it is taken.
    pub fn with_protocol(
        mut self,
        name: &'static str,
        port: u16,
        protocol: impl Protocol,
    ) -> Result<Self, PluginError> {
        check_new(name, BUILT_IN_PROTOCOLS.contains(&name) || self.protocols.contains_key(name))?;
        let protocol = Arc::new(protocol);
        let new_listener = move || {
            let protocol = Arc::clone(&protocol);
            Listener::tcp(name, port, |listener| async move { protocol.serve(listener).await })
        };
        self.protocols.insert(name, Arc::new(new_listener));
        Ok(self)
    }
}

fn check_new(name: &str, is_taken: bool) -> Result<(), PluginError> {
    if is_taken { Err(PluginError::Failed(format!("The name `{name}` is taken."))) } else { Ok(()) }
}

#[cfg(doctest)]
#[doc = include_str!("../../../docs/guide/extending.md")]
struct ExtendingGuide;
