//! Targets whose manifests a command prints, and `diff --render`.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use super::diff::without_project;
use crate::support::trust::python;
use crate::team::requests::signed_sources::{deployment, rewrite_rules};
use crate::team::requests::team::Team;

/// Prints a Deployment and a claim from two settings. The script is part of the repository.
const SCRIPT: &str = r#"#!/bin/sh
. ./settings
sed "s/web:1.0/web:$TAG/" web.template
echo "---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $CLAIM, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
"#;
const NEW_TAG: &str = "sed -i s/TAG=1/TAG=2/ app/settings";
const NEW_CLAIM: &str = "sed -i s/uploads/files/ app/settings";
/// From here on, bubblewrap fails as it does without user namespaces.
const NO_SANDBOX: &str =
    "mkdir -p ../broken; ln -sf /bin/false ../broken/bwrap; PATH=$PWD/../broken:$PATH";
/// From here on, each use of the sandbox is written to `../ran`.
const WATCH_SANDBOX: &str = r#"mkdir -p ../watched
    printf '#!/bin/sh\necho "$@" >> %s\nexec %s "$@"\n' "$PWD/../ran" "$(command -v bwrap)" > ../watched/bwrap
    chmod +x ../watched/bwrap; PATH=$PWD/../watched:$PATH"#;

fn target(command: &str) -> String {
    format!(
        "[environments.prod.targets.app]\nkind = \"directory\"\npath = \"app\"\nrender = \"command\"\n\
         command = '''{command}'''\ninputs = [\"app\"]\n"
    )
}

fn with_app(create: impl FnOnce(&[(&str, &str)]) -> Team) -> Team {
    create(&[
        ("app/render", SCRIPT),
        ("app/settings", "TAG=1\nCLAIM=uploads\n"),
        ("app/web.template", &deployment("web")),
    ])
}

fn project(targets: &str) -> Team {
    with_app(|files| Team::new(targets, files))
}

/// A command that leaves `../ran` behind if it runs without the sandbox.
fn project_with_telltale() -> Team {
    let team = project(&target("TELLTALE; sh render"));
    let telltale = format!("touch {} 2>/dev/null || true", team.path("../ran").display());
    let with_fetch = format!("{}fetch = 'TELLTALE'\n", team.read("countersign.toml"));
    team.write("countersign.toml", &with_fetch.replace("TELLTALE", &telltale));
    team.ok("cp countersign.toml ../rules; git checkout -q .");
    rewrite_rules(&team, "cp ../rules countersign.toml");
    team
}

#[test]
fn a_program_that_is_linked_from_a_virtual_environment_runs_in_the_sandbox() {
    let team = with_app(without_project);
    // The layout of pipx.
    team.ok(&format!(
        r#"{} -m venv --without-pip ../venv; mkdir ../linked
        echo 'import os; os.system("sh render")' >"$(echo ../venv/lib/python*/site-packages)/shop.py"
        printf '#!%s\nimport shop\n' "$(realpath ../venv)/bin/python" >../venv/bin/print-shop
        chmod +x ../venv/bin/print-shop; ln -s "$(realpath ../venv)/bin/print-shop" ../linked"#,
        python()
    ));
    let diff = "PATH=$(realpath ../linked):$PATH; cd app; cs diff --render print-shop";
    team.says(&format!("{NEW_CLAIM}; {diff}"), 0, "uploads -> files");
}

#[test]
fn a_link_in_a_folder_of_the_repository_opens_no_file_even_if_the_path_has_that_folder() {
    let team = with_app(without_project);
    team.ok("echo private >../outside; mkdir tools; ln -s \"$(realpath ../outside)\" tools/link");
    let diff = "PATH=$PWD/tools:$PATH; outside=$(realpath ../outside); cd app
        cs diff --render \"test ! -e $outside && sh render\"";
    team.says(&format!("{NEW_CLAIM}; {diff}"), 0, "uploads -> files");
}

#[test]
fn diff_reviews_what_a_command_prints_without_a_project() {
    let team = with_app(without_project);
    team.says(&format!("{NEW_CLAIM}; cs diff --fail-on data-loss"), 1, "Not understood");
    let text = team.says(
        "cd app; cs diff --render 'sh render' --fail-on data-loss",
        2,
        "PersistentVolumeClaim shop/uploads",
    );
    assert!(!text.contains("Not understood"), "{text}");
    team.says("save; cs diff HEAD --render 'cd app; sh render' --input app", 0, "uploads -> files");

    // What the command cannot see is not reviewed by it.
    team.says(
        "git reset -q --hard HEAD^; echo x > other.jsonnet; cs diff --render 'cd app; sh render' --input app --fail-on data-loss",
        1,
        "other.jsonnet",
    );
    team.says("cs diff --render true --input nowhere", 64, "nowhere is no file or directory");
}

#[test]
fn a_command_that_fails_or_prints_nothing_is_never_no_change() {
    let team = with_app(without_project);
    team.ok(NEW_TAG);
    for (options, reason) in [
        ("--render true", "printed no objects"),
        ("--render 'no-such-tool; sh render'", "no-such-tool"),
        ("--render 'sh render' --fetch 'echo offline >&2; false'", "fetch command failed: offline"),
    ] {
        let text = team.says(&format!("cd app; cs diff {options} --fail-on data-loss"), 1, reason);
        assert!(!text.contains("No object changes"), "{text}");
    }
}

#[test]
fn an_edit_that_makes_the_command_fail_is_broken() {
    let team = with_app(without_project);
    let diff =
        "echo 'exit 3' >> app/settings; cd app; cs diff --render 'sh render' -o json 2>/dev/null";
    let (code, report) = team.run(diff);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    assert!(code == 1 && report["paths"]["app/settings"] == "broken", "{report:#}");
}

#[test]
fn diff_names_the_command_to_try_for_the_files_of_a_known_tool() {
    let team = without_project(&[("ops/helmfile.yaml", "releases: []\n"), ("docs/a.md", "")]);
    let edit = "echo 'tag: 2' > ops/prod.yaml.gotmpl";
    team.says(&format!("{edit}; cs diff"), 0, "--render 'cd ops; helmfile template");
    team.says("cd ops; cs diff", 0, "--render 'helmfile template");
    team.says("cd docs; cs diff", 0, "--render 'cd ../ops; helmfile template");
    // People copy the line, so a name from the change must not become code.
    let text =
        team.ok("git mv ops 'ops;id'; save; echo 'tag: 3' > 'ops;id/prod.yaml.gotmpl'; cs diff");
    assert!(text.contains("Not understood") && !text.contains("helmfile template"), "{text}");
}

#[test]
fn both_commands_see_only_the_inputs_and_no_credentials() {
    let team = project(&target("sh render"));
    let root = team.path("..").canonicalize().unwrap().display().to_string();
    // Each line fails if it finds what the sandbox must hide.
    team.write(
        "app/probe",
        &format!(
            "test -f settings\ntest -x tool\ntest -z \"$TOKEN$HTTPS_PROXY\"\n\
             for path in ../manifests ../.git ../countersign.toml outside/a.yaml local.tfstate \
                 \"$HOME/.ssh\" {root}/home/.ssh {root}/home/.local/state {root}/alice {root}/shop; do\n\
                 if test -e \"$path\"; then echo \"sees $path\" >&2; exit 1; fi\n\
             done\necho changed > settings.copy\n"
        ),
    );
    team.ok(
        "touch app/tool app/local.tfstate; chmod +x app/tool; ln -s ../manifests app/outside; save",
    );
    let surroundings = "export TOKEN=hunter2 HTTPS_PROXY=http://me:hunter2@127.0.0.1:9; PATH=$PATH:$HOME:$PWD/manifests";
    let options = "--input . --fetch 'sh -e probe' --render 'sh -e probe; sh render'";
    let review = team.json(&format!("{NEW_TAG}; {surroundings}; cd app; cs diff {options}"));
    assert_eq!(review["paths"]["app/settings"], "rendered", "{review:#}");
    assert!(!team.path("app/settings.copy").exists());
}

#[test]
fn only_fetch_has_network_and_it_runs_for_each_side() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut client in server.incoming().flatten() {
            let mut request = [0; 6];
            client.read_exact(&mut request).unwrap();
            client
                .write_all(format!("TAG=from-server-{}\n", char::from(request[4])).as_bytes())
                .unwrap();
        }
    });
    let team = with_app(without_project);
    let download = format!(
        "exec 3<>/dev/tcp/127.0.0.1/{port} && head -n 1 settings >&3 && cat <&3 >> settings"
    );
    team.write("app/download", &download);
    team.ok(&format!("save; {NEW_TAG}"));
    let fetched = "cd app; cs diff --fetch 'bash download' --render 'sh render'";
    team.says(fetched, 0, "from-server-1 -> from-server-2");
    team.says(
        "cd app; cs diff --render 'bash download; sh render' --fail-on deny",
        1,
        "Connection refused",
    );
}

#[test]
fn a_pull_request_needs_a_plan_of_what_the_command_prints() {
    let team = project(&target("sh render"));
    team.says(&format!("{NEW_TAG}; check"), 11, "plan one-app is not approved");
    assert!(team.read("plans/one-app/plan.json").contains("web:2"));
    team.ok("approve bob; check");
    team.says("sed -i s/TAG=2/TAG=3/ app/settings; check", 11, "not approved");
}

#[test]
fn random_values_and_secrets_are_masked_so_that_the_check_reproduces_the_plan() {
    let secret = r#"echo "---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: hunter2-$TAG}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: stamp, namespace: shop},
 data: {random: '$(cat /proc/sys/kernel/random/uuid)', day: '$(date +%F)', time: '$(date +%s)', place: $PWD}}""#;
    let team = project(&target("mkdir out; sh render"));
    team.write(
        "app/render",
        &format!("{SCRIPT}{secret}\n").replace("hunter2", "$(echo hunter1 | tr 1 2)"),
    );
    team.ok("check || approve bob; check");
    let plan = team.read("plans/one-app/plan.json");
    assert!(plan.contains("unknown--varies-") && !plan.contains("hunter2"), "{plan}");
}

#[test]
fn inputs_override_not_deployed() {
    let team = project(&target("sh render"));
    team.ok("echo notes > notes.md; check");
    team.says("echo notes > app/notes.md; check", 11, "app/notes.md");
    team.says("land", 11, "app/notes.md");
}

#[test]
fn the_check_takes_the_commands_from_the_protected_branch() {
    let team = project(&target("sh render"));
    let hide_edit = "sed -i \"s|'''sh render|'''sed -i s/files/uploads/ settings; sh render|\" countersign.toml";
    let (code, _) = team.run(&format!("{WATCH_SANDBOX}; {NEW_CLAIM}; {hide_edit}; check"));
    let ran = team.read("../ran");
    assert!(code != 0 && ran.contains("sh render") && !ran.contains("s/files/"), "{ran}");
}

#[test]
fn without_a_sandbox_the_check_runs_nothing_and_needs_the_highest_quorum() {
    let team = project_with_telltale();
    rewrite_rules(&team, "ssh-keygen -q -t ed25519 -N '' -f ../dave; cs trust add dave --key ../dave.pub --role approver
        cs trust quorum prod --from data-loss --require approver=2");
    team.says(&format!("{NO_SANDBOX}; {NEW_TAG}; check"), 11, "not approved");
    let review = team.json("cs review plans/one-app");
    assert!(review.to_string().contains("there is no sandbox"), "{review:#}");
    team.says(&format!("{NO_SANDBOX}; approve bob; check"), 11, "1 of 2");
    team.ok(&format!("{NO_SANDBOX}; approve dave; check; land; cs audit"));
    assert!(!team.path("../ran").exists());
}

#[test]
fn approve_publish_ci_merged_and_audit_run_neither_command() {
    let team = project_with_telltale();
    team.ok(&format!("git init -q --bare ../published; {PUBLISH} --start $(git rev-parse main) --trust-digest {TRUST_DIGEST}"));
    team.says(&format!("{NEW_TAG}; check"), 11, "not approved");
    team.says(
        &format!("{WATCH_SANDBOX}; approve bob; land; cs audit --rebuild; {PUBLISH}"),
        2,
        "Published",
    );
    assert!(!team.path("../ran").exists());
    team.says("git -C ../published show main:app/settings", 0, "TAG=2");
    assert!(team.path("plans/one-app/receipts").exists());
}

const PUBLISH: &str = "cs publish --from ../remote --to ../published";
const TRUST_DIGEST: &str = "$(sha256sum trust.json | cut -c 1-64)";

#[test]
fn after_the_merge_every_changed_input_must_still_be_signed() {
    // The plan is one of objects, or else of source text.
    for sandbox in ["true", NO_SANDBOX] {
        let team = project(&target("sh render"));
        team.ok(&format!("git init -q --bare ../published; {PUBLISH} --start $(git rev-parse main) --trust-digest {TRUST_DIGEST}"));
        team.ok(&format!("{sandbox}; {NEW_TAG}; check || approve bob; check"));
        let (code, refusal) = team.run(&format!("{NEW_CLAIM}; land"));
        assert!(code != 0 && refusal.contains("Caused by: app/settings"), "{refusal}");
        team.run(PUBLISH);
        team.says("git -C ../published show main:app/settings", 0, "TAG=1 CLAIM=uploads");
    }
}

#[test]
fn no_standing_approval_covers_a_command_or_a_file_that_it_reads() {
    let team = project(&target("sh render").replace("[\"app\"]", "[\"app\", \"manifests\"]"));
    team.write("../plain.yaml", &deployment("plain"));
    rewrite_rules(&team, "cp ../plain.yaml manifests
        cs standing create images --env prod --until $(date -u -d '9 days' +%F) --object 'apps/Deployment/*/*' --image-tags --class disruptive --flag unpinned-image
        cs standing sign images --key ../bob --digest $(sha256sum standing-approvals/images/standing.json | cut -c 1-64)");
    for edit in [NEW_TAG, "sed -i s/:1.0/:1.1/ manifests/plain.yaml"] {
        team.says(&format!("branch one; {edit}; check"), 11, "is an input of a command");
        team.says(&format!("branch one; {edit}; land"), 11, "not covered by an approved plan");
    }
}

/// Runs `diff` on a terminal, and types the answer to its question.
fn diff_answering(answer: &str) -> String {
    let script = format!("{}/tests/oracles/interop/typed.py", crate::REPOSITORY);
    format!(
        "{} {script} 'Type yes' {answer} -- /usr/bin/env PAGER=cat \"$PROGRAM\" diff --fail-on data-loss",
        python()
    )
}

#[test]
fn diff_asks_before_it_runs_a_command_that_only_the_checkout_names() {
    let team = project(&target("sh render"));
    team.says(&format!("{NEW_CLAIM}; cs diff --fail-on data-loss"), 2, "shop/uploads");

    team.ok("echo \"fetch = 'true'\" >> countersign.toml");
    team.says(&format!("{WATCH_SANDBOX}; cs diff --fail-on data-loss"), 1, "not confirmed");
    team.says(&format!("{WATCH_SANDBOX}; {}", diff_answering("no")), 1, "with network");
    assert!(!team.path("../ran").exists());
    team.says(&diff_answering("yes"), 2, "uploads");
    team.says("cs diff --fail-on data-loss", 2, "shop/uploads");
    // The answer was about those inputs.
    team.says(
        "sed -i 's/^inputs = .*/inputs = [\".\"]/' countersign.toml; cs diff --fail-on data-loss",
        1,
        "not confirmed",
    );
}

#[test]
fn diff_asks_each_time_before_it_runs_a_command_without_a_sandbox() {
    let team = project_with_telltale();
    let diff = format!("{NO_SANDBOX}; cs diff --fail-on data-loss");
    team.says(&format!("{NEW_CLAIM}; {diff}"), 1, "--allow-unsandboxed");
    team.says(&format!("{NO_SANDBOX}; {}", diff_answering("no")), 1, "no sandbox");
    assert_eq!(
        team.json(&format!("{NO_SANDBOX}; cs diff"))["paths"]["app/settings"],
        "not-understood"
    );
    // The option does not switch off a sandbox that works.
    team.says("cs diff --allow-unsandboxed --fail-on data-loss", 2, "shop/uploads");
    assert!(!team.path("../ran").exists());

    team.says(&format!("{NO_SANDBOX}; {}", diff_answering("yes")), 2, "uploads");
    team.says(&format!("rm ../ran; {diff}"), 1, "no sandbox");
    team.says(&format!("{diff} --allow-unsandboxed"), 2, "shop/uploads");
}

#[test]
fn the_keys_of_a_command_come_together() {
    let whole = format!("name = \"shop\"\nsign-sources = true\n{}", target("x"));
    for (from, to, message) in [
        ("command = '''x'''", "", "add the `command`"),
        ("inputs = [\"app\"]", "", "list the files"),
        ("[\"app\"]", "[\"../app\"]", "not a directory inside the project"),
        ("render = \"command\"", "", "need `render = \"command\"`"),
        ("sign-sources = true", "", "needs `sign-sources = true`"),
    ] {
        let error = countersign_project::config::Config::parse(&whole.replace(from, to));
        let error = countersign_core::error_chain::to_line(&error.unwrap_err());
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_chart_among_the_inputs_is_no_entry_point_without_a_target() {
    let team = project(&target("sh render"));
    team.write("app/chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
    team.write("app/chart/templates/web.yaml", &deployment("chart"));
    team.write("other/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
    team.write("other/templates/web.yaml", &deployment("other"));
    let (_, report) = team.run("save; cs doctor");
    assert!(report.contains("path = \"other\"") && !report.contains("app/chart"), "{report}");
}

#[test]
fn a_new_overlay_among_the_inputs_is_still_assessed() {
    let team = project(&target("sh render"));
    team.write("app/us/kustomization.yaml", "namePrefix: us-\nresources: [web.yaml]\n");
    team.write("app/us/web.yaml", &deployment("web"));
    team.says("cs diff", 0, "The change affects what app/us deploys");
}

#[test]
fn the_pipeline_installs_the_sandbox_for_the_check() {
    let team = project(&target("sh render"));
    team.says(
        "cs ci setup github --approver alice --program /bin/true; grep -rh countersign/install .github/workflows",
        0,
        "bwrap",
    );
}
