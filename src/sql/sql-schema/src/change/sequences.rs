//! What ties sequences to columns. One that a column owns and only that column's default draws from is its identity, which
//! numbers the rows of all protocols.

use std::sync::Arc;

use photondb_catalog::{Permission, Table, check_sql_table_name};
use photondb_sql_plan::{SequenceFacts, sequence_call};
use photondb_sql_value::{Error, Kind, Result, Type};
use photondb_table::ColumnDefault;

use super::Change;
use super::consequences::described;
use crate::draft::Draft;
use crate::notes::{Notes, SequenceNote, TypeNote};
use crate::sequence::{Sequence, type_maximum};

/// The only column of a table that stands for a sequence.
const COUNTER: &str = "last_value";

impl Draft<'_> {
    /// Makes it stand for a sequence. A new one continues with `next`.
    pub fn set_sequence(&mut self, facts: &SequenceFacts, next: i64) -> Result<()> {
        if self.old.is_none() {
            self.add_field(COUNTER, Type::new(Kind::Int8))?;
            self.set_required(COUNTER, true)?;
            self.declare(COUNTER)?.default = Some(ColumnDefault::Identity { start: next as u64 });
            self.refuse_rows("a sequence");
        }
        let SequenceFacts { ty, start, increment, minimum, maximum, .. } = *facts;
        self.notes.sequence = Some(SequenceNote {
            ty: TypeNote::new(ty),
            start,
            increment,
            minimum,
            maximum: maximum.to_string(),
        });
        Ok(())
    }
}

impl<'a> Change<'a> {
    /// The columns that use or own a sequence of a table's database.
    fn tied_columns(&self, table: &Table, name: &str) -> Vec<(&'a Arc<Table>, String)> {
        self.columns_with([table.database].into_iter(), &["used_sequences", "owned_sequences"], |note| {
            note.used_sequences.iter().chain(&note.owned_sequences).any(|known| known == name)
        })
    }

    /// The tables of the sequences that a table owns, or one of its columns.
    pub fn owned_sequences(&self, table: &Table, column: Option<&str>) -> Vec<&'a Arc<Table>> {
        if !Notes::has_column_field(table, &["owned_sequences"]) {
            return Vec::new();
        }
        let notes =
            Notes::read(table).columns.into_iter().filter(|(name, _)| column.is_none_or(|only| name == only));
        let database = self.state.database_name(table);
        let owned = notes
            .flat_map(|(_, note)| note.owned_sequences)
            .filter_map(|name| self.state.table(&database, &name).ok());
        owned.filter(|owned| Notes::field(owned, "sequence").is_some()).collect()
    }

    /// Follows the removal of a table or a column to its sequences, and from these to the defaults of others.
    pub fn drop_sequences_of(&mut self, table: &Table, column: Option<&str>, cascades: bool) -> Result<()> {
        for sequence in
            Sequence::all(table).filter(|sequence| column.is_none_or(|only| sequence.column() == only))
        {
            self.untie(table, &sequence.name(), cascades)?;
        }
        let owned = self.owned_sequences(table, column).into_iter().cloned().collect();
        self.drop_tables(owned, cascades)
    }

    /// Removes what refers to a sequence that is dropped.
    pub fn untie(&mut self, table: &Table, name: &str, cascades: bool) -> Result<()> {
        for (user, column) in self.tied_columns(table, name) {
            let note = self.adapt(user).notes.column(&column);
            note.owned_sequences.retain(|owned| owned != name);
            if note.used_sequences.iter().any(|used| used == name) {
                let dependent = format!("default value for column {column} of {}", described(user));
                self.cascade(cascades, &format!("sequence {name}"), &dependent)?;
                self.lookup().require(user, &[Permission::Config])?;
                self.adapt(user).set_default(&column, None)?;
            }
        }
        Ok(())
    }

    /// Makes the columns follow a sequence to its new name.
    pub fn follow_sequence(&mut self, table: &Table, old: &str, new: &str) {
        for (user, column) in self.tied_columns(table, old) {
            let note = self.adapt(user).notes.column(&column);
            let names = note.used_sequences.iter_mut().chain(&mut note.owned_sequences);
            names.filter(|name| *name == old).for_each(|name| new.clone_into(name));
            if let Some(default) = &mut note.default {
                default.sql = default.sql.replace(&sequence_call(None, old), &sequence_call(None, new));
            }
        }
    }

    /// Fails if sequences tie a table to others of its schema.
    pub fn check_movable(&self, table: &Table) -> Result<()> {
        let is_tied = Notes::has_column_field(table, &["used_sequences", "owned_sequences"])
            || Sequence::all(table).any(|sequence| !self.tied_columns(table, &sequence.name()).is_empty());
        if is_tied {
            Err(Error::unsupported("moving a sequence or its user to another schema"))
        } else {
            Ok(())
        }
    }

    /// Gives the sequence with a name to a column, or to none.
    pub fn set_owner(
        &mut self,
        sequence: &Table,
        name: &str,
        owner: Option<(&Arc<Table>, &str)>,
    ) -> Result<()> {
        for (user, column) in self.tied_columns(sequence, name) {
            self.adapt(user).notes.column(&column).owned_sequences.retain(|owned| owned != name);
        }
        let Some((table, column)) = owner else { return Ok(()) };
        let draft = self.alter(table)?;
        draft.position(column)?;
        draft.notes.column(column).owned_sequences.push(name.to_owned());
        Ok(())
    }

    /// Turns the sequence of a column's default into its identity, if that counts the same way.
    pub fn adopt_sequence(&mut self, table: &Arc<Table>, column: &str) -> Result<()> {
        let draft = self.adapt(table);
        let note = draft.notes.column(column).clone();
        let (Some(default), [name]) = (&note.default, &note.used_sequences[..]) else { return Ok(()) };
        let described = draft.table.columns[draft.position(column)?].clone();
        let Ok(stored) = self.state.table(&self.state.database_name(table), name) else { return Ok(()) };
        let Some(sequence) = Sequence::all(stored).find(|sequence| sequence.is_free()) else { return Ok(()) };
        let facts = sequence.facts(&Notes::read(stored));
        let is_plain = [facts.start, facts.increment, facts.minimum] == [1; 3]
            && facts.maximum >= type_maximum(described.ty);
        let is_own = note.owned_sequences.contains(name) && self.tied_columns(table, name).len() == 1;
        let suits = described.is_required && described.ty.kind.is_integer() && !described.ty.is_array;
        if !(is_plain && is_own && suits && default.sql == sequence_call(None, name)) {
            return Ok(());
        }
        let fork = self.host.open_work().map(|work| work.fork());
        let start = sequence.within(fork.as_deref()).peek(self.host.catalog())? as u64;
        let comment = Notes::read(stored).comment;
        let draft = self.adapt(table);
        draft.set_default(column, None)?;
        draft.declare(column)?.default = Some(ColumnDefault::Identity { start });
        draft.notes.comments.extend(comment.map(|comment| (format!("sequence {column}"), comment)));
        let own = draft.notes.column(column);
        own.owned_sequences.retain(|owned| owned != name);
        own.sequence_name = Some(name.clone());
        self.drop_tables(vec![Arc::clone(stored)], false)
    }

    /// Keeps the sequence of a `serial` column that loses its default.
    pub fn release_sequence(&mut self, table: &Arc<Table>, column: &str) -> Result<()> {
        let notes = Notes::read(table);
        let is_serial = notes.columns.get(column).is_none_or(|note| note.identity.is_none());
        let Some(sequence) = Sequence::of_column(table, column).filter(|_| is_serial) else { return Ok(()) };
        let facts = sequence.facts(&notes);
        let Some(database) = self.state.database_by_id(table.database) else { return Ok(()) };
        if check_sql_table_name(&facts.name).is_err() {
            return Ok(());
        }
        let fork = self.host.open_work().map(|work| work.fork());
        let mut draft = Draft::new(self.host, self.state, database, &facts.name);
        draft.set_sequence(&facts, sequence.within(fork.as_deref()).peek(self.host.catalog())?)?;
        self.drafts.insert(draft.id, draft);
        self.adapt(table).notes.column(column).owned_sequences.push(facts.name);
        Ok(())
    }
}
