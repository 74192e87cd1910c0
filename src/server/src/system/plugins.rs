//! `plugins` and `plugin_code`: the installed versions of plugins.

use std::sync::Arc;

use photondb_base::{IdentifierFormat, inline_budget};
use photondb_catalog::plugins::{CodeKind, Dependent, Plugin};
use photondb_catalog::{Permission, Scope};
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, database_label, number, refused, table_label};

/// Manifests, users and counters. Inserting a manifest with its code installs it.
pub(super) struct PluginsTable(pub(super) Arc<Sources>);

impl SystemTable for PluginsTable {
    fn name(&self) -> &'static str {
        "plugins"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        if state.plugins().is_empty() {
            return Ok(Vec::new());
        }
        before_waiting()?;
        let dependents: Vec<_> = state.plugin_dependents().collect();
        let describe = |dependent: &Dependent<'_>| {
            Datum::object([
                ("db", database_label(&state, dependent.table, format)),
                ("table", table_label(dependent.table, format)),
                dependent
                    .index
                    .map_or(("write_hook", Datum::Bool(true)), |name| ("index", Datum::String(name.clone()))),
            ])
        };
        let rows = state.plugins().iter().map(|plugin| {
            let used_by = dependents.iter().filter(|dependent| dependent.uses(&plugin.manifest));
            let statistics = self.0.plugins.statistics(plugin);
            let limits = plugin.manifest.limits;
            let fields = [
                ("calls", number(statistics.calls)),
                ("code_bytes", number(plugin.code_bytes)),
                ("errors", number(statistics.errors)),
                ("fuel", number(statistics.fuel)),
                (
                    "limits",
                    Datum::object([
                        ("fuel", number(limits.fuel)),
                        ("memory_bytes", number(limits.memory_bytes)),
                    ]),
                ),
                ("runtime", Datum::from(plugin.kind.name())),
                ("sha256", Datum::string(hex::encode(plugin.hash))),
                ("used_by", Datum::array(used_by.map(describe))),
            ];
            manifest_with(plugin, fields)
        });
        Ok(rows.collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let catalog = &self.0.catalog;
        catalog
            .state()
            .check_access(write.principal, Permission::Config, Scope::Global)
            .map_err(|error| refused(&error))?;
        let editor = catalog.edit_as(write.principal);
        if write.new == write.old {
            return Ok(());
        }
        if write.new.is_null() {
            return self.0.wait_until_durable(editor.remove_plugin(write.key.as_str().unwrap_or_default()));
        }
        if write.new.get("sha256").is_some() && !write.old.is_null() {
            return Err(ReqlError::op_failed(
                "Versions of plugins are immutable.  Insert a new version instead.",
            ));
        }
        let (plugin, code) = Plugin::parse(write.new).map_err(|error| refused(&error))?;
        let label = plugin.manifest.label();
        if !write.key_is_generated && write.old.is_null() && write.key.as_str() != Some(&label) {
            return Err(ReqlError::op_failed(format!(
                "The `id` of this plugin must be \"{label}\", or be left out."
            )));
        }
        self.0.plugins.validate(&plugin, &code).map_err(|error| {
            ReqlError::op_failed(format!("The code of plugin `{label}` was refused: {error}."))
        })?;
        self.0.wait_until_durable(editor.install_plugin(Arc::new(plugin), code))
    }
}

/// Each manifest as it was inserted, with its code.
pub(super) struct PluginCode(pub(super) Arc<Sources>);

impl PluginCode {
    fn describe(&self, plugin: &Plugin) -> Result<Datum, ReqlError> {
        before_waiting()?;
        let code = plugin.code(self.0.engine.snapshot().as_ref()).map_err(|error| refused(&error))?;
        let code = match plugin.kind {
            CodeKind::WebAssembly => Datum::Binary(code),
            CodeKind::JavaScript => Datum::string(String::from_utf8_lossy(&code).into_owned()),
        };
        Ok(manifest_with(plugin, [("code", code)]))
    }
}

impl SystemTable for PluginCode {
    fn name(&self) -> &'static str {
        "plugin_code"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        self.0.catalog.state().plugins().iter().map(|plugin| self.describe(plugin)).collect()
    }

    fn row(&self, key: &Datum, _format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let plugin = state.plugins().iter().find(|plugin| key.as_text() == Some(&plugin.id));
        plugin.map_or(Ok(Datum::Null), |plugin| self.describe(plugin))
    }
}

fn before_waiting() -> Result<(), ReqlError> {
    inline_budget::before_waiting().map_err(|error| ReqlError::op_failed(error.to_string()))
}

/// The manifest with the id and some other fields.
fn manifest_with(plugin: &Plugin, fields: impl IntoIterator<Item = (&'static str, Datum)>) -> Datum {
    let Some(manifest) = plugin.manifest.describe().as_object() else { return Datum::Null };
    let fields = fields.into_iter().chain([("id", Datum::String(plugin.id.clone()))]);
    Datum::Object(
        fields.fold(manifest.clone(), |row, (name, value)| row.with(Text::from_static(name), value)),
    )
}
