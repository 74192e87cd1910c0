//! A row as a request, and the fields in which it keeps its failures.

use photondb_catalog::REQUEST_BODY;
use photondb_datum::{Datum, Object, Text, json, pseudo};
use photondb_table::timers;
use sha2::{Digest, Sha256};

use super::route::Route;
use super::sending::Refusal;
use crate::timers::failures::ERROR_CHARS_MAX;

const ATTEMPTS: &str = "attempts";
const LAST_ERROR: &str = "last_error";
const RETRY_AT: &str = "retry_at";

/// The pause after a failure doubles from one second up to this.
const PAUSE_SECONDS_MAX: f64 = 3600.0;
/// A receiver can ask for a pause up to this.
pub(super) const RETRY_AFTER_SECONDS_MAX: f64 = 24.0 * 3600.0;

pub(super) struct Request {
    pub(super) row: Datum,
    pub(super) key: Datum,
    table_name: [Text; 2],
}

/// What a row stores about its last attempt.
pub(super) struct Failure {
    pub(super) attempts: u32,
    pub(super) error: String,
    /// In seconds since 1970.
    pub(super) retry_at: f64,
}

impl Request {
    pub(super) fn new(route: &Route, table_name: [Text; 2], row: Datum) -> Self {
        Self { key: row.get(&route.primary_key).unwrap_or(Datum::Null), row, table_name }
    }

    pub(super) fn body(&self) -> Option<Datum> {
        self.row.get(REQUEST_BODY).filter(|body| !body.is_null())
    }

    /// Whether a later state of the row would send the same.
    pub(super) fn is_same_as(&self, row: &Datum) -> bool {
        row.get(REQUEST_BODY) == self.row.get(REQUEST_BODY)
    }

    /// The same for each attempt, also after a restore. A key alone could be that of another table's row, or be used again.
    pub(super) fn id(&self, body: &str) -> String {
        let [database, table] = self.table_name.clone().map(Datum::String);
        let place = json::to_string(&Datum::array([database, table, self.key.clone()])).unwrap_or_default();
        let hash = Sha256::new().chain_update(place).chain_update(body).finalize();
        format!("msg_{}", hex::encode(&hash[..16]))
    }

    pub(super) fn attempts(&self) -> u32 {
        self.row.get(ATTEMPTS).and_then(|attempts| attempts.as_number()).map_or(0, |attempts| attempts as u32)
    }

    pub(super) fn last_error(&self) -> String {
        shortened(self.row.get(LAST_ERROR).as_ref().and_then(Datum::as_str).unwrap_or_default())
    }

    /// In seconds since 1970.
    pub(super) fn retry_at(&self) -> Option<f64> {
        timers::seconds_of(&self.row.get(RETRY_AT)?)
    }

    pub(super) fn failure(&self, refusal: Refusal, now: f64) -> Failure {
        let doubling = f64::from(self.attempts()).exp2().min(PAUSE_SECONDS_MAX);
        let pause = doubling.max(refusal.pause_seconds.min(RETRY_AFTER_SECONDS_MAX));
        Failure {
            // The column may be an `int`.
            attempts: self.attempts().min(i32::MAX as u32 - 2) + 1,
            error: shortened(&refusal.reason),
            retry_at: ((now + pause) * 1000.0).ceil() / 1000.0,
        }
    }
}

impl Failure {
    pub(super) fn fields(&self) -> Object {
        let fields = [
            (ATTEMPTS, Datum::from(self.attempts)),
            (LAST_ERROR, self.error.as_str().into()),
            (RETRY_AT, pseudo::time(self.retry_at, pseudo::TIME_ZONE_UTC)),
        ];
        fields.into_iter().map(|(name, value)| (Text::from(name), value)).collect()
    }
}

fn shortened(error: &str) -> String {
    error.chars().filter(|character| *character != '\0').take(ERROR_CHARS_MAX).collect()
}
