//! `rethinkdb.destinations`: the services to which tables can deliver. Its rows are stored among the credentials.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use photondb_base::{IdentifierFormat, inline_budget};
use photondb_catalog::AUTH_DATABASE;
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;
use photondb_system::SystemTable;
use photondb_system::fields::{self, Fields, within};
use photondb_table::{ReadMode, ReadOp};

use crate::auth::random_bytes;
use crate::own_rows;
use crate::system::Sources;
use crate::timers::failed;

/// The destination that stands for the server's mail.
pub(super) const MAIL: &str = "mail";

/// The name of the system table, and of the table that stores it.
const NAME: &str = "destinations";
const NAME_BYTES_MAX: usize = 100;
/// The specification gives a secret this form and these lengths.
const SECRET_PREFIX: &str = "whsec_";
const SECRET_BYTES: std::ops::RangeInclusive<usize> = 24..=64;
const TIMEOUT_SECONDS_DEFAULT: f64 = 30.0;
const TIMEOUT_SECONDS_MAX: f64 = 600.0;
/// The server sets these headers, and those that begin with `webhook-`.
const OWN_HEADERS: [&str; 4] = ["content-length", "content-type", "idempotency-key", "transfer-encoding"];

type Result<T> = std::result::Result<T, ReqlError>;

pub(super) struct Destination {
    id: Text,
    pub(super) url: String,
    /// Signs the requests.
    pub(super) key: Vec<u8>,
    pub(super) headers: Vec<(String, String)>,
    pub(super) timeout: Duration,
}

impl Destination {
    /// Blocks.
    pub(super) fn find(sources: &Sources, name: &Text) -> Result<Self> {
        let row = match sources.catalog.state().table(AUTH_DATABASE, NAME) {
            Ok(table) if name.len() <= NAME_BYTES_MAX => sources
                .shards
                .get(table.id, &Datum::String(name.clone()), ReadMode::Single, None)
                .map_err(failed)?,
            _ => None,
        };
        let missing = || failed(format!("The destination `{name}` is not in `rethinkdb.{NAME}`."));
        Self::parse(&row.ok_or_else(missing)?)
    }

    /// A row without a secret gets a new one. No error quotes the URL, the secret or the value of a header.
    fn parse(row: &Datum) -> Result<Self> {
        let mut given = Fields::of(row)?;
        let id = fields::name(&given.require("id")?, "destination name").map_err(within("id"))?;
        if id.as_str() == MAIL || id.len() > NAME_BYTES_MAX {
            return Err(failed(format!(
                "The name of a destination has at most {NAME_BYTES_MAX} bytes, and is not `{MAIL}`."
            )));
        }

        let url =
            given.require("url")?.as_str().map(str::to_owned).filter(|url| photondb_fetch::is_web_url(url));
        let url = url.ok_or_else(|| failed("`url` must be a URL that begins with https:// or http://."))?;
        let key = match given.take("secret") {
            None | Some(Datum::Null) => random_bytes::<32>().to_vec(),
            Some(secret) => key_of(&secret).ok_or_else(|| {
                failed(format!("`secret` must be `{SECRET_PREFIX}`, followed by 24 to 64 bytes in Base64. Leave it out to get one."))
            })?,
        };

        let headers = given.take("headers").map_or(Some(Vec::new()), |headers| headers_of(&headers)).ok_or_else(|| {
            failed("`headers` must be an object with one line of text for each header. The server sets those of the body and of its signature.")
        })?;
        let seconds =
            given.take("timeout_sec").map_or(Some(TIMEOUT_SECONDS_DEFAULT), |seconds| seconds.as_number());
        let seconds = seconds.filter(|seconds| (0.001..=TIMEOUT_SECONDS_MAX).contains(seconds));
        let seconds = seconds.ok_or_else(|| {
            failed(format!("`timeout_sec` must be a positive number of at most {TIMEOUT_SECONDS_MAX}."))
        })?;

        given.finish()?;
        Ok(Self { id, url, key, headers, timeout: Duration::from_secs_f64(seconds) })
    }

    fn describe(&self) -> Datum {
        let headers = self.headers.iter().map(|(name, value)| (name.as_str(), Datum::from(value.as_str())));
        Datum::object([
            ("headers", Datum::object(headers)),
            ("id", Datum::String(self.id.clone())),
            ("secret", Datum::string(format!("{SECRET_PREFIX}{}", STANDARD.encode(&self.key)))),
            ("timeout_sec", Datum::Number(self.timeout.as_secs_f64())),
            ("url", self.url.as_str().into()),
        ])
    }
}

fn key_of(secret: &Datum) -> Option<Vec<u8>> {
    let key = STANDARD.decode(secret.as_str()?.strip_prefix(SECRET_PREFIX)?).ok()?;
    SECRET_BYTES.contains(&key.len()).then_some(key)
}

fn headers_of(headers: &Datum) -> Option<Vec<(String, String)>> {
    let header = |(name, value): (Text, Datum)| {
        let lower = name.to_ascii_lowercase();
        let is_token = !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        let is_own = lower.starts_with("webhook-") || OWN_HEADERS.contains(&lower.as_str());
        let value = value.as_str().filter(|value| !value.contains(char::is_control))?;
        (is_token && !is_own).then(|| (name.to_string(), value.to_owned()))
    };
    headers.as_object()?.iter().map(header).collect()
}

pub(crate) struct DestinationsTable(pub(crate) Arc<Sources>);

impl SystemTable for DestinationsTable {
    fn name(&self) -> &'static str {
        NAME
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>> {
        inline_budget::before_waiting().map_err(failed)?;
        let Ok(table) = self.0.catalog.state().table(AUTH_DATABASE, NAME).map(|table| table.id) else {
            return Ok(Vec::new());
        };
        own_rows::first(self.0.shards.as_ref(), ReadOp::all(table), usize::MAX).map_err(failed)
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<()> {
        let Sources { catalog, shards, engine, process, .. } = self.0.as_ref();
        if !catalog.state().has_all_permissions(write.principal) {
            return Err(ReqlError::permission("Only `admin` and the role `system` may change destinations."));
        }
        let row = if write.new.is_null() { None } else { Some(Destination::parse(write.new)?.describe()) };

        inline_budget::before_waiting().map_err(failed)?;
        let table = own_rows::table(catalog, AUTH_DATABASE, NAME).map_err(failed)?;
        let (written, verb) = match row {
            Some(row) => (own_rows::put(shards.as_ref(), table, row), "set"),
            None => (own_rows::delete(shards.as_ref(), table, vec![write.key.clone()]), "removed"),
        };
        written.map_err(failed)?;

        let name = write.key.as_str().unwrap_or_default();
        process.audit.note(write.principal, "destination", format!("The destination `{name}` was {verb}."));
        let durable = engine.wait_durable(shards.sync(table).map_err(failed)?);
        durable.map_err(|error| ReqlError::op_indeterminate(error.to_string()))
    }
}
