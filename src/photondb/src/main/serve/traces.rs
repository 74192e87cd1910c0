//! What the feature `traces` adds to a server or a proxy.
//!
//! Platforms set the `OTEL_*` variables for all their programs, so a server starts even if it cannot follow them.

/// Exports the spans of requests until the result is dropped, if the variables ask for that. `name` is the server's.
#[cfg(feature = "traces")]
pub fn start(name: Option<&str>) -> Option<photondb_traces::Export> {
    let id = name.map_or_else(|| uuid::Uuid::new_v4().to_string(), str::to_owned);
    let host = crate::serve::entry::pod_name().ok();
    photondb_traces::start(photondb_traces::Instance::new(id, host)).unwrap_or_else(|error| {
        tracing::warn!("no traces are exported: {error}");
        None
    })
}

/// Says how to build a server with traces, if the variables ask for them.
#[cfg(not(feature = "traces"))]
pub fn start(_name: Option<&str>) -> Option<std::convert::Infallible> {
    let variable = |name| std::env::var(name).unwrap_or_default().trim().to_ascii_lowercase();
    let exporter = variable("OTEL_TRACES_EXPORTER");
    let is_disabled = exporter == "none" || variable("OTEL_SDK_DISABLED") == "true";
    let endpoints = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"].map(variable);
    let is_named = !exporter.is_empty() || endpoints.iter().any(|endpoint| !endpoint.is_empty());

    if is_named && !is_disabled {
        tracing::warn!(
            "no traces are exported: the OTEL_* variables need a server with traces: cargo build --release -p photondb --features traces"
        );
    }
    None
}
