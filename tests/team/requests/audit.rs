//! The audit and the log judge the past by the rules of the past.

use serde_json::json;

use super::exceptions::{Office, deployment};
use super::team::{MODULE, OVERLAY, Team};
use crate::cli::kube_project::KubeProject;
use crate::support::git::git;

/// A push past the check, with one commit.
const DIRECT: &str = "direct() { git add -A; git commit -qm Direct \"$@\"; git push -q origin main; }; git switch -q main\n";
const GIT_LEDGER: &str =
    "sed -i 's/^kind = \"local\".*/kind = \"git\"/' countersign.toml; cs ledger create";

#[test]
fn each_change_has_a_row_that_nothing_later_changes() {
    let office = Office::new(
        "",
        &[],
        &format!(
            "{GIT_LEDGER}; ssh-keygen -q -t ed25519 -N '' -f ../runner
        cs trust add runner --key ../runner.pub --role applier --machine --owner alice"
        ),
    );
    office.ok("export COUNTERSIGN_APPLIER_KEY=$PWD/../runner
        bump manifests 2; cs plan --requested-by carol; approve bob; land
        branch two; bump staging 2; land
        branch three; echo more > README.md; land");
    office.says("cs audit", 0, "1 approved, 1 auto-approved, 1 configuration, 1 outside");
    office.ok(&format!("{DIRECT}bump manifests 3; direct --author '=cmd|calc <x@example.com>'"));
    let (rows, log) = (office.rows(""), office.json("cs log"));
    let approved = json!({
        "commit": office.ok("git rev-parse main~3").trim(), "kind": "approved", "requester": "carol",
        "approvers": ["bob"], "class": "disruptive", "result": "applied", "target": "prod/manifests",
    });
    approved
        .as_object()
        .unwrap()
        .iter()
        .for_each(|(name, value)| assert_eq!(&rows[1][name], value, "{name}"));
    assert_eq!(log[0]["approvers"], json!(["bob"]));
    office.says("cs audit", 11, "manifests/web.yaml: no plan covers it");
    let csv = office.says("cs audit -o csv 2>/dev/null", 11, "\"'=cmd|calc\"");
    assert_eq!(csv.lines().count(), 1 + rows.len());
    office.says("cs status -o csv", 64, "only `audit` writes CSV");
    office.says("cs audit --until main^", 0, "The audit passes");
    let before_push = office.ok("git rev-parse main^");
    office.says("cs audit --until main^", 0, &format!("Up to commit {}", before_push.trim()));
    let next_audit = "cs audit --since $(cs audit --until main^ -o json | jq -r .lastCommit)";
    office.says(next_audit, 11, "manifests/web.yaml: no plan covers it");
    office.says(
        "cs audit --since main",
        0,
        "1 or more uncovered changes are dated before the period",
    );
    office.says("cs audit --since 2020-01-01 --until 2020-12-31", 0, "no change in this period");
    office.says("cs audit --since 2021-01-01 --until 2020-01-01", 64, "--since is after --until");
    office.says("cs audit --since last-week", 1, "names no commit");

    // A revert, a leaver, a retired machine, and no plan or standing approval left in the work tree.
    office.ok("branch four; bump manifests 2; cs plan; approve bob; land
        branch five; git rm -qr plans standing-approvals; land
        branch six; cs trust remove runner; cs trust remove bob; cs plan; approve bob; land");
    assert_eq!(office.rows("")[..rows.len()], rows);
    assert_eq!(
        office.kinds(""),
        "approved standing outside uncovered approved outside rule-change"
    );
    let after = office.json("cs log");
    assert!(
        log.as_array().unwrap().iter().all(|entry| after.as_array().unwrap().contains(entry)),
        "{after}"
    );

    // A new clone needs no remote, key or state.
    office.ok("git clone -q ../remote ../copy; git clone -q --depth 1 file://$PWD/../remote ../shallow; mv ../remote ../gone");
    let offline = office.run("HOME=$PWD/../other cs -q -C ../copy audit -o json").1;
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&offline).unwrap()["rows"],
        json!(office.rows(""))
    );
    office.says("cs -C ../shallow audit", 1, "a shallow clone cannot be audited");
}

#[test]
fn pushes_past_the_check_are_uncovered() {
    let office = Office::new("", &[], "");
    office.ok("bump manifests 2; cs plan; approve bob; land; git tag first");
    for (script, kinds) in [
        ("bump manifests 3; direct; git revert --no-edit HEAD; git push -q origin main", "uncovered uncovered"),
        ("bump manifests 3; GIT_COMMITTER_DATE='2001-01-01T00:00:00Z' direct", "uncovered"),
        ("bump staging 2; direct", "uncovered"),
        ("branch two; bump manifests 3; cs plan; merge", "uncovered"),
        ("branch two; bump manifests 3; cs plan; approve carol; merge", "uncovered"),
        ("branch two; bump manifests 3; cs plan; approve bob; sed -i s/one/two/ manifests/a.yaml; merge", "approved uncovered"),
        ("branch two; bump manifests 3; cs plan; save; forge bob approval $(new_plan) '9 hours ago' '1 hour ago'; merge", "uncovered"),
        ("branch two; bump manifests 3; cs plan; save; forge bob approval $(new_plan) '9 hours ago' '1 hour ago'
            GIT_COMMITTER_DATE='2001-01-01T00:00:00Z' merge", "uncovered"),
        // An approval after the merge does not make up for it.
        ("branch two; bump manifests 3; cs plan; save; plan=$(new_plan); merge; branch late; forge bob approval $plan now '1 hour'; merge", "uncovered outside"),
        // Nor does an old plan cover its edit twice.
        ("bump manifests 1; git rm -qr plans; direct; git checkout -q first plans manifests; direct", "uncovered uncovered"),
        // A push that is taken back does not vanish in the next request.
        ("bump manifests 3; direct; bump manifests 2; direct; bump manifests 4; cs plan; save; plan=plans/main-manifests/plan.json
            forge bob approval $plan now '1 hour'; direct", "uncovered uncovered approved"),
        // Rules that nobody approved approve nothing.
        ("ssh-keygen -q -t ed25519 -N '' -f ../mallory; cs trust add mallory --key ../mallory.pub --role approver; direct
            branch two; bump manifests 3; cs plan; approve mallory; merge", "uncovered uncovered"),
    ] {
        office.ok(&format!("git switch -qf --detach first; git clean -qfd; git branch -qf main; git push -qf origin main; {DIRECT}{script}"));
        let rows = office.rows("--since first");
        let found: Vec<_> = rows.iter().map(|row| row["kind"].as_str().unwrap()).collect();
        assert_eq!(found.join(" "), kinds, "{script}\n{rows:#?}");
        assert_eq!(office.rows("--since $(at '1 day ago')").len(), 2 + rows.len(), "{script}");
    }
    assert_eq!(office.kinds("--rules-since main^"), "approved uncovered approved");
    // Once the previous quorum has signed, the new rules count. The bypass stays on record.
    office.ok("branch late; cs plan --target rules --base first; approve bob; merge; branch next; bump manifests 4; cs plan; approve mallory; merge");
    assert_eq!(office.kinds(""), "approved uncovered uncovered rule-change approved");
}

#[test]
fn a_branch_with_a_usual_name_does_not_hide_the_protected_one() {
    let team = Team::new("", &[]);
    team.ok("git switch -qc trunk main; sed -i s/one/two/ manifests/a.yaml; git commit -qam Edit; git push -q origin trunk
        git -C $(git remote get-url origin) symbolic-ref HEAD refs/heads/trunk; git remote set-head origin -d");
    team.says("cs audit", 11, "manifests/a.yaml");
}

/// `merge_like_a_fast_forward` merges the approved branch `one` with a merge commit, and tags that `merged`.
/// It then pushes files after which the first parent looks like the pull request.
const DISGUISE: &str = "merge_like_a_fast_forward() {
    git merge -q --no-ff -m Merge one; git tag merged; mkdir -p plans/x/approvals
    echo {} > plans/x/change.json; echo {} > plans/x/approvals/a.json; direct
}
";

/// An office on main, whose branch `one` has an approved edit of a ConfigMap.
fn office_with_approved_branch() -> Office {
    let office = Office::new("", &[], "");
    office.ok("sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; git switch -q main");
    office
}

#[test]
fn a_merge_commit_that_looks_like_a_fast_forward_is_approved() {
    let office = office_with_approved_branch();
    office
        .ok(&format!("{DIRECT}{DISGUISE}echo more > README.md; direct; merge_like_a_fast_forward"));
    assert_eq!(office.kinds(""), "outside approved outside");
    office.says("cs audit --since merged^", 0, "1 approved");
}

#[test]
fn a_fast_forward_hides_no_push_and_its_revert() {
    let office = Office::new("", &[], "");
    office.ok(&format!(
        "sed -i s/one/two/ manifests/a.yaml; cs plan; save; plan=$(new_plan)
        {DIRECT}bump manifests 2; direct; bump manifests 1; direct
        git switch -q one; git merge -q -m Update main; forge bob approval $plan now '1 hour'; save
        git switch -q main; git merge -q --ff-only one; git push -q origin main"
    ));
    assert_eq!(office.kinds(""), "uncovered uncovered approved");
}

#[test]
fn a_push_and_its_revert_do_not_hide_before_a_merge_commit() {
    let office = office_with_approved_branch();
    office.ok(&format!(
        "{DIRECT}{DISGUISE}bump manifests 2; direct; bump manifests 1; direct; merge_like_a_fast_forward"
    ));
    office.says("cs audit", 11, "no committed plan covers the commits of its first parent");
}

#[test]
fn a_push_does_not_hide_in_a_file_that_the_next_merge_edits() {
    let office = office_with_approved_branch();
    office.ok(&format!(
        "{DIRECT}{DISGUISE}sed -i s/slow/fast/ manifests/web.yaml; direct; merge_like_a_fast_forward
        git switch -qc two one; bump manifests 2; cs plan --base one; approve bob; git switch -q main
        git checkout -q two -- manifests/web.yaml; direct; git checkout -q two -- plans; direct"
    ));
    let merged = office.ok("git rev-parse merged");
    let rows = office.rows("--since start");
    let row = rows.iter().find(|row| row["commit"] == merged.trim());
    assert!(row.is_some_and(|row| row["kind"] == "uncovered"), "{rows:#?}");
}

#[test]
fn a_first_parent_from_before_the_project_brings_no_first_rules() {
    let office = office_with_approved_branch();
    office.ok("git merge -q --no-ff -m Merge one; git tag old $(git commit-tree -m Old $(git mktree </dev/null))");
    // With the same rules, this is what the pull request that sets a project up looks like.
    office.ok("cs audit --branch $(git commit-tree -m Merge -p old -p main 'main^{tree}')");
    office.ok(
        "enrol mallory; save; git reset -q $(git commit-tree -m Merge -p old -p main 'main^{tree}')
        git push -q origin main",
    );
    office.says("cs audit", 11, "without its quorum");
    office.ok("cs audit --rules-since main");
    let script = "branch two; bump manifests 2; cs plan; approve mallory; land";
    office.says(script, 11, "the configuration on this branch is not approved");
}

#[test]
fn a_merge_under_a_pushed_configuration_is_not_called_ready() {
    let office = office_with_approved_branch();
    office.ok("git merge -q --no-ff -m Merge one; git push -q origin main");
    office.says("cs status", 0, ": ready");
    office.ok("echo '# Pushed' >> countersign.toml; save; git push -q origin main");
    let text = office.says("cs status", 0, "the configuration on this branch is not approved");
    assert!(!text.contains(": ready"), "{text}");
}

#[test]
fn status_judges_the_configuration_from_the_commit_that_a_workflow_names() {
    let office = office_with_approved_branch();
    office.ok("git merge -q --no-ff -m Merge one; mkdir -p .github/workflows");
    let status_after = |edit: &str, expected: &str| {
        office.ok(&format!("{edit}; save; git push -q origin main"));
        office.says("cs status", 0, expected);
    };
    let (push, refused) = ("echo '# Pushed' >> countersign.toml", "is not approved");
    let write = |line: &str| format!("echo \"{line}\" > .github/workflows/apply.yml");
    status_after(push, refused);
    status_after("echo 'Pass --rules-since COMMIT' > .github/CONTRIBUTING.md", refused);
    status_after(&write("run: countersign audit --rules-since $(git rev-parse HEAD)"), refused);
    status_after(&write("# After a loss of keys, add --rules-since COMMIT"), refused);
    status_after(
        &write("run: countersign ci merged --rules-since $(git rev-parse HEAD)"),
        ": ready",
    );
    status_after(push, refused);
    status_after(&write("run: countersign ci merged --rules-since=\\$RESET"), ": ready");
    status_after(&write("run: countersign ci merged"), refused);
}

#[test]
fn the_revert_of_a_pushed_configuration_is_not_told_to_revert() {
    let office = office_with_approved_branch();
    office.ok("git merge -q --no-ff -m Merge one; echo '# Pushed' >> countersign.toml; save; git push -q origin main");
    let script = "branch undo; git revert --no-edit HEAD; land";
    office.says(script, 11, "so later merges are applied again");
}

#[test]
fn a_tag_takes_the_place_of_no_branch_or_commit() {
    let office = Office::new("", &[], "");
    office.ok("git tag refs/remotes/origin/HEAD; bump manifests 2; save; git tag origin/main");
    office.says("cs ci request --base origin/main", 1, "can mean several commits");
    office.says(
        "id=$(git rev-parse --short=12 main); git tag $id; cs diff $id",
        1,
        "several commits",
    );
    office.says(
        "git push -q origin HEAD:main; git remote set-head origin -d; cs audit",
        11,
        "uncovered",
    );
}

#[test]
fn a_receipt_from_a_later_merge_does_not_cover_a_push() {
    let team = super::signed_sources::with_staging();
    team.ok(
        "sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; cs plan --env staging; approve bob",
    );
    team.says("land", 11, "gets no receipt");
    let note = "branch note; for folder in plans/*/approvals; do echo Note > $folder/note.md; done; land || true";
    assert!(!team.says(note, 0, "").contains("Receipt:"));
    team.says(
        "branch again; for file in plans/*/approvals/*; do git mv $file ${file%/*}/x${file##*/}; done; land",
        0,
        "Receipt:",
    );
    team.says("cs audit", 11, "rendered for prod/overlay");
}

#[test]
fn an_unsigned_plan_in_another_commit_of_a_push_withholds_the_receipt() {
    let team = super::signed_sources::with_staging();
    team.ok("sed -i 's/replicas: 2/replicas: 3/' base/web.yaml; cs plan --env staging; approve bob
        cs plan --env prod --base main; save; git push -q origin HEAD:main");
    team.says("cs ci merged --base main", 11, "gets no receipt");
    team.says("cs audit", 11, "rendered for prod/overlay");
}

#[test]
fn a_tree_whose_entries_are_out_of_order_hides_no_edit() {
    let office = Office::new("", &[], "");
    office.ok(r#"entry() { printf "100644 $1\\x00$(git rev-parse "main:manifests/$1" | sed 's/../\\x&/g')"; }
        reversed=$({ entry web.yaml; entry a.yaml; } | git hash-object -t tree -w --literally --stdin)
        root=$(git ls-tree main | sed "s/$(git rev-parse main:manifests)/$reversed/" | git mktree)
        sed -i s/one/two/ manifests/a.yaml; save
        git tag edited $(git commit-tree -m Edit -p $(git commit-tree -m Reverse -p main $root) 'HEAD^{tree}')"#);
    assert_eq!(office.kinds("--branch edited"), "uncovered uncovered");
}

#[test]
fn squashes_rebases_and_proposals_are_approved() {
    let office = Office::new("", &[], GIT_LEDGER);
    office.ok("bump manifests 2; cs plan; approve bob
        git switch -q main; git merge -q --squash one; save; git push -q origin main; cs ci merged --base HEAD^");
    office.ok("branch two; bump manifests 3; save; echo x > README.md; save; cs plan --base main; approve bob
        base=$(git rev-parse main); git switch -q main; git merge -q --ff-only two; git push -q origin main; cs ci merged --base $base");
    office.ok("branch three; sed s/web:3/web:4/ manifests/web.yaml | cs plan -f - --name four --env prod --target manifests
        approve bob; land --commit");
    let rows = office.rows("--since start");
    let found: Vec<_> = rows
        .iter()
        .map(|row| format!("{} {} {}", row["kind"], row["commits"], row["result"]).replace('"', ""))
        .collect();
    assert_eq!(
        found,
        ["approved 1 applied", "approved 4 applied", "outside 1 merged", "approved 1 applied"]
    );

    // An apply whose plan the branch never had.
    office.ok("branch five; sed s/web:4/web:5/ manifests/web.yaml | cs plan -f - --name five --env prod --target manifests
        approve bob; cs apply plans/five --trusted .");
    office.says("cs audit", 11, "it was applied, and the branch never had its plan");
}

#[test]
fn built_targets_are_built_unless_a_receipt_vouches_for_them() {
    let files = [
        ("base/web.yaml", &*deployment("web")),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("overlay/kustomization.yaml", "resources: [../base]\n"),
        (
            "infra/main.tf",
            "resource \"terraform_data\" \"web\" {\n  input = file(\"../data/motd.txt\")\n}\n",
        ),
        ("data/motd.txt", "one\n"),
    ];
    let office = Office::new(&format!("{MODULE}{OVERLAY}"), &files, "");
    office.ok(&format!(
        "bump base 2; cs plan --target overlay; approve bob; land
        {DIRECT}echo '# a comment' >> base/web.yaml; forge alice approval plans/*/plan.json now '1 hour'; direct; bump base 3; direct; echo two > data/motd.txt; direct
        branch two; echo three > data/motd.txt; cs plan --base main --target infra; approve bob; land
        {DIRECT}echo four > data/motd.txt; direct; echo x > README.md; direct"
    ));
    let expected = "approved uncovered uncovered uncovered approved uncovered outside";
    assert_eq!(
        (office.kinds(""), office.kinds("--rebuild")),
        (expected.to_owned(), expected.to_owned())
    );
    office.says("cs audit", 11, "not rendered again: signatures");
    office.says(
        "mkdir ../bare; ln -s $(command -v git) ../bare/; PATH=$PWD/../bare cs audit",
        11,
        "only rendering can tell what it changes",
    );
}

#[test]
fn a_new_input_of_a_module_is_uncovered_like_an_edited_one() {
    let module =
        "resource \"terraform_data\" \"users\" {\n  input = fileset(path.module, \"users/*\")\n}\n";
    let office = Office::new(MODULE, &[("infra/main.tf", module), ("infra/users/ann", "")], "");
    office.ok(&format!(
        "touch infra/users/bea; cs plan --base main; approve bob; land
        {DIRECT}touch infra/users/eve; direct; touch infra/other.md; direct"
    ));
    assert_eq!(office.kinds(""), "approved uncovered outside");
}

#[test]
fn a_receipt_hides_no_change_that_was_pushed_with_its_plan() {
    let overlay = |name: &str| {
        format!(
            "[environments.{name}.targets.{name}-built]\nkind = \"directory\"\npath = \"overlays/{name}\"\nrender = \"kustomize\"\n"
        )
    };
    let files = [
        ("base/web.yaml", &*deployment("web")),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("overlays/prod/kustomization.yaml", "resources: [../../base]\n"),
        ("overlays/staging/kustomization.yaml", "resources: [../../base, cart.yaml]\n"),
        ("overlays/staging/cart.yaml", &deployment("cart")),
    ];
    let office = Office::new(&(overlay("prod") + &overlay("staging")), &files, "");
    // The standing approval is for staging, and prod has the same base.
    office.says("bump base 2; land", 11, "gets no receipt");
    office.says(
        "branch two; sed -i s/cart:1/cart:2/ overlays/staging/cart.yaml; cs plan; approve bob
        sed 's/cart/more/' overlays/staging/cart.yaml > overlays/staging/more.yaml
        sed -i 's/cart.yaml/&, more.yaml/' overlays/staging/kustomization.yaml; land",
        11,
        "gets no receipt",
    );
    assert_eq!(office.kinds(""), "uncovered approved uncovered");
}

#[test]
fn a_helm_release_is_compared_with_its_chart() {
    let project = KubeProject::new();
    let (shop, folder) = (&project.shop, project.shop.path("shop"));
    project.configure("source = \"chart\"\nrender = \"helm\"\n");
    let commit = || {
        git(&folder, &["add", "--all"]);
        git(&folder, &["commit", "--quiet", "--message", "Change"]);
    };
    let write = |value| {
        let map = project.map("settings", &json!({"size": value}));
        shop.write("shop/chart/templates/settings.yaml", map.to_string());
    };
    shop.write("shop/chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n");
    write("small");
    git(&folder, &["init", "--quiet"]);
    commit();
    write("large");
    shop.run(&["plan", "--name", "change"]).exits(0);
    project.approve().exits(0);
    commit();
    shop.run(&["ci", "merged", "--base", "HEAD^"]).exits(0);
    write("huge");
    commit();
    let report = shop.run(&["audit", "-o", "json"]).exits(11).json();
    assert_eq!(
        report["counts"],
        json!({"rule-change": 1, "approved": 1, "uncovered": 1}),
        "{report}"
    );
}

#[test]
fn a_project_outside_git_remembers_who_has_left() {
    let office = Office::new("", &[], "");
    office.ok("bump manifests 2; cs plan; approve bob; cs apply plans/one-manifests --trusted .; mv .git ../git
        cs trust remove bob; cs trust remove applier");
    let log = office.json("cs log");
    assert_eq!((&log[0]["approvers"], &log[0]["verified"]), (&json!(["bob"]), &json!(true)));
}
