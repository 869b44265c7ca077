//! What probably will not work is a warning: values that Helm ignores or refuses, and objects that do
//! not fit a schema which the cluster may have.

use serde_json::json;

use super::diff::{FLUX, with_programs, without_project};
use crate::team::requests::team::{Team, config_map};

const CHART: &str = "apiVersion: v2\nname: vault\nversion: 1.0.0\n";
const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: vault, namespace: shop}
spec:
  chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: flux-system}}}
  values:
    days: 400
    region: north
";
/// It uses its values as a whole, so only Helm can tell which of them it reads.
const TEMPLATE: &str = "{{ $all := .Values }}
apiVersion: v1
kind: ConfigMap
metadata: {name: vault}
data:
  days: '{{ .Values.days }}'
  region: '{{ $all.region }}'
  copies: '{{ $all.copies | default 2 }}'
  token: '{{ randAlpha 8 }}'
";

/// The messages of the warnings with this id after an edit, which is then undone.
#[track_caller]
fn warnings(team: &Team, edit: &str, id: &str) -> Vec<String> {
    let diff = team.json(&with_programs(&format!("{edit}; cs diff")));
    team.ok("git reset -q --hard");
    let reviews = diff["reviews"].as_array().unwrap().iter();
    let all = reviews.flat_map(|review| review["verdict"]["warn"].as_array().unwrap());
    let wanted = all.filter(|warning| warning["rule"] == format!("countersign.plan.{id}"));
    wanted.map(|warning| warning["message"].as_str().unwrap().to_owned()).collect()
}

#[track_caller]
fn assert_one_warning(team: &Team, edit: &str, id: &str, phrase: &str) {
    let found = warnings(team, edit, id);
    assert!(found.len() == 1 && found[0].contains(phrase), "{edit}: {found:#?}");
}

fn with_release(more: &[(&str, &str)]) -> Team {
    let files = [
        ("clusters/prod/vault.yaml", RELEASE),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/vault.yaml", TEMPLATE),
    ];
    without_project(&[&files[..], more].concat())
}

#[test]
fn helm_tells_which_values_a_chart_ignores() {
    let team = with_release(&[]);
    let renamed = "sed -i s/Values.days/Values.keep/ chart/templates/vault.yaml";
    assert_one_warning(&team, renamed, "unused_value", "no longer reads the value days;");
    // The value of `copies` is the default, so leaving it out changes nothing either.
    let added = "printf '    copies: 2\\n    regoin: south\\n' >> clusters/prod/vault.yaml";
    assert_one_warning(&team, added, "unused_value", "the value regoin changes nothing");
}

#[test]
fn objects_behind_an_api_are_named_unless_git_has_that_api() {
    let monitor = "{{ if .Capabilities.APIVersions.Has \"example.com/v1\" }}
apiVersion: example.com/v1\nkind: Monitor\nmetadata: {name: vault}\n{{ end }}\n";
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition
metadata: {name: monitors.example.com}\nspec:\n  group: example.com\n  scope: Namespaced
  names: {kind: Monitor, plural: monitors}\n  versions: [{name: v1, served: true, storage: true}]\n";
    let files = [("chart/templates/monitor.yaml", monitor), ("clusters/prod/crd.yaml", definition)];
    let edit = "sed -i s/400/300/ clusters/prod/vault.yaml";
    assert_one_warning(&with_release(&files[..1]), edit, "chart_lookup", "also makes Monitor if");
    assert_eq!(warnings(&with_release(&files), edit, "chart_lookup"), [""; 0]);
}

#[test]
fn ignored_values_share_a_warning_and_none_is_left_out_silently() {
    // The template has `service.type`, but not among the values.
    let template = "{{ $port := .Values.service.port }}{{ $type := (dict).service.type }}\n";
    let defaults = "service: {port: 80}\n";
    let template = format!("{{{{ if false }}}}{template}{{{{ .Values.proxy.port }}}}{{{{ end }}}}");
    let team =
        with_release(&[("chart/templates/b.yaml", &template), ("chart/values.yaml", defaults)]);
    let add = |lines: &str| format!("printf {lines} >> clusters/prod/vault.yaml");
    let blocks = add("'    service: {type: a}\\n    proxy: {a: 1, b: 1}\\n'");
    assert_one_warning(&team, &blocks, "unused_value", "values proxy, service.type changes");

    // Without random values, each question takes fewer runs of Helm.
    let many =
        add("'    key%s: 1\\n' $(seq 11 36)") + "; sed -i /rand/d chart/templates/vault.yaml";
    let found = warnings(&team, &many, "unused_value").concat();
    assert!(found.contains("key34 changes") && found.contains("2, such as key35"), "{found}");
}

#[test]
fn a_release_that_helm_refused_before_is_reported_when_it_is_edited() {
    let schema = r#"{"additionalProperties": false, "properties": {"days": {}}}"#;
    let other = config_map("a");
    let team =
        with_release(&[("chart/values.schema.json", schema), ("clusters/prod/a.yaml", &other)]);
    let edit = "sed -i s/400/500/ clusters/prod/vault.yaml";
    assert_one_warning(&team, edit, "refused_values", "region");
    assert_eq!(
        warnings(&team, "sed -i s/one/two/ clusters/prod/a.yaml", "refused_values"),
        [""; 0]
    );
}

#[test]
fn the_kinds_of_flux_are_checked_without_their_definitions() {
    let team =
        without_project(&[("clusters/prod/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let add = |field: &str| format!("sed -i 's/prune: true/&, {field}/' clusters/prod/app.yaml");
    assert_one_warning(&team, &add("timeuot: 5m"), "schema_mismatch", "did you mean `timeout`?");
    assert_eq!(warnings(&team, &add("timeout: 5m"), "schema_mismatch"), [""; 0]);
}

#[test]
fn a_stricter_definition_names_the_objects_that_no_longer_fit() {
    let spec =
        json!({"type": "object", "properties": {"percent": {"type": "integer", "maximum": 90}}});
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "coupons.shop.example"},
        "spec": {"group": "shop.example", "scope": "Namespaced", "names": {"kind": "Coupon", "plural": "coupons"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]},
    })
    .to_string();
    let coupon = |name: &str, percent: u32| {
        format!(
            "---\napiVersion: shop.example/v1\nkind: Coupon\nmetadata: {{name: {name}, namespace: shop}}\nspec: {{percent: {percent}}}\n"
        )
    };
    let coupons = coupon("small", 5) + &coupon("large", 70);
    let plain = [("app/definition.yaml", definition.as_str()), ("app/coupons.yaml", &coupons)];
    for files in [plain.to_vec(), [&plain[..], &[("clusters/prod/app.yaml", FLUX)]].concat()] {
        let team = without_project(&files);
        let phrase = "Coupon shop/large: does not fit the new definition";
        assert_one_warning(&team, "sed -i s/90/50/ app/definition.yaml", "schema_mismatch", phrase);
    }
}

#[test]
fn a_values_file_of_several_charts_may_have_keys_for_the_others() {
    let application = |chart: &str| {
        let helm = json!({"valueFiles": ["/common.yaml"], "valuesObject": {"days": 400}});
        let source =
            json!({"repoURL": "https://git.example/shop.git", "path": chart, "helm": helm});
        let destination = json!({"server": "https://kubernetes.default.svc", "namespace": chart});
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
            "metadata": {"name": chart, "namespace": "argocd"},
            "spec": {"project": "default", "source": source, "destination": destination}})
    };
    let team = without_project(&[
        ("apps/a.yaml", &application("a").to_string()),
        ("apps/b.yaml", &application("b").to_string()),
        ("common.yaml", "region: north\n"),
        ("a/Chart.yaml", CHART),
        ("a/templates/vault.yaml", TEMPLATE),
        ("b/Chart.yaml", CHART),
        ("b/templates/vault.yaml", &TEMPLATE.replace("$all.copies", "$all.zone")),
    ]);
    let edit = "echo 'zone: one' >> common.yaml; sed -i s/days/dyas/ apps/a.yaml";
    assert_one_warning(&team, edit, "unused_value", "the value dyas changes nothing");
}

#[test]
fn a_likely_mistake_is_a_warning_where_nothing_shows_a_new_refusal() {
    let object = |version: &str, kind: &str, rest: &str| {
        format!(
            "---\napiVersion: {version}\nkind: {kind}\nmetadata: {{name: a, namespace: shop}}\n{rest}\n"
        )
    };
    let old = object("v1", "ConfigMap", "date: {a: one}");
    let team = without_project(&[("clusters/prod/app.yaml", FLUX), ("app/a.yaml", &old)]);
    let rules = "rules: [{apiGroups: [apps/v1], resources: [deployments], verbs: [get]}]";
    let new = [
        old.replace("one", "two"),
        object("rbac.authorization.k8s.io/v1", "Role", rules),
        object("cert-manager.io/v1", "Certificate", "spec: {dnsName: [a]}"),
        object("shop.example/v1beta1", "ServiceAccount", ""),
        object("shop.example/v1beta", "Coupon", "spec: {}"),
        object("other.example/v1beta", "Service", "spec: {}"),
    ];
    let edit = format!("printf %s '{}' > app/a.yaml", new.concat());
    let found = warnings(&team, &edit, "schema_mismatch");
    let phrases =
        ["as it was before", "apps/v1 is no API group", "`dnsNames`", "`v1`", "/v1beta1`"];
    assert_eq!(found.len(), phrases.len(), "{found:#?}");
    for phrase in phrases {
        assert!(found.iter().any(|warning| warning.contains(phrase)), "{phrase}: {found:#?}");
    }
}

#[test]
fn a_release_whose_templates_failed_before_is_reported_when_it_is_edited() {
    let template = r#"{{ if gt (int .Values.days) 365 }}{{ fail "at most a year" }}{{ end }}"#;
    let team = with_release(&[("chart/templates/check.yaml", template)]);
    let edit = |days: u32| format!("sed -i s/400/{days}/ clusters/prod/vault.yaml");
    assert_one_warning(&team, &edit(500), "refused_values", "with or without the change");
    assert_eq!(warnings(&team, &edit(300), "refused_values"), [""; 0]);
    let keeps_values = "sed -i 's/^spec:$/&\\n  timeout: 9m/' clusters/prod/vault.yaml";
    assert_eq!(warnings(&team, keeps_values, "refused_values"), [""; 0]);
}

#[test]
fn the_defaults_of_a_feature_that_is_switched_off_are_not_ignored() {
    let template = "{{- range .Values.projects }}{{ $check := $.Values.check }}
apiVersion: v1\nkind: ConfigMap\nmetadata: {name: {{ . }}}
data: {delay: {{ $check.delay }}, limit: {{ $check.limit }}}\n{{- end }}\n";
    let team = without_project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "projects: []\n"),
        ("chart/templates/a.yaml", template),
    ]);
    for (key, warns) in [("check", false), ("chekc", true)] {
        let edit = format!("echo '{key}: {{delay: 3m, limit: x}}' >>chart/values.yaml");
        let text = team.ok(&with_programs(&format!("{edit}; cs -q diff; git reset -q --hard")));
        assert_eq!(text.contains("changes nothing that the chart"), warns, "{text}");
    }
}

#[test]
fn the_defaults_for_a_subchart_that_is_disabled_are_not_ignored() {
    let chart =
        format!("{CHART}dependencies: [{{name: dump, version: 1.0.0, condition: dump.enabled}}]\n");
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: dump}\ndata: {size: small}\n";
    let team = without_project(&[
        ("chart/Chart.yaml", &chart),
        ("chart/values.yaml", "{}\n"),
        ("chart/charts/dump/Chart.yaml", "apiVersion: v2\nname: dump\nversion: 1.0.0\n"),
        ("chart/charts/dump/templates/a.yaml", template),
    ]);
    for is_enabled in [false, true] {
        let edit = format!("echo 'dump: {{enabled: {is_enabled}, keep: 3}}' >chart/values.yaml");
        let text = team.ok(&with_programs(&format!("{edit}; cs -q diff; git reset -q --hard")));
        assert_eq!(text.contains("changes nothing that the chart"), is_enabled, "{text}");
    }
}

#[test]
fn the_first_line_says_that_helm_refuses_a_release_that_has_no_rows() {
    let team = with_release(&[("chart/templates/check.yaml", r#"{{ fail "never" }}"#)]);
    let text = team.ok(&with_programs("echo 'size: 2' >chart/values.yaml; cs -q diff"));
    assert!(text.lines().next().unwrap().ends_with("Helm refuses a release, as before."), "{text}");
}
