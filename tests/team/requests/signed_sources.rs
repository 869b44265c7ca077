//! Every changed path is in an approved plan, whatever a build says about it.

use serde_json::json;

use super::team::{MODULE, OVERLAY, Team, config_map};

const STAGING: &str = "[environments.staging.targets.staging]\nkind = \"directory\"\npath = \"staging\"\nrender = \"kustomize\"\n";
pub(crate) const ADMIN: &str = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRoleBinding\nmetadata: {name: helper}\nroleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}\nsubjects: [{kind: ServiceAccount, name: default, namespace: shop}]\n";

const REWRITE_RULES: &str = "git switch -q main; $EDIT; git add -A; git commit -q --amend -m Start; git push -qf origin main; branch one";

pub(crate) fn deployment(name: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}, namespace: shop}}\nspec:\n  replicas: 2\n  selector: {{matchLabels: {{app: {name}}}}}\n  template:\n    metadata: {{labels: {{app: {name}}}}}\n    spec:\n      containers:\n      - name: main\n        image: {name}:1.0\n"
    )
}

/// An overlay that sets the tags of two Deployments, two lines apart.
pub(crate) fn shop(more_targets: &str) -> Team {
    let overlay =
        "resources: [../base]\nimages:\n- name: api\n  newTag: a1\n- name: web\n  newTag: w1\n";
    let files = [
        ("base/api.yaml", deployment("api")),
        ("base/web.yaml", deployment("web")),
        ("base/kustomization.yaml", "resources: [api.yaml, web.yaml]\n".to_owned()),
        ("overlay/kustomization.yaml", overlay.to_owned()),
        ("staging/kustomization.yaml", "namespace: test\nresources: [../base]\n".to_owned()),
    ];
    let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_str())).collect();
    Team::new(&format!("{OVERLAY}{more_targets}"), &files)
}

/// Changes the rules as if they had been so from the start.
pub(crate) fn rewrite_rules(team: &Team, edit: &str) {
    team.ok(&REWRITE_RULES.replace("$EDIT", edit));
}

pub(super) fn with_staging() -> Team {
    let team = shop(STAGING);
    rewrite_rules(&team, "cs trust quorum staging --require approver=1");
    team
}

#[test]
fn a_file_that_no_target_reads_needs_the_ordinary_quorum_and_no_acknowledgement() {
    let team = Team::new("", &[]);
    rewrite_rules(&team, "cs trust quorum prod --from data-loss --require approver=2");
    team.says(
        "mkdir hooks; echo 'rm -r /data' > hooks/sync; check",
        11,
        "hooks/sync: plan one-change is not approved",
    );
    team.says("cs review plans/one-change", 0, "New source: hooks/sync");
    team.says("cs review plans/one-change", 0, "+rm -r /data");
    team.says("approve bob outage; check", 0, "hooks/sync as approved in plans/one-change");
    let audit = team.says("land; cs audit", 0, "one-change");
    assert!(!audit.contains("class none"), "{audit}");

    team.says(
        "branch two; echo more >> hooks/sync; merge; cs audit",
        11,
        "hooks/sync: no plan of prod has its diff, and it is not listed",
    );
}

#[test]
fn what_is_listed_as_not_deployed_passes_only_while_no_target_reads_it() {
    let team = shop("");
    team.says("echo text > NOTES.md; check", 0, "NOTES.md is read by no target");
    rewrite_rules(
        &team,
        "echo 'configMapGenerator: [{name: page, namespace: shop, files: [page.md]}]' >> overlay/kustomization.yaml; echo one > overlay/page.md",
    );
    team.says("echo two > overlay/page.md; check", 11, "rendered for prod/overlay");
}

#[test]
fn an_edit_after_the_approval_is_refused_although_the_objects_are_the_same() {
    let team = shop("");
    team.ok("sed -i s/w1/w2/ overlay/kustomization.yaml; check || true; approve bob; check");
    team.ok("git worktree add -q --detach ../trusted main; git branch approved");
    for (edit, code, reason) in [
        (
            "echo '# {\"$imagepolicy\": \"x\"}' >> overlay/kustomization.yaml",
            13,
            "overlay/kustomization.yaml: it differs from plan one-overlay",
        ),
        (
            "echo 'kustomize: {images: [web=evil:1]}' > overlay/.argocd-source.yaml",
            11,
            "overlay/.argocd-source.yaml: ",
        ),
        ("chmod +x overlay/kustomization.yaml", 13, "it differs from plan one-overlay"),
        ("ln -s /etc link", 11, "link: no plan of prod has its diff"),
        (
            "echo '{\"apiVersion\": \"v1\", \"kind\": \"Pod\"}' > plans/one-change/approvals/x.json",
            11,
            "it is a manifest",
        ),
    ] {
        let script = format!(
            "git reset -q --hard approved; {edit}; save; cs verify --request --trusted ../trusted"
        );
        team.says(&script, code, reason);
    }
}

#[test]
fn a_plan_covers_nothing_if_one_of_its_edits_is_left_out() {
    let team = Team::new("", &[]);
    team.ok("git worktree add -q --detach ../trusted main; echo on > guard; echo open > door; cs plan; approve bob");
    team.says(
        "rm guard; save; cs verify --request --trusted ../trusted",
        13,
        "its diff of guard is not that of the pull request",
    );
}

#[test]
fn other_peoples_edits_of_the_same_file_keep_approvals_in_any_order() {
    let team = shop("");
    team.ok("sed -i s/w1/w2/ overlay/kustomization.yaml; check || true; approve bob");
    team.ok("branch two; sed -i s/a1/a2/ overlay/kustomization.yaml; check || true; approve bob");
    // A merge queue.
    team.ok(
        "git worktree add -q --detach ../trusted main; branch queue; git merge -q -m Both one two
        cs verify --request --trusted ../trusted",
    );
    team.ok(
        "git switch -q two; land; git add -A; git commit -q -m Receipts; git push -q origin main",
    );
    team.says("git switch -q one; check", 0, "may be merged");
    team.says("git rebase -q main; cs plan --base main", 0, "its approvals still count");
    team.says("check; land; cs audit --rebuild", 0, "one-overlay");
}

#[test]
fn every_environment_that_reads_a_file_signs_even_if_its_build_is_equal() {
    let team = with_staging();
    // Production's overlay overrides the tag.
    team.says(
        "sed -i s/web:1.0/web:2.0/ base/web.yaml; check",
        11,
        "base/web.yaml: plan one-change is not approved",
    );
    team.ok("cs approve plans/one-staging --key ../bob --digest $(sha256sum plans/one-staging/plan.json | cut -c 1-64)");
    team.says("check", 11, "plan one-change is not approved");
    team.says("approve bob; check", 0, "may be merged");

    team.says(
        "branch two; echo '# note' >> staging/kustomization.yaml; check || ls plans",
        0,
        "two-change",
    );
    assert!(!team.read("plans/two-change/change.json").contains("\"prod\""));
}

#[test]
fn one_approve_signs_a_file_for_all_environments() {
    let team = with_staging();
    team.says("echo '*.yaml' > notes.ignore; check", 11, "notes.ignore: plan one-change is not");
    team.ok("digests=$(for plan in plans/*/*.json; do echo --digest $(sha256sum $plan | cut -c 1-64); done)
        cs approve --request one --key ../bob $digests; git pull -q origin one");
    team.says("check; land; cs audit", 0, "one-change");
}

#[test]
fn policies_see_the_objects_of_a_file_that_no_target_reads() {
    let team = Team::new("", &[]);
    team.write("elsewhere/rights.yaml", ADMIN);
    team.write("elsewhere/broken.yaml", "a: [\n");
    team.says("check", 10, "ClusterRoleBinding helper");
    let review = team.json("cs review plans/one-other-files");
    assert_eq!(review[0]["changes"][0]["flags"], json!(["escalation", "privilege"]));
}

#[test]
fn a_plan_without_its_sources_covers_nothing() {
    let team = shop("");
    team.ok(
        "git worktree add -q --detach ../trusted main; git worktree add -q --detach ../older main
        sed -i '1i sign-sources = false' ../older/countersign.toml
        sed -i s/w1/w2/ overlay/kustomization.yaml; cs plan --trusted ../older; approve bob",
    );
    assert!(team.read("plans/one-overlay/plan.json").contains("\"rules\":2"));
    team.says(
        "cs verify --request --trusted ../trusted",
        11,
        "it lacks the diff of the edited files",
    );
    team.says("check || approve bob; check", 0, "may be merged");
    assert!(team.read("plans/one-overlay/plan.json").contains("\"rules\":4"));
}

#[test]
fn the_pipeline_deletes_a_plan_of_other_files_that_no_longer_fits() {
    let team = shop("");
    team.says("echo '# why' >> overlay/kustomization.yaml; cs plan; check", 11, "one-other-files");
    team.says(
        "sed -i s/w1/w2/ overlay/kustomization.yaml; check",
        11,
        "Deleted plans/one-other-files",
    );
    team.says("approve bob; check", 0, "may be merged");
}

#[test]
fn comments_pass_unsigned_only_if_the_configuration_says_so() {
    let team = shop("");
    team.says("echo '# why' >> base/web.yaml; check", 11, "base/web.yaml");
    rewrite_rules(
        &team,
        "printf '[requests]\\nexempt-class-none = true\\nexempt = [\"/notes/\"]\\n' >> countersign.toml",
    );
    team.says(
        "echo '# why' >> base/web.yaml; mkdir notes; echo x > notes/x; check",
        0,
        "may be merged",
    );
    team.says("echo '# {{ fail 1 }}' >> base/web.yaml; check", 11, "base/web.yaml");
}

#[test]
fn secrets_of_sources_stay_out_of_the_plan_and_are_still_bound() {
    let generator = "secretGenerator:\n- {name: db, namespace: shop, envs: [db.env], literals: [GREETING=quiet-otter]}\n";
    let team = shop("");
    team.write("../db.env", "A=calm-heron-42\n");
    team.write("../generator", generator);
    rewrite_rules(&team, "cp ../db.env overlay; cat ../generator >> overlay/kustomization.yaml");
    team.write("elsewhere/secret.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: shop}\nstringData: {a: brave-walrus}\n");
    team.write("elsewhere/settings.ini", "host = db\npassword = Tr0ub4dor-3x9\n");
    team.write("elsewhere/logo.bin", "\0\u{1}");
    team.ok("echo '# a' | tee -a overlay/db.env >> overlay/kustomization.yaml; git worktree add -q --detach ../trusted main; cs plan; approve bob");
    let plan = team.read("plans/one-other-files/plan.json");
    for secret in ["quiet-otter", "calm-heron", "brave-walrus", "Tr0ub4dor"] {
        assert!(!plan.contains(secret), "{secret} is in {plan}");
    }
    team.says("cs review --full plans/one-other-files", 0, "+password = (hidden, new)");
    team.ok("cs verify --request --trusted ../trusted; git branch approved");
    for file in ["settings.ini", "secret.yaml", "logo.bin"] {
        let edit = format!("git reset -q --hard approved; sed -i '$s/$/ /' elsewhere/{file}; save");
        team.says(&format!("{edit}; cs verify --request --trusted ../trusted"), 13, file);
    }
}

#[test]
fn a_new_value_of_a_generated_secret_stays_hidden_if_the_build_breaks() {
    let team = shop("");
    rewrite_rules(
        &team,
        "echo A=calm-heron-42 > overlay/app.properties
        echo 'secretGenerator: [{name: db, envs: [app.properties]}]' >> overlay/kustomization.yaml",
    );
    let said = team.ok("sed -i s/calm/bold/ overlay/app.properties; echo 'components: [nowhere]' >> overlay/kustomization.yaml
        CI=true cs diff || true; cs plan || true; cat plans/*/*.json");
    assert!(said.contains("app.properties") && !said.contains("heron"), "{said}");
}

#[test]
fn a_generator_that_nobody_signs_hides_no_diff() {
    let team = Team::new("", &[]);
    rewrite_rules(&team, "printf '[requests]\\nexempt = [\"docs\"]\\n' >> countersign.toml");
    team.write("docs/kustomization.yaml", "secretGenerator: [{name: x, files: [../deploy.sh]}]\n");
    team.write("deploy.sh", "kubectl delete namespace shop\n");
    team.says("cs diff", 0, "+kubectl delete namespace shop");
}

#[test]
fn rules_and_files_of_no_target_can_change_together() {
    let team = Team::new("", &[]);
    team.write("new/b.yaml", &config_map("b"));
    team.says("printf '[environments.prod.targets.new]\\nkind = \"directory\"\\npath = \"new\"\\n' >> countersign.toml; check", 11, "new/b.yaml");
    team.says("approve bob; check; land; cs audit", 0, "one-other-files");
}

#[test]
fn the_plan_of_a_module_shows_the_edits_of_the_whole_branch() {
    let team = Team::new(
        MODULE,
        &[("infra/main.tf", "resource \"terraform_data\" \"a\" {\n  input = 1\n}\n")],
    );
    team.ok("sed -i s/1/2/ infra/main.tf; save");
    team.says("echo '# later' >> infra/main.tf; cs plan --target infra --full", 0, "+ input = 2");
    team.says("approve bob; check; land; cs audit", 0, "prod/infra");
}

#[test]
fn a_project_without_the_setting_is_told_what_passes_unsigned() {
    let team = shop("");
    rewrite_rules(&team, "sed -i '1i sign-sources = false' countersign.toml");
    team.says("echo '# why' >> base/web.yaml; check", 0, "set `sign-sources = true`");
    assert!(
        team.read("../comment").contains("sign-sources")
            && !team.path("plans/one-other-files").exists()
    );
}

#[test]
fn gitmodules_cannot_hide_the_change_of_a_submodule() {
    let team = Team::new("", &[]);
    let point =
        "mkdir -p lib; git update-index --add --cacheinfo 160000,$(printf $digit%.0s {1..40}),lib";
    rewrite_rules(
        &team,
        &format!(
            "printf '[submodule \"lib\"]\\npath = lib\\nurl = ../lib\\nignore = all\\n' > .gitmodules; digit=1; {point}"
        ),
    );
    team.says(&format!("digit=2; {point}; check"), 11, "lib: plan one-change is not approved");
    team.says("approve bob; check", 0, "may be merged");
}

#[test]
fn names_that_are_not_unicode_are_told_apart() {
    let team = Team::new("", &[]);
    team.says(r"echo good > $'a\xff'; check || approve bob; check", 0, "may be merged");
    team.says(
        r"echo evil > $'a\xfe'; save; git worktree add -q --detach ../trusted main
        cs verify --request --trusted ../trusted",
        11,
        "1 changed file is not covered",
    );
}

#[test]
fn the_check_counts_each_file_once_and_calls_no_object_a_file() {
    let staging = "[environments.staging.targets.overlay]\nkind = 'directory'\npath = 'overlay'\nrender = 'kustomize'\n";
    let overlay = [
        ("overlay/b.yaml", &*config_map("b")),
        ("overlay/kustomization.yaml", "resources: [b.yaml]\n"),
    ];
    let team = Team::new(staging, &overlay);
    rewrite_rules(&team, "cs trust quorum staging --require approver=1");
    team.write("deploy.sh", "true\n");
    let said = team.says("check", 11, "1 changed file is not covered");
    assert_eq!(said.matches("Caused by: deploy.sh: ").count(), 1, "{said}");
    team.ok("branch two; sed -i s/one/two/ overlay/b.yaml");
    team.write("../event.json", "{}");
    let said = team.says("GITHUB_EVENT_PATH=../event.json check", 11, "1 change is not covered");
    let annotation =
        "::error title=Countersign::ConfigMap shop/b rendered for staging/overlay: plan";
    assert!(said.contains(annotation) && !said.contains("file=ConfigMap"), "{said}");
}

#[test]
fn the_plans_of_another_project_need_no_signature() {
    let team = Team::new("", &[("sibling/countersign.toml", "name = 'sibling'\n")]);
    team.write("sibling/plans/one/plan.json", "{}");
    team.says("check", 0, "may be merged");
    team.write("sibling/plans/one/approvals/a.json", &config_map("a"));
    team.write("no-project/plans/one/plan.json", "{}");
    let said = team.says("check", 11, "2 changed files are");
    assert!(!said.contains("sibling/plans/one/plan.json"), "{said}");
}

#[test]
fn a_rebased_pull_request_may_take_back_an_edit_of_its_own() {
    let team = shop("");
    let start = team.ok("git rev-parse main");
    team.ok("sed -i 's/replicas: 2/replicas: 3/' base/api.yaml base/web.yaml; save
        git checkout -q main -- base/web.yaml; save
        check || approve bob; check
        base=$(git rev-parse main); git switch -q main; git merge -q --ff-only one; git push -q origin main
        cs ci merged --base $base; git clean -qfd; cs audit");
    let report = team.verify(start.trim(), None);
    assert!(report.passed, "{report}");

    // A push and its revert are not among the commits that the next pull request needs.
    team.ok("sed -i 's/replicas: 2/replicas: 9/' base/web.yaml; save; git revert --no-edit HEAD; git push -q origin main
        branch two; sed -i 's/replicas: 3/replicas: 4/' base/api.yaml; check || approve bob
        git switch -q main; git merge -q --ff-only two; git push -q origin main");
    team.says("cs audit", 11, "2 uncovered");
}
