//! A review shows the edits that no row has.

use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::{CHART, SIZE, WEB, application, review};
use crate::team::requests::team::config_map;

#[test]
fn the_edit_of_a_workflow_is_shown_and_changes_no_object() {
    let team = without_project(&[
        ("app/a.yaml", &config_map("a")),
        (".github/workflows/ci.yml", "on: push\n"),
    ]);
    let text = review(&team, "echo 'on: pull_request_target' >.github/workflows/ci.yml");
    assert!(
        text.starts_with("No object changes") && text.contains("+on: pull_request_target"),
        "{text}"
    );
}

#[test]
fn a_new_release_shows_its_values() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", SIZE),
    ]);
    let second = application("path: web, helm: {valueFiles: [../values/b.yaml]}");
    team.write("root/b.yaml", &second.replace("name: app", "name: b").replace(": shop", ": b"));
    team.write("values/b.yaml", "size: large\nretention: 30d\n");
    let text = review(&team, "true");
    assert!(text.contains("+retention: 30d"), "{text}");
}

#[test]
fn a_comment_is_escaped_once() {
    let team = without_project(&[("app/web.yaml", WEB)]);
    team.write("app/web.yaml", &WEB.replace("1.0'}]}", "1.1'}]} # 更新（毎週）\u{202e}"));
    let text = review(&team, "true");
    assert!(text.contains(r"\u{202e}") && !text.contains(r"\u{5c}"), "{text}");
}

#[test]
fn an_edit_with_an_escape_of_flux_is_shown_once() {
    let root = super::diff::FLUX.replace("spec: {", "spec: {postBuild: {substitute: {a: b}}, ");
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}
data:\n  map.txt: |\n    name: first\n    label: $${first}\n";
    let team = without_project(&[("cluster/app.yaml", &root), ("app/a.yaml", map)]);
    let text = review(&team, "sed -i s/first/second/ app/a.yaml");
    assert!(text.contains("${second}") && !text.contains("Changed source"), "{text}");
}

#[test]
fn settings_that_move_into_a_new_file_are_shown_there() {
    let set = "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: all, namespace: argocd}
spec:
  generators: [{list: {elements: [{area: mall}]}}]
  template:
    metadata: {name: web}
    spec: {source: {repoURL: 'https://git.example/shop', path: app}, destination: {namespace: '{{area}}'}}
";
    let team = without_project(&[
        ("root/app.yaml", &application("path: sets")),
        ("sets/all.yaml", set),
        ("app/a.yaml", &config_map("a")),
    ]);
    let generator =
        "{git: {repoURL: https://git.example/shop, revision: HEAD, files: [{path: web.yaml}]}}";
    let edit = format!(
        "sed -i 's#generators: .*#generators: [{generator}]#' sets/all.yaml; echo 'area: mall' > web.yaml"
    );
    let text = review(&team, &edit);
    assert!(text.contains("New source: web.yaml\n    +area: mall"), "{text}");
}

#[test]
fn a_second_definition_in_a_plain_directory_is_said_to_be_text() {
    let team = without_project(&[
        ("app/a.yaml", &config_map("a")),
        ("app/east/web.yaml", WEB),
        ("app/west/web.yaml", WEB),
    ]);
    let text =
        review(&team, "sed -i s/1.0/1.1/ app/east/web.yaml; sed -i s/1.0/2.0/ app/west/web.yaml");
    assert!(text.contains("Read only as text: app/west/web.yaml, which has another"), "{text}");
    assert!(text.contains("web:2.0") && text.contains("Policies pass on what was read."), "{text}");
    team.says("cs -q diff --fail-on outage", 1, "could not be rendered");
    team.says("git commit -qam both; cs -q diff --history 1", 0, "100 % had an unknown effect");
}

#[test]
fn a_file_that_only_moves_is_said_to_change_nothing() {
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("app/web.yaml", WEB)]);
    let text = review(&team, "git mv app/a.yaml app/b.yaml");
    assert!(text.starts_with("Only moves files"), "{text}");
}

#[test]
fn a_comment_in_a_file_with_crlf_has_no_line_end() {
    let team = without_project(&[("app/web.yaml", &WEB.replace('\n', "\r\n"))]);
    let text = review(&team, "sed -i 's/1}}/2}} # sale/' app/web.yaml");
    assert!(text.contains("\"sale\"") && !text.contains("u{d}"), "{text}");
}

#[test]
fn a_file_that_moves_out_of_an_application_is_not_printed_as_new() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "mkdir unused; git mv app/web.yaml unused/");
    assert!(text.contains("Moved: app/web.yaml -> unused/web.yaml"), "{text}");
    assert!(text.contains("Deployment shop/web") && !text.contains("New source"), "{text}");
}

#[test]
fn a_short_edit_that_is_not_deployed_is_shown_at_a_terminal() {
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("README.md", "Old advice\n")]);
    let text = review(&team, "echo 'New advice' >README.md; seq 7000 7300 >NOTES.md");
    assert!(
        text.contains("README.md (assumed not deployed)") && text.contains("+New advice"),
        "{text}"
    );
    assert!(text.contains("NOTES.md") && !text.contains("+7000"), "{text}");
    assert!(team.ok("cs -q diff --full").contains("+7300"));
    for published in ["cs -q diff -o markdown", "CI=true cs -q diff -o html"] {
        assert!(!team.ok(published).contains("New advice"), "{published}");
    }
}

#[test]
fn an_edit_of_comments_beside_a_missing_download_is_called_that() {
    let overlay =
        "resources: ['https://git.example/vendor/base.yaml']\npatches: [{path: a.yaml}]\n";
    let patch = format!("# Old\n{}", config_map("a"));
    for (edit, is_layout) in [
        ("s/Old/New/", true),
        ("s/Old/{{.New}}/", false),
        ("s/# Old/#@ a = 0/", false),
        ("s/one/two/", false),
    ] {
        let team = without_project(&[("app/kustomization.yaml", overlay), ("app/a.yaml", &patch)]);
        let text = review(&team, &format!("sed -i '{edit}' app/a.yaml"));
        assert_eq!(text.starts_with("Changes only comments or layout of"), is_layout, "{text}");
    }
}

#[test]
fn a_changed_argument_is_named_with_its_option() {
    let web = WEB.replace("1.0'}]}", "1.0', args: [--workers, four]}]}");
    let team = without_project(&[("app/web.yaml", &web)]);
    let text = review(&team, "sed -i s/four/five/ app/web.yaml");
    assert!(text.contains("args[1] (after --workers)  four -> five"), "{text}");
}

#[test]
fn no_restart_is_promised_beside_a_refused_object() {
    let team = without_project(&[
        ("root/app.yaml", &application("path: app")),
        ("app/a.yaml", &config_map("a")),
        ("app/web.yaml", WEB),
    ]);
    let text = review(&team, "sed -i s/1.0/1.1/ app/web.yaml; echo 'immutable: 1' >>app/a.yaml");
    let headline = text.lines().next().unwrap();
    assert!(headline.starts_with("WILL NOT APPLY") && !headline.contains("restart"), "{text}");
    assert!(text.contains("An error can keep Flux or Argo CD from applying"), "{text}");
}

#[test]
fn an_edit_inside_a_text_says_under_which_keys_it_is() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  a.yaml: |
    server:\n      tls:\n        a: 1\n        b: 1\n        c: 1\n        # Old\n";
    let team = without_project(&[("app/a.yaml", map)]);
    let text = review(&team, "sed -i s/Old/New/ app/a.yaml");
    assert!(text.contains("… server > tls"), "{text}");
    for (start, place) in [("- name: a", "… - name: a > tls"), ("'TV 1':", "… 'TV 1' > tls")] {
        let team = without_project(&[("app/a.yaml", &map.replace("server:", start))]);
        let text = review(&team, "sed -i s/Old/New/ app/a.yaml");
        assert!(text.contains(place), "{text}");
    }
}

#[test]
fn a_custom_kind_of_the_whole_cluster_gets_no_namespace() {
    let pool =
        "apiVersion: projectcalico.org/v3\nkind: IPPool\nmetadata: {name: a}\nspec: {b: 1}\n";
    let team =
        without_project(&[("root/app.yaml", &application("path: app")), ("app/a.yaml", pool)]);
    let text = review(&team, "sed -i s/1/2/ app/a.yaml");
    assert!(text.contains("IPPool.projectcalico.org a") && !text.contains("shop/a"), "{text}");
}

#[test]
fn a_root_of_a_renamed_repository_deploys_its_objects_once() {
    let named =
        |name: &str, source| application(source).replace("name: app", &format!("name: {name}"));
    let team = without_project(&[
        (
            "root.yaml",
            &named("root", "path: ., directory: {recurse: true, include: apps/apps.yaml}"),
        ),
        (
            "apps/apps.yaml",
            &named("apps", "path: apps, directory: {recurse: true, include: '*/app.yaml'}"),
        ),
        ("apps/web/app.yaml", &named("web", "path: apps/web/objects")),
        ("apps/web/objects/a.yaml", &config_map("a")),
    ]);
    let text = review(&team, "sed -i s/one/two/ apps/web/objects/a.yaml");
    assert!(text.contains("Plan: 1 to change"), "{text}");
}

#[test]
fn an_object_that_flux_skips_is_not_deleted() {
    let claim = super::diff::CLAIM.replace("apiVersion: v1\n", "");
    let team = without_project(&[
        ("cluster/app.yaml", super::diff::FLUX),
        ("app/kustomization.yaml", "resources: [a.yaml, claim.yaml]\n"),
        ("app/a.yaml", &config_map("a")),
        ("app/claim.yaml", &claim),
    ]);
    let build =
        "flux build kustomization app --dry-run --kustomization-file cluster/app.yaml --path app";
    let built = team.ok(&super::diff::with_programs(build));
    assert!(built.contains("ConfigMap") && !built.contains("Claim"), "{built}");
    let text = review(&team, "sed -i s/one/two/ app/a.yaml");
    assert!(text.contains("has no apiVersion, so Flux skips it"), "{text}");
    let text =
        review(&team, "rm app/claim.yaml; echo 'resources: [a.yaml]' >app/kustomization.yaml");
    assert!(!text.contains("DATA-LOSS") && !text.contains("UNEXAMINED"), "{text}");
}

#[test]
fn a_kustomization_around_the_root_of_flux_is_no_entry_point() {
    let flux = super::diff::FLUX;
    let root = flux.replace("name: app", "name: root").replace("./app", "./cluster/flux");
    let apps = flux.replace("./app", "./cluster/apps, postBuild: {substitute: {NAME: a}}");
    let team = without_project(&[
        ("cluster/kustomization.yaml", "resources: [flux, apps]\n"),
        ("cluster/flux/kustomization.yaml", "resources: [root.yaml, apps.yaml]\n"),
        ("cluster/flux/root.yaml", &root),
        ("cluster/flux/apps.yaml", &apps),
        ("cluster/apps/kustomization.yaml", "resources: [a.yaml]\n"),
        ("cluster/apps/a.yaml", &config_map("'${NAME}'")),
    ]);
    let text = review(&team, "sed -i s/one/two/ cluster/apps/a.yaml");
    assert!(text.contains("Plan: 1 to change. Policies pass.") && !text.contains("NAME"), "{text}");
}

#[test]
fn one_field_explains_only_one_of_two_equal_edits() {
    let filler = (0..12).map(|number| format!("key{number}: a\n")).collect::<Vec<_>>().concat();
    let team = without_project(&[
        ("root/app.yaml", &application("path: web")),
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", SIZE),
        ("web/values.yaml", &format!("size: 750Mi\n{filler}cache:\n  size: 750Mi\n")),
    ]);
    let text = review(&team, "sed -i s/750/800/ web/values.yaml");
    assert!(text.contains("750Mi -> 800Mi") && text.contains("+  size: 800Mi"), "{text}");
}

#[test]
fn a_lost_directive_and_lost_spaces_are_shown() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:
  # renovate: depName=web\n  version: 1.4.0\n  text: |\n    one  \n    two\n";
    for (edit, shown) in [
        ("/renovate/d; s/1.4.0/1.5.0/", "-  # renovate: depName=web"),
        ("s/one  /one/", "only spaces at the ends of lines change."),
    ] {
        let team =
            without_project(&[("root/app.yaml", &application("path: app")), ("app/a.yaml", map)]);
        let text = review(&team, &format!("sed -i '{edit}' app/a.yaml"));
        assert!(text.contains(shown), "{text}");
    }
}

#[test]
fn the_indentation_of_a_template_and_the_header_of_cloud_init_are_no_mere_layout() {
    let team = without_project(&[
        ("app/a.yaml", &config_map("a")),
        ("hosts/init.yaml", "#cloud-config\nhostname: a\n"),
        ("hosts/part.yaml", "metadata:\n  labels: '{{ .labels }}'\n"),
    ]);
    for (edit, is_layout) in [
        ("sed -i 1d hosts/init.yaml", false),
        ("sed -i 's/  /    /' hosts/part.yaml", false),
        ("echo '# why' >>hosts/part.yaml", true),
    ] {
        let text = review(&team, &format!("git checkout -q .; {edit}"));
        assert_eq!(text.contains("only comments or layout"), is_layout, "{text}");
    }
}

#[test]
fn lines_that_a_generated_map_loses_are_shown_if_its_successor_is_not_compared() {
    let root = super::nothing_invented::application("path: app");
    let second = root.replace("name: app", "name: other").replace("path: app", "path: other");
    let team = without_project(&[
        ("root/app.yaml", &root),
        ("root/other.yaml", &second),
        ("app/kustomization.yaml", "configMapGenerator: [{name: web, files: [values.yaml]}]\n"),
        ("app/values.yaml", "size: small\nhost: old.example\nlast: line\n"),
        ("other/kustomization.yaml", "resources: [a.yaml, missing.yaml]\n"),
        ("other/a.yaml", &config_map("a")),
    ]);
    let text = review(
        &team,
        "sed -i /host/d app/values.yaml; sed -i 's/, missing.yaml//' other/kustomization.yaml",
    );
    assert!(text.contains("old.example"), "{text}");
}

#[test]
fn tabs_are_shown_only_beside_spaces() {
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("a.ini", "[a]\n\tb = 2\n")]);
    let text = review(&team, "sed -i s/2/3/ a.ini");
    assert!(text.contains("+    b = 3\n") && text.contains("indented with tabs"), "{text}");
    let text = review(&team, r"printf '[a]\n    b = 2\n' >a.ini");
    assert!(text.contains(r"-\tb = 2"), "{text}");
}

#[test]
fn line_endings_are_shown_only_where_they_differ() {
    let team =
        without_project(&[("app/a.yaml", &config_map("a")), ("hosts/a.ini", "a = 1\r\nb = 2\r\n")]);
    let text = review(&team, "sed -i s/2/3/ hosts/a.ini");
    assert!(text.contains("+b = 3\n") && text.contains("end with CRLF"), "{text}");
    let text = review(&team, r"printf 'a = 1\r\nb = 2\n' >hosts/a.ini");
    assert!(text.contains(r"-b = 2\u{d}"), "{text}");
}

#[test]
fn a_file_that_is_not_deployed_on_one_side_still_only_moves() {
    let team = without_project(&[("app/a.yaml", &config_map("a")), ("docs/run.conf", "port 1\n")]);
    let text = review(&team, "mkdir hosts; git mv docs/run.conf hosts");
    assert!(
        text.contains("Moved: docs/run.conf -> hosts/run.conf") && !text.contains("port 1"),
        "{text}"
    );
}

#[test]
fn a_file_that_leaves_its_application_shows_its_edit_but_no_old_line_in_a_comment() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b, namespace: shop}\ndata:\n  a: former\n";
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("app/b.yaml", map),
    ]);
    team.write("samples/b.yaml", &map.replace("former", "later"));
    let text = review(&team, "rm app/b.yaml; git add .");
    assert!(text.contains("Moved: app/b.yaml") && text.contains("-  a: former"), "{text}");
    let text = team.ok(&with_programs("cs -q diff -o markdown"));
    assert!(text.contains("+  a: later") && !text.contains("former"), "{text}");
}

#[test]
fn an_edit_that_a_row_spells_in_another_way_is_not_shown_twice() {
    let bot = "apiVersion: bots.example/v1\nkind: Bot\nmetadata: {name: a, namespace: shop}\nspec:\n  ratio: 0.5\n";
    let map =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\ndata:\n  a: b";
    let team =
        without_project(&[("cluster/app.yaml", FLUX), ("app/bot.yaml", bot), ("app/a.yaml", map)]);
    let text = review(&team, "sed -i s/0.5/1.0/ app/bot.yaml; printf '\\n  c: d\\n' >>app/a.yaml");
    assert!(text.contains("0.5 -> 1") && text.contains("data.c"), "{text}");
    assert!(!text.contains("@@"), "{text}");
}

#[test]
fn a_second_definition_is_a_conflict_and_no_failure_to_render() {
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("cluster/other.yaml", &FLUX.replace("app,", "other,")),
        ("app/a.yaml", &config_map("a")),
        ("other/b.yaml", &config_map("b")),
    ]);
    let text = review(&team, "sed s/one/two/ app/a.yaml >other/a.yaml; git add .");
    assert!(text.contains("An object is defined twice") && text.contains("Conflict: "), "{text}");
    assert!(text.contains("two") && !text.contains("ot rendered"), "{text}");
}

#[test]
fn two_unread_values_that_are_swapped_beside_another_edit_are_shown() {
    let overlay = |tags: [u8; 3]| {
        let images = ["example.org/web", "one", "two"].into_iter().zip(tags);
        let images: String =
            images.map(|(name, tag)| format!("- name: {name}\n  newTag: v{tag}\n")).collect();
        format!("resources: [web.yaml]\nimages:\n{images}")
    };
    for end in ["\n", ""] {
        let file = |tags| format!("{}{end}", overlay(tags).trim_end());
        let team = without_project(&[
            ("app/kustomization.yaml", &file([1, 5, 6])),
            ("app/web.yaml", super::WEB),
        ]);
        team.write("app/kustomization.yaml", &file([2, 6, 5]));
        let text = review(&team, "true");
        assert!(text.contains("v1 -> v2") && text.contains("newTag: v5"), "{text}");
    }
}

#[test]
fn a_setting_that_an_unused_file_of_values_loses_is_shown() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\n\
        data: {color: '{{ .Values.color }}', note: '{{ .Files.Get \"note\" }}'}\n";
    let team = without_project(&[
        ("root/app.yaml", &application("path: web, helm: {valueFiles: [values-eu.yaml]}")),
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", template),
        ("web/values-eu.yaml", "color: purple\n"),
        ("web/values-us.yaml", "color: purple\nretention: forever\n"),
    ]);
    let text = review(&team, "echo {} | tee web/values-eu.yaml >web/values-us.yaml");
    assert!(text.contains("-retention: forever"), "{text}");
}

#[test]
fn the_schema_comment_of_a_new_document_is_no_remark() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let document = format!("---\n# yaml-language-server: $schema=b.json\n{}", config_map("b"));
    team.write("app/a.yaml", &(config_map("a") + &document));
    let text = review(&team, "true");
    assert!(text.contains("ConfigMap shop/b") && !text.contains("Comment in"), "{text}");
}

#[test]
fn two_applications_of_one_name_are_a_conflict_without_internal_names() {
    let root = |name: &str| {
        application(&format!("path: {name}")).replace("name: app", &format!("name: {name}"))
    };
    let team = without_project(&[
        ("roots/eks.yaml", &root("eks")),
        ("roots/k3s.yaml", &root("k3s")),
        ("eks/app.yaml", &application("path: a")),
        ("k3s/app.yaml", &application("path: b")),
        ("a/a.yaml", &config_map("a")),
        ("b/b.yaml", &config_map("b")),
    ]);
    let text = review(
        &team,
        "mv b c; sed -i 's/path: b/path: c/' k3s/app.yaml; sed -i s/one/two/ a/a.yaml",
    );
    assert!(text.contains("for different clusters"), "{text}");
    let full = team.ok(&with_programs("cs -q diff --full"));
    assert!(!full.contains("countersign.invalid"), "{full}");
}

#[test]
fn the_comment_of_a_file_that_is_renamed_and_edited_is_not_new() {
    let web = format!("# Ask before you change this\n{WEB}");
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/old.yaml", &web)]);
    let edit = "mv app/old.yaml app/new.yaml; sed -i 's/web:1.0/web:2.0/; 2s/^/# Fixes the login\\n/' app/new.yaml";
    assert!(review(&team, edit).contains("Fixes the login"));
    let text = review(&team, "sed -i /Fixes/d app/new.yaml");
    assert!(text.contains("web: 1.0 -> 2.0") && !text.contains("Ask before"), "{text}");
}

#[test]
fn a_manifest_that_becomes_a_template_of_a_chart_is_rendered() {
    let team = without_project(&[("web.yaml", WEB), ("a.yaml", &config_map("a"))]);
    team.write("helm/web/Chart.yaml", CHART);
    team.write("helm/web/templates/size.yaml", SIZE);
    let diff = team.json(&with_programs("mv web.yaml helm/web/templates; cs diff"));
    assert_eq!(diff["paths"]["helm/web/templates/web.yaml"], "rendered", "{diff:#}");
}
