//! A row or a headline claims no more than the files show.

use super::WEB;
use super::diff::{CLAIM, FLUX, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

#[test]
fn a_cluster_that_follows_a_tag_is_said_to() {
    for (reference, is_tag) in [("refs/tags/live", true), ("refs/heads/main", false)] {
        let instance = format!(
            "apiVersion: fluxcd.controlplane.io/v1\nkind: FluxInstance\nmetadata: {{name: flux, namespace: flux-system}}\n\
             spec: {{sync: {{kind: GitRepository, url: 'https://git.example/shop', ref: {reference}, path: cluster}}}}\n"
        );
        let team = without_project(&[
            ("cluster/flux.yaml", &instance),
            ("cluster/app.yaml", FLUX),
            ("app/web.yaml", WEB),
        ]);
        let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
        assert_eq!(
            text.contains("Assumed: the tag live, which cluster/ follows"),
            is_tag,
            "{text}"
        );
    }
}

#[test]
fn a_namespace_that_cannot_be_deleted_loses_no_data() {
    for (name, is_lost) in [("default", false), ("kube-system", false), ("shop", true)] {
        let namespace = format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n");
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/a.yaml", &config_map("a")),
            ("app/namespace.yaml", &namespace),
        ]);
        let text = review(&team, "rm app/namespace.yaml");
        assert_eq!(text.starts_with("DATA-LOSS"), is_lost, "{text}");
        assert_eq!(text.contains("refuses to delete it"), !is_lost, "{text}");
    }
}

#[test]
fn a_claim_in_another_unit_does_not_grow() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/claim.yaml", CLAIM)]);
    let text = review(&team, "sed -i s/1Gi/1024Mi/ app/claim.yaml");
    assert!(text.contains("same size") && !text.contains("irreversible"), "{text}");
    assert!(review(&team, "sed -i s/1024Mi/1025Mi/ app/claim.yaml").contains("irreversible"));
}

#[test]
fn a_new_hash_in_a_pod_is_known_to_the_rules() {
    let web = WEB.replace(":1}]", ":1, envFrom: [{configMapRef: {name: env}}]}], volumes: [{name: env, configMap: {name: env}}]");
    let team = without_project(&[
        ("app/web.yaml", &web),
        (
            "app/kustomization.yaml",
            "namespace: shop\nresources: [web.yaml]\nconfigMapGenerator: [{name: env, literals: [A=1]}]\n",
        ),
    ]);
    let text = review(&team, "sed -i s/A=1/A=2/ app/kustomization.yaml");
    assert!(text.starts_with("Changes data.A of ConfigMap"), "{text}");
    assert!(text.contains("restarts its pods") && !text.contains("No risk rule knows"), "{text}");
    let text = review(&team, "sed -i 's/{configMapRef/{prefix: X_, configMapRef/' app/web.yaml");
    assert!(text.contains("No risk rule knows"), "{text}");
}

#[test]
fn a_set_that_is_not_rendered_only_perhaps_reaches_its_clusters() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: all, namespace: argocd}\n\
        spec:\n  generators: [{clusters: {}}]\n  template:\n    metadata: {name: '{{name}}'}\n    \
        spec: {source: {repoURL: 'https://git.example/shop', path: 'apps/{{metadata.labels.stage}}'}}\n";
    let team = without_project(&[
        ("clusters/prod/set.yaml", set),
        ("clusters/dev/set.yaml", set),
        ("apps/dev/web.yaml", WEB),
    ]);
    team.ok("git remote set-url origin https://git.example/shop");
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 3/' apps/dev/web.yaml");
    assert!(text.starts_with("Changes replicas 2 -> 3, perhaps in prod and dev."), "{text}");
}

#[test]
fn a_base_that_no_overlay_includes_is_only_assumed_to_be_deployed() {
    let team = without_project(&[
        ("apps/one/kustomization.yaml", "resources: [a.yaml]\n"),
        ("apps/one/a.yaml", &config_map("a")),
        ("apps/old/kustomization.yaml", "resources: [web.yaml]\n"),
        ("apps/old/web.yaml", WEB),
        ("overlays/prod/kustomization.yaml", "resources: [../../apps/one]\n"),
    ]);
    assert!(!review(&team, "sed -i s/one/two/ apps/one/a.yaml").contains("Assumed"));
    let text = review(&team, "sed -i s/web:1/web:2/ apps/old/web.yaml");
    assert!(text.contains("Assumed: apps/old/ is deployed by itself"), "{text}");
}

#[test]
fn code_about_secrets_is_shown_and_a_file_of_secrets_is_not() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    for (path, is_shown) in [
        ("external-secrets/README.md", true),
        ("external-secrets/_helpers.tpl", true),
        ("external-secrets/token.tpl", false),
        ("external-secrets/db", false),
        ("secrets/prod.nix", false),
    ] {
        team.write(path, "marmalade\n");
        let text = review(&team, "true");
        assert_eq!(text.contains("marmalade"), is_shown, "{path}: {text}");
        team.ok("git clean -fdq");
    }
}

#[test]
fn a_long_diff_that_is_left_out_is_counted() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let text = review(&team, "seq 300 >README.md; sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("1 more diff (see --full)"), "{text}");
    assert!(text.contains("Assumed not deployed: README.md"), "{text}");
    let text = review(&team, "seq 190 >README.md; seq 901 920 >go.sum");
    assert!(text.contains("+190") && !text.contains("+920"), "{text}");
}

#[test]
fn a_wider_network_policy_is_an_exposure_under_any_name() {
    let policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: old, namespace: shop}\n\
        spec:\n  podSelector: {}\n  ingress:\n  - {from: [{podSelector: {}}]}\n";
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/policy.yaml", policy)]);
    let rename = "sed -i s/old/new/ app/policy.yaml";
    let widen = "echo '  - {from: [{namespaceSelector: {}}]}' >>app/policy.yaml";
    for (edit, is_exposure) in
        [(rename, false), (widen, true), (&format!("{rename}; {widen}"), true)]
    {
        let text = review(&team, &format!("git checkout -q .; {edit}"));
        assert_eq!(text.starts_with("EXPOSURE"), is_exposure, "{text}");
    }
}

#[test]
fn the_place_of_a_hunk_has_no_section_of_a_text_above() {
    let values = "config: |\n  [mon]\n  size = 1\npools:\n  main:\n    a: 1\n    b: 2\n    c: 3\n    d: 4\n    e: 5\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("ceph/values.yaml", values),
    ]);
    let text = review(&team, "sed -i s/5/6/ ceph/values.yaml");
    assert!(text.contains("@@ pools > main\n"), "{text}");
}

#[test]
fn only_a_sops_file_that_keeps_its_key_shows_that_a_value_changes() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: db, namespace: shop}\n\
        stringData:\n  token: ENC[AES256_GCM,data:b2xk,iv:aXY=,tag:dGFn,type:str]\n\
        sops: {age: [{recipient: age1a, enc: first}], version: 3.9.1}\n";
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/db.yaml", secret)]);
    let text = review(&team, "sed -i s/b2xk/bmV3/ app/db.yaml");
    assert!(text.starts_with("Changes stringData.token"), "{text}");
    let text = review(&team, "sed -i s/first/second/ app/db.yaml");
    assert!(
        text.starts_with("Changes Secret") && text.contains("encrypted anew, and may"),
        "{text}"
    );
}

#[test]
fn a_switch_that_changes_nothing_is_shown_beside_an_edit_with_the_same_word() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: chart")),
        ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("chart/values.yaml", "size: small\n"),
        ("chart/templates/a.yaml", &config_map("a")),
    ]);
    let edit = "printf 'secret:\\n  create: true\\n' >>chart/values.yaml; sed -i s/one/secret/ chart/templates/a.yaml";
    let text = review(&team, edit);
    assert!(text.contains("+  create: true"), "{text}");
}

#[test]
fn a_pod_loses_no_variable_that_it_sets_itself() {
    let web = WEB.replace(":1}]", ":1, envFrom: [{configMapRef: {name: a}}]}]");
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a").replace("value:", "A: a, B: b, value:")),
        ("app/web.yaml", &web),
    ]);
    let set = "sed -i 's/envFrom/env: [{name: A, value: a}], &/' app/web.yaml";
    let text = review(&team, &format!("{set}; sed -i 's/A: a, //' app/a.yaml"));
    assert!(!text.contains("loses the variable"), "{text}");
    let text = review(&team, "git commit -qm own app/web.yaml; sed -i 's/B: b, //' app/a.yaml");
    assert!(text.contains("loses the variable B"), "{text}");
    let text = review(&team, "sed -i 's/{configMapRef/{prefix: X_, configMapRef/' app/web.yaml");
    assert!(text.contains("loses the variable A"), "{text}");
}

#[test]
fn a_custom_object_with_an_invalid_name_will_not_apply() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
    ]);
    team.write("app/b.yaml", "apiVersion: shop.example/v1\nkind: Crate\nmetadata: {name: a/b}\n");
    let text = review(&team, "true");
    assert!(text.starts_with("WILL NOT APPLY") && text.contains("/metadata/name"), "{text}");
}

#[test]
fn an_application_that_moves_out_of_its_root_is_not_created() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("root/db.yaml", &application("path: db").replace("name: app", "name: db")),
        ("app/a.yaml", &config_map("a")),
        ("db/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "mkdir parked; git mv root/db.yaml parked");
    assert!(text.contains("- Application argocd/db") && !text.contains("+ Application"), "{text}");
}

#[test]
fn a_value_of_an_unrendered_chart_is_not_explained_by_an_equal_field_elsewhere() {
    let overlay = "resources: [claim.yaml]\nhelmCharts: [{name: db, repo: 'https://charts.example', version: 1.0.0, valuesFile: values.yaml}]\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", overlay),
        ("app/claim.yaml", CLAIM),
        ("app/values.yaml", "volume:\n  storage: 1Gi\n"),
    ]);
    let text = review(&team, "sed -i s/1Gi/2Gi/ app/values.yaml app/claim.yaml");
    assert!(text.contains("Changed source: app/values.yaml"), "{text}");
}

#[test]
fn a_new_policy_that_allows_everything_cuts_off_no_relabelled_pod() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", WEB)]);
    let relabel = "sed -i 's/{labels: {app: web/&, version: two/' app/web.yaml";
    for (rules, is_outage) in [("[{}]", false), ("[]", true)] {
        let policy = format!(
            "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: web, namespace: shop}}\n\
             spec: {{podSelector: {{matchLabels: {{app: web}}}}, ingress: {rules}}}\n"
        );
        team.write("app/policy.yaml", &policy);
        let text = review(&team, &format!("git checkout -q app/web.yaml; {relabel}"));
        assert_eq!(text.starts_with("OUTAGE"), is_outage, "{text}");
    }
}

#[test]
fn a_new_policy_exposes_a_relabelled_client_only_by_a_new_label() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", WEB)]);
    let policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: db, namespace: shop}\n\
        spec: {podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]}\n";
    team.write("app/policy.yaml", policy);
    let text = review(&team, "sed -i 's/{labels: {app: web/&, version: two/' app/web.yaml");
    assert!(text.contains("Deployment shop/web") && !text.contains("exposure"), "{text}");
    let text = review(&team, "sed -i 's/app: web/version: two/' app/policy.yaml");
    assert!(text.contains("now lets its pods through"), "{text}");
}

#[test]
fn a_cluster_is_counted_once_if_a_root_leaves_out_one_of_its_applications() {
    let remote = |name: &str| {
        let named =
            application(&format!("path: {name}")).replace("name: app", &format!("name: {name}"));
        named.replace("destination: {", "destination: {server: 'https://edge.example', ")
    };
    let listed = "resources: [own.yaml, more.yaml, edge/a.yaml, edge/b.yaml]\n";
    let team = without_project(&[
        ("root/kustomization.yaml", listed),
        ("root/own.yaml", &application("path: own")),
        ("root/more.yaml", &remote("d")),
        ("root/edge/a.yaml", &remote("a")),
        ("root/edge/b.yaml", &remote("b")),
        ("root/edge/c.yaml", &remote("c")),
        ("own/a.yaml", &config_map("own")),
        ("a/web.yaml", WEB),
        ("b/a.yaml", &config_map("b")),
        ("c/a.yaml", &config_map("c")),
        ("d/a.yaml", &config_map("d")),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ a/web.yaml");
    assert!(text.contains("Plan: 1 to change"), "{text}");
    let text = review(&team, "git checkout -q .; sed -i 's/name: c/name: e/' c/a.yaml");
    assert!(text.contains("ConfigMap shop/c -> e"), "{text}");
    team.ok(
        "git checkout -q .; echo '# - edge/c.yaml' >>root/kustomization.yaml; git commit -qam off",
    );
    let text = review(&team, "sed -i 's/name: c/name: e/' c/a.yaml");
    assert!(text.contains("Not understood: c/a.yaml"), "{text}");
}

#[test]
fn a_manual_beside_a_manifest_concerns_only_a_module_that_names_it() {
    for (code, is_concerned) in
        [("file(\"../${var.name}\")", false), ("file(\"../NOTES.md\")", true)]
    {
        let module = format!(
            "terraform {{\n  backend \"local\" {{}}\n}}\nvariable \"name\" {{}}\noutput \"text\" {{ value = {code} }}\n"
        );
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/web.yaml", WEB),
            ("NOTES.md", "Notes\n"),
            ("infra/main.tf", &module),
        ]);
        let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml; echo more >>NOTES.md");
        assert_eq!(text.contains("not run"), is_concerned, "{text}");
    }
}

#[test]
fn a_refusal_matters_more_than_a_deletion_that_no_rule_knows() {
    let widget =
        "apiVersion: shop.example/v1\nkind: Widget\nmetadata: {name: a, namespace: shop}\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/web.yaml", WEB),
        ("app/widget.yaml", widget),
    ]);
    let text =
        review(&team, "rm app/widget.yaml; sed -i 's/replicas: 2/replicas: two/' app/web.yaml");
    assert!(text.starts_with("WILL NOT APPLY") && text.contains("UNEXAMINED"), "{text}");
}

#[test]
fn a_route_that_moves_to_another_gateway_is_not_also_reached() {
    let route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: web, namespace: shop}\n\
        spec: {parentRefs: [{name: outer}], hostnames: [shop.example], rules: [{backendRefs: [{name: web, port: 80}]}]}\n";
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/route.yaml", route)]);
    let text = review(&team, "sed -i s/outer/inner/ app/route.yaml");
    assert!(text.contains("now reached through") && !text.contains("also"), "{text}");
}

#[test]
fn a_comment_with_a_hidden_line_stays_one_comment() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", WEB)]);
    let comment = "# It was off\\n  # password: Zx81kq0Pw7vT3m\\n  # until today.\\n  replicas: 3";
    let text = review(&team, &format!("sed -i 's/replicas: 2/{comment}/' app/web.yaml"));
    assert!(text.contains("It was off (a line is hidden) until today."), "{text}");
}

#[test]
fn two_roots_that_patch_one_application_are_two_clusters() {
    let shared = application("path: none").replace("destination: {", "destination: {name: edge, ");
    let root = |name: &str, more: &str| {
        format!(
            "resources: [../../base{more}]\npatches:\n- target: {{name: app}}\n  \
             patch: '[{{op: replace, path: /spec/source/path, value: envs/{name}}}]'\n"
        )
    };
    let team = without_project(&[
        ("base/kustomization.yaml", "resources: [app.yaml]\n"),
        ("base/app.yaml", &shared),
        ("clusters/prod/kustomization.yaml", &root("prod", "")),
        ("clusters/staging/kustomization.yaml", &root("staging", ", more.yaml")),
        (
            "clusters/staging/more.yaml",
            &application("path: more").replace("name: app", "name: more"),
        ),
        ("envs/prod/web.yaml", WEB),
        ("envs/staging/web.yaml", WEB),
        ("more/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/web:1/web:2/ envs/*/web.yaml");
    assert!(text.contains("in prod and staging"), "{text}");
}

#[test]
fn a_file_of_git_crypt_hides_only_itself() {
    let kustomization = ("app/kustomization.yaml", "resources: [web.yaml, secret.yaml]\n");
    for (build_file, directory) in [
        (kustomization, "app"),
        (("app/Chart.yaml", CHART), "app/templates"),
        (("app/README.md", "Plain manifests.\n"), "app"),
    ] {
        let team = without_project(&[
            (".gitattributes", "secret.yaml filter=git-crypt diff=git-crypt\n"),
            ("root/app.yaml", &application("path: app")),
            build_file,
            (&format!("{directory}/web.yaml"), WEB),
            (&format!("{directory}/secret.yaml"), "\0GITCRYPT\0abc"),
        ]);
        let text = review(&team, &format!("sed -i s/web:1/web:2/ {directory}/web.yaml"));
        assert!(text.contains("~ Deployment shop/web"), "{text}");
        assert!(text.contains("secret.yaml is encrypted by git-crypt"), "{text}");
    }
}

#[test]
fn an_unchanged_long_text_of_a_generated_config_map_is_no_change() {
    let long = format!("[\n{}1]\n", "1,\n".repeat(400));
    let team = without_project(&[
        (
            "app/kustomization.yaml",
            "configMapGenerator: [{name: a, files: [long.json, short.txt]}]\n",
        ),
        ("app/long.json", &long),
        ("app/short.txt", "one\n"),
    ]);
    let text = review(&team, "echo two > app/short.txt");
    assert!(text.contains("two") && !text.contains("long.json"), "{text}");
}

#[test]
fn a_secret_that_goes_with_its_only_reader_is_no_outage() {
    let secret = "apiVersion: external-secrets.io/v1\nkind: ExternalSecret\nmetadata: {name: token, namespace: shop}
spec: {secretStoreRef: {name: vault}, dataFrom: [{extract: {key: bot}}]}\n";
    let bot = |name: &str, field: &str| {
        format!(
            "apiVersion: bots.example/v1\nkind: Bot\nmetadata: {{name: {name}, namespace: shop}}\nspec: {{{field}}}\n"
        )
    };
    for (field, is_reader) in [("tokenSecretRef: {name: token}", true), ("topic: token", false)] {
        let team = without_project(&[
            ("app/secret.yaml", secret),
            ("app/bot.yaml", &bot("first", field)),
            ("app/other.yaml", &bot("second", "topic: news")),
        ]);
        let text = review(&team, "rm app/secret.yaml app/bot.yaml");
        assert_eq!(text.contains("its Secret goes with it"), !is_reader, "{text}");
    }
}

#[test]
fn a_renamed_service_fails_only_the_clients_of_its_old_name() {
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: old, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}\n";
    for (edit, headline) in [
        ("sed -i s/old/new/ app/service.yaml", "OUTAGE (possible):"),
        ("sed -i 's/old/new/; s/web/db/' app/service.yaml", "OUTAGE:"),
    ] {
        let team = without_project(&[("app/service.yaml", service), ("app/web.yaml", WEB)]);
        let text = review(&team, edit);
        assert!(text.starts_with(headline), "{text}");
    }
}

#[test]
fn a_text_of_the_values_is_printed_once() {
    let template =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {{ toJson .Values.data }}\n";
    let root = application(
        "path: chart, helm: {valueFiles: [own-values.yaml], ignoreMissingValueFiles: true}",
    );
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "data:\n  a: b\n"),
        ("chart/templates/a.yaml", template),
        ("app/a.yaml", &config_map("a")),
    ]);
    let folded = "printf '  note: >-\\n    first half\\n    second half\\n' >>chart/values.yaml";
    let text = review(&team, &format!("{folded}; echo '# a' >>chart/templates/a.yaml"));
    assert_eq!(text.matches("second half").count(), 1, "{text}");

    let steps = String::from_iter((1..20).map(|step| format!("    echo step{step}x\n")));
    team.write("chart/own-values.yaml", &format!("unused: 1\ndata:\n  run.sh: |\n{steps}"));
    let text = review(&team, "git checkout -q .");
    assert!(text.contains("+unused: 1") && text.contains("18 more lines"), "{text}");
    assert_eq!(text.matches("step9x").count(), 1, "{text}");
}

#[test]
fn the_version_of_kubernetes_that_helm_assumes_is_said_to_be_assumed() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\n\
        data: {size: '{{ .Values.size }}', tag: '{{ .Values.tag | default .Capabilities.KubeVersion.Version }}'}\n";
    let root = application("path: app");
    let files = [
        ("app/Chart.yaml", CHART),
        ("app/values.yaml", "size: 1\ntag: old\n"),
        ("app/templates/web.yaml", template),
        ("root/app.yaml", &root),
    ];
    for files in [&files[..3], &files[..]] {
        let team = without_project(files);
        let is_said = |edit| review(&team, edit).contains("Kubernetes that Helm assumes");
        assert!(!is_said("sed -i s/old/v1.21.0/ app/values.yaml"));
        assert!(is_said("sed -i /tag/d app/values.yaml"));
        assert!(!is_said("git commit -qam Untag; sed -i s/1/2/ app/values.yaml"));
    }
}
