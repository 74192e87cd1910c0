//! A resource without Helm gets the same objects as a release of the chart.

use std::process::Command;

use photondb_operator::manifest::Manifest;
use photondb_operator::quantity_bytes;
use photondb_test_support::installed_program;
use serde_json::{Value, json};

fn manifest(spec: &Value, status: Value) -> Manifest {
    let resource =
        json!({"metadata": {"name": "photondb", "namespace": "shop"}, "spec": spec, "status": status});
    Manifest::of(&serde_json::from_value(resource).expect("a resource"))
}

fn render(settings: &[&str]) -> Vec<Value> {
    let home = tempfile::tempdir().expect("a folder");
    let output = Command::new(installed_program("helm", "helm"))
        .env_clear()
        .env("HOME", home.path())
        .args(["template", "photondb", concat!(env!("CARGO_MANIFEST_DIR"), "/../../../helm/photondb")])
        .args(["--namespace=shop", "--skip-tests", "--set", &settings.join(",")])
        .output()
        .expect("Helm runs");
    assert!(output.status.success(), "{output:?}");
    serde_saphyr::from_multiple(&String::from_utf8_lossy(&output.stdout)).expect("YAML")
}

/// Leaves out the labels of Helm, empty lists, and the hash in the name of a job.
fn comparable(value: &Value) -> Value {
    let of_helm = ["helm.sh/chart", "app.kubernetes.io/managed-by", "app.kubernetes.io/version"];
    match value {
        Value::Array(items) => items.iter().map(comparable).collect(),
        Value::Object(fields) => fields
            .iter()
            .filter(|(key, value)| !of_helm.contains(&key.as_str()) && **value != json!([]))
            .map(|(key, value)| (key.clone(), comparable(value)))
            .collect(),
        Value::String(name) if name.starts_with("photondb-restore-") => "a job".into(),
        other => other.clone(),
    }
}

#[test]
#[ignore = "needs Helm"]
fn all_combinations_of_options_give_the_objects_of_the_chart() {
    let options = [
        ("/secrets/tls", json!("certificate"), "tls.existingSecret=certificate"),
        ("/secrets/encryption", json!("keys"), "encryption.existingSecret=keys"),
        ("/storage/decrypt", json!(true), "encryption.decrypt=true"),
        (
            "/backup",
            json!({"schedule": "@daily", "claim": "new"}),
            "backup.schedule=@daily,backup.existingClaim=new",
        ),
        (
            "/restore",
            json!({"claim": "old", "to": "2026-01-31"}),
            "restore.existingClaim=old,restore.to=2026-01-31",
        ),
    ];

    for chosen in 0..1 << options.len() {
        let mut spec = json!({"image": "db:v7", "secrets": {"admin": "login"}});
        let mut settings = vec![
            "operator.enabled=true,image.repository=db:v7,auth.existingSecret=login,cluster.existingSecret=photondb-cluster",
        ];
        for (_, (path, value, setting)) in
            options.iter().enumerate().filter(|(bit, _)| chosen & (1 << bit) != 0)
        {
            *path.split('/').skip(1).fold(&mut spec, |parent, key| &mut parent[key]) = value.clone();
            settings.push(setting);
        }

        let mut expected = render(&settings);
        let resource = expected.pop().expect("Helm puts unknown kinds last");
        let mut own = manifest(&spec, Value::Null);
        // The operator also keeps the settings of a restore that is not wanted.
        own.objects.retain(|object| object["data"] != json!({"to": ""}));

        let advice = format!("{spec}; run k8s/render if the chart has changed");
        assert_eq!(comparable(&own.pod_template), comparable(&resource["spec"]["podTemplate"]), "{advice}");
        assert_eq!(own.objects.len(), expected.len(), "{advice}");
        for (own, expected) in own.objects.iter().zip(&expected) {
            assert_eq!(comparable(own), comparable(expected), "{advice}");
        }

        let of_release = manifest(&resource["spec"], Value::Null);
        assert!(of_release.objects.is_empty() && of_release.pod_template == resource["spec"]["podTemplate"]);
    }
}

#[test]
fn backups_are_not_served_to_a_cluster_that_exists() {
    let spec = json!({"image": "db", "restore": {"claim": "old"}});
    let before = manifest(&spec, Value::Null);
    let after = manifest(&spec, json!({"clusterId": "1"}));

    let gone = before.objects.iter().filter(|object| !after.objects.contains(object));
    assert_eq!(gone.map(|object| &object["kind"]).collect::<Vec<_>>(), ["NetworkPolicy", "Service", "Job"]);
    assert_eq!(before.pod_template, after.pod_template);
}

#[test]
fn a_pod_template_is_merged_in() {
    let bind = json!({"name": "PHOTONDB_BIND", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}});
    let template = json!({"spec": {
        "securityContext": {"runAsUser": null},
        "imagePullSecrets": [{"name": "registry"}],
        "topologySpreadConstraints": [],
        "containers": [{"name": "agent"}, {"name": "photondb", "env": [bind], "resources": {"limits": {"cpu": 2}}}],
    }});
    let spec = json!({"image": "db", "podTemplate": template, "restore": {"claim": "old"}, "backup": {"schedule": "@daily", "claim": "new"}});
    let Manifest { pod_template, objects } = manifest(&spec, Value::Null);

    let pod = &pod_template["spec"];
    assert!(
        pod["securityContext"].get("runAsUser").is_none() && pod["securityContext"]["runAsNonRoot"] == true
    );
    assert_eq!(pod["topologySpreadConstraints"], json!([]));
    assert_eq!(pod["containers"][0]["env"][1], bind);
    assert_eq!(pod["containers"][0]["resources"]["limits"], json!({"cpu": 2, "memory": "2Gi"}));
    assert_eq!(pod["initContainers"][0]["resources"], pod["containers"][0]["resources"]);
    assert_eq!(pod["containers"][1], json!({"name": "agent"}));

    let backups = objects.iter().find(|object| object["kind"] == "CronJob").expect("a job");
    assert_eq!(
        backups["spec"]["jobTemplate"]["spec"]["template"]["spec"]["imagePullSecrets"],
        pod["imagePullSecrets"]
    );
}

#[test]
fn malformed_templates_are_left_for_kubernetes_to_refuse() {
    for pod in [
        json!(1),
        json!([]),
        json!({"containers": "x"}),
        json!({"containers": [1, null, {"name": "photondb", "env": [2]}]}),
    ] {
        for from_chart in [false, true] {
            let spec = json!({"image": "db", "fromChart": from_chart, "restore": {"claim": "old"}, "podTemplate": {"spec": pod}});
            let template = manifest(&spec, Value::Null).pod_template;
            assert!(serde_json::from_value::<k8s_openapi::api::core::v1::PodTemplateSpec>(template).is_err());
        }
    }
}

#[test]
fn sizes_are_equal_in_the_forms_that_kubernetes_gives_them() {
    for (written, canonical) in
        [("10240Mi", "10Gi"), ("1.1Gi", "1181116006400m"), ("2.3G", "2300M"), ("5e3", "5k")]
    {
        assert!(
            quantity_bytes(written).is_some() && quantity_bytes(written) == quantity_bytes(canonical),
            "{written}"
        );
    }
    assert_eq!(quantity_bytes("3Ti"), Some(3 << 40));
    for wrong in ["", "Gi", "1GB", "-1", "1 Gi", "inf", "1é"] {
        assert_eq!(quantity_bytes(wrong), None, "{wrong}");
    }
}
