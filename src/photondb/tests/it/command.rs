//! The binary, run from a shell.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const BINARY: &str = env!("CARGO_BIN_EXE_photondb");
const TIMEOUT: Duration = Duration::from_secs(60);
/// The query for the server's log.
const LOGS: &str = r#"r.db("rethinkdb").table("logs")"#;
/// The query for the types of the current issues.
const ISSUES: &str = r#"r.db("rethinkdb").table("current_issues")("type")"#;
/// Makes a server listen on all addresses, without admitting other machines during the test.
const PUBLIC: [&str; 2] = ["--bind=all", "--allow-from=127.0.0.1,::1"];

/// A server process, which is killed when dropped.
struct Process {
    child: Child,
    lines: Vec<String>,
}

impl Process {
    /// Starts a server and waits until it reports that it is ready.
    fn start(directory: &Path, arguments: &[&str]) -> Self {
        Self::spawn(command(directory).args(arguments).stderr(Stdio::null()))
    }

    /// Runs the command of a server and waits until it reports that it is ready.
    fn spawn(command: &mut Command) -> Self {
        let child = command.stdout(Stdio::piped()).spawn().expect("starts");
        let mut process = Self { child, lines: Vec::new() };
        let mut output = BufReader::new(process.child.stdout.take().expect("is piped"));
        loop {
            let mut line = String::new();
            assert!(output.read_line(&mut line).expect("reads") > 0, "it ended: {:?}", process.lines);
            process.lines.push(line.trim_end().to_owned());
            if line.starts_with("Server ready") {
                return process;
            }
        }
    }

    fn line(&self, start: &str) -> &str {
        let line = self.lines.iter().find(|line| line.starts_with(start));
        line.unwrap_or_else(|| panic!("no line starts with {start:?}: {:?}", self.lines))
    }

    /// Runs a query in another process, with JSON as output format.
    fn query(&self, text: &str) -> Command {
        let port = self.line("Listening for client driver connections on port ").rsplit_once(' ');
        let (_, port) = port.expect("the line ends with it");
        let mut command = Command::new(BINARY);
        command.args(["query", "-c", &format!("localhost:{port}"), "-o", "ndjson", text]);
        command.stdout(Stdio::piped());
        command
    }

    fn answer(&self, text: &str) -> String {
        let Output { status, stdout, .. } = self.query(text).output().expect("runs");
        assert!(status.success(), "{text}");
        String::from_utf8(stdout).expect("is a text").trim_end().to_owned()
    }

    /// Sends a query over HTTP from a page of an origin. Returns the whole response.
    fn post(&self, origin: &str, text: &str) -> String {
        let port = self.line("Listening for administrative HTTP").rsplit(' ').next().expect("a port");
        let mut stream = TcpStream::connect(format!("127.0.0.1:{port}")).expect("connects");
        let head = format!(
            "POST /api/query HTTP/1.0\r\nHost: localhost:{port}\r\nOrigin: {origin}\r\n\
             Content-Type: text/plain\r\nContent-Length: {}\r\n\r\n",
            text.len()
        );
        stream.write_all((head + text).as_bytes()).expect("sends");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        response
    }

    /// Repeats a query until its result fits.
    fn wait_for(&self, text: &str, fits: impl Fn(&str) -> bool) {
        let end = Instant::now() + TIMEOUT;
        loop {
            let answer = self.answer(text);
            if fits(&answer) {
                return;
            }
            assert!(Instant::now() < end, "{text}: {answer}");
        }
    }

    fn send_signal(&self, name: &str) {
        let sent = Command::new("kill").args([&format!("-{name}"), &self.child.id().to_string()]).status();
        assert!(sent.expect("kills").success());
    }

    fn signal(mut self, name: &str) -> Option<i32> {
        self.send_signal(name);
        self.child.wait().expect("ends").code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Killing fails if the process has ended already.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

fn command(directory: &Path) -> Command {
    let mut command = Command::new(BINARY);
    command
        .env("PHOTONDB_DRIVER_PORT", "0")
        .env("PHOTONDB_HTTP_PORT", "0")
        .env("PHOTONDB_DIRECTORY", directory);
    command
}

fn run(directory: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = command(directory).args(arguments).output().expect("runs");
    (status.code(), String::from_utf8_lossy(&stdout).into(), String::from_utf8_lossy(&stderr).into())
}

#[test]
fn server_prints_its_ports_and_stops_cleanly() {
    let place = tempfile::tempdir().expect("a place");
    let directory = place.path().join("data");
    let server = Process::start(&directory, &["serve", "--server-name", "first", "--no-http-admin"]);
    let port = server.line("Listening for client driver connections on port ").rsplit_once(' ');
    assert!(port.is_some_and(|(_, port)| port.parse::<u16>().is_ok_and(|port| port > 0)));
    assert!(server.line("Server ready, ").starts_with("Server ready, \"first\" "));
    server.line("Initialized a new data directory");
    assert_eq!(server.signal("TERM"), Some(0));

    let (code, output, _) = run(&directory, &["check", &directory.display().to_string()]);
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains("No problems found"), "{output}");

    // The server keeps its name, and a command line without a command starts it too.
    let server = Process::start(&directory, &[]);
    assert!(server.line("Server ready, ").contains("\"first\""));
    server.line("Listening for administrative HTTP connections on port ");
    assert_eq!(server.signal("INT"), Some(0));
}

#[test]
fn a_server_in_memory_has_all_protocols_and_no_directory() {
    let place = tempfile::tempdir().expect("a place");
    let directory = place.path().join("data");
    let ports =
        ["--resp-port", "0", "--fluxion-port", "0", "--fluxion-secret-key", "master", "--tree-port", "0"];
    let server = Process::start(&directory, &[&["serve", "--in-memory"][..], &ports].concat());
    server.line("Running in memory: nothing is kept");
    server.line("Listening for Redis clients on port ");
    server.line("Listening for FluxionDB clients on port ");
    server.line("Listening for Firebase clients on port ");
    assert_eq!(server.answer("r.tableCreate('t')('tables_created')"), "1");
    let connections =
        server.answer("r.db('rethinkdb').table('connections').pluck('protocol', 'name').distinct()");
    assert!(connections.contains(r#"{"name":null,"protocol":"driver"}"#), "{connections}");
    assert!(!server.answer("r.db('rethinkdb').table('server_status')").contains("master"));
    assert_eq!(server.signal("TERM"), Some(0));
    for (arguments, message) in [
        (&["serve", "--in-memory", "--cluster-port", "0"][..], "cannot be used with --cluster-port"),
        (&["serve", "--fluxion-port", "0"], "needs a master key"),
        (&["serve", "--tree-emulator"], "needs --tree-port"),
        (&["serve", "--tree-port", "0", "--tree-emulator", "--bind", "all"], "loopback addresses only"),
    ] {
        let (code, _, errors) = run(&directory, arguments);
        assert!(code == Some(1) && errors.contains(message), "{errors}");
    }
    assert!(!directory.exists());
}

#[test]
fn directories_are_locked() {
    let place = tempfile::tempdir().expect("a place");
    let server = Process::start(place.path(), &["serve"]);
    let (code, _, errors) = run(place.path(), &["serve"]);
    assert_eq!(code, Some(1));
    assert!(errors.contains("in use by another process"), "{errors}");
    assert!(errors.contains("hint: the directory is in use"), "{errors}");
    let (code, _, errors) = run(place.path(), &["check", &place.path().display().to_string()]);
    assert_eq!(code, Some(1));
    assert!(errors.contains("stop it first"), "{errors}");
    assert_eq!(server.signal("TERM"), Some(0));
}

#[test]
fn plans_are_printed_without_running_the_query() {
    let place = tempfile::tempdir().expect("a place");
    let server = Process::start(place.path(), &["serve"]);
    server.answer("r.tableCreate('t')");
    let insert = "r.table('t').insert(r.table('t').get(1).default({id: 1}))";
    let Output { status, stdout, .. } = server.query(insert).arg("--explain").output().expect("runs");
    assert!(status.success());
    let plan = String::from_utf8(stdout).expect("is a text");
    assert!(plan.contains("reads one row by the primary key"), "{plan}");
    assert_eq!(server.answer("r.table('t').count()"), "0");
}

#[test]
fn generated_password_is_printed_once() {
    let place = tempfile::tempdir().expect("a place");
    let directory = place.path().join("data");
    let arguments = ["serve", "--initial-password", "auto"];
    let server = Process::start(&directory, &arguments);
    assert!(server.line("Password of user \"admin\": ").len() > 40);
    assert_eq!(server.signal("TERM"), Some(0));
    let server = Process::start(&directory, &arguments);
    assert!(!server.lines.iter().any(|line| line.contains("Password")), "{:?}", server.lines);

    // The directory exists but is empty, like a container volume or a directory created by systemd.
    let volume = place.path().join("volume");
    std::fs::create_dir(&volume).expect("a folder");
    let server = Process::start(&volume, &arguments);
    assert!(server.line("Password of user \"admin\": ").len() > 40);
    assert!(!server.lines.iter().any(|line| line.starts_with("Loading data")), "{:?}", server.lines);
}

#[test]
fn other_addresses_need_a_password() {
    let place = tempfile::tempdir().expect("a place");
    let directory = place.path().join("data");
    let assert_refused = |flags: &[&str], reason: &str| {
        let (code, _, errors) = run(&directory, &[&["serve"][..], &PUBLIC, flags].concat());
        assert!(code == Some(1) && errors.contains(reason), "{flags:?}: {errors}");
    };

    let advice = "hint: add --initial-password-file";
    for flags in [&[][..], &["--in-memory"], &["--cluster-port=0", "--canonical-address=localhost"]] {
        assert_refused(flags, advice);
    }
    assert_refused(&["--initial-password="], "is empty");
    assert!(!directory.exists());

    assert_eq!(Process::start(&directory, &["serve"]).signal("TERM"), Some(0));
    assert_refused(&[], advice);
    assert_refused(&["--initial-password="], "is empty");

    // The password stays, so later starts need no flag.
    for flags in [&["--initial-password=first"][..], &[]] {
        let server = Process::start(&directory, &[&["serve"][..], &PUBLIC, flags].concat());
        assert_eq!(server.signal("TERM"), Some(0));
    }
}

#[test]
fn an_admin_without_a_password_gets_the_initial_one() {
    let place = tempfile::tempdir().expect("a place");
    let (directory, file) = (place.path().join("data"), place.path().join("password"));
    std::fs::write(&file, "of a file\n").expect("writes");
    let accepts = |server: &Process, text: &str, password: &str| {
        let login = place.path().join("login");
        std::fs::write(&login, password).expect("writes");
        server.query(text).env("PHOTONDB_PASSWORD_FILE", login).output().expect("runs").status.success()
    };
    assert_eq!(Process::start(&directory, &["serve"]).signal("TERM"), Some(0));

    let removal = "r.db('rethinkdb').table('users').get('admin').update({password: false})";
    for (flag, given) in [
        ("--initial-password=given".to_owned(), Some("given")),
        ("--initial-password=auto".to_owned(), None),
        (format!("--initial-password-file={}", file.display()), Some("of a file")),
        (format!("--admin-password-file={}", file.display()), Some("of a file")),
    ] {
        let server = Process::start(&directory, &["serve", &flag]);
        let printed = || server.line("Password of user").rsplit(' ').next().expect("a password");
        let password = given.unwrap_or_else(printed).to_owned();
        assert!(!accepts(&server, "1", "") && accepts(&server, "1", &password), "{flag}");
        server.signal("KILL");

        let server = Process::start(&directory, &["serve", "--initial-password=another"]);
        assert!(accepts(&server, removal, &password), "{flag}");
        assert_eq!(server.signal("TERM"), Some(0));
    }
}

#[test]
fn mistakes_are_explained() {
    let place = tempfile::tempdir().expect("a place");
    for (arguments, code, words) in [
        (vec!["serve", "--cache-size", "much"], 2, "`much` is not a size"),
        (vec!["serve", "--bind", "here"], 2, "`here` is not an address"),
        (vec!["serve", "--log-level", "a=b=c"], 1, "is invalid"),
        (vec!["serve", "--driver-port", "65000", "-o", "1000"], 1, "is not a valid port"),
        (vec!["serve", "--server-name", "no name"], 1, "Server name `no name` invalid"),
        (vec!["serve", "--tls-cert", "/nowhere.pem", "--tls-key", "/nowhere.pem"], 1, "/nowhere.pem"),
        (vec!["check", "/nowhere/at/all"], 1, "cannot check /nowhere/at/all"),
    ] {
        let (found, _, errors) = run(&place.path().join("data"), &arguments);
        assert_eq!(found, Some(code), "{arguments:?}: {errors}");
        assert!(errors.contains(words), "{arguments:?}: {errors}");
        assert!(!place.path().join("data").exists(), "{arguments:?} left a folder behind");
    }
    let (code, output, _) = run(place.path(), &["version"]);
    assert_eq!(code, Some(0));
    assert!(output.starts_with("photondb "), "{output}");
}

#[test]
fn two_protocols_on_one_port_are_named() {
    let place = tempfile::tempdir().expect("a place");
    let (code, _, errors) = run(place.path(), &["serve", "--http-port=8080", "--fluxion-port=8080"]);
    assert_eq!(code, Some(1));
    assert!(errors.contains("--http-port and --fluxion-port are both 8080"), "{errors}");
}

#[test]
fn the_program_describes_its_build() {
    let place = tempfile::tempdir().expect("a place");
    let (_, output, _) = run(place.path(), &["--version"]);
    assert_eq!(output, concat!("photondb ", env!("CARGO_PKG_VERSION"), env!("BUILD_COMMIT_SUFFIX"), "\n"));
    let server = Process::start(place.path(), &["serve"]);
    let messages = server.answer(&format!("{LOGS}(\"message\")"));
    assert_eq!(messages.contains("cargo run --release"), env!("BUILD_OPT_LEVEL") == "0", "{messages}");
}

#[test]
fn log_table_can_be_watched() {
    let place = tempfile::tempdir().expect("a place");
    // The table does not depend on the log level of the output.
    let server = Process::start(place.path(), &["serve", "--log-level", "error", "--server-name", "s"]);
    let messages = server.answer(&format!("{LOGS}(\"message\")"));
    let expected = [
        "photondb 0.",
        "Initialized a new data directory in ",
        "Listening for client driver connections on port ",
        "Listening for administrative HTTP connections on port ",
        "Server ready, \\\"s\\\" ",
    ];
    for start in expected {
        assert!(messages.lines().any(|line| line.starts_with(&format!("\"{start}"))), "{start}: {messages}");
    }
    let fields = server.answer(&format!("{LOGS}.limit(1).map(row => row.keys())"));
    assert_eq!(fields, r#"["id","level","message","server","timestamp","uptime"]"#);

    // The feed returns new messages: create databases until it has received one.
    let mut feed = server.query(&format!("{LOGS}.changes()(\"new_val\")(\"message\").limit(1)"));
    let mut feed = feed.spawn().expect("starts");
    let end = Instant::now() + TIMEOUT;
    let mut count = 0;
    while feed.try_wait().expect("waits").is_none() {
        assert!(Instant::now() < end, "no change was printed");
        server.answer(&format!("r.dbCreate(\"db{count}\")"));
        count += 1;
    }
    let printed = feed.wait_with_output().expect("ends").stdout;
    let printed = String::from_utf8(printed).expect("is a text");
    assert!(printed.starts_with("\"Database `db"), "{printed}");

    for query in [
        r#"r.tableCreate("people")"#,
        r#"r.table("people").indexCreate("age")"#,
        r#"r.table("people").indexWait()"#,
        r#"r.table("people").indexRename("age", "years")"#,
        r#"r.table("people").indexDrop("years")"#,
        r#"r.table("people").config().update({ name: "folk" })"#,
        r#"r.table("folk").config().update({ durability: "soft" })"#,
        r#"r.db("rethinkdb").table("users").insert({ id: "ann", password: "a" })"#,
        r#"r.table("folk").grant("ann", { read: true })"#,
        r#"r.db("rethinkdb").table("users").get("ann").update({ password: "b" })"#,
        r#"r.db("rethinkdb").table("users").get("ann").delete()"#,
        r#"r.tableDrop("folk")"#,
        r#"r.dbDrop("db0")"#,
    ] {
        server.answer(query);
    }
    let expected = [
        "Table `test.people` was created.",
        "Index `age` of table `test.people` was created.",
        "Index `age` of table `test.people` is ready.",
        "Index `age` of table `test.people` is now `years`.",
        "Index `years` of table `test.people` was dropped.",
        "Table `test.people` is now `test.folk`.",
        "The settings of table `test.folk` were changed.",
        "User `ann` was created.",
        "The permissions of user `ann` for `test.folk` are now read; they were not set.",
        "The password of user `ann` was changed.",
        "User `ann` was dropped.",
        "Table `test.folk` was dropped.",
        "Database `db0` was dropped.",
    ];
    let printed = server.answer(&format!("{LOGS}.filter(r.row(\"level\").eq(\"info\"))(\"message\")"));
    let printed: Vec<&str> = printed.lines().map(|line| line.trim_matches('"')).collect();
    let about: Vec<&str> = printed.iter().copied().filter(|line| expected.contains(line)).collect();
    assert_eq!(about, expected, "{printed:?}");
}

#[test]
fn sighup_without_certificates_is_ignored() {
    let place = tempfile::tempdir().expect("a place");
    let server = Process::start(place.path(), &["serve"]);
    server.send_signal("HUP");
    server
        .wait_for(&format!("{LOGS}(\"message\")"), |messages| messages.contains("no certificates to reload"));
    assert_eq!(server.signal("TERM"), Some(0));
}

#[test]
fn issues_disappear_when_they_are_solved() {
    let place = tempfile::tempdir().expect("a place");
    let healthy = Process::start(&place.path().join("healthy"), &["serve"]);
    assert_eq!(healthy.answer(ISSUES), "", "local servers need no password");

    let arguments =
        [&["serve", "--allow-remote-admin-without-password", "--cache-size=8TB"][..], &PUBLIC].concat();
    let server = Process::start(&place.path().join("data"), &arguments);
    assert_eq!(server.answer(ISSUES), "\"admin_without_password\"\n\"too_little_memory\"");
    let fields =
        server.answer(r#"r.db("rethinkdb").table("current_issues").map(issue => issue.keys()).distinct()"#);
    assert_eq!(fields, r#"["critical","description","id","info","type"]"#);
    let ids = r#"r.db("rethinkdb").table("current_issues")("id")"#;
    assert_eq!(server.answer(ids), server.answer(ids), "an issue keeps its id");
    let warnings = server.answer(&format!("{LOGS}.filter(r.row(\"level\").eq(\"warn\"))(\"message\")"));
    assert!(warnings.contains("has no password") && warnings.contains("8388608 MB"), "{warnings}");

    // An index that cannot be built because of the documents.
    server.answer(r#"r.tableCreate("people")"#);
    server.answer(r#"r.table("people").insert([{ name: "ann" }, { name: "ann" }])"#);
    server.answer(r#"r.table("people").indexCreate("name", { unique: true })"#);
    server.wait_for(ISSUES, |issues| issues.contains("failed_index"));
    let info = r#"r.db("rethinkdb").table("current_issues").filter({ type: "failed_index" })(0)("info").without("reason")"#;
    assert_eq!(server.answer(info), r#"{"db":"test","index":"name","table":"people"}"#);
    server.answer(r#"r.table("people").indexDrop("name")"#);
    assert_eq!(server.answer(ISSUES), "\"admin_without_password\"\n\"too_little_memory\"");

    server.answer(r#"r.db("rethinkdb").table("users").get("admin").update({ password: "secret" })"#);
    let secret = place.path().join("secret");
    std::fs::write(&secret, "secret\n").expect("writes");
    let mut command = server.query(ISSUES);
    let output = command.arg("--password-file").arg(&secret).output().expect("runs");
    assert_eq!(String::from_utf8_lossy(&output.stdout).trim_end(), "\"too_little_memory\"");
}

#[test]
fn development_mode_is_for_this_machine() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let server = Process::start(&data, &["serve", "--dev-mode"]);
    assert!(["127.0.0.1", "127.0.0.1, ::1"].contains(&&server.line("Listening on addresses: ")[24..]));
    for origin in ["http://localhost:5173", "https://localhost", "http://127.0.0.1:3000", "http://[::1]:1"] {
        let response = server.post(origin, "1");
        let header = format!("access-control-allow-origin: {origin}\r\n");
        assert!(response.contains(" 200 OK") && response.contains(&header), "{response}");
    }
    for origin in ["http://localhost.example", "http://localhost:1@a.example", "http://a.example:80", "null"]
    {
        let response = server.post(origin, "1");
        assert!(response.contains(" 403 ") && !response.contains("allow-origin"), "{response}");
    }
    drop(server);
    assert!(Process::start(&data, &[]).post("http://localhost:5173", "1").contains(" 403 "));

    let (file, unused) = (folder.path().join("photondb.toml"), folder.path().join("unused"));
    for (settings, arguments) in [
        ("", &["--dev-mode", "--bind", "127.0.0.1"][..]),
        ("bind = [\"127.0.0.1\"]", &["serve", "--dev-mode"]),
        ("dev-mode = true", &["serve", "--bind", "127.0.0.1"]),
    ] {
        std::fs::write(&file, format!("[serve]\n{settings}\n")).expect("writes");
        let output =
            command(&unused).env("PHOTONDB_CONFIG_FILE", &file).args(arguments).output().expect("runs");
        assert!(String::from_utf8_lossy(&output.stderr).contains("cannot be used with --bind"), "{output:?}");
        assert_eq!((output.status.code(), unused.exists()), (Some(2), false));
    }
}

#[test]
fn development_mode_logs_each_query_without_passwords() {
    let folder = tempfile::tempdir().expect("a folder");
    let log_of = |mode: &str| {
        let path = folder.path().join("log");
        let mut command = command(&folder.path().join(mode));
        command.env("PHOTONDB_DEV_MODE", mode).stderr(std::fs::File::create(&path).expect("creates"));
        let server = Process::spawn(&mut command);
        server.answer("r.expr(20).add(22)");
        server.answer("r.range(10000).count()");
        server.answer("r.db('rethinkdb').table('users').insert({id: 'ann', password: 'hunter2'})");
        server.post("http://localhost:1", "r.expr({password: 'hunter2'})('missing')");
        assert!(!server.answer(LOGS).contains("add(20, 22)"));
        std::fs::read_to_string(path).expect("reads")
    };
    let log = log_of("true");
    for parts in [
        ["r.add(20, 22)", r#"user="admin" db="test" time="#],
        ["r.range(10000).count()", "time="],
        [r#".table("users").insert(?)"#, "time="],
        ["r.expr(?)(?)", r#"error="ReqlNonExistenceError""#],
    ] {
        let lines = log.lines().filter(|line| parts.iter().all(|part| line.contains(part)));
        assert_eq!(lines.count(), 1, "{parts:?}: {log}");
    }
    assert!(!log.contains("hunter2"), "{log}");
    assert!(!log_of("false").contains("add(20, 22)"));
}
