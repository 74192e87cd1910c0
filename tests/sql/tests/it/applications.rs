//! PostgreSQL's frameworks and tools, each through the steps of its tutorial. The scripts are in `scripts/applications`.

use std::env::{join_paths, split_paths, var_os};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_sql::Postgres;
use photondb_test_support::{JavascriptClient, PythonClient, free_port};

use crate::drivers::{PASSWORD, Site};

const PSYCOPG: &str = "psycopg[binary,pool]==3.3.11";
const PSYCOPG2: &str = "psycopg2-binary==2.9.13";
const SQLALCHEMY: &str = "sqlalchemy[asyncio]==2.1.10";
const ASYNCPG: &str = "asyncpg==0.32.0";
const PG: &str = "pg@8.23.1";
/// These keep the tools from reporting their use, and from downloading anything.
const OFFLINE: [(&str, &str); 7] = [
    ("DO_NOT_TRACK", "1"),
    ("CHECKPOINT_DISABLE", "1"),
    ("PRISMA_HIDE_UPDATE_MESSAGE", "1"),
    ("PRISMA_GENERATE_SKIP_AUTOINSTALL", "1"),
    ("PRISMA_CLIENT_ENGINE_TYPE", "client"),
    ("DBT_SEND_ANONYMOUS_USAGE_STATS", "false"),
    ("LANGSMITH_TRACING", "false"),
];

/// Runs a script at a single server, and in a long run also at a follower.
fn run(file: &str, packages: &[&str]) {
    run_at(&Site::start(false, &[]), file, packages);
    if var_os("PHOTONDB_LONG").is_some_and(|value| value == "1") {
        let folder = tempfile::tempdir().expect("a folder");
        let (_cluster, follower) = Site::follower(folder.path());
        run_at(&follower, file, packages);
    }
}

fn run_at(site: &Site, file: &str, packages: &[&str]) {
    let mut admin = site.connect().expect("a login");
    admin.batch_execute("CREATE DATABASE journey").expect("a database");
    admin.batch_execute(&format!("ALTER USER admin PASSWORD '{PASSWORD}'")).expect("a password");

    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/applications");
    let (_, extension) = file.split_once('.').expect("an extension");
    // Under its own name, a script would hide the package that it imports.
    let program = format!("journey.{extension}");
    for (source, copy) in [(file, program.as_str()), ("steps.py", "steps.py"), ("steps.js", "steps.js")] {
        fs::copy(scripts.join(source), site.folder().join(copy)).expect("copied");
    }
    let (mut command, programs) = interpreter(extension, packages, site.folder());
    let psql = Postgres::program_path("psql");
    let path = var_os("PATH").unwrap_or_default();
    let path = programs.into_iter().chain(psql.parent().map(Path::to_owned)).chain(split_paths(&path));
    let spare_port = free_port().expect("a port");
    command
        .arg(site.folder().join(program))
        .envs(OFFLINE)
        .envs([("LANG", "C.UTF-8"), ("TZ", "UTC"), ("NO_COLOR", "1"), ("PGDATABASE", "journey")])
        .env("PATH", join_paths(path.chain(["/usr/sbin".into()])).expect("a path"))
        .env("HOME", site.folder())
        .env("NODE_COMPILE_CACHE", site.folder().join("compiled"))
        .env("SPARE_PORT", spare_port.to_string())
        .env("PRISMA_ENGINES_MIRROR", format!("http://127.0.0.1:{spare_port}"))
        .env("DATABASE_URL", format!("postgresql://admin:{PASSWORD}@127.0.0.1:{}/journey", site.port()));
    let output = site.run(command);
    assert!(output.contains("ok ") && !output.contains("FAIL "), "{output}");
}

/// The command for a language, and the folder with the programs of its packages.
fn interpreter(extension: &str, packages: &[&str], folder: &Path) -> (Command, Option<PathBuf>) {
    let name = packages.join("-").replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
    match (extension, packages) {
        ("py", []) => (Command::new("python3"), None),
        ("py", _) => {
            let python = PythonClient::fetch_packages(&name, packages).expect("the packages");
            (python.command(), Some(python.folder().join("bin")))
        }
        ("js", _) => {
            let node = JavascriptClient::fetch_packages(&name, packages).expect("the packages");
            let modules = node.folder().join("node_modules");
            // The files that the tools generate must find their packages.
            std::os::unix::fs::symlink(&modules, folder.join("node_modules")).expect("a link");
            (node.command(), Some(modules.join(".bin")))
        }
        _ => (Command::new("ruby"), None),
    }
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn django() {
    run("django.py", &["django==5.2.20", PSYCOPG]);
}

#[test]
#[ignore = "long run; needs Node"]
fn prisma() {
    run("prisma.js", &["prisma@6.19.3", "@prisma/client@6.19.3", "@prisma/adapter-pg@6.19.3", PG]);
}

#[test]
#[ignore = "long run; needs Node"]
fn knex() {
    run("knex.js", &["knex@3.3.0", PG]);
}

#[test]
#[ignore = "long run; needs Ruby"]
fn active_record() {
    run("activerecord.rb", &[]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn alembic() {
    run("alembic.py", &["alembic==1.20.1", SQLALCHEMY, PSYCOPG, ASYNCPG]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn dbt() {
    run("dbt.py", &["dbt-core==1.10.23", "dbt-postgres==1.9.1"]);
}

#[test]
#[ignore = "long run; needs Node"]
fn drizzle() {
    run("drizzle.js", &["drizzle-orm@0.45.4", "drizzle-kit@0.31.11", PG]);
}

#[test]
#[ignore = "long run; needs Node"]
fn kysely() {
    run("kysely.js", &["kysely@0.28.21", PG]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn langchain() {
    run("langchain.py", &["langchain-postgres==0.0.19", SQLALCHEMY, PSYCOPG, ASYNCPG]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn loads_a_dump_of_postgresql_18() {
    run("load_dump.py", &[]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn pandas() {
    run("pandas.py", &["pandas==3.1.2", SQLALCHEMY, PSYCOPG2]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn pg_dump() {
    run("pg_dump.py", &[]);
}

#[test]
#[ignore = "long run; needs Python and PgBouncer"]
fn pgbouncer() {
    run("pgbouncer.py", &[PSYCOPG]);
}

#[test]
#[ignore = "long run; needs Python and PostgreSQL"]
fn pgcli() {
    run("pgcli.py", &["pgcli==4.7.1", PSYCOPG]);
}

#[test]
#[ignore = "long run; needs Node"]
fn postgres_js() {
    run("postgresjs.js", &["postgres@4.4.0"]);
}

#[test]
#[ignore = "long run; needs Node"]
fn sequelize() {
    run("sequelize.js", &["sequelize@6.37.8", PG]);
}

#[test]
#[ignore = "long run; needs Node"]
fn typeorm() {
    run("typeorm.js", &["typeorm@1.1.4", "reflect-metadata@0.2.2", PG]);
}
