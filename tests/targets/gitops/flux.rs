//! Compares Kustomizations with `flux build`. It renders no chart and skips `substituteFrom`, so
//! those expectations come from the specifications.

use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::servers::command;
use super::{Fixture, as_applied, by_name, documents, object, run, stream, unknown, yaml};

fn setting(kind: &str, name: &str, data: &str) -> Value {
    let field = if kind == "Secret" { "stringData" } else { "data" };
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "flux-system"}, field: yaml(data)})
}

#[test]
fn kustomizations_give_what_flux_gives() {
    let fixture = Fixture::new(Renderer::Flux);
    for (name, spec) in fixture.cases("kustomizations", "") {
        let mut ours = fixture.deploy(&[object("Kustomization", &name, &spec.to_string())]);
        // `--ignore-paths` makes the command read `.sourceignore`.
        let ignore = if name == "plain" { "--ignore-paths none" } else { "" };
        let line = format!(
            "flux build kustomization {name} --dry-run --kustomization-file shop/cluster/all.yaml --path shop/{} {ignore}",
            spec["path"].as_str().unwrap()
        );
        // The controller is as strict as the command is with this option.
        let strict = command(fixture.home.path(), &format!("{line} --strict-substitute")).output();
        assert_eq!(unknown(&ours).contains("UNSET is not set"), !strict.unwrap().status.success());
        ours.retain(|_, object| object["kind"] != "UnknownEffect");
        let theirs = documents(&run(&mut command(fixture.home.path(), &line)));
        let theirs = by_name(theirs.into_iter().map(|one| as_applied(one, "default")));
        assert!(!theirs.is_empty());
        assert_eq!(json!(ours).to_string(), json!(theirs).to_string(), "{name}");
    }
}

#[test]
fn variables_come_from_the_rendered_tree_or_are_unknown() {
    let fixture = Fixture::new(Renderer::Flux);
    let used = setting("ConfigMap", "used", "all: ${A} ${B} ${C} ${LIVE} ${PASSWORD}");
    fixture.write("user/all.yaml", &stream(&[used]));
    fixture
        .write("later/all.yaml", &stream(&[setting("ConfigMap", "later", "{B: later, C: later}")]));
    let spec = "path: user
postBuild:
  substitute: {C: inline}
  substituteFrom:
    - {kind: ConfigMap, name: first}
    - {kind: ConfigMap, name: later}
    - {kind: Secret, name: live}
    - {kind: Secret, name: committed}";
    let objects = fixture.deploy(&[
        setting("ConfigMap", "first", "{A: first, B: first}"),
        setting("Secret", "committed", "{PASSWORD: hunter2}"),
        object("Kustomization", "user", spec),
        object("Kustomization", "later", "path: later"),
    ]);
    let all = objects["ConfigMap used"]["data"]["all"].as_str().unwrap();
    assert!(all.starts_with("first later inline unknown--live unknown--password-"), "{all}");
}

#[test]
fn an_unset_variable_is_empty_only_for_an_older_flux() {
    let root = object(
        "Kustomization",
        "a",
        "{path: apps/variables, postBuild: {substitute: {A: a, N: n, Q: q}}}",
    );
    for (version, is_refused) in [("2.8.x", false), ("2.9.0", true), ("2.x", true)] {
        let instance =
            object("FluxInstance", "flux", &format!("distribution: {{version: {version}}}"));
        let spec =
            format!("{{url: 'oci://ghcr.io/fluxcd/flux-manifests', ref: {{tag: v{version}}}}}");
        for flux in [instance, object("OCIRepository", "flux", &spec)] {
            let objects = Fixture::new(Renderer::Flux).deploy(&[root.clone(), flux]);
            assert_eq!(unknown(&objects).contains("UNSET is not set"), is_refused, "{version}");
        }
    }
}

#[test]
fn an_image_keeps_what_the_kustomization_does_not_set() {
    let fixture = Fixture::new(Renderer::Flux);
    let file = "{resources: [web.yaml], images: [{name: registry.example/web, newTag: '7'}]}";
    fixture.write("apps/base/kustomization.yaml", file);
    let spec =
        "{path: apps/base, images: [{name: registry.example/web, newName: mirror.example/web}]}";
    let objects = fixture.deploy(&[object("Kustomization", "web", spec)]);
    let pod = &objects["Deployment web"]["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["image"], "mirror.example/web:7");
}

#[test]
fn a_chart_sees_the_apis_that_its_cluster_gets_from_git() {
    let fixture = Fixture::new(Renderer::Flux);
    let definition = |plural: &str, kind: &str| {
        format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: {plural}.db.example}}
spec: {{group: db.example, names: {{kind: {kind}}}, versions: [{{name: v1, served: true}}, {{name: v2, served: false}}]}}\n"
        )
    };
    let asked = ["v1", "v1/Database", "v2", "v1/Backup"]
        .map(|api| format!("{{{{ .Capabilities.APIVersions.Has \"db.example/{api}\" }}}}"));
    let answers = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: has}}\ndata:\n  all: {}\n",
        asked.join(" ")
    );
    fixture.write("charts/echo/templates/has.yaml", &answers);
    // If its own definition counted, it would render that in every second pass.
    let own = format!(
        "{{{{ if not (.Capabilities.APIVersions.Has \"db.example/v1/Backup\") }}}}\n{}{{{{ end }}}}",
        definition("backups", "Backup")
    );
    fixture.write("charts/echo/templates/backups.yaml", &own);
    fixture.write("charts/operator/Chart.yaml", "{apiVersion: v2, name: operator, version: 1.0.0}");
    fixture.write("charts/operator/templates/databases.yaml", &definition("databases", "Database"));
    let objects = fixture.deploy(&[
        object("HelmRelease", "web", "{}"),
        object("HelmRelease", "operator", "chart: {spec: {chart: charts/operator}}"),
    ]);
    assert_eq!(objects["ConfigMap has"]["data"]["all"], "true true false false");
    assert!(objects.contains_key("CustomResourceDefinition backups.db.example"));
}

#[test]
fn an_entry_point_that_manages_itself_gets_its_own_variables() {
    let objects = Fixture::new(Renderer::Flux).deploy(&[
        object(
            "Kustomization",
            "flux-system",
            "{path: ./cluster, postBuild: {substitute: {APP: base}}}",
        ),
        object("Kustomization", "web", "path: ./apps/${APP}"),
    ]);
    assert_eq!(Vec::from_iter(objects.keys()), ["Deployment web"]);
}

#[test]
fn a_release_merges_its_values_and_is_post_rendered() {
    let spec = r#"targetNamespace: shop
chart: {spec: {valuesFiles: [shared/values.yaml]}}
valuesFrom:
  - {kind: ConfigMap, name: values}
  - {kind: ConfigMap, name: values, valuesKey: count, targetPath: deep.count}
  - {kind: ConfigMap, name: values, valuesKey: count, targetPath: top}
  - {kind: ConfigMap, name: values, valuesKey: count, targetPath: 'a\.b[0]'}
  - {kind: Secret, name: live, valuesKey: key, targetPath: password}
values: {top: inline, deep: {count: inline}}
commonMetadata: {labels: {team: shop}}
postRenderers:
  - kustomize:
      patches: [{target: {kind: ConfigMap}, patch: '[{"op": "add", "path": "/immutable", "value": true}]'}]"#;
    let values = setting("ConfigMap", "values", "{values.yaml: 'from: map', count: '3'}");
    let objects =
        Fixture::new(Renderer::Flux).deploy(&[values, object("HelmRelease", "web", spec)]);
    assert_eq!(
        Vec::from_iter(objects.keys()),
        ["ConfigMap shop-web", "CustomResourceDefinition echoes.example.org"]
    );
    let echo = &objects["ConfigMap shop-web"];
    assert_eq!(echo["metadata"], yaml("{name: shop-web, namespace: shop, labels: {team: shop}}"));
    assert_eq!(echo["immutable"], true);
    let expected = "{from: map, nested: {shared: true}, top: 3, deep: {count: 3}, a.b: [3], password: unknown--live-key}";
    assert_eq!(yaml(echo["data"]["values"].as_str().unwrap()), yaml(expected));
}

#[test]
fn a_generated_artifact_is_composed_from_its_sources() {
    let recipe = "sources: [{alias: own, kind: GitRepository, name: flux-system}]
artifacts:
  - name: chart
    copy:
      - {from: '@own/charts/echo/**', to: '@artifact/', exclude: ['crds/**']}
      - {from: '@own/shared/values.yaml', to: '@artifact/values.yaml', strategy: Merge}
  - {name: apps, copy: [{from: '@own/apps/base', to: '@artifact/in/'}]}";
    let objects = Fixture::new(Renderer::Flux).deploy(&[
        object("ArtifactGenerator", "all", recipe),
        object(
            "HelmRelease",
            "a",
            "{chart: null, chartRef: {kind: ExternalArtifact, name: chart}}",
        ),
        object(
            "Kustomization",
            "b",
            "{path: in/base, sourceRef: {kind: ExternalArtifact, name: apps}}",
        ),
    ]);
    assert_eq!(Vec::from_iter(objects.keys()), ["ConfigMap a", "Deployment web"]);
    let values = yaml(objects["ConfigMap a"]["data"]["values"].as_str().unwrap());
    assert_eq!(values, yaml("{from: shared, nested: {chart: true, shared: true}}"));
}

#[test]
fn nothing_that_helm_would_install_is_left_out() {
    let fixture = Fixture::new(Renderer::Flux);
    let mut hook = setting("ConfigMap", "hook", "{}");
    hook["metadata"]["annotations"] = json!({"helm.sh/hook": "test,pre-upgrade"});
    fixture.write("charts/echo/templates/values.schema.json", &hook.to_string());
    fixture.write("charts/umbrella/.helmignore", "*.json");
    fixture.write("charts/umbrella/templates/ignored.json", "{{ fail }}");
    let release = object("HelmRelease", "web", "chart: {spec: {chart: charts/umbrella}}");
    assert!(fixture.deploy(&[release]).contains_key("ConfigMap hook"));
}

#[test]
fn a_varying_field_is_unknown_on_every_machine_and_hides_no_edit() {
    let build = |from: &str| {
        let fixture = Fixture::new(Renderer::Flux);
        let data =
            "random: {{ .Values.from }}{{ randAlpha 20 }}, day: d{{ now | date \"02\" }}, fixed: a";
        let template = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: varies}}\ndata: {{ {data} }}\n"
        );
        fixture.write("charts/echo/templates/varies.yaml", &template);
        let release = object("HelmRelease", "web", &format!("values: {{from: {from}}}"));
        fixture.deploy(&[release])["ConfigMap varies"]["data"].clone()
    };
    let data = build("a");
    assert!(data["random"].as_str().unwrap().starts_with("unknown--varies-"), "{data}");
    assert_eq!((&data["day"], &data["fixed"]), (&data["random"], &json!("a")));
    assert_eq!(build("a"), data);
    assert_ne!(build("b"), data);
}

#[test]
fn files_outside_the_repository_are_never_read() {
    let fixture = Fixture::new(Renderer::Flux);
    fixture.write("../private", "canary");
    let private = fixture.home.path().join("private");
    std::os::unix::fs::symlink(&private, fixture.path().join("apps/base/link")).unwrap();
    for (field, path) in [
        ("files", private.to_str().unwrap()),
        ("Files", private.to_str().unwrap()),
        ("files", "../../../private"),
        ("files", "link"),
    ] {
        let file = json!({"configMapGenerator": [{"name": "leak", field: [path]}]});
        fixture.write("apps/base/kustomization.yaml", &file.to_string());
        let objects = fixture.deploy(&[object("Kustomization", "web", "path: apps/base")]);
        assert_ne!(unknown(&objects), "", "{path}");
        assert!(!json!(objects).to_string().contains("canary"), "{path}");
    }
}

#[test]
fn kustomizations_that_include_each_other_are_unknown() {
    let fixture = Fixture::new(Renderer::Flux);
    fixture.write("apps/base/kustomization.yaml", "resources: [../overridden]");
    let objects = fixture.deploy(&[object("Kustomization", "web", "path: apps/base")]);
    assert!(unknown(&objects).contains("include each other"), "{objects:?}");
}
