//! The types of SQL by their names, which the server's notes have as numbers.

use std::collections::BTreeMap;

use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};
use photondb_sql_value::Type;

use super::document::Document;
use super::enum_oids::{oid_of, provisional};
use super::short::KIND;
use crate::error::Mistake;

/// The built-in types, and those of one database.
#[derive(Default)]
pub(super) struct Types {
    /// The notes of enums, by the names of their tables.
    enums: BTreeMap<String, Datum>,
    tables: Vec<String>,
}

impl Types {
    /// By database, from tables with the notes of the enums that they stand for.
    pub fn of<'a>(tables: impl Iterator<Item = (&'a TableName, Option<Datum>)>) -> BTreeMap<String, Self> {
        let mut all = BTreeMap::<String, Self>::new();
        for (name, note) in tables {
            let types = all.entry(name.database.clone()).or_default();
            types.enums.extend(note.map(|note| (name.table.clone(), note)));
            types.tables.push(name.table.clone());
        }
        all
    }

    /// Whether a text has the OID of an enum, or of an array of one.
    pub fn is_numbered_in(&self, text: &str) -> bool {
        let oids = self.enums.values().filter_map(oid_of).flat_map(|oid| [oid, oid + 1]);
        oids.map(|oid| oid.to_string()).any(|digits| text.contains(&digits))
    }

    #[cfg_attr(not(feature = "sql"), expect(dead_code, reason = "only functions have tables as types"))]
    pub fn has_table(&self, name: &str) -> bool {
        self.tables.iter().any(|table| table == name)
    }

    /// Finds a type such as `numeric(8, 2)` or `state[]`.
    pub fn parse(&self, written: &str) -> Option<Type> {
        let element = written.strip_suffix("[]").unwrap_or(written);
        let ty = built_in(element).or_else(|| Some(Type::enumeration(oid_of(self.enums.get(element)?)?)))?;
        Some(if element == written { ty } else { ty.array() })
    }

    pub fn require(&self, document: &Document, place: &str, written: &str) -> Result<Type, Mistake> {
        self.parse(written)
            .ok_or_else(|| document.source.mistake(place, format!("There is no type `{written}`.")))
    }

    /// The note of a type that is an enum, or an array of one.
    pub fn enumeration(&self, ty: Type) -> Option<&Datum> {
        self.find(ty.enum_oid()?).map(|(_, note)| note)
    }

    pub fn name(&self, ty: Type) -> Option<String> {
        let element = match ty.enum_oid() {
            Some(oid) => self.find(oid)?.0.clone(),
            None => Type { is_array: false, ..ty }
                .to_string()
                .replace("character varying", "varchar")
                .replace(" without time zone", "")
                .replace("timestamp with time zone", "timestamptz"),
        };
        Some(if ty.is_array { element + "[]" } else { element })
    }

    pub fn name_of_note(&self, note: &Datum) -> Option<String> {
        let [oid, modifier] = &items(Some(note.clone()))[..] else { return None };
        self.name(Type { modifier: modifier.as_number()? as i32, ..Type::from_oid(oid.as_number()? as u32)? })
    }

    fn find(&self, oid: u32) -> Option<(&String, &Datum)> {
        self.enums.iter().find(|(_, note)| oid_of(note) == Some(oid))
    }
}

fn built_in(written: &str) -> Option<Type> {
    let written = written.to_ascii_lowercase();
    let Some((start, rest)) = written.split_once('(') else { return Type::from_name(&written, &[]).ok() };
    let (modifiers, end) = rest.split_once(')')?;
    let modifiers: Option<Vec<i32>> = modifiers.split(',').map(|number| number.trim().parse().ok()).collect();
    Type::from_name(&format!("{start}{end}"), &modifiers?).ok()
}

pub(super) fn type_note(ty: Type) -> Datum {
    Datum::array([Datum::Number(ty.oid().into()), Datum::Number(ty.modifier.into())])
}

/// The note of the enum that a file describes, in either form.
pub(super) fn enum_note(name: &TableName, root: &Datum) -> Option<Datum> {
    if text(root, KIND).as_deref() != Some("enum") {
        return root.get("sql")?.get("enumeration");
    }
    let oid = root.get("oid").unwrap_or_else(|| Datum::Number(provisional(name).into()));
    let labels = root.get("labels").filter(|labels| labels.as_array().is_some())?;
    Some(Datum::object([("oid", oid), ("name", name.table.as_str().into()), ("labels", labels)]))
}
