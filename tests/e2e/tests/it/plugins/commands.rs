//! `photondb plugin`, its templates, the examples, dumps and backups.

use std::fs;
use std::path::Path;
use std::process::Command;

use photondb_test_support::{JavascriptClient, Server};
use serde_json::json;

use super::{NO_SERVER, PLUGINS, Site, command, examples, install, plugin};
use crate::reql::{ask, connect};

const COMPILER: &str = "assemblyscript@0.28.20";

fn assert_runs(command: &mut Command) {
    let output = command.output().expect("it can be started");
    assert!(output.status.success(), "{output:?}");
}

fn compile(folder: &Path, module: &Path, abort: &str) {
    let compiler =
        JavascriptClient::fetch_packages(COMPILER, &[COMPILER]).expect("the compiler can be fetched");
    let mut asc = Command::new(compiler.folder().join("node_modules/.bin/asc"));
    assert_runs(
        asc.current_dir(folder)
            .args("plugin.ts --optimize --runtime stub --outFile".split(' '))
            .arg(module)
            .args(["--use", &format!("abort={abort}")]),
    );
}

#[test]
#[ignore = "long run"]
fn the_examples_pass_and_their_modules_are_up_to_date() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for name in ["cjk", "slug", "units"] {
        assert!(
            command(&examples(), NO_SERVER, &format!("plugin test {name}"))
                .expect(name)
                .contains("examples passed")
        );
        if let Ok(committed) = fs::read(examples().join(name).join("plugin.wasm")) {
            let built = folder.path().join("plugin.wasm");
            compile(&examples().join(name), &built, "");
            assert!(
                fs::read(built).expect("a module") == committed,
                "run `npm run build` in examples/plugins"
            );
        }
    }
}

#[test]
#[ignore = "long run"]
fn the_templates_work() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |words: &str| command(folder.path(), NO_SERVER, words);
    for language in ["javascript", "assemblyscript", "rust"] {
        run(&format!("plugin new {language} --language {language}")).expect("it is created");
    }
    assert!(run("plugin new rust").expect_err("it exists").contains("exists already"));
    assert!(run("plugin new a.b").expect_err("a wrong name").contains("not a name"));
    assert!(run("plugin test rust").expect_err("it is not built").contains("build the module first"));
    let rust = folder.path().join("rust");
    assert_runs(Command::new(env!("CARGO")).current_dir(&rust).args([
        "test",
        "--offline",
        "--target-dir",
        "target",
    ]));
    compile(&folder.path().join("assemblyscript"), Path::new("plugin.wasm"), "photon/failAt");
    assert_eq!(
        run("plugin test assemblyscript").expect("it passes"),
        "assemblyscript@0.1.0: 2 examples passed\n"
    );

    let impure = "let calls = 0; const make = () => (calls++ ? 'again' : 'hello-world')";
    fs::write(folder.path().join("javascript/plugin.js"), impure).expect("it is written");
    let report = run("plugin test javascript/plugin.json").expect_err("it fails");
    for words in ["it is not pure", "expected the error \"no letters\"", "2 of 2 examples failed"] {
        assert!(report.contains(words), "{report}");
    }
}

#[test]
fn a_failed_upgrade_changes_nothing() {
    let mut site = Site::start();
    site.value(&install(&plugin("p", "number", "const f = (n) => n")));
    site.value("T.insert([{id: 1}, {id: 2}])");
    site.value("T.indexCreate('a', row => row('id').do(r.js('plugin:p.f')))");
    site.value("T.indexCreate('b', row => row('id').do(r.js('plugin:p.f')), {unique: true})");
    let before = site.value("T.indexWait()");
    let mut other_result = plugin("p@4.0.0", "number", "const f = String");
    other_result["functions"]["f"]["result"] = json!("string");
    for (version, words) in [
        (plugin("p@2.0.0", "number", "const f = () => 0"), "cannot upgrade index b of test.t"),
        (plugin("p@3.0.0", "string", "const f = String"), "no `f` with the same parameters"),
        (other_result, "no `f` with the same parameters and result"),
        (plugin("p@5.0.0", "number", "const f = () => typo"), "it would be empty"),
    ] {
        site.value(&install(&version));
        let report = site.command("plugin upgrade p").expect_err("it fails");
        assert!(report.contains(words), "{report}");
        assert_eq!(site.value("T.indexStatus()"), before);
    }
    assert!(
        site.command("plugin remove p --yes").expect_err("it is used").contains("index b of test.t uses it")
    );
    let listed = site.command("plugin list -o csv").expect("a list");
    assert!(
        listed.lines().count() == 6 && listed.contains("index a of test.t, index b of test.t"),
        "{listed}"
    );
}

#[test]
fn dumps_and_backups_contain_plugins() {
    let mut site = Site::start();
    site.install_example("slug");
    site.install_example("units");
    site.value("[T.insert({id: 'A b'}), T.indexCreate('i', row => row('id').do(r.js('plugin:slug.make'))), T.indexWait()]");
    for words in [
        "dump -f all.tar.gz",
        "dump -f table.tar.gz -e test.t",
        "restore all.tar.gz --force",
        "backup --into backups",
        "restore backups --data-dir backup",
    ] {
        site.command(words).expect(words);
    }
    for (name, restore, plugins) in [
        ("all", Some("restore all.tar.gz"), json!(["slug", "units"])),
        ("chosen", Some("restore all.tar.gz -i test.t"), json!(["slug"])),
        ("table", Some("restore table.tar.gz"), json!(["slug"])),
        ("backup", None, json!(["slug", "units"])),
    ] {
        let server = Server::start(&site.folder.path().join(name)).expect("the server starts");
        if let Some(words) = restore {
            command(site.folder.path(), server.port(), words).expect(words);
        }
        let connection = &mut connect(&server);
        assert_eq!(ask(connection, &format!("{PLUGINS}.orderBy('name')('name')")), plugins, "{name}");
        ask(connection, "r.table('t').insert({id: 'a B'})");
        assert_eq!(ask(connection, "r.table('t').getAll('a-b', {index: 'i'}).count()"), 2, "{name}");
    }
}

#[test]
fn a_restore_applies_all_settings_despite_failed_indexes() {
    let mut site = Site::start();
    site.value(&install(&plugin("p", "number", "function f() { for (;;); }")));
    site.value("T.insert([{id: 1, n: 1}, {id: 2, n: 1}])");
    site.value("T.indexCreate('endless', row => row('n').do(r.js('plugin:p.f')))");
    site.value("T.indexCreate('twice', row => row('n'), {unique: true})");
    site.value("T.setWriteHook((context, old, row) => r.error('frozen'))");
    site.value("r.tableCreate('u', {foreign_keys: [{columns: ['p'], table: 't'}], checks: [{name: 'positive', function: `row => row('n').gt(0)`}]})");
    site.command("dump -f all.tar.gz").expect("a dump");
    site.value("[r.tableDrop('u'), r.tableDrop('t')]");
    let report = site.command("restore all.tar.gz").expect_err("the indexes fail");
    assert!(report.contains("`endless`") && report.contains("`twice`"), "{report}");
    site.refuses("T.insert({})", "frozen");
    site.refuses("r.table('u').insert({p: 1, n: 0})", "positive");
    assert_eq!(site.value("r.table('u').config()('foreign_keys').count()"), 1);
}
