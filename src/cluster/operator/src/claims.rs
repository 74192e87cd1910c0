//! Observes volume claims.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, NodeSelectorTerm, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::api::ListParams;
use kube::{Api, Client};

use crate::error::OperatorError;
use crate::observation::{Claim, ClaimState};

/// How the labels end that name one node, such as `kubernetes.io/hostname` and `topology.topolvm.io/node`.
const NODE_LABEL_NAMES: [&str; 4] = ["hostname", "node", "nodeid", "nodename"];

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

/// Whether the volume of a claim was on nodes that have all been deleted. A node that is only down still counts.
pub(crate) async fn has_lost_its_nodes(
    client: &Client,
    claim: &PersistentVolumeClaim,
) -> Result<bool, OperatorError> {
    let Some(name) = claim.spec.as_ref().and_then(|spec| spec.volume_name.as_ref()) else { return Ok(false) };
    let volume = Api::<PersistentVolume>::all(client.clone()).get(name).await?;
    let Some(selectors) = holding_nodes(&volume) else { return Ok(false) };

    let nodes = Api::<Node>::all(client.clone());
    for selector in &selectors {
        if !nodes.list_metadata(&ListParams::default().labels(selector)).await?.items.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The selectors of labels for the nodes whose own disks hold a volume. `None` if it may outlive its nodes, as a disk does
/// that is tied to a zone or a rack: the next node there can mount it.
pub fn holding_nodes(volume: &PersistentVolume) -> Option<Vec<String>> {
    let spec = volume.spec.as_ref()?;
    // The other sources are network storage. A CSI driver can be either, which only its labels show.
    if spec.local.is_none() && spec.host_path.is_none() && spec.csi.is_none() {
        return None;
    }

    let terms = &spec.node_affinity.as_ref()?.required.as_ref()?.node_selector_terms;
    if terms.is_empty() {
        return None;
    }
    terms.iter().map(named_nodes).collect()
}

/// Selects the nodes that a term names. Its other conditions are left out, because a node that fails them still has its disk.
fn named_nodes(term: &NodeSelectorTerm) -> Option<String> {
    let names_a_node = |label: &str| {
        let name = label.rsplit('/').next().unwrap_or(label).replace(['-', '_'], "");
        NODE_LABEL_NAMES.contains(&name.to_ascii_lowercase().as_str())
    };
    let mut conditions = term.match_expressions.iter().flatten();
    let condition =
        conditions.find(|condition| condition.operator == "In" && names_a_node(&condition.key))?;
    Some(format!("{} in ({})", condition.key, condition.values.as_ref()?.join(",")))
}
