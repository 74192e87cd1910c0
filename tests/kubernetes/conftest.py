"""Gives each step a namespace, runs it with and without the operator, and reports on failures."""

from collections.abc import Generator, Iterator

import pytest

# Its assertions then show their values, too. That must precede its imports.
pytest.register_assert_rewrite("harness")

from harness.confinement import assert_confined
from harness.namespace import Namespace
from harness.operator import Operator
from harness.release import Release
from harness.report import describe
from harness.settings import PROGRAM, STATE

NAMESPACE = pytest.StashKey[Namespace]()
MODES = [pytest.param("chart", marks=pytest.mark.chart), pytest.param("operator", marks=pytest.mark.operator)]


def pytest_sessionstart() -> None:
    assert_confined()
    if not PROGRAM.exists():
        raise pytest.UsageError("There is no image to test. Run `cluster load PROGRAM` first.")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A step that is marked with a mode runs only in that one."""
    marked = [mode for mode in MODES if metafunc.definition.get_closest_marker(str(mode.values[0]))]
    metafunc.parametrize("mode", marked or MODES)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and NAMESPACE in item.stash and report.when != "teardown":
        description = describe(item.stash[NAMESPACE])
        report.sections.append((f"Namespace {item.stash[NAMESPACE].name}", description))

        # pytest prints failures only when all steps have ended.
        (STATE / "failures").mkdir(exist_ok=True)
        (STATE / "failures" / item.name).write_text(f"{report.longreprtext}\n{report.capstdout}\n{description}")
    return report


@pytest.fixture
def namespace(request: pytest.FixtureRequest) -> Iterator[Namespace]:
    created = Namespace()
    request.node.stash[NAMESPACE] = created
    yield created
    created.remove()


@pytest.fixture
def operator(mode: str, namespace: Namespace) -> Iterator[Operator | None]:
    started = Operator(namespace) if mode == "operator" else None
    yield started
    if started:
        started.assert_never_forbidden()


@pytest.fixture
def release(namespace: Namespace, operator: Operator | None) -> Release:
    """A release that is not installed yet."""
    return Release(namespace, "db", operator)


@pytest.fixture
def running(release: Release) -> Release:
    """Three servers with a plain, a sharded and a partitioned table."""
    release.install()
    release.client().fill()
    return release
