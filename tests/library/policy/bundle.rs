//! Which files make a bundle, and what its digest covers.

use countersign_core::document::canonical;
use countersign_core::document::ids::Digest;
use countersign_gate::policy::evaluate::evaluate_bytes;
use countersign_policy::bundle::ContentError;
use countersign_project::files::open_folder;
use countersign_project::policy::folders::{BundleError, BundleFolder, load_bundle};
use serde_json::json;

use super::{folder, limits, load, program, small_plan};

const RULE: &str = "package main\ndeny contains \"x\" if false\n";

fn refused(files: &[(&str, &str)]) -> String {
    load(files).unwrap_err().to_string()
}

#[test]
fn every_file_is_read_or_refused_by_name() {
    for stray in ["main.rego.md", "main.rego~", "sub/notes.txt", "main.REGO", "rego", "x.toml"] {
        let error = refused(&[("main.rego", RULE), (stray, "x")]);
        assert!(error.contains(&format!("p/{stray}")), "{error}");
    }
    // Documentation is skipped, so that editing it costs no approvals.
    let documented = load(&[("main.rego", RULE), ("README.md", "x"), ("sub/LICENSE", "x")]);
    assert_eq!(documented.unwrap().digest(), load(&[("main.rego", RULE)]).unwrap().digest());
    // Dot files and what dot folders hold are nobody's business.
    load(&[("main.rego", RULE), (".gitignore", "x"), (".git/config", "x")]).unwrap();
    assert!(matches!(load(&[(".keep", "")]), Err(BundleError::Empty { .. })));
    assert!(matches!(load_bundle(false, &[]), Err(BundleError::None)));
}

#[test]
fn a_symlink_is_refused_wherever_it_points() {
    for target in ["/etc/hostname", "main.rego", "/nowhere"] {
        let files = folder(&[("main.rego", RULE)]);
        std::os::unix::fs::symlink(target, files.path().join("more.rego")).unwrap();
        let loaded =
            load_bundle(false, &[BundleFolder::for_plans("p", open_folder(files.path()).unwrap())]);
        assert!(matches!(loaded, Err(BundleError::File { .. })), "{target}: {loaded:?}");
    }
    let files = folder(&[("main.rego", RULE), ("real/x.rego", RULE)]);
    std::os::unix::fs::symlink("real", files.path().join("linked")).unwrap();
    assert!(
        load_bundle(false, &[BundleFolder::for_plans("p", open_folder(files.path()).unwrap())])
            .is_err()
    );
}

#[test]
fn a_name_for_a_bundle_is_free_and_used_once() {
    let files = folder(&[("main.rego", RULE)]);
    let open = |name: &str| BundleFolder::for_plans(name, open_folder(files.path()).unwrap());
    for names in [&["builtin"][..], &["engine"], &[""], &["a\nb"], &["a", "a"]] {
        let folders: Vec<_> = names.iter().map(|name| open(name)).collect();
        let loaded = load_bundle(false, &folders);
        assert!(matches!(loaded, Err(BundleError::Name(_))), "{names:?}");
    }
}

#[test]
fn data_is_read_strictly() {
    for (name, text, says) in [
        ("d.json", "{\"a\":1,\"a\":2}", "stands twice"),
        ("d.json", "[1]", "must be an object"),
        ("d.json", "{\"a\":1} x", "trailing"),
        ("d.json", "{\"a\":9007199254740993}", "2^53-1"),
        ("d.json", "", "EOF"),
        ("d.yaml", "a: 1\na: 2\n", "a"),
        ("d.yaml", "a: no\n", "no"),
        ("d.yaml", "a: 0755\n", "0755"),
        ("d.yaml", "a: 1\n---\nb: 2\n", "more than one document"),
        ("d.yml", "- a\n", "must be an object"),
        ("d.yaml", "# nothing\n", "empty"),
        ("d.yaml", "a: !!set {x}\n", ""),
    ] {
        let error = refused(&[("main.rego", RULE), (name, text)]);
        assert!(error.contains(&format!("p/{name}")), "{text:?}: {error}");
        assert!(error.contains(says), "{text:?}: {error}");
    }
    let bytes = folder(&[("main.rego", RULE)]);
    std::fs::write(bytes.path().join("d.json"), b"{\"a\":\"\xff\"}").unwrap();
    let loaded =
        load_bundle(false, &[BundleFolder::for_plans("p", open_folder(bytes.path()).unwrap())]);
    assert!(loaded.unwrap_err().to_string().contains("p/d.json:1: not UTF-8"));
}

#[test]
fn data_from_two_files_cannot_overlap() {
    let error = refused(&[("a.json", "{\"x\":{\"y\":1}}"), ("b.json", "{\"x\":{\"y\":1}}")]);
    assert!(error.contains("p/b.json: data.x.y is set by another file too"), "{error}");
    load(&[("a.json", "{\"x\":{\"y\":1}}"), ("x/b.json", "{\"z\":1}"), ("m.rego", RULE)]).unwrap();
    let error = refused(&[("a.json", "{\"x\":1}"), ("x/b.json", "{\"z\":1}")]);
    assert!(error.contains("data.x is set by another file"), "{error}");
}

#[test]
fn settings_are_overridden_by_name_and_type_or_not_at_all() {
    let load = |text: &str| {
        let files = folder(&[("settings.yaml", text)]);
        load_bundle(true, &[BundleFolder::for_plans("p", open_folder(files.path()).unwrap())])
    };
    load("settings: {max_deletes: 9, destroy_allowed: [\"/Secret/shop/old\"]}\n").unwrap();
    for (text, says) in [
        ("settings: {max_delets: 9}", "did you mean `max_deletes`?"),
        ("settings: {frobnicate: 9}", "there is no setting `frobnicate`"),
        ("settings: {max_deletes: \"9\"}", "must be a whole number"),
        ("settings: {max_deletes: -1}", "must be a whole number"),
        ("settings: {max_deletes: 1.5}", "must be a whole number"),
        ("settings: {max_deletes: null}", "must be a whole number"),
        ("settings: {destroy_allowed: x}", "must be a list of strings"),
        ("settings: {destroy_allowed: [1]}", "must be a list of strings"),
        ("settings: {outage_role: 1}", "must be a string"),
        ("settings: [1]", "must be an object"),
    ] {
        let problems = match load(text) {
            Err(BundleError::Content(ContentError::Invalid(problems))) => problems,
            other => panic!("{text}: {other:?}"),
        };
        let shown = format!("{} {}", problems[0], problems[0].hint);
        assert!(shown.contains(says) && shown.contains("p/settings.yaml"), "{shown}");
    }
    let files = folder(&[
        ("a.json", "{\"settings\":{\"max_deletes\":1}}"),
        ("b.json", "{\"settings\":{\"max_deletes\":1}}"),
    ]);
    let twice =
        load_bundle(true, &[BundleFolder::for_plans("p", open_folder(files.path()).unwrap())]);
    assert!(twice.unwrap_err().to_string().contains("more than one file: also by "));
}

#[test]
fn a_setting_that_is_overridden_decides() {
    let files = folder(&[("s.json", "{\"settings\":{\"max_changes\":0}}")]);
    let bundle =
        load_bundle(true, &[BundleFolder::for_plans("p", open_folder(files.path()).unwrap())]);
    let plan = small_plan().to_string();
    let verdict = evaluate_bytes(program(), &bundle.unwrap(), plan.as_bytes(), limits()).unwrap();
    assert_eq!(verdict.deny[0].rule, "countersign.blast_radius.too_many_changes");
    let bundle = load_bundle(true, &[]).unwrap();
    let verdict = evaluate_bytes(program(), &bundle, plan.as_bytes(), limits()).unwrap();
    assert!(verdict.passes() && verdict.rules > 12, "{verdict:?}");
}

#[test]
fn the_digest_is_the_one_that_is_written_down() {
    let sha = |text: &str| Digest::of(text.as_bytes()).to_string();
    let bundle = load(&[("b/m.rego", RULE), ("a.json", "{}")]).unwrap();
    let rows = json!([
        ["builtin", "", "absent"],
        ["p", "a.json", sha("{}")],
        ["p", "b/m.rego", sha(RULE)],
    ]);
    assert_eq!(bundle.digest(), Digest::of(&canonical::to_jcs(&rows).unwrap()));
}

#[test]
fn the_digest_changes_with_rules_and_data_and_with_nothing_else() {
    let digest = |files: &[(&str, &str)]| load(files).unwrap().digest();
    let one = digest(&[("m.rego", RULE), ("m_test.rego", "package t\n"), ("d.json", "{}")]);
    let again =
        digest(&[("d.json", "{}"), ("m_test.rego", "package u\n"), ("m.rego", RULE), (".x", "y")]);
    assert_eq!(one, again);
    for other in [
        &[("m.rego", RULE), ("m_test.rego", "package t\n"), ("d.json", "{ }")][..],
        &[("n.rego", RULE), ("m_test.rego", "package t\n"), ("d.json", "{}")],
        &[("m.rego", RULE), ("m_test.rego", "package t\n")],
    ] {
        assert_ne!(one, digest(other), "{other:?}");
    }
    let files = folder(&[("m.rego", RULE)]);
    let named = |builtin: bool, name: &str| {
        let folder = open_folder(files.path()).unwrap();
        load_bundle(builtin, &[BundleFolder::for_plans(name, folder)]).unwrap().digest()
    };
    assert_ne!(named(false, "p"), named(false, "q"));
    assert_ne!(named(false, "p"), named(true, "p"));
}

#[test]
fn the_order_in_which_bundles_are_named_changes_nothing() {
    let one = folder(&[("m.rego", "package one\ndeny contains \"1\" if true\n")]);
    let two = folder(&[(
        "m.rego",
        "package two\ndeny contains \"2\" if true\ndeny contains \"3\" if true\n",
    )]);
    let judged = |folders: &[(&str, &tempfile::TempDir)]| {
        let folders: Vec<_> = folders
            .iter()
            .map(|(name, folder)| {
                BundleFolder::for_plans(*name, open_folder(folder.path()).unwrap())
            })
            .collect();
        let bundle = load_bundle(true, &folders).unwrap();
        let plan = small_plan().to_string();
        let verdict = evaluate_bytes(program(), &bundle, plan.as_bytes(), limits()).unwrap();
        canonical::to_bytes(&verdict).unwrap()
    };
    let first = judged(&[("a", &one), ("b", &two)]);
    assert_eq!(first, judged(&[("b", &two), ("a", &one)]));
    assert_eq!(first, judged(&[("a", &one), ("b", &two)]));
}
