//! Runs the examples in the README, and those of the page that continues them with other clients.
//!
//! Every code block marked `python` or `javascript` is run in order, with one data directory. The
//! server is killed and restarted between blocks. The output of a line must be the same as the
//! comment at its end.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{JavascriptClient, PythonClient, Script, Server, server_binary, workspace_root};

const SESSION_TIMEOUT: Duration = Duration::from_secs(60);
const DEFAULT_PORT: &str = "28015";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Language {
    Python,
    Javascript,
}

struct Session {
    language: Language,
    code: String,
}

#[test]
fn examples_of_the_readme_work() {
    let mut sessions = sessions_of("README.md");
    sessions.extend(sessions_of("docs/guide/protocols.md"));
    for language in [Language::Python, Language::Javascript] {
        assert!(sessions.iter().any(|session| session.language == language), "no {language:?} session");
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    for session in &sessions {
        let server = Server::start(&data).expect("the server starts");
        let javascript = JavascriptClient::fetch().expect("the npm packages can be fetched");
        run(session, &server, folder.path(), &javascript);
        server.kill().expect("the server can be killed");
    }
}

/// The README leaves its table on the server, on which a reader continues with the first steps.
#[test]
fn first_steps_work_after_the_readme() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let javascript = JavascriptClient::fetch().expect("the npm packages can be fetched");
    for session in sessions_of("README.md") {
        run(&session, &server, folder.path(), &javascript);
    }
    let page = std::fs::read_to_string(workspace_root().join("docs/guide/start.md")).expect("the page");
    let mut printed = String::new();
    let mut outputs = 0;
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').expect("a language") {
            // The server is already running.
            ("sh", "photondb\n") => {}
            ("sh", code) => printed = run_shell(code, &server, folder.path()),
            ("output", expected) => {
                assert_eq!(printed, expected);
                outputs += 1;
            }
            _ => {}
        }
    }
    assert!(outputs >= 5, "{outputs} outputs were compared");
    let programs = sessions_of("docs/guide/start.md");
    assert!(!programs.is_empty());
    for program in &programs {
        run(program, &server, folder.path(), &javascript);
    }
}

/// Runs commands that connect to the server, and returns their output.
fn run_shell(code: &str, server: &Server, folder: &Path) -> String {
    let binary = server_binary();
    let programs = binary.parent().expect("a folder").display().to_string();
    let mut command = Command::new("bash");
    command
        .args(["-euo", "pipefail", "-c", code])
        .current_dir(folder)
        .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()))
        .env("HOME", folder)
        .env("PHOTONDB_CONNECT", format!("127.0.0.1:{}", server.port()));
    let output = Script::new(command, SESSION_TIMEOUT).run().expect("bash can be started");
    assert!(output.success, "{code}\n{}\n{}", output.stdout, output.stderr);
    output.stdout
}

fn run(session: &Session, server: &Server, folder: &Path, javascript: &JavascriptClient) {
    let code = session.code.replace(DEFAULT_PORT, &server.port().to_string());
    assert_ne!(code, session.code, "the session does not name the port:\n{code}");
    let (mut command, file): (Command, _) = match session.language {
        Language::Python => {
            (PythonClient::fetch().expect("the driver can be fetched").command(), "session.py")
        }
        Language::Javascript => (javascript.command(), "session.js"),
    };
    let script = folder.join(file);
    std::fs::write(&script, &code).expect("the session can be written");
    command.arg(&script).current_dir(javascript.folder());
    let output = Script::new(command, SESSION_TIMEOUT).run().expect("the session can be started");
    let shown = || format!("{code}\n{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert!(output.success, "{}", shown());
    let expected = expected_output(&session.code);
    assert!(!expected.is_empty(), "the session shows nothing:\n{code}");
    let printed: Vec<&str> = output.stdout.lines().collect();
    assert_eq!(printed, expected, "{}", shown());
}

fn sessions_of(page: &str) -> Vec<Session> {
    let page = std::fs::read_to_string(workspace_root().join(page)).expect("the page can be read");
    let mut sessions = Vec::new();
    let mut open: Option<Session> = None;
    for line in page.lines() {
        match (&mut open, line) {
            (Some(_), "```") => sessions.extend(open.take()),
            (Some(session), line) => session.code.push_str(&format!("{line}\n")),
            (None, "```python") => open = Some(Session { language: Language::Python, code: String::new() }),
            (None, "```javascript") => {
                open = Some(Session { language: Language::Javascript, code: String::new() });
            }
            _ => {}
        }
    }
    // `tests/packages` runs those that need no server.
    sessions.retain(|session| !session.code.contains("import photondb"));
    sessions
}

/// Returns the comments at the ends of lines that print.
fn expected_output(code: &str) -> Vec<String> {
    let prints = |line: &&str| line.contains("print(") || line.contains("console.log(");
    let comment = |line: &str| {
        let (_, comment) = line.rsplit_once("  # ").or_else(|| line.rsplit_once("  // "))?;
        Some(comment.trim().to_owned())
    };
    code.lines().filter(prints).filter_map(comment).collect()
}
