//! Tables with many nulls and repeated values, and with all kinds of keys and indexes.

use super::Generator;

const INDEXES_MAX: usize = 5;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Type {
    Integer,
    BigInteger,
    Decimal,
    Float,
    Text,
    Boolean,
    Date,
    Timestamp,
}

impl Type {
    /// Each type with the letter that stands for it in templates and names its column.
    pub(super) const LETTERS: [(&str, Self); 8] = [
        ("i", Self::Integer),
        ("l", Self::BigInteger),
        ("n", Self::Decimal),
        ("f", Self::Float),
        ("s", Self::Text),
        ("b", Self::Boolean),
        ("d", Self::Date),
        ("t", Self::Timestamp),
    ];

    pub(super) fn name(self) -> &'static str {
        ["int", "bigint", "numeric(12, 2)", "float8", "text", "bool", "date", "timestamp"][self as usize]
    }

    /// Equal values look the same, and sums of floats are exact, so the order of rows does not show in results.
    pub(super) fn literals(self) -> &'static [&'static str] {
        match self {
            Self::Integer => &["1", "0", "2", "3", "5", "(-1)"],
            Self::BigInteger => &[
                "1::int8",
                "2::int8",
                "0::int8",
                "4000000000",
                "9007199254740993",
                "(-9007199254740993)",
                "(-9007199254740995)",
            ],
            Self::Decimal => &["1.00", "0.00", "2.50", "2.00", "10.01", "(-0.75)"],
            Self::Float => &["1::float8", "0::float8", "2.5::float8", "(-0.25)::float8"],
            Self::Text => &["text 'a'", "text ''", "text 'ab'", "text 'B'", "text 'b '", "text 'é'"],
            Self::Boolean => &["true", "false"],
            Self::Date => {
                &["date '2024-02-29'", "date '2024-03-01'", "date '1969-12-31'", "date '2025-01-31'"]
            }
            Self::Timestamp => &[
                "timestamp '2024-02-29'",
                "timestamp '2024-02-29 00:00:00.000001'",
                "timestamp '1969-12-31 23:59:59.5'",
            ],
        }
    }
}

/// An expression that is in scope, usually the name of a column.
pub(super) type Column = (String, Type);

#[derive(Clone)]
pub(super) struct Relation {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
}

impl Generator {
    pub(super) fn any_type(&mut self) -> Type {
        if self.chance(35) { Type::Integer } else { self.pick(&Type::LETTERS).1 }
    }

    pub(super) fn literal(&mut self, value_type: Type, null_percent: u32) -> String {
        if self.chance(null_percent) {
            format!("NULL::{}", value_type.name())
        } else {
            self.pick(value_type.literals()).to_owned()
        }
    }

    /// The statements that create and fill the small tables.
    pub(super) fn tables(&mut self) -> Vec<String> {
        let leading = self.pick(&Type::LETTERS).0;
        let shapes = [
            ("keyed", &["id"][..], 10),
            ("paired", &[leading, "id"], 8),
            ("heap", &[], 6),
            ("tiny", &["id"], self.random.usize(..3)),
        ];
        self.create(&shapes)
    }

    /// The statements that create and fill the large tables.
    pub(super) fn large_tables(&mut self) -> Vec<String> {
        let small_count = self.relations.len();
        let leading = self.pick(&Type::LETTERS).0;
        let statements =
            self.create(&[("large_keyed", &["id"], 300), ("large_paired", &[leading, "id"], 200)]);
        self.large_tables = self.relations.split_off(small_count);
        statements
    }

    /// Adds tables, each with a name, a primary key and a number of rows.
    fn create(&mut self, shapes: &[(&str, &[&str], usize)]) -> Vec<String> {
        let mut statements = Vec::new();
        for &(name, key, rows) in shapes {
            let columns: Vec<_> = [("id", Type::Integer)].into_iter().chain(Type::LETTERS).collect();
            let required: Vec<_> =
                columns.iter().map(|(column, _)| key.contains(column) || self.chance(20)).collect();
            let definition = |((column, value_type), is_required): (&(&str, Type), &bool)| {
                format!("{column} {}{}", value_type.name(), if *is_required { " NOT NULL" } else { "" })
            };
            let mut parts: Vec<_> = columns.iter().zip(&required).map(definition).collect();
            parts.push(if key.is_empty() {
                "UNIQUE (i, id)".to_owned()
            } else {
                format!("PRIMARY KEY ({})", key.join(", "))
            });
            statements.push(format!("CREATE TABLE {name} ({})", parts.join(", ")));
            for _ in 0..INDEXES_MAX.min(rows / 3) {
                let mut indexed = Type::LETTERS.map(|(column, _)| column);
                self.random.shuffle(&mut indexed);
                statements.push(format!(
                    "CREATE INDEX ON {name} ({})",
                    indexed[..self.random.usize(1..3)].join(", ")
                ));
            }
            for id in 0..rows {
                let values = columns.iter().zip(&required).skip(1).map(|((_, value_type), is_required)| {
                    self.literal(*value_type, if *is_required { 0 } else { 25 })
                });
                statements.push(format!(
                    "INSERT INTO {name} VALUES ({id}, {})",
                    values.collect::<Vec<_>>().join(", ")
                ));
            }
            let columns =
                columns.into_iter().map(|(column, value_type)| (column.to_owned(), value_type)).collect();
            self.relations.push(Relation { name: name.to_owned(), columns });
        }
        statements
    }
}
