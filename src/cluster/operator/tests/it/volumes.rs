//! Which volumes are lost together with their nodes.

use photondb_operator::holding_nodes;
use serde_json::{Value, json};

const HOST: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";

/// Each term lists the labels that must have the value `c`.
fn nodes_of(source: &Value, terms: &[&[&str]]) -> Option<Vec<String>> {
    let condition = |key: &&str| json!({ "key": key, "operator": "In", "values": ["c"] });
    let term = |keys: &&[&str]| json!({ "matchExpressions": keys.iter().map(condition).collect::<Value>() });
    let mut spec = source.clone();
    spec["nodeAffinity"] =
        json!({ "required": { "nodeSelectorTerms": terms.iter().map(term).collect::<Value>() } });

    let volume = json!({ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {}, "spec": spec });
    holding_nodes(&serde_json::from_value(volume).expect("a volume"))
}

fn local() -> Value {
    json!({ "local": { "path": "/disk" } })
}

fn csi() -> Value {
    json!({ "csi": { "driver": "disks.example", "volumeHandle": "1" } })
}

#[test]
fn a_disk_that_is_not_tied_to_a_node_outlives_all_nodes() {
    for label in
        [ZONE, "topology.ebs.csi.aws.com/zone", "topology.kubernetes.io/region", "example.com/nodepool"]
    {
        assert_eq!(nodes_of(&csi(), &[&[label]]), None, "{label}");
        assert_eq!(nodes_of(&local(), &[&[label]]), None, "{label}");
    }
    assert_eq!(nodes_of(&csi(), &[&[HOST], &[ZONE]]), None);
    assert_eq!(nodes_of(&csi(), &[]), None);
    assert_eq!(nodes_of(&json!({ "nfs": { "server": "files", "path": "/" } }), &[&[HOST]]), None);
}

#[test]
fn a_disk_in_a_node_depends_only_on_that_node() {
    for label in [HOST, "topology.topolvm.io/node", "openebs.io/nodename"] {
        let expected = Some(vec![format!("{label} in (c)")]);
        assert_eq!(nodes_of(&local(), &[&[label]]), expected);
        assert_eq!(nodes_of(&csi(), &[&[ZONE, label]]), expected);
    }
}
