//! The strings that name a function or an analyzer of a plugin.

use std::fmt;

use semver::Version;

const PREFIX: &str = "plugin:";
/// Maximum length of a name or a version in bytes.
pub(super) const NAME_BYTES_MAX: usize = 64;

/// `plugin:slug.make`, or `plugin:slug@1.2.0.make` if it is pinned to a version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference<'a> {
    /// The name of the plugin.
    pub plugin: &'a str,
    /// The version. `None` selects the highest one.
    pub version: Option<Version>,
    /// The name of the function or the analyzer.
    pub export: &'a str,
}

impl<'a> Reference<'a> {
    /// Reads a reference. `None` if the text has another form.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (label, export) = text.strip_prefix(PREFIX)?.rsplit_once('.')?;
        let (plugin, version) = match label.split_once('@') {
            Some((plugin, version)) => (plugin, Some(parse_version(version)?)),
            None => (label, None),
        };
        (is_plugin_name(plugin) && is_export_name(export)).then_some(Self { plugin, version, export })
    }

    /// The references among the strings of a stored function, whose body is JSON. A reference needs no escapes there.
    pub fn in_stored_function(function: &'a [u8]) -> impl Iterator<Item = Self> {
        function.split(|byte| *byte == b'"').filter_map(|text| Self::parse(str::from_utf8(text).ok()?))
    }

    /// Whether it can refer to this version of a plugin.
    pub fn matches(&self, plugin: &str, version: &Version) -> bool {
        self.plugin == plugin && self.version.as_ref().is_none_or(|own| own == version)
    }

    /// The name of the plugin, with the version if there is one.
    pub fn label(&self) -> String {
        match &self.version {
            Some(version) => format!("{}@{version}", self.plugin),
            None => self.plugin.to_owned(),
        }
    }

    /// The text of the reference to the same function in some version.
    pub fn pinned(&self, version: &Version) -> String {
        Self { version: Some(version.clone()), ..*self }.to_string()
    }
}

impl fmt::Display for Reference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}.{}", self.label(), self.export)
    }
}

/// Build metadata is refused, because it has no order.
pub(super) fn parse_version(text: &str) -> Option<Version> {
    Version::parse(text).ok().filter(|version| version.build.is_empty() && text.len() <= NAME_BYTES_MAX)
}

pub(super) fn is_plugin_name(name: &str) -> bool {
    is_name(name, b"_-")
}

pub(super) fn is_export_name(name: &str) -> bool {
    is_name(name, b"_")
}

fn is_name(name: &str, signs: &[u8]) -> bool {
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || signs.contains(&byte))
}
