//! The tables of `information_schema` that describe schemas, tables, columns and privileges.

use photondb_sql_plan::{Identity, SequenceFacts};
use photondb_sql_value::{Kind, Result, Type};

use super::{Definition, Rows};
use crate::catalog::Context;
use crate::definitions::{column_default, view_definition};
use crate::functions::TABLE_PRIVILEGES;
use crate::objects::Part;
use crate::source::{Permission, Scope};

const CHARACTER_BYTES_MAX: usize = 4;
/// The length in bytes that stands for no limit.
const UNLIMITED_BYTES: usize = 1 << 30;
const PRIVILEGE_COLUMNS: &str = "grantor=admin grantee table_catalog table_schema table_name \
    privilege_type:varchar is_grantable:varchar=NO with_hierarchy:varchar";

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 13001,
        name: "schemata",
        columns: "catalog_name schema_name schema_owner default_character_set_catalog \
            default_character_set_schema default_character_set_name sql_path:varchar",
        rows: schemas,
    },
    Definition {
        oid: 13002,
        name: "tables",
        columns: "table_catalog table_schema table_name table_type:varchar self_referencing_column_name \
            reference_generation:varchar user_defined_type_catalog user_defined_type_schema \
            user_defined_type_name is_insertable_into:varchar is_typed:varchar=NO \
            commit_action:varchar",
        rows: tables,
    },
    Definition {
        oid: 13003,
        name: "columns",
        columns: "table_catalog table_schema table_name column_name ordinal_position:int4 \
            column_default:varchar is_nullable:varchar data_type:varchar \
            character_maximum_length:int4 character_octet_length:int4 numeric_precision:int4 \
            numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 \
            interval_type:varchar interval_precision:int4 character_set_catalog character_set_schema \
            character_set_name collation_catalog collation_schema collation_name domain_catalog \
            domain_schema domain_name udt_catalog udt_schema udt_name scope_catalog \
            scope_schema scope_name maximum_cardinality:int4 dtd_identifier \
            is_self_referencing:varchar=NO is_identity:varchar identity_generation:varchar \
            identity_start:varchar identity_increment:varchar identity_maximum:varchar \
            identity_minimum:varchar identity_cycle:varchar=NO is_generated:varchar=NEVER \
            generation_expression:varchar is_updatable:varchar",
        rows: columns,
    },
    Definition {
        oid: 13004,
        name: "views",
        columns: "table_catalog table_schema table_name view_definition:varchar check_option:varchar=NONE \
            is_updatable:varchar=NO is_insertable_into:varchar=NO is_trigger_updatable:varchar=NO \
            is_trigger_deletable:varchar=NO is_trigger_insertable_into:varchar=NO",
        rows: views,
    },
    Definition {
        oid: 13005,
        name: "sequences",
        columns: "sequence_catalog sequence_schema sequence_name data_type:varchar numeric_precision:int4 \
            numeric_precision_radix:int4=2 numeric_scale:int4=0 start_value:varchar=1 \
            minimum_value:varchar=1 maximum_value:varchar increment:varchar=1 \
            cycle_option:varchar=NO",
        rows: sequences,
    },
    Definition {
        oid: 13006,
        name: "character_sets",
        columns: "character_set_catalog character_set_schema character_set_name=UTF8 \
            character_repertoire=UCS form_of_use=UTF8 default_collate_catalog \
            default_collate_schema=pg_catalog default_collate_name=C",
        rows: character_sets,
    },
    Definition { oid: 13007, name: "table_privileges", columns: PRIVILEGE_COLUMNS, rows: privileges },
    Definition { oid: 13008, name: "role_table_grants", columns: PRIVILEGE_COLUMNS, rows: privileges },
];

pub(super) fn yes_or_no(is_true: bool) -> &'static str {
    if is_true { "YES" } else { "NO" }
}

fn schemas(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (name, _) in context.schemas().iter() {
        add_row! { rows, catalog_name: context.source.database(), schema_name: name, schema_owner: context.schema_owner(name) }
    }
    Ok(())
}

fn tables(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let database = context.source.database();
    for relation in context.objects()?.with_kinds("rv") {
        let is_table = relation.kind() == 'r';
        add_row! { rows,
            table_catalog: &database, table_schema: &relation.schema, table_name: &relation.name,
            table_type: match is_table {
                _ if context.temporary_schema() == Some(relation.schema_oid) => "LOCAL TEMPORARY",
                true => "BASE TABLE",
                false => "VIEW",
            },
            is_insertable_into: yes_or_no(is_table && !relation.is_system()),
        }
    }
    Ok(())
}

fn columns(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let database = context.source.database();
    for (relation, position, column) in context.objects()?.columns("rv") {
        let ty = column.ty;
        let expression = column_default(context, &relation.table, position);
        let is_string = [Kind::Text, Kind::Varchar, Kind::Bpchar].into_iter().any(|kind| ty.is(kind));
        let length = ty.length().filter(|_| is_string);
        let bytes = length.map_or(UNLIMITED_BYTES, |length| length * CHARACTER_BYTES_MAX);
        let [precision, radix, scale] = numeric_format(ty);
        let generation = match column.identity {
            Some(Identity::Always) => Some("ALWAYS"),
            Some(Identity::ByDefault) => Some("BY DEFAULT"),
            Some(Identity::Serial) | None => None,
        };
        let sequence = column.sequence.as_ref().filter(|_| generation.is_some());
        let number = |part: fn(&SequenceFacts) -> i64| sequence.map(|facts| part(facts).to_string());
        let schema =
            context.type_place(ty.oid(), None).and_then(|(schema, _)| context.schemas().name(schema));
        add_row! { rows,
            table_catalog: &database, table_schema: &relation.schema, table_name: &relation.name,
            column_name: &column.name, ordinal_position: position + 1,
            column_default: expression.as_ref().filter(|_| column.generated.is_none()),
            is_nullable: yes_or_no(!column.is_required),
            data_type: match ty.kind {
                _ if ty.is_array => "ARRAY".to_owned(),
                Kind::Enum | Kind::Vector => "USER-DEFINED".to_owned(),
                kind => kind.to_string(),
            },
            character_maximum_length: length, character_octet_length: is_string.then_some(bytes),
            numeric_precision: precision, numeric_precision_radix: radix, numeric_scale: scale,
            datetime_precision: time_precision(ty), udt_catalog: &database, udt_schema: schema,
            udt_name: match &column.enumeration {
                Some(facts) => format!("{}{}", if ty.is_array { "_" } else { "" }, facts.name),
                None => ty.internal_name().to_owned(),
            },
            dtd_identifier: (position + 1).to_string(), is_identity: yes_or_no(generation.is_some()),
            identity_generation: generation, identity_start: number(|facts| facts.start),
            identity_increment: number(|facts| facts.increment),
            identity_maximum: number(|facts| facts.maximum),
            identity_minimum: number(|facts| facts.minimum),
            is_generated: if column.generated.is_some() { "ALWAYS" } else { "NEVER" },
            generation_expression: expression.as_ref().filter(|_| column.generated.is_some()),
            is_updatable: yes_or_no(relation.kind() == 'r' && !relation.is_system()),
        }
    }
    Ok(())
}

/// The precision, its radix, and the scale of a type.
fn numeric_format(ty: Type) -> [Option<u32>; 3] {
    let (precision, scale) = ty.precision_and_scale().unzip();
    match ty.kind {
        _ if ty.is_array => [None; 3],
        Kind::Int2 | Kind::Int4 | Kind::Int8 => [Some(ty.size() as u32 * u8::BITS), Some(2), Some(0)],
        Kind::Float4 => [Some(f32::MANTISSA_DIGITS), Some(2), None],
        Kind::Float8 => [Some(f64::MANTISSA_DIGITS), Some(2), None],
        Kind::Numeric => [precision, Some(10), scale],
        _ => [None; 3],
    }
}

fn time_precision(ty: Type) -> Option<u32> {
    match ty.kind {
        _ if ty.is_array => None,
        Kind::Date => Some(0),
        Kind::Time | Kind::Timestamp | Kind::Timestamptz | Kind::Interval => ty.time_precision().or(Some(6)),
        _ => None,
    }
}

fn views(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for view in context.objects()?.with_kinds("v") {
        add_row! { rows,
            table_catalog: context.source.database(), table_schema: &view.schema, table_name: &view.name,
            view_definition: view_definition(context, view),
        }
    }
    Ok(())
}

fn sequences(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (relation, facts) in context.declared_objects()?.sequences() {
        let Part::Sequence(position) = relation.part else { continue };
        if relation.table.columns[position].identity != Some(Identity::Serial) {
            continue;
        }
        let [precision, ..] = numeric_format(facts.ty);
        add_row! {
            rows,
            sequence_catalog: context.source.database(), sequence_schema: &relation.schema, sequence_name: &relation.name,
            data_type: facts.ty.to_string(), numeric_precision: precision, start_value: facts.start.to_string(),
            minimum_value: facts.minimum.to_string(), maximum_value: facts.maximum.to_string(),
            increment: facts.increment.to_string(),
        }
    }
    Ok(())
}

fn character_sets(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    add_row! { rows, default_collate_catalog: context.source.database() }
    Ok(())
}

/// Only those of the session's user, because the product of users and tables may be huge.
fn privileges(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let user = context.source.user();
    let database = context.source.database();
    for relation in context.objects()?.with_kinds("rv").filter(|relation| !relation.is_system()) {
        let has = |permission: &Permission| {
            context.source.is_permitted(&user, *permission, Scope::Table(&relation.table))
        };
        for (privilege, permissions) in TABLE_PRIVILEGES {
            if permissions.iter().all(has) {
                add_row! { rows,
                    grantee: &user, table_catalog: &database, table_schema: &relation.schema,
                    table_name: &relation.name, privilege_type: privilege,
                    with_hierarchy: yes_or_no(privilege == "SELECT"),
                }
            }
        }
    }
    Ok(())
}
