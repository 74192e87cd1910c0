//! What a client sends to subscribe.

use photondb_sql_plan::{Command, Syntax};
use photondb_sql_value::budget::measure;
use photondb_sql_value::{Error, SqlState};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::Statement;
use crate::limits::ConversionLimits;
use crate::text::json::{Failure, invalid_request};

/// The number of initial rows in a batch, unless the client chooses one.
const BATCH_ROWS_DEFAULT: u64 = 1000;

#[derive(Deserialize)]
struct Fields {
    sql: String,
    params: Option<Vec<Box<RawValue>>>,
    namespace_id: Option<String>,
    options: Option<Options>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    last_rows: Option<u64>,
    batch_size: Option<u64>,
    flushes: Option<bool>,
    #[serde(alias = "from")]
    from_seq_id: Option<Box<RawValue>>,
}

/// A parsed subscription.
pub(super) struct Definition {
    pub query: Statement,
    pub parameters: Vec<Box<RawValue>>,
    pub namespace: Option<String>,
    /// The user of `EXECUTE AS`.
    pub as_user: Option<String>,
    pub last_rows: Option<u64>,
    pub batch_size: usize,
    pub includes_flushes: bool,
}

/// Also accepts `OPTIONS (…)` after a bare `SELECT`.
fn parse_with_options(sql: &str) -> Result<Vec<photondb_sql_plan::Statement>, Error> {
    let is_select = sql.split_whitespace().next().is_some_and(|word| word.eq_ignore_ascii_case("select"));
    match photondb_sql_plan::parse(sql) {
        Err(error) if is_select => photondb_sql_plan::parse(&format!("SUBSCRIBE TO {sql}"))
            // Only the first error has a position in the client's text.
            .map_err(|second| if second.position.is_some() { error } else { second }),
        parsed => parsed,
    }
}

impl Definition {
    /// The options of the message take precedence over those of the statement.
    pub(super) fn parse(json: &str, mut limits: ConversionLimits) -> Result<Self, Failure> {
        let Fields { sql, params, namespace_id, options } =
            serde_json::from_str(json).map_err(invalid_request)?;
        let mut options = options.unwrap_or_default();
        if options.from_seq_id.is_some() {
            return Err(Error::unsupported("the option from_seq_id").into());
        }
        if options.batch_size == Some(0) {
            return Err(invalid_request("`batch_size` must be at least 1").into());
        }
        let (mut statements, _) = limits.run(|| measure(|| parse_with_options(&sql)))?;
        let mut query = statements.pop().ok_or_else(Failure::empty)?;
        if !statements.is_empty() {
            return Err(Error::new(SqlState::SYNTAX_ERROR, "a subscription has one statement").into());
        }
        let mut as_user = None;
        if let Syntax::Command(Command::ExecuteAs(user, inner)) = query.syntax {
            as_user = Some(user);
            query = *inner;
        }
        if let Syntax::Command(Command::Subscribe(subscription)) = query.syntax {
            options.last_rows = options.last_rows.or(subscription.last_rows);
            options.batch_size = options.batch_size.or(subscription.batch_size);
            options.flushes = options.flushes.or(subscription.flushes);
            query = *subscription.query;
        }
        Ok(Self {
            query: query.into(),
            parameters: params.unwrap_or_default(),
            namespace: namespace_id,
            as_user,
            last_rows: options.last_rows,
            batch_size: options.batch_size.unwrap_or(BATCH_ROWS_DEFAULT).try_into().unwrap_or(usize::MAX),
            includes_flushes: options.flushes.unwrap_or_default(),
        })
    }
}
