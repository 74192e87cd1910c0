//! The tables of `pg_catalog` that describe types and functions.

use photondb_sql_functions::{Class, Volatility, all_functions};
use photondb_sql_value::search::Configuration;
use photondb_sql_value::{CastContext, Category, Kind, Result, Type, cast_context};

use super::{Definition, Rows};
use crate::catalog::Context;
use crate::names::PSEUDO_TYPES;
use crate::objects::EnumType;
use crate::oids;
use crate::routines::{CONVERSIONS, ROUTINES, all_types, conversion_name};

/// These are below the OIDs of what users create.
const FIRST_CAST_OID: u32 = 10_000;
const FIRST_OPERATOR_OID: u32 = 11_000;

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 1247,
        name: "pg_type",
        columns: "oid:oid typname typnamespace:oid=11 typowner:oid=10 typlen:int2=-1 typbyval:bool=f \
            typtype:char=p typcategory:char=P typispreferred:bool=f typisdefined:bool=t \
            typdelim:char=, typrelid:oid=0 typsubscript:regproc=0 typelem:oid=0 typarray:oid=0 \
            typinput:regproc=0 typoutput:regproc=0 typreceive:regproc=0 typsend:regproc=0 \
            typmodin:regproc=0 typmodout:regproc=0 typanalyze:regproc=0 typalign:char=i \
            typstorage:char=p typnotnull:bool=f typbasetype:oid=0 typtypmod:int4=-1 typndims:int4=0 \
            typcollation:oid=0 typdefaultbin:text typdefault:text typacl:_text",
        rows: types,
    },
    Definition {
        oid: 3501,
        name: "pg_enum",
        columns: "oid:oid enumtypid:oid enumsortorder:float4 enumlabel",
        rows: labels,
    },
    Definition {
        oid: 3602,
        name: "pg_ts_config",
        columns: "oid:oid cfgname cfgnamespace:oid=11 cfgowner:oid=10 cfgparser:oid=3722",
        rows: configurations,
    },
    Definition {
        oid: 2605,
        name: "pg_cast",
        columns: "oid:oid castsource:oid casttarget:oid castfunc:oid=0 castcontext:char castmethod:char=i",
        rows: casts,
    },
    Definition {
        oid: 2617,
        name: "pg_operator",
        columns: "oid:oid oprname oprnamespace:oid=11 oprowner:oid=10 oprkind:char oprcanmerge:bool=f oprcanhash:bool=f \
                  oprleft:oid oprright:oid oprresult:oid oprcom:oid=0 oprnegate:oid=0 oprcode:regproc=0 oprrest:regproc=0 \
                  oprjoin:regproc=0",
        rows: operators,
    },
    Definition {
        oid: 1255,
        name: "pg_proc",
        columns: "oid:oid proname pronamespace:oid=11 proowner:oid=10 prolang:oid=12 procost:float4=1 \
            prorows:float4=0 provariadic:oid=0 prosupport:regproc=0 prokind:char=f prosecdef:bool=f \
            proleakproof:bool=f proisstrict:bool=t proretset:bool=f provolatile:char=s \
            proparallel:char=s pronargs:int2=1 pronargdefaults:int2=0 prorettype:oid=2281 \
            proargtypes:oidvector=2281 proallargtypes:_oid proargmodes:_char proargnames:_text \
            proargdefaults:text protrftypes:_oid prosrc:text probin:text prosqlbody:text \
            proconfig:_text proacl:_text",
        rows: routines,
    },
];

pub(super) fn is_by_value(ty: Type) -> bool {
    (1..=8).contains(&ty.size())
}

pub(super) fn alignment(ty: Type) -> char {
    match Type::new(ty.kind).size() {
        8 => 'd',
        _ if matches!(ty.kind, Kind::Interval | Kind::Record) => 'd',
        _ if ty.is_array => 'i',
        2 => 's',
        4 | -1 => 'i',
        _ => 'c',
    }
}

pub(super) fn storage(ty: Type) -> char {
    match ty.size() {
        _ if ty.is(Kind::Numeric) => 'm',
        -1 if !ty.is(Kind::Int2Vector) && !ty.is(Kind::OidVector) => 'x',
        _ => 'p',
    }
}

pub(super) fn collation(ty: Type) -> u32 {
    match ty.kind {
        Kind::Name => oids::C_COLLATION,
        kind if kind.is_string() => oids::DEFAULT_COLLATION,
        _ => 0,
    }
}

fn types(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.declared_objects()?;
    let built_in = all_types().map(|ty| {
        (
            ty,
            ty.internal_name().to_owned(),
            if ty.kind == Kind::Vector { oids::PUBLIC_SCHEMA } else { oids::CATALOG_SCHEMA },
        )
    });
    let enums = objects.enums.iter().flat_map(|(oid, EnumType { facts, schema_oid, .. })| {
        let ty = Type::enumeration(*oid);
        [(ty, facts.name.clone(), *schema_oid), (ty.array(), format!("_{}", facts.name), *schema_oid)]
    });
    for (ty, name, schema) in built_in.chain(enums) {
        let [input, output, receive, send] =
            CONVERSIONS.map(|ending| ROUTINES.named(&conversion_name(ty, ending)).first().copied());
        let is_pseudo = matches!(ty.kind.category(), Category::Pseudo | Category::Unknown);
        let table = objects.enums.get(&ty.element().oid()).and_then(|enumeration| enumeration.table);
        let owner = table.map_or(oids::OWNER, |table| context.owner_oid(context.table_owner(table)));
        add_row! { rows,
            oid: ty.oid(), typname: name,
            typnamespace: schema, typowner: owner, typlen: ty.size(), typbyval: is_by_value(ty),
            typtype: if is_pseudo || ty == Kind::Enum.into() { 'p' } else if ty.is(Kind::Enum) { 'e' } else { 'b' }, typcategory: char::from(ty.category() as u8),
            typispreferred: !ty.is_array && ty.kind.is_preferred(),
            typelem: if ty.element() == ty { 0 } else { ty.element().oid() },
            typarray: if ty.is_array { 0 } else { ty.array().oid() },
            typinput: input, typoutput: output, typreceive: receive, typsend: send,
            typalign: alignment(ty), typstorage: storage(ty), typcollation: collation(ty),
        }
    }
    for (oid, name) in PSEUDO_TYPES {
        add_row! { rows, oid: oid, typname: name }
    }
    for table in objects.relations.iter().filter(|relation| relation.row_type() != 0) {
        add_row! {
            rows,
            oid: table.row_type(), typname: &table.name, typnamespace: table.schema_oid,
            typowner: context.owner_oid(context.table_owner(table.table.id)), typtype: 'c', typcategory: 'C',
            typrelid: table.oid, typalign: 'd', typstorage: 'x',
        }
    }
    Ok(())
}

fn labels(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let mut allocator = oids::OidAllocator::default();
    for (oid, ty) in &context.declared_objects()?.enums {
        for (position, label) in (1_u32..).zip(&ty.facts.labels) {
            add_row! { rows, oid: allocator.derive(*oid, label), enumtypid: *oid, enumsortorder: f64::from(position), enumlabel: label }
        }
    }
    Ok(())
}

fn configurations(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for configuration in Configuration::all() {
        add_row! { rows, oid: configuration.oid(), cfgname: configuration.name() }
    }
    Ok(())
}

/// As in PostgreSQL, the conversions from and to text that every type has are not listed.
fn casts(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let scalars = || all_types().filter(|ty| !ty.is_array && ty.kind != Kind::Unknown);
    let pairs = scalars().flat_map(|from| scalars().map(move |to| (from, to)));
    let pairs = pairs.filter(|(from, to)| from != to && from.kind.is_string() == to.kind.is_string());
    for (oid, (from, to, context)) in
        (FIRST_CAST_OID..).zip(pairs.filter_map(|(from, to)| Some((from, to, cast_context(from, to)?))))
    {
        let letter = match context {
            CastContext::Implicit => 'i',
            CastContext::Assignment => 'a',
            CastContext::Explicit => 'e',
        };
        add_row! { rows, oid: oid, castsource: from.oid(), casttarget: to.oid(), castcontext: letter }
    }
    Ok(())
}

/// Comparisons are not listed, because all types have them.
fn operators(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (oid, function) in
        (FIRST_OPERATOR_OID..).zip(all_functions().filter(|function| function.is_operator()))
    {
        let [left @ .., right] = function.parameters else { continue };
        add_row! {
            rows,
            oid: oid, oprname: function.name, oprkind: if left.is_empty() { 'l' } else { 'b' },
            oprleft: left.first().map_or(0, |left| left.oid()), oprright: right.oid(), oprresult: function.result.oid(),
        }
    }
    Ok(())
}

fn routines(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    super::stored::add_functions(context, rows)?;
    for (oid, routine) in &ROUTINES.by_oid {
        let Some(function) = routine.function else {
            add_row! { rows, oid: *oid, proname: &routine.name, prosrc: &routine.name }
            continue;
        };
        let parameters: Vec<u32> = function.parameters.iter().map(|parameter| parameter.oid()).collect();
        let kind = match function.class() {
            Class::Scalar | Class::Set => 'f',
            Class::Aggregate | Class::OrderedSet => 'a',
            Class::Window => 'w',
        };
        let volatility = match function.volatility {
            Volatility::Immutable => 'i',
            Volatility::Stable => 's',
            Volatility::Volatile => 'v',
        };
        add_row! { rows,
            oid: *oid, proname: function.name,
            provariadic: parameters.last().filter(|_| function.is_variadic).map_or(0, |oid| *oid),
            prokind: kind, proisstrict: function.is_strict, proretset: function.class() == Class::Set,
            provolatile: volatility, pronargs: parameters.len(), pronargdefaults: function.optional_parameters,
            prorettype: function.result.oid(), proargtypes: parameters, prosrc: function.name,
        }
    }
    Ok(())
}
