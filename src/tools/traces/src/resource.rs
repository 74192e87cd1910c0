//! The attributes that say which process has recorded a span.

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use percent_encoding::percent_decode_str;

use crate::settings::Variables;

const SERVICE_NAME: &str = "service.name";
const DEFAULT_SERVICE: &str = "photondb";

/// What tells this process from the other servers.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Instance {
    /// Unique among the servers, such as the name of this one.
    pub id: String,
    /// The name of its machine or pod, if that is known.
    pub host: Option<String>,
}

impl Instance {
    /// See the fields.
    pub fn new(id: String, host: Option<String>) -> Self {
        Self { id, host }
    }
}

/// The defaults, replaced by what the variables say.
pub(crate) fn resource(instance: Instance, variables: Variables<'_>) -> Resource {
    let defaults = [
        KeyValue::new(SERVICE_NAME, DEFAULT_SERVICE),
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("service.instance.id", instance.id),
        KeyValue::new("process.pid", i64::from(std::process::id())),
    ];
    let host = instance.host.map(|host| KeyValue::new("host.name", host));
    let service = variables.get("OTEL_SERVICE_NAME").map(|name| KeyValue::new(SERVICE_NAME, name.value));

    Resource::builder_empty()
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes(defaults.into_iter().chain(host))
        .with_attributes(given_attributes(variables))
        .with_attributes(service)
        .build()
}

/// The SDK reads this variable too, but does not decode it.
fn given_attributes(variables: Variables<'_>) -> Vec<KeyValue> {
    let Some(variable) = variables.get("OTEL_RESOURCE_ATTRIBUTES") else { return Vec::new() };
    let decoded = |text: &str| Some(percent_decode_str(text.trim()).decode_utf8().ok()?.into_owned());
    let attribute = |pair: &str| {
        let (key, value) = pair.split_once('=')?;
        Some(KeyValue::new(decoded(key)?, decoded(value)?))
    };

    // After a mistake, the specification asks to discard all of them.
    let attributes: Option<Vec<KeyValue>> = variable.value.split_terminator(',').map(attribute).collect();
    attributes.unwrap_or_else(|| {
        variable.ignore("a list such as `key=value,other=a%2Cb`");
        Vec::new()
    })
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

    use super::*;
    use crate::settings::tests::with_variables;

    fn attribute(variables: &str, key: &'static str) -> Option<String> {
        let instance = Instance::new("ann".to_owned(), None);
        let resource = with_variables(variables, |variables| resource(instance, variables));
        resource.get(&key.into()).map(|value| value.to_string())
    }

    #[test]
    fn the_name_of_the_service_has_three_sources() {
        for (variables, expected) in [
            ("", "photondb"),
            ("RESOURCE_ATTRIBUTES=service.name=a", "a"),
            ("RESOURCE_ATTRIBUTES=service.name=a SERVICE_NAME=b", "b"),
            ("RESOURCE_ATTRIBUTES=service.name=a,malformed", "photondb"),
        ] {
            assert_eq!(attribute(variables, SERVICE_NAME).as_deref(), Some(expected), "{variables}");
        }
    }

    #[test]
    fn attributes_are_read_as_encoded() {
        for seed in 0..200 {
            let mut random = fastrand::Rng::with_seed(seed);
            let value: String =
                (0..8).map(|_| [',', '=', '%', ' ', 'é', '2', 'C'][random.usize(..7)]).collect();
            let variables =
                format!("RESOURCE_ATTRIBUTES=a=1,b={},", utf8_percent_encode(&value, NON_ALPHANUMERIC));
            assert_eq!(attribute(&variables, "b"), Some(value), "{seed}");
        }
    }
}
