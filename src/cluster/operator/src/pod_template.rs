//! Pod templates as JSON. Typed ones would silently drop mistyped fields, and those of a newer Kubernetes.

use serde_json::Value;
use sha2::{Digest, Sha256};

/// The name of the container that runs the server.
pub(crate) const SERVER_CONTAINER: &str = "photondb";

/// The containers of a template, including the init containers.
pub(crate) fn containers_mut(template: &mut Value) -> impl Iterator<Item = &mut Value> {
    let fields = template.get_mut("spec").and_then(Value::as_object_mut).into_iter().flatten();
    let lists = fields.filter(|(field, _)| ["containers", "initContainers"].contains(&field.as_str()));
    lists.filter_map(|(_, list)| list.as_array_mut()).flatten()
}

/// Changes the image of the server, and of all containers that have the same one.
pub(crate) fn set_image(template: &mut Value, image: &str) {
    let server = containers_mut(template).find(|container| container["name"] == SERVER_CONTAINER);
    let Some(old) = server.map(|server| server["image"].clone()) else { return };
    for present in containers_mut(template).filter_map(|container| container.get_mut("image")) {
        if *present == old {
            *present = image.into();
        }
    }
}

/// Merges objects by their fields, of which null removes one. Containers, variables, volumes, mounts and ports are added to
/// their lists, and all other lists are replaced.
pub(crate) fn merge(base: &mut Value, change: &Value) {
    let (Value::Object(fields), Value::Object(changes)) = (&mut *base, change) else {
        base.clone_from(change);
        return;
    };

    for (field, change) in changes {
        if change.is_null() {
            fields.remove(field);
            continue;
        }
        match (field.as_str(), fields.entry(field).or_insert(Value::Null), change) {
            ("containers" | "initContainers", Value::Array(items), Value::Array(changes)) => {
                merge_items(items, changes, "name", merge);
            }
            // Each of these has one source, which another one must replace.
            ("env" | "volumes" | "ports", Value::Array(items), Value::Array(changes)) => {
                merge_items(items, changes, "name", Value::clone_from);
            }
            ("volumeMounts", Value::Array(items), Value::Array(changes)) => {
                merge_items(items, changes, "mountPath", Value::clone_from);
            }
            (_, value, _) => merge(value, change),
        }
    }
}

fn merge_items(items: &mut Vec<Value>, changes: &[Value], key: &str, combine: fn(&mut Value, &Value)) {
    for change in changes {
        match items.iter_mut().find(|item| !item[key].is_null() && item[key] == change[key]) {
            Some(item) => combine(item, change),
            None => items.push(change.clone()),
        }
    }
}

/// A hash in hexadecimal digits.
pub(crate) fn digest(value: &Value) -> String {
    hex::encode(&Sha256::digest(value.to_string())[..16])
}
