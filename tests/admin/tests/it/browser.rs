//! The pages in Chromium, with a real server.
//!
//! `.ci/run` opens every page, and edits related tables. The other tests belong to `.ci/run long`.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

use photondb_admin::{Browser, Specs};
use photondb_test_support::redis_program;
use photondb_test_support::{
    Cluster, JavascriptClient, PythonClient, Server, ServerOptions, free_port, server_binary, workspace_root,
};

const TIMEOUT: Duration = Duration::from_secs(1800);

#[test]
#[ignore = "needs Chromium"]
fn pages() {
    let themes = if photondb_sample::omits("the dark theme") { "light" } else { "light,dark" };
    run_with("pages.spec.ts", &[("PHOTONDB_THEMES", themes.as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn explorer() {
    run("explorer.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn texts_and_databases_of_queries() {
    run("notebook.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn outcomes_of_queries() {
    run("outcomes.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn manual() {
    let parts = workspace_root().join("static/src/manual/parts.ts");
    run_with("manual.spec.ts", &[("PHOTONDB_PARTS", parts.as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn logins() {
    run("logins.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn second_factor() {
    run("second-factor.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn graphql() {
    run("graphql.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn grid() {
    run("grid.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn scripts() {
    let guide = workspace_root().join("docs/guide/workbench.md");
    run_with("scripts.spec.ts", &[("PHOTONDB_GUIDE", guide.as_ref())]);
}

/// Runs the code that the pages write, with the official drivers.
#[test]
#[ignore = "long run; needs Chromium"]
fn copied_code() {
    let python = PythonClient::fetch().expect("the Python driver").command();
    let node = JavascriptClient::fetch().expect("the JavaScript driver").command();
    let port = free_port().expect("a port").to_string();
    let paths = variables_of(&python).chain(variables_of(&node));
    let variables: Vec<_> = paths.chain([("PHOTONDB_TEST_RESP_PORT", OsStr::new(&port))]).collect();
    run_with_server("code.spec.ts", &["--resp-port", &port], &variables);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn sql() {
    let python = PythonClient::fetch_packages("psycopg-3.3.10", &["psycopg[binary]==3.3.10"]);
    let python = python.expect("psycopg").command();
    let node = JavascriptClient::fetch_packages("pg-8.23.1", &["pg@8.23.1"]).expect("pg").command();
    let variables: Vec<_> = variables_of(&python).chain(variables_of(&node)).collect();
    let port = free_port().expect("a port").to_string();
    run_with_server("sql.spec.ts", &["--postgres-port", &port], &variables);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn declared_tables() {
    run("declared.spec.ts");
}

#[test]
#[ignore = "needs Chromium"]
fn related_tables() {
    run("related.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn designing_tables() {
    run("design.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn files_in_tables() {
    run("files.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn jumps_and_diagrams_of_tables() {
    run("references.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn pasting_into_tables() {
    run("paste.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn texts_of_values() {
    run("values.spec.ts");
}

/// Takes random rows of every type through export and import, and through copy and paste.
#[test]
#[ignore = "long run; needs Chromium"]
fn round_trips_of_values() {
    run("round-trips.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn slips_while_editing() {
    run("slips.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mishaps_in_forms_for_data() {
    run("data-mishaps.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn following_tables() {
    run("following.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn cold_tier() {
    run("cold.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn tables() {
    run("tables.spec.ts");
}

/// Sends every sample file through the command line, HTTP and the import dialog.
#[test]
#[ignore = "long run; needs Chromium"]
fn imports() {
    run_with("import.spec.ts", &[("PHOTONDB_BIN", server_binary().as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn ordering() {
    run("ordering.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn charts_and_maps() {
    run("drawings.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn axes_and_groups_of_charts() {
    run("charts.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn live_charts() {
    run("live.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn views() {
    run("views.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn schema_files() {
    run("schema.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn unsaved_edits() {
    run("unsaved.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn unusual_names() {
    run("names.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn loading_and_failures() {
    run("states.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn search() {
    run("search.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn everyday_jobs() {
    run("everyday.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn keyboard() {
    run("keyboard.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn operations() {
    run("operations.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn groups() {
    let browser = Browser::find().unwrap_or_else(|error| panic!("{error}"));
    let specs = Specs::open(browser).expect("Playwright can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let flags = ["--cluster-timeout-factor=5".to_owned()];
    let cluster = Cluster::start_with_http_and(folder.path(), &flags, |_| {}).expect("a cluster");
    let [first, _, follower] = &cluster.members;
    let port = first.server.as_ref().and_then(Server::http_port).expect("HTTP was asked for");
    let pid = follower.server.as_ref().expect("it runs").process_id().to_string();
    let variables =
        [("PHOTONDB_FOLLOWER_NAME", follower.name.as_ref()), ("PHOTONDB_FOLLOWER_PID", pid.as_ref())];
    let output = specs.run("groups.spec.ts", &format!("http://127.0.0.1:{port}"), &variables, TIMEOUT);
    let output = output.expect("Playwright can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn connections() {
    let port = free_port().expect("a port").to_string();
    let variables = [("PHOTONDB_TEST_RESP_PORT", port.as_ref())];
    run_with_server("connections.spec.ts", &["--resp-port", &port], &variables);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn change_log_and_replicas() {
    run("sync.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn trees() {
    let port = free_port().expect("a port").to_string();
    run_with_server("trees.spec.ts", &["--tree-port", &port], &[("PHOTONDB_TEST_TREE_PORT", port.as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium, PostgreSQL and Redis"]
fn the_page_about_protocols() {
    let redis = redis_program("redis-cli");
    let [postgres, resp] = [(); 2].map(|()| free_port().expect("a port").to_string());
    let path =
        format!("{}:{}", std::env::var("PATH").unwrap_or_default(), redis.with_file_name("").display());
    let page = workspace_root().join("docs/guide/protocols.md");
    let variables = [
        ("PATH", path.as_ref()),
        ("PHOTONDB_PAGE", page.as_ref()),
        ("PHOTONDB_TEST_POSTGRES_PORT", postgres.as_ref()),
        ("PHOTONDB_TEST_RESP_PORT", resp.as_ref()),
    ];
    run_with_server("protocols.spec.ts", &["--postgres-port", &postgres, "--resp-port", &resp], &variables);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mishaps_with_tables() {
    run("mishaps-tables.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mishaps_with_users() {
    run("mishaps-users.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mishaps_with_auth() {
    run_with_server("mishaps-auth.spec.ts", &["--dev-mode"], &[]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mishaps_with_the_server() {
    run("mishaps-server.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn outcomes_of_operating() {
    run("operating.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn a_build_without_sql() {
    run("without-sql.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn restores_and_restarts() {
    run_with("restarts.spec.ts", &[("PHOTONDB_BIN", server_binary().as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn pages_of_a_cluster() {
    run_with("cluster.spec.ts", &[("PHOTONDB_BIN", server_binary().as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium and OpenSSL"]
fn mail_with_starttls() {
    run_with("smtp.spec.ts", &[("PHOTONDB_BIN", server_binary().as_ref())]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn long_keys() {
    run("long-keys.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn users() {
    run("users.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn keys_accounts_and_rules() {
    run("auth.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn roles() {
    run("roles.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn forms_of_auth_and_rules() {
    run("auth-forms.spec.ts");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn mail() {
    run_with_server("mail.spec.ts", &["--dev-mode"], &[]);
}

#[test]
#[ignore = "long run; needs Chromium"]
fn plugins() {
    run("plugins.spec.ts");
}

/// Restores the backup that the page has downloaded, and checks its documents.
#[test]
#[ignore = "long run; needs Chromium"]
fn backups() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let fetched = folder.path().join("fetched.tar");
    run_with("backups.spec.ts", &[("PHOTONDB_DOWNLOAD", fetched.as_ref())]);
    let unpacked = Command::new("tar").arg("xf").arg(&fetched).current_dir(folder.path()).status();
    assert!(unpacked.expect("`tar` can be started").success(), "it is a tar file");
    let mut entries = std::fs::read_dir(folder.path()).expect("it can be listed").flatten();
    let set = entries.find(|entry| entry.path().is_dir()).expect("the set is a folder");
    let data = folder.path().join("restored");
    let mut restore = Command::new(server_binary());
    let restored = restore.arg("restore").arg(set.path()).arg("--data-dir").arg(&data).status();
    assert!(restored.expect("the binary runs").success(), "it is restored");
    let server = Server::start(&data).expect("a server starts on it");
    let mut connection = server.connect().expect("a connection");
    let table = r#"[15,[[14,["test"]],"people"]]"#;
    let count = connection.value(&format!("[43,[{table}]]")).expect("the number of documents");
    assert_eq!(count, 2001);
    let late = connection.value(&format!(r#"[170,[[16,[{table},"late"]],"name"]]"#)).expect("the document");
    assert_eq!(late, "Person who came late");
}

#[test]
#[ignore = "long run; needs Chromium"]
fn continuous_backup() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    // The page first shows a failure, because a file is in the way.
    let destination = folder.path().join("store");
    std::fs::write(&destination, "").expect("it is written");
    let arguments = ["--backup-to", destination.to_str().expect("a path"), "--backup-verify-after=1"];
    run_with_server(
        "continuous-backup.spec.ts",
        &arguments,
        &[("PHOTONDB_DESTINATION", destination.as_ref())],
    );
}

/// Creates the screenshots of the guide; see [`Specs::pictures`].
#[test]
#[ignore = "long run; needs Chromium"]
fn pictures() {
    let port = free_port().expect("a port").to_string();
    run_with_server("screenshots.spec.ts", &["--tree-port", &port], &[]);
}

/// The environment variables by which a client's command finds its packages.
fn variables_of(command: &Command) -> impl Iterator<Item = (&str, &OsStr)> {
    command.get_envs().filter_map(|(name, value)| name.to_str().zip(value))
}

/// Runs a test file with its own server.
fn run(spec: &str) {
    run_with(spec, &[]);
}

/// Like [`run`], with environment variables for the test file.
fn run_with(spec: &str, variables: &[(&str, &OsStr)]) {
    run_with_server(spec, &[], variables);
}

/// Like [`run_with`], with further arguments for the server.
fn run_with_server(spec: &str, arguments: &[&str], variables: &[(&str, &OsStr)]) {
    let browser = Browser::find().unwrap_or_else(|error| panic!("{error}"));
    let specs = Specs::open(browser).expect("Playwright can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let arguments = ["--server-name", "photon", "--audit-log"].iter().chain(arguments);
    let options = ServerOptions {
        arguments: arguments.map(|argument| (*argument).to_owned()).collect(),
        http: true,
        ..ServerOptions::default()
    };
    let server = Server::start_with(&folder.path().join("data"), &options).expect("the server starts");
    let url = format!("http://127.0.0.1:{}", server.http_port().expect("HTTP was asked for"));
    let output = specs.run(spec, &url, variables, TIMEOUT).expect("Playwright can be started");
    assert!(output.success, "{spec}:\n{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
}
