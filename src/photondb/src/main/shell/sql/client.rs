//! An SQL session over the driver port, or on a data directory.

use std::sync::Arc;

use bytes::Bytes;
use photondb_client::{ClientError, Connection};
use photondb_datum::Datum;
use photondb_reql::{Reason, WRITING_CALL_QUERY_TYPE};
use photondb_server::sql_text::SqlChannel;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::answer::{Answer, SqlResult, text_of};
use crate::command_error::CommandError;
use crate::session::{CHECK_INTERVAL, Session, SessionPool};

/// Statements, with the names that the server gives their options.
#[derive(Serialize)]
pub struct Request<'a> {
    pub sql: &'a str,
    pub namespace_id: &'a str,
    pub max_rows: Option<usize>,
    pub as_text: bool,
    /// Whether the server refuses all statements that could change something.
    pub read_only: bool,
    /// Whether the server closes credentials to the session, which must begin with this request.
    pub hide_credentials: bool,
}

impl<'a> Request<'a> {
    /// A request for all rows, with their values as JSON.
    pub fn new(sql: &'a str, database: &'a str) -> Self {
        Self {
            sql,
            namespace_id: database,
            max_rows: None,
            as_text: false,
            read_only: false,
            hide_credentials: false,
        }
    }
}

/// A session that connects when it is first used. Its settings and transactions last from one request to the next.
pub struct SqlClient {
    transport: Option<Transport>,
    pool: Arc<SessionPool>,
    has_session: bool,
    in_transaction: bool,
}

enum Transport {
    Remote(Box<Connection>),
    Embedded(Box<dyn SqlChannel>, Runtime),
}

impl SqlClient {
    pub fn new(pool: Arc<SessionPool>) -> Self {
        Self { transport: None, pool, has_session: false, in_transaction: false }
    }

    /// Fails if a transaction is open.
    pub fn check_idle(&self, consequence: &str) -> Result<(), CommandError> {
        match self.in_transaction {
            true => Err(CommandError::Refused(format!(
                "the transaction has had no COMMIT or ROLLBACK, so {consequence}"
            ))),
            false => Ok(()),
        }
    }

    /// Ends the session, which cancels its statement and rolls back its transaction.
    pub fn close(&mut self) {
        if let Some(Transport::Embedded(channel, runtime)) = self.transport.take() {
            runtime.block_on(async { drop(channel) });
        }
        self.has_session = false;
        self.in_transaction = false;
    }

    /// The first column of a query.
    pub fn names(&mut self, sql: &str, database: &str) -> Result<Vec<String>, CommandError> {
        let mut names = Vec::new();
        self.run(&Request { as_text: true, ..Request::new(sql, database) }, &|| true, |result| {
            names.extend(result.rows.iter().filter_map(|row| text_of(row.first()?)));
            Ok(())
        })?;
        Ok(names)
    }

    /// Passes on all results of a request. Once `should_continue` returns false, closes the session and returns false.
    pub fn run(
        &mut self,
        request: &Request<'_>,
        should_continue: &dyn Fn() -> bool,
        mut receive: impl FnMut(SqlResult) -> Result<(), CommandError>,
    ) -> Result<bool, CommandError> {
        let mut message = json!(request);
        message["has_session"] = json!(self.has_session);
        while let Some(answer) = self.exchange(&message, should_continue).inspect_err(|_| self.close())? {
            self.has_session = answer.has_session;
            self.in_transaction = answer.in_transaction;
            // An earlier server ignores the option.
            if request.hide_credentials && !answer.hides_credentials && answer.error.is_none() {
                self.close();
                let text = "this server is too old to hide credentials: upgrade it";
                return Err(CommandError::Refused(text.to_owned()));
            }
            answer.results.into_iter().try_for_each(&mut receive)?;
            match answer.error {
                Some(error) => return Err(CommandError::Query(error.render(request.sql))),
                None if !answer.has_more => return Ok(true),
                None if !should_continue() => break,
                None => message = json!({ "next": true, "has_session": true }),
            }
        }
        self.close();
        Ok(false)
    }

    fn exchange(
        &mut self,
        message: &Value,
        should_continue: &dyn Fn() -> bool,
    ) -> Result<Option<Answer>, CommandError> {
        let transport = self.transport.take().map_or_else(|| Transport::open(&self.pool), Ok)?;
        let answer = match self.transport.insert(transport) {
            Transport::Remote(connection) => call(connection, message, should_continue)?,
            Transport::Embedded(channel, runtime) => {
                runtime.block_on(call_embedded(channel.as_mut(), message, should_continue))
            }
        };
        answer.map(|json| serde_json::from_slice(&json).map_err(|_| malformed())).transpose()
    }
}

impl Drop for SqlClient {
    fn drop(&mut self) {
        self.close();
    }
}

impl Transport {
    fn open(pool: &SessionPool) -> Result<Self, CommandError> {
        match pool.open()? {
            Session::Remote(connection) => Ok(Self::Remote(connection)),
            Session::Embedded(database) => {
                let runtime = Runtime::new().map_err(CommandError::Thread)?;
                let channel = runtime.block_on(async { database.sql_channel() });
                let no_user = || CommandError::Refused("the user `admin` cannot log in".to_owned());
                Ok(Self::Embedded(channel.ok_or_else(no_user)?, runtime))
            }
        }
    }
}

fn call(
    connection: &mut Connection,
    message: &Value,
    should_continue: &dyn Fn() -> bool,
) -> Result<Option<Bytes>, CommandError> {
    let token = connection.send(format!("[{WRITING_CALL_QUERY_TYPE},{message}]").as_bytes())?;
    connection.set_read_timeout(Some(CHECK_INTERVAL))?;
    while !connection.wait(token)? {
        if !should_continue() {
            return Ok(None);
        }
    }
    match connection
        .cursor_of(token)
        .and_then(|mut cursor| cursor.next().transpose())
        .map_err(CommandError::from)
    {
        Ok(Some(Datum::Binary(json))) => Ok(Some(json)),
        Ok(_) => Err(malformed()),
        Err(error) if error.reason() == Reason::NoProcedure => Err(CommandError::Refused(
            "this server has no SQL: it is RethinkDB, or an earlier version of PhotonDB".to_owned(),
        )),
        Err(error) => Err(error),
    }
}

async fn call_embedded(
    channel: &mut dyn SqlChannel,
    message: &Value,
    should_continue: &dyn Fn() -> bool,
) -> Option<Bytes> {
    let mut answer = channel.answer(message.to_string().into());
    loop {
        match tokio::time::timeout(CHECK_INTERVAL, &mut answer).await {
            Ok(answer) => return Some(answer.json.into()),
            Err(_) if should_continue() => {}
            Err(_) => return None,
        }
    }
}

fn malformed() -> CommandError {
    ClientError::Malformed("not an answer to SQL").into()
}
