//! The functions in `pg_proc`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::LazyLock;

use photondb_sql_functions::{Function, all_functions};
use photondb_sql_value::{Kind, Type};

/// The endings of the names of the conversions from and to text and binary.
pub(crate) const CONVERSIONS: [&str; 4] = ["in", "out", "recv", "send"];

/// Functions have OIDs below those of tables, by which clients recognise that they are built in.
const FIRST_OID: u32 = 7000;

pub(crate) static ROUTINES: LazyLock<Routines> = LazyLock::new(Routines::new);

/// A function, a trigger function, or the conversion of a type. Conversions cannot be called, but drivers choose their codecs by their names.
pub(crate) struct Routine {
    pub name: String,
    pub function: Option<&'static Function>,
}

#[derive(Default)]
pub(crate) struct Routines {
    pub by_oid: BTreeMap<u32, Routine>,
    by_name: HashMap<String, Vec<u32>>,
}

impl Routines {
    fn new() -> Self {
        let conversions: BTreeSet<String> =
            all_types().flat_map(|ty| CONVERSIONS.map(|ending| conversion_name(ty, ending))).collect();
        let triggers = photondb_sql_plan::VECTOR_TRIGGER_FUNCTIONS.map(str::to_owned);
        let conversions =
            conversions.into_iter().chain(triggers).map(|name| Routine { name, function: None });
        let functions =
            all_functions().filter(|function| !function.is_operator() && function.name != "enum_in");
        let functions =
            functions.map(|function| Routine { name: function.name.to_owned(), function: Some(function) });
        let mut routines = Self::default();
        for (oid, routine) in (FIRST_OID..).zip(conversions.chain(functions)) {
            routines.by_name.entry(routine.name.clone()).or_default().push(oid);
            routines.by_oid.insert(oid, routine);
        }
        routines
    }

    /// The OIDs of the overloads of a name.
    pub(crate) fn named(&self, name: &str) -> &[u32] {
        self.by_name.get(name).map_or(&[], Vec::as_slice)
    }
}

pub(crate) fn all_types() -> impl Iterator<Item = Type> {
    Kind::ALL.into_iter().map(Type::new).flat_map(|ty| [ty, ty.array()]).filter(|ty| ty.oid() != 0)
}

pub(crate) fn conversion_name(ty: Type, ending: &str) -> String {
    use Kind::{
        Date, Interval, Json, Jsonb, Numeric, Record, Time, Timestamp, Timestamptz, Uuid, Vector, Void,
    };
    let name = ty.internal_name();
    match ty.kind {
        _ if ty.is_array => format!("array_{ending}"),
        Kind::Enum => format!("enum_{ending}"),
        Date | Interval | Json | Jsonb | Numeric | Record | Time | Timestamp | Timestamptz | Uuid
        | Vector | Void => format!("{name}_{ending}"),
        _ => format!("{name}{ending}"),
    }
}
