//! Queries in their wire form.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_reql::encode;
use photondb_reql::text::TextQuery;

use crate::documents::Documents;
use crate::popularity::Zipf;

/// The database of all benchmarks.
pub const DATABASE: &str = "bench";
/// The table of large documents, with indexes on `n` and `score`.
pub const TABLE: &str = "docs";
/// The table of small documents.
pub const TABLE_SMALL: &str = "small";

/// The table of as many small documents as there are large ones, with an index on `k`.
pub const TABLE_EVENTS: &str = "events";
/// The primary key of a document of 1 MB in the table of small documents.
pub const LARGE_KEY: &str = "large";

/// Number of documents in a batch.
const BATCH: u64 = 200;

/// The kind of load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Many short queries on many connections.
    Point,
    /// Queries that read many documents, on few connections.
    Scan,
}

/// A workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The name on the command line and in tables.
    pub name: &'static str,
    /// The kind of load.
    pub kind: Kind,
    /// A description of one line.
    pub about: &'static str,
    query: fn(&mut QueryMaker) -> String,
}

/// All workloads in the order of the table.
pub static WORKLOADS: &[Workload] = &[
    point("const", "the number 1: what a query costs at least", |_| "1".to_owned()),
    point("read_pk", "a document by its primary key", |maker| {
        let key = maker.uniform_key();
        maker.get(&key)
    }),
    point("insert_soft", "a document of 1.1 kB, soft durability", |maker| maker.insert("soft")),
    point("insert_hard", "the same, durable", |maker| maker.insert("hard")),
    point("insert_small_soft", "a document of 90 bytes, soft durability", |maker| {
        let document = maker.documents.small(maker.fresh.fetch_add(1, Ordering::Relaxed));
        format!(r#"[56,[{},{document}],{{"durability":"soft"}}]"#, table(TABLE_SMALL))
    }),
    point("batch_insert_200", "200 documents of 90 bytes", |maker| {
        let first = maker.fresh.fetch_add(BATCH, Ordering::Relaxed);
        let documents: Vec<String> = (first..first + BATCH).map(|n| maker.documents.small(n)).collect();
        format!(r#"[56,[{},[2,[{}]]],{{"durability":"soft"}}]"#, table(TABLE_SMALL), documents.join(","))
    }),
    point("update_soft", "one field of a document, soft durability", |maker| maker.update("soft")),
    point("update_hard", "the same, durable", |maker| maker.update("hard")),
    point("incr_soft", "a counter, by a function", |maker| {
        let key = maker.uniform_key();
        let document = maker.get(&key);
        let count = r#"{"c":[24,[[92,[[31,[[10,[1]],"c"]],0]],1]]}"#;
        format!(r#"[53,[{document},[69,[[2,[1]],{count}]]],{{"durability":"soft"}}]"#)
    }),
    point("ycsb_a", "half reads, half updates", |maker| maker.mix(50)),
    point("ycsb_b", "95 % reads, 5 % updates", |maker| maker.mix(95)),
    point("ycsb_c", "reads", |maker| maker.mix(100)),
    point("ycsb_d", "95 % reads of new documents, 5 % inserts", |maker| {
        if maker.percent() >= 95 {
            return maker.insert("soft");
        }
        let age = maker.popular_rank();
        let key = Documents::key(maker.count - 1 - age);
        maker.get(&key)
    }),
    point("ycsb_e", "95 % short ranges, 5 % inserts", |maker| {
        if maker.percent() >= 95 {
            return maker.insert("soft");
        }
        let first = maker.popular();
        let limit = 1 + maker.documents.below(100);
        format!("[71,[{},{limit}]]", range(first, maker.count))
    }),
    point("ycsb_f", "half reads, half read-modify-writes", |maker| {
        if maker.percent() < 50 {
            return maker.mix(100);
        }
        let key = Documents::key(maker.popular());
        let document = maker.get(&key);
        let field = maker.documents.text(5);
        let change = format!(r#"{{"field3":[24,[[31,[[10,[1]],"field3"]],"{field}"]]}}"#);
        let cut = r#"{"field3":[30,[[31,[[10,[1]],"field3"]],0,85]]}"#;
        let change = if maker.documents.below(2) == 0 { change } else { cut.to_owned() };
        format!(r#"[53,[{document},[69,[[2,[1]],{change}]]],{{"durability":"soft"}}]"#)
    }),
    point("get_all_idx", "count of one row by an index", |maker| {
        let n = maker.uniform();
        format!(r#"[43,[[78,[{},{n}],{{"index":"n"}}]]]"#, table(TABLE))
    }),
    point("range_100", "100 documents by primary key, 110 kB", |maker| {
        let first = maker.documents.below(maker.count.saturating_sub(100).max(1));
        range(first, first + 100)
    }),
    point("order_by_idx_limit_10", "ten documents in the order of an index", |maker| {
        let score = maker.documents.below(5000);
        let between = format!(r#"[182,[{},{score},[181,[]]],{{"index":"score"}}]"#, table(TABLE));
        format!(r#"[71,[[41,[{between}],{{"index":"score"}}],10]]"#)
    }),
    scan("filter_count", "count of the documents that a filter lets through", |maker| {
        let least = maker.documents.below(1000);
        let predicate = format!(r#"[69,[[2,[1]],[21,[[31,[[10,[1]],"k"]],{least}]]]]"#);
        format!("[43,[[39,[{},{predicate}]]]]", table(TABLE))
    }),
    scan("group_sum", "a sum for each of 50 groups", |_| {
        format!(r#"[145,[[144,[{},"tag"]],"score"]]"#, table(TABLE))
    }),
    scan("map_reduce", "a sum by map and reduce", |_| {
        let map = format!(r#"[38,[{},[69,[[2,[1]],[31,[[10,[1]],"score"]]]]]]"#, table(TABLE));
        format!("[37,[{map},[69,[[2,[2,3]],[24,[[10,[2]],[10,[3]]]]]]]]")
    }),
    point("count", "the number of documents", |_| format!("[43,[{}]]", table(TABLE))),
    scan("pluck_scan", "two fields of every document", |_| format!(r#"[33,[{},"n","k"]]"#, table(TABLE))),
    scan("full_scan", "every document", |_| table(TABLE)),
    scan("order_by_mem", "the first 100 in an order without an index", |_| {
        format!(r#"[71,[[41,[[33,[{},"id","score"]],"score"]],100]]"#, table(TABLE))
    }),
    scan("eq_join_1000", "1,000 documents joined with their table", |_| {
        let left = format!("[71,[{},1000]]", table(TABLE));
        format!(r#"[43,[[50,[{left},"n",{}],{{"index":"n"}}]]]"#, table(TABLE))
    }),
    point("strings", "the words of a text in upper case", |maker| {
        maker.reql("r.expr('the quick brown fox jumps').split(' ').map(word => word.upcase())")
    }),
    point("script", "a sum in JavaScript", |maker| maker.reql("r.js('1 + 1')")),
    point("table_info", "the description of a table", |maker| {
        maker.reql("r.db('bench').table('docs').info()")
    }),
    point("large_field", "one field of a document of 1 MB", |maker| {
        maker.reql("r.db('bench').table('small').get('large')('n')")
    }),
    scan("match_text", "count of the documents that contain a text", |maker| {
        maker.reql("r.db('bench').table('docs').filter(doc => doc('field0').match('abc')).count()")
    }),
    scan("match_keywords", "count of the documents that match one of 20 expressions", |maker| {
        maker.reql(
            "r.db('bench').table('docs').filter(doc => r.expr(['a[bc]d', 'a[bd]e', 'a[be]f', 'a[bf]g', 'a[bg]h', \
             'b[cd]e', 'b[ce]f', 'b[cf]g', 'b[cg]h', 'b[ch]i', 'c[de]f', 'c[df]g', 'c[dg]h', 'c[dh]i', 'c[di]j', \
             'd[ef]g', 'd[eg]h', 'd[eh]i', 'd[ei]j', 'd[ej]k']).contains(word => doc('field0').match(word))).count()",
        )
    }),
    scan("match_row", "count of the documents that match an expression of their own", |maker| {
        maker.reql(
            "r.db('bench').table('docs').filter(doc => doc('field0').match(doc('tag').add('.*z'))).count()",
        )
    }),
    scan("match_unique", "count of 10,000 documents that each have another expression", |maker| {
        maker.reql("r.db('bench').table('docs').limit(10000).filter(doc => doc('field0').match(doc('id').add('.*z'))).count()")
    }),
    scan("captured_part", "count of the points in a circle around a variable", |maker| {
        maker.reql(
            "r.point(50, 0).do(center => r.db('bench').table('docs').filter(doc => r.circle(center, 1000000) \
             .intersects(r.point(doc('k').div(10), 0))).count())",
        )
    }),
    scan("constant_part", "count of the points in a circle that the filter computes", |maker| {
        maker.reql(
            "r.db('bench').table('docs').filter(doc => r.circle([50, 0], 1000000).intersects(r.point( \
             doc('k').div(10), 0))).count()",
        )
    }),
    scan("fold_append", "an array of 10,000 numbers, built one by one", |maker| {
        maker.reql("r.range(10000).fold([], (all, n) => all.append(n)).count()")
    }),
    scan("fold_field", "the same in a field of an object", |maker| {
        maker.reql("r.range(10000).fold({all: []}, (sum, n) => sum.merge({all: sum('all').append(n)}))('all').count()")
    }),
    scan("group_rows", "50,000 rows in 50 groups, counted", |maker| {
        maker.reql(
            "r.db('bench').table('docs').limit(50000).group('tag').ungroup().map(group => group('reduction').count())",
        )
    }),
    scan("order_by_nth", "the 1,000th document in an order without an index", |maker| {
        maker.reql("r.db('bench').table('docs').orderBy('score').nth(1000)('id')")
    }),
    scan("distinct_index", "count of the 1,000 values of an index", |maker| {
        maker.reql("r.db('bench').table('events').distinct({index: 'k'}).count()")
    }),
    scan("distinct_rows", "count of the different documents", |maker| {
        maker.reql("r.db('bench').table('events').without('id', 'n').distinct().count()")
    }),
];

/// Returns the workload with a name.
pub fn workload(name: &str) -> Option<&'static Workload> {
    WORKLOADS.iter().find(|workload| workload.name == name)
}

const fn point(name: &'static str, about: &'static str, query: fn(&mut QueryMaker) -> String) -> Workload {
    Workload { name, kind: Kind::Point, about, query }
}

const fn scan(name: &'static str, about: &'static str, query: fn(&mut QueryMaker) -> String) -> Workload {
    Workload { name, kind: Kind::Scan, about, query }
}

fn table(name: &str) -> String {
    format!(r#"[15,[[14,["{DATABASE}"]],"{name}"]]"#)
}

fn range(first: u64, end: u64) -> String {
    format!(r#"[182,[{},"{}","{}"]]"#, table(TABLE), Documents::key(first), Documents::key(end))
}

/// Creates the queries of one connection.
pub struct QueryMaker {
    documents: Documents,
    zipf: Arc<Zipf>,
    /// Number of loaded documents.
    count: u64,
    /// Number of the next new document, shared by all connections.
    fresh: Arc<AtomicU64>,
    /// Queries in ReQL with their wire form.
    encoded: HashMap<&'static str, String>,
}

impl QueryMaker {
    /// Creates queries for `count` loaded documents. New documents are numbered by `fresh`.
    pub fn new(seed: u64, count: u64, zipf: Arc<Zipf>, fresh: Arc<AtomicU64>) -> Self {
        let encoded = HashMap::new();
        Self { documents: Documents::new(seed), zipf, count: count.max(1), fresh, encoded }
    }

    /// Returns the next query of a workload in its wire form.
    pub fn next(&mut self, workload: &Workload) -> String {
        format!("[1,{},{{}}]", (workload.query)(self))
    }

    /// Returns the wire form of a query in ReQL.
    fn reql(&mut self, text: &'static str) -> String {
        let encode = || {
            let query = TextQuery::parse(text).expect("a valid query");
            String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text")
        };
        self.encoded.entry(text).or_insert_with(encode).clone()
    }

    fn percent(&self) -> u64 {
        self.documents.below(100)
    }

    fn uniform(&self) -> u64 {
        self.documents.below(self.count)
    }

    fn uniform_key(&self) -> String {
        Documents::key(self.uniform())
    }

    fn popular_rank(&self) -> u64 {
        const STEPS: u64 = 1 << 53;
        self.zipf.rank(self.documents.below(STEPS) as f64 / STEPS as f64).min(self.count - 1)
    }

    fn popular(&self) -> u64 {
        self.zipf.scatter(self.popular_rank()).min(self.count - 1)
    }

    fn get(&self, key: &str) -> String {
        format!(r#"[16,[{},"{key}"]]"#, table(TABLE))
    }

    fn insert(&self, durability: &str) -> String {
        let document = self.documents.large(self.fresh.fetch_add(1, Ordering::Relaxed));
        format!(r#"[56,[{},{document}],{{"durability":"{durability}"}}]"#, table(TABLE))
    }

    fn update(&self, durability: &str) -> String {
        let (document, field) = (self.get(&self.uniform_key()), self.documents.field());
        format!(r#"[53,[{document},{{"field3":"{field}"}}],{{"durability":"{durability}"}}]"#)
    }

    /// Returns a read or an update of a document chosen by popularity. `reads` is the percentage of
    /// reads.
    fn mix(&self, reads: u64) -> String {
        let document = self.get(&Documents::key(self.popular()));
        if self.percent() < reads {
            return document;
        }
        let field = self.documents.field();
        format!(r#"[53,[{document},{{"field3":"{field}"}}],{{"durability":"soft"}}]"#)
    }
}
