//! The statements of one request.

use std::borrow::Cow;
use std::ops::Not;
use std::sync::Arc;

use photondb_server::protocol::ClientSession;
use photondb_server::sql_text::SqlForm;
use photondb_sql_plan::{Command, OutputColumn, Subscription, Syntax};
use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Error, Kind, SqlState, Type, Value};
use serde::Serialize;
use serde_json::json;
use uuid::Uuid;

use super::json::{ColumnSchema, Failure, Request, parameters, schema, write_row, write_with_array};
use super::objects::{with_distinct_names, write_object};
use crate::{Reply, Rows, SqlSession, Statement, Tag};

/// The number of rows that are converted before other tasks get their turn.
const BATCH_ROWS: usize = 256;

/// How much an answer may contain.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    pub bytes_max: usize,
    /// Whether further rows follow in the next answer.
    pub has_parts: bool,
}

/// The route of HTTP that a request has come through.
#[derive(Clone)]
pub(super) struct Route {
    pub form: SqlForm,
    /// `None` for other protocols.
    pub socket_url: Option<String>,
}

/// The fields of a result, except its rows.
#[derive(Default, Serialize)]
struct ResultFields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    schema: Option<Vec<ColumnSchema<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    columns: Option<Vec<&'a str>>,
    row_count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Not::not")]
    truncated: bool,
    #[serde(skip_serializing_if = "Not::not")]
    is_partial: bool,
    as_user: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notices: Vec<String>,
}

/// How much of a result an answer has.
enum Extent {
    Whole(Tag),
    /// The other rows are dropped.
    Truncated(Tag),
    /// The other rows follow in the next answer.
    Partial,
}

pub(super) struct Script {
    route: Route,
    /// The user of `EXECUTE AS` in the current statement.
    as_user: Option<String>,
    request: Arc<Request>,
    statements: std::vec::IntoIter<Statement>,
    /// The rest of the current result.
    rows: Option<Rows>,
    /// How many of its rows have been written.
    row_count: usize,
}

impl Script {
    pub(super) async fn parse(
        session: &mut SqlSession,
        request: Request,
        route: Route,
    ) -> Result<Self, Failure> {
        let statements = session.parse(&request.sql).await.map_err(Failure::from_parser)?;
        let refuse = |code, message| Err(Failure::new(code, Error::new(SqlState::SYNTAX_ERROR, message)));
        match statements.len() {
            0 => Err(Failure::empty()),
            2.. if !request.params.is_empty() => {
                refuse("PARAMS_WITH_BATCH", "only a single statement can have parameters")
            }
            _ => Ok(Self {
                route,
                as_user: None,
                request: Arc::new(request),
                statements: statements.into_iter(),
                rows: None,
                row_count: 0,
            }),
        }
    }

    /// The statements that have not begun.
    pub(super) fn statements(&self) -> &[Statement] {
        self.statements.as_slice()
    }

    /// A script with those statements, for another attempt.
    pub(super) fn again(&self) -> Self {
        Self {
            route: self.route.clone(),
            as_user: None,
            request: Arc::clone(&self.request),
            statements: self.statements.clone(),
            rows: None,
            row_count: 0,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.rows.is_none() && self.statements.len() == 0
    }

    /// The definition of a subscription, if only such a statement is left.
    pub(super) fn final_subscription(&self, session: &SqlSession) -> Option<String> {
        let ([statement], None) = (self.statements.as_slice(), &self.rows) else { return None };
        let syntax = match statement.syntax() {
            Syntax::Command(Command::ExecuteAs(_, inner)) => &inner.syntax,
            syntax => syntax,
        };
        matches!(syntax, Syntax::Command(Command::Subscribe(_))).then(|| {
            json!({ "sql": statement.text(), "namespace_id": session.namespace(), "params": self.request.params })
                .to_string()
        })
    }

    pub(super) fn wants_text(&self) -> bool {
        self.request.as_text
    }

    /// Writes the next part of the current result, or the result of the next statement. Returns its tag, unless a part follows.
    pub(super) async fn write_next(
        &mut self,
        session: &mut SqlSession,
        client: &ClientSession,
        budget: Budget,
        out: &mut Vec<u8>,
    ) -> Result<Option<Tag>, Failure> {
        let reply = match self.rows.take() {
            Some(rows) => Reply::Rows(rows),
            None => self.start(session).await?,
        };
        let mut fields = ResultFields::default();
        let mut rows_json = Vec::new();
        let description = match &reply {
            Reply::Rows(rows) => rows.description(),
            _ => Arc::default(),
        };
        let columns = description.columns.as_deref().unwrap_or_default();
        let columns = match self.route.form {
            SqlForm::Versioned => Cow::Borrowed(columns),
            SqlForm::Unversioned => with_distinct_names(columns),
        };
        match self.route.form {
            SqlForm::Versioned => fields.schema = Some(schema(&columns)),
            SqlForm::Unversioned => {
                fields.columns = Some(columns.iter().map(|it| it.name.as_str()).collect())
            }
        }

        let tag = match reply {
            Reply::Done(tag) => {
                fields.row_count = tag.rows.unwrap_or(0);
                fields.message = Some(tag.to_string());
                Some(tag)
            }
            Reply::Rows(rows) => {
                let count_before = self.row_count;
                let budget = Budget { bytes_max: budget.bytes_max.saturating_sub(out.len()), ..budget };
                let extent = self.write_rows(session, rows, &columns, budget, &mut rows_json).await?;
                client.metrics().rows.add(self.row_count - count_before);
                fields.row_count = self.row_count as u64;
                fields.truncated = matches!(extent, Extent::Truncated(_));
                fields.is_partial = matches!(extent, Extent::Partial);
                match extent {
                    Extent::Whole(tag) | Extent::Truncated(tag) => Some(tag),
                    Extent::Partial => None,
                }
            }
            Reply::CopyIn(_) | Reply::CopyOut(..) => {
                let hint = "Use a client of PostgreSQL, `photondb import` or `photondb export`.";
                return Err(Error::unsupported("COPY without PostgreSQL's protocol").with_hint(hint).into());
            }
        };

        let uid = client.principal().uid();
        fields.as_user = self.as_user.as_deref().or(uid.as_deref()).unwrap_or(client.principal().user());
        fields.notices = session.take_notices().into_iter().map(|notice| notice.message).collect();
        write_with_array(&fields, "rows", &rows_json, out);
        Ok(tag)
    }

    async fn start(&mut self, session: &mut SqlSession) -> Result<Reply, Failure> {
        let statement = self.statements.next().ok_or_else(|| Error::internal("no statement is left"))?;
        self.row_count = 0;
        self.as_user = None;
        if self.request.read_only {
            session.confine_to_reading(&statement)?;
        }
        match statement.syntax() {
            Syntax::Command(Command::ExecuteAs(user, _)) => self.as_user = Some(user.clone()),
            Syntax::Command(Command::Subscribe(subscription)) if let Some(url) = &self.route.socket_url => {
                return Box::pin(refer_to_socket(session, subscription, &self.request, self.route.form, url))
                    .await
                    .map(Reply::Rows);
            }
            _ => {}
        }
        if self.request.params.is_empty() {
            return Ok(session.run(&statement, self.is_done()).await?);
        }
        let prepared = session.prepare(statement, &[]).await?;
        let values = read_parameters(session, &self.request, prepared.parameters())?;
        Ok(session.execute(&prepared, values, true).await?)
    }

    /// Writes rows, separated by commas.
    async fn write_rows(
        &mut self,
        session: &mut SqlSession,
        mut rows: Rows,
        columns: &[OutputColumn],
        budget: Budget,
        out: &mut Vec<u8>,
    ) -> Result<Extent, Error> {
        let write = if self.route.form == SqlForm::Versioned { write_row } else { write_object };
        let mut limits = session.conversion_limits();
        loop {
            let batch = session.fetch(&mut rows, BATCH_ROWS).await?;
            for row in &batch {
                if Some(self.row_count) == self.request.max_rows
                    || !budget.has_parts && out.len() >= budget.bytes_max
                {
                    // A write has been committed by now, so it must not be reported as failed.
                    if self.request.max_rows.is_none() && rows.tag().command == "SELECT" {
                        let error = Error::new(
                            SqlState::PROGRAM_LIMIT_EXCEEDED,
                            "the rows are too large for one answer",
                        );
                        return Err(error.with_hint("Use LIMIT, `max_rows`, or `photondb query`."));
                    }
                    return Ok(Extent::Truncated(rows.tag()));
                }
                out.extend((!out.is_empty()).then_some(b','));
                limits
                    .encode(row, || write(row, columns, self.request.as_text, session.environment(), out))?;
                self.row_count += 1;
            }
            if batch.is_empty() {
                return Ok(Extent::Whole(rows.tag()));
            }
            if budget.has_parts && out.len() >= budget.bytes_max {
                self.rows = Some(rows);
                return Ok(Extent::Partial);
            }
            tokio::task::coop::consume_budget().await;
        }
    }
}

fn read_parameters(session: &SqlSession, request: &Request, types: &[Type]) -> Result<Vec<Value>, Failure> {
    let bytes = request.params.iter().map(|value| value.get().len()).sum();
    let read = || {
        let values = parameters(&request.params, types, session.environment());
        // A lack of time is no fault of a parameter.
        check_time(0).map(|()| values)
    };
    session.conversion_limits().decode(bytes, read)?
}

/// Checks the names and types of `SUBSCRIBE`, and returns the subscription to send to the WebSocket.
async fn refer_to_socket(
    session: &mut SqlSession,
    subscription: &Subscription,
    request: &Request,
    form: SqlForm,
    url: &str,
) -> Result<Rows, Failure> {
    let Subscription { query, last_rows, batch_size, flushes } = subscription;
    let prepared = session.prepare(query.as_ref().clone().into(), &[]).await?;
    read_parameters(session, request, prepared.parameters())?;
    let options =
        [("last_rows", json!(last_rows)), ("batch_size", json!(batch_size)), ("flushes", json!(flushes))];
    let id = if form == SqlForm::Versioned { "id" } else { "query_id" };
    let fields = json!({
        id: Uuid::new_v4().to_string(),
        "sql": query.text,
        "namespace_id": session.namespace(),
        "options": options.into_iter().filter(|(_, value)| !value.is_null()).collect::<serde_json::Value>(),
    });
    let values: Vec<_> = request.params.iter().map(|value| value.get()).collect();
    let mut json = Vec::new();
    write_with_array(&fields, "params", values.join(",").as_bytes(), &mut json);
    Ok(Rows::single([
        ("status", Kind::Text, Value::text("subscription_required")),
        ("ws_url", Kind::Text, Value::text(url)),
        ("subscription", Kind::Json, Value::text(&String::from_utf8_lossy(&json))),
        ("message", Kind::Text, Value::text("Open the WebSocket, and send this subscription.")),
    ]))
}
