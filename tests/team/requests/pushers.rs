//! Whoever the forge names as the pusher of an edit is its author, for this run and all later ones.

use super::team::{Team, config_map};

/// Every job is a new clone. Commits name nobody who is enrolled, unless a test says so.
const FORGE: &str = r#"
git config --global user.name 'Robert Mason'; git config --global user.email robert.mason@example.com
# push [OPTION...]: commits, and pushes without starting a job.
push() { git rev-parse -q --verify origin/one >../before || true; git add -A; git commit -q --allow-empty -m Change "$@"; git push -qf origin one; }
send() { git rev-parse origin/one >../before; git push -qf origin one; }
job() (
  rm -rf ../job; git clone -q ../remote ../job; cd ../job; git switch -q --detach "${AT:-origin/one}"
  head=$(git rev-parse HEAD); before=
  case $FORGE in
  github) action=synchronize; before=$(cat ../before) ;;
  gitea) action=synchronized ;;
  gitlab) export GITLAB_CI=true CI_MERGE_REQUEST_IID=${NUMBER:-7} GITLAB_USER_LOGIN=$1 CI_COMMIT_SHA=$head \
    CI_MERGE_REQUEST_SOURCE_BRANCH_NAME=one CI_MERGE_REQUEST_TARGET_BRANCH_NAME=main ;;
  esac
  [ $FORGE = gitlab ] || export GITHUB_EVENT_PATH=../event
  cat >../event <<END
{"action": "${2:-$action}", "number": ${NUMBER:-7}, ${before:+\"before\": \"$before\",} "sender": {"login": "$1"},
 "repository": {"full_name": "team/shop"}, "pull_request": {"user": {"login": "updater"},
 "base": {"sha": "$(git rev-parse origin/main)"}, "head": {"ref": "one", "sha": "$head", "repo": {"full_name": "team/shop"}}}}
END
  cs ci request --comment ../comment
)
# run SENDER [ACTION]: a job, after which the work tree gets the plans that it pushed.
run() { code=0; job "$@" || code=$?; git fetch -q; git reset -q --hard origin/one; return $code; }
waits() { run "$@" && return 1; [ $? = 11 ]; }
own_plan() { git rm -qr plans; cs plan --base main; }
# On GitLab, the job's plan names the pusher as its requester. He can bring one that does not.
sign() { git rev-parse origin/one >../before; approve "$1" || { own_plan; approve "$1"; }; git push -q origin one; }
edit() { sed -i 's/last: one/last: two/' manifests/a.yaml; }
# The protected branch changes the same file elsewhere.
advance() { git switch -q main; sed -i 's/middle: one/middle: two/' manifests/a.yaml; save; git push -q origin main; git switch -q one; }
as_bob() { git config --global user.name Bob; git config --global user.email bob@example.com; }
"#;

const FORGES: [&str; 3] = ["github", "gitea", "gitlab"];
const NOT_COUNTED: &str = "do not count";

/// A bot's request that waits for one approval.
struct Request {
    team: Team,
    forge: &'static str,
}

impl Request {
    fn new(forge: &'static str) -> Self {
        let filler = |name: &str| (1..8).map(|n| format!("  {name}{n}: x\n")).collect::<String>();
        let data =
            format!("\n  first: one\n{}  middle: one\n{}  last: one", filler("a"), filler("b"));
        let manifest = config_map("a").replace(" {value: one}", &data);
        let team =
            Team::new("[requests]\nbots = [\"updater\"]\n", &[("manifests/a.yaml", &manifest)]);
        team.ok("cs trust quorum prod --require approver=1
            ssh-keygen -q -t ed25519 -N '' -f ../robot
            cs trust add robot --key ../robot.pub --role planner --machine --owner carol
            git switch -q main; git commit -qa --amend --no-edit; git push -qf origin main; branch one");
        let request = Self { team, forge };
        request
            .ok("sed -i 's/first: one/first: two/' manifests/a.yaml; push; waits updater opened");
        request
    }

    #[track_caller]
    fn says(&self, script: &str, code: i32, phrase: &str) {
        let start = format!("FORGE={}; export COUNTERSIGN_PLANNER_KEY=$PWD/../robot", self.forge);
        self.team.says(&format!("{start}{FORGE}{script}"), code, phrase);
    }

    #[track_caller]
    fn ok(&self, script: &str) {
        self.says(script, 0, "");
    }

    /// Bob's approval is not enough, and Alice's is.
    #[track_caller]
    fn needs_more_than_bob(&self) {
        self.says("sign bob; run bob", 11, NOT_COUNTED);
        self.ok("sign alice; run alice");
    }
}

#[test]
fn the_pusher_of_an_edit_stays_its_author_whoever_starts_later_jobs() {
    for forge in FORGES {
        let request = Request::new(forge);
        request.ok("edit; push; waits bob; sign bob");
        request.says("waits bob; push; waits alice; run updater edited", 11, NOT_COUNTED);
        request.ok("sign alice; run alice");
    }
}

#[test]
fn an_amend_is_an_edit() {
    for forge in FORGES {
        let request = Request::new(forge);
        request.ok("git reset -q --hard HEAD^; edit; push --amend; waits bob");
        request.needs_more_than_bob();
    }
}

#[test]
fn an_edit_inside_a_merge_is_an_edit() {
    let request = Request::new("github");
    request.ok("advance; git merge -q --no-commit main; edit; push; waits bob");
    request.needs_more_than_bob();
}

#[test]
fn a_rebase_that_undoes_a_change_of_the_base_is_an_edit() {
    let request = Request::new("gitea");
    request.ok("advance; git rebase -q main; git checkout origin/one manifests; push; waits bob");
    request.needs_more_than_bob();
}

#[test]
fn updating_or_rebasing_the_branch_makes_nobody_an_author() {
    let rebase = "git reset -q --hard HEAD^; git rebase -q main";
    for (forge, update) in
        [("github", "git merge -q --no-edit main"), ("gitea", rebase), ("gitlab", rebase)]
    {
        let request = Request::new(forge);
        request.ok(&format!("advance; as_bob; {update}; send; waits bob; sign bob; run bob"));
    }
}

#[test]
fn rewriting_the_branch_forgets_no_author() {
    let request = Request::new("github");
    request.ok("edit; push; waits bob; advance; git merge -q --no-edit main
        git reset -q --soft main; git rm -qrf plans; push; waits alice");
    request.needs_more_than_bob();
}

#[test]
fn removing_or_forging_the_record_does_not_help() {
    const REF: &str = "refs/countersign-pushes/7";
    let deleted = format!("git -C ../remote update-ref -d {REF}");
    let rolled_back = format!("git -C ../remote update-ref {REF} $old");
    // Signed with the planner's key that `init` left on this machine, in the bot's name.
    let forged = format!("{deleted}; (unset COUNTERSIGN_PLANNER_KEY; waits updater)");
    for tamper in [&deleted, &rolled_back, &forged] {
        let request = Request::new("gitea");
        request.ok(&format!(
            "old=$(git -C ../remote rev-parse {REF}); edit; push; waits bob; {tamper}"
        ));
        request.says("git rm -qr plans; push; waits bob; sign bob; run bob", 11, NOT_COUNTED);
    }
}

#[test]
fn an_edit_whose_job_never_ran_is_that_of_the_next_pusher_if_the_forge_says_no_more() {
    for forge in ["gitea", "gitlab"] {
        let request = Request::new(forge);
        request.ok("edit; own_plan; push");
        request.needs_more_than_bob();
    }
}

#[test]
fn on_github_an_edit_whose_job_never_ran_waits_for_its_author() {
    let request = Request::new("github");
    request.ok("edit; own_plan; push; sign bob");
    // Neither his approval, nor a bot, nor a colleague who updates the branch answers for it.
    for event in ["run bob", "run updater edited", "push; run updater", "sign alice; run alice"] {
        request.says(event, 11, "No job has recorded who pushed the edit of manifests/a.yaml");
    }
    assert!(request.team.read("../comment").contains("git commit --allow-empty"));
    request.ok("push; run bob");
}

#[test]
fn an_edit_that_a_workflow_has_pushed_waits_for_its_author() {
    let by_workflow = "edit; push; run 'github-actions[bot]'";
    Request::new("github").says(by_workflow, 11, "No job has recorded who pushed");
}

#[test]
fn running_a_cancelled_job_again_records_its_pusher() {
    let request = Request::new("github");
    request.ok("edit; own_plan; push; cp ../before ../first; edited=$(git rev-parse HEAD)
        sign alice; waits alice; cp ../before ../second
        cp ../first ../before; AT=$edited waits bob
        cp ../second ../before; run alice");
}

#[test]
fn a_pusher_whom_nobody_knows_may_be_any_approver() {
    let request = Request::new("github");
    request.says("edit; push; waits rmason; sign bob; run rmason", 11, "logins.PERSON");
    request.ok("git switch -q main; echo 'logins = {bob = \"rmason\", alice = \"alice\"}' >>countersign.toml
        save; git push -q origin main; git switch -q one; git merge -q --no-edit main; send");
    request.says("run rmason", 11, NOT_COUNTED);
    request.ok("sign alice; run alice");
}

#[test]
fn an_edit_of_other_files_or_in_an_earlier_request_does_not_count() {
    let request = Request::new("github");
    request.ok("echo more >README.md; push; waits bob; sign bob; run bob");
    request.ok("edit; push; waits bob; git reset -q --hard main; NUMBER=8
        sed -i 's/first: one/first: three/' manifests/a.yaml; push; : >../before; waits updater opened; sign bob; run bob");
}

#[test]
fn a_job_that_cannot_store_the_record_says_so_and_still_knows_its_own_pusher() {
    let request = Request::new("gitea");
    request.ok("printf '#!/bin/sh\\ncase $1 in refs/heads/*) ;; *) exit 1; esac\\n' >../remote/hooks/update; chmod +x ../remote/hooks/update");
    request.says("edit; push; waits bob; sign bob; run bob", 11, "Later jobs will not know");
}

#[test]
fn the_job_after_the_merge_and_the_audit_know_the_pusher_too() {
    for merge in ["git merge -q --no-ff -m Merge one", "git merge -q --squash one; save"] {
        let request = Request::new("github");
        request.ok(&format!("edit; push; waits bob; sign bob; waits bob; git switch -q main; {merge}; git push -q origin main"));
        let clone = "rm -rf ../job; git clone -q ../remote ../job; cd ../job";
        request.says(&format!("{clone}; cs audit --since HEAD^"), 11, "uncovered");
        request.says(&format!("{clone}; cs ci merged --base HEAD^"), 11, NOT_COUNTED);
    }
}

#[test]
fn whoever_squashes_a_request_may_have_approved_it() {
    let request = Request::new("github");
    request.says(
        "sign bob; run bob; as_bob; git switch -q main; git merge -q --squash one
        git commit -qm Squashed --author 'Updater <updater@example.com>'; git push -q origin main
        cs ci merged --base HEAD^; cs audit --since HEAD^",
        0,
        "approved",
    );
}

#[test]
fn a_later_edit_in_another_request_with_the_same_commits_does_not_count() {
    let request = Request::new("github");
    request.says(
        "first=$(git rev-parse HEAD); edit; push; waits bob
        git reset -q --hard $first; send; NUMBER=8; : >../before; waits updater opened; sign bob; run bob
        land",
        0,
        "Recorded plans/one",
    );
}

#[test]
fn where_self_approval_is_allowed_a_pusher_gains_nothing_by_naming_everybody_or_by_hiding() {
    let allow = "git switch -q main; cs trust quorum prod --require approver=1 --requester-may-approve
        save; git push -q origin main; git switch -q one; git merge -q --no-edit main; send; waits updater";
    let request = Request::new("github");
    request.ok(allow);
    request.ok("for who in alice carol; do echo \"# $who\" >>manifests/a.yaml; git commit -qam Edit --author \"$who <$who@example.com>\"; done
        edit; push; waits bob");
    request.needs_more_than_bob();

    let request = Request::new("github");
    request.ok(allow);
    request.says("edit; own_plan; push; sign bob; run bob", 11, "No job has recorded who pushed");
}
