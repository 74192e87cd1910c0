//! What some values have in common, and its type in TypeScript.

use std::collections::{BTreeMap, BTreeSet};

use photondb_datum::{Datum, Object, json};

/// Values below this depth have the type `unknown`.
const DEPTH_MAX: usize = 16;
/// A nested object with more names than this is taken for a map, whose names are data.
const NESTED_FIELDS_MAX: usize = 200;
const INDENT: &str = "  ";
const GEOMETRY: &str = "{ $reql_type$: \"GEOMETRY\"; type: string; coordinates: unknown[] }";

/// A type without parts, in the order in which a union names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Simple {
    Time,
    Binary,
    Boolean,
    Number,
    String,
    Unknown,
    Geometry,
}

/// What all values that were added have in common.
#[derive(Debug, Default)]
pub struct Shape {
    pub values: usize,
    pub has_null: bool,
    pub simple: BTreeSet<Simple>,
    /// The elements of all arrays, if there is one.
    pub elements: Option<Box<Self>>,
    pub objects: usize,
    /// Empty for a map.
    pub fields: BTreeMap<String, Self>,
    is_map: bool,
}

impl Simple {
    fn text(self) -> &'static str {
        match self {
            Self::Time => "Date",
            Self::Binary => "Uint8Array",
            Self::Boolean => "boolean",
            Self::Number => "number",
            Self::String => "string",
            Self::Unknown => "unknown",
            Self::Geometry => GEOMETRY,
        }
    }
}

impl Shape {
    /// Widens the type so that it includes a value.
    pub fn add(&mut self, value: &Datum) {
        self.add_at(value, 0);
    }

    fn add_at(&mut self, value: &Datum, depth: usize) {
        self.values += 1;
        let simple = match value {
            Datum::Null => return self.has_null = true,
            Datum::Array(items) if depth < DEPTH_MAX => {
                let elements = self.elements.get_or_insert_default();
                return items.iter().for_each(|item| elements.add_at(&item, depth + 1));
            }
            Datum::Object(object) if value.is_plain_object() && depth < DEPTH_MAX => {
                return self.add_object(object, depth);
            }
            Datum::Bool(_) => Simple::Boolean,
            Datum::Number(_) => Simple::Number,
            Datum::String(_) => Simple::String,
            Datum::Binary(_) => Simple::Binary,
            _ if value.is_time() => Simple::Time,
            _ if value.is_geometry() => Simple::Geometry,
            _ => Simple::Unknown,
        };
        self.simple.insert(simple);
    }

    /// Whether any value is possible. Null alone says nothing about the values that a field can have.
    pub fn is_unknown(&self) -> bool {
        let is_empty = self.simple.is_empty() && self.elements.is_none() && self.objects == 0;
        is_empty || self.simple.contains(&Simple::Unknown)
    }

    fn add_object(&mut self, object: &Object, depth: usize) {
        self.objects += 1;
        if self.is_map {
            return;
        }
        for (name, value) in object.iter() {
            self.fields.entry(name.into()).or_default().add_at(&value, depth + 1);
        }
        if depth > 0 && self.fields.len() > NESTED_FIELDS_MAX {
            self.is_map = true;
            self.fields.clear();
        }
    }

    /// Writes the type. Lines after the first one are indented `level` times.
    pub fn text(&self, level: usize) -> String {
        self.alternatives(level).join(" | ")
    }

    fn alternatives(&self, level: usize) -> Vec<String> {
        if self.is_unknown() {
            return vec!["unknown".to_owned()];
        }

        let mut all: Vec<String> = self.simple.iter().map(|simple| simple.text().to_owned()).collect();
        if let Some(elements) = &self.elements {
            all.push(match elements.alternatives(level).as_slice() {
                [only] => format!("{only}[]"),
                several => format!("({})[]", several.join(" | ")),
            });
        }
        if self.objects > 0 {
            all.push(self.object_text(level));
        }
        all.extend(self.has_null.then(|| "null".to_owned()));
        all
    }

    /// The type of a field of the objects, if a value has shown it.
    pub fn field_text(&self, name: &str, level: usize) -> Option<String> {
        Some(self.fields.get(name)?.text(level))
    }

    fn object_text(&self, level: usize) -> String {
        if self.fields.is_empty() {
            return "Record<string, unknown>".to_owned();
        }
        let members = self.fields.iter().map(|(name, field)| {
            let mark = if field.values < self.objects { "?" } else { "" };
            format!("{}{mark}: {}", property(name), field.text(level + 1))
        });
        block(members, level)
    }
}

/// Writes an object type with one member in each line.
pub fn block(members: impl IntoIterator<Item = String>, level: usize) -> String {
    let indent = INDENT.repeat(level);
    let lines: String =
        members.into_iter().flat_map(|member| [indent.clone(), format!("{INDENT}{member};\n")]).collect();
    if lines.is_empty() { "{}".to_owned() } else { format!("{{\n{lines}{indent}}}") }
}

/// Writes the name of a property, in quotes unless it is an identifier.
pub fn property(name: &str) -> String {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$'));
    match is_word && name.starts_with(|first: char| !first.is_ascii_digit()) {
        true => name.to_owned(),
        false => literal(name),
    }
}

/// Writes a string literal, which Python reads in the same way.
pub fn literal(text: &str) -> String {
    let mut quoted = Vec::new();
    json::write_string(text, &mut quoted);
    // Older versions of TypeScript end a line at the two separators, and terminals execute control characters.
    let escape =
        |character: char| match character.is_control() || matches!(character, '\u{2028}' | '\u{2029}') {
            true => format!("\\u{:04x}", u32::from(character)),
            false => character.to_string(),
        };
    String::from_utf8_lossy(&quoted).chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use photondb_datum::json::ParseLimits;

    use super::*;

    fn type_of(values: &str) -> String {
        let values = json::parse(values.as_bytes(), ParseLimits::default()).expect("JSON");
        let mut shape = Shape::default();
        values.as_array().into_iter().flatten().for_each(|value| shape.add(&value));
        shape.text(0).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn types_include_all_values() {
        for (values, expected) in [
            ("[]", "unknown"),
            ("[null]", "unknown"),
            (r#"[null, "a", 1, 2]"#, "number | string | null"),
            ("[[]]", "unknown[]"),
            ("[[1], [], [true]]", "(boolean | number)[]"),
            ("[{}]", "Record<string, unknown>"),
            (
                r#"[{"a": 1, "b": {"c": 1}}, {"a": null}, 3]"#,
                "number | { a: number | null; b?: { c: number; }; }",
            ),
            (
                r#"[{"": 1, "1a": 1, "a\"\u2028": 1}]"#,
                r#"{ "": number; "1a": number; "a\"\u2028": number; }"#,
            ),
        ] {
            assert_eq!(type_of(values), expected, "{values}");
        }
    }

    #[test]
    fn maps_and_deep_values_stay_short() {
        let rows: Vec<String> = (0..1000).map(|number| format!(r#"{{"by": {{"u{number}": 1}}}}"#)).collect();
        assert_eq!(type_of(&format!("[{}]", rows.join(","))), "{ by: Record<string, unknown>; }");
        let deep = format!("[{}1{}]", "[".repeat(40), "]".repeat(40));
        assert_eq!(type_of(&deep), format!("unknown{}", "[]".repeat(DEPTH_MAX)));
    }
}
