//! The folder of a plugin: `plugin.json`, whose field `code` is the path of a module or a script.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use clap::ValueEnum;
use photondb_catalog::plugins::{CODE_BYTES_MAX, Manifest, Plugin, Reference};
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Object};
use photondb_restore::plugins::{self, Installation};

use crate::command_error::CommandError;
use crate::output::OutputArguments;
use crate::session::Session;

const MANIFEST: &str = "plugin.json";

/// A manifest with its code.
pub struct Project {
    pub manifest: Arc<Manifest>,
    source: Object,
}

impl Project {
    /// Reads a folder, or a manifest.
    pub fn read(path: &Path) -> Result<Self, CommandError> {
        let path = if path.is_dir() { path.join(MANIFEST) } else { path.to_owned() };
        let wrong = |problem: &dyn ToString| {
            CommandError::Refused(format!("{}: {}", path.display(), problem.to_string()))
        };
        let manifest = json::parse(&read(&path)?, ParseLimits::default()).map_err(|error| wrong(&error))?;
        let (Some(fields), Some(Datum::String(file))) = (manifest.as_object(), manifest.get("code")) else {
            return Err(wrong(&"`code` must be the path of a .wasm or .js file"));
        };
        let file = path.with_file_name(file.as_str());
        let code = match file.extension().and_then(|extension| extension.to_str()) {
            Some("wasm") => {
                Datum::Binary(read(&file).map_err(|error| error.unfinished("build the module first"))?.into())
            }
            Some("js") => {
                Datum::string(String::from_utf8(read(&file)?).map_err(|_| wrong(&"its script is not UTF-8"))?)
            }
            _ => return Err(wrong(&"`code` must be the path of a .wasm or .js file")),
        };
        Self::new(fields.clone().with("code".into(), code)).map_err(|error| wrong(&error))
    }

    /// Checks a manifest whose field `code` is the code itself.
    fn new(source: Object) -> Result<Self, CommandError> {
        let (plugin, _) = Plugin::parse(&Datum::Object(source.clone()))
            .map_err(|error| CommandError::Refused(error.to_string()))?;
        Ok(Self { manifest: plugin.manifest, source })
    }

    /// Installs it. Returns `false` if the server has it already.
    pub fn install(&self, session: &mut Session) -> Result<bool, CommandError> {
        match plugins::install(session, &self.source)? {
            Installation::New => Ok(true),
            Installation::Present => Ok(false),
            Installation::Different => Err(CommandError::Refused(format!(
                "{} is already installed with other code or another manifest; versions are immutable, so a change needs a new one",
                self.manifest.label()
            ))),
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, CommandError> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(CODE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    if read.map_err(CommandError::file("read", path))? > CODE_BYTES_MAX {
        return Err(CommandError::Refused(format!(
            "{} has more than {} MiB",
            path.display(),
            CODE_BYTES_MAX >> 20
        )));
    }
    Ok(bytes)
}

/// The language of a new plugin.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Language {
    /// A script, which needs no compiler
    #[value(alias = "js")]
    Javascript,
    /// A WebAssembly module, compiled with npm
    Assemblyscript,
    /// A WebAssembly module, compiled with Cargo
    Rust,
}

struct Template {
    /// The paths and the contents of the files besides the manifest.
    files: &'static [(&'static str, &'static str)],
    code: &'static str,
    build_commands: &'static [&'static str],
}

impl Language {
    fn template(self) -> Template {
        match self {
            Self::Javascript => Template {
                files: &[("plugin.js", include_str!("templates/plugin.js.in"))],
                code: "plugin.js",
                build_commands: &[],
            },
            Self::Assemblyscript => Template {
                files: &[
                    ("package.json", include_str!("templates/package.json.in")),
                    ("photon.ts", include_str!("templates/photon.ts")),
                    ("plugin.ts", include_str!("templates/plugin.ts")),
                ],
                code: "plugin.wasm",
                build_commands: &["npm install", "npm run build"],
            },
            Self::Rust => Template {
                files: &[
                    ("Cargo.toml", include_str!("templates/Cargo.toml.in")),
                    (".cargo/config.toml", include_str!("templates/config.toml")),
                    ("src/lib.rs", include_str!("templates/lib.rs.in")),
                    ("src/photon.rs", include_str!("templates/photon.rs.in")),
                ],
                code: "target/wasm32-unknown-unknown/release/plugin.wasm",
                build_commands: &[
                    "rustup target add wasm32-unknown-unknown",
                    "cargo build --release --target wasm32-unknown-unknown",
                ],
            },
        }
    }
}

/// Creates a plugin in a new folder.
pub fn create(folder: &Path, language: Language, output: OutputArguments) -> Result<(), CommandError> {
    let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if Reference::parse(&format!("plugin:{name}.make")).is_none_or(|reference| reference.plugin != name) {
        return Err(CommandError::Usage(format!(
            "`{name}` is not a name for a plugin: use a letter, and then letters, digits, _ and -"
        )));
    }
    if folder.exists() {
        return Err(CommandError::Refused(format!("{} exists already", folder.display())));
    }
    let template = language.template();
    for (file, text) in template.files.iter().chain(&[(MANIFEST, include_str!("templates/plugin.json"))]) {
        let path = folder.join(file);
        let text = text.replace("{{name}}", name).replace("{{code}}", template.code);
        let written =
            fs::create_dir_all(path.parent().unwrap_or(folder)).and_then(|()| fs::write(&path, text));
        written.map_err(CommandError::file("write", &path))?;
    }
    let commands =
        [template.build_commands, &["photondb plugin test", "photondb plugin install"]].concat().join("\n  ");
    let sentence =
        format!("Created plugin {name}. Continue in the folder {} with:\n  {commands}", folder.display());
    output.report(&sentence, &[("created", name.into()), ("folder", folder.display().to_string().into())])
}
