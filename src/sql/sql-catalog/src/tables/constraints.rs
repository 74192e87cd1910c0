//! The tables of both schemas that describe constraints.

use photondb_sql_value::Result;

use super::information::yes_or_no;
use super::{Definition, Rows};
use crate::catalog::Context;
use crate::definitions::{action_names, condition, constraint_columns, constraint_type};
use crate::objects::{Objects, Relation, Rule};

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 2606,
        name: "pg_constraint",
        columns: "oid:oid conname connamespace:oid contype:char condeferrable:bool condeferred:bool \
            convalidated:bool=t conrelid:oid contypid:oid=0 conindid:oid conparentid:oid=0 \
            confrelid:oid confupdtype:char confdeltype:char confmatchtype:char conislocal:bool=t \
            coninhcount:int4=0 connoinherit:bool conkey:_int2 confkey:_int2 conpfeqop:_oid \
            conppeqop:_oid conffeqop:_oid confdelsetcols:_int2 conexclop:_oid conbin:text",
        rows: constraints,
    },
    Definition {
        oid: 13020,
        name: "table_constraints",
        columns: "constraint_catalog constraint_schema constraint_name table_catalog table_schema \
            table_name constraint_type:varchar is_deferrable:varchar \
            initially_deferred:varchar enforced:varchar=YES nulls_distinct:varchar",
        rows: table_constraints,
    },
    Definition {
        oid: 13021,
        name: "key_column_usage",
        columns: "constraint_catalog constraint_schema constraint_name table_catalog table_schema \
            table_name column_name ordinal_position:int4 position_in_unique_constraint:int4",
        rows: key_columns,
    },
    Definition {
        oid: 13022,
        name: "constraint_column_usage",
        columns: "table_catalog table_schema table_name column_name constraint_catalog constraint_schema \
            constraint_name",
        rows: used_columns,
    },
    Definition {
        oid: 13023,
        name: "referential_constraints",
        columns: "constraint_catalog constraint_schema constraint_name unique_constraint_catalog \
            unique_constraint_schema unique_constraint_name match_option:varchar=NONE \
            update_rule:varchar delete_rule:varchar",
        rows: references,
    },
    Definition {
        oid: 13024,
        name: "check_constraints",
        columns: "constraint_catalog constraint_schema constraint_name check_clause:varchar",
        rows: checks,
    },
];

fn constraints(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let numbers = |positions: Vec<usize>| positions.iter().map(|position| position + 1).collect::<Vec<_>>();
    for constraint in &objects.constraints {
        let (key, target) = objects.reference(constraint).unzip();
        let (index, check) = match &constraint.rule {
            Rule::Key(_, index) => (Some(*index), None),
            Rule::Check(check) => {
                (None, Some(condition(context, &constraint.relation.table, &check.condition, false)))
            }
            Rule::Reference(_) => (target.as_ref().and_then(|target| Some(target.index?.oid)), None),
        };
        add_row! { rows,
            oid: constraint.oid, conname: &constraint.name, connamespace: constraint.relation.schema_oid,
            contype: constraint_type(constraint).0,
            condeferrable: constraint.is_deferred().is_some(),
            condeferred: constraint.is_deferred() == Some(true), conrelid: constraint.relation.oid,
            conindid: index.unwrap_or(0), confrelid: key.map_or(0, |key| key.table_oid),
            confupdtype: key.map_or(' ', |key| action_names(key.on_update).0),
            confdeltype: key.map_or(' ', |key| action_names(key.on_delete).0),
            confmatchtype: key.map_or(' ', |_| 's'), connoinherit: check.is_none(),
            conkey: numbers(constraint_columns(constraint)),
            confkey: target.map(|target| numbers(target.columns)), conbin: check,
        }
    }
    Ok(())
}

/// The checks that `information_schema` lists for `NOT NULL`: their tables, their names, and the names of their columns.
fn null_checks(objects: &Objects) -> impl Iterator<Item = (&Relation, String, &str)> {
    objects.columns("r").filter(|(.., column)| column.is_required).map(|(relation, position, column)| {
        let name = format!("{}_{}_{}_not_null", relation.schema_oid, relation.oid, position + 1);
        (relation, name, column.name.as_str())
    })
}

fn column_name(relation: &Relation, position: usize) -> Option<&String> {
    relation.table.columns.get(position).map(|column| &column.name)
}

fn table_constraints(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let database = context.source.database();
    let declared = objects
        .constraints
        .iter()
        .map(|each| (&each.relation, each.name.clone(), constraint_type(each).1, each.is_deferred()));
    let implied = null_checks(objects).map(|(relation, name, _)| (relation, name, "CHECK", None));
    for (relation, name, kind, is_deferred) in declared.chain(implied) {
        let are_nulls_equal =
            relation.table.indexes.iter().any(|index| index.name == name && index.are_nulls_equal);
        add_row! { rows,
            constraint_catalog: &database, constraint_schema: &relation.schema, constraint_name: name,
            table_catalog: &database, table_schema: &relation.schema, table_name: &relation.name,
            constraint_type: kind,
            is_deferrable: yes_or_no(is_deferred.is_some()),
            initially_deferred: yes_or_no(is_deferred == Some(true)), nulls_distinct: (kind == "UNIQUE").then(|| yes_or_no(!are_nulls_equal)),
        }
    }
    Ok(())
}

fn key_columns(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let database = context.source.database();
    for constraint in objects.constraints.iter().filter(|each| !matches!(each.rule, Rule::Check(_))) {
        let relation = &constraint.relation;
        let reference = objects.reference(constraint);
        for (ordinal, position) in constraint_columns(constraint).into_iter().enumerate() {
            let in_unique = reference.as_ref().and_then(|(_, target)| {
                let referenced = target.columns.get(ordinal)?;
                Some(target.index?.index()?.columns.iter().position(|column| column == referenced)? + 1)
            });
            add_row! { rows,
                constraint_catalog: &database, constraint_schema: &relation.schema,
                constraint_name: &constraint.name, table_catalog: &database, table_schema: &relation.schema,
                table_name: &relation.name, column_name: column_name(relation, position),
                ordinal_position: ordinal + 1, position_in_unique_constraint: in_unique,
            }
        }
    }
    Ok(())
}

fn used_columns(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let database = context.source.database();
    for constraint in &objects.constraints {
        let (relation, positions) = match objects.reference(constraint) {
            Some((_, target)) => (target.relation, target.columns),
            None => (&constraint.relation, constraint_columns(constraint)),
        };
        for position in positions {
            add_row! { rows,
                table_catalog: &database, table_schema: &relation.schema, table_name: &relation.name,
                column_name: column_name(relation, position), constraint_catalog: &database,
                constraint_schema: &constraint.relation.schema, constraint_name: &constraint.name,
            }
        }
    }
    Ok(())
}

fn references(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let database = context.source.database();
    for constraint in &objects.constraints {
        let Some((key, target)) = objects.reference(constraint) else { continue };
        add_row! { rows,
            constraint_catalog: &database, constraint_schema: &constraint.relation.schema,
            constraint_name: &constraint.name, unique_constraint_catalog: &database,
            unique_constraint_schema: &target.relation.schema,
            unique_constraint_name: target.index.map(|index| &index.name),
            update_rule: action_names(key.on_update).1, delete_rule: action_names(key.on_delete).1,
        }
    }
    Ok(())
}

fn checks(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let database = context.source.database();
    let declared = objects.constraints.iter().filter_map(|constraint| {
        let Rule::Check(check) = &constraint.rule else { return None };
        Some((
            &constraint.relation,
            check.name.clone(),
            format!("({})", condition(context, &constraint.relation.table, &check.condition, false)),
        ))
    });
    let implied = null_checks(objects)
        .map(|(relation, name, column)| (relation, name, format!("{column} IS NOT NULL")));
    for (relation, name, clause) in declared.chain(implied) {
        add_row! { rows,
            constraint_catalog: &database, constraint_schema: &relation.schema, constraint_name: name,
            check_clause: clause,
        }
    }
    Ok(())
}
