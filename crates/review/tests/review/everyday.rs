//! The review of everyday edits says each thing once, and nothing that is false.

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::source_diff::{SourceText, hunks};
use countersign_project::custody::masked::Masker;
use countersign_project::secrets::declared::DeclaredSecrets;
use countersign_review::{ChangeContext, Detail};
use insta::assert_snapshot;
use serde_json::{Value, json};

use super::plans::change;
use super::whole_change::{create, plan, print, text_of, update};

fn edit(path: &str, before: &str, after: &str) -> SourceEdit {
    let side = |text| SourceText { text, secrets: &[] };
    SourceEdit {
        path: path.to_owned(),
        before: Some(SourceKind::File),
        after: Some(SourceKind::File),
        content: SourceContent::PlacedHunks(hunks(side(before), side(after), 2)),
    }
}

fn with_edits(mut plan: PlanDocument, edits: &[SourceEdit]) -> [PlanDocument; 1] {
    plan.proposal.sources = edits.to_vec();
    [plan]
}

fn pod(spec: Value) -> Value {
    json!({"spec": {"template": {"spec": spec}}})
}

fn new_image(id: &str, old: &str, new: &str) -> Value {
    let running = |tag: &str| {
        pod(
            json!({"containers": [{"name": "main", "image": format!("registry.example/web:{tag}")}]}),
        )
    };
    update(id, running(old), running(new))
}

/// A generated ConfigMap gets another size, and a release follows it.
fn regenerate(old: &str, new: &str, class: &str) -> [Value; 3] {
    let settings =
        |name: &str, size: &str| json!({"metadata": {"name": name}, "data": {"size": size}});
    let release = |name: &str| json!({"spec": {"valuesFrom": [{"kind": "ConfigMap", "name": name, "valuesKey": "a"}, {"kind": "ConfigMap", "name": name, "valuesKey": "b"}]}});
    let id = |name: &str| format!("/ConfigMap/shop/{name}");
    [
        change(&id(old), json!(["delete"]), class, settings(old, "small"), json!(null)),
        change(&id(new), json!(["create"]), "additive", json!(null), settings(new, "large")),
        update("helm.toolkit.fluxcd.io/HelmRelease/shop/web", release(old), release(new)),
    ]
}

#[test]
fn a_generated_name_is_one_update_in_all_environments() {
    let plans = [
        plan("dev", &regenerate("values-7b4mkh2c6t", "values-g9c8fd5m24", "mutating")),
        plan("prod", &regenerate("values-kbdb459b49", "values-4f6f6cg26b", "mutating")),
    ];
    let [text, _] = print(&plans, ChangeContext::default());
    assert_snapshot!(text);
    let [full, _] =
        print(&plans, ChangeContext { detail: Detail::Full, ..ChangeContext::default() });
    assert!(full.contains("values-7b4mkh2c6t -> values-g9c8fd5m24"), "{full}");

    let needed = text_of(&regenerate("values-7b4mkh2c6t", "values-g9c8fd5m24", "outage"));
    assert!(needed.starts_with("OUTAGE") && needed.contains("valuesFrom[0].name"), "{needed}");
}

#[test]
fn a_generated_name_does_not_head_an_outage() {
    let mut changes = regenerate("values-7b4mkh2c6t", "values-g9c8fd5m24", "mutating");
    changes[2]["class"] = json!("outage");
    let text = text_of(&changes);
    assert!(text.starts_with("OUTAGE") && !text.contains("7b4mkh2c6t"), "{text}");
    assert!(text.contains("small -> large"), "{text}");
}

#[test]
fn one_image_tag_is_one_line_of_a_comment() {
    let release = |tag: &str| json!({"spec": {"values": {"image": {"tag": tag}}}});
    let workloads =
        ["apps/Deployment/shop/web", "apps/StatefulSet/shop/db", "batch/Job/shop/migrate"];
    let mut prod = workloads.map(|id| new_image(id, "1.41.0", "1.42.0")).to_vec();
    let dev = prod.clone();
    let mut canary = new_image("apps/Deployment/shop/canary", "1.41.0", "1.42.0");
    for side in ["before", "after"] {
        canary[side]["metadata"]["labels"] =
            json!({"app.kubernetes.io/instance": "web", "heritage": "Helm"});
    }
    prod.push(canary);
    prod.push(update(
        "helm.toolkit.fluxcd.io/HelmRelease/shop/web",
        release("1.41.0"),
        release("1.42.0"),
    ));
    let [_, comment] = print(&[plan("dev", &dev), plan("prod", &prod)], ChangeContext::default());
    assert_eq!(comment.lines().filter(|line| line.trim_start().starts_with("- ")).count(), 1);
    assert_snapshot!(comment);

    // Another release that has the same tags does not run this image.
    let other = "helm.toolkit.fluxcd.io/HelmRelease/shop/api";
    prod.push(update(other, release("1.41.0"), release("1.42.0")));
    let [_, comment] = print(&[plan("prod", &prod)], ChangeContext::default());
    let line = comment.lines().find(|line| line.contains("shop/api")).unwrap();
    assert!(!line.contains("registry.example/web"), "{comment}");
}

#[test]
fn the_comment_folds_no_cause_of_a_class_and_no_command() {
    let fields =
        |value: u32| -> Value { (0..20).map(|n| (format!("a{n:02}"), json!(value))).collect() };
    let comment =
        |change: Value| print(&[plan("prod", &[change])], ChangeContext::default())[1].clone();
    let mut restarted = update("example.com/Queue/shop/web", fields(1), fields(2));
    assert!(comment(restarted.clone()).contains("<details>"));
    restarted["class"] = json!("disruptive");
    assert!(!comment(restarted).contains("<details>"));

    let mut spec = fields(1);
    spec["command"] = json!(["erase"]);
    let new = comment(create("example.com/Queue/shop/web", json!({}), spec));
    assert!(new.split_once("<details>").unwrap().0.contains("erase"), "{new}");
}

#[test]
fn a_commit_as_a_tag_is_shortened_unless_two_begin_alike() {
    let commit = |start: &str, end: &str| format!("{start}{}{end}", "0".repeat(38));
    let text =
        text_of(&[new_image("apps/Deployment/shop/web", &commit("a", "1"), &commit("b", "1"))]);
    assert!(text.starts_with("Image web a00000000000... -> b00000000000... in prod."), "{text}");
    let text =
        text_of(&[new_image("apps/Deployment/shop/web", &commit("a", "1"), &commit("a", "2"))]);
    assert!(text.contains(&commit("a", "2")), "{text}");
}

#[test]
fn the_permissions_of_a_file_are_octal_and_a_placeholder_is_explained() {
    let volume = |mode: u32, server: &str| {
        pod(json!({"volumes": [{"name": "key", "defaultMode": mode, "server": server}]}))
    };
    let text = text_of(&[update(
        "apps/Deployment/shop/web",
        volume(0o400, "a"),
        volume(0o444, "unknown--server"),
    )]);
    assert!(text.contains("0400 -> 0444") && text.contains("`unknown--...` stands for"), "{text}");
}

#[test]
fn the_first_line_fits_and_names_a_namespace_of_production() {
    let ports = |ports: Value| json!({"spec": {"egress": {"toPorts": ports}}});
    let id = "networking.example.com/ExternalNetworkPolicy/build-runners/build-runner-restrictions";
    let text = text_of(&[update(id, ports(json!({})), ports(json!({"plainHttpTraffic": 80})))]);
    let first = text.lines().next().unwrap();
    assert!(first.len() <= 100 && first.contains("build-runner-restrictions"), "{first}");

    let changes = ["shop-dev", "shop-prod"]
        .map(|namespace| new_image(&format!("apps/Deployment/{namespace}/web"), "1", "2"));
    let guessed = ChangeContext { environments_are_guessed: true, ..ChangeContext::default() };
    let [text, _] = print(&[plan("prod", &changes)], guessed);
    assert!(text.starts_with("Image web 1 -> 2. Reaches namespace shop-prod."), "{text}");
}

#[test]
fn an_edit_that_was_not_rendered_leads_with_its_version_and_has_a_true_place() {
    let values = |tag: &str| {
        format!("web:\n  labels:\n    a: b\n    c: d\n    e: f\n  tag: \"{tag}@sha256:00\"\n")
    };
    let edits = [edit("values.yaml", &values("1.4.0"), &values("1.5.0"))];
    let context = ChangeContext {
        subject: "the edits",
        unplanned_edits: &edits,
        gap_summary: Some("1 file was not understood."),
        ..ChangeContext::default()
    };
    let [text, _] = print(&[], context);
    assert!(text.starts_with("Changes tag 1.4.0 -> 1.5.0. Not rendered"), "{text}");
    assert!(text.contains("@@ web\n"), "{text}");
}

#[test]
fn comments_are_not_spliced_and_not_repeated() {
    let after =
        "# first\n# remark\na: 1\n# second remark\nsize: large\nkey: (secret 1) # was hunter2\n";
    let edits =
        ["a.yaml", "b.yaml"].map(|path| edit(path, "a: 1\nsize: small\nkey: (secret 1)\n", after));
    let sized = |size: &str| json!({"data": {"size": size}});
    let plan = plan("prod", &[update("/ConfigMap/shop/web", sized("small"), sized("large"))]);
    let [text, _] = print(&with_edits(plan, &edits), ChangeContext::default());
    assert!(text.contains(r#"Comment in a.yaml, b.yaml (at a: 1): "first remark""#), "{text}");
    assert!(text.contains(r#"Comment (at size: large): "second remark""#), "{text}");
    assert!(!text.contains("hunter2"), "{text}");
}

#[test]
fn a_new_file_has_its_comments_without_those_for_tools() {
    let file = "# yaml-language-server: $schema=x\n# -----\n# For the winter sale.\nsize: large\n";
    let edits = [SourceEdit { before: None, ..edit("a.yaml", "", file) }];
    let plan =
        plan("prod", &[create("example.com/Queue/shop/web", json!({}), json!({"size": "large"}))]);
    let [text, _] = print(&with_edits(plan, &edits), ChangeContext::default());
    assert!(text.contains("Comment in a.yaml: \"For the winter sale.\""), "{text}");
}

#[test]
fn ciphertext_that_is_commented_out_is_no_remark() {
    let line = format!("key: {}\n", "QUJD".repeat(200));
    let edits = [edit("a.yaml", &line, &format!("# {line}"))];
    let plan = plan("prod", &[update("/ConfigMap/shop/web", json!({"key": "a"}), json!({}))]);
    let [text, _] = print(&with_edits(plan, &edits), ChangeContext::default());
    assert!(!text.contains("Comment in"), "{text}");
}

#[test]
fn similar_objects_for_different_things_are_no_rename() {
    let autoscaler = |target: &str, most: u32| {
        let spec =
            json!({"targetRef": {"name": target}, "most": most, "steps": [1, 2, 3, 4, 5, 6]});
        json!({"metadata": {"name": "x"}, "spec": spec})
    };
    let is_rename = |name: &str, target: &str| {
        let old = "example.com/Scaler/shop/web-size";
        let deletion =
            change(old, json!(["delete"]), "mutating", autoscaler("web", 1), json!(null));
        let creation = change(
            &format!("example.com/Scaler/{name}"),
            json!(["create"]),
            "additive",
            json!(null),
            autoscaler(target, 2),
        );
        text_of(&[deletion, creation]).contains("-/+")
    };
    assert!(is_rename("shop/store-size", "store") && is_rename("shop/web-limits", "web"));
    assert!(is_rename("store/web-size", "web"));
    assert!(!is_rename("shop/mail-size", "postfix") && !is_rename("office/mail-size", "mail"));
}

#[test]
fn copies_in_several_namespaces_are_not_said_to_move() {
    let grant =
        |group| json!({"metadata": {"name": "x"}, "spec": {"group": group, "to": [1, 2, 3, 4]}});
    let copy = grant("contractors");
    let id = |namespace: &str| format!("example.com/Grant/{namespace}/access");
    let gone = |at| change(&id(at), json!(["delete"]), "mutating", copy.clone(), json!(null));
    let new = |at| change(&id(at), json!(["create"]), "additive", json!(null), copy.clone());
    let text = text_of(&[gone("shop"), new("wiki")]);
    assert!(text.contains("-/+") && text.contains("the same in another namespace"), "{text}");
    let similar = change(&id("mail"), json!(["create"]), "additive", json!(null), grant("admins"));
    let text = text_of(&[gone("shop"), new("argocd"), similar, new("wiki")]);
    assert!(!text.contains("-/+"), "{text}");
}

#[test]
fn a_withheld_file_of_values_has_no_diff_that_leaves_the_machine() {
    let mut declared = DeclaredSecrets::default();
    declared.withhold(vec!["chart/values.yaml".to_owned()]);
    let masker = Masker::with_secrets([]).with_declared(declared);
    let edits = [edit("project/chart/values.yaml", "pin: CANARY1\n", "pin: CANARY2\n")];
    let context = ChangeContext { unplanned_edits: &edits, ..ChangeContext::default() };
    assert!(print(&[], context)[0].contains("CANARY2"));
    for printed in print(&[], ChangeContext { masker: Some(&masker), ..context }) {
        assert!(printed.contains("(hidden, new)") && !printed.contains("CANARY"), "{printed}");
    }
}

#[test]
fn equal_edits_and_a_moved_file_are_one_diff_each() {
    let sized = |name: &str, size: &str| format!("name: {name}\nsize: {size}\nzone: a\n");
    let edits = [
        edit("dev.yaml", &sized("dev", "1"), &sized("dev", "2")),
        edit("qa.yaml", &sized("qa", "1"), &sized("qa", "2")),
        edit("prod.yaml", &sized("prod", "1"), &sized("prod", "3")),
        SourceEdit { after: None, ..edit("old.yaml", &sized("db", "4"), "") },
        SourceEdit { before: None, ..edit("new.yaml", "", &sized("db", "5")) },
    ];
    let context = ChangeContext {
        unplanned_edits: &edits,
        gap_summary: Some("5 files were not understood."),
        ..ChangeContext::default()
    };
    assert_snapshot!(print(&[], context)[0]);
}

#[test]
fn a_hunk_without_effect_is_shown_beside_one_that_a_row_explains() {
    let values = |size: &str, zone: &str| {
        format!("size: {size}\na: 1\nb: 2\nc: 3\nd: 4\ne: 5\nzone: {zone}\n")
    };
    let edits = [edit("values.yaml", &values("small", "north"), &values("large", "south"))];
    let sized = |size: &str| json!({"data": {"size": size}});
    let plan = plan("prod", &[update("/ConfigMap/shop/web", sized("small"), sized("large"))]);
    let [text, _] = print(&with_edits(plan, &edits), ChangeContext::default());
    assert!(text.contains("+zone: south") && !text.contains("+size"), "{text}");
}

#[test]
fn only_ciphertext_and_whole_digests_are_shortened() {
    let object = |letter: &str| {
        let image = format!("{letter}@sha256:{} and-more", letter.repeat(64));
        json!({"spec": {"encryptedData": {"key": letter.repeat(700)}, "image": image}})
    };
    let text = text_of(&[update("bitnami.com/SealedSecret/shop/db", object("a"), object("b"))]);
    assert!(
        text.contains("(encrypted, old) -> (encrypted, new)") && text.contains("and-more"),
        "{text}"
    );
}

#[test]
fn a_certain_loss_leads_before_a_possible_one() {
    let loss = |id: &str, certainty: &str| {
        let mut lost = change(id, json!(["delete"]), "data-loss", json!({"spec": {}}), json!(null));
        lost["certainty"] = json!(certainty);
        lost
    };
    let mut possible = loss("batch/CronJob/shop/backup", "possible");
    possible["flags"] = json!(["privilege"]);
    let text = text_of(&[possible, loss("/PersistentVolumeClaim/shop/uploads", "certain")]);
    assert!(text.lines().next().unwrap().contains("shop/uploads"), "{text}");
}

#[test]
fn an_edit_without_a_new_word_and_the_file_of_a_secret_are_not_shown_beside_their_rows() {
    let script = |text: &str| json!({"data": {"run": text}});
    let changes = [
        update("/ConfigMap/shop/web", script("rm a"), script("rm a a/*")),
        update("/Secret/shop/login", json!({"type": "a"}), json!({"type": "b"})),
    ];
    let content = SourceContent::Digests { before: None, after: None };
    let edits = [
        edit("web.yaml", "run: rm a\n", "run: rm a a/*\n"),
        SourceEdit { content, ..edit("login.yaml", "", "") },
    ];
    let [text, _] = print(&with_edits(plan("prod", &changes), &edits), ChangeContext::default());
    assert!(text.contains("rm a a/*") && !text.contains("Changed source"), "{text}");
}

#[test]
fn an_encrypted_file_has_moved_only_if_its_bytes_stay() {
    for (content, has_moved) in [(b"old", true), (b"new", false)] {
        let hidden = |path: &str, before: Option<Digest>, after: Option<Digest>| SourceEdit {
            path: path.to_owned(),
            before: before.and(Some(SourceKind::File)),
            after: after.and(Some(SourceKind::File)),
            content: SourceContent::Digests { before, after },
        };
        let edits = [
            hidden("a.yaml", Some(Digest::of(b"old")), None),
            hidden("b.yaml", None, Some(Digest::of(content))),
        ];
        let [text, _] =
            print(&[], ChangeContext { unplanned_edits: &edits, ..ChangeContext::default() });
        assert_eq!(text.contains("Moved: a.yaml -> b.yaml"), has_moved, "{text}");
        assert_eq!(text.contains("Deleted source"), !has_moved, "{text}");
    }
}

#[test]
fn keys_are_counted_only_if_all_are_encrypted_anew() {
    for (third, is_anew) in [("ENC[3]", false), ("ENC[6]", true)] {
        let before = json!({"data": {"a": "ENC[1]", "b": "ENC[2]", "c": "ENC[3]"}});
        let after = json!({"data": {"a": "ENC[4]", "b": "ENC[5]", "c": third, "d": "ENC[7]"}});
        let text = text_of(&[update("/Secret/shop/mail", before, after)]);
        assert_eq!(text.contains("3 values are encrypted anew"), is_anew, "{text}");
        assert_eq!(text.contains("data.a"), !is_anew, "{text}");
        assert!(text.contains("+ data.d") && text.starts_with("Changes Secret"), "{text}");
    }
}

#[test]
fn punctuation_in_a_subject_is_not_escaped() {
    let sources = ["web.yaml".to_owned()];
    let context =
        ChangeContext {
            subject: "don’t cut t…", sources: &sources, ..ChangeContext::default()
        };
    let [text, _] =
        print(&[plan("prod", &[new_image("apps/Deployment/shop/web", "1", "2")])], context);
    assert!(text.contains("don't cut t..."), "{text}");
}

#[test]
fn a_remark_on_a_replaced_value_is_shown_unless_it_is_for_a_tool() {
    for (file, shown) in [
        ("# Keep this\n# small.\nsize: small\n", Some("Keep this small.")),
        ("size: small # Never raise it\n", Some("Never raise it")),
        ("# Keep both\nsize: small\nother: small\n", Some("Keep both")),
        ("# About the name\nname: a\nsize: small\n", None),
        ("# renovate: datasource=docker depName=a\nsize: small\n", None),
        ("# size: tiny\nsize: small\n", None),
    ] {
        let edits = [edit("a.yaml", file, &file.replace(": small", ": large"))];
        let sized = |size: &str| json!({"data": {"size": size, "other": size}});
        let plan = plan("prod", &[update("/ConfigMap/shop/web", sized("small"), sized("large"))]);
        let plans = with_edits(plan, &edits);
        let masker = Masker::with_secrets([]);
        let [_, comment] =
            print(&plans, ChangeContext { masker: Some(&masker), ..ChangeContext::default() });
        assert!(!comment.contains("Existing comment"), "{comment}");
        let [text, _] = print(&plans, ChangeContext::default());
        let line = text.lines().find_map(|line| line.strip_prefix("Existing comment in a.yaml: "));
        assert_eq!(line.map(|line| line.trim_matches('"')), shown, "{text}");
    }
}

#[test]
fn ciphertext_of_sops_is_left_out_unless_it_has_other_text() {
    let encrypted = |data: &str, rest: &str| {
        let value = format!("ENC[AES256_GCM,data:{},iv:aXY=,type:str]{rest}", data.repeat(200));
        json!({"data": {"values": value}})
    };
    for (rest, is_left_out) in [("", true), ("; reboot [now]", false)] {
        let text = text_of(&[update(
            "/ConfigMap/shop/web",
            encrypted("QUJD", ""),
            encrypted("REVG", rest),
        )]);
        assert_eq!(text.contains("(encrypted, old) -> (encrypted, new)"), is_left_out, "{text}");
    }
}

#[test]
fn a_shortened_commit_ends_the_first_sentence() {
    let text = text_of(&[new_image("apps/Deployment/shop/web", "1.0", &"a1".repeat(20))]);
    assert!(!text.contains("...."), "{text}");
}

#[test]
fn a_line_that_moves_is_not_shown_as_removed() {
    let between = "a: 1\nb: 1\nc: 1\nd: 1\ne: 1\nf: 1\n";
    let before = format!("cordon: always\n{between}size: small\n");
    let after = format!("{between}cordon: always\nsize: large\n");
    let sized = |size: &str| json!({"data": {"size": size}});
    let plan = plan("prod", &[update("/ConfigMap/shop/web", sized("small"), sized("large"))]);
    let plans = with_edits(plan, &[edit("a.yaml", &before, &after)]);
    let [text, _] = print(&plans, ChangeContext::default());
    assert_eq!(text.contains("-cordon"), text.contains("+cordon"), "{text}");
}

#[test]
fn a_heading_of_markdown_is_no_comment() {
    for (path, is_comment) in [("values.yaml", true), ("README.md", false)] {
        let edits = [edit(path, "size: small\n", "# More room\nsize: large\n")];
        let sized = |size: &str| json!({"data": {"size": size}});
        let plan = plan("prod", &[update("/ConfigMap/shop/web", sized("small"), sized("large"))]);
        let [text, _] = print(&with_edits(plan, &edits), ChangeContext::default());
        assert_eq!(text.contains("Comment in"), is_comment, "{text}");
        assert!(text.contains("More room"), "{text}");
    }
}
