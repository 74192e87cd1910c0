//! Random pairs of schemas: `apply` and then `pull` gives the files back, and keeps the rows.

use fastrand::Rng;
use photondb_schema::{DataLoss, Files};

use crate::support::{Fixture, schema, shown};

const TABLES: [&str; 3] = ["con", "Orders", "orders"];

/// The names in a schema that can be renamed.
#[derive(Clone, Copy)]
struct Names {
    /// Follows the name of a table.
    suffix: &'static str,
    column: &'static str,
    index: &'static str,
}

const FIRST_NAMES: Names = Names { suffix: "", column: "title", index: "lookup" };

/// What a schema has of one of [`TABLES`].
#[derive(Clone, Copy)]
struct Table {
    stem: &'static str,
    names: Names,
    has_unique_number: bool,
}

impl Table {
    fn name(self) -> String {
        format!("{}{}", self.stem, self.names.suffix)
    }

    /// Rows that meet all declarations of all schemas.
    fn rows(self) -> String {
        format!(
            "r.expr([1, 2, 3]).map(n => ({{id: n, n: n, parent: 1, {}: r.expr('word').add(n.coerceTo('string')), owner: 'ann', \
             tags: ['a', 'b'], place: r.point(n, 50), vec: [n, 1], at: r.time(2200, 1, n, 'Z'), free: {{a: null}}, \
             since: null}}))",
            self.names.column
        )
    }
}

struct Generator(Rng);

impl Generator {
    fn one(&mut self, choices: &[&str]) -> String {
        choices[self.0.usize(..choices.len())].to_owned()
    }

    /// One of some choices in half of the cases, or else nothing.
    fn maybe(&mut self, choices: &[&str]) -> String {
        if self.0.bool() { self.one(choices) } else { String::new() }
    }

    /// Some of `choices`, as a list of TOML in a random order.
    fn list(&mut self, key: &str, mut choices: Vec<String>) -> String {
        choices.retain(|choice| !choice.is_empty());
        self.0.shuffle(&mut choices);
        format!("{key} = [{}]", choices.join(", "))
    }

    fn tables(&mut self, earlier: &[Table]) -> Vec<Table> {
        let mut tables = Vec::new();
        for stem in TABLES {
            let mut names = FIRST_NAMES;
            if earlier.iter().any(|table| table.stem == stem) {
                names.suffix = ["", "", "-2"][self.0.usize(..3)];
                names.column = ["title", "title", "heading"][self.0.usize(..3)];
                names.index = ["lookup", "search"][self.0.usize(..2)];
            }
            if tables.is_empty() || self.0.u8(..5) > 0 {
                tables.push(Table { stem, names, has_unique_number: self.0.bool() });
            }
        }
        tables
    }

    fn files(&mut self, tables: &[Table]) -> Files {
        let kind = self.maybe(&["sql = { kind = 'database' }"]);
        let mut files = Files::from([("shop.toml".to_owned(), format!("{kind}\n{}", self.grants()))]);
        for (position, table) in tables.iter().enumerate() {
            let mut lines = vec![format!("name = '{}'", table.name()), "long_keys = true".to_owned()];
            if !table.names.suffix.is_empty() {
                lines.push(format!("renamed_from = '{}'", table.stem));
            }
            lines.extend(self.declarations(*table, tables[0]));
            lines.extend(self.derived(position, *table, &mut files));
            lines.extend(self.settings(position, *table, tables[0]));
            lines.push(self.grants());
            lines.extend(self.indexes(table.names));
            files.insert(format!("shop/{position}.toml"), lines.join("\n"));
        }
        files
    }

    fn grants(&mut self) -> String {
        let choices =
            ["{ read = true }", "{ read = false, write = true }", "{ config = true, delete = false }"];
        let users =
            ["ann", "bob"].map(|user| format!("{user} = {}", self.one(&[&choices[..], &["{}"]].concat())));
        format!("grants = {{ {} }}", users.join(", "))
    }

    fn declarations(&mut self, table: Table, first: Table) -> Vec<String> {
        let column = table.names.column;
        let options = self.one(&[
            "type = 'text'",
            "type = 'varchar(20)', nullable = false",
            "type = 'text', default = \"it's\"",
        ]);
        let title = match column {
            "title" => self.maybe(&[&format!("{{ name = 'title', {options} }}")]),
            _ => format!("{{ name = '{column}', renamed_from = 'title', {options} }}"),
        };
        let columns = vec![
            title,
            self.maybe(&[
                "{ name = 'id', type = 'serial' }",
                "{ name = 'id', type = 'int', identity = true, start = 9 }",
            ]),
            self.maybe(&[
                "{ name = 'n', type = 'numeric(8,2)', default = 1.5 }",
                "{ name = 'n', type = 'bigint' }",
            ]),
            self.maybe(&["{ name = 'at', type = 'timestamptz', default_function = '() => r.now()' }"]),
            self.maybe(&["{ name = 'since', type = 'timestamptz', default = 2030-01-31T09:30:00Z }"]),
            self.maybe(&["{ name = 'owner', type = 'text', generator = 'ulid' }"]),
            self.maybe(&[
                "{ name = 'free', type = 'jsonb', default = { a = { '$value' = 'null' }, 'b c' = [1e300] } }",
            ]),
        ];
        let checks = vec![
            self.maybe(&[
                "{ name = 'a', function = 'row => row(\"n\").gt(0)' }",
                "{ name = 'a', function = 'x => true' }",
            ]),
            self.maybe(&[&format!("{{ name = 'b', function = \"row =>\\n\\trow('{column}').ne('')\" }}")]),
        ];

        let mut unique_keys = vec![self.maybe(&[
            &format!("{{ name = 'key', columns = ['{column}'] }}"),
            "{ name = 'key', columns = ['owner', 'n'] }",
        ])];
        if table.has_unique_number {
            unique_keys.push(self.one(&["{ columns = ['n'] }", "{ name = 'number', columns = ['n'] }"]));
        }
        let references =
            if first.has_unique_number { self.maybe(&[", references = ['n']"]) } else { String::new() };
        let action = self.maybe(&[
            ", on_delete = 'cascade'",
            ", on_update = 'set_null'",
            ", deferred = { initially = true }",
        ]);
        let foreign_key =
            format!("{{ columns = ['parent'], table = '{}'{references}{action} }}", first.name());
        let foreign_keys = vec![self.maybe(&[&foreign_key])];

        let lists = [
            ("columns", columns),
            ("checks", checks),
            ("unique_keys", unique_keys),
            ("foreign_keys", foreign_keys),
        ];
        lists.into_iter().map(|(key, entries)| self.list(key, entries)).collect()
    }

    fn derived(&mut self, position: usize, table: Table, files: &mut Files) -> Vec<String> {
        let mut lines = Vec::new();
        if self.0.bool() {
            let rest =
                self.one(&[&format!("pluck('id', '{}')", table.names.column), "group('owner').count()"]);
            lines.push(format!(
                "views = [{{ into = 'view{position}', query = \"r.table('{}').{rest}\" }}]",
                table.name()
            ));
            let key = if rest.starts_with("pluck") { "_key" } else { "id" };
            let settings = self.maybe(&["rules = { read = true }", "indexes = { n = {} }"]);
            files.insert(
                format!("shop/view{position}.toml"),
                format!("primary_key = '{key}'\n{settings}\n{}", self.grants()),
            );
        }
        if self.0.u8(..3) == 0 {
            let every = self.one(&["60", "3600"]);
            lines.push(format!(
                "rollups = [{{ into = 'sums{position}', time = 'at', every = {every}, fields = ['n'] }}]"
            ));
            files.insert(format!("shop/sums{position}.toml"), self.grants());
        }
        lines
    }

    fn settings(&mut self, position: usize, table: Table, first: Table) -> Vec<String> {
        let relation = format!("relations = {{ up = {{ field = 'parent', table = '{}' }} }}", first.name());
        let mut lines = vec![
            self.maybe(&["durability = 'soft'", "durability = 'hard'"]),
            self.maybe(&["write_acks = 'single'"]),
            self.maybe(&["data = { team = 'a', nothing = { '$value' = 'null' } }", "data = { list = [[1], {}] }"]),
            self.maybe(&["change_log = {}", "change_log = { keep_seconds = 600 }"]),
            self.maybe(&["merge = { likes = 'counter' }", "merge = { tags = 'set' }"]),
            self.maybe(&["sql = { comment = \"two\\nlines\" }", "sql = { infers_columns = true }"]),
            self.maybe(&[
                "write_hook = '(c, before, after) => after'",
                "write_hook = 'function (c, o, n) { return r.branch(n.eq(null), null, n.merge({stamp: 0.1234567891})) }'",
            ]),
            self.maybe(&[
                &format!("graphql = {{ name = 'list{position}', fields = {{ n = 'Float' }} }}"),
                &format!("graphql = {{ name = 'all{position}', fields = {{}}, {relation} }}"),
            ]),
            self.maybe(&[
                "rules = { owner = 'owner', rows_max = 10 }",
                &format!("rules = {{ read = [{{ field = '{}', value = 'word1' }}], insert = true }}", table.names.column),
                &format!(
                    "rules = {{ with = {{ ids = \"auth => r.table('{}')('id')\" }}, read = [{{ field = 'id', auth = 'ids' }}] }}",
                    first.name()
                ),
            ]),
        ];

        // Foreign keys refer to the first table.
        if position > 0 {
            lines.push(self.maybe(&["ttl = { field = 'at' }", "ttl = { field = 'at', seconds = 60 }"]));
        }
        lines
    }

    fn indexes(&mut self, names: Names) -> Vec<String> {
        let former = if names.index == "lookup" { "" } else { ", renamed_from = 'lookup'" };
        let function =
            self.one(&[&format!("d => d('{}').downcase()", names.column), "d => [d('n'), '\\\\u0022\\\\n']"]);
        vec![
            "[indexes]".to_owned(),
            self.maybe(&[&format!("{} = {{ function = \"{function}\"{former} }}", names.index)]),
            self.maybe(&["tags = { multi = true }", "tags = {}"]),
            self.maybe(&["place = { geo = true }"]),
            self.maybe(&["double = { function = 'd => d(\"n\").mul(2)', unique = true }"]),
            self.maybe(&[&format!(
                "words = {{ function = \"d => ({{text: d('{}'), language: 'english'}})\" }}",
                names.column
            )]),
            self.maybe(&["near = { function = \"d => ({vector: d('vec'), dimensions: 2})\" }"]),
        ]
    }
}

fn check_pair(seed: u64) {
    let mut generator = Generator(Rng::with_seed(seed));
    let first_tables = generator.tables(&[]);
    let first = generator.files(&first_tables);
    let second_tables = generator.tables(&first_tables);
    let second = generator.files(&second_tables);
    let context = format!("seed {seed}\n{}\n=== becomes\n{}", shown(&first), shown(&second));

    let fixture = Fixture::with(&first);
    assert_eq!(shown(&fixture.pull()), shown(&schema(&first).write()), "{context}");
    for table in &first_tables {
        fixture.run(&format!(
            "r.db('shop').table('{}').insert({}, {{ignoreWriteHook: true}})",
            table.name(),
            table.rows()
        ));
    }

    if generator.0.bool() {
        fixture.apply_until_killed(&second, DataLoss::Allowed, generator.0.usize(..30));
    }
    fixture.apply(&second, DataLoss::Allowed).unwrap_or_else(|error| panic!("{error}\n{context}"));
    let pulled = fixture.pull();
    assert_eq!(shown(&pulled), shown(&schema(&second).write()), "{context}");
    assert_eq!(schema(&pulled).write(), pulled, "{context}");

    for table in &second_tables {
        let is_kept = first_tables.iter().any(|earlier| earlier.stem == table.stem);
        let expected = fixture.json(&if is_kept { table.rows() } else { "r.expr([])".to_owned() });
        assert_eq!(
            fixture.json(&format!("r.db('shop').table('{}').orderBy('id').coerceTo('array')", table.name())),
            expected,
            "{context}"
        );
    }
}

#[test]
fn applied_files_are_pulled_again_and_rows_stay() {
    let first = photondb_sample::seed();
    for pair in 0..photondb_sample::size(8, 400, "pairs of schemas") {
        let seed = first.wrapping_add(pair);
        println!("seed {seed}");
        check_pair(seed);
    }
}
