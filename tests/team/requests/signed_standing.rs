//! With signed sources, a standing approval covers only values that are replaced, and whose whole
//! effect is a covered change.

use super::signed_sources::{rewrite_rules, shop};
use super::team::Team;

fn shop_with_standing_approval() -> Team {
    let team = shop("");
    rewrite_rules(&team, "echo '  # tag: w1' >> overlay/kustomization.yaml
        cs standing create images --env prod --until $(date -u -d '9 days' +%F) --object 'apps/Deployment/*/*' --image-tags --class disruptive --flag unpinned-image
        cs standing sign images --key ../bob --digest $(sha256sum standing-approvals/images/standing.json | cut -c 1-64)");
    team
}

const NEW_TAG: &str = "sed -i 's/newTag: w1/newTag: w2/' overlay/kustomization.yaml";

#[test]
fn a_replaced_tag_of_an_overlay_needs_nobody() {
    let team = shop_with_standing_approval();
    team.says(
        &format!("{NEW_TAG}; sed -i s/a1/a2/ overlay/kustomization.yaml; check"),
        0,
        "under auto-approval rule images",
    );
    team.says("land; cs audit --rebuild", 0, "auto-approval rule images");
}

#[test]
fn a_plan_that_only_the_ledger_has_is_found_by_the_name_in_the_log() {
    let team = shop_with_standing_approval();
    rewrite_rules(&team, "sed s/web/plain/ base/web.yaml > manifests/plain.yaml");
    team.ok("sed -i s/:1.0/:1.1/ manifests/plain.yaml; check; land");
    let log = team.ok("cs log");
    let name = log.split_whitespace().find(|word| word.starts_with("standing-")).expect(&log);
    team.says(&format!("cs review plans/{name}"), 0, ":1.1");
    team.says(&format!("cs log plans/{name}"), 0, "1 receipt");
    rewrite_rules(&team, "sed -i 's/replicas: 2/replicas: 3/' manifests/plain.yaml");
    team.says(&format!("branch two; cs plan --undo plans/{name} --edit; git diff"), 0, ":1.0");
    assert!(team.read("manifests/plain.yaml").contains("replicas: 3"));
    team.ok(&format!("test ! -e plans/{name}"));
    team.says("cs review plans/standing-000000000000", 1, "cannot be opened");
}

#[test]
fn a_covered_edit_beside_commits_that_cancel_out_gets_the_advice_to_squash() {
    let team = shop_with_standing_approval();
    for file in ["base/web.yaml", "overlay/kustomization.yaml"] {
        let edit = format!(
            "branch one; echo '#' >> {file}; save; git checkout -q main {file}; {NEW_TAG}; check"
        );
        team.says(&edit, 0, "Squash this pull request");
    }
}

#[test]
fn nothing_can_be_added_to_a_covered_edit() {
    let team = shop_with_standing_approval();
    for (edit, reason) in [
        (
            "sed -i 's/# tag: w1/# tag: w2/' overlay/kustomization.yaml",
            "the edit in line 7 of overlay/kustomization.yaml is not that of a covered field",
        ),
        (
            "echo '# more' >> base/web.yaml",
            "base/web.yaml has more edits than values that are replaced",
        ),
        (
            "sed -i s/web:1.0/web:w2/ base/web.yaml",
            "line 12 of base/web.yaml is not that of a covered field",
        ),
        ("chmod +x base/web.yaml", "base/web.yaml has more edits"),
        ("echo x > overlay/.argocd-source.yaml", "overlay/.argocd-source.yaml"),
        ("echo x > hook", "hook: plan one-change is not approved"),
    ] {
        team.says(&format!("branch one; {NEW_TAG}; {edit}; check"), 11, reason);
    }
}

#[test]
fn a_comment_cannot_be_added_to_a_covered_edit_of_a_plain_folder() {
    let team = shop_with_standing_approval();
    rewrite_rules(&team, "sed s/web/plain/ base/web.yaml > manifests/plain.yaml");
    team.says("sed -i s/:1.0/:1.1/ manifests/plain.yaml; check", 0, "under auto-approval rule");
    team.says(
        "sed -i 's/:1.1/:1.1 # {\"$imagepolicy\": \"any\"}/' manifests/plain.yaml; check",
        11,
        "has more edits",
    );
}

#[test]
fn a_word_in_a_comment_is_not_called_the_value_of_a_key() {
    let team = shop_with_standing_approval();
    rewrite_rules(&team, "(echo '# one'; sed s/web/plain/ base/web.yaml) > manifests/plain.yaml");
    let edit = "sed -i -e s/:1.0/:1.1/ -e 's/# one/# two/' manifests/plain.yaml; check";
    team.says(edit, 11, "a word that is not the value of a key changes in line 1");
}

#[test]
fn a_queue_can_have_a_bots_edit_and_an_approved_one_in_one_file() {
    let team = shop_with_standing_approval();
    team.ok(
        "sed -i 's/newTag: a1/newName: other/' overlay/kustomization.yaml; check || approve bob",
    );
    team.ok(&format!("git worktree add -q --detach ../trusted main; branch bot; {NEW_TAG}; save; git merge -q -m Both one"));
    team.says("cs verify --request --trusted ../trusted", 0, "under auto-approval rule images");
    team.says("land; cs audit --rebuild", 0, "one-overlay");
}

#[test]
fn the_publisher_passes_a_pushed_tag_of_an_overlay_and_nothing_beside_it() {
    let team = shop_with_standing_approval();
    let publish = "cs publish --from ../remote --to ../published";
    let push = format!("save; git push -q origin HEAD:main; {publish}");
    team.ok(&format!(
        "git init -q --bare ../published
        {publish} --start $(git rev-parse main) --trust-digest $(sha256sum trust.json | cut -c 1-64)"
    ));
    team.says(&format!("{NEW_TAG}; {push}"), 2, "Published");
    team.says(
        &format!("sed -i 's/: w[12]/: w3/' overlay/kustomization.yaml; {push}"),
        11,
        "is not that of a covered field",
    );
}

#[test]
fn a_new_rule_reaches_only_the_files_and_keys_of_its_objects() {
    let team = shop("");
    rewrite_rules(&team, "sed s/web/plain/ base/web.yaml > manifests/plain.yaml");
    let create =
        "cs standing create --env prod --until $(date -u -d '9 days' +%F) --class disruptive";
    for (name, file, other) in
        [("plain", "/manifests/plain.yaml", "/base"), ("web", "/base/web.yaml", "/manifests")]
    {
        let command =
            format!("{create} {name} --object apps/Deployment/shop/{name} --field '/**/image'");
        let shown = team.says(&command, 0, file);
        assert!(!shown.contains(other) && !shown.contains("WIDE"), "{shown}");
    }
    let misspelled = format!("{create} typo --object apps/Deployment/shop/wbe --image-tags");
    team.says(&misspelled, 0, "check the spelling of --object");
    team.says(
        &format!("{create} wide --object 'apps/Deployment/*/*' --field /spec/paused"),
        0,
        "WIDE",
    );
    assert!(team.run("cs doctor").1.contains("countersign-verify accepts any word under any key"));
    let narrow = "narrow --object 'apps/Deployment/*/*' --field /spec/paused --source-path /base/ --source-key paused";
    let shown = team.says(&format!("{create} {narrow}"), 0, "/base/");
    assert!(!shown.contains("WIDE"), "{shown}");
}

#[test]
fn a_rebased_pull_request_of_a_batch_is_published_whole() {
    let team = shop_with_standing_approval();
    rewrite_rules(&team, r#"printf '\n[requests]\nrecords = "ref"\n' >> countersign.toml"#);
    let functions = r#"publish() { cs publish --from ../remote --to ../published "$@"; }
        signed() {
          check || true; git clean -qfd
          digests=$(cs -q status --requests -o json | jq -r --arg name "$1" '[.[] | select(.branch == $name).digest] | join(",")')
          cs -q approve --pr "$1" --key ../bob --digest "$digests" --acknowledge "$ACKNOWLEDGE"
        }"#;
    // The rule would admit the first commit alone, and then the signed plan would not fit the second.
    team.ok(&format!(
        "{functions}
        base=$(git rev-parse main); git init -q --bare -b main ../published
        publish --start $base --trust-digest $(sha256sum trust.json | cut -c 1-64)
        {NEW_TAG}; save; sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; signed one
        branch two; sed -i s/one/two/ manifests/a.yaml; signed two
        git switch -q main; git merge -q --ff-only one; git cherry-pick two; git push -q origin main
        cs ci merged --base $base"
    ));
    team.says(&format!("{functions}\npublish"), 2, "");
    assert_eq!(team.ok("git -C ../published rev-parse main"), team.ok("git rev-parse main"));
}
