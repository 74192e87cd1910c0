//! Extending the database in Rust, with functions, analyzers, kinds of indexes and protocols.
//!
//! [`Function`] and [`Analyzer`] are stable. The modules [`index`] and [`protocol`] are the interfaces of the built-in indexes and
//! protocols, and may change in any version.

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

/// The interface of protocols: connections, logins, and sessions that run queries.
pub mod protocol {
    pub use photondb_reql::text::TextQuery;
    pub use photondb_server::protocol::{
        Accepted, ClientQuery, ClientSession, Connection, FeedReader, FeedRow, Identity, LoginError,
        Password, ProtocolListener, ProtocolState, QueryAnswer, QueryError, RowCursor,
    };
}

/// A protocol on a TCP port.
pub trait Protocol: Send + Sync + 'static {
    /// Serves clients until [`accept`](protocol::ProtocolListener::accept) returns `None`, and then returns soon.
    fn serve(&self, listener: protocol::ProtocolListener) -> impl Future<Output = ()> + Send;
}

/// Creates the listener of a protocol for a server.
pub(crate) type NewListener = Arc<dyn Fn() -> Listener + Send + Sync>;

/// The extensions of a program, for [`Database::open_with_registry`](crate::Database::open_with_registry).
#[derive(Clone, Default)]
#[must_use]
pub struct Registry {
    pub(crate) evaluator: photondb_exec::plugin::Registry,
    pub(crate) protocols: Vec<NewListener>,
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
    /// receives an object with the other fields, which are the options of the index.
    pub fn with_index_method<M: index::IndexMethod + 'static>(
        self,
        name: &str,
        open: impl Fn(&Datum) -> Result<M, index::RowError> + Send + Sync + 'static,
    ) -> Self {
        Self {
            evaluator: self.evaluator.with_index_method(name, move |options| Ok(Arc::new(open(options)?))),
            ..self
        }
    }

    /// Adds a protocol, whose port [`Database::serve`](crate::Database::serve) opens; 0 selects a free one. The name is a label of
    /// the metrics.
    pub fn with_protocol(mut self, name: &'static str, port: u16, protocol: impl Protocol) -> Self {
        let protocol = Arc::new(protocol);
        self.protocols.push(Arc::new(move || {
            let protocol = Arc::clone(&protocol);
            Listener::tcp(name, port, |listener| async move { protocol.serve(listener).await })
        }));
        self
    }
}

#[cfg(doctest)]
#[doc = include_str!("../../../docs/guide/extending.md")]
struct ExtendingGuide;
