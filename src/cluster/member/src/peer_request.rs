//! The requests that members send each other, in the format of documents. They ignore requests that they
//! do not understand.

use bytes::Bytes;
use photondb_base::{GroupId, IdentifierFormat, TableId};
use photondb_catalog::{Server, ServerId};
use photondb_datum::{Datum, Text, packed};
use photondb_protocol::placement::ServerReport;
use photondb_server::records::RecordChange;
use uuid::Uuid;

/// A request to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PeerRequest {
    /// The settings with which it has started.
    Settings {
        /// The server that asks.
        from: ServerId,
    },
    /// The rows of a system table in which it describes itself.
    Rows {
        /// The name of the table.
        table: String,
        /// Whether rows contain names or ids.
        format: IdentifierFormat,
    },
    /// The rows of a system table, if it leads.
    LeaderRows {
        /// The name of the table.
        table: String,
        /// Whether rows contain names or ids.
        format: IdentifierFormat,
    },
    /// The rows with which one of its protocols answers a question.
    Report {
        /// The name of the report.
        name: String,
        /// The question.
        question: Datum,
    },
    /// Asks it to cancel a query.
    StopQuery(Uuid),
    /// Asks it to remove an entry from its slow queries.
    ForgetSlowQuery(Uuid),
    /// Asks it to store records on all members. The answer is [`STORED`] or [`NOT_STORED`], or empty if it does not lead.
    StoreRecords(Vec<RecordChange>),
    /// Asks the leader for a catalog lease. The answer is its read index, or empty if it grants none now.
    Lease {
        /// The number of the server that asks.
        member: u64,
    },
    /// Asks it to give up its catalog lease.
    RecallLease,
    /// Asks the leader to replicate the trees that are only in memory. The answer is [`STORED`] or [`NOT_STORED`].
    ResendMemoryTrees,
}

pub(crate) const STORED: &[u8] = &[1];
pub(crate) const NOT_STORED: &[u8] = &[0];

const ENCRYPTED: &str = "encrypted";
const FAILING_GROUPS: &str = "failing_groups";
const ROOM_BYTES: &str = "room_bytes";
const KIND: &str = "kind";
const SETTINGS: &str = "settings";
const ROWS: &str = "rows";
const LEADER_ROWS: &str = "leader_rows";
const REPORT: &str = "report";
const STOP_QUERY: &str = "stop_query";
const FORGET_SLOW_QUERY: &str = "forget_slow_query";
const STORE_RECORDS: &str = "store_records";
const LEASE: &str = "lease";
const RECALL_LEASE: &str = "recall_lease";
const RESEND_MEMORY_TREES: &str = "resend_memory_trees";

impl PeerRequest {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let request = match self {
            Self::Settings { from } => {
                Datum::object([(KIND, Datum::from(SETTINGS)), ("from", Datum::string(from.to_string()))])
            }
            Self::Rows { table, format } => about_rows(ROWS, table, *format),
            Self::LeaderRows { table, format } => about_rows(LEADER_ROWS, table, *format),
            Self::Report { name, question } => Datum::object([
                (KIND, Datum::from(REPORT)),
                ("name", Datum::string(name.as_str())),
                ("question", question.clone()),
            ]),
            Self::Lease { member } => {
                Datum::object([(KIND, Datum::from(LEASE)), ("member", Datum::string(member.to_string()))])
            }
            Self::RecallLease => Datum::object([(KIND, Datum::from(RECALL_LEASE))]),
            Self::ResendMemoryTrees => Datum::object([(KIND, Datum::from(RESEND_MEMORY_TREES))]),
            Self::StopQuery(id) => about_query(STOP_QUERY, id),
            Self::ForgetSlowQuery(id) => about_query(FORGET_SLOW_QUERY, id),
            Self::StoreRecords(changes) => Datum::object([
                (KIND, Datum::from(STORE_RECORDS)),
                ("changes", Datum::Binary(RecordChange::encode(changes))),
            ]),
        };
        packed::encode(&request).to_vec()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let request = packed::decode(Bytes::copy_from_slice(bytes)).ok()?;
        let text = |name: &str| request.get(name)?.as_str().map(str::to_owned);
        match text(KIND)?.as_str() {
            SETTINGS => Some(Self::Settings { from: ServerId(TableId::parse(&text("from")?)?.0) }),
            kind @ (ROWS | LEADER_ROWS) => {
                let has_names = request.get("has_names")? == Datum::Bool(true);
                let format = if has_names { IdentifierFormat::Name } else { IdentifierFormat::Uuid };
                let table = text("table")?;
                let is_own = kind == ROWS;
                Some(if is_own { Self::Rows { table, format } } else { Self::LeaderRows { table, format } })
            }
            REPORT => Some(Self::Report { name: text("name")?, question: request.get("question")? }),
            LEASE => Some(Self::Lease { member: text("member")?.parse().ok()? }),
            RECALL_LEASE => Some(Self::RecallLease),
            RESEND_MEMORY_TREES => Some(Self::ResendMemoryTrees),
            STOP_QUERY => Some(Self::StopQuery(text("id")?.parse().ok()?)),
            FORGET_SLOW_QUERY => Some(Self::ForgetSlowQuery(text("id")?.parse().ok()?)),
            STORE_RECORDS => match request.get("changes")? {
                Datum::Binary(changes) => RecordChange::decode(changes).map(Self::StoreRecords),
                _ => None,
            },
            _ => None,
        }
    }

    /// The answer to [`PeerRequest::Settings`]. [`Server::decode`] ignores the additional fields.
    pub(crate) fn encode_settings(server: &Server, is_encrypted: bool, report: &ServerReport) -> Vec<u8> {
        let settings = server.encode();
        let Ok(Datum::Object(fields)) = packed::decode(settings.clone()) else { return settings.to_vec() };

        let number = |number: u64| Datum::Number(number as f64);
        let failing = Datum::array(report.failing.iter().map(|group| number(group.0)));
        let fields = fields
            .with(Text::from_static(ENCRYPTED), Datum::Bool(is_encrypted))
            .with(Text::from_static(FAILING_GROUPS), failing)
            .with(Text::from_static(ROOM_BYTES), report.room_bytes.map_or(Datum::Null, number));
        packed::encode(&Datum::Object(fields)).to_vec()
    }

    /// The report in that answer. That of 0.1.5 has none.
    pub(crate) fn server_report(answer: Bytes) -> ServerReport {
        let Ok(settings) = packed::decode(answer) else { return ServerReport::default() };
        let whole = |value: &Datum| Some(value.as_number()? as u64);
        let failing = match settings.get(FAILING_GROUPS) {
            Some(Datum::Array(groups)) => groups.to_vec().iter().filter_map(whole).map(GroupId).collect(),
            _ => Vec::new(),
        };
        ServerReport { silence: None, room_bytes: settings.get(ROOM_BYTES).as_ref().and_then(whole), failing }
    }

    /// Whether that answer comes from an encrypted server. Versions without the field cannot encrypt.
    pub(crate) fn is_encrypted(answer: Bytes) -> bool {
        packed::decode(answer).is_ok_and(|settings| settings.get(ENCRYPTED) == Some(Datum::Bool(true)))
    }

    /// The answer to the requests for rows.
    pub(crate) fn encode_rows(rows: Vec<Datum>) -> Vec<u8> {
        packed::encode(&Datum::array(rows)).to_vec()
    }

    /// Reads what [`PeerRequest::encode_rows`] returns.
    pub(crate) fn decode_rows(answer: Bytes) -> Vec<Datum> {
        match packed::decode(answer) {
            Ok(Datum::Array(rows)) => rows.to_vec(),
            _ => Vec::new(),
        }
    }
}

fn about_rows(kind: &'static str, table: &str, format: IdentifierFormat) -> Datum {
    Datum::object([
        (KIND, Datum::from(kind)),
        ("has_names", Datum::Bool(format == IdentifierFormat::Name)),
        ("table", Datum::string(table)),
    ])
}

fn about_query(kind: &'static str, id: &Uuid) -> Datum {
    Datum::object([(KIND, Datum::from(kind)), ("id", Datum::string(id.to_string()))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_carry_the_report_for_placement() {
        let server = Server { name: "ann".into(), ..Server::default() };
        let report = ServerReport { silence: None, room_bytes: Some(5 << 40), failing: vec![GroupId(17)] };
        let answer = Bytes::from(PeerRequest::encode_settings(&server, false, &report));
        assert_eq!(Server::decode(&answer).ok(), Some(server.clone()));
        assert!(!PeerRequest::is_encrypted(answer.clone()));

        let read = PeerRequest::server_report(answer);
        assert_eq!((read.room_bytes, read.failing), (report.room_bytes, report.failing));
        assert_eq!(PeerRequest::server_report(server.encode()).room_bytes, None);
    }

    #[test]
    fn requests_are_read_as_written() {
        for request in [
            PeerRequest::Settings { from: ServerId(7) },
            PeerRequest::Rows { table: "jobs".to_owned(), format: IdentifierFormat::Uuid },
            PeerRequest::Rows { table: "logs".to_owned(), format: IdentifierFormat::Name },
            PeerRequest::LeaderRows { table: "jobs".to_owned(), format: IdentifierFormat::Name },
            PeerRequest::Report {
                name: "subscribers".to_owned(),
                question: Datum::array([Datum::from("a")]),
            },
            PeerRequest::Lease { member: u64::MAX },
            PeerRequest::RecallLease,
            PeerRequest::ResendMemoryTrees,
            PeerRequest::StopQuery(Uuid::from_u128(9)),
            PeerRequest::ForgetSlowQuery(Uuid::from_u128(10)),
            PeerRequest::StoreRecords(vec![RecordChange::Delete("key".into())]),
        ] {
            assert_eq!(PeerRequest::decode(&request.encode()), Some(request));
        }
        let unknown = Datum::object([(KIND, Datum::from("weather"))]);
        for bytes in [&packed::encode(&unknown)[..], b"", b"\xff\xff"] {
            assert_eq!(PeerRequest::decode(bytes), None);
        }
        let rows = vec![Datum::from(1), Datum::object([("a", Datum::Null)])];
        assert_eq!(PeerRequest::decode_rows(PeerRequest::encode_rows(rows.clone()).into()), rows);
        assert_eq!(PeerRequest::decode_rows(Bytes::new()), []);
    }
}
