//! The header `Photon-Transaction`, which makes the queries of a request part of a transaction.

use axum::http::HeaderName;
use axum::http::request::Parts;
use photondb_datum::Datum;
use photondb_reql::{READ_MODE, ReqlError, SERIALIZABLE, TRANSACTION_FIELD};
use photondb_server::protocol::ClientQuery;
use uuid::Uuid;

use crate::error::HttpError;
use crate::stack::with_room;

pub(crate) const TRANSACTION_HEADER: HeaderName = HeaderName::from_static("photon-transaction");

/// The transaction of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestTransaction {
    /// The request is a transaction of its own.
    Own,
    /// It belongs to an open one.
    Open(Uuid),
}

impl RequestTransaction {
    /// Reads the header. It is refused where a client would wrongly rely on it.
    pub(crate) fn of(parts: &Parts) -> Result<Option<Self>, HttpError> {
        let mut values = parts.headers.get_all(TRANSACTION_HEADER).iter();
        let Some(value) = values.next() else { return Ok(None) };
        let path = parts.uri.path();
        // Clients may set the header for all requests until the end of the transaction.
        if path.starts_with("/api/transactions/") || path.starts_with("/api/cursors/") {
            return Ok(None);
        }
        if !has_transactions(path) {
            return Err(HttpError::bad_request(
                "Only /api/query and the paths of documents accept the header `Photon-Transaction`.",
            ));
        }
        let transaction = match value.to_str().ok().filter(|_| values.next().is_none()) {
            Some(SERIALIZABLE) => Some(Self::Own),
            id => id.and_then(|id| id.parse().ok()).map(Self::Open),
        };
        transaction.map(Some).ok_or_else(|| {
            HttpError::bad_request(
                "The header `Photon-Transaction` must have one value: `serializable`, or an id from POST /api/transactions.",
            )
        })
    }

    /// Makes a query part of the transaction.
    pub(crate) fn include(self, query: ClientQuery) -> Result<ClientQuery, ReqlError> {
        let read_mode = match self {
            Self::Own => Datum::from(SERIALIZABLE),
            Self::Open(id) => Datum::object([(TRANSACTION_FIELD, Datum::string(id.to_string()))]),
        };
        with_room(|| query.with_option(READ_MODE, read_mode))
    }

    /// The same for a query of the client, whose options may contradict the header.
    pub(crate) fn include_checked(self, query: ClientQuery) -> Result<ClientQuery, HttpError> {
        let read_mode = query.tree()?.optarg(READ_MODE);
        match read_mode {
            Some(_) => Err(HttpError::bad_request(
                "A query cannot have both the option `read_mode` and the header `Photon-Transaction`.",
            )),
            None => Ok(self.include(query)?),
        }
    }
}

/// Whether the requests for a path can be part of a transaction.
pub(crate) fn has_transactions(path: &str) -> bool {
    let segments: Vec<&str> = path.split('/').skip(1).take(6).collect();
    matches!(
        segments.as_slice(),
        ["api", "query"]
            | ["api", "tables", _, "documents", ..]
            | ["api", "databases", _, "tables", _, "documents"]
    )
}
