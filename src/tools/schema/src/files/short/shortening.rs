//! From the long form of a file to its short form, by trying one abbreviation after another.

use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};

use super::columns::NOTED_KEYS;
use super::expansion::{KIND, expand, trigger_defaults};
use super::{get, with};
use crate::files::document::{Document, Source};
use crate::files::enums::CHECK_PREFIX;
use crate::files::type_names::Types;
use crate::model::{fields, name_of, with_field};

struct Shortener<'a> {
    name: &'a TableName,
    types: &'a Types,
    long: &'a Datum,
    short: Datum,
}

pub(in crate::files) fn shorten(name: &TableName, long: &Datum, types: &Types) -> Datum {
    let mut shortener = Shortener { name, types, long, short: long.clone() };
    if long.get("sql").is_some() {
        shortener.kind();
        shortener.columns();
        shortener.checks();
        shortener.indexes();
        shortener.triggers();
        shortener.implied();
    }
    shortener.short
}

impl Shortener<'_> {
    /// Sets and removes some values, if the file means the same afterwards.
    fn attempt(&mut self, edits: &[(&[&str], Option<Datum>)]) -> bool {
        let short =
            edits.iter().fold(self.short.clone(), |short, (path, value)| with(&short, path, value.clone()));
        let mut document = Document { root: short.clone(), source: Source::default() };
        let is_same = expand(self.name, &mut document, self.types).is_ok() && document.root == *self.long;
        if is_same {
            self.short = short;
        }
        is_same
    }

    fn omit(&mut self, path: &[&str]) {
        if get(&self.short, path).is_some() {
            self.attempt(&[(path, None)]);
        }
    }

    /// Moves notes into an entry of a list.
    fn inline(&mut self, list: &str, position: usize, key: &str, value: Datum, notes: &[&[&str]]) -> bool {
        let mut entries = items(self.short.get(list));
        entries[position] = with_field(&entries[position], key, Some(value));
        if key == "default_sql" {
            entries[position] = with_field(&entries[position], "default_function", None);
        }
        let path = [list];
        let mut edits = vec![(&path[..], Some(Datum::array(entries)))];
        edits.extend(notes.iter().map(|note| (*note, None)));
        self.attempt(&edits)
    }

    fn note(&self, path: &[&str]) -> Option<Datum> {
        get(&self.long.get("sql")?, path)
    }

    fn kind(&mut self) {
        if let Some(note) = self.note(&["enumeration"]) {
            self.attempt(&[
                (&[KIND], Some("enum".into())),
                (&["labels"], note.get("labels")),
                (&["oid"], note.get("oid")),
                (&["sql", "enumeration"], None),
            ]);
            self.omit(&["oid"]);
        } else if let Some(note) = self.note(&["sequence"]) {
            let ty = note.get("type").and_then(|ty| self.types.name_of_note(&ty));
            self.attempt(&[
                (&[KIND], Some("sequence".into())),
                (&["sequence"], Some(with_field(&note, "type", ty.map(Datum::from)))),
                (&["sql", "sequence"], None),
            ]);
            fields(Some(note)).iter().for_each(|(key, _)| self.omit(&["sequence", key]));
            self.omit(&["columns"]);
        } else if self.note(&["functions"]).is_some() {
            self.attempt(&[(&[KIND], Some("function".into()))]);
        } else if !self.view() {
            self.attempt(&[(&[KIND], Some("table".into()))]);
        }
    }

    /// Returns whether it is a plain view.
    fn view(&mut self) -> bool {
        let Some(view) = self.note(&["view"]) else { return false };
        let named = |column: &Datum| match &items(Some(column.clone()))[..] {
            [name, ty] => Some([name.clone(), self.types.name_of_note(ty)?.into()]),
            _ => None,
        };
        let columns: Vec<_> = items(view.get("columns")).iter().filter_map(named).collect();
        let pairs = Datum::array(columns.iter().cloned().map(Datum::array));
        self.attempt(&[(&["sql", "view", "columns"], Some(pairs))]);

        let entries = columns.into_iter().map(|[name, ty]| Datum::object([("name", name), ("type", ty)]));
        self.attempt(&[
            (&[KIND], Some("view".into())),
            (&["query"], view.get("query")),
            (&["columns"], Some(Datum::array(entries))),
            (&["sql", "view"], None),
        ])
    }

    fn columns(&mut self) {
        for (position, column) in items(self.long.get("columns")).iter().enumerate() {
            let name = name_of(column);
            let Some(note) = self.note(&["columns", &name]) else { continue };
            let at = |key: &'static str| ["sql", "columns", name.as_str(), key];
            if let Some(ty) = note.get("type").and_then(|ty| self.types.name_of_note(&ty)).map(Datum::from)
                && !self.inline("columns", position, "type", ty.clone(), &[&at("type"), &at("enumeration")])
            {
                self.attempt(&[(&at("type"), Some(ty))]);
            }
            for key in NOTED_KEYS {
                if let Some(value) = note.get(key) {
                    self.inline("columns", position, key, value, &[&at(key)]);
                }
            }
            match get(&note, &["default", "sql"]) {
                Some(sql) if column.get("default_function").is_some() => {
                    self.inline("columns", position, "default_sql", sql, &[&at("default")]);
                }
                _ => self.omit(&at("default")),
            }
            self.omit(&at("used_sequences"));
        }
        for (name, note) in fields(get(&self.short, &["sql", "columns"])) {
            if let Some(ty) = get(&note, &["enumeration", "name"]) {
                self.attempt(&[(&["sql", "columns", &name, "enumeration"], Some(ty))]);
            }
        }
    }

    fn checks(&mut self) {
        for (position, check) in items(self.long.get("checks")).iter().enumerate() {
            let name = name_of(check);
            if let Some(sql) = self.note(&["checks", &name, "sql"]) {
                self.inline("checks", position, "sql", sql, &[&["sql", "checks", &name]]);
            }
        }
        let mut own = items(self.short.get("checks"));
        own.retain(|check| !name_of(check).starts_with(CHECK_PREFIX));
        self.attempt(&[(&["checks"], (!own.is_empty()).then(|| Datum::array(own)))]);
    }

    fn indexes(&mut self) {
        for (name, note) in fields(self.note(&["indexes"])) {
            let word = |pair: &Datum, position: usize| {
                Some(items(Some(pair.clone())).get(position)?.as_str()?.to_owned())
            };
            let parts = items(note.get("columns")).into_iter().zip(items(note.get("parts")));
            let columns =
                parts.filter_map(|(column, part)| Some(Datum::from(word(&column, 0)? + &word(&part, 1)?)));
            self.attempt(&[
                (&["indexes", &name, "columns"], Some(Datum::array(columns))),
                (&["indexes", &name, "function"], None),
                (&["sql", "indexes", &name], None),
            ]);
            fields(Some(note)).iter().for_each(|(key, _)| self.omit(&["sql", "indexes", &name, key]));
        }
    }

    fn triggers(&mut self) {
        let Some(triggers) = self.note(&["triggers"]) else { return };
        let shortened = |mut trigger: Datum| {
            for (key, default) in trigger_defaults() {
                trigger = with_field(&trigger, key, trigger.get(key).filter(|value| *value != default));
            }
            match trigger.get("function").filter(|it| text(it, "database").as_deref() == Some("")) {
                Some(function) => with_field(&trigger, "function", function.get("name")),
                None => trigger,
            }
        };
        let triggers = Datum::array(items(Some(triggers)).into_iter().map(shortened));
        self.attempt(&[(&["triggers"], Some(triggers)), (&["sql", "triggers"], None)]);
    }

    fn implied(&mut self) {
        for path in [
            &["long_keys"][..],
            &["primary_key"],
            &["checks"],
            &["sql", "infers_columns"],
            &["sql", "primary_key"],
        ] {
            self.omit(path);
        }
        for setting in ["foreign_keys", "unique_keys"] {
            fields(self.note(&[setting])).iter().for_each(|(key, _)| self.omit(&["sql", setting, key]));
        }
    }
}
