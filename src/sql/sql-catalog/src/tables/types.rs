//! The tables of `pg_catalog` that describe types and functions.

use photondb_sql_functions::{Class, Volatility};
use photondb_sql_value::{Category, Kind, Result, Type};

use super::{Definition, Rows};
use crate::catalog::Context;
use crate::names::PSEUDO_TYPES;
use crate::oids;
use crate::routines::{CONVERSIONS, ROUTINES, all_types, conversion_name};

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

fn types(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for ty in all_types() {
        let [input, output, receive, send] =
            CONVERSIONS.map(|ending| ROUTINES.named(&conversion_name(ty, ending)).first().copied());
        let is_pseudo = matches!(ty.kind.category(), Category::Pseudo | Category::Unknown);
        add_row! { rows,
            oid: ty.oid(), typname: ty.internal_name(), typlen: ty.size(), typbyval: is_by_value(ty),
            typtype: if is_pseudo { 'p' } else { 'b' }, typcategory: char::from(ty.category() as u8),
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
    Ok(())
}

fn routines(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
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
