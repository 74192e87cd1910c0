//! A plan is cut off after each of its queries. Nobody may do more in that state, and the next run completes the work.

use std::collections::BTreeSet;

use photondb::Term;
use photondb_catalog::{Permission, Scope};
use photondb_datum::Datum;
use photondb_schema::{DataLoss, Files};

use crate::support::{Fixture, files, schema, shown};

/// The old rules of `posts` with the new ones of `rooms` would show the post in room 2. So would its old rules with its
/// renamed column.
fn before() -> Files {
    files(&[
        ("shop.toml", "grants = { ann = { read = true }, bob = { write = true } }"),
        ("shop/rooms.toml", "rules = { read = [{ field = 'id', value = 1 }] }\ngrants.ann.read = false"),
        (
            "shop/posts.toml",
            r#"
            columns = [{ name = "hidden", type = "boolean" }, { name = "big", type = "bigint", nullable = false }]
            unique_keys = [{ columns = ["big"] }]
            foreign_keys = [{ columns = ["room"], table = "rooms" }]
            views = [{ into = "counts", query = "r.table('posts').pluck('id')" }]
            indexes = { text = {}, size = { function = "post => post('text').count()" } }
            rules.read = [{ field = "room", references = "rooms", where = "(auth, post) => post('hidden').default(false).not()" }]
            "#,
        ),
        ("shop/counts.toml", "primary_key = '_key'\ngrants.ann.read = false"),
    ])
}

fn after() -> Files {
    files(&[
        ("shop.toml", "grants = { bob = { read = true } }"),
        ("shop/rooms.toml", "rules = { read = true }\ngrants.bob = { read = false, write = true }"),
        (
            "shop/notes.toml",
            r#"
            renamed_from = "posts"
            write_hook = "(context, old, row) => row"
            columns = [
              { name = "secret", renamed_from = "hidden", type = "boolean" },
              { name = "large", renamed_from = "big", type = "bigint", nullable = false },
            ]
            unique_keys = [{ columns = ["large"] }]
            foreign_keys = [{ columns = ["room"], table = "rooms", on_delete = "cascade" }]
            views = [{ into = "counts", query = "r.table('notes').pluck('id')" }]
            indexes.words = { renamed_from = "text", function = "note => note('text')" }
            indexes.size = { function = "note => note('text').count().mul(2)" }
            rules.read = [{ field = "id", value = 1 }]
            "#,
        ),
        ("shop/counts.toml", "primary_key = '_key'\ngrants.bob.read = false"),
        ("shop/salaries.toml", "grants = { ann = { read = false }, bob = { read = false, write = false } }"),
    ])
}

fn filled() -> Fixture {
    let fixture = Fixture::with(&before());
    fixture.run("r.db('shop').table('rooms').insert([{id: 1}, {id: 2}])");
    fixture.run(
        "r.db('shop').table('posts').insert([{id: 1, room: 1, text: 'a', big: '9007199254740993'}, \
         {id: 2, room: 2, text: 'b', big: 2}, {id: 3, room: 1, text: 'c', big: 3, hidden: true}])",
    );
    fixture
}

/// What users may do with the tables, and which rows a restricted one sees.
fn access(fixture: &Fixture) -> BTreeSet<String> {
    let state = fixture.0.state();
    let mut access = BTreeSet::new();
    for table in state.tables() {
        let label = table.name.replace("notes", "posts");
        for (name, permission) in
            ["ann", "bob"].into_iter().flat_map(|name| Permission::ALL.map(|it| (name, it)))
        {
            let grants = &state.user(name).expect("exists").grants;
            if grants.allows(permission, Scope::Table(table.database, table.id)) {
                access.insert(format!("{name} may {} {label}", permission.name()));
            }
        }

        let ids = Term::db("shop").table_of(&table.name).field("id");
        let query = ids.start_with(&[("auth", Datum::object([("uid", Datum::from("eve"))]).into())]);
        for id in fixture.0.query(&query).into_iter().flatten().flatten() {
            access.insert(format!("eve sees {} in {label}", id.print()));
        }
    }
    access
}

#[test]
#[ignore = "long run"]
fn every_interruption_is_safe_and_can_be_continued() {
    let whole = filled();
    let mut allowed = access(&whole);
    whole.apply(&after(), DataLoss::Refused).expect("applies");
    allowed.extend(access(&whole));
    let rows =
        "[r.db('shop').table('notes').orderBy('id').coerceTo('array'), r.db('shop').table('counts').count()]";
    assert_eq!(
        whole.json(rows),
        r#"[[{"id":1,"large":"0009007199254740993","room":1,"text":"a"},{"id":2,"large":2,"room":2,"text":"b"},{"id":3,"large":3,"room":1,"secret":true,"text":"c"}],3]"#
    );
    let seen: Vec<_> = allowed.iter().filter(|it| it.starts_with("eve")).collect();
    assert_eq!(seen, ["eve sees 1 in posts", "eve sees 1 in rooms", "eve sees 2 in rooms"]);

    let mut queries = 0;
    loop {
        let fixture = filled();
        let was_killed = fixture.apply_until_killed(&after(), DataLoss::Refused, queries);
        let excess: Vec<_> = access(&fixture).difference(&allowed).cloned().collect();
        assert!(excess.is_empty(), "after {queries} queries: {excess:?}");

        fixture
            .apply(&after(), DataLoss::Refused)
            .unwrap_or_else(|error| panic!("after {queries} queries: {error}"));
        assert_eq!(shown(&fixture.pull()), shown(&schema(&after()).write()), "after {queries} queries");
        assert_eq!(fixture.json(rows), whole.json(rows), "after {queries} queries");
        if !was_killed {
            break;
        }
        queries += 1;
    }
    assert!(queries > 20, "{queries}");
}
