//! Installs, upgrades and scales the chart on a real API server. Its pods are created, but do not run.

use std::path::Path;
use std::thread;

use serde_json::Value;

use super::control_plane::{ControlPlane, wait};
use super::{chart, checks, error, project, render, restore, text};

pub const IMAGE: &str = "--set image.repository=registry.example/photondb";

#[test]
#[ignore = "long run; needs Helm and Kubernetes"]
fn chart_works_on_an_api_server() {
    let plane = &ControlPlane::start();
    let parts: [fn(&ControlPlane); 9] = [
        checks::harmful_changes_are_refused,
        checks::the_operator_gets_a_release_only_with_its_pods,
        restore::from_a_claim_with_tls,
        release_is_installed_scaled_and_enlarged,
        secrets_outlive_a_release,
        released_chart_is_upgraded,
        changed_secrets_are_refused_without_lookup,
        restore::from_a_claim,
        restore::from_a_bucket_with_tls,
    ];
    thread::scope(|scope| {
        for part in parts {
            scope.spawn(move || part(plane));
        }
    });
}

/// The unique ids of a release's objects of a kind.
fn ids(plane: &ControlPlane, kind: &str, release: &str) -> Vec<Value> {
    let list =
        plane.get(&format!("{kind} -l app.kubernetes.io/instance={release},app.kubernetes.io/name=photondb"));
    list["items"].as_array().expect("a list").iter().map(|item| item["metadata"]["uid"].clone()).collect()
}

pub fn wait_for_pods(plane: &ControlPlane, release: &str, count: usize) -> Vec<Value> {
    wait("the pods", || Some(ids(plane, "pods", release)).filter(|pods| pods.len() == count))
}

fn release_is_installed_scaled_and_enlarged(plane: &ControlPlane) {
    let upgrade =
        |setting: &str| plane.helm("upgrade db", &chart(), &format!("--reuse-values --set {setting}"));
    assert!(error(plane.helm("install db", &chart(), "")).contains("set image.repository"));
    plane.write(
        "class.yaml",
        "apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: disks}\nprovisioner: example/disks\nallowVolumeExpansion: true",
    );
    plane.kubectl("apply -f class.yaml");
    text(plane.helm(
        "install db",
        &chart(),
        &format!("{IMAGE},persistence.storageClass=disks,backup.schedule=@daily"),
    ));
    // None of them becomes ready, so they do not wait for each other.
    let pods = wait_for_pods(plane, "db", 3);
    assert_eq!(plane.get("service db-photondb-servers")["spec"]["publishNotReadyAddresses"], true);
    assert_eq!(
        plane.get("cronjob db-photondb-backup")["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"],
        21600
    );
    for right in ["list endpointslices", "get statefulsets/db-photondb"] {
        plane.kubectl(&format!("auth can-i {right} --as system:serviceaccount:default:db-photondb"));
    }

    text(upgrade("replicas=5"));
    wait_for_pods(plane, "db", 5);
    // The same size in another unit.
    text(upgrade("replicas=3,persistence.size=10240Mi"));
    assert_eq!(wait_for_pods(plane, "db", 3), pods);
    let claims = ids(plane, "pvc", "db");
    assert_eq!(claims.len(), 5 + 1);

    // The steps of the guide.
    assert!(error(upgrade("persistence.size=20Gi")).contains("--cascade=orphan"));
    plane.kubectl(r#"patch pvc data-db-photondb-0 --subresource=status -p {"status":{"phase":"Bound"}}"#);
    plane
        .kubectl(r#"patch pvc data-db-photondb-0 -p {"spec":{"resources":{"requests":{"storage":"20Gi"}}}}"#);
    plane.kubectl("delete statefulset db-photondb --cascade=orphan --timeout=180s");
    text(upgrade("persistence.size=20Gi"));
    wait("the adoption of the pods", || {
        (plane.get("statefulset db-photondb")["status"]["replicas"] == 3).then_some(())
    });
    assert_eq!((ids(plane, "pods", "db"), ids(plane, "pvc", "db")), (pods, claims));
}

fn secrets_outlive_a_release(plane: &ControlPlane) {
    let settings =
        format!("{IMAGE},fluxion.enabled=true,tls.selfSigned=true,tls.hosts={{db.example,192.0.2.1}}");
    let names = ["admin", "cluster", "fluxion", "tls"];
    let secrets = || names.map(|name| plane.get(&format!("secret kept-photondb-{name}")));
    text(plane.helm("install kept", &chart(), &settings));
    let before = secrets();
    assert!(before.iter().all(|secret| secret["immutable"].is_null()));
    text(plane.helm("upgrade kept", &chart(), "--reuse-values --set fluxion.enabled=false"));
    text(plane.helm("upgrade kept", &chart(), "--reuse-values --set fluxion.enabled=true"));
    let other_host = plane.helm("upgrade kept", &chart(), "--reuse-values --set tls.hosts={other.example}");
    assert!(error(other_host).contains("does not name other.example"));
    text(plane.helm("uninstall", Path::new("kept"), ""));
    text(plane.helm("install kept", &chart(), &settings));
    assert_eq!(secrets().map(|secret| secret["data"].clone()), before.map(|secret| secret["data"].clone()));
}

fn released_chart_is_upgraded(plane: &ControlPlane) {
    let released = project().join("tests/e2e/vectors/photondb-0.1.0.tgz");
    let settings =
        "--set restore.bucket=bucket/db,backup.schedule=@daily,backup.bucket=bucket/db,tls.selfSigned=true";
    // Its hook creates the first claim, and then waits for a job that never ends here.
    error(plane.helm("install old", &released, &format!("{settings} --timeout 5s")));
    let hook_claim = plane.get("pvc data-old-photondb-0")["metadata"]["uid"].clone();
    text(plane.helm("upgrade --install old", &released, settings));
    wait_for_pods(plane, "old", 3);
    let state = || {
        let secrets =
            ["admin", "cluster", "tls"].map(|name| plane.get(&format!("secret old-photondb-{name}")));
        (
            ids(plane, "pvc", "old"),
            ids(plane, "statefulset", "old"),
            secrets.map(|secret| secret["data"].clone()),
        )
    };
    let before = state();
    assert!(before.0.contains(&hook_claim));
    text(plane.helm("upgrade old", &chart(), "--reuse-values"));
    let open = "--reuse-values --set resp.enabled=true,fluxion.enabled=true,tree.enabled=true";
    let notes = text(plane.helm("upgrade old", &chart(), open));
    for address in [
        "rediss://old-photondb.default:6379",
        "wss://old-photondb.default:8081",
        "https://old-photondb.default:9000",
    ] {
        assert!(notes.contains(address), "{notes}");
    }
    let service = || plane.get("service old-photondb")["spec"].take();
    assert_eq!(service()["ports"].as_array().map(Vec::len), Some(5));
    assert_eq!(service()["sessionAffinity"], "ClientIP");
    text(plane.helm("upgrade old", &chart(), "--reuse-values --set tree.sticky=false"));
    assert_eq!(service()["sessionAffinity"], "None");
    // The job for the restore changes, although Kubernetes cannot change jobs.
    text(plane.helm("upgrade old", &chart(), &format!("{settings},restore.bucket=other,image.tag=v2")));
    text(plane.helm("upgrade old", &chart(), "--reuse-values --set restore.bucket="));
    assert_eq!(state(), before);
    text(plane.helm("uninstall", Path::new("old"), ""));
    assert_eq!(ids(plane, "pvc", "old"), before.0);
    assert!(
        error(plane.helm("install old", &chart(), &format!("{IMAGE} {settings}")))
            .contains("needs new volumes")
    );
}

/// Argo CD renders the chart without `lookup` at every sync, and applies the result.
fn changed_secrets_are_refused_without_lookup(plane: &ControlPlane) {
    let sync = |settings: &[&str]| {
        plane.write("synced.yaml", &text(render(&[&["restore.existingClaim=old"], settings].concat())));
        plane.try_kubectl("apply -f synced.yaml -l app.kubernetes.io/name=photondb")
    };
    let secrets = || plane.get("secrets -l app.kubernetes.io/instance=photondb");
    text(sync(&["tls.selfSigned=true"]));
    let before = secrets();
    let refusal = error(sync(&["tls.selfSigned=true"]));
    assert_eq!(refusal.matches("field is immutable").count(), 3, "{refusal}");
    // The advice of the guide: name the same secrets.
    let named = [
        "auth.existingSecret=photondb-admin",
        "cluster.existingSecret=photondb-cluster",
        "tls.existingSecret=photondb-tls",
    ];
    text(sync(&named));
    assert_eq!(secrets(), before);
    assert_eq!(text(render(&named)), text(render(&named)));
}

/// Commands that need running pods cannot be tried here, but the chart must take their values.
#[test]
#[ignore = "needs Helm"]
fn the_chart_renders_with_the_values_of_the_guide() {
    let page = std::fs::read_to_string(project().join("docs/guide/kubernetes.md"))
        .expect("a page")
        .replace("\\\n", "");
    let commands: Vec<&str> =
        page.lines().filter(|line| line.starts_with("helm ") && line.contains("--set")).collect();
    assert!(commands.len() >= 5);
    let mut values = Vec::new();
    for command in commands {
        if !command.contains("--reuse-values") {
            values.clear();
        }
        let flags = command.split(" --").filter_map(|flag| flag.strip_prefix("set")?.split_once(' '));
        values.extend(flags.map(|(_, value)| value.trim().replace('\'', "")));
        assert!(text(render(&[&values.join(",")])).contains("kind: StatefulSet"), "{command}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn servers_backups_and_restores_get_the_encryption_keys() {
    let manifest =
        text(render(&["encryption.existingSecret=mine,backup.schedule=@daily,restore.existingClaim=old"]));
    let counts = ["/secrets/encryption/keys", "mountPath: /secrets/encryption", "secretName: \"mine\""]
        .map(|part| manifest.matches(part).count());
    assert_eq!(counts, [4, 4, 2]);
}
