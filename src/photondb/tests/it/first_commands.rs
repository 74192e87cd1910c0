//! The help, and the mistakes of someone who meets the command line for the first time.

use std::path::Path;

use crate::support::{Fixture, Ran, binary, ran};

fn run(words: &str) -> Ran {
    let folder = tempfile::tempdir().expect("a folder");
    ran(binary(folder.path(), &words.split(' ').collect::<Vec<_>>()), "")
}

#[test]
fn the_help_lists_the_commands_and_leaves_the_options_to_serve() {
    for words in ["--help", "-h", "help"] {
        let help = run(words).output;
        assert!(help.lines().count() < 100, "{help}");
        assert!(help.contains("\n  query ") && help.contains("photondb serve --help"), "{help}");
    }

    // All options are still named and known without the word `serve`.
    let help = run("serve --help").output;
    let is_option = |line: &&str| line.starts_with("      --") || line.starts_with("  -");
    let long_name =
        |line: &str| line.split([' ', '[']).find(|word| word.starts_with("--")).map(str::to_owned);
    let options: Vec<String> = help.lines().filter(is_option).filter_map(long_name).collect();
    assert!(options.len() > 100, "{help}");

    let script = run("completions fish").output;
    let short_help = run("--help").output;
    for option in options {
        assert!(short_help.split_whitespace().any(|word| word == option), "{option}");
        let known = format!("-l {} ", option.trim_start_matches('-'));
        assert!(
            script.lines().any(|line| line.contains("needs_command") && line.contains(&known)),
            "{option}"
        );
    }
    assert!(run("--cache-size nonsense").errors.contains("invalid value 'nonsense' for '--cache-size"));
    assert!(run("query --help").output.contains("--config-file"));
}

#[test]
fn a_wrong_command_line_leads_to_the_right_one() {
    for (words, advice) in [
        ("start", "`photondb serve` starts"),
        ("stop", "Ctrl-C"),
        ("psql", "`photondb repl`"),
        ("tables", "`photondb table list`"),
        ("r.tableList()", "`photondb query`"),
        ("select 1", "`photondb query`"),
        ("sql select", "`photondb query`"),
        ("query select * from books", "in quotes"),
        ("query -p secret 1", "-p takes no value"),
        ("query --port 1 1", "-c HOST:PORT"),
        ("db ls", "`photondb db list`"),
        ("table remove books", "`photondb table drop`"),
        ("table show books", "`photondb table info`"),
        ("user add ann", "`photondb user create`"),
        ("key delete 1", "`photondb key revoke`"),
        ("create table books", "`photondb table create`"),
        ("dump shop.tar.gz", "needs -f"),
        ("export books", "needs -e"),
        ("serve data", "needs -d"),
        ("--port 1", "--driver-port"),
        ("-d shop query 1", "options follow the command: photondb query -d"),
        ("table list -d shop", "`--db NAME` selects a database, and `--data-dir DIR`"),
        ("status -d data", "`--data-dir DIR`"),
        ("serve --db shop", "`photondb db create`"),
        // The suggestions by spelling remain.
        ("qurey", "'query'"),
        ("--driver-prot 1", "--driver-port"),
    ] {
        let Ran { code, errors, .. } = run(words);
        assert_eq!(code, Some(2), "{words}: {errors}");
        assert!(errors.contains(advice), "{words}: {errors}");
    }
}

#[test]
fn a_directory_or_a_file_in_the_wrong_place_gets_a_hint() {
    let fixture = Fixture::start();
    let folder = tempfile::tempdir().expect("a folder");
    let folder: &Path = folder.path();
    assert_eq!(ran(binary(folder, &["create", "-d", "data"]), "").code, Some(0));
    std::fs::write(folder.join("q.txt"), "r.dbList()").expect("writes");

    for (words, hint) in [
        (&["query", "-d", "data", "r.tableList()"][..], "use --data-dir"),
        (&["query", "-d", "./elsewhere", "r.tableList()"], "use --data-dir"),
        (&["repl", "-d", "data"], "use --data-dir"),
        (&["query", "q.txt"], "name it with -f"),
    ] {
        let Ran { code, errors, .. } = fixture.command_with(folder, words, "r.tableList()");
        assert_eq!(code, Some(1), "{words:?}: {errors}");
        assert!(errors.contains(hint), "{words:?}: {errors}");
    }

    let misspelled = fixture.command_with(folder, &["query", "-d", "tset", "r.tableList()"], "");
    assert!(
        misspelled.errors.contains("`test`") && !misspelled.errors.contains("--data-dir"),
        "{misspelled:?}"
    );
}

#[cfg(feature = "sql")]
#[test]
fn the_port_of_postgresql_gets_a_hint() {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    let words = ["serve", "--in-memory", "--driver-port", "0", "--no-http-admin", "--postgres-port", "0"];
    let mut command = binary(Path::new("."), &words);
    let mut server = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("starts");
    let mut lines = BufReader::new(server.stdout.take().expect("is piped")).lines().map_while(Result::ok);
    let port = lines
        .find_map(|line| Some(line.strip_prefix("Listening for PostgreSQL clients on port ")?.to_owned()));

    let refused = port.map(|port| run(&format!("db list -c 127.0.0.1:{port}")));
    server.kill().expect("it runs");
    server.wait().expect("it ends");

    let Ran { code, errors, .. } = refused.expect("the server names its port");
    assert_eq!(code, Some(3), "{errors}");
    assert!(
        errors.contains("speaks another protocol\nhint: this may be the port of PostgreSQL's"),
        "{errors}"
    );
}

#[cfg(not(feature = "mcp"))]
#[test]
fn a_build_without_mcp_says_how_to_get_it() {
    let Ran { code, output, errors } = run("mcp");
    assert_eq!((code, output.as_str()), (Some(2), ""));
    assert!(errors.contains("--features mcp"), "{errors}");
}
