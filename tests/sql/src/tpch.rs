//! The tables and the 22 queries of TPC-H, from the crate `tpchgen`.

use std::fmt::Display;

use tpchgen::distribution::Distributions;
use tpchgen::generators::{
    CustomerGenerator, LineItemGenerator, NationGenerator, OrderGenerator, PartGenerator, PartSuppGenerator,
    RegionGenerator, SupplierGenerator,
};
use tpchgen::text::TextPool;

/// The statements that create the tables.
pub const SCHEMA: &str = include_str!("../tpch/schema.sql");

/// Comments are cut from this much text. The standard 300 MiB take a minute in a debug build.
const TEXT_BYTES: i32 = 1 << 20;

/// The values of each query's placeholders, and its limit.
const SUBSTITUTIONS: [(&str, Option<u32>); 22] = [
    ("90", None),
    ("15,BRASS,EUROPE", Some(100)),
    ("BUILDING,1995-03-15", Some(10)),
    ("1993-07-01", None),
    ("ASIA,1994-01-01", None),
    ("1994-01-01,0.06,24", None),
    ("FRANCE,GERMANY", None),
    ("BRAZIL,AMERICA,ECONOMY ANODIZED STEEL", None),
    ("green", None),
    ("1993-10-01", Some(20)),
    ("GERMANY,0.001", None),
    ("MAIL,SHIP,1994-01-01", None),
    ("special,requests", None),
    ("1995-09-01", None),
    ("1996-01-01", None),
    ("Brand#45,MEDIUM POLISHED,49,14,23,45,19,3,36,9", None),
    ("Brand#23,MED BOX", None),
    ("300", Some(100)),
    ("Brand#12,Brand#23,Brand#34,1,10,20", None),
    ("forest,1994-01-01,CANADA", None),
    ("SAUDI ARABIA", Some(100)),
    ("13,31,23,29,30,18,17", None),
];

/// The names of the tables, with their rows in the text format of `COPY`.
pub fn tables(scale: f64) -> [(&'static str, String); 8] {
    fn lines(rows: impl Iterator<Item = impl Display>) -> String {
        rows.map(|row| row.to_string().trim_end_matches('|').replace('|', "\t") + "\n").collect()
    }
    let distributions = Distributions::static_default();
    let text = &TextPool::new(TEXT_BYTES, distributions);
    macro_rules! rows {
        ($generator:ident $(, $scale:ident)?) => {
            lines($generator::new_with_distributions_and_text_pool($($scale, 1, 1,)? distributions, text).iter())
        };
    }
    [
        ("region", rows!(RegionGenerator)),
        ("nation", rows!(NationGenerator)),
        ("part", rows!(PartGenerator, scale)),
        ("supplier", rows!(SupplierGenerator, scale)),
        (
            "partsupp",
            without_repeated_keys(&lines(PartSuppGenerator::new_with_text_pool(scale, 1, 1, text).iter())),
        ),
        ("customer", rows!(CustomerGenerator, scale)),
        ("orders", rows!(OrderGenerator, scale)),
        ("lineitem", rows!(LineItemGenerator, scale)),
    ]
}

/// With few suppliers, the generator gives a part the same supplier twice.
fn without_repeated_keys(rows: &str) -> String {
    let mut keys = std::collections::HashSet::new();
    rows.split_inclusive('\n')
        .filter(|row| keys.insert(row.split('\t').take(2).collect::<Vec<_>>()))
        .collect()
}

/// The queries in their order, each as one statement of PostgreSQL.
pub fn queries() -> Vec<String> {
    let query = |(number, (values, limit)): (i32, (&str, Option<u32>))| {
        let template = tpchgen::q_and_a::queries::query(number).expect("TPC-H has 22 queries");
        let mut text = template.replace(" day (3)", " day").replace(":s", "");
        // Backwards, because `:1` is also the start of `:10`.
        for (position, value) in values.split(',').collect::<Vec<_>>().into_iter().enumerate().rev() {
            text = text.replace(&format!(":{}", position + 1), value);
        }
        let statements: Vec<_> = text.split(';').map(str::trim).collect();
        match (statements[0].strip_prefix("create view"), limit) {
            (Some(view), _) => format!("with{})\n{}", view.replacen(") as", ") as (", 1), statements[1]),
            (None, Some(limit)) => format!("{}\nlimit {limit}", statements[0]),
            (None, None) => statements[0].to_owned(),
        }
    };
    (1..).zip(SUBSTITUTIONS).map(query).collect()
}
