//! The manifest of a plugin.

use std::ops::RangeInclusive;

use bytes::Bytes;
use photondb_datum::{Datum, Text, packed};
use semver::Version;

use super::reference::{NAME_BYTES_MAX, is_export_name, is_plugin_name, parse_version};
use super::{Result, refused};
use crate::record::decode;

/// The only version of the interface between the server and plugins.
const ABI: f64 = 1.0;
/// Maximum size of a manifest in bytes.
const MANIFEST_BYTES_MAX: usize = 256 << 10;
/// Maximum number of parameters of a function.
const PARAMETERS_MAX: usize = 16;
const FUEL_DEFAULT: u64 = 100_000_000;
const FUEL: RangeInclusive<u64> = 1000..=10_000_000_000;
const MEMORY_BYTES_DEFAULT: u64 = 16 << 20;
const MEMORY_BYTES: RangeInclusive<u64> = (64 << 10)..=(256 << 20);

/// What a plugin declares about itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    /// The name of the plugin.
    pub name: Text,
    /// Its version.
    pub version: Version,
    /// The limits of each call.
    pub limits: Limits,
    /// Its functions and analyzers, ordered by name.
    pub exports: Vec<Export>,
    source: Datum,
}

/// The limits of one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// About the number of instructions.
    pub fuel: u64,
    /// The memory of the instance.
    pub memory_bytes: u64,
}

/// A function or an analyzer.
#[derive(Clone, Debug, PartialEq)]
pub struct Export {
    /// Its name, in references and in the code.
    pub name: Text,
    /// The types of its arguments.
    pub parameters: Vec<ValueType>,
    /// The type of its result.
    pub result: ValueType,
    /// Whether restricted users may call it.
    pub is_public: bool,
    /// Calls with known results.
    pub examples: Vec<Example>,
}

/// A call with a known result.
#[derive(Clone, Debug, PartialEq)]
pub struct Example {
    /// The arguments.
    pub arguments: Vec<Datum>,
    /// The result, or a part of the error's message.
    pub expected: std::result::Result<Datum, Text>,
}

/// The type of an argument or a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueType {
    /// A finite number.
    Number,
    /// A string.
    String,
    /// Binary data.
    Binary,
    /// An array of numbers with the precision of 32-bit floats.
    Vector,
    /// Any value.
    Json,
    /// The result of an analyzer.
    Words,
}

impl ValueType {
    /// The name in manifests and messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Number => "number",
            Self::String => "string",
            Self::Binary => "binary",
            Self::Vector => "vector",
            Self::Json => "json",
            Self::Words => "words",
        }
    }

    fn parse(name: Datum) -> Option<Self> {
        let declarable = [Self::Number, Self::String, Self::Binary, Self::Vector, Self::Json];
        declarable.into_iter().find(|kind| name.as_str() == Some(kind.name()))
    }
}

impl Manifest {
    /// Reads and checks a manifest.
    pub fn parse(value: &Datum) -> Result<Self> {
        value.check_storable().map_err(|error| refused(error.to_string()))?;
        if value.packed_bytes() > MANIFEST_BYTES_MAX {
            return Err(refused(format!("A manifest can have at most {MANIFEST_BYTES_MAX} bytes.")));
        }
        // A shared value would keep the code beside it in memory.
        let source = decode(Bytes::copy_from_slice(&packed::encode(value)))?;
        let known = ["name", "version", "abi", "description", "limits", "functions", "analyzers"];
        let root = Section::new(source.clone(), String::new(), &known)?;
        root.required("abi", "1", |abi| abi.as_number().filter(|abi| *abi == ABI))?;
        let expected =
            format!("at most {NAME_BYTES_MAX} letters, digits, `_` and `-`, beginning with a letter");
        let name = root.required("name", &expected, |name| text(name).filter(|name| is_plugin_name(name)))?;
        let version = root
            .required("version", "a version such as \"1.2.0\"", |version| parse_version(version.as_str()?))?;
        let limits = match source.get("limits") {
            Some(limits) => Section::new(limits, "limits.".to_owned(), &["fuel", "memory_bytes"])?,
            None => Section { value: Datum::Null, path: String::new() },
        };
        let limits = Limits {
            fuel: limits.whole("fuel", FUEL)?.unwrap_or(FUEL_DEFAULT),
            memory_bytes: limits.whole("memory_bytes", MEMORY_BYTES)?.unwrap_or(MEMORY_BYTES_DEFAULT),
        };
        Ok(Self { name, version, limits, exports: exports(&root)?, source })
    }

    /// The manifest as it was written.
    pub fn describe(&self) -> &Datum {
        &self.source
    }

    /// `name@version`.
    pub fn label(&self) -> String {
        format!("{}@{}", self.name, self.version)
    }
}

fn exports(root: &Section) -> Result<Vec<Export>> {
    let mut exports = Vec::new();
    for (group, is_analyzer) in [("functions", false), ("analyzers", true)] {
        let Some(named) = root.optional(group, "an object", |named| named.as_object().cloned())? else {
            continue;
        };
        for (name, value) in named.iter() {
            if !is_export_name(&name) {
                return Err(refused(format!(
                    "The names in `{group}` must be at most {NAME_BYTES_MAX} letters, digits and `_`, beginning with a letter."
                )));
            }
            let known = ["parameters", "result", "description", "public", "examples"];
            let known = if is_analyzer { &known[2..] } else { &known };
            let section = Section::new(value, format!("{group}.{name}."), known)?;
            exports.push(export(name, &section, is_analyzer)?);
        }
    }
    exports.sort_by(|left, right| left.name.cmp(&right.name));
    if let Some(pair) = exports.windows(2).find(|pair| pair[0].name == pair[1].name) {
        return Err(refused(format!("`{}` cannot be both a function and an analyzer.", pair[0].name)));
    }
    if exports.is_empty() {
        return Err(refused("A manifest needs at least one entry in `functions` or `analyzers`."));
    }
    Ok(exports)
}

fn export(name: Text, section: &Section, is_analyzer: bool) -> Result<Export> {
    const TYPES: &str = "\"number\", \"string\", \"binary\", \"vector\" or \"json\"";
    let (parameters, result) = if is_analyzer {
        (vec![ValueType::String], ValueType::Words)
    } else {
        let types = |names| {
            items(names)
                .filter(|names| names.len() <= PARAMETERS_MAX)?
                .into_iter()
                .map(ValueType::parse)
                .collect()
        };
        let expected = format!("an array of at most {PARAMETERS_MAX} types: {TYPES}");
        (
            section.required("parameters", &expected, types)?,
            section.required("result", TYPES, ValueType::parse)?,
        )
    };
    let is_public = section.optional("public", "a boolean", |flag| flag.as_bool())?.unwrap_or(false);
    let mut examples = Vec::new();
    for value in section.optional("examples", "an array", items)?.unwrap_or_default() {
        let path = format!("{}examples.{}.", section.path, examples.len());
        examples.push(example(&Section::new(value, path, &["arguments", "result", "error"])?)?);
    }
    Ok(Export { name, parameters, result, is_public, examples })
}

fn example(section: &Section) -> Result<Example> {
    let expected = match (section.value.get("result"), section.optional("error", "a string", text)?) {
        (Some(result), None) => Ok(result),
        (None, Some(error)) => Err(error),
        _ => {
            return Err(refused(format!(
                "The manifest needs either `{0}result` or `{0}error`.",
                section.path
            )));
        }
    };
    Ok(Example { arguments: section.required("arguments", "an array", items)?, expected })
}

fn text(value: Datum) -> Option<Text> {
    value.as_text().cloned()
}

fn items(value: Datum) -> Option<Vec<Datum>> {
    Some(value.as_array()?.iter().collect())
}

/// An object in a manifest.
struct Section {
    value: Datum,
    /// What precedes the names of its fields in messages.
    path: String,
}

impl Section {
    fn new(value: Datum, path: String, known: &[&str]) -> Result<Self> {
        let Some(object) = value.as_object() else {
            let subject =
                path.strip_suffix('.').map_or_else(|| "The manifest".to_owned(), |path| format!("`{path}`"));
            return Err(refused(format!("{subject} must be an object.")));
        };
        if let Some(name) = object.keys().find(|name| !known.contains(&name.as_str())) {
            return Err(refused(format!(
                "A manifest has no field `{path}{name}`.  Known ones are `{}`.",
                known.join("`, `")
            )));
        }
        let section = Self { value, path };
        section.optional("description", "a string", text)?;
        Ok(section)
    }

    fn required<T>(&self, name: &str, expected: &str, read: impl FnOnce(Datum) -> Option<T>) -> Result<T> {
        let wrong = || refused(format!("`{}{name}` in the manifest must be {expected}.", self.path));
        self.value.get(name).and_then(read).ok_or_else(wrong)
    }

    fn optional<T>(
        &self,
        name: &str,
        expected: &str,
        read: impl FnOnce(Datum) -> Option<T>,
    ) -> Result<Option<T>> {
        self.value.get(name).map(|_| self.required(name, expected, read)).transpose()
    }

    fn whole(&self, name: &str, allowed: RangeInclusive<u64>) -> Result<Option<u64>> {
        let expected = format!("an integer from {} to {}", allowed.start(), allowed.end());
        self.optional(name, &expected, |value| {
            let number = value.as_number().filter(|number| number.fract() == 0.0)? as u64;
            allowed.contains(&number).then_some(number)
        })
    }
}
