//! Indexes, constraints, defaults and views as SQL text.

use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_sql_plan::{
    Identity, Index, IndexKind, ReferentialAction, Syntax, Table, TableKind, TableName, ast,
    custom_type_name, identifier, parse, parse_expression, table_name, with_column_names,
};

use crate::canonical::Canonical;
use crate::catalog::Context;
use crate::index_methods::{class_oid, index_method};
use crate::names::{qualified_name, quoted};
use crate::objects::{Constraint, Part, Relation, Rule, column_position};

/// A column or an expression of an index.
pub(crate) struct IndexPart {
    /// Its text without the operator class and the order.
    pub text: String,
    /// Its operator class after a space, or nothing.
    class: String,
    /// The position of the column, unless it is an expression.
    pub column: Option<usize>,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

impl IndexPart {
    fn new(table: &Table, mut text: &str) -> Self {
        let mut strip = |suffix: &str| text.strip_suffix(suffix).map(|rest| text = rest).is_some();
        let names_first = strip(" NULLS FIRST");
        let names_last = strip(" NULLS LAST");
        let is_descending = !strip(" ASC") && strip(" DESC");
        let class_start = text.rfind(' ').filter(|_| text.trim_end_matches('"').ends_with("_ops"));
        let class_start = class_start.filter(|start| parse_expression(&text[..*start]).is_ok());
        let (text, class) = text.split_at(class_start.unwrap_or(text.len()));
        let column = match parse_expression(text) {
            Ok(ast::Expr::Identifier(name)) => column_position(table, &identifier(&name)),
            _ => None,
        };
        Self {
            text: text.to_owned(),
            class: class.to_owned(),
            column,
            is_descending,
            has_nulls_first: names_first || is_descending && !names_last,
        }
    }

    pub(crate) fn class_oid(&self, index: &Index) -> u32 {
        let name = self.class.rsplit([' ', '.']).next().unwrap_or_default().trim_matches('"');
        class_oid(index, name)
    }

    fn text_with_order(&self) -> String {
        self.text.clone()
            + &self.class
            + match (self.is_descending, self.has_nulls_first) {
                (false, false) => "",
                (false, true) => " NULLS FIRST",
                (true, true) => " DESC",
                (true, false) => " DESC NULLS LAST",
            }
    }
}

pub(crate) fn index_parts(table: &Table, index: &Index) -> Vec<IndexPart> {
    let class = match index.kind {
        IndexKind::Vector("<=>") => " vector_cosine_ops",
        IndexKind::Vector("<->") => " vector_l2_ops",
        IndexKind::Vector(_) => " vector_ip_ops",
        _ => "",
    };
    let part = |text, column| IndexPart {
        text,
        class: class.to_owned(),
        column,
        is_descending: false,
        has_nulls_first: false,
    };
    if !index.expressions.is_empty() {
        index.expressions.iter().map(|text| IndexPart::new(table, text)).collect()
    } else if index.columns.is_empty() {
        // Clients expect at least one part.
        vec![part("reql_function(_doc)".to_owned(), None)]
    } else {
        index.columns.iter().map(|column| part(column_list(table, &[*column]), Some(*column))).collect()
    }
}

pub(crate) fn index_definition(context: Context<'_>, relation: &Relation, is_pretty: bool) -> Option<String> {
    let index = relation.index()?;
    let table = context.objects().ok()?.relation(relation.table.oid)?;
    let table_name = if is_pretty { context.shortest_name(table) } else { qualified_name(table) };
    let parts: Vec<String> =
        index_parts(&relation.table, index).iter().map(IndexPart::text_with_order).collect();
    let unique = if index.is_unique { "UNIQUE " } else { "" };
    let filter = index
        .predicate
        .as_ref()
        .map(|text| format!(" WHERE {}", condition(context, &relation.table, text, is_pretty)));
    Some(format!(
        "CREATE {unique}INDEX {} ON {table_name} USING {} ({}){}{}",
        quoted(&index.name),
        index_method(index).1,
        parts.join(", "),
        null_clause(index),
        filter.unwrap_or_default()
    ))
}

fn null_clause(index: &Index) -> &'static str {
    if index.are_nulls_equal { " NULLS NOT DISTINCT" } else { "" }
}

/// A condition of a table. Unless it is for people, PostgreSQL puts operators in parentheses.
pub(crate) fn condition(context: Context<'_>, table: &Table, text: &str, is_pretty: bool) -> String {
    Canonical { context, table, is_pretty }.condition(text)
}

pub(crate) fn constraint_definition(
    context: Context<'_>,
    constraint: &Constraint,
    is_pretty: bool,
) -> Option<String> {
    let table = &constraint.relation.table;
    Some(match &constraint.rule {
        Rule::Key(index, _) => {
            format!(
                "{}{} ({})",
                constraint_type(constraint).1,
                null_clause(index),
                column_list(table, &index.columns)
            )
        }
        Rule::Check(check) => format!("CHECK ({})", condition(context, table, &check.condition, is_pretty)),
        Rule::Reference(_) => {
            let (key, target) = context.objects().ok()?.reference(constraint)?;
            let mut text = format!(
                "FOREIGN KEY ({}) REFERENCES {}({})",
                column_list(table, &key.columns),
                context.shortest_name(target.relation),
                column_list(&target.relation.table, &target.columns)
            );
            for (event, action) in [(" ON UPDATE ", key.on_update), (" ON DELETE ", key.on_delete)] {
                if action != ReferentialAction::NoAction {
                    text.extend([event, action_names(action).1]);
                }
            }
            text.push_str(match key.is_deferred {
                Some(true) => " DEFERRABLE INITIALLY DEFERRED",
                Some(false) => " DEFERRABLE",
                None => "",
            });
            text
        }
    })
}

/// The letter and the keywords for the type of a constraint.
pub(crate) fn constraint_type(constraint: &Constraint) -> (char, &'static str) {
    match &constraint.rule {
        Rule::Key(index, _) if index.is_primary => ('p', "PRIMARY KEY"),
        Rule::Key(..) => ('u', "UNIQUE"),
        Rule::Check(_) => ('c', "CHECK"),
        Rule::Reference(_) => ('f', "FOREIGN KEY"),
    }
}

/// The letter and the keywords for an action.
pub(crate) fn action_names(action: ReferentialAction) -> (char, &'static str) {
    match action {
        ReferentialAction::NoAction => ('a', "NO ACTION"),
        ReferentialAction::Restrict => ('r', "RESTRICT"),
        ReferentialAction::Cascade => ('c', "CASCADE"),
        ReferentialAction::SetNull => ('n', "SET NULL"),
    }
}

/// The positions of the columns that a constraint restricts.
pub(crate) fn constraint_columns(constraint: &Constraint) -> Vec<usize> {
    let check = match &constraint.rule {
        Rule::Key(index, _) => return index.columns.clone(),
        Rule::Reference(key) => return key.columns.clone(),
        Rule::Check(check) => parse_expression(&check.condition).ok(),
    };
    let mut columns = Vec::new();
    let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions(&check, |part| {
        if let ast::Expr::Identifier(name) = part {
            let column = column_position(&constraint.relation.table, &identifier(name));
            columns.extend(column.filter(|column| !columns.contains(column)));
        }
        ControlFlow::Continue(())
    });
    columns
}

fn column_list(table: &Table, positions: &[usize]) -> String {
    let columns = positions.iter().filter_map(|position| table.columns.get(*position));
    columns.map(|column| quoted(&column.name)).collect::<Vec<_>>().join(", ")
}

/// The default of a column. Clients recognise `serial` by `nextval`, and strings by their casts.
pub(crate) fn column_default(context: Context<'_>, table: &Table, position: usize) -> Option<String> {
    let column = table.columns.get(position)?;
    match column.identity {
        Some(Identity::Serial) => {
            let sequence = context.objects().ok()?.part(table, Part::Sequence(position))?;
            Some(format!("nextval('{}'::regclass)", context.shortest_name(sequence).replace('\'', "''")))
        }
        Some(_) => None,
        None => {
            let schema = context.schema_of(&table.schema);
            let is_visible =
                context.schema_oid(schema).is_some_and(|oid| context.search_path(true).contains(&oid));
            let text = if is_visible { column.default.clone() } else { column.default_in(schema) };
            let text = text.or_else(|| column.generated.clone())?;
            Some(context.with_qualified_calls(
                table,
                Canonical { context, table, is_pretty: false }.default(&text, column.ty),
            ))
        }
    }
}

/// The stored query of a view, which names the databases of its tables and types.
pub(crate) fn view_query(relation: &Relation) -> Option<ast::Query> {
    let text = match &relation.table.kind {
        _ if relation.part != Part::Rows => return None,
        TableKind::View(text) => text,
        _ => relation.table.definition.as_ref()?,
    };
    let Syntax::Data(statement) = parse(text).ok()?.pop()?.syntax else { return None };
    if let ast::Statement::Query(query) = *statement { Some(*query) } else { None }
}

/// The query of a view with the names of schemas where it needs them, so that it can be loaded into another database.
pub(crate) fn view_definition(context: Context<'_>, relation: &Relation) -> Option<String> {
    let mut query = view_query(relation)?;
    let path = context.search_path(true);
    let respell = |name: &mut ast::ObjectName, is_table: bool| {
        let Ok(TableName { schema: Some(database), name: own }) = table_name(name) else { return };
        let schema = context.schema_of(&database);
        let first = context.declared_objects().ok().and_then(|objects| objects.find(&path, &own));
        name.0.remove(0);
        if !is_table || first.is_none_or(|first| *first.schema != *schema) {
            let is_plain = quoted(schema) == schema;
            name.0.insert(
                0,
                ast::ObjectNamePart::Identifier(if is_plain {
                    ast::Ident::new(schema)
                } else {
                    ast::Ident::with_quote('"', schema)
                }),
            );
        }
    };
    let ControlFlow::<Infallible>::Continue(()) = ast::visit_relations_mut(&mut query, |name| {
        respell(name, true);
        ControlFlow::Continue(())
    });
    let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions_mut(&mut query, |expr| {
        custom_type_name(expr).into_iter().for_each(|name| respell(name, false));
        ControlFlow::Continue(())
    });
    let names: Vec<_> = relation.table.columns.iter().map(|column| column.name.as_str()).collect();
    Some(format!(" {};", with_column_names(query, &names)))
}
