//! `photondb plugin`: writing, testing, installing and upgrading plugins.

mod examples;
mod installed;
mod project;
mod upgrade;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use photondb_datum::Datum;

use self::project::{Language, Project};
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::{OutputArguments, OutputFormat, counted};
use crate::session::{Session, SessionArguments};

pub const EXAMPLES: &str = "\
Examples:
  photondb plugin new slug --language rust
      Create a plugin in the folder `slug`.
  photondb plugin test slug
      Run the examples in its manifest, without a server.
  photondb plugin install slug
      Install it. Queries call it as r.expr('A Title').do(r.js('plugin:slug.make')).
  photondb plugin upgrade slug
      Move all indexes and write hooks to its highest installed version.
  photondb plugin remove slug@0.1.0";

/// Arguments of `photondb plugin`.
#[derive(Debug, Args)]
pub struct PluginArguments {
    #[command(subcommand)]
    verb: PluginVerb,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum PluginVerb {
    /// Create a folder with a small plugin
    New {
        /// The new folder, whose name is that of the plugin
        folder: PathBuf,
        /// The language of its code
        #[arg(long, value_name = "LANGUAGE", default_value = "javascript")]
        language: Language,
    },
    /// Run the examples of a manifest twice, without a server
    Test {
        /// The folder of the plugin, or its plugin.json
        #[arg(default_value = ".")]
        path: PathBuf,
    },
    /// Install a version of a plugin
    Install {
        /// The folder of the plugin, or its plugin.json
        #[arg(default_value = ".")]
        path: PathBuf,
    },
    /// Print the installed versions, what uses them, and their calls
    List,
    /// Move the indexes and write hooks that use a plugin to one of its versions
    Upgrade {
        /// The plugin; its highest installed version by default
        #[arg(value_name = "NAME[@VERSION]")]
        plugin: String,
    },
    /// Remove a plugin that no index or write hook uses
    Remove {
        /// The plugin; all of its versions by default
        #[arg(value_name = "NAME[@VERSION]")]
        plugin: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

/// Runs the command.
pub fn run(arguments: &PluginArguments) -> ExitCode {
    let output = arguments.output;
    let session = || arguments.session.open();
    command_error::run(|| match &arguments.verb {
        PluginVerb::New { folder, language } => project::create(folder, *language, output),
        PluginVerb::Test { path } => examples::run(&Project::read(path)?, output),
        PluginVerb::Install { path } => install(path, arguments),
        PluginVerb::List => list(&mut session()?, output),
        PluginVerb::Upgrade { plugin } => upgrade::run(&mut session()?, plugin, output),
        PluginVerb::Remove { plugin, confirmation } => remove(&mut session()?, plugin, *confirmation, output),
    })
}

fn install(path: &Path, arguments: &PluginArguments) -> Result<(), CommandError> {
    let project = Project::read(path)?;
    let session = &mut arguments.session.open()?;
    let is_new = project.install(session)?;
    let label = project.manifest.label();
    let mut sentence =
        if is_new { format!("Installed {label}") } else { format!("{label} is already installed") };
    let versions = installed::find(session, &project.manifest.name)?;
    if versions.iter().any(|other| other.version < project.manifest.version && !other.dependents().is_empty())
    {
        sentence +=
            &format!("\nIndexes and write hooks keep their versions until `photondb plugin upgrade {label}`");
    }
    arguments.output.report(&sentence, &[("plugin", label.into()), ("installed", Datum::Bool(is_new))])
}

fn list(session: &mut Session, output: OutputArguments) -> Result<(), CommandError> {
    const COLUMNS: [&str; 9] =
        ["name", "version", "runtime", "functions", "analyzers", "used_by", "calls", "fuel", "errors"];
    let names = |names: Vec<String>| match output.format() {
        OutputFormat::Table | OutputFormat::Csv => Datum::string(names.join(", ")),
        OutputFormat::Json | OutputFormat::Ndjson => Datum::array(names.into_iter().map(Datum::string)),
    };
    let rows = installed::all(session)?.into_iter().map(|plugin| {
        let cell = |column| match (column, plugin.row.get(column)) {
            ("used_by", _) => names(plugin.dependents().iter().map(ToString::to_string).collect()),
            (_, Some(Datum::Object(exports))) => names(exports.keys().map(|name| name.to_string()).collect()),
            (_, value) => value.unwrap_or_else(|| names(Vec::new())),
        };
        Datum::object(COLUMNS.map(|column| (column, cell(column))))
    });
    output.list(&COLUMNS, rows)
}

fn remove(
    session: &mut Session,
    choice: &str,
    confirmation: Confirmation,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let versions = installed::find(session, choice)?;
    // The server checks this too, but only for one version at a time.
    if let Some((plugin, dependent)) =
        versions.iter().find_map(|plugin| Some((plugin, plugin.dependents().pop()?)))
    {
        return Err(CommandError::Refused(format!(
            "{} cannot be removed, because {dependent} uses it",
            plugin.label()
        )));
    }
    let labels: Vec<String> = versions.iter().map(installed::InstalledPlugin::label).collect();
    confirmation.ask(&format!("remove {}", labels.join(", ")))?;
    for plugin in &versions {
        session.write(&installed::table().get(plugin.id()).delete())?;
    }
    let sentence = format!("Removed {}: {}", counted(labels.len() as u64, "version"), labels.join(", "));
    output.report(&sentence, &[("removed", Datum::array(labels.into_iter().map(Datum::string)))])
}
