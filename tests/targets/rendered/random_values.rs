//! A random value of a chart neither hides a change nor passes for one.

use serde_json::json;

use super::diff::without_project;
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::{Team, config_map};

fn with_template(template: &str) -> Team {
    without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "size: small\n"),
        ("web/templates/a.yaml", &config_map("a")),
        ("web/templates/b.yaml", template),
    ])
}

#[test]
fn a_checksum_restarts_pods_beside_a_random_one() {
    let sums = json!({"checksum/a": "{{ randAlpha 9 | sha256sum }}", "checksum/b": "{{ sha256sum .Values.size }}"});
    let pod = json!({"metadata": {"labels": {"app": "web"}, "annotations": sums},
        "spec": {"containers": [{"name": "web", "image": "web:1"}]}});
    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": pod}});
    let team = with_template(&workload.to_string());
    let text = review(&team, "sed -i s/one/two/ web/templates/a.yaml");
    assert!(text.contains("may restart") && !text.contains("restarts"), "{text}");
    let text = review(&team, "sed -i s/small/large/ web/values.yaml");
    assert!(text.contains("restarts") && !text.contains("may restart"), "{text}");
}

#[test]
fn a_job_with_a_random_name_is_compared_with_its_last_run() {
    let container = json!({"name": "a", "image": "web:1", "command": ["{{ .Values.size }}"], "securityContext": {"privileged": true}});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "init-{{ uuidv4 }}"},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}}});
    let team = with_template(&job.to_string());
    team.ok("sed -i 's/spec: {/&syncPolicy: {automated: {prune: true}}, /' root/app.yaml; git commit -qam prune");
    let text = review(&team, "sed -i s/one/two/ web/templates/a.yaml");
    assert!(!text.contains("DENIED"), "{text}");
    let text = review(&team, "sed -i s/small/large/ web/values.yaml");
    assert!(text.contains("DENIED"), "{text}");
}

#[test]
fn a_choice_between_two_values_is_no_change() {
    let members = (0..12).map(|number| format!("  key{number}: '{{{{ randInt 1000 1002 }}}}'\n"));
    let template = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: b}}\ndata:\n{}",
        String::from_iter(members)
    );
    let team = with_template(&template);
    for edit in [
        "sed -i s/one/two/ web/templates/a.yaml",
        "git rm -rq root; git commit -qm without-argo-cd",
    ] {
        let text = review(&team, edit);
        // Each field is missed once in 65,536 builds.
        assert!(text.contains("two") && text.matches(" -> ").count() <= 2, "{text}");
    }
}

#[test]
fn objects_in_a_random_order_are_compared_by_their_names() {
    let object = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: '{{ . }}'}\n\
        data: {size: '{{ $.Values.size }}', '{{ . }}': own, token: '{{ randAlpha 9 }}'}\n";
    let names = (0..9).map(|number| format!(" \"part{number}\" 1")).collect::<String>();
    let team =
        with_template(&format!("{{{{ range keys (dict{names}) }}}}\n{object}{{{{ end }}}}\n"));
    let text = review(&team, "sed -i s/small/large/ web/values.yaml");
    assert!(text.contains("small -> large") && text.contains("Plan: 9 to change."), "{text}");
    // The same chart without an Application.
    let text = review(&team, "git rm -rq root; git commit -qm Alone -- root");
    assert!(text.contains("small -> large") && text.contains("Plan: 9 to change."), "{text}");
}
