import pytest


@pytest.fixture(scope="session")
def photondb_template(photondb_template):
    photondb_template.run("r.tableCreate('t')")
    photondb_template.run("r.table('t').indexCreate('n')")
    photondb_template.run("r.table('t').insert(r.range(500).map(n => ({id: n, n: n.mod(10)})))")
    photondb_template.run("r.table('t').indexWait()")
    return photondb_template


@pytest.fixture
def db(photondb):
    return photondb
