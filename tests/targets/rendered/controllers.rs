//! A review says what Flux and Argo CD do with an object, where that is not a plain apply.

use super::WEB;
use super::diff::{CLAIM, FLUX, with_programs, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

#[test]
fn an_edit_that_argo_cd_ignores_is_only_a_possible_outage() {
    for (rule, is_ignored) in [
        ("group: apps, kind: Deployment", true),
        ("group: '*', kind: '*', name: web", true),
        ("kind: Deployment", false),
        ("group: apps, kind: Deployment, namespace: other", false),
    ] {
        let ignoring =
            format!("spec: {{ignoreDifferences: [{{{rule}, jsonPointers: [/spec/replicas]}}], ");
        let root = application("path: app").replace("spec: {", &ignoring);
        let team = without_project(&[("root/app.yaml", &root), ("app/web.yaml", WEB)]);
        let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' app/web.yaml");
        assert_eq!(text.starts_with("OUTAGE (possible)"), is_ignored, "{rule}: {text}");
        assert_eq!(text.contains("only in a later sync"), is_ignored, "{rule}: {text}");
        // Another object or field starts a sync.
        team.write("app/a.yaml", &config_map("a"));
        for edit in ["true", "rm app/a.yaml; sed -i s/web:1/web:2/ app/web.yaml"] {
            let text = review(&team, edit);
            assert!(text.starts_with("OUTAGE:"), "{rule}: {text}");
        }
    }
}

#[test]
fn an_ignored_field_softens_only_its_own_alarm_and_is_not_refused() {
    let ignoring = "spec: {syncPolicy: {syncOptions: [RespectIgnoreDifferences=true]}, \
        ignoreDifferences: [{group: '*', kind: '*', jsonPointers: [/metadata/labels], \
        jqPathExpressions: [.spec.replicas, .spec.storageClassName]}], ";
    let root = application("path: app").replace("spec: {", ignoring);
    let claim = CLAIM.replace("spec: {", "spec: {storageClassName: slow, ");
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("app/web.yaml", WEB),
        ("app/claim.yaml", &claim),
    ]);
    for (edits, start) in [
        ("-e 's/replicas: 2/replicas: 0/' -e s/web:1/web:2/", "OUTAGE (possible)"),
        ("-e s/slow/fast/ -e s/1Gi/2Gi/", "DATA-LOSS (possible): changes"),
        ("-e s/slow/fast/ -e s/WriteOnce/WriteMany/", "WILL NOT APPLY"),
    ] {
        let text = review(&team, &format!("git checkout -q .; sed -i {edits} app/*"));
        assert!(text.starts_with(start) && text.contains("is not updated by Argo CD"), "{text}");
        assert!(!text.contains("storageClassName: is immutable"), "{text}");
    }
    team.ok("git checkout -q .; sed -i 's|/metadata/labels|/spec/template/spec/containers/0/image|' root/app.yaml; git commit -qam image");
    let text = review(
        &team,
        "sed -i -e s/web:1/web:2/ -e 's/replicas: 2/replicas: 2\\n  minReadySeconds: 5/' app/web.yaml",
    );
    assert!(text.contains("image is not updated") && !text.contains("restart"), "{text}");
}

#[test]
fn an_object_that_flux_only_creates_is_not_restarted() {
    for (value, is_updated) in [("IfNotPresent", false), ("ignore", false), ("Merge", true)] {
        let labels =
            format!("namespace: shop, labels: {{kustomize.toolkit.fluxcd.io/ssa: {value}}}");
        let web = WEB.replace("namespace: shop", &labels);
        let team = without_project(&[("cluster/app.yaml", FLUX), ("app/web.yaml", &web)]);
        let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
        assert_eq!(text.contains("restarts"), is_updated, "{text}");
        assert_eq!(text.contains("Flux does not update it"), !is_updated, "{text}");
        let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' app/web.yaml");
        assert_eq!(text.starts_with("OUTAGE (possible)"), !is_updated, "{text}");
    }
}

#[test]
fn helm_updates_an_object_whatever_it_says_to_kustomizations() {
    let labels = "namespace: shop, labels: {kustomize.toolkit.fluxcd.io/ssa: Ignore}";
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: flux-system}\n\
        spec: {chart: {spec: {chart: web, reconcileStrategy: Revision, sourceRef: {kind: GitRepository, name: flux-system}}}}\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/release.yaml", release),
        ("web/Chart.yaml", CHART),
        ("web/templates/web.yaml", &WEB.replace("namespace: shop", labels)),
    ]);
    let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' web/templates/web.yaml");
    assert!(text.starts_with("OUTAGE:") && !text.contains("does not update"), "{text}");
}

#[test]
fn an_expression_that_flux_cannot_substitute_breaks_the_build() {
    let root = FLUX.replace("spec: {", "spec: {postBuild: {substitute: {A: a}}, ");
    let team = without_project(&[("cluster/app.yaml", &root), ("app/a.yaml", &config_map("a"))]);
    team.write("app/a.yaml", &config_map("a").replace("one", "'${LIST[0]}'"));
    team.says(&with_programs("cs -q diff"), 1, "BROKEN");
    let text = review(&team, "sed -i 's/[$]/$$/' app/a.yaml");
    assert!(text.contains("${LIST[0]}") && text.contains("Policies pass"), "{text}");
}

#[test]
fn a_variable_that_was_unset_before_is_not_blamed_on_the_change() {
    let root = FLUX.replace("spec: {", "spec: {postBuild: {substitute: {A: a}}, ");
    let team = without_project(&[("cluster/app.yaml", &root), ("app/a.yaml", &config_map("a"))]);
    let text = review(&team, "sed -i 's/one/\"one-${B}\"/' app/a.yaml");
    assert!(text.contains("A variable is not set.\n"), "{text}");
    let text = review(&team, "git commit -qam variable; sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("A variable is not set, as before.\n"), "{text}");
}

#[test]
fn a_change_of_a_suspended_application_is_said_to_wait() {
    let suspended = FLUX.replace("prune: true", "prune: true, suspend: true");
    let team = without_project(&[("cluster/app.yaml", &suspended), ("app/web.yaml", WEB)]);
    let text = review(&team, "sed -i s/web:1/web:2/ app/web.yaml");
    assert!(text.contains("only when it is resumed"), "{text}");
    let text = review(&team, "sed -i 's/, suspend: true//' cluster/app.yaml");
    assert!(!text.contains("only when it is resumed"), "{text}");
}

#[test]
fn a_release_that_is_installed_anew_has_no_immutable_field() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}
spec: {chart: {spec: {chart: ./old, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}}\n";
    let chart = |name: &str| format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n");
    let team = without_project(&[
        ("cluster/release.yaml", release),
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("old/Chart.yaml", &chart("old")),
        ("old/templates/web.yaml", WEB),
        ("new/Chart.yaml", &chart("new")),
        ("new/templates/web.yaml", &WEB.replace("app: web", "app: shop")),
    ]);
    let text = review(&team, "sed -i 's|./old|./new|' cluster/release.yaml");
    assert!(text.contains("Flux uninstalls") && text.contains("selector"), "{text}");
    for claim in ["WILL NOT APPLY", "refused", "must be deleted first"] {
        assert!(!text.contains(claim), "{text}");
    }
}

#[test]
fn argo_cd_prunes_only_a_definition_that_brings_its_label() {
    for (labels, is_pruned) in [("{}", false), ("{app.kubernetes.io/instance: app}", true)] {
        let definition = format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition
metadata: {{name: bots.bots.example, labels: {labels}}}
spec: {{group: bots.example, scope: Namespaced, names: {{kind: Bot, plural: bots}}}}\n"
        );
        let team = without_project(&[
            ("root/app.yaml", &application("path: app")),
            ("app/bots.yaml", &definition),
            ("app/web.yaml", WEB),
        ]);
        let text = review(&team, "rm app/bots.yaml");
        assert_eq!(text.contains("DENIED"), is_pruned, "{text}");
        assert_eq!(text.contains("does not track definitions"), !is_pruned, "{text}");
    }
}

#[test]
fn argo_cd_refuses_an_unknown_field_only_in_a_server_side_apply() {
    let by_client = application("path: app");
    let by_server =
        by_client.replace("spec: {", "spec: {syncPolicy: {syncOptions: [ServerSideApply=true]}, ");
    let typo = "sed -i 's/replicas: 2/replicas: 2\\n  minReadySecond: 5/' app/web.yaml";
    for (root, is_dropped) in [(by_client.as_str(), true), (&by_server, false), (FLUX, false)] {
        let team = without_project(&[("root/app.yaml", root), ("app/web.yaml", WEB)]);
        let text = review(&team, typo);
        assert!(text.starts_with(if is_dropped { "INVALID" } else { "WILL NOT APPLY" }), "{text}");
        assert_eq!(text.contains("which Argo CD drops"), is_dropped, "{text}");
        assert_eq!(text.contains("will be refused"), !is_dropped, "{text}");
        assert!(text.contains("DENIED by policy will_not_apply"), "{text}");

        let text = review(&team, "sed -i 's/replicas: 2/replicas: 0/' app/web.yaml");
        assert_eq!(text.starts_with("OUTAGE"), is_dropped, "{text}");
        let text = review(&team, "sed -i 's/replicas: 0/replicas: none/' app/web.yaml");
        assert!(text.starts_with("WILL NOT APPLY"), "{text}");
    }
}

#[test]
fn values_from_a_source_without_its_ref_break_the_build_before_any_download() {
    let chart = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: app, namespace: argocd}
spec:
  destination: {namespace: shop}
  sources:
  - {repoURL: 'https://charts.example', chart: web, targetRevision: 1.0.0, helm: {valueFiles: [$git/values.yaml]}}
  - {repoURL: 'https://git.example/shop', ref: git}\n";
    let team = without_project(&[("root/app.yaml", chart), ("values.yaml", "size: small\n")]);
    let text = review(&team, "sed -i s/1.0.0/1.1.0/ root/app.yaml");
    assert!(!text.contains("BROKEN"), "{text}");
    let edit = "sed -i 's/ref: git/ref: values/' root/app.yaml; cs -q diff || true";
    let text = team.ok(&with_programs(edit));
    assert!(text.starts_with("BROKEN") && text.contains("no source has `ref: git`"), "{text}");
}

#[test]
fn a_new_kustomization_shows_only_the_patches_that_the_change_writes() {
    let patches = "patches: [{target: {kind: Deployment}, patch: '- {op: add, path: /spec/paused, value: true}'}], ";
    let patched = FLUX.replace("spec: {", &format!("spec: {{{patches}"));
    let given = "patches: [{target: {name: inherits}, patch: '- {op: add, path: /spec/patches, value: \
        [{target: {kind: Job}, patch: \"- {op: add, path: /spec/suspend, value: true}\"}]}'}]\n";
    let team = without_project(&[
        ("cluster/kustomization.yaml", &format!("{given}resources:\n- other.yaml\n")),
        ("cluster/other.yaml", &FLUX.replace("app,", "other,")),
        ("cluster/app.yaml", &patched),
        ("other/a.yaml", &config_map("a")),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "echo '- app.yaml' >>cluster/kustomization.yaml");
    assert!(!text.contains("patches: 1 (") && text.contains("op: add"), "{text}");
    team.write("cluster/new.yaml", &FLUX.replace("name: app,", "name: inherits,"));
    let text = review(&team, "sed -i s/app.yaml/new.yaml/ cluster/kustomization.yaml");
    assert!(text.contains("patches: 1 (") && !text.contains("path: /spec/suspend"), "{text}");
}

#[test]
fn an_object_of_a_suspended_application_takes_the_place_of_none() {
    let policy = "apiVersion: cilium.io/v2\nkind: CiliumNetworkPolicy\nmetadata: {name: one, namespace: shop}
spec: {endpointSelector: {}, ingress: [{fromEntities: [cluster]}]}\n";
    for is_suspended in [false, true] {
        let settings = format!("prune: true, suspend: {is_suspended}");
        let other = FLUX.replace("app,", "other,").replace("prune: true", &settings);
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("cluster/other.yaml", &other),
            ("other/a.yaml", &config_map("a")),
            ("app/web.yaml", WEB),
            ("app/policy.yaml", policy),
        ]);
        let text =
            review(&team, "sed s/one/two/ app/policy.yaml >other/policy.yaml; rm app/policy.yaml");
        assert_eq!(text.starts_with("OUTAGE"), is_suspended, "{text}");
        assert!(!text.contains("countersign.invalid"), "{text}");
    }
}

#[test]
fn an_uninstalled_release_deletes_no_hook_and_names_what_waits_for_it() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}
spec: {chart: {spec: {chart: ./chart, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}}\n";
    let labels = "labels: {heritage: Helm, release: web}";
    let hook = format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role
metadata: {{name: '{{{{ .Release.Name }}}}-setup', {labels}, annotations: {{helm.sh/hook: pre-install}}}}\n"
    );
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: a, {labels}}}\nstringData: {{a: b}}\n"
    );
    let waiting =
        FLUX.replace("app,", "other,").replace("spec: {", "spec: {dependsOn: [{name: app}], ");
    let team = without_project(&[
        ("cluster/kustomization.yaml", "resources:\n- app.yaml\n- other.yaml\n"),
        ("cluster/app.yaml", FLUX),
        ("cluster/other.yaml", &waiting),
        ("other/a.yaml", &config_map("a")),
        ("app/release.yaml", release),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", WEB),
        ("chart/templates/hook.yaml", &hook),
        ("chart/templates/secret.yaml", &secret),
    ]);
    let text = review(&team, "sed -i /app.yaml/d cluster/kustomization.yaml");
    assert!(text.starts_with("OUTAGE: deletes Deployment"), "{text}");
    assert!(
        text.contains("is a hook, so it is not pruned") && text.contains("1 to forget"),
        "{text}"
    );
    assert!(text.contains("Kustomization other still refers to it"), "{text}");
}

#[test]
fn a_route_is_not_reached_through_a_deleted_gateway() {
    let gateway = |name: &str| {
        format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: {name}, namespace: shop}}
spec: {{gatewayClassName: edge, listeners: [{{name: http, port: 80, protocol: HTTP}}]}}\n"
        )
    };
    let route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: web, namespace: shop}
spec: {parentRefs: [{name: one}], rules: [{backendRefs: [{name: web, port: 80}]}]}\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/one.yaml", &gateway("one")),
        ("app/two.yaml", &gateway("two")),
        ("app/route.yaml", route),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/route.yaml");
    assert!(text.contains("is now reached through shop/two"), "{text}");
    let text = review(&team, "rm app/two.yaml");
    assert!(text.starts_with("OUTAGE") && !text.contains("is now reached"), "{text}");
}

#[test]
fn a_value_that_becomes_random_may_be_looked_up() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}
stringData: {password: {{ .Values.password | default (randAlphaNum 20) | quote }} }\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: chart")),
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "password: first-choice\n"),
        ("chart/templates/secret.yaml", secret),
    ]);
    let text = review(&team, "echo 'password: \"\"' >chart/values.yaml");
    assert!(text.contains("unless the chart looks up the old one"), "{text}");
}

#[test]
fn a_long_edit_of_layout_shows_only_its_comments() {
    let keys: String = (0..80).map(|number| format!("  key{number}: a\n")).collect();
    let map = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a, namespace: shop}}\ndata:\n{keys}"
    );
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &map)]);
    let text = review(&team, "sed -i -e 's/^  /    /' -e 's/key70: a/& # in use/' app/a.yaml");
    assert!(text.contains("# in use") && !text.contains("key69"), "{text}");
    let text = review(&team, "sed -i 's/key69: a/key69: b/' app/a.yaml");
    assert!(text.contains("key69") && !text.contains("No value changes"), "{text}");
}

#[test]
fn flux_updates_the_crds_of_a_chart_only_if_it_is_told_to() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}
spec: {chart: {spec: {chart: ./chart, reconcileStrategy: Revision, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}}\n";
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: bots.bots.example}
spec: {group: bots.example, scope: Namespaced, names: {kind: Bot, plural: bots, shortNames: [one]}}\n";
    for (settings, is_updated) in [
        ("", false),
        ("upgrade: {crds: Create}, ", false),
        ("upgrade: {crds: CreateReplace}, ", true),
    ] {
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/release.yaml", &release.replacen("spec: {", &format!("spec: {{{settings}"), 1)),
            ("chart/Chart.yaml", CHART),
            ("chart/crds/bots.yaml", definition),
        ]);
        let text = review(&team, "sed -i s/one/two/ chart/crds/bots.yaml");
        assert_eq!(text.contains("Flux does not update it"), !is_updated, "{text}");
        assert_eq!(text.contains("Plan: 1 to skip."), !is_updated, "{text}");
    }
}

#[test]
fn a_generated_config_map_is_one_update_without_pruning_too() {
    let team = without_project(&[
        ("cluster/app.yaml", &FLUX.replace("prune: true", "prune: false")),
        (
            "app/kustomization.yaml",
            "configMapGenerator: [{name: a, namespace: shop, literals: [size=one, kept=yes]}]\n",
        ),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/kustomization.yaml");
    assert!(text.contains("~ ConfigMap shop/a-*") && !text.contains("data.kept"), "{text}");

    let old_name =
        team.ok(&with_programs("git checkout -q .; kustomize build app | grep -o 'a-[a-z0-9]*$'"));
    team.write("cluster/user.yaml", &config_map("user").replace("one", old_name.trim()));
    let text =
        review(&team, "git add .; git commit -qm user; sed -i s/one/two/ app/kustomization.yaml");
    assert!(text.contains("stays in the cluster"), "{text}");
}

#[test]
fn a_script_that_writes_a_manifest_is_shown_once() {
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        (
            "app/kustomization.yaml",
            "resources: [a.yaml]\nconfigMapGenerator: [{name: b, namespace: shop, files: [run.sh]}]\n",
        ),
        ("app/a.yaml", &config_map("a")),
        ("app/run.sh", "cat <<END\nspec:\n  modules:\n  - probe_one\nEND\n"),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/run.sh app/a.yaml");
    assert_eq!(text.matches("probe_two").count(), 1, "{text}");
}

#[test]
fn many_generated_config_maps_are_updates_too() {
    let maps: String = (0..120)
        .map(|number| {
            format!("- {{name: map{number}, namespace: shop, literals: [size=one{number}]}}\n")
        })
        .collect();
    let team = without_project(&[
        ("cluster/app.yaml", &FLUX.replace("prune: true", "prune: false")),
        ("app/kustomization.yaml", &format!("configMapGenerator:\n{maps}")),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/kustomization.yaml");
    assert!(text.contains("Plan: 120 to change."), "{text}");
}

#[test]
fn an_unexamined_deletion_shows_its_spec() {
    let bot = "apiVersion: bots.example/v1\nkind: Bot\nmetadata: {name: a, namespace: shop}\nspec: {destroy: false}\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/web.yaml", WEB),
        ("app/bot.yaml", bot),
    ]);
    let text = review(&team, "rm app/bot.yaml");
    assert!(text.starts_with("UNEXAMINED") && text.contains("-destroy: false"), "{text}");
}

#[test]
fn a_variable_that_one_cluster_lacks_is_told_with_that_cluster() {
    let root = |name| {
        FLUX.replace("spec: {", &format!("spec: {{postBuild: {{substitute: {{{name}: a}}}}, "))
    };
    let team = without_project(&[
        ("clusters/dev/app.yaml", &root("SIZE")),
        ("clusters/prod/app.yaml", &root("OTHER")),
        ("app/a.yaml", &config_map("a")),
    ]);
    let text = team.ok(&with_programs("sed -i 's/one/\"x${SIZE}\"/' app/a.yaml; cs -q diff"));
    assert!(text.contains("/app in prod: the variable SIZE is not set"), "{text}");
}

#[test]
fn the_charts_of_one_application_may_share_their_values() {
    let source = |rest: &str| format!("{{repoURL: 'https://git.example/shop', {rest}}}");
    let sources =
        [source("path: web"), source("path: extra, helm: {valueFiles: [/web/values.yaml]}")];
    let root = application("path: web").replace(
        &format!("source: {}", source("path: web")),
        &format!("sources: [{}]", sources.join(", ")),
    );
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {{ toJson .Values.settings }}\n";
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "{}\n"),
        ("web/templates/a.yaml", template),
        ("extra/Chart.yaml", "apiVersion: v2\nname: extra\nversion: 1.0.0\n"),
        ("extra/values.yaml", "unread: 1\n"),
        ("extra/templates/a.yaml", &config_map("extra")),
    ]);
    let text = review(&team, "echo 'settings: {size: large}' > web/values.yaml");
    assert!(text.contains("large") && !text.contains("unused_value"), "{text}");

    team.ok("git checkout -q .");
    team.write("root/app.yaml", &root.replace(&format!("{}, ", sources[0]), ""));
    let text = review(&team, "true");
    assert!(text.contains("ConfigMap shop/web") && !text.contains("unused_value"), "{text}");
}

#[test]
fn a_matrix_with_an_empty_list_needs_no_download() {
    let set = "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: idle, namespace: argocd}\n\
        spec:\n  generators:\n  - matrix: {generators: [{git: {repoURL: 'https://git.example/other', \
        directories: [{path: '*'}]}}, {list: {elements: []}}]}\n  \
        template: {metadata: {name: a}, spec: {source: {repoURL: 'https://git.example/shop', path: '{{path}}'}}}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("root/set.yaml", set),
        ("app/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("one -> two") && !text.contains("not rendered"), "{text}");
}

#[test]
fn a_cluster_that_includes_another_is_an_assumption() {
    let team = without_project(&[
        ("clusters/eu/kustomization.yaml", "resources: [app.yaml]\n"),
        ("clusters/eu/app.yaml", &application("path: app")),
        (
            "clusters/eu/root.yaml",
            &application("path: clusters/eu").replace("name: app", "name: root"),
        ),
        ("clusters/small/kustomization.yaml", "resources: [../eu]\n"),
        ("app/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("clusters/small/ is deployed to a cluster of its own"), "{text}");
}

#[test]
fn entry_points_in_one_directory_are_not_told_apart_by_a_number() {
    let roots = ["forge/small", "forge/large", "wiki/small", "wiki/large"].map(|directory| {
        let name = directory.replace('/', "-");
        let root = application("path: app").replace("name: app", &format!("name: {name}"));
        (format!("{directory}/app.yaml"), root)
    });
    let map = config_map("a");
    let mut files = Vec::from_iter(roots.iter().map(|(path, root)| (path.as_str(), root.as_str())));
    files.push(("app/a.yaml", &map));
    let text = review(&without_project(&files), "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("forge-small") && !text.contains("forge-2"), "{text}");
}
