//! Where self-approval is on, authors count only if the others cannot meet the quorum.

use super::team::Team;

const EDIT: &str = "sed -i 's/one/one1/' manifests/a.yaml";

#[test]
fn the_author_of_an_edit_does_not_count_and_a_local_plan_is_kept() {
    let team = Team::new("", &[]);
    team.says(
        &format!("{EDIT}; cs plan; approve carol; check --requested-by alice"),
        11,
        "authors of the pull request or of its edits do not count",
    );
    let plan = team.read("plans/one/plan.json");
    team.ok("approve bob; check --requested-by alice");
    assert_eq!(team.read("plans/one/plan.json"), plan);
}

#[test]
fn naming_all_colleagues_as_authors_does_not_help() {
    let team = Team::new("", &[]);
    team.ok(&format!("for who in alice bob; do {EDIT}; git commit -qam Edit --author \"X <1+$who@users.noreply.example.com>\"; done"));
    team.says("cs plan --base main; approve carol; check --requested-by carol", 11, "0 of 1");
    team.ok("approve bob; check --requested-by carol");
}

#[test]
fn an_author_counts_if_the_quorum_needs_everybody() {
    let team = Team::new("", &[]);
    team.ok("cs trust quorum prod --require approver=3 --requester-may-approve; merge; branch two");
    team.ok(&format!(
        "{EDIT}; cs plan; approve alice; approve bob; approve carol; check --requested-by carol"
    ));
}

#[test]
fn on_gitlab_the_person_who_pushes_an_edit_is_its_author() {
    let team = Team::new("", &[]);
    let check = |who: &str| {
        format!(
            "save; GITLAB_CI=1 CI_MERGE_REQUEST_IID=1 CI_COMMIT_SHA=$(git rev-parse HEAD^) GITLAB_USER_LOGIN={who} check"
        )
    };
    team.says(&format!("{EDIT}; save; {}", check("bob")), 11, "is not approved");
    team.says(&format!("approve bob; {}", check("bob")), 11, "do not count");
    team.ok(&format!("approve alice; {}", check("alice")));
}

#[test]
fn enrolling_a_colleague_says_how_to_end_self_approval() {
    let add = "ssh-keygen -q -t ed25519 -N '' -f ../dave; cs trust add dave --key ../dave.pub --role approver";
    Team::new("", &[]).says(
        add,
        0,
        "To end it: countersign trust quorum prod --require approver=1",
    );
}

#[test]
fn a_second_person_can_sign_after_the_author_and_an_editor_can_reject() {
    let team = Team::new("", &[]);
    team.ok(&format!("{EDIT}; cs plan; approve alice; approve bob; check --requested-by alice"));
    team.says("cs reject plans/one --key ../carol --reason no; check", 12, "carol rejected");
}

/// A bot's edit, dated an hour after the protected branch's last commit.
const BOT_COMMIT: &str = "sed -i 's/one/one1/' manifests/a.yaml
    git -c user.name=Bot -c user.email=bot@example.com commit -qam Edit --date \"$(date -d '1 hour' -R)\"";

#[test]
fn whoever_amends_a_commit_or_edits_in_a_merge_is_an_author() {
    let amend = "sed -i s/one1/two/ manifests/a.yaml; git commit -qa --amend --no-edit";
    let merge =
        "git switch -q main; touch README.md; save; git push -q origin main; git switch -q one
        git merge -q --no-commit main; sed -i s/one1/two/ manifests/a.yaml; git commit -qam Merge";
    for edit in [amend, merge] {
        let team = Team::new("", &[]);
        team.ok(&format!("{BOT_COMMIT}; {edit}; cs plan --base main; approve carol"));
        team.says("check --requested-by alice", 11, "do not count");
        team.says("land", 11, "do not count");
        team.says("cs audit", 11, "uncovered");
    }
}

#[test]
fn whoever_only_merges_or_rebases_is_no_author() {
    for update in ["git merge -q --no-edit main", "git rebase -q main"] {
        let team = Team::new("", &[]);
        team.ok(&format!(
            "{BOT_COMMIT}; git switch -q main; touch README.md
            GIT_COMMITTER_DATE=$(date -d '2 hours' -R) save; git push -q origin main; git switch -q one
            {update}; cs plan --base main; approve carol; check --requested-by alice"
        ));
    }
}

#[test]
fn the_approver_who_merges_is_no_author_for_the_audit_even_if_all_dates_are_equal() {
    let team = Team::new("", &[]);
    team.ok(&format!(
        "cs trust quorum prod --require approver=1; git switch -q main
        git commit -qa --amend --no-edit; git push -qf origin main; branch one
        export GIT_COMMITTER_DATE=\"$(date -R)\"; {EDIT}; cs plan; approve bob
        GIT_AUTHOR_NAME=bob GIT_AUTHOR_EMAIL=bob@example.com land; cs audit"
    ));
}
