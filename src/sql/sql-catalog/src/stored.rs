//! Stored functions and triggers as text, in the form that PostgreSQL prints.

use std::fmt::Write;

use photondb_sql_functions::quote_literal;
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    Parameter, ParameterMode, Routine, RoutineType, Stability, Table, TableName, TriggerEvent, may_be_routine,
};
use photondb_sql_value::Type;

use crate::canonical::Canonical;
use crate::catalog::{Context, PUBLIC};
use crate::names::{qualified_name, quoted};
use crate::objects::{StoredFunction, StoredTrigger};

const RECORD: u32 = 2249;
const ANY_ARRAY: u32 = 2277;
const TRIGGER: u32 = 2279;
const ANY_ELEMENT: u32 = 2283;

/// Which parts of the parameters are printed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parameters {
    /// All, with their defaults.
    Complete,
    /// Those that `DROP FUNCTION` accepts.
    Identity,
}

impl<'a> Context<'a> {
    pub(crate) fn routine_type_oid(self, ty: &RoutineType) -> u32 {
        match ty {
            RoutineType::Value(oid) => *oid,
            RoutineType::Row(table) => {
                let schema = self.schema_oid(self.schema_of(&table.database));
                let relation = self
                    .declared_objects()
                    .ok()
                    .zip(schema)
                    .and_then(|(objects, schema)| objects.find(&[schema], &table.name));
                relation.map_or(RECORD, |relation| relation.row_type())
            }
            RoutineType::AnyElement => ANY_ELEMENT,
            RoutineType::AnyArray => ANY_ARRAY,
            RoutineType::Record => RECORD,
            RoutineType::Trigger => TRIGGER,
        }
    }

    pub(crate) fn routine_type_name(self, ty: &RoutineType) -> String {
        self.type_name(self.routine_type_oid(ty), None).unwrap_or_else(|| "record".to_owned())
    }

    /// The stored functions that a name means in this session.
    pub(crate) fn functions_named(self, schema: Option<&str>, name: &str) -> Vec<&'a StoredFunction> {
        let schemas =
            schema.map_or_else(|| self.search_path(false), |schema| Vec::from_iter(self.schema_oid(schema)));
        let all = self.declared_objects().map_or(&[][..], |objects| &objects.functions);
        let in_schema = |oid| {
            all.iter()
                .filter(move |function| function.schema_oid == oid && function.routine.place.name == name)
        };
        schemas.into_iter().flat_map(in_schema).collect()
    }

    pub(crate) fn is_function_visible(self, function: &StoredFunction) -> bool {
        let found = self.functions_named(None, &function.routine.place.name);
        found
            .into_iter()
            .find(|first| first.routine.has_same_inputs(&function.routine))
            .is_some_and(|first| first.oid == function.oid)
    }

    fn qualified_function_name(self, function: &StoredFunction) -> String {
        let schema = self.schemas().name(function.schema_oid).unwrap_or_default();
        format!("{}.{}", quoted(schema), quoted(&function.routine.place.name))
    }

    /// Its name, with a schema unless the search path finds it.
    pub(crate) fn function_name(self, function: &StoredFunction) -> String {
        if self.is_function_visible(function) {
            quoted(&function.routine.place.name)
        } else {
            self.qualified_function_name(function)
        }
    }

    /// The stored functions that a text of a table or a view calls, each with the place of its name if that has no schema.
    pub(crate) fn called_functions(
        self,
        table: &Table,
        text: &str,
    ) -> Vec<(Option<usize>, &'a StoredFunction)> {
        let mut called = Vec::new();
        for (start, TableName { schema, name }) in
            called_names(text).into_iter().filter(|(_, name)| may_be_routine(name))
        {
            let homes = [self.schema_of(&table.schema), PUBLIC];
            let found = match &schema {
                Some(schema) => Some(self.functions_named(Some(schema), &name)),
                None => homes
                    .into_iter()
                    .map(|home| self.functions_named(Some(home), &name))
                    .find(|found| !found.is_empty()),
            };
            called.extend(
                found.into_iter().flatten().map(|function| (schema.is_none().then_some(start), function)),
            );
        }
        called
    }

    /// Such a text, in which the names of functions mean the same for this session.
    pub(crate) fn with_qualified_calls(self, table: &Table, mut text: String) -> String {
        let mut calls = self.called_functions(table, &text);
        calls.dedup_by_key(|(start, _)| *start);
        for (start, function) in
            calls.into_iter().rev().filter(|(_, function)| !self.is_function_visible(function))
        {
            if let Some((start, schema)) = start.zip(self.schemas().name(function.schema_oid)) {
                text.insert_str(start, &format!("{}.", quoted(schema)));
            }
        }
        text
    }

    pub(crate) fn default_text(self, routine: &Routine, parameter: &Parameter) -> Option<String> {
        let table = &Table { schema: routine.place.database.clone(), ..Table::default() };
        let ty = parameter.ty.value_type(Type::default());
        let text = match parameter.default.as_deref()? {
            null if null.eq_ignore_ascii_case("null") => {
                format!("NULL::{}", self.routine_type_name(&parameter.ty))
            }
            text => Canonical { context: self, table, is_pretty: false }.default(text, ty),
        };
        Some(self.with_qualified_calls(table, text))
    }

    fn parameter_text(self, routine: &Routine, parameter: &Parameter, form: Parameters) -> String {
        let mode = match parameter.mode {
            ParameterMode::In | ParameterMode::Table => "",
            ParameterMode::Out => "OUT ",
            ParameterMode::InOut => "INOUT ",
            ParameterMode::Variadic => "VARIADIC ",
        };
        let name =
            if parameter.name.is_empty() { String::new() } else { format!("{} ", quoted(&parameter.name)) };
        let default = self.default_text(routine, parameter).filter(|_| form == Parameters::Complete);
        let default = default.map(|text| format!(" DEFAULT {text}")).unwrap_or_default();
        format!("{mode}{name}{}{default}", self.routine_type_name(&parameter.ty))
    }

    fn listed(
        self,
        routine: &Routine,
        is_listed: impl Fn(ParameterMode) -> bool,
        form: Parameters,
    ) -> String {
        let listed = routine.parameters.iter().filter(|parameter| is_listed(parameter.mode));
        listed.map(|parameter| self.parameter_text(routine, parameter, form)).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn parameters_text(self, routine: &Routine, form: Parameters) -> String {
        self.listed(routine, |mode| mode != ParameterMode::Table, form)
    }

    pub(crate) fn result_text(self, routine: &Routine) -> String {
        match self.listed(routine, |mode| mode == ParameterMode::Table, Parameters::Identity) {
            columns if !columns.is_empty() => format!("TABLE({columns})"),
            _ if routine.is_set => format!("SETOF {}", self.routine_type_name(&routine.result)),
            _ => self.routine_type_name(&routine.result),
        }
    }

    pub(crate) fn function_definition(self, function: &StoredFunction) -> String {
        let routine = &*function.routine;
        let mut text = format!(
            "CREATE OR REPLACE FUNCTION {}({})\n RETURNS {}\n LANGUAGE {}\n",
            self.qualified_function_name(function),
            self.parameters_text(routine, Parameters::Complete),
            self.result_text(routine),
            routine.language.name(),
        );

        let hint = |name: &str| routine.hints.get(name).map(String::as_str);
        let clauses = [
            (routine.stability != Stability::Volatile)
                .then(|| format!("{:?}", routine.stability).to_uppercase()),
            hint("parallel")
                .filter(|value| *value != "unsafe")
                .map(|value| format!("PARALLEL {}", value.to_uppercase())),
            routine.is_strict.then(|| "STRICT".to_owned()),
            routine.is_definer.then(|| "SECURITY DEFINER".to_owned()),
            (hint("leakproof") == Some("true")).then(|| "LEAKPROOF".to_owned()),
            hint("cost").filter(|value| *value != "100").map(|value| format!("COST {value}")),
            hint("rows").filter(|value| *value != "1000").map(|value| format!("ROWS {value}")),
        ];
        let clauses: Vec<_> = clauses.into_iter().flatten().collect();
        if !clauses.is_empty() {
            _ = writeln!(text, " {}", clauses.join(" "));
        }
        for (name, values) in &routine.settings {
            let values: Vec<_> = values.iter().map(|value| quote_literal(value).to_string()).collect();
            _ = writeln!(text, " SET {} TO {}", quoted(name), values.join(", "));
        }

        let mut tag = "$function".to_owned();
        while routine.body.contains(&tag) {
            tag.push('x');
        }
        _ = writeln!(text, "AS {tag}${}{tag}$", routine.body);
        text
    }

    /// `EXECUTE FUNCTION` with its arguments.
    pub(crate) fn trigger_action(self, stored: &StoredTrigger) -> String {
        let function = self.declared_objects().ok().and_then(|objects| objects.function(stored.function_oid));
        let arguments: Vec<_> =
            stored.trigger.arguments.iter().map(|text| format!("'{}'", text.replace('\'', "''"))).collect();
        format!(
            "EXECUTE FUNCTION {}({})",
            function.map_or_else(
                || stored.trigger.function.name.clone(),
                |function| self.function_name(function)
            ),
            arguments.join(", ")
        )
    }

    pub(crate) fn trigger_condition(self, stored: &StoredTrigger) -> Option<String> {
        self.shown_condition(stored, false)
    }

    fn shown_condition(self, stored: &StoredTrigger, is_pretty: bool) -> Option<String> {
        let table = &stored.relation.table;
        let text = self.with_qualified_calls(table, stored.trigger.condition.clone()?);
        Some(crate::canonical::Canonical { context: self, table, is_pretty }.trigger_condition(&text))
    }

    pub(crate) fn trigger_definition(self, stored: &StoredTrigger, is_pretty: bool) -> String {
        let StoredTrigger { relation, trigger, .. } = stored;
        let event = |event: &TriggerEvent| match event {
            TriggerEvent::Update if !trigger.columns.is_empty() => {
                format!(
                    "UPDATE OF {}",
                    trigger.columns.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ")
                )
            }
            other => other.keyword().to_owned(),
        };
        let tables: String = [("OLD", &trigger.old_table), ("NEW", &trigger.new_table)]
            .into_iter()
            .filter_map(|(version, name)| Some(format!(" {version} TABLE AS {}", quoted(name.as_ref()?))))
            .collect();
        let referencing = if tables.is_empty() { tables } else { format!(" REFERENCING{tables}") };
        format!(
            "CREATE TRIGGER {} {} {} ON {}{referencing} FOR EACH {} {}{}",
            quoted(&trigger.name),
            trigger.timing.keyword(),
            trigger.events.iter().map(event).collect::<Vec<_>>().join(" OR "),
            if is_pretty { self.shortest_name(relation) } else { qualified_name(relation) },
            if trigger.is_for_rows { "ROW" } else { "STATEMENT" },
            self.shown_condition(stored, is_pretty)
                .map(|condition| format!("WHEN ({condition}) "))
                .unwrap_or_default(),
            self.trigger_action(stored),
        )
    }
}
