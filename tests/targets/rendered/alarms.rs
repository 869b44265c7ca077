//! What could not be rendered keeps its denial, but the headline claims nothing about it.

use super::diff::{CLAIM, FLUX, with_programs, without_project};
use crate::team::requests::team::config_map;

#[test]
fn a_deleted_release_that_was_not_rendered_is_not_said_to_have_data() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease
metadata: {name: exporter, namespace: shop}
spec: {chart: {spec: {chart: exporter, sourceRef: {kind: HelmRepository, name: elsewhere}}}}\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("app/release.yaml", release),
    ]);
    let review = team.ok(&with_programs("rm app/release.yaml; cs diff"));
    assert!(review.contains("UNEXAMINED") && !review.contains("DATA-LOSS"), "{review}");
    assert!(review.contains("DENIED by policy data_loss"), "{review}");
}

#[test]
fn a_repair_of_the_entry_point_is_the_headline_and_hides_no_danger() {
    let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: all}
rules: [{apiGroups: ['*'], resources: ['*'], verbs: ['*']}]\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("clusters/prod/kustomization.yaml", "resources: [pap.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
    ]);
    let review =
        team.ok(&with_programs("sed -i s/pap/app/ clusters/prod/kustomization.yaml; cs diff"));
    assert!(review.contains("Repairs the build"), "{review}");
    assert!(review.contains("+resources: [app.yaml]") && !review.contains("to add"), "{review}");
    assert!(review.contains("Not compared: 2 objects"), "{review}");
    team.ok(&format!("cat > app/role.yaml <<'END'\n{role}END"));
    let review = team.ok(&with_programs("cs diff"));
    assert!(review.contains("1 object is DANGEROUS IF NEW"), "{review}");
    assert!(
        review.contains("DENIED by policy escalation, in case the objects are new"),
        "{review}"
    );
    team.says(&with_programs("cs diff --full"), 0, "+ ConfigMap shop/a");
}

#[test]
fn what_was_not_rendered_before_is_not_said_to_be_created() {
    for (root, missing) in
        [(FLUX, "gone.yaml"), (FLUX, "'https://127.0.0.1:1/base.yaml'"), ("", "gone.yaml")]
    {
        let team = without_project(&[
            ("clusters/prod/app.yaml", root),
            ("app/kustomization.yaml", &format!("namespace: shop\nresources: [{missing}]\n")),
            ("app/a.yaml", &config_map("a")),
        ]);
        team.write("app/kustomization.yaml", "namespace: shop\nresources: [a.yaml]\n");
        let review = team.says(&with_programs("cs diff"), 0, "A part is not compared.");
        assert!(review.contains("+resources") && !review.contains("to add"), "{review}");
    }
}

#[test]
fn a_node_pool_has_no_namespace() {
    let team = without_project(&[("clusters/prod/app.yaml", FLUX), ("app/claim.yaml", CLAIM)]);
    team.write(
        "app/pool.yaml",
        "apiVersion: karpenter.sh/v1\nkind: NodePool\nmetadata: {name: spot}\n",
    );
    team.says(&with_programs("cs diff"), 0, "NodePool.karpenter.sh spot");
}

#[test]
fn templates_in_the_root_are_no_lost_objects() {
    let team = without_project(&[
        ("cluster.yaml", FLUX),
        ("template.yaml", CLAIM),
        ("app/a.yaml", &config_map("a")),
    ]);
    team.ok("mkdir -p clusters/prod; mv cluster.yaml clusters/prod; rm template.yaml");
    let script = with_programs("cs diff --fail-on data-loss");
    let review = team.says(&script, 1, "Deleted source: template.yaml");
    assert!(!review.contains("DATA-LOSS"), "{review}");
}

#[test]
fn a_package_is_built_beside_one_that_deploys_a_foreign_source() {
    let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository
metadata: {name: flux-system, namespace: flux-system}\nspec: {url: 'oci://127.0.0.1:1/other'}\n";
    let team = without_project(&[
        ("packages/other/app.yaml", &FLUX.replace("GitRepository", "OCIRepository")),
        ("packages/other/source.yaml", source),
        ("packages/shop/kustomization.yaml", "namespace: eu\nresources: [claim.yaml]\n"),
        ("packages/shop/claim.yaml", CLAIM),
    ]);
    let script = with_programs("sed -i s/1Gi/2Gi/ packages/shop/claim.yaml; cs diff");
    team.says(&script, 0, "PersistentVolumeClaim eu/uploads");
}

#[test]
fn a_long_alarm_about_a_move_names_what_moves() {
    let other = FLUX.replace("name: app", "name: storage-of-all-customers").replace("/app", "/db");
    let team = without_project(&[
        ("clusters/prod/all.yaml", &format!("{FLUX}---\n{other}")),
        ("app/a.yaml", &config_map("a")),
        ("app/claim.yaml", CLAIM),
        ("db/b.yaml", &config_map("b")),
    ]);
    let script = with_programs("mv app/claim.yaml db/; cs diff");
    team.says(&script, 0, "moves PersistentVolumeClaim shop/uploads.");
}

#[test]
fn a_claim_that_helm_would_keep_is_no_certain_loss() {
    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim
metadata: {name: data, annotations: {helm.sh/resource-policy: keep}}\n";
    let team = without_project(&[
        ("chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}\n"),
        ("chart/templates/a.yaml", &config_map("a")),
        ("chart/templates/data.yaml", claim),
    ]);
    let script = with_programs("rm chart/templates/data.yaml; cs diff");
    team.says(&script, 0, "DATA-LOSS (unless Helm keeps it)");
}

#[test]
fn a_new_permission_names_the_api_of_an_operator() {
    let role =
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {name: r, namespace: shop}
rules: [{apiGroups: [''], resources: [services], verbs: [get]}]\n";
    let team = without_project(&[("app/role.yaml", role)]);
    let script = "sed -i \"s/''/serving.knative.dev/\" app/role.yaml; cs diff";
    team.says(script, 0, "to get services of serving.knative.dev");
}

#[test]
fn a_path_that_does_not_exist_is_not_said_to_have_data() {
    for (old, new, says) in
        [("gone", "app", "did not build before"), ("app", "gone", "prunes nothing")]
    {
        let team = without_project(&[
            ("clusters/prod/app.yaml", &FLUX.replace("./app", &format!("./{old}"))),
            ("clusters/prod/other.yaml", &FLUX.replace("app", "other")),
            ("app/a.yaml", &config_map("a")),
            ("other/b.yaml", &config_map("b")),
        ]);
        let script = format!("sed -i s,/{old},/{new}, clusters/prod/app.yaml; cs diff || true");
        let review = team.ok(&with_programs(&script));
        assert!(review.contains(says) && !review.contains("DATA-LOSS"), "{review}");
    }
}

#[test]
fn an_unknown_kind_that_moves_is_not_said_to_have_data() {
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("clusters/prod/other.yaml", &FLUX.replace("app", "other")),
        ("app/a.yaml", &config_map("a")),
        (
            "app/probe.yaml",
            "apiVersion: shop.example/v1\nkind: Probe\nmetadata: {name: a, namespace: shop}\n",
        ),
        ("other/b.yaml", &config_map("b")),
    ]);
    let review = team.ok(&with_programs("git mv app/probe.yaml other; cs diff"));
    assert!(
        review.contains("DENIED by policy data_loss") && !review.contains("stored data"),
        "{review}"
    );
}

#[test]
fn a_deleted_network_policy_opens_only_what_no_other_restricts() {
    let policy = |name: &str, rest: &str| {
        format!(
            "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{podSelector: {{matchLabels: {{app: client}}}}, {rest}}}\n"
        )
    };
    let pod = |name: &str| {
        format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, namespace: shop, labels: {{app: {name}}}}}\n\
             spec: {{containers: [{{name: a, image: 'a:1'}}]}}\n"
        )
    };
    let rule =
        "policyTypes: [Egress], egress: [{to: [{podSelector: {matchLabels: {app: server}}}]}]";
    for (direction, edit, opens) in [
        ("Egress", "true", false),
        ("Ingress", "true", true),
        ("Egress", "rm app/deny.yaml", true),
        ("Egress", "sed -i 's/policyTypes/egress: [{}], &/' app/deny.yaml", true),
        (
            "Egress",
            "sed -i 's|name:|annotations: {helm.sh/hook: test}, &|' app/deny.yaml; save",
            true,
        ),
    ] {
        let team = without_project(&[
            ("app/pods.yaml", &(pod("client") + &pod("server"))),
            ("app/allow.yaml", &policy("allow", rule)),
            ("app/deny.yaml", &policy("deny", &format!("policyTypes: [{direction}]"))),
        ]);
        let text = team.ok(&format!("{edit}; rm app/allow.yaml; cs -q diff"));
        assert_eq!(text.contains("[exposure]"), opens, "{text}");
        assert!(opens || text.starts_with("OUTAGE"), "{text}");
        assert!(!text.contains("shop/server"), "{text}");
    }
}

#[test]
fn a_variable_from_the_cluster_may_have_the_value_that_it_replaces() {
    let substitution = "postBuild: {substituteFrom: [{kind: Secret, name: vars}]}, prune:";
    let certificate =
        "apiVersion: cert-manager.io/v1\nkind: Certificate\nmetadata: {name: a, namespace: shop}
spec: {secretName: a, issuerRef: {name: a}, dnsNames: [shop.example]}\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", &FLUX.replace("prune:", substitution)),
        ("app/a.yaml", certificate),
    ]);
    for (name, may_be_equal) in [
        ("'${HOST}.example'", true),
        ("'${HOST}.test'", false),
        ("'${HOST_CANARY}.example'", true),
        ("'${HOST}-canary.example'", false),
        ("'${HOST}.${ZONE}.example'", false),
    ] {
        team.write("app/a.yaml", &certificate.replace("shop.example", name));
        let text = team.ok(&with_programs("cs -q diff | tr -s ' \\n' ' '"));
        assert_eq!(text.contains("unless each variable"), may_be_equal, "{text}");
    }
}

#[test]
fn without_decryption_flux_refuses_data_and_applies_string_data() {
    let team =
        without_project(&[("clusters/prod/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let value = "ENC[AES256_GCM,data:AA==,iv:AA==,tag:AA==,type:str]";
    for (field, is_refused) in [("data", true), ("stringData", false)] {
        let start = "apiVersion: v1\nkind: Secret\nmetadata: {name: b, namespace: shop}";
        team.write(
            "app/b.yaml",
            &format!("{start}\n{field}: {{a: '{value}'}}\nsops: {{mac: '{value}'}}\n"),
        );
        let text = team.ok(&with_programs("cs -q diff"));
        assert_eq!(text.starts_with("WILL NOT APPLY"), is_refused, "{text}");
        assert_eq!(text.contains("undecrypted_secret"), !is_refused, "{text}");
    }
}

#[test]
fn a_binding_gets_no_invented_namespace_and_no_blame_for_a_lost_token() {
    let binding = "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {name: a}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: web}]\n";
    let account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: web}\n";
    let team = without_project(&[
        ("web/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("web/templates/account.yaml", account),
    ]);
    team.write("web/templates/binding.yaml", binding);
    team.write(
        "web/templates/account.yaml",
        &format!("{account}automountServiceAccountToken: false\n"),
    );
    let text = team.ok(&with_programs("cs -q diff"));
    assert!(text.contains("gives ServiceAccount web"), "{text}");
    assert_eq!(text.matches("no API token").count(), 1, "{text}");
}

#[test]
fn a_client_that_a_network_policy_admits_is_not_said_to_use_it() {
    let mut pods = String::new();
    for name in ["server", "kept", "dropped"] {
        pods.push_str(&format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, namespace: shop, labels: {{app: {name}}}}}\n\
             spec: {{containers: [{{name: a, image: 'a:1'}}]}}\n\
             ---\napiVersion: v1\nkind: Service\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n"
        ));
    }
    let policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: only, namespace: shop}
spec: {podSelector: {matchLabels: {app: server}}, ingress: [{from: [{podSelector: {}}]}]}\n";
    let team = without_project(&[("app/pods.yaml", &pods), ("app/policy.yaml", policy)]);
    team.write("app/policy.yaml", &policy.replace("{}", "{matchLabels: {app: kept}}"));
    let text = team.ok("cs -q diff");
    assert!(text.contains("Used by Pod shop/server, which does not change"), "{text}");
    assert!(text.contains("Stops naming these clients: Pod shop/dropped"), "{text}");
    assert!(!text.contains("shop/kept") && !text.contains("Service shop/dropped"), "{text}");
}

#[test]
fn a_version_that_is_not_served_any_more_is_a_possible_outage_of_the_same_class() {
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition
metadata: {name: toys.shop.example}
spec:
  group: shop.example
  scope: Namespaced
  names: {kind: Toy, plural: toys}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v1beta1, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}\n";
    let team = without_project(&[("app/toys.yaml", definition)]);
    let text =
        team.says("sed -i /v1beta1/d app/toys.yaml; cs -q diff --fail-on outage", 2, "v1beta1");
    assert!(text.contains("OUTAGE (possible)"), "{text}");
}

#[test]
fn all_verbs_on_metrics_are_no_takeover() {
    for (group, is_takeover) in [("external.metrics.k8s.io", false), ("apps", true)] {
        let team = without_project(&[("app/a.yaml", &config_map("a"))]);
        let role = format!(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {{name: reader}}\n\
             rules: [{{apiGroups: [{group}], resources: ['*'], verbs: ['*']}}]\n"
        );
        team.write("app/role.yaml", &role);
        let text = team.ok("cs -q diff");
        assert_eq!(text.contains("take over"), is_takeover, "{text}");
    }
}

#[test]
fn a_repair_is_not_denied_for_an_embedded_file_that_it_leaves_alone() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n\
        data: {a.json: '{\"port\": PORT}'}\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/kustomization.yaml", "resources: [a.yaml, a.yaml]\n"),
        ("app/a.yaml", map),
    ]);
    team.write("app/kustomization.yaml", "resources: [a.yaml]\n");
    let text = team.ok(&with_programs("cs -q diff"));
    assert!(text.starts_with("Repairs the build") && !text.contains("DENIED"), "{text}");
    assert!(text.contains("WARNING by policy schema_mismatch"), "{text}");
}

#[test]
fn a_workload_goes_with_its_budget_unless_an_application_may_have_more_such_pods() {
    let canary = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: canary}
spec:
  selector: {matchLabels: {app: canary}}
  template: {metadata: {labels: {app: canary}}, spec: {containers: [{name: a, image: 'a:1'}]}}
---
apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: canary}
spec: {minAvailable: 1, selector: {matchLabels: {app: canary}}}\n";
    let own = super::nothing_invented::application("path: app");
    let other = own.replace("name: app", "name: other");
    let remote = other.replace("path: app", "chart: web, targetRevision: 1.0.0");
    let remote = remote.replace("git.example/shop", "charts.example");
    for (neighbor, is_denied) in
        [(other.replace("path: app", "path: other"), false), (remote, true)]
    {
        let team = without_project(&[
            ("root/app.yaml", &own),
            ("root/other.yaml", &neighbor),
            ("other/b.yaml", &config_map("b")),
            ("app/a.yaml", &config_map("a")),
            ("app/canary.yaml", canary),
        ]);
        let text = team.ok(&with_programs("rm app/canary.yaml; cs -q diff"));
        assert!(text.starts_with("OUTAGE"), "{text}");
        assert_eq!(text.contains("guard_and_guarded"), is_denied, "{text}");
    }
}

#[test]
fn the_only_known_change_is_named_beside_a_part_that_is_not_compared() {
    let other = FLUX.replace("name: app", "name: other").replace("./app", "./other");
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("clusters/prod/other.yaml", &other),
        ("app/kustomization.yaml", "resources: [gone.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("other/b.yaml", &config_map("b")),
    ]);
    let edit = "sed -i s/gone/a/ app/kustomization.yaml; sed -i s/one/two/ other/b.yaml";
    let review = team.ok(&with_programs(&format!("{edit}; cs -q diff")));
    let first = review.lines().next().unwrap();
    assert!(first.contains("ConfigMap shop/b") && first.contains("not compared"), "{review}");
}

#[test]
fn a_release_that_was_not_rendered_has_one_row_for_its_uninstall_and_a_warning_for_a_repeated_key()
{
    let release = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository
metadata: {name: charts, namespace: shop}\nspec: {url: 'https://127.0.0.1:1'}\n---
apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}
spec:\n  chart: {spec: {chart: old, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}
  valuesFrom: [{kind: ConfigMap, name: values}]\n";
    let kustomization = "namespace: shop\nresources: [release.yaml]
configMapGenerator: [{name: values, files: [values.yaml], options: {disableNameSuffixHash: true}}]\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/kustomization.yaml", kustomization),
        ("app/release.yaml", release),
        ("app/values.yaml", "ingress:\n  host: shop.example\n"),
    ]);
    let edit = "printf 'ingress:\\n  tls: true\\n' >>app/values.yaml";
    team.says(&with_programs(&format!("{edit}; cs diff")), 0, "app/values.yaml:3 repeats a key");
    team.ok("git commit -qam twice; echo 'size: 1' >>app/values.yaml");
    let review = team.ok(&with_programs("sed -i s/old/new/ app/release.yaml; cs -q diff"));
    assert!(!review.contains("repeats a key"), "{review}");
    assert_eq!(review.matches("HelmRelease shop/web   DATA-LOSS").count(), 1, "{review}");
}

#[test]
fn an_application_that_follows_its_unchanged_chart_prunes_nothing() {
    let root = super::nothing_invented::application("path: old")
        .replace("destination:", "syncPolicy: {automated: {prune: true}}, destination:");
    let chart = "apiVersion: v2\nname: web\nversion: 1.0.0
dependencies: [{name: db, version: 1.0.0, repository: 'https://127.0.0.1:1'}]\n";
    let files =
        [("root/app.yaml", &*root), ("old/Chart.yaml", chart), ("old/values.yaml", "size: 1\n")];
    for (edit, is_alarm) in [("true", false), ("echo 'size: 2' >new/values.yaml", true)] {
        let script = format!("git mv old new; sed -i s/old/new/ root/app.yaml; {edit}; cs -q diff");
        let review = without_project(&files).ok(&with_programs(&script));
        assert_eq!(review.contains("prunes"), is_alarm, "{review}");
    }
}

#[test]
fn a_long_api_group_leaves_room_for_the_count_of_other_changes() {
    let route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute
metadata: {name: storefront-for-customers, namespace: shop}\nspec: {parentRefs: [{name: public}]}\n";
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    team.write("app/route.yaml", route);
    let review = team.ok(&with_programs("sed -i s/one/two/ app/a.yaml; cs -q diff"));
    let first = review.lines().next().unwrap();
    assert!(first.starts_with("EXPOSURE") && first.ends_with("1 more change."), "{review}");
}

#[test]
fn nobody_has_to_delete_a_job_that_expires() {
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: sync, namespace: shop}
spec: {ttlSecondsAfterFinished: 60, template: {spec: {restartPolicy: Never, containers: [{name: a, image: 'a:1'}]}}}\n";
    let team = without_project(&[("app/job.yaml", job)]);
    let text = team.ok("sed -i s/a:1/a:2/ app/job.yaml; cs -q diff");
    assert!(text.contains("Must be recreated") && !text.contains("deleted first"), "{text}");
}

#[test]
fn a_pod_on_the_network_of_its_node_is_no_endpoint_of_cilium() {
    let pod = |name: &str, is_on_host: bool| {
        format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{hostNetwork: {is_on_host}, containers: [{{name: a, image: 'a:1'}}]}}\n"
        )
    };
    let policy = "apiVersion: cilium.io/v2\nkind: CiliumNetworkPolicy\nmetadata: {name: out, namespace: shop}
spec: {endpointSelector: {}, egress: [{toEntities: [all]}]}\n";
    let pods = pod("web", false) + &pod("exporter", true);
    let team = without_project(&[("app/pods.yaml", &pods), ("app/policy.yaml", policy)]);
    let text = team.ok("sed -i s/all/host/ app/policy.yaml; cs -q diff");
    assert!(text.contains("Pod shop/web") && !text.contains("exporter"), "{text}");
}
