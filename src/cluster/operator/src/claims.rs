//! Observes volume claims.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::api::ListParams;
use kube::{Api, Client};

use crate::error::OperatorError;
use crate::observation::{Claim, ClaimState};

/// The number of bytes in a quantity of Kubernetes, such as `10Gi`.
pub fn quantity_bytes(quantity: &str) -> Option<u64> {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let unit = &quantity[number.len()..];
    let power_in =
        |units: [&str; 7]| (0..).zip(units).find(|(_, known)| *known == unit).map(|(power, _)| power);

    let number: f64 = number.parse().ok()?;
    let bytes = match power_in(["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]) {
        Some(power) => number * 1024_f64.powi(power),
        // Kubernetes writes 1.1Gi in thousandths of bytes.
        None if unit == "m" => number / 1000.0,
        None => number * 1000_f64.powi(power_in(["", "k", "M", "G", "T", "P", "E"])?),
    };
    if bytes >= 0.0 { Some(bytes.round() as u64) } else { None }
}

fn storage_bytes(resources: Option<&BTreeMap<String, Quantity>>) -> u64 {
    resources.and_then(|resources| quantity_bytes(&resources.get("storage")?.0)).unwrap_or_default()
}

pub(crate) fn observe(claim: &PersistentVolumeClaim) -> Claim {
    let status = claim.status.clone().unwrap_or_default();
    let state = match status.phase.as_deref() {
        _ if claim.metadata.deletion_timestamp.is_some() => ClaimState::Terminating,
        Some("Bound") => ClaimState::Bound,
        Some("Lost") => ClaimState::Lost,
        _ => ClaimState::Unbound,
    };
    Claim {
        state,
        requested_bytes: storage_bytes(
            claim.spec.as_ref().and_then(|spec| spec.resources.as_ref()?.requests.as_ref()),
        ),
        capacity_bytes: storage_bytes(status.capacity.as_ref()),
    }
}

/// Whether all nodes that could mount the volume of a claim have been deleted. A node that is only down still counts.
pub(crate) async fn has_lost_its_nodes(
    client: &Client,
    claim: &PersistentVolumeClaim,
) -> Result<bool, OperatorError> {
    let Some(name) = claim.spec.as_ref().and_then(|spec| spec.volume_name.as_ref()) else { return Ok(false) };
    let volume = Api::<PersistentVolume>::all(client.clone()).get(name).await?;
    let Some(affinity) = volume.spec.and_then(|spec| spec.node_affinity?.required) else { return Ok(false) };

    let nodes = Api::<Node>::all(client.clone());
    for term in &affinity.node_selector_terms {
        if !nodes.list_metadata(&ListParams::default().labels(&label_selector(term))).await?.items.is_empty()
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Leaves out what a selector of labels cannot express, and so finds more nodes rather than fewer.
fn label_selector(term: &NodeSelectorTerm) -> String {
    let translate =
        |NodeSelectorRequirement { key, operator, values }: &NodeSelectorRequirement| match operator.as_str()
        {
            "In" | "NotIn" => {
                Some(format!("{key} {} ({})", operator.to_lowercase(), values.as_ref()?.join(",")))
            }
            "Exists" => Some(key.clone()),
            "DoesNotExist" => Some(format!("!{key}")),
            _ => None,
        };
    term.match_expressions.iter().flatten().filter_map(translate).collect::<Vec<_>>().join(",")
}
