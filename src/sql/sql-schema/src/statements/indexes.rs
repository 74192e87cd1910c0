//! `CREATE`, `ALTER` and `DROP INDEX`.

use photondb_datum::Text;
use photondb_sql_plan::ast::{self, IndexType};
use photondb_sql_plan::{TableName, identifier, table_name};
use photondb_sql_value::{Error, Result, SqlState};

use super::{check_storage_parameter, plain_name};
use crate::change::Change;
use crate::described_indexes::METRICS;
use crate::draft::normalized;
use crate::lookup::{RelationKind, skippable};
use crate::notes::{IndexMethod, IndexNote};

pub(super) fn create(change: &mut Change<'_>, create: &ast::CreateIndex) -> Result<()> {
    if create.r#async || !create.index_options.is_empty() || !create.alter_options.is_empty() {
        return Err(Error::unsupported("this form of CREATE INDEX"));
    }
    let host = change.host;
    let table = change.lookup().any_relation(&table_name(&create.table_name)?)?;
    if RelationKind::from_table(&table) == RelationKind::View {
        return RelationKind::Table.check(&table);
    }
    change.lookup().require_new_name(&table)?;
    change.is_concurrent = create.concurrently;
    let draft = change.alter(&table)?;
    let included = draft.columns(&create.include)?;
    let name = match &create.name {
        Some(name) => plain_name(name)?,
        None => {
            let labels: Vec<Text> =
                create.columns.iter().map(|part| label(&part.column.expr).into()).chain(included).collect();
            draft.generated_name(&labels, "idx")
        }
    };
    if skippable(host, create.if_not_exists, draft.check_relation_name(&name))?.is_none() {
        return Ok(());
    }
    let mut columns = create.columns.clone();
    for part in &mut columns {
        part.column.expr = draft.with_bound_calls(&part.column.expr)?;
    }
    let predicate =
        create.predicate.as_ref().map(|predicate| draft.with_bound_calls(&draft.absolute(predicate)));
    let mut note = IndexNote {
        parts: columns.iter().map(part).collect(),
        predicate: predicate.transpose()?.map(|predicate| normalized(&predicate).0),
        method: method(create)?,
        access_method: create
            .using
            .as_ref()
            .map(|name| name.to_string().trim_matches('"').to_ascii_lowercase()),
        is_unique: create.unique,
        are_nulls_equal: create.unique && create.nulls_distinct == Some(false),
        ..IndexNote::default()
    };
    if note.is_unique && note.method != IndexMethod::Ordered {
        return Err(Error::unsupported("a unique index with this access method"));
    }
    if note.is_unique && table.view.is_some() {
        host.notice(format!("index \"{name}\" is not unique, because a live view cannot refuse rows"));
        note.is_unique = false;
    }
    // The draft decides about these, which can list lexemes.
    let is_inverted = matches!(note.access_method.as_deref(), Some("gin" | "gist"));
    if note.method == IndexMethod::Empty && !is_inverted {
        host.notice(format!(
            "index \"{name}\" has no entries and speeds nothing up, because its access method is missing"
        ));
    }
    draft.add_index(&name, note)
}

fn part(part: &ast::IndexColumn) -> (String, String) {
    let class = part.operator_class.as_ref().map(|class| format!(" {class}")).unwrap_or_default();
    let order = part.column.options.to_string();
    let (text, _) = normalized(&part.column.expr);
    let text = if label(&part.column.expr) == "expr" { format!("({text})") } else { text };
    (text, class + order.strip_prefix(" ASC").unwrap_or(&order))
}

/// What a part contributes to the generated name of its index.
fn label(expr: &ast::Expr) -> String {
    match expr {
        ast::Expr::Identifier(name) => identifier(name),
        ast::Expr::Nested(inner) => label(inner),
        ast::Expr::Function(function) => table_name(&function.name).map(|name| name.name).unwrap_or_default(),
        _ => "expr".to_owned(),
    }
}

fn method(create: &ast::CreateIndex) -> Result<IndexMethod> {
    let mut method = match &create.using {
        None | Some(IndexType::BTree | IndexType::Hash | IndexType::BRIN) => IndexMethod::Ordered,
        Some(IndexType::Custom(name)) => match identifier(name).as_str() {
            "text" => IndexMethod::Text(None),
            "hnsw" | "ivfflat" => {
                let class =
                    create.columns.first().and_then(|part| table_name(part.operator_class.as_ref()?).ok());
                let metric = METRICS
                    .into_iter()
                    .find(|(.., known)| class.as_ref().is_some_and(|class| class.name == *known));
                let message = "a vector index needs vector_cosine_ops, vector_l2_ops or vector_ip_ops";
                IndexMethod::Vector(
                    metric.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, message))?.0.to_owned(),
                )
            }
            other => {
                return Err(Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("access method \"{other}\" does not exist"),
                ));
            }
        },
        Some(_) => IndexMethod::Empty,
    };
    for parameter in &create.with {
        let text = parameter.to_string().to_ascii_lowercase();
        match (&mut method, text.split_once(" = ")) {
            (IndexMethod::Text(language), Some(("language", value))) => {
                *language = Some(value.trim_matches('\'').to_owned())
            }
            // The index chooses its own structure.
            (IndexMethod::Vector(_), Some(("m" | "ef_construction" | "lists", _))) => {}
            _ => check_storage_parameter(parameter)?,
        }
    }
    Ok(method)
}

pub(super) fn rename(change: &mut Change<'_>, name: &TableName, new: &str) -> Result<()> {
    change.alter(&change.lookup().indexed_table(name)?)?.rename_index(&name.name, new)
}

pub(super) fn drop(change: &mut Change<'_>, name: &TableName, if_exists: bool, cascades: bool) -> Result<()> {
    let Some(table) = skippable(change.host, if_exists, change.lookup().indexed_table(name))? else {
        return Ok(());
    };
    let draft = change.alter(&table)?;
    let Some(stored) = draft.stored_index(&name.name).filter(|stored| !draft.is_constraint_index(stored))
    else {
        let message =
            format!("cannot drop index {name} because a constraint on table {} requires it", table.name);
        return Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .with_hint("Drop the constraint instead."));
    };
    draft.drop_index(&stored);
    change.follow_keys(&table, &format!("index {name}"), cascades)
}
