//! In any repository layout, a pull request that changes rendered output needs an approved plan.
//! Unrelated files block nothing.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;

use countersign_change::request::{ProposalMetadata, edit_proposal};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::Statement;
use countersign_core::trust::envelope::{Envelope, seal};
use countersign_core::trust::sign::Sign as _;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{ComparedSecret, FileChange};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::emit;
use countersign_plan::Plan;
use countersign_plan::built::records::binding_files;
use countersign_plan::check::{FileTexts, Observed};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects};
use serde_json::{Value, json};

use super::{BASE, FILES, OVERLAY, PROD, WEB, shop};
use crate::support::git::git;
use crate::support::programs::kubectl;
use crate::team::requests::{Shop, pipeline, run_in};

const NAME: &str = "feature-more-flags";

fn plan(shop: &Shop) -> crate::support::project::CommandOutput {
    shop.project.run(&["plan", "--trusted", ".", "--requested-by", "erin"])
}

/// Edits a file, and expects that the check sees it, and takes the approved plan of it.
#[track_caller]
fn is_seen(shop: &Shop, file: &str, from: &str, to: &str) {
    shop.project.edit(file, from, to);
    shop.commit("Edited");
    shop.verify().assert_message(Code::ApprovalRequired, "no plan covers it");
    shop.project
        .run(&["plan", "--trusted", ".", "--base", "main", "--requested-by", "erin"])
        .assert_code(Code::Ok);
    shop.approve(NAME);
    shop.commit("Approved");
    shop.verify().assert_code(Code::Ok);
}

#[test]
fn a_folder_behind_a_link_is_a_part_of_the_overlay() {
    let overlay = "resources: [base]\n";
    let files = [
        ("base/kustomization.yaml", "resources: [../common]\n"),
        ("common/kustomization.yaml", BASE),
        ("common/web.yaml", WEB),
        ("overlays/prod/kustomization.yaml", overlay),
    ];
    let shop = shop(PROD, &files);
    symlink("../../base", shop.project.file("overlays/prod/base")).unwrap();
    shop.commit("A link");
    shop.git(&["branch", "--force", "main"]);
    git(&shop.project.root().join("trusted"), &["checkout", "--quiet", "--detach", "main"]);
    is_seen(&shop, "common/web.yaml", "web:1", "web:2");
}

#[test]
fn a_base_beneath_plans_is_looked_at() {
    let files = [
        ("plans/shared/kustomization.yaml", BASE),
        ("plans/shared/web.yaml", WEB),
        ("overlays/prod/kustomization.yaml", "resources: [../../plans/shared]\n"),
    ];
    is_seen(&shop(PROD, &files), "plans/shared/web.yaml", "web:1", "web:2");
}

#[test]
fn an_exempt_folder_is_one_of_the_project_and_not_a_namespace() {
    let web = WEB.replace("namespace: shop", "namespace: docs");
    let files = [FILES[0], ("base/web.yaml", web.as_str()), FILES[2]];
    let targets = format!("{PROD}\n[requests]\nexempt = [\"docs/\"]\n");
    is_seen(&shop(&targets, &files), "base/web.yaml", "web:1", "web:2");
}

#[test]
fn a_namespace_may_have_the_name_of_a_reserved_folder() {
    let web = WEB.replace("namespace: shop", "namespace: plans");
    let files = [("web.yaml", web.as_str()), ("kustomization.yaml", BASE)];
    let target = PROD.replace("overlays/prod", ".");
    is_seen(&shop(&target, &files), "web.yaml", "web:1", "web:2");
}

#[test]
fn rules_and_rendered_output_need_separate_pull_requests() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    shop.approve(NAME);
    shop.write("countersign.toml", &format!("{}\n# changed\n", shop.read("countersign.toml")));
    shop.commit("Both");
    shop.verify().assert_message(Code::NotApplyable, "changes both the configuration and a target");
}

#[test]
fn a_submodule_that_may_not_be_downloaded_is_unknown_where_something_is_built_from_it() {
    let shop = shop(PROD, &FILES);
    let other = shop.project.root().join("other");
    std::fs::create_dir(&other).unwrap();
    for (name, text) in [("kustomization.yaml", BASE), ("web.yaml", WEB)] {
        std::fs::write(other.join(name), text).unwrap();
    }
    git(&other, &["init", "--quiet"]);
    git(&other, &["add", "--all"]);
    git(&other, &["commit", "--quiet", "--message", "Other"]);
    let add =
        ["-c", "protocol.file.allow=always", "submodule", "--quiet", "add", "../other", "vendor"];
    shop.git(&add);
    // It is no part of the overlay yet.
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    shop.write("overlays/prod/kustomization.yaml", "resources: [../../vendor]\n");
    super::assert_effect_unknown(&shop, "vendor is a submodule");
    shop.commit("A submodule");
    shop.verify().assert_code(Code::ApprovalRequired);
}

#[test]
fn a_project_in_a_subfolder_sees_a_base_outside_of_it() {
    let shop = shop(PROD, &FILES);
    let mut moved =
        vec!["countersign.toml", "trust.json", "policies", ".gitattributes", "overlays"];
    moved.retain(|name| shop.project.file(name).exists());
    std::fs::create_dir(shop.project.file("infra")).unwrap();
    for name in moved {
        std::fs::rename(shop.project.file(name), shop.project.file("infra").join(name)).unwrap();
    }
    shop.write(
        "infra/overlays/prod/kustomization.yaml",
        &OVERLAY.replace("../../base", "../../../base"),
    );
    shop.commit("A subdirectory");
    shop.git(&["branch", "--force", "main"]);
    let trusted = shop.project.root().join("trusted");
    git(&trusted, &["checkout", "--quiet", "--detach", "main"]);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    shop.commit("Edited");
    let infra = shop.project.file("infra");
    let verify = ["verify", "--request", "--trusted", "../../trusted/infra"];
    run_in(&shop, &infra, &verify).assert_message(
        Code::ApprovalRequired,
        "Deployment shop/web rendered for prod/shop: no plan",
    );
}

#[test]
fn what_is_no_part_of_an_overlay_stops_no_plan() {
    let shop = shop(PROD, &FILES);
    symlink("nowhere", shop.project.file("result")).unwrap();
    symlink("base/web.yaml", shop.project.file("WEB")).unwrap();
    std::fs::create_dir(shop.project.file("clone")).unwrap();
    git(&shop.project.file("clone"), &["init", "--quiet"]);
    std::fs::write(shop.project.file("clone/a"), "a").unwrap();
    git(&shop.project.file("clone"), &["add", "--all"]);
    git(&shop.project.file("clone"), &["commit", "--quiet", "--message", "a"]);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    assert_eq!(shop.opened(NAME).effect.changes.len(), 1);
}

#[test]
fn line_ends_are_those_of_the_repository() {
    let base =
        "resources: [web.yaml]\nconfigMapGenerator: [{name: a, namespace: shop, files: [a.txt]}]\n";
    let files = [("base/kustomization.yaml", base), FILES[1], FILES[2], ("base/a.txt", "one\n")];
    let shop = shop(PROD, &files);
    shop.write(".gitattributes", &format!("{}*.txt text eol=crlf\n", shop.read(".gitattributes")));
    shop.commit("Attributes");
    shop.git(&["branch", "--force", "main"]);
    git(&shop.project.root().join("trusted"), &["checkout", "--quiet", "--detach", "main"]);
    shop.write("base/a.txt", "two\r\n");
    plan(&shop).assert_code(Code::Ok);
    assert!(!shop.read(&format!("plans/{NAME}/plan.json")).contains("\\r"));
    shop.approve(NAME);
    shop.commit("Approved");
    shop.verify().assert_code(Code::Ok);
}

#[test]
fn a_broken_base_can_be_fixed() {
    let broken = "resources: [https://example.org/web.yaml]\n";
    let files = [("base/kustomization.yaml", broken), FILES[1], FILES[2]];
    let shop = shop(PROD, &files);
    shop.write("notes.md", "Nothing of it\n");
    shop.commit("Notes");
    shop.verify().assert_code(Code::Ok);
    shop.write("base/kustomization.yaml", BASE);
    plan(&shop).assert_code(Code::Ok);
    assert_eq!(shop.opened(NAME).effect.impact.create, 1);
    crate::targets::gitops::requests::approve(&shop);
}

#[test]
fn an_overlay_without_its_kustomization_has_an_unknown_effect() {
    let files = [&FILES[..], &[("overlays/prod/extra.yaml", WEB)]].concat();
    let shop = shop(PROD, &files);
    std::fs::remove_file(shop.project.file("overlays/prod/kustomization.yaml")).unwrap();
    super::assert_effect_unknown(&shop, "overlays/prod has no kustomization.yaml");
}

#[test]
fn files_that_something_is_built_from_can_be_named() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    shop.project.run_ok(&["plan", "--trusted", ".", "-f", "base/web.yaml"]);
    assert_eq!(shop.opened(NAME).effect.changes.len(), 1);
}

#[test]
fn a_fork_is_built_once_somebody_has_read_its_commit() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    shop.approve(NAME);
    shop.commit("Approved");
    let event = shop.project.root().join("event.json");
    std::fs::write(&event, pipeline::event(&shop, "fork/web").to_string()).unwrap();
    let path = std::env::join_paths([kubectl(), "/usr/bin".into(), "/bin".into()]).unwrap();
    let variables =
        [("GITHUB_EVENT_PATH", event.to_str().unwrap()), ("PATH", path.to_str().unwrap())];
    let request = |more: &[&str]| {
        pipeline::run(&shop, &shop.path(), &variables, &[&["ci", "request"], more].concat())
    };
    let head = shop.git(&["rev-parse", "HEAD"]);
    let base = shop.git(&["rev-parse", "main"]);
    request(&[]).assert_message(Code::NotApplyable, "which comes from a fork");
    request(&["--allow", base.trim()]).assert_message(Code::NotApplyable, "--allow names");
    request(&["--allow", head.trim()]).assert_code(Code::Ok);
}

fn open_plan(shop: &Shop) -> Plan {
    Plan::open(shop.read(&format!("plans/{NAME}/plan.json")).into_bytes()).unwrap()
}

/// Stores another plan, which the planner signs.
fn replace_plan(shop: &Shop, plan: &Plan) {
    let file = |name: &str| shop.project.file(&format!("plans/{NAME}/{name}"));
    std::fs::write(file("plan.json"), plan.bytes()).unwrap();
    let planner = shop.project.machine_key("planner");
    let sealed = std::fs::read(file("planner.intoto.json")).unwrap();
    let old = Envelope::parse(&sealed).unwrap().verify(&[planner.public()]).unwrap();
    let old = Statement::<PlannerPredicate>::from_bytes(old.payload()).unwrap();
    let new = Statement { plan: plan.digest(), ..old }.to_bytes().unwrap();
    std::fs::write(file("planner.intoto.json"), seal(&new, &planner).unwrap()).unwrap();
}

#[test]
fn a_plan_that_lies_about_the_values_of_a_secret_is_refused() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    let lie = ComparedSecret {
        before: "a".repeat(64),
        after: "b".repeat(64),
        values_differ: false,
        varying_keys: BTreeSet::new(),
        unchanged_keys: BTreeSet::new(),
        becomes_random: false,
    };
    let forged = open_plan(&shop).with_findings(Vec::new(), Vec::new(), vec![lie]).unwrap();
    replace_plan(&shop, &forged);
    shop.approve(NAME);
    shop.commit("Forged");
    shop.verify().assert_message(Code::PlanStale, "is stale");
}

/// The same plan with one more built file, which has a new object of a kind of `countersign.invalid`.
fn with_record(plan: &Plan, kind: &str) -> Plan {
    let PlanDocument { proposal, effect, .. } = plan.document();
    let record = json!({"apiVersion": "countersign.invalid/v1", "kind": kind,
        "metadata": {"name": "chart"}, "application": "chart", "keys": ["sise"]});
    let file = FileChange {
        path: "_cluster/unusedvalues.countersign.invalid-chart.yaml".to_owned(),
        before: None,
        after: Some(emit::document(&record)),
    };
    let mut files = vec![file];
    files.extend_from_slice(effect.files());

    let edit = &proposal.operations[0];
    let names = ProposalMetadata::from_proposal(proposal);
    let operations = edit_proposal(names, &files, edit.replace).unwrap().operations;
    let resource = ResourceRef::from_object(&record).unwrap();
    let preview = effect.changes[0].preview.clone();
    let mut changes = plan.observed_changes();
    changes.push(ObservedChange::new(&edit.id, resource, (Value::Null, record), preview));
    let observed = Observed {
        proposal: Proposal { operations, ..proposal.clone() },
        target: effect.target.clone(),
        changes,
        content: Content::Files(FileTexts::Edited(files)),
        masking: effect.masking.clone(),
        other_objects: RelatedObjects::default(),
        related: None,
    };
    Plan::make(observed).unwrap()
}

#[test]
fn an_open_plan_with_a_list_of_unused_values_stays_valid() {
    let shop = shop(PROD, &FILES);
    shop.project.edit("base/web.yaml", "web:1", "web:2");
    plan(&shop).assert_code(Code::Ok);
    let fresh = open_plan(&shop);
    // Any other object in that file has to be built.
    let other = with_record(&fresh, "BuildInputs");
    assert_eq!(binding_files(&other.document().effect).count(), 2);

    replace_plan(&shop, &with_record(&fresh, "UnusedValues"));
    shop.approve(NAME);
    shop.commit("Approved");
    shop.verify().assert_code(Code::Ok);
}
