//! The site of the manual, which `packaging/manual_site.py` builds.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_admin::{Browser, Specs};
use photondb_test_support::{Script, ScriptOutput, installed_program, workspace_root};

const TIMEOUT: Duration = Duration::from_secs(600);
const SCRIPT: &str = "packaging/manual_site.py";
const ICON: &str = "static/public/photon.svg";

fn build(project: &Path, output: &Path) -> ScriptOutput {
    let mut command = Command::new("python3");
    command.arg(project.join(SCRIPT)).arg(output).arg("--mdbook").arg(installed_program("mdbook", "mdbook"));
    Script::new(command, TIMEOUT).run().expect("Python can be started")
}

/// Builds the site of a project whose index lists only `a.md`.
fn build_pages(pages: &[(&str, &str)]) -> ScriptOutput {
    let project = tempfile::tempdir().expect("a temporary folder");
    let write = |name: &str, text: &str| {
        let path = project.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("the folder can be created");
        std::fs::write(path, text).expect("the file can be written");
    };

    for name in [SCRIPT, ICON] {
        write(name, &std::fs::read_to_string(workspace_root().join(name)).expect("the file can be read"));
    }
    write("docs/README.md", "# Index\n\n## Part\n\n| page | use |\n|---|---|\n| [A](a.md) | letters |\n");
    for (name, text) in pages {
        write(name, text);
    }
    build(project.path(), &project.path().join("site"))
}

#[test]
#[ignore = "long run; needs mdBook and Chromium"]
fn the_site_has_working_links_and_a_search() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let site = folder.path().join("site");
    let output = build(&workspace_root(), &site);
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);

    let browser = Browser::find().unwrap_or_else(|error| panic!("{error}"));
    let specs = Specs::open(browser).expect("Playwright can be fetched");
    // The test answers the requests for this address itself, with the files of the site.
    let output = specs.run("site.spec.ts", "http://site.test", &[("PHOTONDB_SITE", site.as_ref())], TIMEOUT);
    let output = output.expect("Playwright can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}

#[test]
#[ignore = "needs mdBook"]
fn broken_links_and_unlisted_pages_fail_the_build() {
    let sound =
        "# A\n\n[Up](README.md#part), [out](../NOTES.md#notes), [code](../packaging/manual_site.py)\n";
    let output = build_pages(&[("docs/a.md", sound), ("NOTES.md", "# Notes\n\n[Back](docs/a.md)\n")]);
    assert!(output.success, "{}", output.stderr);

    for (pages, complaint) in [
        (&[("docs/a.md", "# A\n\n[Up](README.md#nothing)\n")][..], "a.html: index.html#nothing"),
        (&[("docs/a.md", "# A\n\n![Picture](nothing.png)\n")], "a.html: nothing.png"),
        (&[("docs/a.md", "# A\n\n[Out](../nothing.rs)\n")], "nothing.rs"),
        (&[("docs/a.md", "# A\n"), ("docs/b.md", "# B\n")], "b.md"),
    ] {
        let output = build_pages(pages);
        assert!(!output.success && output.stderr.contains(complaint), "{complaint}: {}", output.stderr);
    }
}
