//! One signature of `change.json` covers a pull request, and nothing that its signer has not seen.

use countersign_core::document::source_edit::SourceKind;
use countersign_plan::Plan;
use countersign_plan::source_diff::beyond_whole_texts;
use countersign_verify::path_change::{PathChange, Version};

use super::exceptions::Office;
use super::signed_sources::{deployment, rewrite_rules, shop, with_staging};
use super::team::Team;

/// Signs as a script would, with the digests that `status` lists.
const SIGN_REQUEST: &str = r#"sign() {
  digests=$(cs -q status --requests -o json | grep -oE '"digest": ?"[0-9a-f]{64}"' | grep -oE '[0-9a-f]{64}' | sort -u | paste -sd,)
  cs approve --request "$(git branch --show-current)" --key "../$1" --digest "$digests" "${@:2}" || return
  git pull -q origin "$(git branch --show-current)"
}
"#;

/// Edits what both environments build, a plain directory, and a file that no target reads.
const EDIT_ALL: &str = "sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; sed -i s/one/two/ manifests/a.yaml; echo 'echo synced' > hook";

fn signatures(team: &Team) -> usize {
    team.ok("git ls-files 'plans/*/approvals/*'").lines().count()
}

#[track_caller]
fn assert_verified(team: &Team, pinned: &str) {
    let report = team.verify(pinned.trim(), None);
    assert!(report.passed, "{report}");
}

#[test]
fn one_signature_covers_all_environments_and_plans_once() {
    let team = with_staging();
    let start = team.ok("git rev-parse main");
    team.says(&format!("{EDIT_ALL}; check"), 11, "hook: plan one-change is not approved");
    assert_eq!(team.ok("ls plans"), "one-change\none-manifests\none-overlay\none-staging\n");
    assert_eq!(team.ok("grep -rlF '+  replicas: 3' plans"), "plans/one-change/change.json\n");
    assert!(!team.verify(start.trim(), Some("one")).passed);
    assert_eq!(team.json("cs status plans/one-change").as_array().unwrap().len(), 4);

    let shown = team.says(&format!("{SIGN_REQUEST}sign bob"), 0, "echo synced");
    assert!(shown.contains("PLAN one-change   env prod, staging"), "{shown}");
    assert_eq!(signatures(&team), 1);
    assert!(team.verify(start.trim(), Some("one")).passed);
    team.ok("check; land; git clean -qfd; cs audit");
    team.says("cs log", 0, "bob");
    assert_verified(&team, &start);

    // After a revert that is signed too, the first signature must not bring the change back.
    team.ok("git tag first; branch two; git checkout -q first^ -- base manifests; git rm -q hook; check || approve bob; check; land");
    assert_eq!(team.ok("git ls-tree --name-only main plans/ | grep -c one- || true"), "0\n");
    team.ok("git worktree add -q --detach ../trusted main; branch again; git checkout -q first -- .; save");
    team.says("cs verify --request --trusted ../trusted", 12, "was already used");
    assert!(!team.verify(start.trim(), Some("again")).passed);
    assert_verified(&team, &start);
}

#[test]
fn a_change_is_not_signed_by_a_script_that_names_only_some_of_its_plans() {
    let team = with_staging();
    team.ok(&format!("{EDIT_ALL}; check || true"));
    let sign = "cs approve --request one --key ../bob --digest $(sha256sum plans/one-change/change.json | cut -c 1-64)";
    assert_ne!(team.run(sign).0, 0);
    team.ok("git pull -q origin one");
    assert_eq!(signatures(&team), 0);
}

#[test]
fn the_audit_and_the_verifier_take_the_same_change_for_a_plan() {
    let team = Team::new("", &[]);
    let start = team.ok("git rev-parse main");
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan --base main; approve bob; mkdir plans/two-change
        sed s/one-change/two-change/ plans/one-change/change.json > plans/two-change/change.json
        save; git switch -q main; git merge -q --no-ff -m Merge one; git push -q origin main; cs audit");
    assert_verified(&team, &start);

    // A copy in another directory could leave a rejection behind.
    team.ok("git rm -qr plans/two-change; git mv plans/one-change plans/moved-change
        git commit -q --amend -m Merge; git push -qf origin main");
    team.says("cs audit", 11, "manifests/a.yaml");
    assert!(!team.verify(start.trim(), None).passed);
}

#[test]
fn an_auto_approved_edit_does_not_stand_in_for_half_of_a_change() {
    let office = Office::new("", &[], "");
    office.ok("sed -i s/slow/fast/ {manifests,staging}/web.yaml; planned; approve bob; verify
        git rm -qr plans/one-apps; git checkout -q main -- staging; bump staging 2");
    let (code, said) = office.run("verify");
    assert!(code != 0 && said.contains("signs another diff"), "{said}");

    let said = office.says("land", 13, "countersign plan --base");
    assert!(!said.contains("Recorded plans/one-"), "{said}");
}

#[test]
fn no_plan_of_a_change_gets_a_receipt_if_another_was_merged_differently() {
    let office = Office::new("", &[], "");
    office.ok("sed -i s/slow/fast/ {manifests,staging}/web.yaml; planned; approve bob
        sed -i s/fast/other/ manifests/web.yaml");
    let said = office.says("land", 13, "on a new branch, run `countersign plan --base");
    assert!(!said.contains("Receipt") && !said.contains("pull request's branch"), "{said}");
}

#[test]
fn a_new_policy_directory_is_signed_for_every_environment() {
    let office = Office::new("[environments.staging]\npaths = [\"/staging/\"]\n", &[], "");
    office.ok("git mv policies rules; sed -i '/^bundles/s/policies/rules/' countersign.toml
        check || approve bob; check; land; cs audit");
    assert_verified(&office, "start");
}

#[test]
fn a_change_with_a_diff_that_no_plan_shows_is_not_signed() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan --base main; save");
    let honest = team.read("plans/one-change/change.json");
    let hidden = r#"{"after":"file","before":null,"content":{"placedHunks":[{"lines":["+evil\n"],"place":[]}]},"path":"hook"},"#;
    for (forged, reason) in [
        (
            honest.replace("\"sources\":[", &format!("\"sources\":[{hidden}")),
            "no plan shows its diff of hook",
        ),
        (honest.replace("value: two", "value: evil"), "is not the one in plan one"),
    ] {
        team.write("plans/one-change/change.json", &forged);
        team.says("approve bob", 14, reason);
    }
}

#[test]
fn a_line_that_was_approved_in_one_section_does_not_pass_in_another() {
    let section = |name: &str, n: u32| {
        format!("[{name}]\nhost={name}\nretries={n}\nwipe=false\nworkers={n}\n")
    };
    let team = Team::new("", &[("sync.ini", &(section("staging", 1) + &section("prod", 5)))]);
    team.ok("sed -i 4s/false/true/ sync.ini; check || approve bob; check");
    team.ok("branch tune; sed -i 's/=1/=2/; s/=5/=1/' sync.ini; check || approve bob; land");
    team.ok("git worktree add -q --detach ../trusted main; branch again; git checkout -q one -- plans/one-change; sed -i 9s/false/true/ sync.ini; save");
    team.says("cs verify --request --trusted ../trusted", 13, "sync.ini");
}

#[test]
fn an_approval_survives_a_change_of_another_field_on_main() {
    for file in ["base/web.yaml", "manifests/plain.yaml"] {
        let team = with_staging();
        team.write("manifests/plain.yaml", &deployment("plain"));
        rewrite_rules(&team, "true");
        let start = team.ok("git rev-parse main");
        team.ok(&format!(
            "sed -i 's/replicas: 2/replicas: 3/' {file}; check || approve bob; check"
        ));
        team.ok(&format!("branch two; sed -i 's/name: main/name: app/' {file}; check || approve bob; land; git clean -qfd"));
        team.ok("git switch -q one; git merge -q -m Update main; check");
        team.says("land", 0, "Receipt");
        team.ok("git clean -qfd; cs audit --rebuild");
        assert_verified(&team, &start);
        if file.starts_with("manifests") {
            team.ok("branch undo; cs plan --undo plans/one-*manifests --edit");
            assert_eq!(team.read(file), deployment("plain").replace("name: main", "name: app"));
        }
    }
}

#[test]
fn an_approval_does_not_survive_if_policies_deny_the_merged_object() {
    let policy = r#"package both

deny contains {"msg": "three replicas of app", "change": change.id} if {
    some change in input.effect.changes
    change.after.spec.replicas == 3
    change.after.spec.template.spec.containers[0].name == "app"
}
"#;
    let team = with_staging();
    team.write("policies/both.rego", policy);
    rewrite_rules(&team, "true");
    team.ok("sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; check || approve bob; check");
    team.ok("branch two; sed -i 's/name: main/name: app/' base/web.yaml; check || approve bob; land; git clean -qfd");
    team.ok("git worktree add -q --detach ../trusted main; git switch -q one; git merge -q -m Update main");
    team.says("cs verify --request --trusted ../trusted", 13, "is stale");
}

#[test]
fn an_emergency_counts_only_where_its_signer_is_allowed_one() {
    let team = with_staging();
    rewrite_rules(
        &team,
        "cs trust add bob --key ../bob.pub --role on-call; cs trust emergency prod --role on-call 2> ../advice",
    );
    team.says("cat ../advice", 0, "countersign trust emergency staging --role on-call");
    let emergency = format!(
        "{SIGN_REQUEST}sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; check || sign bob --emergency --reason down; check"
    );
    team.says(&emergency, 11, "plan one-staging is not approved");

    rewrite_rules(&team, "cs trust emergency staging --role on-call");
    let start = team.ok("git rev-parse main");
    team.says(&emergency, 0, "EMERGENCY");
    assert_eq!(signatures(&team), 1);
    team.ok("land; git clean -qfd");
    assert_verified(&team, &start);
    team.says("cs status", 0, "bob alone approved plans/one-staging");
    team.ok("branch review; digests=$(sha256sum plans/one-*/plan.json | cut -c 1-64 | paste -sd,)
        for who in alice bob; do cs approve plans/one-change --key ../$who --digest $digests; done; land");
    assert!(!team.ok("cs status").contains("EMERGENCY"));
}

#[test]
fn paths_says_whose_quorum_a_file_needs() {
    let team = with_staging();
    rewrite_rules(
        &team,
        r#"printf '[environments.staging]\npaths = ["/staging", "/hooks/staging"]\n' >> countersign.toml
        cs trust quorum prod --require approver=2"#,
    );
    let start = team.ok("git rev-parse main");
    team.ok(
        "mkdir hooks; echo one > hooks/staging; check || approve bob; check; land; git clean -qfd",
    );
    team.says("branch two; echo one > hooks/other; check || approve bob; check", 11, "hooks/other");
    assert!(!team.verify(start.trim(), Some("two")).passed);
    // No pattern names the plain directory of prod, so staging signs it too.
    team.ok("branch three; sed -i s/one/two/ manifests/a.yaml; check || true; grep -q '\"staging\"' plans/three-change/change.json");
}

#[test]
fn a_rule_change_is_a_change_like_any_other() {
    let team = with_staging();
    let start = team.ok("git rev-parse main");
    team.ok(&format!(
        "{SIGN_REQUEST}cs trust renew --days 90; check || sign bob; check; land; git clean -qfd"
    ));
    assert_eq!(signatures(&team), 1);
    team.ok("branch two; echo one > hook; check || approve bob; land; cs audit");
    assert_verified(&team, &start);
}

#[test]
fn a_p256_key_signs_a_change() {
    let team = Team::new("", &[]);
    rewrite_rules(
        &team,
        "ssh-keygen -q -t ecdsa -N '' -f ../dave; cs trust add dave --key ../dave.pub --role approver",
    );
    let start = team.ok("git rev-parse main");
    team.ok("sed -i s/one/two/ manifests/a.yaml; check || approve dave; check; land");
    assert_verified(&team, &start);
}

/// Starts a publisher whose renderers create the file `../built`. Returns the command for a round.
fn start_watched_publisher(team: &Team) -> &'static str {
    let publish = "PATH=$PWD/../spy:$PATH cs publish --from ../remote --to ../published";
    team.ok(&format!(
        r#"git init -q --bare ../published; mkdir ../spy
        for tool in kubectl kustomize; do
          printf '#!/bin/sh\ncase "$1" in version) ;; *) echo >> %s/../built;; esac\nexec %s "$@"\n' "$PWD" "$(command -v $tool)" > ../spy/$tool
        done; chmod +x ../spy/*
        {publish} --start $(git rev-parse main) --trust-digest $(sha256sum trust.json | cut -c 1-64); rm -f ../built"#
    ));
    publish
}

#[test]
fn the_publisher_builds_nothing_on_a_revoked_approval() {
    let team = shop("");
    let publish = start_watched_publisher(&team);
    team.ok("sed -i s/w1/w2/ overlay/kustomization.yaml; cs plan --base main; approve bob; merge");
    team.ok("cs trust revoke $(ssh-keygen -lf ../bob.pub | cut -d ' ' -f 2); save; git push -q origin main");
    team.says(publish, 11, "is revoked");
    assert!(!team.path("../built").exists());
}

#[test]
fn people_can_sign_the_revocation_of_their_key_together_with_another_file() {
    let team = shop("");
    let publish = start_watched_publisher(&team);
    team.ok("cs trust revoke $(ssh-keygen -lf ../bob.pub | cut -d ' ' -f 2); echo '* @carol' >CODEOWNERS");
    team.ok("cs plan --base main; approve bob; merge");
    team.says(publish, 2, "Published");
}

#[test]
fn plans_that_were_signed_before_any_check_pass_the_verifier() {
    let team = shop("");
    let start = team.ok("git rev-parse main");
    team.ok(
        "sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; check; land; git clean -qfd",
    );
    assert_verified(&team, &start);
    team.ok("branch two; echo '# Reviewed' >> countersign.toml; cs plan; approve bob; approve carol; check; land");
    assert_verified(&team, &start);
}

#[test]
fn the_publisher_builds_on_a_plan_of_whole_texts_only_if_they_match() {
    let team = shop("");
    rewrite_rules(
        &team,
        r"sed -i 's/^edition = 2/sign-sources = true\napprove-rule-changes = true/' countersign.toml",
    );
    let publish = start_watched_publisher(&team);
    team.ok("sed -i s/w1/w2/ overlay/kustomization.yaml; sed -i s/one/two/ manifests/a.yaml; cs plan --base main; approve bob");
    team.says(
        &format!("sed -i s/two/evil/ manifests/a.yaml; merge; {publish}"),
        11,
        "manifests/a.yaml",
    );
    assert!(!team.path("../built").exists());
    team.says(
        &format!("sed -i s/evil/two/ manifests/a.yaml; save; git push -q origin main; {publish}"),
        2,
        "Published",
    );
    assert!(team.path("../built").exists());
}

#[test]
fn a_push_that_changes_no_known_object_can_be_kept() {
    let remote_base =
        "echo 'components: [https://127.0.0.1:9/shop/more.git]' >> overlay/kustomization.yaml";
    for edit in ["echo 'echo synced' > hook", remote_base] {
        let team = shop("");
        let publish = start_watched_publisher(&team);
        team.says(&format!("git tag before; {edit}; merge; {publish}"), 11, "plan --base");
        team.says("branch keep; cs plan --base before; check", 11, "required approvals");
        team.ok("approve bob; check; land");
        team.says(publish, 2, "Published");
    }
}

#[test]
fn an_unsigned_revision_does_not_hold_back_the_signed_version() {
    let team = shop("");
    let publish = start_watched_publisher(&team);
    let signed = team.ok("sed -i s/one/two/ manifests/a.yaml; (check || approve bob) >/dev/null 2>&1; git rev-parse HEAD");
    team.ok("sed -i s/two/evil/ manifests/a.yaml; save; cs plan --base main; save
        mkdir -p plans/one-change/approvals; echo {} > plans/one-change/approvals/x.json; save
        git push -q origin HEAD:main");
    team.says(publish, 11, &format!("Published {}", signed.trim()));
}

#[test]
fn a_receipt_of_an_unbuilt_plan_vouches_for_no_other_text() {
    let team = shop("");
    team.ok("git tag before; echo '# Decoy' >> overlay/kustomization.yaml; cs plan --name decoy
        mv plans ../decoy; git checkout -q .
        echo 'components: [https://127.0.0.1:9/shop/more.git]' >> overlay/kustomization.yaml
        cs plan; approve bob; land; cs audit");
    assert_verified(&team, &team.ok("git rev-parse before"));
    team.ok("git checkout -q before -- overlay; sed -i s/w1/evil/ overlay/kustomization.yaml
        cp -r ../decoy/* plans; git add -A
        git tag forged $(git commit-tree -m Merge -p before -p main $(git write-tree))");
    team.says("cs audit --branch forged", 11, "uncovered");
}

#[test]
fn an_approval_that_has_kept_a_push_is_used_up() {
    for edit in ["echo 'echo synced' > hook", "sed -i s/one/two/ manifests/a.yaml"] {
        let team = shop("");
        team.ok(&format!(
            "git tag before; {edit}; merge
            branch keep; cs plan --base before; approve bob; land; git tag kept
            branch back; rm -f hook; git checkout -q before -- manifests; git rm -rq plans
            check || approve bob; land; git tag reverted
            branch again; {edit}; git checkout -q kept -- plans"
        ));
        team.says("land || true", 0, "already");
        team.says("cs audit --since reverted", 11, "uncovered");
    }
}

#[test]
fn a_manifest_that_is_listed_as_not_deployed_keeps_its_signed_text() {
    let team = shop("");
    rewrite_rules(&team, r#"sed -i 's/^not-deployed = \[/&"a.yaml", /' countersign.toml"#);
    team.ok("sed -i s/one/two/ manifests/[ab].yaml; check || approve bob; check");
    team.says(
        "echo '# {\"$imagepolicy\": \"a:b\"}' >> manifests/a.yaml; check",
        11,
        "not approved",
    );
}

#[test]
fn the_publisher_builds_nothing_before_it_is_signed() {
    let team = shop("");
    let publish = start_watched_publisher(&team);
    team.says(&format!("sed -i s/w1/w2/ overlay/kustomization.yaml; save; git push -q origin HEAD:main; {publish}"), 11, "overlay/kustomization.yaml");
    assert!(!team.path("../built").exists());
    team.says(
        &format!("cs plan --base main; approve bob; git push -q origin HEAD:main; {publish}"),
        2,
        "Published",
    );
    assert!(team.path("../built").exists());
}

#[test]
fn without_the_edition_the_files_of_earlier_releases_are_written() {
    let team = shop("");
    rewrite_rules(&team, "sed -i 's/^edition = 2/sign-sources = true/' countersign.toml");
    team.ok(&format!("{EDIT_ALL}; check || approve bob; check"));
    assert_eq!(team.ok("ls plans"), "one-manifests\none-other-files\none-overlay\none-staging\n");
    team.ok("! grep -rE 'placedHunks|inChange|\"rules\":4' plans");
}

#[test]
fn a_change_that_lists_itself_hides_no_plan_from_its_signer() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/one/two/ manifests/a.yaml; check || true");
    let unseen = format!(
        r#""one-change":{{"class":"mutating","digest":"{}","environment":"prod","target":"manifests"}}"#,
        "1".repeat(64)
    );
    let forged = team
        .read("plans/one-change/change.json")
        .replace("}},\"project\"", &format!("}},{unseen}}},\"project\""));
    assert!(forged.contains(&unseen));
    team.write("plans/one-change/change.json", &forged);
    team.run(&format!("{SIGN_REQUEST}save; git push -q origin HEAD; sign bob"));
    assert_eq!(team.ok("git ls-files plans/one-change"), "plans/one-change/change.json\n");
}

#[test]
fn whoever_plans_other_paths_with_their_own_key_is_their_author() {
    let team = Team::new("", &[]);
    rewrite_rules(&team, "cs trust quorum prod --require approver=1");
    team.says("echo one > hook; cs plan --base main; approve alice", 1, "would not count");
    team.says("rm plans/one-change/planner.intoto.json; approve alice", 14, "planner");
}

#[test]
fn a_rejection_of_other_paths_outlasts_the_edit_of_a_target() {
    let team = Team::new("", &[]);
    team.ok("echo one > hook; check || cs reject --request one --key ../bob --reason No; git pull -q origin one");
    team.says("sed -i s/one/two/ manifests/a.yaml; check", 12, "bob rejected");
    team.says("later 1; approve bob; check", 0, "may be merged");
}

#[test]
fn a_direct_apply_takes_no_further_edit_for_a_newer_base() {
    let team = Team::new("", &[("manifests/web.yaml", &deployment("web"))]);
    team.ok(
        "sed -i 's/replicas: 2/replicas: 3/' manifests/web.yaml; cs plan --base main; approve bob",
    );
    team.says(
        "sed -i s/web:1.0/evil:1/ manifests/web.yaml; cs apply plans/one --trusted .",
        13,
        "edited again",
    );
    team.says("cs apply plans/one-change --trusted .", 64, "name one of them: plans/one");
}

#[test]
fn people_with_roles_in_different_environments_each_sign_once() {
    let team = with_staging();
    rewrite_rules(&team, "ssh-keygen -q -t ed25519 -N '' -f ../dave; cs trust add dave --key ../dave.pub --role developer
        cs trust quorum staging --require developer=1");
    let said = team.says(&format!("{EDIT_ALL}; check || approve bob; check"), 11, "1 × developer");
    assert!(!said.contains("do not count"), "{said}");
    team.says("approve dave; check", 0, "may be merged");
    assert_eq!(signatures(&team), 2);
}

#[test]
fn a_diff_is_not_hidden_because_its_path_ends_like_a_file_of_the_plan() {
    let team = Team::new("", &[]);
    team.ok("sed -i s/one/two/ manifests/a.yaml; cs plan --base main");
    let mut plan = Plan::open(team.read("plans/one/plan.json").into()).unwrap().document().clone();
    let file = plan.effect.files()[0].clone();
    let [before, after] = [file.before, file.after]
        .map(|text| Some(Version { kind: SourceKind::File, bytes: text?.into() }));
    let mut edit =
        PathChange { path: "manifests/a.yaml".to_owned(), before, after }.edit_by_digests();
    plan.proposal.sources = vec![edit.clone()];
    assert!(beyond_whole_texts(&plan).is_empty());
    edit.path = "other/manifests/a.yaml".to_owned();
    plan.proposal.sources.push(edit.clone());
    assert!(beyond_whole_texts(&plan).contains(&&edit));
}

#[test]
fn the_review_of_an_emergency_does_not_sign_a_change_with_an_unseen_plan() {
    let team = Team::new("", &[]);
    rewrite_rules(&team, "cs trust emergency prod --role approver");
    team.ok("sed -i s/one/two/ manifests/a.yaml; echo one > hook; check || ACCEPT='--emergency --reason down' approve carol; land");
    let review = "cs approve plans/one-change --key ../bob --digest $(sha256sum plans/*/{plan,change}.json | cut -c 1-64 | paste -sd,)";
    let (code, said) = team.run(&format!("branch review; mv plans/one ../unseen; {review}"));
    assert_ne!(code, 0, "{said}");
    team.ok("mv ../unseen plans/one; save");
    assert_eq!(signatures(&team), 1);
    team.ok(&format!("{review}; save"));
    assert_eq!(signatures(&team), 2);
}
