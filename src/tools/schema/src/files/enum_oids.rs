//! The numbers of enums, which differ between servers.
//!
//! Files name an enum, and it gets a *provisional* OID that follows from this name. A plan replaces that by the OID which the
//! server already has. An enum that another database uses keeps its OID in its file, because that one refers to it by number.

use std::collections::{BTreeMap, BTreeSet};

use photondb_datum::Datum;
use photondb_restore::TableName;
use photondb_sql_value::ENUM_OIDS;

use crate::model::{Schema, Table};

/// New OIDs by former ones. An array type has the odd number after that of its elements.
type Renumbering = BTreeMap<u32, u32>;

pub(super) fn provisional(name: &TableName) -> u32 {
    // FNV-1a
    let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    within_range(name.to_string().bytes().fold(0x811c_9dc5, mix))
}

fn within_range(number: u32) -> u32 {
    (ENUM_OIDS.start + number % (ENUM_OIDS.end - ENUM_OIDS.start)) & !1
}

pub(super) fn oid_of(note: &Datum) -> Option<u32> {
    Some(note.get("oid")?.as_number()? as u32).filter(|oid| ENUM_OIDS.contains(oid) && oid % 2 == 0)
}

fn own_oid(table: &Table) -> Option<u32> {
    oid_of(&table.note("enumeration")?)
}

impl Schema {
    /// The schema of files, in which the enums have the OIDs that they have on a server.
    pub(crate) fn with_oids_of(&self, server: &Self) -> Self {
        let all = server.tables.values().chain(server.outside.values());
        let taken: BTreeSet<u32> = all.filter_map(own_oid).collect();
        let mut renumbering = Renumbering::new();
        for (name, table) in &self.tables {
            let Some(oid) = own_oid(table).filter(|oid| *oid == provisional(name)) else { continue };
            let former =
                table.hints.former_name.as_ref().map(|former| TableName::new(&name.database, former));
            let present = server.tables.get(name).or_else(|| server.tables.get(former.as_ref()?));
            let mut free = oid;
            while taken.contains(&free) {
                free = within_range(free + 2);
            }
            renumbering.insert(oid, present.and_then(own_oid).unwrap_or(free));
        }

        let mut schema = self.clone();
        schema.tables.values_mut().for_each(|table| renumber(table, &renumbering));
        schema
    }

    /// The schema as files have it. An enum that earlier files have with the same OID and labels stays so.
    pub(super) fn with_provisional_oids(&self, earlier: &Self) -> Self {
        let note_in = |schema: &Self, name: &TableName| schema.tables.get(name)?.note("enumeration");
        let enums: Vec<_> =
            self.tables.iter().filter_map(|(name, table)| Some((name, own_oid(table)?))).collect();
        let mut shared = BTreeSet::new();
        for (name, table) in self.tables.iter().chain(&self.outside) {
            // A restored copy of a type has the same OID.
            let has_own = |oid: u32| {
                let mut tables = self.tables.iter().chain(&self.outside);
                tables.any(|(other, table)| other.database == name.database && own_oid(table) == Some(oid))
            };
            map_oids(&table.get("sql").unwrap_or(Datum::Null), &mut |oid| {
                shared.extend((!has_own(oid)).then_some(oid));
                oid
            });
        }

        let mut renumberings = BTreeMap::<&str, Renumbering>::new();
        for (name, oid) in enums
            .into_iter()
            .filter(|(name, oid)| !shared.contains(oid) && note_in(self, name) != note_in(earlier, name))
        {
            renumberings.entry(&name.database).or_default().insert(oid, provisional(name));
        }
        let mut schema = self.clone();
        for (name, table) in &mut schema.tables {
            if let Some(renumbering) = renumberings.get(name.database.as_str()) {
                renumber(table, renumbering);
            }
        }
        schema
    }
}

fn renumber(table: &mut Table, renumbering: &Renumbering) {
    let mut new = |oid: u32| renumbering.get(&oid).copied().unwrap_or(oid);
    table.set("sql", table.get("sql").map(|notes| map_oids(&notes, &mut new)));
}

/// Replaces the OIDs of enums in notes. The only other numbers of that size are those of sequences and identities.
fn map_oids(notes: &Datum, new: &mut dyn FnMut(u32) -> u32) -> Datum {
    match notes {
        Datum::Number(number) if ENUM_OIDS.contains(&(*number as u32)) => {
            let oid = *number as u32;
            Datum::Number((new(oid & !1) | (oid & 1)).into())
        }
        Datum::Array(elements) => {
            Datum::array(elements.iter().map(|it| map_oids(&it, new)).collect::<Vec<_>>())
        }
        Datum::Object(object) if notes.get("start").is_none_or(|start| start.as_number().is_none()) => {
            Datum::object(object.iter().map(|(key, value)| (key, map_oids(&value, new))).collect::<Vec<_>>())
        }
        _ => notes.clone(),
    }
}
