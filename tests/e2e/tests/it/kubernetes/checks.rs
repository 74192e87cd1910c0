//! The chart refuses changes that would harm a running release. The states of the pods are written by hand.

use std::fs;
use std::path::Path;

use super::control_plane::{ControlPlane, wait};
use super::releases::{IMAGE, wait_for_pods};
use super::{chart, error, project, text};

pub fn harmful_changes_are_refused(plane: &ControlPlane) {
    let upgrade =
        |settings: &str| plane.helm("upgrade weak", &chart(), &format!("--reuse-values --set {settings}"));
    text(plane.helm("install weak", &chart(), &format!("{IMAGE},encryption.existingSecret=keys")));
    wait_for_pods(plane, "weak", 3);

    let ready = r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#;
    plane.kubectl(&format!("patch pod weak-photondb-1 weak-photondb-2 --subresource=status -p {ready}"));
    plane.write("members.yaml", "data: {members: weak-photondb-0 weak-photondb-1 weak-photondb-2}");
    plane.kubectl("patch configmap weak-photondb-cluster --patch-file members.yaml");

    for (change, advice) in [
        ("image.tag=v2", "would stop weak-photondb-2 while other servers are not ready: weak-photondb-0"),
        ("replicas=1", "Scaling down needs a majority"),
        ("encryption.existingSecret=", "encryption.decrypt=true"),
    ] {
        let refusal = error(upgrade(change));
        assert!(refusal.contains(advice) && refusal.contains("skipChecksInRevision=2"), "{refusal}");
    }

    // Neither of these stops a server.
    text(upgrade("backup.schedule=@daily"));
    text(upgrade("image.tag=v2,updateStrategy=OnDelete"));
    error(upgrade("updateStrategy=RollingUpdate"));
    text(upgrade("updateStrategy=RollingUpdate,skipChecksInRevision=4"));

    text(plane.helm("uninstall", Path::new("weak"), ""));
    assert!(
        error(plane.helm("install weak", &chart(), &format!("{IMAGE},replicas=1")))
            .contains("--set replicas=3")
    );
}

pub fn the_operator_gets_a_release_only_with_its_pods(plane: &ControlPlane) {
    let hand_over = || plane.helm("upgrade given", &chart(), "--reuse-values --set operator.enabled=true");
    text(plane.helm("install given", &chart(), IMAGE));
    let set = || plane.get("statefulset given-photondb")["metadata"]["uid"].clone();
    let before = set();
    assert!(error(hand_over()).contains("No operator runs in this namespace"));

    plane.write(
        "operator.yaml",
        &fs::read_to_string(project().join("k8s/operator.yaml")).expect("the manifest"),
    );
    plane.kubectl("apply -f operator.yaml");
    wait("the definition", || plane.try_kubectl("get photondbclusters").status.success().then_some(()));
    let refusal = error(hand_over());
    plane.kubectl(refusal.split('`').find_map(|part| part.strip_prefix("kubectl ")).expect("a command"));
    text(hand_over());
    assert_eq!(set(), before);

    for (spec, reason) in [
        (r#"{"replicas":2}"#, "Unsupported value"),
        (r#"{"storage":{"size":"1GB"}}"#, "spec.storage.size"),
        (r#"{"storage":{"className":"other"}}"#, "cannot be changed"),
        (r#"{"secrets":{"admin":"other"}}"#, "belongs to a release of Helm"),
    ] {
        let refusal = error(plane.try_kubectl(&format!(
            r#"patch photondbcluster given-photondb --type=merge -p {{"spec":{spec}}}"#
        )));
        assert!(refusal.contains(reason), "{refusal}");
    }
}
