//! Where the rows of one table go, and the transactions that end an attempt.

use std::ops::Bound;

use photondb_base::{Cancel, IndexId, TableId};
use photondb_catalog::{State, Table, TimerRule};
use photondb_datum::{Datum, Text};
use photondb_exec::{AccessError, RowEdit, StatementTables};
use photondb_reql::ReqlError;
use photondb_table::{DatumRange, ReadMode, ReadOp, Shards, Source, TableError, timers};

use super::agenda::Lane;
use super::request::{Failure, Request};
use crate::database::OpenDatabase;
use crate::own_rows;
use crate::timers::failed;
use crate::timers::statement::{Function, flattened, key_fields, transact};

/// All that the deliveries of a table depend on.
#[derive(Clone, PartialEq)]
pub(in crate::timers) struct Route {
    pub(super) table: TableId,
    /// Its database and its name.
    pub(super) name: [Text; 2],
    pub(super) primary_key: Text,
    pub(super) to: Text,
    then: Option<Function>,
    key_fields: Vec<Text>,
    index: IndexId,
    /// The field of that index.
    order: Text,
}

impl Route {
    /// `None` while a table delivers nothing.
    pub(in crate::timers) fn of(state: &State, table: &Table) -> Option<Self> {
        let Some(TimerRule::Deliver { to, then, .. }) = &table.timers.rule else { return None };
        let function = Function::of(state, table);
        if table.timers.is_paused || table.is_staged() || then.is_some() && function.is_none() {
            return None;
        }

        let index = table.timers.index.as_ref().filter(|index| index.ready)?;
        Some(Self {
            table: table.id,
            name: [state.database_name(table), table.name.clone()],
            primary_key: table.primary_key.clone(),
            to: to.clone(),
            then: function,
            key_fields: key_fields(table),
            index: index.id,
            order: index.field.clone(),
        })
    }

    /// A courier learns of a pause or another change only a moment later.
    pub(super) fn check_current(&self, database: &OpenDatabase) -> Result<(), ReqlError> {
        let state = database.catalog.state();
        if state.table_by_id(self.table).and_then(|table| Self::of(&state, table)).as_ref() != Some(self) {
            return Err(failed("The deliveries have changed meanwhile."));
        }
        Ok(())
    }

    pub(super) fn lane_of(&self, row: &Datum) -> Lane {
        timers::lane_of(row, &self.order)
    }

    /// The first row in a range of lanes.
    pub(super) fn first_row(
        &self,
        database: &OpenDatabase,
        start: Bound<Lane>,
        end: Bound<Lane>,
    ) -> Result<Option<Datum>, ReqlError> {
        let [start, end] = [start, end].map(|bound| bound.map(|lane| Datum::Number(lane as f64)));
        let source = Source::Index { index: self.index, ranges: vec![DatumRange::new(start, end)] };
        let rows = own_rows::first(database.sources.shards.as_ref(), ReadOp::new(self.table, source), 1);
        Ok(rows.map_err(failed)?.into_iter().next())
    }

    /// Passes the answer to the function, and deletes the row.
    pub(super) fn complete(
        &self,
        database: &OpenDatabase,
        request: &Request,
        answer: &str,
        cancel: &Cancel,
    ) -> Result<(), ReqlError> {
        self.if_unchanged(database, request, cancel, |tables| {
            if let Some(function) = &self.then {
                let key = self.key_fields.iter().map(|field| request.row.get(field).unwrap_or(Datum::Null));
                tables.call_for_timer(function.table, &Datum::array(key.chain([answer.into()])))?;
            }
            tables.change_for_timer(self.table, request.key.clone(), RowEdit::Delete)?;

            // It would be sent without end.
            if self.stored_row(tables, request)?.is_some() {
                return Err(AccessError::Query(failed("A trigger has kept the delivered row.")));
            }
            Ok(())
        })
    }

    /// Stores the failure of an attempt.
    pub(super) fn defer(
        &self,
        database: &OpenDatabase,
        request: &Request,
        failure: &Failure,
        cancel: &Cancel,
    ) -> Result<(), ReqlError> {
        self.if_unchanged(database, request, cancel, |tables| {
            tables.change_for_timer(self.table, request.key.clone(), RowEdit::Update(failure.fields()))
        })
    }

    /// Commits `work`, unless the row is gone or has become another request.
    fn if_unchanged(
        &self,
        database: &OpenDatabase,
        request: &Request,
        cancel: &Cancel,
        work: impl Fn(&StatementTables) -> Result<(), AccessError>,
    ) -> Result<(), ReqlError> {
        transact(database, self.then.as_ref(), cancel, |caller, attempt| {
            let statement = |tables: StatementTables| match self.stored_row(&tables, request)? {
                Some(row) if request.is_same_as(&row) => work(&tables),
                _ => Ok(()),
            };
            attempt.run(caller, None, statement)?.map_err(flattened)?;

            // The call has used the newest body of the function, which may belong to another owner.
            self.check_current(database)
        })
    }

    fn stored_row(&self, tables: &StatementTables, request: &Request) -> Result<Option<Datum>, AccessError> {
        let fork = tables.fork().ok_or(TableError::ReadOnly)?;
        Ok(fork.get(self.table, &request.key, ReadMode::Single, None)?)
    }
}
