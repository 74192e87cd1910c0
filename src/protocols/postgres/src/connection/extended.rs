//! The messages of extended queries.

use std::pin::pin;

use photondb_postgres_wire::messages::data::ParameterDescription;
use photondb_postgres_wire::messages::extendedquery::{
    Bind, BindComplete, CloseComplete, Execute, Parse, ParseComplete, PortalSuspended,
};
use photondb_postgres_wire::messages::response::EmptyQueryResponse;
use photondb_postgres_wire::{Formats, Target, check_text, protocol_violation};
use photondb_sql_session::{Prepared, Rows};
use photondb_sql_value::budget::collect;
use photondb_sql_value::{Error, Kind, Reason, Result, SqlState, Type, Value, parse_binary, parse_text};

use super::Connection;
use super::portals::{Portal, PortalState};
use super::results::{Progress, describe_columns};
use crate::failure::Outcome;
use crate::limits::{EMPTY_STATEMENTS_MAX, NAME_BYTES_MAX, PORTALS_BYTES_MAX};

impl Connection<'_> {
    pub(super) async fn parse(&mut self, parse: Parse) -> Outcome {
        let name = checked_name(parse.name)?;
        if name.is_empty() {
            self.forget_statement("");
        }
        let types = parse.type_oids.into_iter().map(parameter_type).collect::<Result<Vec<_>>>()?;
        let mut statements = self.transport.watch(pin!(self.session.parse(&parse.query))).await?;
        if statements.len() > 1 {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                "cannot insert multiple commands into a prepared statement",
            )
            .into());
        }
        match statements.pop() {
            Some(statement) => {
                let prepared = self.transport.watch(pin!(self.session.prepare(statement, &types))).await?;
                self.session.keep_statement(&name, prepared)?;
            }
            None => self.keep_empty_statement(name)?,
        }
        Ok(self.transport.output.send(&ParseComplete::new())?)
    }

    fn keep_empty_statement(&mut self, name: String) -> Result<()> {
        if self.session.statement(&name).is_ok() {
            return Err(Error::new(
                SqlState::DUPLICATE_PREPARED_STATEMENT,
                format!("prepared statement \"{name}\" already exists"),
            ));
        }
        if self.empty_statements.len() >= EMPTY_STATEMENTS_MAX {
            let message = format!("a connection can have {EMPTY_STATEMENTS_MAX} empty prepared statements");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.empty_statements.insert(name);
        Ok(())
    }

    /// `None` for a statement without a command.
    fn statement(&self, name: &str) -> Result<Option<Prepared>> {
        match self.session.statement(name) {
            Err(_) if self.empty_statements.contains(name) => Ok(None),
            prepared => prepared.map(Some),
        }
    }

    pub(super) fn forget_statement(&mut self, name: &str) {
        self.session.forget_statement(name);
        self.empty_statements.remove(name);
    }

    pub(super) fn bind(&mut self, bind: Bind) -> Result<()> {
        let statement_name = bind.statement_name.unwrap_or_default();
        let prepared = self.statement(&statement_name)?;
        let types = prepared.as_ref().map(Prepared::parameters).unwrap_or_default();
        if bind.parameters.len() != types.len() {
            return Err(protocol_violation(format!(
                "bind message supplies {} parameters, but prepared statement \"{statement_name}\" requires {}",
                bind.parameters.len(),
                types.len()
            )));
        }
        let formats = Formats::new(bind.parameter_format_codes, types.len())?;
        let input_bytes = bind.parameters.iter().flatten().map(|bytes| bytes.len()).sum();
        let mut limits = self.session.conversion_limits();
        limits.check_request(input_bytes)?;
        let values = bind.parameters.iter().zip(types).enumerate().map(|(index, (bytes, ty))| match bytes {
            None => Ok(Value::Null),
            Some(bytes) if formats.is_binary(index) => parse_binary(bytes, *ty),
            Some(bytes) => parse_text(check_text(bytes)?, *ty, self.session.environment()),
        });
        let values: Vec<_> = limits.decode(input_bytes, || collect(values, Value::size_bytes))?;
        let formats = match prepared.as_ref().and_then(Prepared::columns) {
            Some(columns) => Formats::new(bind.result_column_format_codes, columns.len())?,
            None => Formats::default(),
        };
        let statement_bytes = prepared.as_ref().map_or(0, |prepared| prepared.statement().kept_bytes());
        let size_bytes = statement_bytes + values.iter().map(Value::size_bytes).sum::<usize>();
        let portal = Portal { prepared, formats, state: PortalState::Bound(values), size_bytes };
        let bytes_max = limits.restricted_bytes_max().unwrap_or(PORTALS_BYTES_MAX);
        self.portals.add(checked_name(bind.portal_name)?, portal, bytes_max)?;
        let start = self.transport.output.bytes.len();
        self.transport.output.send(&BindComplete::new())?;
        self.transport.bind_replies = Some(start..self.transport.output.bytes.len());
        Ok(())
    }

    pub(super) fn describe(&mut self, target: &Target) -> Result<()> {
        let text = Formats::default();
        match target {
            Target::Statement(name) => {
                let prepared = self.statement(name)?;
                let oids = prepared.iter().flat_map(Prepared::parameters).map(|ty| ty.oid());
                self.transport.output.send(&ParameterDescription::new(oids.collect()))?;
                describe_columns(
                    prepared.as_ref().and_then(Prepared::columns),
                    &text,
                    &mut self.transport.output,
                )
            }
            Target::Portal(name) => {
                let (columns, formats) = match self.portals.get(name) {
                    Some(portal) => (portal.prepared.as_ref().and_then(Prepared::columns), &portal.formats),
                    None => (Some(self.session.cursor_columns(name).ok_or_else(|| no_portal(name))?), &text),
                };
                let start = self.transport.output.bytes.len();
                describe_columns(columns, formats, &mut self.transport.output)?;
                if let Some(replies) =
                    self.transport.bind_replies.as_mut().filter(|replies| replies.end == start)
                {
                    replies.end = self.transport.output.bytes.len();
                }
                Ok(())
            }
        }
    }

    pub(super) async fn execute(&mut self, execute: Execute) -> Outcome {
        let name = execute.name.unwrap_or_default();
        // A portal that fails is dropped.
        let mut portal = self.portals.take(&name).ok_or_else(|| no_portal(&name))?;
        match (&portal.prepared, &mut portal.state) {
            (None, _) => self.transport.output.send(&EmptyQueryResponse::new())?,
            (Some(prepared), PortalState::Bound(values)) => {
                let is_last = self.transport.is_sync_next();
                let mut is_outdated = false;
                let work = async {
                    let reply = self.session.execute(prepared, std::mem::take(values), is_last).await;
                    reply.inspect_err(|error| is_outdated = error.reason() == Reason::OutdatedStatement)
                };
                let reply = self.transport.watch(pin!(work)).await;
                // PostgreSQL notices this at the Bind, and some drivers only prepare again if that has failed.
                if let Some(replies) = self.transport.bind_replies.take()
                    && is_outdated
                    && replies.end == self.transport.output.bytes.len()
                {
                    self.transport.output.bytes.truncate(replies.start);
                }
                let reply = reply?;
                portal.state = match self.begin_reply(prepared.statement(), reply).await? {
                    Progress::Done(tag) => self.transport.output.complete(tag).map(|()| PortalState::Done)?,
                    Progress::Rows(rows) => PortalState::Fetching(rows),
                };
            }
            (_, PortalState::Fetching(_)) => {}
            (_, PortalState::Done) => {
                return Err(Error::new(
                    SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                    format!("portal \"{name}\" has run already"),
                )
                .into());
            }
        }
        if let PortalState::Fetching(rows) = &mut portal.state {
            let rows_max = if execute.max_rows > 0 { execute.max_rows as usize } else { usize::MAX };
            self.send_part(rows, &portal.formats, rows_max).await?;
        }
        self.portals.put_back(name, portal);
        Ok(())
    }

    async fn send_part(&mut self, rows: &mut Rows, formats: &Formats, rows_max: usize) -> Outcome {
        let count = self.send_rows(rows, formats, rows_max).await?;
        self.send_notices()?;
        if count == rows_max {
            return Ok(self.transport.output.send(&PortalSuspended::new())?);
        }
        // The tag counts only the rows of this part.
        let mut tag = rows.tag();
        tag.rows = tag.rows.map(|_| count as u64);
        Ok(self.transport.output.complete(tag)?)
    }

    pub(super) fn close(&mut self, target: &Target) -> Result<()> {
        match target {
            Target::Statement(name) => self.forget_statement(name),
            Target::Portal(name) => drop(self.portals.take(name)),
        }
        self.transport.output.send(&CloseComplete::new())
    }
}

fn checked_name(name: Option<String>) -> Result<String> {
    let too_long =
        || Error::new(SqlState::NAME_TOO_LONG, format!("a name has more than {NAME_BYTES_MAX} bytes"));
    Some(name.unwrap_or_default()).filter(|name| name.len() <= NAME_BYTES_MAX).ok_or_else(too_long)
}

fn parameter_type(oid: u32) -> Result<Type> {
    match oid {
        0 => Ok(Type::new(Kind::Unknown)),
        _ => {
            Type::from_oid(oid).ok_or_else(|| Error::unsupported(format_args!("the type with the OID {oid}")))
        }
    }
}

fn no_portal(name: &str) -> Error {
    Error::new(SqlState::INVALID_CURSOR_NAME, format!("portal \"{name}\" does not exist"))
}
