//! Approvers learn why they sign, what has become of each decision, and what has changed since their own.

use super::exceptions::{Office, deployment};
use super::team::{MODULE, Team, config_map};
use super::unsigned::with_sign_from;

/// `sign PERSON` approves the pull request of the current branch.
pub(crate) const SIGN: &str = r#"
sign() {
  name=$(git branch --show-current)
  digests=$(cs -q status --requests -o json | jq -r --arg name "$name" '[.[] | select(.branch == $name).digest] | join(",")')
  cs approve --pr "$name" --key "../$1" --digest "$digests" --acknowledge "$ACKNOWLEDGE" "${@:2}"
}
"#;

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data, namespace: shop}\n\
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";

/// Records are in refs, there is no `sign-from`, and a loss of data needs two people. Carol is the author.
pub(crate) fn team_with_refs() -> Team {
    let web = deployment("web");
    let team = Team::new("", &[("manifests/web.yaml", &web), ("manifests/claim.yaml", CLAIM)]);
    super::signed_sources::rewrite_rules(
        &team,
        r#"printf '\n[requests]\nrecords = "ref"\n' >> countersign.toml
        sed -i 's/"owner": "alice"/"owner": "carol"/' trust.json
        cs trust quorum prod --require approver=1; cs trust quorum prod --from data-loss --require approver=2"#,
    );
    team
}

fn comment(team: &Team) -> String {
    team.read("../comment").replace('`', "")
}

#[track_caller]
fn assert_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        (_, rest) =
            rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing or early: {text}"));
    }
}

#[test]
fn the_comment_status_and_approve_say_one_sentence() {
    let team = team_with_refs();
    team.says("rm manifests/claim.yaml; check", 10, "data_loss");
    let verdict = "Needs 2 signatures (alice and bob), because it deletes PersistentVolumeClaim shop/data in prod, and the plan does not show that its data is kept.";
    let text = comment(&team);
    assert!(text.lines().nth(1).unwrap().contains("DATA-LOSS"), "{text}");
    assert_order(
        &text,
        &["- **DATA-LOSS**", verdict, "<details>", "settings.json", "sha256", "</details>"],
    );
    assert!(text.contains("Missing: 2 approvers (alice and bob)."), "{text}");
    assert_eq!(text.matches("countersign approve").count(), 1, "{text}");
    team.says("git clean -qfd; cs status --requests", 0, verdict);
    team.says(&format!("{SIGN}sign bob --accept data_loss"), 0, verdict);

    let verdict =
        "Needs 1 more signature (alice), because it deletes PersistentVolumeClaim shop/data";
    team.says("check", 10, "data_loss");
    assert_order(&comment(&team), &[verdict, "- Approved by bob."]);
    team.says("git clean -qfd; cs status --requests", 0, verdict);

    let verdict = "Not to be merged, because alice rejected it.";
    team.says(
        "cs reject --pr one --key ../alice --reason 'the orders'; check",
        12,
        "alice rejected",
    );
    let text = comment(&team);
    assert_order(&text, &[verdict, "- Rejected by alice: “the orders”", "- Approved by bob."]);
    assert!(!text.contains("approval_invalid"), "{text}");
    team.says("git clean -qfd; cs status --requests", 0, verdict);
    team.says(&format!("{SIGN}sign alice --accept data_loss"), 0, verdict);
    team.ok("check");
    assert_order(
        &comment(&team),
        &["may be merged", "The rejection by alice is withdrawn: “the orders”"],
    );
}

#[test]
fn under_sign_from_the_verdict_names_the_change_that_needs_people() {
    let team = with_sign_from("prod staging");
    for (name, edit, reason) in [
        ("script", "echo true > deploy.sh", "no declared target shows an effect of editing deploy.sh"),
        (
            "rules",
            "echo '# more' >> countersign.toml",
            "it edits countersign.toml, which can change who approves or what is checked",
        ),
        (
            "notes",
            "echo more > manifests/notes.txt",
            "in prod, the effect of File notes.txt is not fully known",
        ),
        (
            "kind",
            "echo '{apiVersion: example.com/v1, kind: Wipe, metadata: {name: all, namespace: shop}}' > manifests/new.yaml",
            "in prod, Wipe.example.com shop/all is new, and no rule confirms that what its controller will do is harmless",
        ),
        (
            "open",
            "echo '{apiVersion: a.example/v1, kind: Any, metadata: {name: a, namespace: shop}}' > manifests/any.yaml
            echo '{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: shop}, spec: {rules: [{host: shop.example}]}}' > manifests/new.yaml",
            "in prod, Ingress shop/web has the flag exposure (reachable from more",
        ),
    ] {
        team.says(&format!("branch {name}; {edit}; check"), 11, "");
        let text = comment(&team);
        assert!(text.contains(&format!("because {reason}")), "{text}");
        // Environments with the same quorum share one plan of the rules.
        assert!(!text.contains("CONFIGURATION** in"), "{text}");
        team.says("git clean -qfd; cs status --requests", 0, reason);
    }
}

#[test]
fn nobody_is_asked_to_sign_what_has_to_be_split() {
    let team = with_sign_from("prod staging");
    let edits = "sed -i s/w1/w2/ overlay/kustomization.yaml; echo '# more' >> countersign.toml";
    team.says(&format!("{edits}; check"), 16, "split it");
    let text = comment(&team);
    let verdict = "Needs two pull requests";
    assert!(text.contains(verdict) && !text.contains("To read and sign"), "{text}");
    team.says(
        "git clean -qfd; cs status --requests",
        0,
        &format!("{verdict}, because it changes a target and also countersign.toml"),
    );
}

#[test]
fn an_environment_that_cannot_be_shown_unchanged_is_named() {
    let team = with_sign_from("prod staging");
    let module =
        format!("mkdir infra; touch infra/main.tf; printf '\\n{MODULE}' >> countersign.toml");
    super::signed_sources::rewrite_rules(&team, &module);
    // The overlay of prod overrides the tag.
    team.says("sed -i s/web:1.0/web:1.1/ base/web.yaml; check", 11, "");
    let reason = "base/web.yaml also concerns prod, where its effect on target infra is unknown";
    assert!(comment(&team).contains(reason), "{}", comment(&team));
}

#[test]
fn a_returning_signer_first_sees_what_has_changed() {
    let team = team_with_refs();
    team.says("sed -i 's/replicas: 2/replicas: 5/' manifests/web.yaml; check", 11, "");
    assert!(!team.ok(&format!("git clean -qfd; {SIGN}sign bob")).contains("since your approval"));

    // Another merge changes the same object, which is not this pull request's doing.
    team.ok("branch other; sed -i s/slow/fast/ manifests/web.yaml; merge; git switch -q one; git merge -q main");
    team.write("manifests/b.yaml", &config_map("b"));
    team.says("sed -i 's/replicas: 5/replicas: 6/' manifests/web.yaml; check", 11, "");
    let ended = "The approval by bob no longer counts, because Deployment shop/web and 1 more changed after it was given.";
    assert!(comment(&team).contains(ended), "{}", comment(&team));

    // Without a digest, nothing is signed. Only bob has an approval to compare with.
    let (_, for_alice) = team.run("git clean -qfd; cs approve --pr one --key ../alice");
    assert!(for_alice.contains(ended) && !for_alice.contains("since your approval"), "{for_alice}");
    let (_, for_bob) = team.run("cs approve --pr one --key ../bob");
    let differences = [
        "Changed since your approval at",
        "/spec/replicas: you signed 5, now 6",
        "ConfigMap shop/b in prod",
        "is now created too",
        "no longer adds:   replicas: 5",
        "now adds:   replicas: 6",
        ended,
        "2 -> 6",
    ];
    assert_order(&for_bob, &differences);
    assert!(!for_bob.split_once(ended).unwrap().0.contains("fast"), "{for_bob}");

    // Whoever can push puts the new plans beside the old signature, as if bob had signed those.
    team.ok(r#"ref=$(git for-each-ref --format='%(refname)' refs/countersign-requests); tip=$(git rev-parse $ref)
        export GIT_INDEX_FILE=../index; git read-tree $tip
        git ls-tree -r $tip^ | grep /approvals/ | git update-index --index-info
        forged=$(git commit-tree -m Approve $(git write-tree))
        git push -qf origin $(git commit-tree -m Plan -p $forged $tip^{tree}):$ref"#);
    let (_, for_bob) = team.run("cs approve --pr one --key ../bob");
    assert!(for_bob.contains("cannot be found in this pull request"), "{for_bob}");
}

#[test]
fn an_approval_on_a_branch_does_not_end_without_a_word() {
    let office = Office::new("", &[], "");
    office.says("bump manifests 2; check", 11, "");
    office.ok(&format!("git clean -qfd; {SIGN}sign bob; git pull -q origin one"));
    office.says("bump manifests 3; check", 11, "");
    let ended = "The approval by bob no longer counts, because Deployment shop/web changed";
    assert!(comment(&office).contains(ended), "{}", comment(&office));
    office.says(
        &format!("{SIGN}sign bob"),
        0,
        r#"you signed "r.example/web:2", now "r.example/web:3""#,
    );
}

#[test]
fn an_approval_that_ended_for_one_of_two_plans_is_not_listed_as_given() {
    let more = "[environments.prod.targets.more]\nkind = \"directory\"\npath = \"more\"\n";
    let team = Team::new(more, &[("more/b.yaml", &config_map("b"))]);
    // Without the edition there is no change.json, and each plan has its own signature.
    let first_edition = "sed -i 's/^edition = 2/sign-sources = true/' countersign.toml";
    super::signed_sources::rewrite_rules(&team, first_edition);
    team.says("sed -i s/one/two/ manifests/a.yaml more/b.yaml; check", 11, "");
    team.ok(&format!("git clean -qfd; {SIGN}sign bob; git pull -q origin one"));

    team.says("sed -i s/two/three/ more/b.yaml; check", 11, "");
    let ended = "Part of the approval by bob no longer counts, because ConfigMap shop/b changed";
    let text = comment(&team);
    assert!(text.contains(ended) && !text.contains("Approved by bob"), "{text}");

    let for_bob = team.ok(&format!("git checkout -q .; git clean -qfd; {SIGN}sign bob"));
    assert_order(
        &for_bob,
        &["Changed since your approval at", "or another", "ConfigMap shop/b", ended],
    );
    assert!(!for_bob.split_once(ended).unwrap().0.contains("shop/a"), "{for_bob}");
    team.ok("git pull -q origin one; check");
    assert!(comment(&team).contains("- Approved by bob."), "{}", comment(&team));
}

#[test]
fn an_approval_from_another_pull_request_is_not_the_signers_earlier_one() {
    let team = team_with_refs();
    team.says("sed -i 's/replicas: 2/replicas: 5/' manifests/web.yaml; check", 11, "");
    team.ok(&format!("git clean -qfd; {SIGN}sign bob"));
    let signed = team.ok("git for-each-ref --format='%(objectname)' refs/countersign-requests");

    // The first has only the name of its branch, and the second also a number.
    for (name, event, host_ref, id) in [
        ("two", "{}", "", "$(printf two | sha256sum | cut -c 1-64)"),
        ("three", r#"{"number": 3}"#, "HEAD:refs/pull/3/head", "3"),
    ] {
        team.write("../event.json", event);
        let edit = format!("echo {name} > {name}.sh; save; git push -q origin HEAD {host_ref}");
        team.says(&format!("branch {name}; {edit}; GITHUB_EVENT_PATH=../event.json check"), 11, "");
        team.ok(&format!(
            "git clean -qfd; ref=refs/countersign-requests/{id}
            git push -qf origin $(git commit-tree -m Plan -p {} $ref^{{tree}}):$ref",
            signed.trim()
        ));
        let (_, for_bob) = team.run(&format!("cs approve --pr {name} --key ../bob"));
        assert!(for_bob.contains("it is about other plans"), "{for_bob}");
        assert!(!for_bob.contains("since your approval"), "{for_bob}");
    }
}

#[test]
fn an_auto_approved_part_has_no_approver() {
    let office = Office::new("", &[], "");
    office.ok("bump staging 2; check");
    let text = comment(&office);
    assert!(text.contains("Auto-approval rule images covers") && !text.contains("alice"), "{text}");
}

#[test]
fn the_signature_of_a_rule_is_pushed_to_a_branch_with_a_name() {
    let team = team_with_refs();
    team.ok("cs -q standing create images --env prod --object apps/Deployment/shop/web --image-tags --class disruptive \
            --until $(date -u -d '30 days' +%Y-%m-%dT%H:%M:%SZ) --key ../alice
        save; git push -q origin HEAD HEAD:refs/pull/11/head");
    team.says(
        "cs approve --pr 11 --key ../bob --digest $(sha256sum standing-approvals/images/standing.json | cut -c 1-64)",
        0,
        "Pushed to branch one:",
    );
}

#[test]
fn a_rejected_routine_change_is_listed_and_not_called_enough() {
    let team = with_sign_from("prod staging");
    team.ok("sed -i s/w1/w2/ overlay/kustomization.yaml; check");
    team.ok("cs reject --pr one --key ../bob --reason 'not today'");
    let verdict = "Not to be merged, because bob rejected it.";
    team.says("cs status --requests", 0, verdict);
    team.run("check");
    let text = comment(&team);
    assert!(text.contains(verdict) && !text.contains("is enough"), "{text}");
}
