//! Which files in a folder are read or skipped.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use countersign_directory::preview::Tree;
use countersign_project::config::Limits;
use proptest::prelude::*;

use super::{configmap, observed, project, said, target};

fn names(project: &Path) -> Vec<String> {
    let tree = Tree::read(project, &target(""), &Limits::default()).unwrap();
    tree.into_objects().into_keys().map(|id| id.name.clone()).collect()
}

fn refusal(project: &Path) -> String {
    said(&Tree::read(project, &target(""), &Limits::default()).unwrap_err())
}

/// A patch of ConfigMap `s/<name>`.
fn patch(name: &str) -> String {
    format!(
        "- patch:\n    resource: {{apiVersion: v1, kind: ConfigMap, namespace: s, name: {name}}}\n    merge: {{data: {{a: z}}}}\n"
    )
}

#[test]
fn documents_lists_and_json_are_objects_and_other_files_are_not() {
    let folder = project(&[
        ("two.yaml", &format!("{}---\n{}", configmap("a", "x"), configmap("b", "x"))),
        (
            "deep/er/list.yml",
            "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: s}}\n- {apiVersion: v1, kind: ConfigMap, metadata: {name: d, namespace: s}}\n",
        ),
        (
            "one.json",
            "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"e\",\"namespace\":\"s\"}}",
        ),
        ("empty.yaml", "# nothing yet\n"),
        ("kustomization.yaml", "resources: [two.yaml]\n"),
        ("deep/kustomization.yml", "this: [is, no\nmanifest"),
        ("built.yaml", "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\n"),
        ("notes.md", "no manifest: [\n"),
        ("values.yaml", "replicas: 2\n"),
        ("chart/templates/web.yaml", "{{- if .Values.web }}\nkind: ConfigMap\n{{- end }}\n"),
        (
            "hook.yaml",
            "apiVersion: batch/v1\nkind: Job\nmetadata: {generateName: h-, namespace: s}\n",
        ),
        (".hidden.yaml", "no: [manifest\n"),
        (".git/config.yaml", "no: [manifest\n"),
        (".countersign-7f.tmp", "half"),
    ]);
    assert_eq!(names(folder.path()), ["a", "b", "c", "d", "e"]);
}

#[test]
fn whatever_is_no_plain_file_is_passed_over_and_never_followed() {
    let outside = tempfile::tempdir().unwrap();
    std::fs::write(outside.path().join("o.yaml"), configmap("o", "x")).unwrap();
    let folder = project(&[("a.yaml", &configmap("a", "x"))]);
    let target_file = outside.path().join("o.yaml");
    for (name, to) in [
        ("link.yaml", target_file.as_path()),
        ("link", outside.path()),
        ("dangling.yaml", Path::new("nowhere")),
        (".hidden", outside.path()),
        ("round", Path::new(".")),
    ] {
        symlink(to, folder.path().join("m").join(name)).unwrap();
    }
    let pipe = folder.path().join("m/pipe.yaml");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    assert_eq!(names(folder.path()), ["a"]);
    assert!(observed(folder.path(), &target(""), &patch("a")).is_ok());
}

#[test]
fn the_folder_itself_is_no_symlink_and_there() {
    let folder = tempfile::tempdir().unwrap();
    assert!(refusal(folder.path()).contains("cannot be opened"));
    let outside = project(&[]);
    symlink(outside.path().join("m"), folder.path().join("m")).unwrap();
    assert!(refusal(folder.path()).contains("a symlink"));
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("m"), "").unwrap();
    assert!(refusal(folder.path()).contains("not a directory"));
}

#[test]
fn a_duplicate_object_is_an_error_only_if_it_changes() {
    let other = configmap("a", "x").replace("apiVersion: v1", "apiVersion: v2");
    for second in [configmap("a", "x"), other] {
        let folder = project(&[
            ("z.yaml", &format!("{}---\n{}", configmap("b", "x"), configmap("a", "x"))),
            ("b/a.yaml", &second),
        ]);
        let refused = said(&observed(folder.path(), &target(""), &patch("a")).unwrap_err());
        assert!(
            refused.contains("ConfigMap s/a is defined in b/a.yaml (line 1) and z.yaml (line ")
        );
        assert!(
            refused.contains("`path` of target m") && refused.contains("`exclude`"),
            "{refused}"
        );
        assert!(observed(folder.path(), &target(""), &patch("b")).is_ok());
        let one = target("exclude = [\"/b\"]");
        assert!(observed(folder.path(), &one, &patch("a")).is_ok());
    }
}

#[test]
fn a_file_that_cannot_be_read_is_named_if_it_speaks_of_what_changes() {
    let helm = "kind: ConfigMap\n{{- if .Values.web }}\nname: web\n{{- end }}\n";
    let hook =
        "apiVersion: batch/v1\nkind: Job\nmetadata: {generateName: web-, labels: {of: web}}\n";
    for (path, text, cause) in [
        ("bad.yaml", "web: 1\nweb: 2\n", "line 1, column 1: apiVersion is missing"),
        ("values.yaml", "web: 2\n", "apiVersion is missing"),
        ("web.yaml", helm, "a template with `{{ }}`"),
        ("nul.yaml", "web: \0\n", "NUL"),
        ("hook.yaml", hook, "its name is generated each time"),
        (
            "bare.yaml",
            "apiVersion: v1\nkind: Service\nmetadata: {name: web}\n",
            "line 1, column 1: Service web has no namespace, and the target sets none",
        ),
        ("kustomization.yaml", "resources: [web.yaml\n", "line "),
    ] {
        let folder = project(&[("it.yaml", &configmap("web", "x")), (path, text)]);
        let seen = observed(folder.path(), &target(""), &patch("web")).unwrap();
        let unread = &seen.other_objects.unread_files;
        assert_eq!(unread.len(), 1, "{text:?}: {unread:?}");
        assert_eq!(unread[0].path, path);
        assert!(unread[0].cause.contains(cause), "{text:?}: {unread:?}");
        // The same file says nothing of another object.
        let folder = project(&[("it.yaml", &configmap("other", "x")), (path, text)]);
        let seen = observed(folder.path(), &target(""), &patch("other")).unwrap();
        assert_eq!(seen.other_objects.unread_files, [], "{text:?}");
    }
    // By the labels that it selects by, too; and a symlink by its name.
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: front, namespace: s}\nspec: {selector: {app: shop-web, tier: v1}}\n";
    let folder = project(&[
        ("it.yaml", service),
        ("values.yaml", "labels: {app: shop-web}\n"),
        ("others.yaml", "tier: v1\n"),
    ]);
    symlink("../front.yaml", folder.path().join("m/link.yaml")).unwrap();
    symlink("../else.yaml", folder.path().join("m/else.yaml")).unwrap();
    let patch = "- patch:\n    resource: {apiVersion: v1, kind: Service, namespace: s, name: front}\n    merge: {spec: {type: NodePort}}\n";
    let seen = observed(folder.path(), &target(""), patch).unwrap();
    let unread: Vec<_> = seen.other_objects.unread_files.iter().map(|one| &*one.path).collect();
    assert_eq!(unread, ["link.yaml", "values.yaml"]);
}

#[test]
fn a_patch_of_kustomize_is_no_second_object() {
    let folder = project(&[
        ("base/a.yaml", &configmap("a", "x")),
        ("base/kustomization.yaml", "resources: [a.yaml]\n"),
        (
            "prod/a.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: s}\ndata: {b: z}\n",
        ),
        ("prod/kustomization.yaml", "resources: [../base]\npatches: [{path: ./a.yaml}]\n"),
    ]);
    let seen = observed(folder.path(), &target(""), &patch("a")).unwrap();
    assert_eq!(super::old_texts(&seen).keys().collect::<Vec<_>>(), ["base/a.yaml"]);
    let [unread] = &*seen.other_objects.unread_files else { panic!() };
    assert_eq!(unread.path, "prod/a.yaml");
    assert!(unread.cause.contains("prod/kustomization.yaml"), "{}", unread.cause);
    // Where the target is the overlay alone, its patch is what there is to change.
    let overlay = super::target_of("m/prod", "");
    let seen = observed(folder.path(), &overlay, &patch("a")).unwrap();
    assert_eq!(super::old_texts(&seen).keys().collect::<Vec<_>>(), ["a.yaml"]);
}

#[test]
fn the_limit_is_of_the_whole_tree_and_named() {
    let text = configmap("a", "x");
    let folder = project(&[("a.yaml", &text), ("b.yaml", &configmap("b", "x"))]);
    let limits = Limits { max_tree_bytes: text.len() * 2 - 1, ..Limits::default() };
    let error = Tree::read(folder.path(), &target(""), &limits).unwrap_err();
    assert!(said(&error).contains("`limits.max-tree-bytes`"), "{error}");
    let limits = Limits { max_tree_bytes: text.len() * 2, ..Limits::default() };
    assert!(Tree::read(folder.path(), &target(""), &limits).is_ok());
    let deep = format!("{}a.yaml", "d/".repeat(65));
    let folder = project(&[(&deep, &text)]);
    assert!(refusal(folder.path()).contains("`limits.max-depth`"));
    let folder = project(&[(&deep[30..], &text)]);
    assert_eq!(names(folder.path()), ["a"]);
}

#[test]
fn the_shop_is_read_whole() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let tree = Tree::read(&fixtures, &super::target_of("shop", ""), &Limits::default()).unwrap();
    assert!(tree.into_objects().len() >= 35);
}

#[test]
fn twenty_thousand_objects_are_read_in_time() {
    let folder = project(&[]);
    let many: String =
        (0..10_000).map(|n| format!("{}---\n", configmap(&format!("b{n}"), "x"))).collect();
    std::fs::write(folder.path().join("m/many.yaml"), many).unwrap();
    for n in 0..10_000 {
        let path = folder.path().join(format!("m/f{n}.yaml"));
        std::fs::write(path, configmap(&format!("a{n}"), "x")).unwrap();
    }
    let start = std::time::Instant::now();
    let found = names(folder.path()).len();
    assert_eq!(found, 20_000);
    assert!(start.elapsed().as_secs() < 60, "{:?}", start.elapsed());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    #[test]
    fn the_order_of_the_folder_is_no_part_of_the_result(
        order in Just((0..12).collect::<Vec<usize>>()).prop_shuffle(),
    ) {
        let files: Vec<_> = (0..12)
            .map(|n| (format!("{}/{n}.yaml", n % 3), configmap(&format!("c{n}"), "x")))
            .collect();
        let made = |order: &[usize]| {
            let chosen: Vec<_> =
                order.iter().map(|n| (files[*n].0.as_str(), files[*n].1.as_str())).collect();
            let folder = project(&chosen);
            let tree = Tree::read(folder.path(), &target(""), &Limits::default()).unwrap();
            let texts: BTreeMap<_, _> =
                files.iter().map(|(name, _)| (name.clone(), tree.bytes(name).map(<[u8]>::to_vec))).collect();
            (texts, tree.into_objects())
        };
        prop_assert_eq!(made(&order), made(&(0..12).collect::<Vec<_>>()));
    }
}
