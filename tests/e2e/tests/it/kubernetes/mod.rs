//! Checks the Helm chart and the manifest for Kubernetes with Helm and the schemas of Kubernetes.

mod checks;
mod control_plane;
mod releases;
mod restore;

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use photondb_test_support::{PythonClient, installed_program, server_binary};

const VALIDATOR: &str = "kubernetes-validate==1.37.0";
/// The supported versions after `1.`.
const VERSIONS: RangeInclusive<u32> = 28..=37;

/// Settings with which the chart is checked.
const SETTINGS: [&[&str]; 18] = [
    &[],
    &["application.enabled=true,oneServerPerNode=true,podLabels.team=a,serviceAccount.annotations.role=b"],
    &[
        "platformAssignsUser=true,securityContext.privileged=false,extraVolumes[0].name=v,jobResources.limits.memory=1Gi",
    ],
    &[
        "encryption.existingSecret=keys,encryption.decrypt=true,restore.bucket=backups,restore.reader=photondb",
    ],
    &["backup.continuous.bucket=backups/shop", "s3.existingSecret=keys"],
    &["backup.continuous.existingClaim=shared"],
    &["replicas=1", "storageRoot.existingClaim=cold"],
    &["postgres.enabled=true", "resp.enabled=true", "fluxion.enabled=true", "tree.enabled=true"],
    &["replicas=5", "tls.existingSecret=tls", "persistence.storageClass=fast"],
    &["tls.certManager.issuer=authority", "service.type=LoadBalancer", "env[0].name=A", "env[0].value=b"],
    &["tls.selfSigned=true", "networkPolicy.clientLabels.app=shop", "service.annotations.a=b"],
    &["auth.existingSecret=a", "cluster.existingSecret=b", "networkPolicy.enabled=false"],
    &["podDisruptionBudget.enabled=false", "imagePullSecrets[0].name=registry", "nodeSelector.disk=ssd"],
    &["backup.schedule=*/15 * * * *", "tls.selfSigned=true", "tolerations[0].operator=Exists"],
    &[
        "backup.schedule=@daily",
        "backup.existingClaim=old",
        "restore.existingClaim=old",
        "restore.to=2026-01-31",
    ],
    &["backup.schedule=@daily", "backup.bucket=backups", "restore.bucket=backups"],
    &[
        "backup.schedule=@daily",
        "backup.bucket=backups/shop",
        "s3.endpoint=https://minio.example:9000",
        "s3.region=eu-central-1",
        "s3.existingSecret=keys",
    ],
    &[
        "serviceMonitor.enabled=true",
        "prometheusRule.enabled=true,grafanaDashboards.enabled=true,alertWebhook.existingSecret=hook",
        "mail.existingSecret=smtp,mail.from=Shop <no-reply@example.com>",
        "networkPolicy.from[0].ipBlock.cidr=10.0.0.0/8",
        "priorityClassName=high",
    ],
];

fn project() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn helm() -> PathBuf {
    installed_program("helm", "helm")
}

fn chart() -> PathBuf {
    project().join("helm/photondb")
}

/// Runs Helm without access to any cluster.
fn offline(command: &[&str], chart: &Path, settings: &[&str]) -> Output {
    let home = tempfile::tempdir().expect("a folder");
    let settings = settings.iter().flat_map(|setting| ["--set", setting]);
    control_plane::isolated(helm(), home.path())
        .args(command)
        .arg(chart)
        .args(settings)
        .output()
        .expect("Helm runs")
}

fn render(settings: &[&str]) -> Output {
    offline(&["template", "photondb"], &chart(), settings)
}

fn error(output: Output) -> String {
    assert!(!output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn text(output: Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

#[test]
#[ignore = "long run; needs Helm"]
fn chart_fits_kubernetes() {
    text(offline(&["lint", "--strict"], &chart(), &[]));
    let validator =
        PythonClient::fetch_packages("kubernetes-validate-1.37.0", &[VALIDATOR]).expect("a package");
    let folder = tempfile::tempdir().expect("a folder");
    // Most settings change only a few of the objects, and checking each takes a while.
    let manifests: Vec<String> = SETTINGS.iter().map(|settings| text(render(settings))).collect();
    let objects: BTreeSet<&str> = manifests.iter().flat_map(|manifest| manifest.split("\n---\n")).collect();
    // Argo CD runs hooks at every sync, and deletes their objects.
    assert!(
        objects
            .iter()
            .all(|object| !object.contains("helm.sh/hook:") || object.contains("helm.sh/hook: test\n"))
    );
    let file = folder.path().join("objects.yaml");
    fs::write(&file, objects.into_iter().collect::<Vec<_>>().join("\n---\n")).expect("written");
    let is_sample = photondb_sample::omits("all versions of Kubernetes but the oldest and the newest");
    for version in
        VERSIONS.filter(|version| !is_sample || [VERSIONS.start(), VERSIONS.end()].contains(&version))
    {
        let mut validate = validator.command();
        let version = format!("1.{version}");
        validate.args(["-m", "kubernetes_validate", "--strict", "--quiet", "-k", &version]).arg(&file);
        let output = validate.output().expect("Python runs");
        assert!(output.status.success(), "{version}: {}", String::from_utf8_lossy(&output.stdout));
    }
    for (wrong, named) in [
        ("replicas=2", "/replicas"),
        ("prometheusRule.enabled=true", "needs serviceMonitor.enabled"),
        (
            "serviceMonitor.enabled=true,prometheusRule.enabled=true,prometheusRule.disabled={Typo}",
            "no alert Typo",
        ),
        ("application.enabled=true,application.user=admin", "cannot be admin"),
        ("operator.enabled=true,updateStrategy=OnDelete", "operator.paused"),
        ("service.typ=x", "'typ'"),
        ("persistence.size=big", "/persistence/size"),
        ("resp.port=80", "/resp/port"),
        ("fluxion.enabled=true,fluxion.port=8080", "like the port for HTTP"),
        ("resp.enabled=true,fluxion.enabled=true,fluxion.port=6379", "resp.port is 6379, like fluxion.port"),
        ("tree.enabled=true,tree.port=28015", "like the port for drivers"),
        ("tree.sticky=always", "/tree/sticky"),
        ("backup.schedule=hourly", "/backup/schedule"),
        ("backup.bucket=s3://backups", "/backup/bucket"),
        ("restore.bucket=backups,restore.existingClaim=old", "restore.existingClaim and restore.bucket"),
        ("tls.certManager.kind=Secret", "/tls/certManager/kind"),
        ("tls.selfSigned=true,tls.existingSecret=tls", "tls.existingSecret and tls.selfSigned"),
        ("tls.selfSigned=true,tls.internalHosts=false", "needs tls.hosts"),
    ] {
        let error = error(render(&[wrong]));
        assert!(error.contains(named), "{wrong}: {error}");
    }
}

#[test]
#[ignore = "needs Helm and Prometheus"]
fn alerts_select_their_release() {
    let manifest = text(render(&[
        "serviceMonitor.enabled=true,prometheusRule.enabled=true,grafanaDashboards.enabled=true",
        "prometheusRule.disabled={PhotonDBBackupOld},prometheusRule.runbookUrl=https://wiki.example/runbook",
    ]));
    assert!(manifest.contains("photondb-grafana-cluster.json: ") && manifest.contains("grafana_dashboard: "));
    let object = manifest.split("\n---\n").find(|object| object.contains("kind: PrometheusRule"));
    let (_, rules) = object.and_then(|object| object.split_once("\nspec:\n")).expect("rules");
    for part in
        [r#"namespace="default""#, r#"job="photondb""#, "https://wiki.example/runbook#data-is-damaged"]
    {
        assert!(rules.contains(part), "{part}");
    }
    assert!(["job!=", "file:", "PhotonDBBackupOld"].iter().all(|part| !rules.contains(part)), "{rules}");
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, rules).expect("written");
    crate::alerts::promtool("check", file.path());
}

#[test]
#[ignore = "needs Helm"]
fn images_have_tags_or_digests() {
    let digest = format!("sha256:{}", "0".repeat(64));
    for (setting, image) in [
        ("repository=host:5000/db", "host:5000/db:0.2.0"),
        ("repository=host:5000/db:v7", "host:5000/db:v7"),
        ("repository=db:7,image.tag=v8", "db:v8"),
        ("repository=db@DIGEST", "db@DIGEST"),
        ("repository=db,image.tag=v8,image.digest=DIGEST", "db:v8@DIGEST"),
    ] {
        let manifest = text(render(&[&format!("image.{setting}").replace("DIGEST", &digest)]));
        assert!(manifest.contains(&format!("image: {image}\n").replace("DIGEST", &digest)), "{setting}");
    }

    let too_old = render(&["image.tag=0.1.4"]);
    assert!(String::from_utf8_lossy(&too_old.stderr).contains("Upgrade to 0.1.5"), "{too_old:?}");
}

#[test]
#[ignore = "needs Helm"]
fn versions_with_build_metadata_are_valid_labels_and_tags() {
    let folder = tempfile::tempdir().expect("a folder");
    let destination = format!("--destination={}", folder.path().display());
    text(offline(&["package", "--version=1.0.0+a", "--app-version=2.0.0+b", &destination], &chart(), &[]));
    let manifest = text(offline(&["template", "db"], &folder.path().join("photondb-1.0.0+a.tgz"), &[]));
    assert!(manifest.contains("photondb-1.0.0_a") && manifest.contains("image: photondb:2.0.0_b"));
    assert!(!manifest.contains("0+"));
}

#[test]
#[ignore = "needs Helm"]
fn certificates_can_name_only_outside_hosts() {
    let settings =
        ["tls.certManager.issuer=public", "tls.hosts={db.example,192.0.2.1}", "tls.internalHosts=false"];
    assert!(
        text(render(&settings)).contains("dnsNames:\n    - db.example\n  ipAddresses:\n    - 192.0.2.1\n")
    );
}

#[test]
#[ignore = "needs Helm"]
fn ports_for_redis_and_fluxiondb_are_opened_on_request() {
    // Values that are reused from an earlier chart lack both sections.
    for settings in [&[][..], &["resp=null", "fluxion=null"]] {
        let closed = text(render(settings)).to_lowercase();
        assert!(!closed.contains("fluxion") && !closed.contains("resp"), "{closed}");
    }
    let open = text(render(&["resp.enabled=true,fluxion.enabled=true,fluxion.port=9000"]));
    for (name, port) in [("resp", 6379), ("fluxion", 9000)] {
        for line in [
            format!("{{name: PHOTONDB_{}_PORT, value: \"{port}\"}}", name.to_uppercase()),
            format!("{{name: {name}, containerPort: {port}}}"),
            format!("{{name: {name}, port: {port}, targetPort: {name}}}"),
            format!("{{port: {name}}}"),
        ] {
            assert!(open.contains(&line), "{line}");
        }
    }
    assert!(open.contains("_KEY_FILE, value: /secrets/fluxion/key}"));
    assert!(open.contains("mountPath: /secrets/fluxion,") && open.contains("\n  key: "));
    assert!(open.contains("{secretName: photondb-fluxion}") && open.contains("  name: photondb-fluxion\n"));

    let own_secret = text(render(&["fluxion.enabled=true,fluxion.existingSecret=devices"]));
    assert!(own_secret.contains("{secretName: devices}") && !own_secret.contains("\n  key: "));
    // The server refuses a key beside a file.
    let own_variable = ["fluxion.enabled=true,env[0].name=PHOTONDB_FLUXION_SECRET_KEY,env[0].value=k"];
    assert!(!text(render(&own_variable)).contains("/secrets/fluxion"));
}

#[test]
#[ignore = "needs Helm"]
fn storage_root_is_a_shared_claim() {
    assert!(!text(render(&["storageRoot=null"])).contains("/storage"));
    let shared = text(render(&["storageRoot.existingClaim=cold"]));
    for line in ["PHOTONDB_STORAGE_ROOT, value: /storage", "mountPath: /storage", "claimName: \"cold\""] {
        assert!(shared.contains(line), "{line}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn continuous_backup_goes_to_a_bucket_or_a_claim() {
    for settings in [&[][..], &["backup.continuous=null"]] {
        assert!(!text(render(settings)).contains("PHOTONDB_BACKUP"));
    }
    let keys =
        r#"'{"access_key_id":"$(BACKUP_KEY_ID)","region":"north","secret_access_key":"$(BACKUP_KEY)"}'"#;
    for (settings, lines) in [
        (
            "bucket=files/shop,s3.existingSecret=keys,s3.region=north",
            ["_TO, value: \"s3://files/shop\"", keys],
        ),
        (
            "bucket=files,backup.continuous.retentionDays=30",
            ["_RETENTION, value: \"30\"", r#"'{"instance":true}'"#],
        ),
        (
            "bucket=files,restore.bucket=files,restore.timeline=00000007000000ab",
            ["_TO, value", " --timeline=00000007000000ab\n"],
        ),
        (
            "bucket=files,backup.continuous.intervalSeconds=60,backup.continuous.endedRetentionDays=9",
            ["_INTERVAL, value: \"60\"", "_ENDED_RETENTION, value: \"9\""],
        ),
        (
            "bucket=files,backup.continuous.verifyAfterDays=2,backup.continuous.verifyDirectory=/tmp",
            ["_VERIFY_AFTER, value: \"2\"", "_VERIFY_DIR, value: \"/tmp\""],
        ),
        ("existingClaim=shared", ["_TO, value: /backups", "claimName: \"shared\""]),
    ] {
        let manifest = text(render(&[&format!("backup.continuous.{settings}")]));
        assert!(lines.iter().all(|line| manifest.contains(line)), "{settings}: {manifest}");
    }
    let both = error(render(&["backup.continuous.bucket=files,backup.continuous.existingClaim=shared"]));
    assert!(both.contains("only one of"), "{both}");
    for useless in ["verifyAfterDays=1", "bucket=files,backup.continuous.verifyDirectory=/tmp"] {
        let refusal = error(render(&[&format!("backup.continuous.{useless}")]));
        assert!(refusal.contains("has no effect without"), "{refusal}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn port_for_sql_is_opened_on_request() {
    for settings in [&[][..], &["postgres=null"]] {
        assert!(!text(render(settings)).to_lowercase().contains("postgres"));
    }
    let open = text(render(&["postgres.enabled=true"]));
    for line in [
        "{name: PHOTONDB_POSTGRES_PORT, value: \"5432\"}",
        "{name: postgres, containerPort: 5432}",
        "{name: postgres, port: 5432, targetPort: postgres}",
        "{port: postgres}",
    ] {
        assert!(open.contains(line), "{line}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn port_for_trees_is_opened_on_request() {
    const STICKY: &str = "sessionAffinity: ClientIP";
    for settings in [&[][..], &["tree=null"]] {
        let closed = text(render(settings));
        assert!(!closed.to_lowercase().contains("tree") && !closed.contains(STICKY), "{closed}");
    }
    // Values that are reused from an earlier chart lack the defaults.
    for (settings, port) in [
        ("tree.enabled=true,tree.port=9001", 9001),
        ("tree.enabled=true,tree.port=null,tree.sticky=null", 9000),
    ] {
        let open = text(render(&[settings]));
        for line in [
            format!("{{name: PHOTONDB_TREE_PORT, value: \"{port}\"}}"),
            format!("{{name: tree, containerPort: {port}}}"),
            format!("{{name: tree, port: {port}, targetPort: tree}}"),
            "{port: tree}".to_owned(),
        ] {
            assert!(open.contains(&line), "{line}");
        }
        assert_eq!(open.matches(STICKY).count(), 1);
    }
    assert!(!text(render(&["tree.enabled=true,tree.sticky=false"])).contains(STICKY));
}

#[test]
#[ignore = "needs Helm"]
fn settings_of_groups_and_elections_reach_the_servers() {
    for (setting, variable) in [
        ("automaticSharding=false", r#"PHOTONDB_AUTOMATIC_SHARDING, value: "false""#),
        ("leaderTag=eu", r#"PHOTONDB_LEADER_TAG, value: "eu""#),
        ("clusterTimeoutFactor=10", r#"PHOTONDB_CLUSTER_TIMEOUT_FACTOR, value: "10""#),
        ("clusterTimeoutFactor=2.5", r#"PHOTONDB_CLUSTER_TIMEOUT_FACTOR, value: "2.5""#),
    ] {
        assert!(text(render(&[setting])).contains(variable), "{setting}");
    }
    // The values of an earlier release lack it.
    assert!(!text(render(&["clusterTimeoutFactor=null"])).contains("TIMEOUT_FACTOR"));
    for setting in
        ["automaticSharding=3", "leaderTag=e u", "clusterTimeoutFactor=11", "clusterTimeoutFactor=0.5"]
    {
        assert!(error(render(&[setting])).contains("schema"), "{setting}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn manifest_is_what_the_chart_creates() {
    let settings = ["auth.existingSecret=photondb-admin", "cluster.existingSecret=photondb-cluster"];
    let rendered = text(render(&settings));
    let is_of_helm = |line: &&str| {
        ["# Source", "helm.sh/chart", "managed-by: Helm"].iter().any(|mark| line.contains(mark))
    };
    // The last document is the chart's test.
    let (expected, _) = rendered.rsplit_once("---\n").expect("several documents");
    let expected: Vec<&str> = expected.lines().filter(|line| !line.is_empty() && !is_of_helm(line)).collect();
    let manifest = fs::read_to_string(project().join("k8s/photondb.yaml")).expect("the manifest");
    let manifest: Vec<&str> = manifest.lines().skip_while(|line| *line != "---").collect();
    assert!(manifest == expected, "k8s/photondb.yaml differs from the chart; run k8s/render");
}

#[test]
#[ignore = "needs Helm"]
fn chart_uses_existing_variables() {
    let help = Command::new(server_binary()).args(["serve", "--help"]).output().expect("it runs");
    let help = String::from_utf8(help.stdout).expect("text");
    let read = |name| fs::read_to_string(chart().join("templates").join(name)).expect("a template");
    let chart = read("_server.tpl") + &read("_variables.tpl");
    let is_part = |c: char| c.is_ascii_uppercase() || c == '_';
    let variables: BTreeSet<&str> =
        chart.split(|c| !is_part(c)).filter(|word| word.starts_with("PHOTONDB_")).collect();
    assert!(variables.len() > 8, "{variables:?}");
    for variable in variables {
        assert!(help.contains(&format!("[env: {variable}")), "{variable}");
    }
}
