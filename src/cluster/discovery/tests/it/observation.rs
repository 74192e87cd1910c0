//! What a pod concludes from its StatefulSet and the record.

use std::collections::BTreeMap;

use k8s_openapi::serde_json::{Value, from_value, json};
use photondb_discovery::{Observation, record};

fn observe(replicas: u32, annotations: Value, record: Value) -> Observation {
    let set = json!({
        "metadata": {"uid": "present", "generation": 2, "annotations": annotations},
        "spec": {"replicas": replicas, "selector": {}, "template": {}},
        "status": {"replicas": replicas, "observedGeneration": 2, "updateRevision": "new"},
    });
    Observation::new(
        "db",
        Some(from_value(set).expect("a StatefulSet")),
        from_value(record).expect("a record"),
    )
}

#[test]
fn a_recorded_cluster_binds_only_its_own_stateful_set() {
    for (set, of_operator, expected) in
        [("present", "", Some("a")), ("earlier", "", None), ("earlier", "b", Some("b"))]
    {
        let seen = observe(
            3,
            json!({record::CLUSTER_ANNOTATION: of_operator}),
            json!({"id": "a", "statefulSet": set}),
        );
        assert_eq!(seen.cluster(), expected);
    }
}

#[test]
fn the_operator_decides_who_is_retired_whatever_the_number_of_pods() {
    for pods in [1, 3, 5] {
        let seen = observe(pods, json!({record::MEMBERS_ANNOTATION: "3"}), json!({}));
        assert_eq!(["db-2", "db-3", "other-3"].map(|pod| seen.is_surplus(pod)), [false, true, false]);
    }
}

#[test]
fn a_pod_waits_for_its_peers_where_no_budget_protects_them() {
    let running = observe(3, json!({}), json!({}));
    assert!(running.must_wait("db-1", "old"));
    assert!(!running.must_wait("db-1", "new") && !running.must_wait("db-3", "old"));
    assert!(observe(3, json!({}), json!({"obstacle": "db-3 still votes"})).must_wait("db-1", "new"));

    assert!(!observe(0, json!({}), json!({})).must_wait("db-1", "old"));
    assert!(!Observation::new("db", None, BTreeMap::new()).must_wait("db-1", "old"));
}
