//! The port for PostgreSQL's clients, judged by its drivers and tools. The scripts are in `scripts/drivers`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Cluster, JavascriptClient, PythonClient, Script, Server, ServerOptions};
use postgres::NoTls;
use postgres::error::SqlState;
use tempfile::TempDir;

use crate::survival::reql;

/// Long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(600);
pub(crate) const PASSWORD: &str = "secret";
const JDBC_DRIVER: &str = "/usr/share/java/postgresql.jar";
const PORT: [&str; 2] = ["--postgres-port", "0"];

/// A server, and the folder in which its clients run.
pub(crate) struct Site {
    server: Server,
    folder: TempDir,
}

impl Site {
    pub(crate) fn start(uses_tls: bool, flags: &[&str]) -> Self {
        Self::start_with(uses_tls, flags, |folder, options| {
            Server::start_with(&folder.join("data"), &options).expect("a server")
        })
    }

    /// A server that demands TLS and a password.
    fn secured() -> Self {
        Self::start(true, &["--initial-password", PASSWORD])
    }

    /// The only member of a new cluster that has the port.
    pub(crate) fn follower(folder: &Path) -> (Cluster, Self) {
        let mut cluster = Cluster::start_with_http(folder, |_| {}).expect("a cluster");
        let leader = cluster.leader().expect("a leader");
        let follower = Self::start_with(false, &[], |_, options| {
            let member = &mut cluster.members[(leader + 1) % 3];
            member.server.take().expect("it runs").kill().expect("killed");
            member.arguments = options.arguments;
            member.start().expect("it starts");
            member.server.take().expect("it runs")
        });
        cluster.wait_until_ready(3).expect("all are ready");
        (cluster, follower)
    }

    fn start_with(
        uses_tls: bool,
        flags: &[&str],
        start: impl FnOnce(&Path, ServerOptions) -> Server,
    ) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let mut arguments: Vec<String> = PORT.iter().chain(flags).map(|flag| (*flag).to_owned()).collect();
        if uses_tls {
            let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
            for (name, text) in [("cert", own.cert.pem()), ("key", own.signing_key.serialize_pem())] {
                let path = folder.path().join(name);
                fs::write(&path, text).expect("written");
                arguments.push(format!("--driver-tls-{name}={}", path.display()));
            }
        }
        let server =
            start(folder.path(), ServerOptions { arguments, http: true, ..ServerOptions::default() });
        Self { server, folder }
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn port(&self) -> u16 {
        self.server.postgres_port().expect("the port is open")
    }

    /// Runs a client, which must succeed, and returns its output.
    pub(crate) fn run(&self, mut client: Command) -> String {
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PG")) {
            client.env_remove(name);
        }
        let is_chosen = client.get_envs().any(|(name, value)| name == "PGDATABASE" && value.is_some());
        if !is_chosen {
            client.env("PGDATABASE", "test");
        }
        client.current_dir(&self.folder).env("PGHOST", "127.0.0.1").env("PGPORT", self.port().to_string());
        client.envs([("PGUSER", "admin"), ("PGPASSWORD", PASSWORD)]);
        let certificate = self.folder.path().join("cert");
        if certificate.exists() {
            client.env("PGSSLMODE", "verify-full").env("PGSSLROOTCERT", certificate);
        }
        let output = Script::new(client, TIMEOUT).run().expect("the client can be started");
        let log = self.server.output();
        assert!(output.success && !log.contains("panicked"), "{}\n{}\n{log}", output.stdout, output.stderr);
        output.stdout
    }

    pub(crate) fn connect(&self) -> Result<postgres::Client, postgres::Error> {
        postgres::Config::new().host("127.0.0.1").port(self.port()).user("admin").connect(NoTls)
    }

    fn check_logins(&self, leader: &Server) {
        let mut client = python("logins.py");
        client.env("HTTP_PORT", leader.http_port().expect("HTTP is on").to_string());
        self.run(client);
    }
}

fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/drivers").join(name)
}

pub(crate) fn python(name: &str) -> Command {
    let packages = ["psycopg[binary]==3.3.10", "asyncpg==0.32.0"];
    let mut python = PythonClient::fetch_packages("psycopg-3.3.10-asyncpg-0.32.0", &packages)
        .expect("the packages")
        .command();
    python.arg(script(name));
    python
}

#[test]
#[ignore = "needs Python"]
fn psycopg() {
    Site::secured().run(python("psycopg_session.py"));
}

#[test]
#[ignore = "long run; needs Python"]
fn asyncpg() {
    Site::secured().run(python("asyncpg_session.py"));
}

#[test]
#[ignore = "needs Node"]
fn node_postgres() {
    let packages = ["pg@8.23.1", "pg-cursor@2.22.1", "pg-copy-streams@7.0.0"];
    let mut node = JavascriptClient::fetch_packages("pg-8.23.1-2.22.1-7.0.0", &packages)
        .expect("the packages")
        .command();
    node.arg(script("node_session.js")).env("TZ", "America/New_York");
    Site::secured().run(node);
}

#[test]
#[ignore = "long run; needs Java"]
fn jdbc() {
    let mut java = Command::new("java");
    java.args(["-XX:TieredStopAtLevel=1", "-Duser.timezone=Asia/Kolkata", "-cp", JDBC_DRIVER]);
    java.arg(script("JdbcSession.java"));
    Site::secured().run(java);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn psql_copies_and_sets() {
    let site = Site::secured();
    for name in ["copy.sql", "settings.sql"] {
        let mut psql = Command::new("sh");
        psql.args(["-c", "psql -XAt < \"$0\" 2>&1"]).arg(script(name));
        assert_eq!(site.run(psql), fs::read_to_string(script(name).with_extension("out")).expect("recorded"));
    }
}

#[test]
#[ignore = "long run; needs PostgreSQL"]
fn pgbench() {
    let site = Site::start(false, &[]);
    let run = |arguments: &str| {
        let mut pgbench = Command::new("pgbench");
        pgbench.args(arguments.split(' '));
        site.run(pgbench)
    };
    run("-i -q");
    for script in ["tpcb-like", "simple-update", "select-only"] {
        for mode in ["simple", "extended", "prepared"] {
            let report = run(&format!("-n -c 16 -t 5 -b {script} -M {mode}"));
            assert!(report.contains("actually processed: 80/80"), "{report}");
        }
    }
    let totals = "select count(*), sum(delta) = (select sum(abalance) from pgbench_accounts)
        and (select sum(bbalance) from pgbench_branches) = (select sum(tbalance) from pgbench_tellers)
        from pgbench_history";
    let row = site.connect().expect("it connects").query_one(totals, &[]).expect("the totals");
    assert_eq!((row.get(0), row.get(1)), (480_i64, true));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn pg_dump_copies_a_database() {
    let mut shell = Command::new("sh");
    shell.arg(script("dump.sh")).arg(script("dump.sql"));
    Site::secured().run(shell);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn pg_dump_loses_no_rows_and_no_fields() {
    let site = Site::start(false, &[]);
    let mut client = site.connect().expect("it connects");
    let tables =
        "CREATE USER TABLE notes (id int PRIMARY KEY); CREATE SHARED TABLE news (id int PRIMARY KEY);
        CREATE STREAM TABLE ticks (id int) TTL 3600; CREATE TABLE t (id int PRIMARY KEY);
        INSERT INTO news VALUES (1); INSERT INTO ticks VALUES (2)";
    client.batch_execute(tables).expect("tables");
    reql(&site.server, "r.table('t').insert({id: 1, note: 'kept'})");
    let run = |script: &str| {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(script);
        site.run(shell)
    };

    assert!(run("! pg_dump -t notes -f dump.sql 2>&1").contains("row-level security"));
    for dump in ["pg_dump", "pg_dump --inserts", "PGAPPNAME=other pg_dump"] {
        assert!(run(&format!("! {dump} -t t -f dump.sql 2>&1")).contains("no columns"), "{dump}");
    }

    client.batch_execute("ALTER TABLE t ADD note text").expect("a column");
    run(
        "createdb copy && pg_dump --exclude-table-data notes -f dump.sql && psql -Xq -v ON_ERROR_STOP=1 -d copy -f dump.sql",
    );
    assert_eq!(run("psql -XAt -d copy -c 'SELECT * FROM news, ticks, t'").trim(), "1|2|1|kept");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn pg_dump_saves_a_view_of_reql_as_a_table() {
    let site = Site::start(false, &[]);
    let mut client = site.connect().expect("it connects");
    client.batch_execute("CREATE TABLE t (id int PRIMARY KEY, city text)").expect("a table");
    client.batch_execute("INSERT INTO t VALUES (1, 'Oslo'), (2, 'Oslo')").expect("rows");
    let views = r#"[{into: 'cities', query: "r.table('t').group('city').count()"}]"#;
    let create =
        format!("r.table('t').config().update({{views: {views}}}).do(_ => r.table('cities').sync())");
    assert_eq!(reql(&site.server, &create), r#"{"synced":1}"#);

    let copy =
        "createdb copy && pg_dump -f dump.sql && psql -Xq -v ON_ERROR_STOP=1 -d copy -f dump.sql >/dev/null";
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!("{copy} && psql -XAt -d copy -c 'SELECT id, reduction FROM cities'"));
    assert_eq!(site.run(shell).trim(), "Oslo|2");

    // Other clients still learn that they cannot write to it.
    let views = client.query_one("SELECT matviewname::text FROM pg_matviews", &[]).expect("one view");
    assert_eq!(views.get::<_, &str>(0), "cities");
}

#[test]
#[ignore = "long run; needs PostgreSQL"]
fn postgresql_makes_the_same_of_our_dump_as_of_the_definitions() {
    let postgres = photondb_sql::Postgres::start();
    let mut shell = Command::new("sh");
    shell.arg(script("dump_into_postgres.sh")).arg(script("dump.sql")).arg(postgres.port().to_string());
    Site::start(false, &[]).run(shell);
}

#[test]
#[ignore = "needs Python"]
fn unusual_and_malformed_messages() {
    Site::start(false, &[]).run(python("messages.py"));
}

#[test]
#[ignore = "needs Python"]
fn logins_at_a_single_server() {
    let site = Site::start(true, &[]);
    site.check_logins(&site.server);
}

#[test]
#[ignore = "long run; needs Python"]
fn logins_at_a_follower_and_a_proxy_while_the_leader_has_no_port() {
    let folder = tempfile::tempdir().expect("a folder");
    let (cluster, follower) = Site::follower(folder.path());
    let leader = &cluster.members[cluster.leader().expect("a leader")];
    let proxy = Site::start_with(true, &[], |_, options| {
        Server::start_proxy_with(&[leader.address()], options).expect("a proxy")
    });
    for site in [follower, proxy] {
        site.check_logins(leader.server.as_ref().expect("it runs"));
    }
}

#[test]
fn networks_and_limits_of_connections_apply() {
    let closed = Site::start(false, &["--http-allow-from", "127.0.0.2"]);
    let refusal = closed.connect().err().and_then(|error| error.code().cloned());
    assert_eq!(refusal, Some(SqlState::INVALID_AUTHORIZATION_SPECIFICATION));
    let limited = Site::start(false, &["--connections-per-user", "admin=2"]);
    // The connection that has waited for the start of the server may still count.
    let attempts = [(); 3].map(|()| limited.connect());
    let refusal = attempts.iter().find_map(|attempt| attempt.as_ref().err()?.code());
    assert!(attempts[0].is_ok());
    assert_eq!(refusal, Some(&SqlState::TOO_MANY_CONNECTIONS));
}
