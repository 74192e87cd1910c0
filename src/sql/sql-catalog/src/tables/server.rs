//! The tables of `pg_catalog` that describe databases, users, settings and methods.

use photondb_sql_value::Result;

use super::{Definition, Rows};
use crate::catalog::{Context, OWNER};
use crate::index_methods::{INDEX_METHODS, OPERATOR_CLASSES};
use crate::oids;
use crate::source::{Permission, Role, Scope};

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 2615,
        name: "pg_namespace",
        columns: "oid:oid nspname nspowner:oid nspacl:_text",
        rows: schemas,
    },
    Definition {
        oid: 1262,
        name: "pg_database",
        columns: "oid:oid datname datdba:oid encoding:int4=6 datlocprovider:char=c datistemplate:bool=f \
            datallowconn:bool=t datconnlimit:int4=-1 datfrozenxid:oid=0 datminmxid:oid=0 \
            dattablespace:oid=1663 datcollate:text=C datctype:text=C daticulocale:text \
            datcollversion:text datacl:_text",
        rows: databases,
    },
    Definition {
        oid: 12000,
        name: "pg_roles",
        columns: "rolname rolsuper:bool rolinherit:bool=t rolcreaterole:bool rolcreatedb:bool \
            rolcanlogin:bool=t rolreplication:bool=f rolconnlimit:int4=-1 rolpassword:text=******** \
            rolvaliduntil:timestamptz rolbypassrls:bool rolconfig:_text oid:oid",
        rows: roles,
    },
    Definition {
        oid: 12001,
        name: "pg_user",
        columns: "usename usesysid:oid usecreatedb:bool usesuper:bool userepl:bool=f usebypassrls:bool \
            passwd:text=******** valuntil:timestamptz useconfig:_text",
        rows: users,
    },
    Definition {
        oid: 12002,
        name: "pg_settings",
        columns: "name:text setting:text unit:text category:text short_desc:text extra_desc:text \
            context:text vartype:text source:text min_val:text max_val:text enumvals:_text \
            boot_val:text reset_val:text sourcefile:text sourceline:int4 pending_restart:bool=f",
        rows: settings,
    },
    Definition {
        oid: 3079,
        name: "pg_extension",
        columns: "oid:oid extname extowner:oid=10 extnamespace:oid extrelocatable:bool=f extversion:text extconfig:_oid \
                  extcondition:_text",
        rows: extensions,
    },
    Definition {
        oid: 12030,
        name: "pg_available_extensions",
        columns: "name default_version:text installed_version:text comment:text",
        rows: available_extensions,
    },
    Definition {
        oid: 12003,
        name: "pg_cursors",
        columns: "name:text statement:text is_holdable:bool is_binary:bool=f is_scrollable:bool=f creation_time:timestamptz",
        rows: cursors,
    },
    // The session computes its rows.
    Definition {
        oid: 12004,
        name: "pg_locks",
        columns: "locktype:text database:oid relation:oid page:int4 tuple:int2 virtualxid:text transactionid:oid classid:oid \
                  objid:oid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool fastpath:bool \
                  waitstart:timestamptz",
        rows: |_, _| Ok(()),
    },
    Definition {
        oid: 2601,
        name: "pg_am",
        columns: "oid:oid amname amhandler:regproc=0 amtype:char=i",
        rows: methods,
    },
    Definition {
        oid: 2616,
        name: "pg_opclass",
        columns: "oid:oid opcmethod:oid opcname=default_ops opcnamespace:oid=11 opcowner:oid=10 \
            opcfamily:oid=0 opcintype:oid=2283 opcdefault:bool=t opckeytype:oid=0",
        rows: operator_classes,
    },
    Definition {
        oid: 3456,
        name: "pg_collation",
        columns: "oid:oid collname collnamespace:oid=11 collowner:oid=10 collprovider:char=c \
            collisdeterministic:bool=t collencoding:int4=-1 collcollate:text collctype:text \
            colliculocale:text collversion:text",
        rows: collations,
    },
    Definition {
        oid: 1213,
        name: "pg_tablespace",
        columns: "oid:oid=1663 spcname=pg_default spcowner:oid=10 spcacl:_text spcoptions:_text",
        rows: one_row,
    },
];

/// The extensions that are built in: their OIDs, names, schemas and versions.
const EXTENSIONS: [(u32, &str, u32, &str); 2] = [
    (oids::PLPGSQL_EXTENSION, "plpgsql", oids::CATALOG_SCHEMA, "1.0"),
    (oids::VECTOR_EXTENSION, "vector", oids::PUBLIC_SCHEMA, "0.5.0"),
];

fn extensions(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (oid, name, schema, version) in EXTENSIONS {
        add_row! { rows, oid: oid, extname: name, extnamespace: schema, extversion: version }
    }
    Ok(())
}

fn available_extensions(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (_, name, _, version) in EXTENSIONS {
        add_row! { rows, name: name, default_version: version, installed_version: version }
    }
    Ok(())
}

fn cursors(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (name, is_held) in context.source.cursors() {
        add_row! { rows, name: name, is_holdable: is_held }
    }
    Ok(())
}

fn one_row(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    rows.add([])
}

fn schemas(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (name, oid) in context.schemas().iter() {
        // pg_dump takes anything else for a change of the usual privileges.
        let owner = context.schema_owner(name);
        let quoted = crate::names::quoted(owner);
        let privileges = (oid == oids::PUBLIC_SCHEMA)
            .then(|| vec![format!("{quoted}=UC/{quoted}"), format!("=U/{quoted}")]);
        add_row! { rows, oid: oid, nspname: name, nspowner: context.owner_oid(owner), nspacl: privileges }
    }
    Ok(())
}

fn databases(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (name, oid) in context.databases().iter() {
        add_row! { rows, oid: oid, datname: name, datdba: context.owner_oid(context.database_owner(name)) }
    }
    Ok(())
}

/// The users, and whether they may create databases. Clients join tables with their owner, so that is always one.
fn visible_roles(context: Context<'_>) -> impl Iterator<Item = (Role, bool)> {
    let owner = Role { name: OWNER.to_owned(), is_superuser: true };
    let others = context.source.roles().into_iter().filter(|role| role.name != OWNER);
    [owner].into_iter().chain(others).map(move |role| {
        let may_create =
            role.is_superuser || context.source.is_permitted(&role.name, Permission::Config, Scope::Global);
        (role, may_create)
    })
}

fn roles(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (Role { name, is_superuser }, may_create) in visible_roles(context) {
        add_row! { rows,
            rolname: &name, rolsuper: is_superuser, rolcreaterole: is_superuser, rolcreatedb: may_create,
            rolbypassrls: is_superuser, oid: context.roles().oid(&name),
        }
    }
    Ok(())
}

fn users(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (Role { name, is_superuser }, may_create) in visible_roles(context) {
        add_row! { rows,
            usename: &name, usesysid: context.roles().oid(&name), usecreatedb: may_create,
            usesuper: is_superuser, usebypassrls: is_superuser,
        }
    }
    Ok(())
}

fn settings(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for setting in context.source.settings() {
        add_row! { rows, name: setting.name, setting: setting.value, short_desc: setting.description }
    }
    Ok(())
}

fn methods(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    add_row! { rows, oid: oids::HEAP, amname: "heap", amtype: 't' }
    for (oid, name) in INDEX_METHODS {
        add_row! { rows, oid: oid, amname: name }
    }
    Ok(())
}

/// Each method has one default class for all types, with the same OID.
fn operator_classes(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (oid, _) in INDEX_METHODS {
        add_row! { rows, oid: oid, opcmethod: oid }
    }
    for (oid, (method, _), name) in OPERATOR_CLASSES {
        add_row! { rows, oid: oid, opcmethod: method, opcname: name, opcdefault: false }
    }
    Ok(())
}

fn collations(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    add_row! { rows, oid: oids::DEFAULT_COLLATION, collname: "default", collprovider: 'd' }
    add_row! { rows, oid: oids::C_COLLATION, collname: "C", collcollate: "C", collctype: "C" }
    Ok(())
}
