//! Cursors. One holds all rows of its query from `OPEN` on, and ends with its call of a function or with its `DO`.

use std::collections::HashMap;
use std::sync::Arc;

use photondb_sql_exec::Row;
use photondb_sql_plan::OutputColumn;
use photondb_sql_plan::procedural::{BoundCursor, Direction, Distance, Opening, Query, Target};
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::{Backend, Interpreter, Slot, Started, text};
use crate::request::row_bytes;

/// What a variable of the type `refcursor` knows besides its value, which is the name of a portal.
#[derive(Clone)]
pub(super) struct CursorVariable(pub(super) Option<Arc<BoundCursor>>);

/// The open cursors, by their names.
#[derive(Default)]
pub(super) struct Portals {
    open: HashMap<String, Portal>,
    /// How many have been opened.
    pub(super) count: u64,
}

struct Portal {
    /// How many were opened before it.
    number: u64,
    columns: Vec<OutputColumn>,
    rows: Vec<Row>,
    /// The current row, counted from 1. It is 0 before the first, and one more than the last after that.
    position: i64,
    scrolls: bool,
    _memory: Reservation,
}

impl Portals {
    /// Closes those that were opened after the first `count`, as a rollback does.
    pub(super) fn keep_first(&mut self, count: u64) {
        self.open.retain(|_, portal| portal.number < count);
    }
}

impl Portal {
    fn current(&self) -> Option<&Row> {
        self.rows.get(usize::try_from(self.position - 1).ok()?)
    }

    /// Moves, and returns the number of rows that a `FETCH` would give.
    fn advance(&mut self, direction: Direction, distance: i64) -> Result<u64> {
        let from = self.position;
        let end = self.rows.len() as i64 + 1;
        let to = match direction {
            Direction::Absolute if distance < 0 => end + distance,
            Direction::Absolute => distance,
            Direction::Forward | Direction::Relative => from.saturating_add(distance),
            Direction::Backward => from - distance,
        };
        let to = to.clamp(0, end);
        if !self.scrolls && (to < from || to == from && self.current().is_some()) {
            return Err(Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cursor can only scan forward",
            )
            .with_hint("Declare it with SCROLL option to enable backward scan."));
        }

        self.position = to;
        let passes_rows = matches!(direction, Direction::Forward | Direction::Backward) && to != from;
        let passed = if passes_rows { to.abs_diff(from) - 1 } else { 0 };
        Ok(passed + u64::from(self.current().is_some()))
    }
}

fn no_cursor(name: &str) -> Error {
    Error::new(SqlState::INVALID_CURSOR_NAME, format!("cursor \"{name:.200}\" does not exist"))
}

impl<B: Backend> Interpreter<'_, B> {
    /// The position of a cursor's variable, and the name that it holds.
    pub(super) fn cursor_variable(&self, target: &[String]) -> Result<(usize, Option<String>)> {
        let place = self.whole_place(target)?;
        if self.variables[place.slot].cursor.is_none() {
            let message = format!("variable \"{}\" must be of type cursor or refcursor", target.join("."));
            return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
        }
        Ok((place.slot, self.read(place)?.typed().0.as_text().map(str::to_owned)))
    }

    fn portal_name(&self, target: &[String]) -> Result<String> {
        self.cursor_variable(target)?.1.ok_or_else(|| {
            let message = format!("cursor variable \"{}\" is null", target.join("."));
            Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, message)
        })
    }

    /// Starts the query of a declaration, which sees its parameters and the variables before it.
    async fn start_bound(
        &mut self,
        slot: usize,
        cursor: &BoundCursor,
        arguments: &[Query],
    ) -> Result<Started<B::Rows>> {
        let mut memory = self.reserve(0)?;
        let mut parameters = Vec::new();
        for (parameter, argument) in cursor.parameters.iter().zip(arguments) {
            let value = self.evaluate(argument).await?;
            memory.grow(value.0.size_bytes())?;
            parameters.push((&parameter.name, self.empty(&parameter.shape).await?, value));
        }
        self.learn_enums().await?;

        let own = self.variables.len();
        self.hidden = slot..own;
        let declared = parameters.into_iter().try_for_each(|(name, content, value)| {
            self.push(Slot::new(name, content))?;
            self.assign(std::slice::from_ref(name), value)
        });
        let prepared = declared.and_then(|()| self.prepare(&cursor.query));
        self.hidden = 0..0;
        self.keep_variables(own);

        let (text, values) = prepared?;
        Ok(self.open_text(text, values, None, None).await?.0)
    }

    /// Returns the name of the new portal.
    pub(super) async fn open_cursor(&mut self, target: &[String], opening: &Opening) -> Result<String> {
        let (slot, given_name) = self.cursor_variable(target)?;
        if let Some(name) = given_name.as_ref().filter(|name| self.portals.open.contains_key(*name)) {
            let message = format!("cursor \"{name:.200}\" already in use");
            return Err(Error::new(SqlState::DUPLICATE_CURSOR, message));
        }

        let declaration = self.variables[slot].cursor.clone().and_then(|variable| variable.0);
        let (started, scrolls) = match (opening, declaration) {
            (Opening::Given { source, scrolls }, None) => (self.open(source, None).await?, *scrolls),
            (Opening::Bound(arguments), Some(cursor)) if arguments.len() == cursor.parameters.len() => {
                (self.start_bound(slot, &cursor, arguments).await?, cursor.scrolls)
            }
            _ => return Err(Error::unsupported("opening a cursor whose name an inner variable hides")),
        };
        let Started::Rows(mut source, columns) = started else {
            return Err(Error::new(SqlState::SYNTAX_ERROR, "the statement of a cursor returns no rows"));
        };

        let number = self.portals.count;
        let name = given_name.clone().unwrap_or_else(|| format!("<unnamed portal {}>", number + 1));
        let mut memory = self.reserve(size_of::<Portal>() + name.len())?;
        let mut rows = Vec::new();
        loop {
            let batch = self.backend.next_rows(&mut source, usize::MAX).await?;
            if batch.is_empty() {
                break;
            }
            memory.grow(batch.iter().map(|row| row_bytes(row)).sum())?;
            rows.extend(batch);
        }

        if given_name.is_none() {
            self.assign(target, text(&name))?;
        }
        self.portals.count += 1;
        let portal = Portal { number, columns, rows, position: 0, scrolls, _memory: memory };
        self.portals.open.insert(name.clone(), portal);
        Ok(name)
    }

    /// Runs `FETCH`, or without targets `MOVE`.
    pub(super) async fn fetch(
        &mut self,
        cursor: &[String],
        direction: Direction,
        distance: &Distance,
        into: &[Target],
    ) -> Result<()> {
        let name = self.portal_name(cursor)?;
        let distance = match distance {
            Distance::Fixed(distance) => *distance,
            Distance::Given(query) => {
                let value = self.evaluate(query).await?;
                let Value::Int(distance) = self.convert(value, Kind::Int4.into())? else {
                    let message = "relative or absolute cursor position is null";
                    return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
                };
                distance
            }
        };

        self.row_count = self.fetch_from(&name, direction, distance, into)?;
        self.set_found(self.row_count > 0);
        Ok(())
    }

    /// Moves in a portal, and assigns the row that it reaches, or else nulls. Returns the number of rows.
    pub(super) fn fetch_from(
        &mut self,
        name: &str,
        direction: Direction,
        distance: i64,
        into: &[Target],
    ) -> Result<u64> {
        let portal = self.portals.open.get_mut(name).ok_or_else(|| no_cursor(name))?;
        let count = portal.advance(direction, distance)?;
        if !into.is_empty() {
            let columns = portal.columns.clone();
            let row = portal.current().cloned();
            self.assign_row(into, &columns, row)?;
        }
        Ok(count)
    }

    pub(super) fn close_cursor(&mut self, target: &[String]) -> Result<()> {
        self.close_portal(&self.portal_name(target)?)
    }

    pub(super) fn close_portal(&mut self, name: &str) -> Result<()> {
        self.portals.open.remove(name).map(drop).ok_or_else(|| no_cursor(name))
    }
}
