//! Keeps the calls in definitions bound to the functions that they have found ([`BoundCalls`]).
//!
//! A new text is bound in the session of its author. A stored one is bound again before anything changes what its names
//! could find: a new overload, or a move to another schema.

use std::sync::Arc;

use photondb_catalog::{State, is_temporary_database};
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    BoundCalls, Destination, Routine, RoutineType, Schema, Table, TableName, ast, may_be_routine,
    parse_expression,
};
use photondb_sql_value::{Result, SqlState};

use crate::dependents::parse_query;
use crate::host::Host;
use crate::namespaces::{function_databases, root_database, schema_name};
use crate::notes::Notes;
use crate::routines::{described_functions, function_table};

/// A part of a table's definition that can call a function.
#[derive(Clone, PartialEq)]
pub(crate) enum Caller {
    /// As its function.
    Trigger(String),
    /// In its condition.
    Condition(String),
    View,
    Default(String),
    Generated(String),
    Check(String),
    Index(String),
    /// The default of a parameter of the overload with these inputs.
    Parameter(Vec<RoutineType>),
}

impl Notes {
    /// All texts of SQL, apart from the bodies of functions.
    pub(crate) fn texts(&mut self) -> Vec<(Caller, &mut String)> {
        let mut texts = Vec::new();
        for trigger in &mut self.triggers {
            texts.extend(
                trigger.condition.as_mut().map(|text| (Caller::Condition(trigger.name.clone()), text)),
            );
        }
        texts.extend(self.view.as_mut().map(|view| (Caller::View, &mut view.query)));
        for (name, column) in &mut self.columns {
            texts.extend(column.default.as_mut().map(|it| (Caller::Default(name.clone()), &mut it.sql)));
            texts.extend(column.generated.as_mut().map(|text| (Caller::Generated(name.clone()), text)));
        }
        texts.extend(
            self.checks.iter_mut().map(|(name, check)| (Caller::Check(name.clone()), &mut check.sql)),
        );
        for (name, index) in &mut self.indexes {
            texts.extend(index.texts().map(|text| (Caller::Index(name.clone()), text)));
        }
        for function in &mut self.functions {
            let caller = Caller::Parameter(function.inputs().map(|input| input.ty.clone()).collect());
            let defaults = function.parameters.iter_mut().filter_map(|parameter| parameter.default.as_mut());
            texts.extend(defaults.map(|text| (caller.clone(), text)));
        }
        texts
    }
}

/// The database in which a text is stored, and the functions that it finds there.
#[derive(Clone, Copy)]
pub(crate) struct Home<'a> {
    state: &'a State,
    database: &'a str,
    /// Whether it is temporary, and `database` stands for the connection. Names without a schema follow its search path.
    is_temporary: bool,
    /// A function that the state does not have yet.
    added: Option<&'a Routine>,
}

impl<'a> Home<'a> {
    pub fn new(state: &'a State, database: &'a str) -> Self {
        Self { state, database, is_temporary: false, added: None }
    }

    pub fn with_function(self, added: Option<&'a Routine>) -> Self {
        Self { added, ..self }
    }

    /// Whether a text calls a name that finds stored functions.
    pub fn finds_any(self, text: &str) -> bool {
        called_names(text).iter().any(|(_, name)| !self.overloads(name).is_empty())
    }

    /// A stored text of a table, spelled so that it calls the same functions here. `None` if it does already.
    pub fn adopt(
        self,
        caller: &Caller,
        text: &str,
        table: &Table,
        schema: &dyn Schema,
    ) -> Result<Option<String>> {
        if *caller == Caller::View {
            let mut query = parse_query(text)?;
            let calls = BoundCalls::of_query(&query, Some(&table.schema), schema)?;
            return Ok(calls.write_into(&mut query, &self)?.then(|| query.to_string()));
        }
        let mut expr = parse_expression(text)?;
        let calls = BoundCalls::of_expression(&expr, table, Some(&table.schema), schema)?;
        Ok(calls.write_into(&mut expr, &self)?.then(|| crate::draft::stored_text(&expr)))
    }

    /// Makes all texts of a table from another database call the same functions here.
    pub fn adopt_all(self, notes: &mut Notes, table: &Table, schema: &dyn Schema) -> Result<()> {
        let former = Home::new(self.state, &table.schema);
        for (caller, text) in notes.texts() {
            if (former.finds_any(text) || self.finds_any(text))
                && let Some(adopted) = self.adopt(&caller, text, table, schema)?
            {
                *text = adopted;
            }
        }
        Ok(())
    }
}

impl Destination for Home<'_> {
    fn overloads(&self, name: &TableName) -> Vec<Arc<Routine>> {
        let mut found: Vec<Arc<Routine>> = Vec::new();
        if self.is_temporary && name.schema.is_none() {
            return found;
        }
        for database in function_databases(self.state, self.database, name.schema.as_deref()) {
            let added = self.added.filter(|it| it.place.database == database && it.place.name == name.name);
            let holder = self.state.table(database, &function_table(&name.name)).ok();
            let stored = holder.map(|holder| described_functions(self.state, holder, &Notes::read(holder)));
            for routine in
                added.map(|it| Arc::new(it.clone())).into_iter().chain(stored.into_iter().flatten())
            {
                if found.iter().all(|earlier| !earlier.has_same_inputs(&routine)) {
                    found.push(routine);
                }
            }
        }
        found
    }

    fn schema_name(&self, database: &str) -> String {
        schema_name(self.state, root_database(self.state, self.database), database).to_owned()
    }
}

/// It suffices for binding an expression.
impl Schema for Home<'_> {
    fn table(&self, _schema: Option<&str>, _name: &str) -> Result<Option<Arc<Table>>> {
        Ok(None)
    }

    fn routines(&self, home: Option<&str>, name: &TableName) -> Vec<Arc<Routine>> {
        Home { database: home.unwrap_or(self.database), ..*self }.overloads(name)
    }
}

/// Binds a new syntax tree in the session, and spells it for a database. Returns whether that has changed it.
fn bind_new<T: ast::VisitMut + ToString>(
    host: &dyn Host,
    database: &str,
    tree: &mut T,
    bind: impl Fn(&T, Option<&str>) -> Result<BoundCalls>,
) -> Result<bool> {
    let state = host.state();
    let connection = host.database();
    let is_temporary = is_temporary_database(database);
    let home = Home { is_temporary, ..Home::new(&state, if is_temporary { &connection } else { database }) };
    let text = tree.to_string();
    let mut names = called_names(&text).into_iter();
    if !home.finds_any(&text) && names.all(|(_, name)| host.schema().routines(None, &name).is_empty()) {
        return Ok(false);
    }

    let calls = match bind(tree, None) {
        // The own schema need not be in the search path.
        Err(error) if error.state() == SqlState::UNDEFINED_FUNCTION => bind(tree, Some(database)),
        calls => calls,
    };
    match calls {
        Ok(calls) => calls.write_into(tree, &home),
        Err(error) if error.state() == SqlState::AMBIGUOUS_FUNCTION => Err(error),
        // The definition reports other errors in its own words.
        Err(_) => Ok(false),
    }
}

/// A new expression of a table as it is stored.
pub(crate) fn bound_expression(host: &dyn Host, table: &Table, expr: &ast::Expr) -> Result<ast::Expr> {
    let mut expr = expr.clone();
    let bind =
        |expr: &ast::Expr, home: Option<&str>| BoundCalls::of_expression(expr, table, home, host.schema());
    bind_new(host, &table.schema, &mut expr, bind).map(|_| expr)
}

/// The query of a new view as it is stored.
pub(crate) fn bound_query(host: &dyn Host, database: &str, text: String) -> Result<String> {
    let mut query = parse_query(&text)?;
    let bind = |query: &ast::Query, home: Option<&str>| BoundCalls::of_query(query, home, host.schema());
    Ok(if bind_new(host, database, &mut query, bind)? { query.to_string() } else { text })
}

/// Spells out the built-in functions in the conditions of a table's triggers, which run like the body of a function. Version
/// 0.1.5 has stored them without that, and has always preferred these to stored functions.
pub(crate) fn convert_conditions(state: &State, table: &mut Table) {
    let database = table.schema.clone();
    let home = Home::new(state, &database);
    for position in 0..table.triggers.len() {
        let Some(text) = &table.triggers[position].condition else { continue };
        let has_both =
            |(_, name): &(usize, TableName)| !may_be_routine(name) && !home.overloads(name).is_empty();
        if called_names(text).iter().any(has_both)
            && let Ok(Some(converted)) = home.adopt(&Caller::Condition(String::new()), text, table, &home)
        {
            table.triggers[position].condition = Some(converted);
        }
    }
}
