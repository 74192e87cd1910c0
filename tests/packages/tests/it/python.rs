//! The package for Python.

use std::process::Command;

use photondb_test_support::PythonClient;

use crate::project::{Project, examples, run};

const PYTHON: &str = "environment/bin/python";
const TOOLS: [&str; 2] = ["pytest==9.2.0", "numpy==2.2.6"];

/// Creates a virtual environment, and returns the command that installs into it.
fn pip_install(project: &Project) -> Command {
    run(project.command("python3").args(["-m", "venv", "--without-pip", "environment"]));
    let mut pip = project.command("python3");
    pip.args(["-m", "pip", "--python", PYTHON, "install", "--no-input"]);
    pip
}

fn python(project: &Project) -> Command {
    project.command(project.path(PYTHON))
}

fn check_installation(project: &Project) {
    let version = run(project.command(project.path("environment/bin/photondb")).arg("version"));
    assert!(version.contains(env!("CARGO_PKG_VERSION")), "{version}");
    project.run_examples(
        python(project),
        "readme.py",
        &examples("docs/guide/protocols.md", "python", "import photondb"),
    );
}

#[test]
#[ignore = "long run"]
fn the_wheel_of_a_release_works() {
    let project = Project::new();
    run(pip_install(&project).args(project.release("wheel")));
    project.add_scripts("python");
    let guide = examples("docs/guide/python.md", "python", "");
    let (tests, script): (Vec<_>, Vec<_>) =
        guide.into_iter().partition(|block| block.contains("import pytest"));
    project.run_examples(python(&project), "guide.py", &script);
    std::fs::write(project.path("test_guide.py"), tests.concat()).expect("written");
    let mut with_server = python(&project);
    with_server.arg(project.path("server.py"));
    project.run_examples(with_server, "replicas.py", &examples("docs/guide/replicas.md", "python", ""));
    let pytest =
        PythonClient::fetch_packages(&TOOLS.join("-").replace("==", "-"), &TOOLS).expect("fetched").command();
    let variables = pytest.get_envs().filter_map(|(name, value)| Some((name, value?)));
    run(python(&project).envs(variables).args(["-m", "pytest", "--quiet"]));
    project.check_recorded_answers(python(&project).arg("relay.py"));
    check_installation(&project);
}

#[test]
fn pip_installs_from_a_git_url() {
    let project = Project::new();
    let url = format!("{}#subdirectory=bindings/python", project.git_url());
    run(pip_install(&project).arg(url).envs([project.build_variable("libphotondb_python.so")]));
    check_installation(&project);
}
