//! A storage in a temporary directory, and random documents.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use fastrand::Rng;
use photondb_cold::ParquetStores;
use photondb_datum::{Datum, packed, pseudo};
use photondb_table::cold::{ColdStore, ColdStores, StorageDefinition, StorageKind};
use photondb_table::{Column, ColumnType};
use tempfile::TempDir;

pub const NAMES: [&str; 9] = ["id", "a", "A", "b", "a.b", "", "_rest", "_packed", "ä\"\n"];
const TYPES: [&str; 14] = [
    "boolean",
    "smallint",
    "bigint",
    "real",
    "numeric(15,2)",
    "numeric(38,10)",
    "numeric(20,0)",
    "text",
    "bytea",
    "jsonb",
    "date",
    "timestamp",
    "timestamptz",
    "integer[]",
];
const VALUE_KINDS: u8 = 12;

pub struct Site(TempDir);

impl Site {
    pub fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    /// The storage, with empty caches.
    pub fn open(&self) -> Arc<dyn ColdStore> {
        let definition = StorageDefinition::new("disk", StorageKind::Filesystem, "base");
        ParquetStores::default().open(&definition, Some(self.0.path())).unwrap()
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.0.path().join("base").join(file)
    }
}

/// Some columns, whose types have nothing to do with the documents.
pub fn random_columns(random: &mut Rng) -> Vec<Column> {
    let column = |name: &str| {
        let column_type = ColumnType::parse(random.choice(TYPES).unwrap()).unwrap();
        random.bool().then(|| Column::new(name, column_type))
    };
    NAMES.into_iter().filter_map(column).collect()
}

/// Each field has a usual kind of value, and in some tables there are exceptions.
pub fn random_documents(random: &mut Rng, count: usize) -> Vec<Bytes> {
    let kinds = NAMES.map(|_| random.u8(..VALUE_KINDS));
    let exceptions = random.choice([0.0, 0.02, 0.5]).unwrap();
    let mut field = |(name, usual)| {
        let kind = if random.f64() < exceptions { random.u8(..VALUE_KINDS) } else { usual };
        (random.f64() >= exceptions).then(|| (name, random_value(random, kind)))
    };
    (0..count)
        .map(|_| packed::encode(&Datum::object(NAMES.into_iter().zip(kinds).filter_map(&mut field))))
        .collect()
}

fn random_value(random: &mut Rng, kind: u8) -> Datum {
    let nested = |random: &mut Rng| {
        let kind = random.u8(..VALUE_KINDS);
        random_value(random, kind)
    };
    match kind {
        0 => Datum::Null,
        1 => Datum::Bool(random.bool()),
        2 => Datum::Number(f64::from(random.i32(..)) / random.choice([1.0, 100.0]).unwrap()),
        3 => Datum::Number(
            random.choice([-0.0, 0.0, f64::MAX, 5e-324, 9_007_199_254_740_992.0, -1e19]).unwrap(),
        ),
        4 => (0..random.choice([0, 2, 90]).unwrap()).map(|_| random.char(..)).collect::<String>().into(),
        5 => random
            .choice(["-9223372036854775808", "0009007199254740993", "7", "+7", "-0.5000000000", "1.5"])
            .unwrap()
            .into(),
        6 => Datum::Binary((0..random.u8(..5)).map(|_| random.u8(..)).collect()),
        7 => pseudo::time(
            random.i64(-1 << 46..1 << 46) as f64 / 1e3,
            random.choice(["+00:00", "-03:30"]).unwrap(),
        ),
        8 => pseudo::time(f64::from(random.i16(..)) * 86_400.0, "+00:00"),
        9 => {
            let seconds =
                Datum::Number(random.i64(0..1 << 51) as f64 / random.choice([1e6, 1e9, 1e-9]).unwrap());
            Datum::Object(
                pseudo::time(0.0, "+00:00").as_object().unwrap().clone().with("epoch_time".into(), seconds),
            )
        }
        10 => Datum::array([nested(random), nested(random)]),
        _ => Datum::object([(random.choice(["a", "timezone"]).unwrap(), nested(random))]),
    }
}
