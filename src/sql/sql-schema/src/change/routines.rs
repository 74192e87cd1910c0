//! What depends on a stored function, and the functions that depend on a table or a type.

use std::sync::Arc;

use photondb_catalog::{Database, Table};
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    BoundCalls, Destination, ObjectName, Routine, RoutineType, TableName, Trigger, parse_expression,
};
use photondb_sql_value::{Error, Result, Type};

use super::Change;
use super::consequences::described;
use crate::calls::{Caller, Home};
use crate::dependents::parse_query;
use crate::describe::describe;
use crate::enums::enum_note;
use crate::namespaces::{function_databases, root_database};
use crate::notes::Notes;
use crate::routines::{
    absolute, described_functions, function_name, holds_functions, relative, with_row_types,
};

impl Caller {
    pub(super) fn described(&self, table: &Table) -> String {
        let table = described(table);
        match self {
            Self::Trigger(name) | Self::Condition(name) => format!("trigger {name} on {table}"),
            Self::View | Self::Parameter(_) => table,
            Self::Default(column) => format!("default value for column {column} of {table}"),
            Self::Generated(column) => format!("column {column} of {table}"),
            Self::Check(name) => format!("constraint {name} on {table}"),
            Self::Index(name) => format!("index {name}"),
        }
    }
}

impl<'a> Change<'a> {
    pub(super) fn tables_with_notes(&self) -> Vec<&'a Arc<Table>> {
        let tables = self.state.databases().flat_map(|database| self.state.tables_of(database.id));
        tables.filter(|table| table.declarations().sql.is_some() && !self.is_dropped(table.id)).collect()
    }

    pub(super) fn current_notes(&self, table: &Table) -> Notes {
        self.drafts.get(&table.id).map_or_else(|| Notes::read(table), |draft| draft.notes.clone())
    }

    fn name_of_functions(&self, holder: &Table) -> ObjectName {
        ObjectName { database: self.state.database_name(holder).to_string(), name: function_name(holder) }
    }

    /// Whether a text of a table calls one overload. `None` if it cannot be bound.
    fn calls_overload(&self, table: &Table, caller: &Caller, text: &str, routine: &Routine) -> Option<bool> {
        let described = describe(self.state, table, &[]);
        let schema = self.host.schema();
        let home = Some(described.schema.as_str());
        let calls = match caller {
            Caller::View => BoundCalls::of_query(&parse_query(text).ok()?, home, schema),
            _ => BoundCalls::of_expression(&parse_expression(text).ok()?, &described, home, schema),
        };
        Some(calls.ok()?.contains(routine))
    }

    /// Everything that calls one of the functions of a table, or `only` one of them.
    fn callers(&self, holder: &Table, only: Option<&Routine>) -> Vec<(&'a Arc<Table>, Caller)> {
        let function = self.name_of_functions(holder);
        let has_overloads = self.current_notes(holder).functions.len() > 1;
        let mut callers: Vec<(&Arc<Table>, Caller)> = Vec::new();
        for table in self.tables_with_notes() {
            let home = self.state.database_name(table);
            let mut notes = self.current_notes(table);
            let is_trigger_function = only.is_none_or(|routine| routine.result == RoutineType::Trigger);
            for trigger in &notes.triggers {
                if is_trigger_function && absolute(self.state, &home, &trigger.function) == function {
                    callers.push((table, Caller::Trigger(trigger.name.clone())));
                }
            }

            for (caller, text) in notes.texts() {
                let names = called_names(text).into_iter().filter(|(_, name)| name.name == function.name);
                let found: Vec<_> =
                    names.map(|(_, name)| self.host.schema().routines(Some(&home), &name)).collect();
                let is_own = |routine: &Arc<Routine>| routine.place.table == holder.id.0;
                // To the catalog, a name needs the first table of functions that it finds.
                let is_needed =
                    !has_overloads && found.iter().any(|routines| routines.first().is_some_and(is_own));
                let is_called = || {
                    found.iter().flatten().any(is_own)
                        && only.is_none_or(|routine| {
                            self.calls_overload(table, &caller, text, routine).unwrap_or(true)
                        })
                };
                let is_known =
                    || callers.iter().any(|(other, known)| other.id == table.id && *known == caller);
                if (is_needed || is_called()) && !is_known() {
                    callers.push((table, caller));
                }
            }
        }
        callers
    }

    /// Binds the texts again that could find a function, in a state that also has `added`. Calls `failed` for those that
    /// cannot be bound, or not be spelled.
    fn rebind_calls(
        &mut self,
        function: &ObjectName,
        added: Option<&Routine>,
        failed: impl Fn(String, Error) -> Result<()>,
    ) -> Result<()> {
        let state = self.state;
        for table in self.tables_with_notes() {
            let database = state.database_name(table);
            let (former, home) =
                (Home::new(state, &database), Home::new(state, &database).with_function(added));
            let could_find = |(_, name): &(usize, TableName)| {
                name.name == function.name
                    && function_databases(state, &database, name.schema.as_deref())
                        .contains(&function.database.as_str())
            };

            let mut notes = self.current_notes(table);
            let mut has_changed = false;
            for (caller, text) in notes.texts() {
                let names: Vec<_> = called_names(text).into_iter().filter(could_find).collect();
                if names.is_empty() {
                    continue;
                }
                match home.adopt(&caller, text, &describe(state, table, &[]), self.host.schema()) {
                    Ok(Some(adopted)) => (*text, has_changed) = (adopted, true),
                    Ok(None) => {}
                    // Such a name is that of a built-in function, which comes first, or is broken already.
                    Err(_) if names.iter().all(|(_, name)| former.overloads(name).is_empty()) => {}
                    Err(error) => failed(caller.described(table), error)?,
                }
            }
            if has_changed {
                self.adapt(table).notes = notes;
            }
        }
        Ok(())
    }

    /// Keeps the functions that definitions call when a name gets a further one.
    pub fn keep_calls_beside(&mut self, added: &Routine) -> Result<()> {
        let function = ObjectName { database: added.place.database.clone(), name: added.place.name.clone() };
        self.rebind_calls(&function, Some(added), |caller, error| {
            let refused = format!("an overload of {} that could change what {caller} calls", function.name);
            Err(Error::unsupported(refused)
                .with_detail(error.message())
                .with_hint("Give the function another name, or create it before that definition."))
        })
    }

    /// Keeps the functions that the definitions of a table call when it moves to another database.
    pub fn move_calls(&mut self, table: &Arc<Table>, database: &str) -> Result<()> {
        let state = self.state;
        let schema = self.host.schema();
        if state.may_have_triggers() && table.declarations().sql.is_some() {
            let described = describe(state, table, &[]);
            Home::new(state, database).adopt_all(&mut self.adapt(table).notes, &described, schema)?;
        }
        Ok(())
    }

    /// The callers of one overload. The texts of earlier releases are first rewritten to distinguish it from a built-in function.
    fn callers_of(&mut self, holder: &Table, routine: &Routine) -> Result<Vec<(&'a Arc<Table>, Caller)>> {
        self.rebind_calls(&self.name_of_functions(holder), None, |_, _| Ok(()))?;
        Ok(self.callers(holder, Some(routine)))
    }

    fn drop_callers(
        &mut self,
        holder: &Table,
        callers: Vec<(&Arc<Table>, Caller)>,
        cascades: bool,
    ) -> Result<()> {
        for (table, caller) in callers {
            if self.is_dropped(table.id) {
                continue;
            }
            self.cascade(cascades, &described(holder), &caller.described(table))?;
            match &caller {
                Caller::View => self.drop_tables(vec![Arc::clone(table)], cascades)?,
                Caller::Trigger(name) | Caller::Condition(name) => {
                    self.alter(table)?.notes.triggers.retain(|trigger| trigger.name != *name)
                }
                Caller::Default(column) => _ = self.alter(table)?.set_default(column, None)?,
                Caller::Parameter(inputs) => {
                    let mut overloads = self.current_notes(table).functions.into_iter();
                    let stored = Notes::read(table);
                    let position = overloads
                        .find(|routine| routine.inputs().map(|input| &input.ty).eq(inputs))
                        .and_then(|routine| {
                            stored.functions.iter().position(|it| it.has_same_inputs(&routine))
                        });
                    if let Some(position) = position {
                        // Defaults can call each other, so the function goes before its own callers.
                        let routine = &described_functions(self.state, table, &stored)[position];
                        let callers = self.callers_of(table, routine)?;
                        self.remove_overload(table, routine)?;
                        self.drop_callers(table, callers, cascades)?;
                    }
                }
                Caller::Check(name) => self.alter(table)?.remove_check(name),
                Caller::Index(name) => self.alter(table)?.drop_index(name),
                Caller::Generated(column) => {
                    self.alter(table)?.drop_column(column)?;
                    self.follow_keys(table, &described(holder), cascades)?;
                    self.follow_columns(table, cascades)?;
                }
            }
        }
        Ok(())
    }

    /// Removes an overload, and its table with the last one.
    fn remove_overload(&mut self, holder: &Arc<Table>, routine: &Routine) -> Result<()> {
        let (state, database) = (self.state, &routine.place.database);
        let stored = with_row_types(routine.clone(), |name| relative(state, database, name.clone()));
        self.lookup().require_function(holder, routine)?;
        let functions = &mut self.request(holder)?.notes.functions;
        functions.retain(|other| !other.has_same_inputs(&stored));
        if functions.is_empty() {
            self.drafts.remove(&holder.id);
            self.dropped.push(Arc::clone(holder));
        }
        Ok(())
    }

    pub fn drop_function(&mut self, holder: &Arc<Table>, routine: &Routine, cascades: bool) -> Result<()> {
        if self.is_dropped(holder.id) {
            return Ok(());
        }
        let callers = self.callers_of(holder, routine)?;
        self.drop_callers(holder, callers, cascades)?;
        if self.is_dropped(holder.id) { Ok(()) } else { self.remove_overload(holder, routine) }
    }

    /// Takes a function from its table, and lets its triggers follow it to its new name.
    pub fn move_function(&mut self, holder: &Arc<Table>, routine: &Routine, new: &ObjectName) -> Result<()> {
        for (table, caller) in self.callers_of(holder, routine)? {
            let Caller::Trigger(name) = &caller else {
                return Err(Error::unsupported(format!(
                    "renaming a function while {} calls it",
                    caller.described(table)
                )));
            };
            let function = relative(self.state, &self.state.database_name(table), new.clone());
            let triggers = self.alter(table)?.notes.triggers.iter_mut();
            triggers
                .filter(|trigger| trigger.name == *name)
                .for_each(|trigger| trigger.function = function.clone());
        }
        self.remove_overload(holder, routine)
    }

    /// The parts of definitions that call a function which takes or returns an enum type.
    pub(super) fn callers_with_type(&self, oid: u32) -> Vec<(&'a Arc<Table>, Caller)> {
        let has_type = |mut routine: Routine| {
            routine.types_mut().any(|ty| ty.value_type(Type::default()).enum_oid() == Some(oid))
        };
        let mut callers = Vec::new();
        for holder in self.tables_with_notes().into_iter().filter(|holder| holds_functions(holder)) {
            let mut notes = self.current_notes(holder);
            if notes.functions.iter().cloned().any(has_type) {
                callers.extend(self.callers(holder, None));
                callers.extend(notes.texts().into_iter().map(|(caller, _)| (holder, caller)));
            }
        }
        callers
    }

    /// Drops what calls the functions of a dropped table, and the functions that have its type or that of its rows.
    pub(super) fn drop_routine_dependents(&mut self, table: &Table, cascades: bool) -> Result<()> {
        if !self.state.may_have_triggers() {
            return Ok(());
        }
        if holds_functions(table) {
            return self.drop_callers(table, self.callers(table, None), cascades);
        }

        let own_row = RoutineType::Row(ObjectName {
            database: self.state.database_name(table).to_string(),
            name: table.name.to_string(),
        });
        let own_enum = enum_note(table).map(|note| note.oid);
        let is_own = |ty: &RoutineType| {
            *ty == own_row || own_enum.is_some() && ty.value_type(Type::default()).enum_oid() == own_enum
        };
        for holder in self.tables_with_notes().into_iter().filter(|holder| holds_functions(holder)) {
            for routine in described_functions(self.state, holder, &self.current_notes(holder)) {
                if Routine::clone(&routine).types_mut().any(|ty| is_own(ty)) {
                    self.cascade(cascades, &described(table), &described(holder))?;
                    self.drop_function(holder, &routine, cascades)?;
                }
            }
        }
        Ok(())
    }

    /// Lets the triggers and functions of other schemas follow one to its new name. If it belongs to a database of SQL, its
    /// neighbours there know it by another name, which only changes with `as_schema`.
    pub fn follow_schema_in_routines(
        &mut self,
        schema: &Database,
        name: &str,
        as_schema: Option<&String>,
    ) -> Result<()> {
        let state = self.state;
        if !state.may_have_triggers() {
            return Ok(());
        }
        for holder in state.tables_of(schema.id).filter(|table| holds_functions(table)) {
            let is_qualified = |(table, caller): &(&Arc<Table>, Caller)| match caller {
                Caller::Trigger(_) => false,
                _ => root_database(state, &state.database_name(table)) != schema.name.as_str(),
            };
            if let Some((table, caller)) = self.callers(holder, None).into_iter().find(is_qualified) {
                let (caller, function) = (caller.described(table), described(holder));
                return Err(Error::unsupported(format!(
                    "renaming a schema while {caller} calls its {function}"
                )));
            }
        }

        for table in self.tables_with_notes().into_iter().filter(|table| table.database != schema.id) {
            let home = state.database_name(table);
            let root = root_database(state, &home);
            let follow = |stored: &ObjectName| {
                // The schemas of a database call it `public`, whatever its name.
                if absolute(state, &home, stored).database != schema.name.as_str()
                    || root == schema.name.as_str()
                {
                    return stored.clone();
                }
                let is_neighbour = root_database(state, &schema.name) == root;
                let database = if is_neighbour { as_schema.unwrap_or(&stored.database) } else { name };
                ObjectName { database: database.to_owned(), name: stored.name.clone() }
            };

            let Notes { triggers, functions, .. } = self.current_notes(table);
            let followed_triggers: Vec<_> =
                triggers.iter().map(|it| Trigger { function: follow(&it.function), ..it.clone() }).collect();
            let followed_functions: Vec<_> =
                functions.iter().map(|it| with_row_types(it.clone(), follow)).collect();
            if followed_triggers != triggers || followed_functions != functions {
                let notes = &mut self.adapt(table).notes;
                (notes.triggers, notes.functions) = (followed_triggers, followed_functions);
            }
        }
        Ok(())
    }

    /// Keeps the triggers of a table, and the functions with its rows, when it gets a new database or name.
    pub fn follow_in_routines(&mut self, table: &Arc<Table>, [database, name]: [&str; 2]) {
        let state = self.state;
        let old =
            ObjectName { database: state.database_name(table).to_string(), name: table.name.to_string() };
        if old.database != database && Notes::field(table, "triggers").is_some() {
            for trigger in &mut self.adapt(table).notes.triggers {
                trigger.function =
                    relative(state, database, absolute(state, &old.database, &trigger.function));
            }
        }

        let new = ObjectName { database: database.to_owned(), name: name.to_owned() };
        for holder in self.tables_with_notes().into_iter().filter(|holder| holds_functions(holder)) {
            let home = state.database_name(holder);
            let follow = |row: &ObjectName| {
                if absolute(state, &home, row) == old {
                    relative(state, &home, new.clone())
                } else {
                    row.clone()
                }
            };
            let functions = self.current_notes(holder).functions;
            let followed: Vec<_> =
                functions.iter().map(|routine| with_row_types(routine.clone(), follow)).collect();
            if followed != functions {
                self.adapt(holder).notes.functions = followed;
            }
        }
    }
}
