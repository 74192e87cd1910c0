//! The objects of a resource that was written without Helm.
//!
//! `chart.yaml` is what the chart renders with placeholders and with all options. This module fills in the former, and takes
//! out those of the latter that a resource does not use. A test compares the results with the chart's.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use kube::ResourceExt;
use serde_json::{Value, json};

use crate::pod_template::{SERVER_CONTAINER, containers_mut, digest, merge, set_image};
use crate::resource::{Cluster, KIND, Spec};

static CHART: LazyLock<Vec<Value>> = LazyLock::new(|| {
    serde_saphyr::from_multiple(include_str!("../chart.yaml")).expect("the chart renders YAML")
});

/// The name of the release in `chart.yaml`, and that of its namespace.
const NAME: &str = "photondb-placeholder";
const NAMESPACE: &str = "placeholder-namespace";
/// Keeps the first server from founding an empty cluster in place of the restored one.
const RESTORED_CONDITION: &str = "[[ -e /data/photondb/data ]] && ";
/// The fields of the servers' pods that those of jobs need, too.
const PLACEMENT: [&str; 5] =
    ["imagePullSecrets", "nodeSelector", "priorityClassName", "securityContext", "tolerations"];

/// What a resource consists of.
pub struct Manifest {
    /// The template of the servers' pods.
    pub pod_template: Value,
    /// All objects but the StatefulSet, unless Helm makes them.
    pub objects: Vec<Value>,
}

impl Manifest {
    /// Renders a resource.
    pub fn of(cluster: &Cluster) -> Self {
        let spec = &cluster.spec;
        let own_template = spec.pod_template.clone().unwrap_or_else(|| json!({}));
        if spec.from_chart {
            let mut pod_template = own_template;
            set_image(&mut pod_template, &spec.image);
            return Self { pod_template, objects: Vec::new() };
        }

        let placeholders = Placeholders::of(cluster);
        let resource =
            CHART.iter().find(|object| object["kind"] == KIND).expect("the chart renders a resource");
        let mut pod_template = resource["spec"]["podTemplate"].clone();
        remove_unused_options(&mut pod_template, spec);
        placeholders.fill(&mut pod_template);
        share_resources(&mut pod_template, &own_template);
        merge(&mut pod_template, &own_template);

        let mut objects: Vec<Value> =
            CHART.iter().filter(|object| is_wanted(object, cluster)).cloned().collect();
        for object in &mut objects {
            if let Some(template) = job_template(object) {
                remove_unused_options(template, spec);
            }
            placeholders.fill(object);
            place_like_servers(object, &pod_template);

            // The pod of a job cannot be changed, so other settings make another job.
            if object["kind"] == "Job" {
                let suffix = &digest(&object["spec"])[..8];
                object["metadata"]["name"] = format!("{}-restore-{suffix}", cluster.name_any()).into();
            }
        }
        Self { pod_template, objects }
    }
}

/// The init containers get the resources that the user gives the server, as in the chart.
fn share_resources(template: &mut Value, own_template: &Value) {
    let mut own_containers = own_template["spec"]["containers"].as_array().into_iter().flatten();
    let server = own_containers.find(|container| container["name"] == SERVER_CONTAINER);
    let Some(resources) = server.and_then(|server| server.get("resources")) else { return };
    for container in containers_mut(template) {
        merge(&mut container["resources"], resources);
    }
}

fn is_wanted(object: &Value, cluster: &Cluster) -> bool {
    let is_for_restore = object["metadata"]["name"].as_str().is_some_and(|name| name.contains("-restore"));
    let is_founded = cluster.status.as_ref().is_some_and(|status| status.cluster_id.is_some());
    match object["kind"].as_str().unwrap_or_default() {
        KIND => false,
        "CronJob" => cluster.spec.backup.is_some(),
        // Pods of an earlier template refer to that of the restore.
        "ConfigMap" => true,
        // Old backups must never be offered to a server that loses its volume later.
        _ if is_for_restore => cluster.spec.restore.is_some() && !is_founded,
        _ => true,
    }
}

fn job_template(object: &mut Value) -> Option<&mut Value> {
    let path = if object["kind"] == "CronJob" { "/spec/jobTemplate/spec/template" } else { "/spec/template" };
    object.pointer_mut(path)
}

fn place_like_servers(object: &mut Value, servers: &Value) {
    let Some(template) = job_template(object) else { return };
    for field in PLACEMENT {
        if let Some(value) = servers["spec"].get(field) {
            template["spec"][field] = value.clone();
        }
    }
}

fn remove_unused_options(template: &mut Value, spec: &Spec) {
    if spec.restore.is_none() {
        remove_named(template, "/spec/initContainers", "restore");
        edit_strings(template, &|text| text.replace(RESTORED_CONDITION, ""));
    }
    if spec.secrets.tls.is_none() {
        remove_secret(template, "tls");
        edit_strings(template, &|text| text.replace("https://", "http://"));
    }

    if spec.secrets.encryption.is_none() {
        remove_named(template, "/spec/initContainers", "convert");
        remove_secret(template, "encryption");
    } else if spec.storage.decrypt {
        // Only the init containers get the keys.
        unmount_secret(&mut template["spec"]["containers"][0], "encryption");
        edit_strings(template, &|text| text.replace("--if-needed", "--if-needed --decrypt"));
    }
}

fn remove_secret(template: &mut Value, name: &str) {
    remove_named(template, "/spec/volumes", name);
    for container in containers_mut(template) {
        unmount_secret(container, name);
    }
}

/// Removes the mount of a Secret from a container, and the variables and flags that name its files.
fn unmount_secret(container: &mut Value, name: &str) {
    let folder = format!("/secrets/{name}/");
    remove_named(container, "/volumeMounts", name);
    retain(container, "/env", |variable| {
        !variable["value"].as_str().is_some_and(|path| path.starts_with(&folder))
    });

    edit_strings(&mut container["args"], &|script| {
        let flags = script.split_whitespace().filter(|word| word.contains(&folder));
        flags.fold(script.to_owned(), |script, flag| script.replace(&format!(" {flag}"), ""))
    });
    retain(container, "/args", |argument| !argument.as_str().is_some_and(|flag| flag.contains(&folder)));
}

fn remove_named(owner: &mut Value, path: &str, name: &str) {
    retain(owner, path, |item| item["name"] != name);
}

fn retain(owner: &mut Value, path: &str, keeps: impl Fn(&Value) -> bool) {
    if let Some(Value::Array(items)) = owner.pointer_mut(path) {
        items.retain(keeps);
    }
}

fn edit_strings(value: &mut Value, edit: &dyn Fn(&str) -> String) {
    match value {
        Value::String(text) => *text = edit(text),
        Value::Array(items) => items.iter_mut().for_each(|item| edit_strings(item, edit)),
        Value::Object(fields) => fields.values_mut().for_each(|field| edit_strings(field, edit)),
        _ => {}
    }
}

struct Placeholders {
    name: String,
    namespace: String,
    /// These only replace whole strings, so nothing but two labels of DNS gets into scripts.
    texts: BTreeMap<&'static str, String>,
}

impl Placeholders {
    fn of(cluster: &Cluster) -> Self {
        let name = cluster.name_any();
        let Spec { image, secrets, backup, restore, .. } = cluster.spec.clone();
        let backup = backup.unwrap_or_default();
        let restore = restore.unwrap_or_default();
        let texts = BTreeMap::from([
            ("placeholder:image", image),
            ("placeholder-admin", secrets.admin.unwrap_or_else(|| format!("{name}-admin"))),
            ("placeholder-cluster", secrets.cluster.unwrap_or_else(|| format!("{name}-cluster"))),
            ("placeholder-encryption", secrets.encryption.unwrap_or_default()),
            ("placeholder-tls", secrets.tls.unwrap_or_default()),
            ("@placeholder", backup.schedule),
            ("placeholder-backups", backup.claim),
            ("placeholder-source", restore.claim),
            ("placeholder-moment", restore.to),
        ]);
        Self { name, namespace: cluster.namespace().unwrap_or_default(), texts }
    }

    fn fill(&self, value: &mut Value) {
        edit_strings(value, &|text| match self.texts.get(text) {
            Some(replacement) => replacement.clone(),
            None => text.replace(NAME, &self.name).replace(NAMESPACE, &self.namespace),
        });
    }
}
