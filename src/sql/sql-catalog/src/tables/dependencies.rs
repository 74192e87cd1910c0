//! The tables of dependencies, the rules of views, and comments.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_sql_plan::{Identity, Routine, RoutineType, ast, table_name};
use photondb_sql_value::{Kind, Result, Type};

use super::{Definition, Rows};
use crate::catalog::Context;
use crate::definitions::view_query;
use crate::objects::{Part, Rule};
use crate::oids::{self, companion};

/// The OIDs of the tables that list objects.
const TYPES: u32 = 1247;
const FUNCTIONS: u32 = 1255;
const CLASSES: u32 = 1259;
const DEFAULTS: u32 = 2604;
const CONSTRAINTS: u32 = 2606;
const LANGUAGES: u32 = 2612;
const SCHEMAS: u32 = 2615;
const RULES: u32 = 2618;
const TRIGGERS: u32 = 2620;
const EXTENSIONS: u32 = 3079;

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 2608,
        name: "pg_depend",
        columns: "classid:oid objid:oid objsubid:int4=0 refclassid:oid refobjid:oid refobjsubid:int4 deptype:char",
        rows: dependencies,
    },
    Definition {
        oid: RULES,
        name: "pg_rewrite",
        columns: "oid:oid rulename=_RETURN ev_class:oid ev_type:char=1 ev_enabled:char=O is_instead:bool=t \
                  ev_qual:text ev_action:text",
        rows: rules,
    },
    Definition {
        oid: 2609,
        name: "pg_description",
        columns: "objoid:oid classoid:oid objsubid:int4 description:text",
        rows: descriptions,
    },
];

fn rules(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for view in context.declared_objects()?.with_kinds("vm").filter(|view| !view.is_system()) {
        add_row! { rows, oid: companion(view.oid), ev_class: view.oid }
    }
    Ok(())
}

fn dependencies(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let mut add = |(class, oid): (u32, u32), (other_class, other, column): (u32, u32, usize), kind: char| {
        add_row! { rows, classid: class, objid: oid, refclassid: other_class, refobjid: other, refobjsubid: column, deptype: kind }
        Ok::<(), photondb_sql_value::Error>(())
    };
    for ty in [Type::new(Kind::Vector), Type::new(Kind::Vector).array()] {
        add((TYPES, ty.oid()), (EXTENSIONS, oids::VECTOR_EXTENSION, 0), 'e')?;
    }
    for (relation, position, column) in objects.columns("r") {
        let named = |name: &String| objects.find(&[relation.schema_oid], name).map(|sequence| sequence.oid);
        let own = objects.part(&relation.table, Part::Sequence(position)).map(|sequence| sequence.oid);
        let is_identity = column.identity.is_some_and(|identity| identity != Identity::Serial);
        for owned in column.owned_sequences.iter().filter_map(named).chain(own) {
            let kind = if is_identity && Some(owned) == own { 'i' } else { 'a' };
            add((CLASSES, owned), (CLASSES, relation.oid, position + 1), kind)?;
        }
        for used in column.used_sequences.iter().filter_map(named).chain(own.filter(|_| !is_identity)) {
            add((DEFAULTS, oids::of_default(relation.oid, &column.name)), (CLASSES, used, 0), 'n')?;
        }
        column.ty.enum_oid().map_or(Ok(()), |ty| add((CLASSES, relation.oid), (TYPES, ty, 0), 'n'))?;
    }
    for view in objects.with_kinds("vm").filter(|view| !view.is_system()) {
        let mut read = BTreeSet::new();
        let ControlFlow::<Infallible>::Continue(()) = ast::visit_relations(&view_query(view), |name| {
            let found = table_name(name).ok().and_then(|name| {
                objects.find(&[context.schema_oid(context.schema_of(&name.schema?))?], &name.name)
            });
            read.extend(found.filter(|table| !table.is_system()).map(|table| table.oid));
            ControlFlow::Continue(())
        });
        let rule = (RULES, companion(view.oid));
        add(rule, (CLASSES, view.oid, 0), 'i')?;
        read.into_iter().try_for_each(|table| add(rule, (CLASSES, table, 0), 'n'))?;
    }

    add((LANGUAGES, super::stored::PLPGSQL), (EXTENSIONS, oids::PLPGSQL_EXTENSION, 0), 'e')?;
    for stored in &objects.triggers {
        add((TRIGGERS, stored.oid), (CLASSES, stored.relation.oid, 0), 'a')?;
        if !stored.trigger.function.is_built_in() {
            add((TRIGGERS, stored.oid), (FUNCTIONS, stored.function_oid, 0), 'n')?;
        }
    }
    let mut used_types = BTreeSet::new();
    for function in &objects.functions {
        add((FUNCTIONS, function.oid), (SCHEMAS, function.schema_oid, 0), 'n')?;
        for ty in Routine::clone(&function.routine).types_mut() {
            let own = if let RoutineType::Row(_) = ty {
                Some(context.routine_type_oid(ty))
            } else {
                ty.value_type(Type::default()).enum_oid()
            };
            own.map_or(Ok(()), |ty| add((FUNCTIONS, function.oid), (TYPES, ty, 0), 'n'))?;
            used_types.extend(own);
        }
    }
    // With these, `pg_dump` creates a table before the functions that take or return its rows.
    for relation in objects.with_kinds("rvm").filter(|relation| used_types.contains(&relation.row_type())) {
        add((TYPES, relation.row_type()), (CLASSES, relation.oid, 0), 'i')?;
    }
    calls(context)?.into_iter().try_for_each(|(caller, function)| add(caller, (FUNCTIONS, function, 0), 'n'))
}

/// The views, defaults and checks that call stored functions, with the OIDs of these.
fn calls(context: Context<'_>) -> Result<BTreeSet<((u32, u32), u32)>> {
    let objects = context.objects()?;
    let mut calls = BTreeSet::new();
    if objects.functions.is_empty() {
        return Ok(calls);
    }

    let mut add = |caller, table: &photondb_sql_plan::Table, text: &str| {
        calls.extend(
            context.called_functions(table, text).into_iter().map(|(_, function)| (caller, function.oid)),
        );
    };
    for view in objects.with_kinds("vm").filter(|view| !view.is_system()) {
        view_query(view)
            .iter()
            .for_each(|query| add((RULES, companion(view.oid)), &view.table, &query.to_string()));
    }
    for (relation, _, column) in objects.columns("r") {
        let default = (DEFAULTS, oids::of_default(relation.oid, &column.name));
        column.default.iter().chain(&column.generated).for_each(|text| add(default, &relation.table, text));
    }
    for constraint in &objects.constraints {
        if let Rule::Check(check) = &constraint.rule {
            add((CONSTRAINTS, constraint.oid), &constraint.relation.table, &check.condition);
        }
    }
    Ok(calls)
}

fn descriptions(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    let public = "standard public schema".to_owned();
    let relations = objects.relations.iter().map(|relation| (relation.oid, CLASSES, 0, relation.comment()));
    let columns = objects
        .columns("rvm")
        .map(|(relation, position, column)| (relation.oid, CLASSES, position + 1, column.comment.as_ref()));
    let constraints =
        objects.constraints.iter().map(|constraint| (constraint.oid, CONSTRAINTS, 0, constraint.comment()));
    let types = objects.enums.iter().map(|(oid, ty)| (*oid, TYPES, 0, ty.comment.as_ref()));
    let functions = objects
        .functions
        .iter()
        .map(|function| (function.oid, FUNCTIONS, 0, function.routine.comment.as_ref()));
    let triggers =
        objects.triggers.iter().map(|stored| (stored.oid, TRIGGERS, 0, stored.trigger.comment.as_ref()));
    let all = relations
        .chain(columns)
        .chain(constraints)
        .chain(types)
        .chain(functions)
        .chain(triggers)
        .chain([(oids::PUBLIC_SCHEMA, SCHEMAS, 0, Some(&public))]);
    for (oid, class, number, comment) in all.filter(|(.., comment)| comment.is_some()) {
        add_row! { rows, objoid: oid, classoid: class, objsubid: number, description: comment }
    }
    Ok(())
}
