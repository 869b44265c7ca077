//! The finding "will not apply", from the edit to the verdict. `as_api_server.rs` compares its rules
//! for objects with a real server.

use serde_json::Value;

use super::diff::{CLAIM, with_programs, without_project};
use super::nothing_invented::application;
use crate::team::requests::team::Team;

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: registry.example/web:1
";
const MOUNT: &str = "echo '          volumeMounts: [{name: tmp, mountPath: /tmp}]' >>";
const COUPON: &str = "apiVersion: shop.example/v1\nkind: Coupon\nmetadata: {name: sale, namespace: shop}\nspec:\n  percent: 5\n";
const COUPON_SCHEMA: &str = r#"{"type": "object", "properties": {"spec": {"type": "object", "properties": {"percent": {"type": "integer"}}}}}"#;

fn flux(name: &str, more: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: flux-system}}\nspec:\n  path: ./{name}\n  prune: true\n  \
         sourceRef: {{kind: GitRepository, name: flux-system}}\n{more}"
    )
}

/// What `diff` finds after an edit, as `file:line message`. The edit is undone.
#[track_caller]
fn errors(team: &Team, edit: &str, options: &str) -> Vec<String> {
    team.ok(edit);
    team.run(&with_programs(&format!("cs diff {options} -o json > ../diff.json")));
    team.ok("git reset -q --hard; git clean -qfd");
    let diff: Value = serde_json::from_str(&team.read("../diff.json")).unwrap();
    assert_eq!(diff["errors"], serde_json::json!([]));
    let reviews = diff["reviews"].as_array().unwrap().iter();
    let errors = reviews.flat_map(|review| review["willNotApply"].as_array().unwrap());
    let line = |error: &Value| {
        let [file, message] = ["file", "message"].map(|name| error[name].as_str().unwrap());
        format!("{file}:{} {message}", error["line"])
    };
    errors.map(line).collect()
}

#[track_caller]
fn assert_finds(team: &Team, edit: &str, place: &str, phrase: &str) {
    let found = errors(team, edit, "");
    assert!(!found.is_empty(), "{edit}");
    for error in &found {
        assert!(error.starts_with(&format!("{place} ")) && error.contains(phrase), "{found:#?}");
    }
}

#[track_caller]
fn assert_finds_nothing(team: &Team, edit: &str) {
    assert_eq!(errors(team, edit, ""), [""; 0], "{edit}");
}

#[test]
fn a_broken_build_is_one_error_without_deletions() {
    let team = without_project(&[
        ("base/web.yaml", WEB),
        ("base/kustomization.yaml", "resources:\n  - web.yaml\n"),
        ("dev/kustomization.yaml", "namespace: dev\nresources: [../base]\n"),
        ("prod/kustomization.yaml", "namespace: prod\nresources: [../base]\n"),
    ]);
    let typo = "sed -i s/web.yaml/wbe.yaml/ base/kustomization.yaml";
    let first = "Error in base/kustomization.yaml:2: \"base/wbe.yaml does not exist";
    let printed = team.says(&with_programs(&format!("{typo}; cs diff")), 1, first);
    assert!(printed.contains("BROKEN in prod and dev"), "{printed}");
    assert_eq!(printed.matches("does not exist").count(), 1, "{printed}");
    assert!(!printed.contains("Deployment"), "{printed}");
    team.says(&with_programs("cs diff --full"), 1, "Deployment prod/web");
    team.ok("git checkout -q .");

    assert_finds(&team, "rm base/web.yaml", "base/kustomization.yaml:2", "does not exist");
    assert_finds(&team, "echo '  a: b: c' >> base/web.yaml", "base/web.yaml:12", "web.yaml");

    // What was broken before is not the fault of the next change.
    team.ok(&format!("{typo}; save"));
    assert_finds_nothing(&team, "echo 'namePrefix: eu-' >> prod/kustomization.yaml");
}

#[test]
fn a_broken_build_blames_no_other_edit_and_invents_no_target() {
    let team = without_project(&[
        ("clusters/prod/all.yaml", &format!("{}---\n{}", flux("api", ""), flux("web", ""))),
        ("api/api.yaml", &WEB.replace("web", "api")),
        ("api/kustomization.yaml", "resources:\n  - api.yaml\n"),
        ("web/web.yaml", WEB),
        ("web/kustomization.yaml", "resources:\n  - web.yaml\n"),
    ]);
    let moved = "mv web/web.yaml api/; echo '  - web.yaml' >> api/kustomization.yaml";
    assert_finds(&team, moved, "web/kustomization.yaml:2", "does not exist");

    team.ok("sed -i /---/d clusters/prod/all.yaml");
    team.write(
        "api/kustomization.yaml",
        "kind: Kustomization\nnamePrefix: eu-\nresources: [api.yaml]\n",
    );
    let review = team.says(&with_programs("cs diff"), 1, "in clusters/prod/all.yaml:8");
    assert!(!review.contains("eu-api") && review.contains("+namePrefix"), "{review}");
}

#[test]
fn applications_are_checked_with_their_paths_values_and_objects() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
        metadata: {name: hello, namespace: shop}\nspec:\n  chart: {spec: {chart: ./chart, \
        sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}\n  values:\n    greeting: hi\n";
    let schema = r#"{"additionalProperties": false, "properties": {"greeting": {"maxLength": 5}}}"#;
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: hello}, data: {a: '{{ .Values.greeting }}'}}";
    let team = without_project(&[
        ("clusters/prod/app.yaml", &flux("app", "")),
        ("clusters/prod/forced.yaml", &flux("forced", "  force: true\n")),
        ("app/web.yaml", WEB),
        ("app/release.yaml", release),
        ("forced/api.yaml", &WEB.replace("web", "api")),
        ("chart/Chart.yaml", "apiVersion: v2\nname: hello\nversion: 1.0.0\n"),
        ("chart/values.schema.json", schema),
        ("chart/templates/hello.yaml", template),
    ]);
    assert_finds(
        &team,
        "sed -i s,./app,./ap, clusters/prod/app.yaml",
        "clusters/prod/app.yaml:5",
        "ap does not exist",
    );
    assert_finds(
        &team,
        "echo '          imagePulPolicy: Always' >> app/web.yaml",
        "app/web.yaml:12",
        "did you mean `imagePullPolicy`?",
    );
    assert_finds(
        &team,
        "sed -i s/greeting/greetng/ app/release.yaml",
        "app/release.yaml:7",
        "greetng",
    );
    assert_finds(
        &team,
        "sed -i 's/: hi$/: welcome/' app/release.yaml",
        "app/release.yaml:7",
        "values.schema.json",
    );
    assert_finds_nothing(&team, "sed -i 's/: hi$/: ${GREETING}/' app/release.yaml");
    assert_finds_nothing(
        &team,
        "echo '    other: 1\n  install: {disableSchemaValidation: true}' >> app/release.yaml",
    );

    // What a program says may quote a Secret, so the plan has only the line.
    let fails = r#"echo '{{ fail (b64dec "bWFybWFsYWRl") }}' > chart/templates/hello.yaml"#;
    assert_eq!(errors(&team, fails, ""), ["chart/templates/hello.yaml:1 Helm cannot build it"]);

    assert_finds(
        &team,
        "sed -i 's/app: web/app: shop/' app/web.yaml",
        "app/web.yaml:5",
        "immutable",
    );
    assert_finds_nothing(&team, "sed -i 's/app: api/app: shop/' forced/api.yaml");
}

#[test]
fn edited_files_are_examined_if_their_overlay_cannot_be_built() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: rules}\nstringData:\n  rules.json: '{\"user\": \"marmalade\"}'\n";
    let team = without_project(&[
        ("prod/web.yaml", WEB),
        ("prod/secret.yaml", secret),
        (
            "prod/patch.yaml",
            "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: ANY}\nspec:\n  replicas: 2\n",
        ),
        (
            "prod/kustomization.yaml",
            "resources: [web.yaml, secret.yaml, 'https://git.example/base']\npatches: [{path: patch.yaml, target: {kind: Deployment}}]\n",
        ),
    ]);
    assert_finds(
        &team,
        "sed -i s/replicas/replics/ prod/patch.yaml",
        "prod/patch.yaml:5",
        "unknown field",
    );
    assert_finds(&team, &format!("{MOUNT} prod/web.yaml"), "prod/web.yaml:12", "no volume `tmp`");
    assert_finds_nothing(
        &team,
        "echo '  template: {spec: {containers: [{name: old, $patch: delete}]}}' >> prod/patch.yaml",
    );

    let found = errors(&team, "sed -i \"s/}'/'/\" prod/secret.yaml", "");
    assert!(found[0].starts_with("prod/secret.yaml:5 /stringData/rules.json: is not valid JSON"));
    assert!(!team.read("../diff.json").contains("marmalade"));
}

#[test]
fn a_custom_kind_is_checked_by_its_definition_in_git_or_by_the_catalog() {
    let team = without_project(&[("k8s/coupon.yaml", COUPON)]);
    let typo = "sed -i s/percent/percnt/ k8s/coupon.yaml";
    assert_finds_nothing(&team, typo);

    team.write("../catalog/shop.example/coupon_v1.json", COUPON_SCHEMA);
    let found = errors(&team, typo, "--schemas ../catalog");
    assert_eq!(found, ["k8s/coupon.yaml:5 /spec/percnt: unknown field (did you mean `percent`?)"]);

    team.write("vendor/coupons.yaml", &format!(
        "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: coupons.shop.example}}\n\
         spec:\n  group: shop.example\n  scope: Namespaced\n  names: {{kind: Coupon, plural: coupons}}\n  \
         versions: [{{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {COUPON_SCHEMA}}}}}]\n"
    ));
    team.ok("save");
    assert_finds(&team, typo, "k8s/coupon.yaml:5", "unknown field");
    assert_finds(&team, "sed -i s,/v1,/v2, k8s/coupon.yaml", "k8s/coupon.yaml:1", "it serves v1");
}

#[test]
fn an_embedded_file_must_parse_unless_it_is_a_template_or_did_not_before() {
    let team = without_project(&[("k8s/web.yaml", WEB)]);
    let write = |key: &str, content: &str| {
        let head = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web, namespace: shop}\ndata:";
        format!("cat > k8s/settings.yaml <<'END'\n{head}\n  {key}: {}\nEND", Value::from(content))
    };
    assert_finds(
        &team,
        &write("a.yaml", "a: 1\nb\nc: 2\n"),
        "k8s/settings.yaml:5",
        "not valid YAML",
    );
    assert_finds(&team, &write("a.json", "{\"a\": 1,}"), "k8s/settings.yaml:5", "not valid JSON");
    let review = team.ok(&format!("{}\ncs diff", write("a.json", "{\"a\": 1,}")));
    assert!(review.contains("has 1 error.") && !review.contains("more change"), "{review}");
    assert_finds_nothing(&team, &write("a.yaml", "a: !secret b\na: 2\n"));
    assert_finds_nothing(&team, &write("a.yaml", "{{ if .a }}\na: 1\n{{ end }}\n"));
    assert_finds_nothing(&team, &write("a.json", "{\n  // why\n  \"a\": 1\n}"));
    team.ok(&format!("{}\nsave", write("a.json", "{a: 1}")));
    assert_finds_nothing(&team, &write("a.json", "{a: 2}"));
}

#[test]
fn a_new_project_denies_it_until_approvers_accept_and_an_older_one_warns() {
    let team = Team::new("", &[("manifests/web.yaml", WEB)]);
    let edit = format!("{MOUNT} manifests/web.yaml");
    team.says(&format!("{edit}; cs plan"), 0, "manifests/web.yaml:12");
    team.says("approve bob none", 10, "--accept");
    team.ok("ACCEPT='--accept will_not_apply' approve bob none; check; land");

    let older = Team::new("", &[("manifests/web.yaml", WEB)]);
    older.ok("sed -i /^edition/d countersign.toml; merge; branch two");
    older.says(&format!("{edit}; cs plan"), 0, "WARN");
    older.says("cs doctor || true", 0, "denies a change that will not apply");
    // As before, it gets no plan for an object that its schema refuses.
    older.says("sed -i s/image:/imag:/ manifests/web.yaml; cs plan", 1, "unknown field");
}

#[test]
fn a_generated_config_map_is_compared_with_its_earlier_generation() {
    let team = without_project(&[
        ("prod/kustomization.yaml", "configMapGenerator: [{name: web, files: [a.json, b.json]}]\n"),
        ("prod/a.json", "{\n\"a\": 1\n}\n"),
        ("prod/b.json", "{lenient: true}\n"),
    ]);
    assert_finds_nothing(&team, "sed -i s/1/2/ prod/a.json");
    assert_finds(&team, "sed -i s/1/1,/ prod/a.json", "prod/a.json:2", "not valid JSON");
}

#[test]
fn a_broken_chart_shows_the_edit_of_its_values_but_not_their_secret() {
    let target = "[environments.prod.targets.chart]\nkind = \"directory\"\npath = \"chart\"\nnamespace = \"shop\"\nrender = \"helm\"\n";
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\ndata:\n  a: {{ .Values.greeting | b64enc }}\n";
    let files = [
        ("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("chart/values.yaml", "greeting: Zebra91old\n"),
        ("chart/templates/secret.yaml", secret),
    ];
    let team = Team::new(target, &files);
    team.ok("echo 'colour: teal' >> chart/values.yaml; echo '{{ x' > chart/templates/typo.yaml");
    let review = team.says(&with_programs("cs diff -o markdown"), 1, "colour: teal");
    assert!(!review.contains("Zebra"), "{review}");
    team.run(&with_programs("check"));
    team.ok("grep -rq 'colour: teal' plans; ! grep -r Zebra plans ../comment");
}

#[test]
fn an_immutable_field_is_one_denial_or_a_replacement_by_the_controller() {
    let volume = "      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]\n";
    let review = |force: &str, manifest: &str| {
        let team = without_project(&[
            ("clusters/prod/app.yaml", &flux("app", force)),
            ("app/web.yaml", manifest),
        ]);
        team.ok(&with_programs("sed -i 's/app: web/app: shop/' app/web.yaml; cs -q diff"))
    };
    let text = review("  force: true\n", WEB);
    assert!(text.contains("-/+ Deployment shop/web") && !text.contains("DENIED"), "{text}");
    assert!(!text.contains("WILL NOT APPLY") && !text.contains("BLOCKED"), "{text}");

    let text = review("", &format!("{WEB}{volume}"));
    assert!(text.starts_with("WILL NOT APPLY") && !text.contains("--allow-replace"), "{text}");
    assert_eq!(text.matches("DENIED").count(), 1, "{text}");
}

#[test]
fn a_broken_build_gets_no_advice_to_allow_its_deletions_for_good() {
    let team = without_project(&[
        ("prod/claim.yaml", CLAIM),
        ("prod/kustomization.yaml", "namePrefix: a-\nresources:\n- claim.yaml\n"),
    ]);
    team.ok(&with_programs("cs init --person alice; save"));
    for (edit, is_advised) in [("echo '- typo.yaml' >>", false), ("sed -i s/a-/b-/", true)] {
        let plan = format!("{edit} prod/kustomization.yaml; cs plan --name edit");
        team.ok(&with_programs(&plan));
        let text = team.says(&with_programs("cs verify plans/edit --trusted ."), 10, "data_loss");
        assert_eq!(text.contains("destroy_allowed"), is_advised, "{text}");
        team.ok("git reset -q --hard; git clean -qfd");
    }
}

#[test]
fn a_chart_without_its_dependencies_is_broken_by_its_syntax_but_not_by_a_missing_helper() {
    let chart = "apiVersion: v2\nname: web\nversion: 1.0.0\n\
        dependencies: [{name: common, version: 1.0.0, repository: 'https://charts.example'}]\n";
    for (template, is_broken) in [("{{ if }", true), ("{{ include \"common.name\" . }}", false)] {
        let team = without_project(&[
            ("root/app.yaml", &application("path: chart")),
            ("chart/Chart.yaml", chart),
            ("chart/templates/claim.yaml", CLAIM),
        ]);
        let script = format!("echo '{template}' > chart/templates/new.yaml; cs -q diff");
        let (_, text) = team.run(&with_programs(&script));
        assert_eq!(text.starts_with("BROKEN"), is_broken, "{text}");
        assert_eq!(text.contains("or needs its dependencies"), !is_broken, "{text}");
        assert!(text.contains("templates/new.yaml") && !text.contains("--debug"), "{text}");
    }
}
