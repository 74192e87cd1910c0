//! What depends on a stored function, and the functions that depend on a table or a type.

use std::sync::Arc;

use photondb_catalog::{Database, Table};
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    Action, Expr, ObjectName, Routine, RoutinePlace, RoutineType, Trigger, bind_query, bind_table_expression,
    parse_expression,
};
use photondb_sql_value::{Error, Result, Type};

use super::Change;
use super::consequences::described;
use crate::dependents::parse_query;
use crate::describe::describe;
use crate::enums::enum_note;
use crate::namespaces::root_database;
use crate::notes::Notes;
use crate::routines::{
    absolute, called_overload, described_functions, function_name, holds_functions, relative, with_row_types,
};

/// A part of a table's definition that calls a function.
#[derive(Clone)]
enum Caller {
    /// As its function.
    Trigger(String),
    /// In its condition.
    Condition(String),
    View,
    Default(String),
    Generated(String),
    Check(String),
    Index(String),
}

impl Caller {
    fn described(&self, table: &Table) -> String {
        let table = described(table);
        match self {
            Self::Trigger(name) | Self::Condition(name) => format!("trigger {name} on {table}"),
            Self::View => table,
            Self::Default(column) => format!("default value for column {column} of {table}"),
            Self::Generated(column) => format!("column {column} of {table}"),
            Self::Check(name) => format!("constraint {name} on {table}"),
            Self::Index(name) => format!("index {name}"),
        }
    }
}

impl<'a> Change<'a> {
    fn tables_with_notes(&self) -> Vec<&'a Arc<Table>> {
        let tables = self.state.databases().flat_map(|database| self.state.tables_of(database.id));
        tables.filter(|table| table.declarations().sql.is_some() && !self.is_dropped(table.id)).collect()
    }

    fn current_notes(&self, table: &Table) -> Notes {
        self.drafts.get(&table.id).map_or_else(|| Notes::read(table), |draft| draft.notes.clone())
    }

    fn name_of_functions(&self, holder: &Table) -> ObjectName {
        ObjectName { database: self.state.database_name(holder).to_string(), name: function_name(holder) }
    }

    /// Whether an expression of a table, or the query of a view, calls one overload. `None` if it cannot be bound.
    fn calls_overload(
        &self,
        table: &Table,
        text: &str,
        is_query: bool,
        place: &RoutinePlace,
    ) -> Option<bool> {
        let mut is_found = false;
        let mut visit =
            |expr: &Expr| is_found |= called_overload(expr) == Some((place.table, place.position));
        if is_query {
            let Action::Query(plan) = bind_query(&parse_query(text).ok()?, self.host.schema()).ok()?.action
            else {
                return None;
            };
            plan.visit_expressions(&mut visit);
        } else {
            let described = describe(self.state, table, &[]);
            let expr = parse_expression(text).ok()?;
            bind_table_expression(&expr, &described, None, self.host.schema()).ok()?.visit(&mut visit);
        }
        Some(is_found)
    }

    /// Everything that calls one of the functions of a table, or `only` one of them.
    fn callers(&self, holder: &Table, only: Option<&Routine>) -> Vec<(&'a Arc<Table>, Caller)> {
        let function = self.name_of_functions(holder);
        let has_overloads = self.current_notes(holder).functions.len() > 1;
        let mut callers = Vec::new();
        for table in self.tables_with_notes() {
            let home = self.state.database_name(table);
            let has_name = |text: &String| {
                let mut names = called_names(text).into_iter().filter(|(_, name)| name.name == function.name);
                names.any(|(_, name)| {
                    self.host
                        .schema()
                        .routines(Some(&home), &name)
                        .iter()
                        .any(|it| it.place.table == holder.id.0)
                })
            };
            // Binding does not show the calls of functions that return sets, and fails for the conditions of triggers.
            let uses = |text: &String, is_query: bool| {
                has_name(text)
                    && only.filter(|routine| !routine.is_set && has_overloads).is_none_or(|routine| {
                        self.calls_overload(table, text, is_query, &routine.place).unwrap_or(true)
                    })
            };
            let calls = |text: &String| uses(text, false);
            let mut add = |caller: Caller, applies: bool| callers.extend(applies.then_some((table, caller)));

            let notes = self.current_notes(table);
            for trigger in &notes.triggers {
                let is_own = absolute(self.state, &home, &trigger.function) == function;
                let is_function = only.is_none_or(|routine| routine.result == RoutineType::Trigger);
                add(Caller::Trigger(trigger.name.clone()), is_own && is_function);
                add(Caller::Condition(trigger.name.clone()), !is_own && trigger.condition.iter().any(calls));
            }
            add(Caller::View, notes.view.is_some_and(|view| uses(&view.query, true)));
            for (name, column) in &notes.columns {
                add(Caller::Default(name.clone()), column.default.iter().any(|default| calls(&default.sql)));
                add(Caller::Generated(name.clone()), column.generated.iter().any(calls));
            }
            notes.checks.iter().for_each(|(name, check)| add(Caller::Check(name.clone()), calls(&check.sql)));
            for (name, mut index) in notes.indexes {
                add(Caller::Index(name), index.texts().any(|text| calls(text)));
            }
        }
        callers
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
        self.drop_callers(holder, self.callers(holder, Some(routine)), cascades)?;
        self.remove_overload(holder, routine)
    }

    /// Takes a function from its table, and lets its triggers follow it to its new name.
    pub fn move_function(&mut self, holder: &Arc<Table>, routine: &Routine, new: &ObjectName) -> Result<()> {
        for (table, caller) in self.callers(holder, Some(routine)) {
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
