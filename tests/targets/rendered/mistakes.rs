//! Without a project, a review names a mistake and its place, and raises no other alarm for it.

use super::diff::{CLAIM, with_programs, without_project};
use super::nothing_invented::{CHART, WEB, application, review};
use crate::team::requests::team::{Team, config_map};

#[test]
fn a_new_object_without_a_name_will_not_apply() {
    let manifest = config_map("a");
    let root = application("path: web");
    let files = [
        ("web/templates/a.yaml", manifest.as_str()),
        ("web/Chart.yaml", CHART),
        ("root/app.yaml", &root),
    ];
    for count in 1..=files.len() {
        let team = without_project(&files[..count]);
        let text = review(
            &team,
            r#"printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ""}\n' >web/templates/b.yaml"#,
        );
        assert!(text.starts_with("WILL NOT APPLY") && text.contains("is empty"), "{count}: {text}");
    }
}

#[test]
fn a_syntax_error_in_the_only_manifest_has_the_line_of_its_file() {
    let two = format!("{}---\n{}", config_map("a"), config_map("b"));
    for (setting, place) in [("namePrefix: x-", "app/two.yaml:10"), ("", "app/two.yaml: line 10")] {
        let overlay = format!("resources: [two.yaml]\n{setting}\n");
        let team = without_project(&[("app/kustomization.yaml", &overlay), ("app/two.yaml", &two)]);
        let (code, text) = team.run(&with_programs("echo 'a: b: c' >>app/two.yaml; cs -q diff"));
        assert!(code != 0 && text.contains("BROKEN") && text.contains(place), "{text}");
    }
}

#[test]
fn a_rendered_manifest_without_a_version_is_an_error_and_has_no_path() {
    let team = without_project(&[
        ("app/kustomization.yaml", "resources: [web.yaml]\n"),
        ("app/web.yaml", WEB),
        ("app/space.yaml", "piVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"),
        ("root/app.yaml", &application("path: app")),
    ]);
    let text = review(&team, "sed -i 's/]/, space.yaml]/' app/kustomization.yaml");
    assert!(text.starts_with("WILL NOT APPLY") && !text.contains("_cluster"), "{text}");
}

#[test]
fn a_new_object_with_a_mistaken_kind_will_not_apply() {
    let team = without_project(&[("app/a.yaml", &config_map("a"))]);
    for mistake in ["s/ConfigMap/Configmap/", "s/kind:/Kind:/"] {
        let text = review(&team, &format!("sed {mistake} app/a.yaml >app/b.yaml"));
        assert!(text.starts_with("WILL NOT APPLY") && text.contains("app/b.yaml"), "{text}");
    }
}

#[test]
fn deleting_a_listed_file_breaks_the_build_and_loses_no_data() {
    let team = without_project(&[
        ("app/kustomization.yaml", "resources:\n- a.yaml\n- claim.yaml\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/claim.yaml", CLAIM),
    ]);
    let text =
        team.says(&with_programs("rm app/a.yaml; cs -q diff"), 1, "app/kustomization.yaml:2");
    assert!(text.starts_with("BROKEN") && !text.contains("data_loss"), "{text}");
}

#[test]
fn an_absolute_path_is_blamed_on_its_own_line() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", "resources:\n- a.yaml\n"),
        ("app/a.yaml", &config_map("a")),
    ]);
    let edit = r"printf -- '- /app/b.yaml\nnamespace: shop\n' >>app/kustomization.yaml";
    team.says(&with_programs(&format!("{edit}; cs -q diff")), 1, "app/kustomization.yaml:3");
}

#[test]
fn a_release_with_refused_values_restarts_nothing() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "tag: one\n"),
        ("web/values.schema.json", r#"{"properties": {"tag": {"type": "string"}}}"#),
        ("web/templates/a.yaml", &WEB.replace("1.0", "{{ .Values.tag }}")),
    ]);
    let text = review(&team, "echo 'tag: 2' >web/values.yaml");
    assert!(text.starts_with("WILL NOT APPLY") && !text.contains("restart"), "{text}");
}

#[test]
fn a_release_that_was_refused_before_has_no_certain_restart_in_the_headline() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "tag: one\nsize: 1\n"),
        ("web/values.schema.json", r#"{"properties": {"size": {"type": "string"}}}"#),
        ("web/templates/a.yaml", &WEB.replace("1.0", "{{ .Values.tag }}")),
    ]);
    let text = review(&team, "sed -i s/one/two/ web/values.yaml");
    let headline = text.lines().next().unwrap();
    assert!(headline.contains("Helm refuses") && headline.contains("may restart"), "{text}");

    let text = review(&team, "sed -i 's/size: 1/size: large/' web/values.yaml");
    let headline = text.lines().next().unwrap();
    assert!(headline.contains("refused the old") && !headline.contains("restarts"), "{text}");
    assert!(text.contains("refused the old release. So"), "{text}");
}

#[test]
fn a_duplicate_key_in_a_secret_passes_no_threshold() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\ntype: Opaque\nstringData: {a: Zq81first}\n";
    let team = without_project(&[("app/a.yaml", secret)]);
    let text = team.says(
        "echo 'type: Opaque' >>app/a.yaml; cs -q diff --fail-on outage",
        1,
        "NOT REVIEWED",
    );
    assert!(!text.contains("Zq81"), "{text}");
}

#[test]
fn a_refused_release_leaves_the_effects_of_another_application() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("root/other.yaml", &application("path: other").replace("name: app", "name: other")),
        ("other/web.yaml", WEB),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "tag: one\n"),
        ("web/values.schema.json", r#"{"properties": {"tag": {"type": "string"}}}"#),
        ("web/templates/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "echo 'tag: 2' >web/values.yaml; sed -i s/1.0/1.1/ other/web.yaml");
    assert!(text.starts_with("WILL NOT APPLY") && text.contains("restart"), "{text}");
}

#[test]
fn an_immutable_secret_takes_a_new_label_and_no_new_value() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a, labels: {team: red}}\nimmutable: true\nstringData: {a: Zq81first}\n";
    let files = [
        ("app/a.yaml", secret),
        ("app/kustomization.yaml", "resources: [a.yaml]\nnamePrefix: x-\n"),
        ("root/app.yaml", &application("path: app")),
    ];
    for count in 1..=files.len() {
        let team = without_project(&files[..count]);
        for (edit, is_refused) in [("s/red/blue/", false), ("s/first/second/", true)] {
            let text = review(&team, &format!("sed -i {edit} app/a.yaml"));
            assert_eq!(text.starts_with("WILL NOT APPLY"), is_refused, "{count}: {text}");
            assert!(!text.contains("countersign.invalid") && !text.contains("Zq81"), "{text}");
        }
    }
}

#[test]
fn an_immutable_field_is_denied_once() {
    let team = without_project(&[("app/web.yaml", WEB)]);
    let text = review(&team, "sed -i 's/app: web/app: shop/g' app/web.yaml");
    assert!(text.contains("immutable") && text.matches("DENIED").count() == 1, "{text}");
}

#[test]
fn a_workload_that_leaves_a_removed_api_group_is_no_outage() {
    let team = without_project(&[("app/web.yaml", &WEB.replace("apps/v1", "extensions/v1beta1"))]);
    team.write("app/web.yaml", WEB);
    let text = review(&team, "true");
    assert!(text.contains("moves to the API group apps") && !text.contains("OUTAGE"), "{text}");
}

#[test]
fn an_error_deep_in_the_bases_has_the_file_and_the_cause_that_kustomize_names() {
    let level = "a-directory-with-quite-a-long-name";
    let deep = format!("app/{level}/{level}/{level}");
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", &format!("resources: [a.yaml, other/b.yaml, {level}]\n")),
        ("app/a.yaml", &config_map("a")),
        ("app/other/b.yaml", &config_map("b")),
        (&format!("app/{level}/kustomization.yaml"), &format!("resources: [{level}]\n")),
        (&format!("app/{level}/{level}/kustomization.yaml"), &format!("resources: [{level}]\n")),
        (&format!("{deep}/kustomization.yaml"), "resources: [a.yaml, twin/b.yaml]\n"),
        (&format!("{deep}/a.yaml"), &config_map("c")),
        (&format!("{deep}/twin/b.yaml"), &config_map("d")),
    ]);
    team.write(&format!("{deep}/twin/b.yaml"), &config_map("c"));
    let of_kustomize = team.ok(&with_programs("kubectl kustomize app 2>&1 || true"));
    let text = team.ok(&with_programs("cs -q diff || true"));
    let text = Vec::from_iter(text.split_whitespace().filter(|word| *word != ">")).join(" ");
    let cause = "from 'twin/b.yaml': may not add resource with an already registered id";
    assert!(of_kustomize.contains(cause) && text.contains(cause), "{of_kustomize}\n{text}");
}

#[test]
fn a_renamed_object_is_paired_within_its_namespace() {
    let named = |name: &str, namespace: &str| {
        config_map("a")
            .replace("name: a", &format!("name: {name}"))
            .replace("namespace: shop", &format!("namespace: {namespace}"))
    };
    for order in [["east", "west"], ["west", "east"]] {
        let team = without_project(&[
            ("app/a.yaml", &named("web-settings", "shop")),
            ("app/b.yaml", &named("web-settings", "shop-qa")),
        ]);
        team.write("app/a.yaml", &named(&format!("web-settings-{}", order[0]), "shop"));
        team.write("app/b.yaml", &named(&format!("web-settings-{}", order[1]), "shop-qa"));
        let text = review(&team, "true");
        assert!(
            text.contains(&format!("shop/web-settings -> web-settings-{}", order[0])),
            "{text}"
        );
    }
}

#[test]
fn a_manifest_that_its_kustomization_leaves_out_is_named() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/kustomization.yaml", "resources: [a.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
    ]);
    team.write("app/b.yaml", &config_map("b"));
    team.says(&with_programs("cs -q diff"), 0, "app/b.yaml, which the kustomization beside it");
}

#[test]
fn an_object_twice_breaks_the_build_although_a_base_is_missing() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        (
            "app/kustomization.yaml",
            "resources: [a.yaml, b.yaml, 'https://git.example/vendor/base.yaml']\n",
        ),
        ("app/a.yaml", &config_map("a")),
        ("app/b.yaml", &config_map("b")),
    ]);
    team.says(&with_programs("cp app/a.yaml app/b.yaml; cs -q diff"), 1, "BROKEN");
}

#[test]
fn a_manifest_in_utf_16_is_named_for_its_encoding() {
    let team = without_project(&[("app/a.yaml", &config_map("a"))]);
    team.says("iconv -t UTF-16 app/a.yaml >app/b.yaml; cs -q diff", 0, "save it as UTF-8");
}

#[test]
fn an_ingress_that_only_gets_its_current_form_loses_nothing() {
    let ingress = |version: &str, path: &str| {
        format!(
            "apiVersion: {version}\nkind: Ingress\nmetadata: {{name: web, namespace: shop}}\n\
             spec: {{rules: [{{host: shop.example, http: {{paths: [{{path: /, {path}}}]}}}}]}}\n"
        )
    };
    let old = "backend: {serviceName: web, servicePort: 80}";
    let new =
        "pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}";
    for version in ["extensions/v1beta1", "networking.k8s.io/v1beta1"] {
        for (service, is_alarm) in [("name: web,", false), ("name: other,", true)] {
            let team = without_project(&[("app/web.yaml", &ingress(version, old))]);
            let path = new.replace("name: web,", service);
            team.write("app/web.yaml", &ingress("networking.k8s.io/v1", &path));
            let text = review(&team, "true");
            let has_alarm = text.contains("OUTAGE") || text.contains("EXPOSURE");
            assert!(has_alarm == is_alarm && !text.contains("DATA-LOSS"), "{text}");
            assert!(!text.contains("  - Ingress") && !text.contains("  + Ingress"), "{text}");
        }
    }
}

#[test]
fn a_renamed_ingress_has_an_alarm_only_if_its_edit_would_have_one() {
    let ingress = |name: &str, class: &str, annotations: &str| {
        format!(
            "apiVersion: networking.k8s.io/v1\nkind: Ingress\n\
             metadata: {{name: {name}, namespace: shop, annotations: {{{annotations}}}}}\n\
             spec: {{ingressClassName: {class}, defaultBackend: {{service: {{name: web, port: {{number: 80}}}}}}}}\n"
        )
    };
    let login = "nginx.ingress.kubernetes.io/auth-type: basic";
    let with_dns = format!("{login}, external-dns.alpha.kubernetes.io/hostname: shop.example");
    let with_ranges =
        format!("{login}, nginx.ingress.kubernetes.io/whitelist-source-range: 10.0.0.0/8");
    for (class, annotations, is_alarm) in [
        ("nginx", with_dns.as_str(), false),
        ("nginx", &with_ranges, true),
        ("nginx", "", true),
        // Its load balancer is made anew.
        ("alb", &with_dns, true),
        ("null", &with_dns, true),
    ] {
        let team = without_project(&[("app/web.yaml", &ingress("web", class, login))]);
        team.write("app/web.yaml", &ingress("shop", class, annotations));
        let text = review(&team, "true");
        let has_alarm = text.contains("OUTAGE") || text.contains("EXPOSURE");
        assert_eq!(has_alarm, is_alarm, "{text}");
    }
}

#[test]
fn only_a_scale_subresource_that_loses_a_path_can_fail_an_autoscaler() {
    let definition = |subresources: &str| {
        format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: shelves.shop.example}}\n\
             spec: {{group: shop.example, scope: Namespaced, names: {{kind: Shelf, plural: shelves}}, versions: [{{name: v1, \
             served: true, storage: true, schema: {{openAPIV3Schema: {{type: object}}}}, subresources: {{{subresources}}}}}]}}\n"
        )
    };
    let scale = "scale: {specReplicasPath: .spec.count, statusReplicasPath: .status.count}";
    for (old, new, may_fail) in [("", scale, false), (scale, "", true)] {
        let team = without_project(&[("app/a.yaml", &definition(old))]);
        team.write("app/a.yaml", &definition(new));
        let text = review(&team, "true");
        assert_eq!(text.contains("autoscalers may fail"), may_fail, "{text}");
    }
}

#[test]
fn a_subject_without_a_namespace_gets_none_that_is_only_assumed() {
    let team =
        without_project(&[("web/Chart.yaml", CHART), ("web/templates/a.yaml", &config_map("a"))]);
    team.write(
        "web/templates/b.yaml",
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\n\
         metadata: {name: web, namespace: '{{ .Release.Namespace }}'}\n\
         roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}\n\
         subjects: [{kind: ServiceAccount, name: web}]\n",
    );
    let text = review(&team, "true");
    assert!(text.contains("gives ServiceAccount web the role"), "{text}");
}

#[test]
fn the_values_of_a_release_name_secrets_of_its_target_namespace() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease
metadata: {name: web, namespace: flux-system}
spec: {interval: 1h, targetNamespace: shop, chartRef: {kind: OCIRepository, name: web}, values: {}}\n";
    for (namespace, is_missing) in [("shop", false), ("flux-system", true)] {
        let secret = format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: login, namespace: {namespace}}}\n"
        );
        let team = without_project(&[
            ("clusters/prod/app.yaml", super::diff::FLUX),
            ("app/release.yaml", release),
            ("app/secret.yaml", &secret),
        ]);
        let text = review(
            &team,
            "sed -i 's/values: {}/values: {existingSecret: login}/' app/release.yaml",
        );
        assert_eq!(text.contains("missing_reference"), is_missing, "{text}");
        assert_eq!(text.contains("Secret shop/login"), is_missing, "{text}");
    }
}

#[test]
fn a_cluster_external_secret_provides_its_secret() {
    let writer = "apiVersion: external-secrets.io/v1\nkind: ClusterExternalSecret\nmetadata: {name: a}\n\
        spec: {externalSecretSpec: {target: {name: login}}}\n";
    let reader = WEB.replace("image:", "envFrom: [{secretRef: {name: NAME}}], image:");
    for (name, is_missing) in [("login", false), ("logn", true)] {
        let team = without_project(&[
            ("clusters/prod/app.yaml", super::diff::FLUX),
            ("app/writer.yaml", writer),
            ("app/web.yaml", WEB),
        ]);
        team.write("app/web.yaml", &reader.replace("NAME", name));
        let text = review(&team, "true");
        assert_eq!(text.contains("missing_reference"), is_missing, "{text}");
    }
}

#[test]
fn a_change_that_cannot_be_planned_is_not_said_to_pass() {
    let team = Team::new("", &[]);
    let secret =
        "apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: shop}\nstringData: {a: b}\n";
    team.write("manifests/secret.yaml", secret);
    let text = team.says("cs diff --fail-on deny", 10, "it cannot be planned");
    assert!(!text.contains("Policies pass"), "{text}");
}

#[test]
fn an_unknown_field_of_a_chart_breaks_the_build_as_it_does_in_kustomize() {
    let overlay = "resources: [web.yaml]\nhelmCharts: [{name: db, repo: 'https://charts.example', version: 1.0.0}, \
        {name: cache, repo: 'https://charts.example'}]\n";
    let team = super::diff::without_project(&[
        ("clusters/prod/app.yaml", super::diff::FLUX),
        ("app/kustomization.yaml", overlay),
        ("app/web.yaml", super::nothing_invented::WEB),
    ]);
    let edit = "sed -i 's/version:/additionalArgs: [], &/' app/kustomization.yaml";
    let message = "field \"additionalArgs\"";
    team.says(&super::diff::with_programs(&format!("{edit}; kustomize build app")), 1, message);
    let (code, text) = team.run(&super::diff::with_programs("cs -q diff"));
    assert!(code != 0 && text.contains("BROKEN") && text.contains(message), "{text}");
}
