//! The call of a procedure, and its form as a query, in which the command line sends it.

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Text};
use photondb_reql::{READING_CALL_QUERY_TYPE, ReqlError, WRITING_CALL_QUERY_TYPE};

/// Maximum size of a request in bytes. In Base64, it fits into a frame of the driver protocol.
pub const CALL_BYTES_MAX: usize = 47 << 20;

/// A request for a procedure.
#[derive(Clone, Debug)]
pub struct Call {
    pub(super) procedure: Text,
    pub(super) queue: Option<Text>,
    pub(super) request: Bytes,
    needs_leader: bool,
    /// Withdraws the call while it waits for a leader.
    pub(crate) cancel: Option<Cancel>,
}

impl PartialEq for Call {
    fn eq(&self, other: &Self) -> bool {
        self.procedure == other.procedure
            && self.queue == other.queue
            && self.request == other.request
            && self.needs_leader == other.needs_leader
    }
}

impl Eq for Call {}

impl Call {
    /// A call that only reads. It runs on the client's server, and sees all writes that were acknowledged before it.
    pub fn reading(procedure: &'static str, request: Bytes) -> Self {
        Self {
            procedure: Text::from_static(procedure),
            queue: None,
            request,
            needs_leader: false,
            cancel: None,
        }
    }

    /// A call that only reads, and needs what the leader has in memory.
    pub fn at_leader(procedure: &'static str, request: Bytes) -> Self {
        Self { needs_leader: true, ..Self::reading(procedure, request) }
    }

    /// A call that may write. It is never repeated after its outcome was lost. Calls that are likely to change the same
    /// documents should name the same queue. All protocols share these names.
    pub fn writing(procedure: &'static str, queue: Text, request: Bytes) -> Self {
        Self { queue: Some(queue), ..Self::at_leader(procedure, request) }
    }

    /// A call that another server has passed on.
    pub(super) fn received(procedure: Text, queue: Option<Text>, request: Bytes) -> Self {
        Self { procedure, queue, request, needs_leader: true, cancel: None }
    }

    /// The procedure of a call that writes, if the query begins as [`Call::encode`] writes it. The rest is not parsed.
    pub fn procedure_in(query: &[u8]) -> Option<&str> {
        let rest = query.strip_prefix(format!("[{WRITING_CALL_QUERY_TYPE},[\"").as_bytes())?;
        str::from_utf8(rest.split(|byte| *byte == b'"').next()?).ok()
    }

    /// The name of the procedure.
    pub fn procedure(&self) -> &str {
        &self.procedure
    }

    pub(crate) fn request(&self) -> &Bytes {
        &self.request
    }

    /// Whether it may write.
    pub fn writes(&self) -> bool {
        self.queue.is_some()
    }

    /// Whether a follower must pass it on.
    pub fn needs_leader(&self) -> bool {
        self.needs_leader
    }

    pub(crate) fn check_size(&self) -> Result<(), ReqlError> {
        if self.request.len() <= CALL_BYTES_MAX {
            return Ok(());
        }
        Err(ReqlError::resource_limit(format!("A request may have {} MiB.", CALL_BYTES_MAX >> 20)))
    }

    /// A query with the same effects, from which the gateway derives its errors.
    pub fn empty_query(&self) -> Vec<u8> {
        format!("[{}]", self.query_type()).into_bytes()
    }

    fn query_type(&self) -> u64 {
        if self.writes() { WRITING_CALL_QUERY_TYPE } else { READING_CALL_QUERY_TYPE }
    }

    /// The query `[type, [procedure, queue, request]]`.
    pub fn encode(&self) -> Result<Vec<u8>, ReqlError> {
        let queue = self.queue.clone().map_or(Datum::Null, Datum::String);
        let parts = [Datum::String(self.procedure.clone()), queue, Datum::Binary(self.request.clone())];
        let mut query = Vec::new();
        json::write(
            &Datum::array([Datum::Number(self.query_type() as f64), Datum::array(parts)]),
            &mut query,
        )?;
        Ok(query)
    }

    /// Reads a call that another server has passed on.
    pub fn decode(query: &[u8]) -> Result<Self, ReqlError> {
        Self::read(query).ok_or_else(|| ReqlError::client("Expected the call of a procedure."))
    }

    fn read(query: &[u8]) -> Option<Self> {
        let [query_type, parts] =
            json::parse(query, ParseLimits::default()).ok()?.as_array()?.to_vec().try_into().ok()?;
        let [Datum::String(procedure), queue, Datum::Binary(request)] =
            <[Datum; 3]>::try_from(parts.as_array()?.to_vec()).ok()?
        else {
            return None;
        };
        let queue = if let Datum::String(queue) = queue { Some(queue) } else { None };
        let call = Self::received(procedure, queue, request);
        // The gateway has judged by the type whether the call can be repeated.
        (query_type.as_number()? == call.query_type() as f64).then_some(call)
    }
}

#[cfg(test)]
mod tests {
    use photondb_reql::{Query, decode_query};

    use super::*;

    #[test]
    fn calls_are_read_as_written() {
        let request = Bytes::from_static(b"\0\xff\"noreply");
        for call in [Call::at_leader("p", request.clone()), Call::writing("p", "a \"queue\"".into(), request)]
        {
            let query = call.encode().expect("a query");
            assert_eq!(decode_query(&query), Ok(Query::Call { writes: call.writes() }));
            assert_eq!(decode_query(&call.empty_query()), decode_query(&query));
            assert_eq!(Call::decode(&query), Ok(call));
        }
        let write_as_read = r#"[104,["p","q",{"$reql_type$":"BINARY","data":""}]]"#;
        for query in ["[103]", "[103,[]]", r#"[103,["p","q","text"]]"#, write_as_read] {
            assert!(Call::decode(query.as_bytes()).is_err(), "{query}");
        }
    }
}
