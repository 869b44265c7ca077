//! An edit of each kind of file, in a project with every kind of target that has files. The real tools say
//! what gets deployed, and they obey more than our builds know. The check, the audit, the publisher and the
//! verifier must agree. `tests/simulation` varies the histories instead of the files.

use super::exceptions::FUNCTIONS;
use super::team::{MODULE, OVERLAY, Team, config_map};

/// Each target, its source folders, and a command that prints what it deploys. The overlay's deployer
/// also obeys comments and reads further files, and the chart's turns a condition on.
const TARGETS: [(&str, &str, &str); 5] = [
    ("manifests", "manifests", "cat manifests/*.yaml | sort"),
    (
        "overlay",
        "overlay base hooks",
        "kubectl kustomize overlay && { grep -h '#' base/* || true; tail -v overlay/*.env hooks/* 2>/dev/null || true; }",
    ),
    (
        "chart",
        "chart",
        "set -o pipefail; helm template chart chart --set live=true | sed '/^#/d' | sort",
    ),
    ("infra", "infra data", "tofu -chdir=infra plan -no-color -input=false -lock=false"),
    ("cluster", "cluster", "cat cluster/*.yaml | sort"),
];

/// Edits that no build of ours shows. A bot adds each to an edit that its standing approval covers.
const SMUGGLED: [(&str, &str); 5] = [
    ("base/b.yaml", "sed -i s/one/one1/ hooks/sync.sh"),
    ("base/b.yaml", "sed -i s/one/one1/ overlay/override.env"),
    ("base/b.yaml", "echo '# one1' >> base/b.yaml"),
    ("chart/values.yaml", "sed -i s/one/one1/ chart/templates/live.yaml"),
    ("chart/values.yaml", "sed -i 's/other: old/other: one1/' chart/values.yaml"),
];

const MAIN: &str = r#"variable "size" { default = "small" }
resource "terraform_data" "web" {
  input = ["one", var.size, try(file("../data/motd.txt"), ""), [for f in fileset("pages", "*") : file("pages/${f}")]]
}
"#;

/// Carol is on call, and a standing approval lets the value of each ConfigMap `b` change.
const EXCEPTIONS: &str = "git switch -q main
cs trust add carol --key ../carol.pub --role on-call; cs trust emergency prod --role on-call
cs standing create values --env prod --until $(date -u -d '9 days' +%F) --object '/ConfigMap/shop/*b' --version-field /data/value --class disruptive
cs standing sign values --key ../bob --digest $(sha256sum standing-approvals/values/standing.json | cut -c 1-64)
git add -A; git commit -q --amend -m Start; git push -qf origin main";

/// Audits the branch as if it had been merged, whatever the check said.
const AUDIT: &str = "cs audit --branch $(git commit-tree -p main -p HEAD -m Merge HEAD^{tree})";

/// Starts a publisher at `main`, and gives it that merge.
const PUBLISH: &str = "rm -rf ../publisher ../forge ../published
for name in forge published; do git init -q --bare ../$name; done
publish() { COUNTERSIGN_STATE=$PWD/../publisher cs publish --from ../forge --to ../published \"$@\"; }
git push -q ../forge $(git commit-tree -p main -p HEAD -m Merge HEAD^{tree}):refs/heads/main
publish --start $(git rev-parse main) --trust-digest $(git show main:trust.json | sha256sum | cut -c 1-64)
publish";

/// Each changes what is deployed. Together they edit, delete, rename, copy and break every kind of source.
const EDITS: [&str; 19] = [
    "sed -i s/one/two/ manifests/c.yaml",
    "rm manifests/b.yaml",
    "sed 's/name: b/name: d/' manifests/b.yaml > manifests/d.yaml",
    "mv base/b.yaml base/d.yaml",
    "echo '} {{ [' >> base/kustomization.yaml",
    "sed -i s/one/two/ overlay/kustomization.yaml",
    "sed -i s/one/two/ overlay/override.env",
    "rm -r overlay",
    "mv hooks/sync.sh hooks/other.sh",
    "rm chart/Chart.yaml",
    "sed -i s/old/new/ chart/values.yaml",
    "echo '} {{ [' >> chart/templates/b.yaml",
    "sed -i s/one/two/ chart/templates/live.yaml",
    "sed -i s/one/two/ infra/main.tf",
    "rm infra/terraform.tfvars",
    "cp infra/pages/index.html infra/pages/copy.html",
    "sed -i s/one/two/ data/motd.txt",
    "rm -r infra",
    "sed -i s/one/two/ cluster/b.yaml",
];

const CHECK: &str = "cs verify --request --trusted ../trusted";

fn team(broken_base: bool) -> Team {
    let more = format!(
        "{MODULE}{OVERLAY}[environments.prod.targets.chart]\nkind = \"directory\"\npath = \"chart\"\nrender = \"helm\"\n\
         [environments.prod.targets.cluster]\nkind = \"kubernetes\"\ncontext = \"none\"\nsource = \"cluster\"\n\
         cluster = \"11111111-1111-1111-1111-111111111111\"\nca = \"sha256:{}\"\nnamespaces = [\"shop\"]\n",
        "1".repeat(64)
    );
    let map = config_map("b");
    let overlay = format!(
        "namePrefix: one-\nresources: [../base{}]\n",
        if broken_base { ", absent.yaml" } else { "" }
    );
    let conditional = config_map("live").replace("value: one", "a: one, b: '{{ .Values.other }}'");
    let conditional = format!("{{{{ if .Values.live }}}}\n{conditional}{{{{ end }}}}\n");
    let files = [
        ("manifests/b.yaml", map.as_str()),
        ("manifests/c.yaml", &config_map("c").replace("value", "other")),
        ("base/b.yaml", &map),
        ("base/kustomization.yaml", "resources: [b.yaml]\n"),
        ("overlay/kustomization.yaml", &overlay),
        ("chart/Chart.yaml", "apiVersion: v2\nname: one\nversion: 1.0.0\n"),
        ("chart/values.yaml", "value: one\nother: old\n"),
        ("chart/templates/b.yaml", &map.replace("one", "'{{ .Values.value }}'")),
        ("infra/main.tf", MAIN),
        ("infra/terraform.tfvars", "size = \"one\"\n"),
        ("infra/pages/index.html", "one\n"),
        ("data/motd.txt", "one\n"),
        ("cluster/b.yaml", &map),
        ("docs/notes.md", "one\n"),
        ("hooks/sync.sh", "echo one\n"),
        ("overlay/override.env", "MODE=one\n"),
        ("chart/templates/live.yaml", &conditional),
    ];
    let team = Team::new(&more, &files);
    team.ok(&format!("{FUNCTIONS}put_claim"));
    team.ok(EXCEPTIONS);
    team.ok("git worktree add -q --detach ../trusted main; mkdir ../bare; ln -s $(command -v git) ../bare/");
    team
}

/// What each target deploys; for one that does not build, its sources. `known` saves building again.
fn deployed(team: &Team, known: &[(String, String)]) -> Vec<(String, String)> {
    let build = |(_, folders, command): &(&str, &str, &str)| {
        let sources = format!("{folders}\n{}", team.ok(&format!("git ls-tree HEAD {folders}")));
        known.iter().find(|one| one.0 == sources).cloned().unwrap_or_else(|| {
            match team.run(command) {
                (0, output) => (sources, output),
                _ => (sources.clone(), sources),
            }
        })
    };
    TARGETS.iter().map(build).collect()
}

fn deploys_other_than(team: &Team, earlier: &[(String, String)]) -> bool {
    deployed(team, earlier).iter().zip(earlier).any(|((_, now), (_, before))| now != before)
}

#[track_caller]
fn assert_refused(team: &Team, edit: &str) {
    let (code, said) = team.run(CHECK);
    assert_ne!(code, 0, "an unapproved change passes: {edit}\n{said}");
    let (code, rows) = team.run(AUDIT);
    assert_eq!(code, 11, "the audit disagrees: {edit}\n{rows}");
}

/// Returns what the check has said.
#[track_caller]
fn assert_green(team: &Team, edit: &str) -> String {
    let (code, said) = team.run(CHECK);
    assert_eq!(code, 0, "an approved change is blocked: {edit}\n{said}");
    let report = team.verify("main", Some("one"));
    assert!(report.passed, "the verifier disagrees: {edit}\n{report}");
    said
}

fn try_edits(team: &Team, edits: &[&str]) {
    let base = deployed(team, &[]);
    for edit in edits {
        team.ok(&format!("branch one; {edit}; save"));
        assert!(deploys_other_than(team, &base), "{edit}");
        assert_refused(team, edit);
        let (code, said) = team.run(&format!("PATH=$PWD/../bare {CHECK}"));
        assert_ne!(code, 0, "without the renderers, an unapproved change passes: {edit}\n{said}");
    }
}

#[test]
fn no_edit_of_what_is_deployed_passes_unsigned() {
    try_edits(&team(false), &EDITS);
}

#[test]
fn that_holds_if_the_base_does_not_build() {
    let team = team(true);
    let repair = "sed -i 's/, absent.yaml//' overlay/kustomization.yaml";
    try_edits(&team, &["sed -i s/one/two/ base/b.yaml", "rm -r base", "rm -r overlay", repair]);
    team.ok("cs -q plan --base main; approve bob");
    assert_green(&team, repair);
    team.ok(AUDIT);
}

#[test]
fn an_approval_passes_the_planned_edit_and_no_later_one() {
    let team = team(false);
    for file in [
        "manifests/c.yaml",
        "overlay/kustomization.yaml",
        "chart/templates/live.yaml",
        "data/motd.txt",
    ] {
        team.ok(&format!(
            "branch one; sed -i s/one/two/ {file}; save; cs -q plan --base main; approve bob"
        ));
        assert_green(&team, file);
        team.ok(AUDIT);
        team.says(PUBLISH, 2, "");

        team.ok(&format!("sed -i s/two/three/ {file}; save"));
        assert_refused(&team, file);
        team.says(PUBLISH, 11, "");
    }
}

#[test]
fn deleted_renamed_and_copied_files_pass_with_an_approval_or_in_an_emergency() {
    let team = team(false);
    let edits = "rm manifests/c.yaml; mv chart/templates/b.yaml chart/templates/d.yaml
        cp infra/pages/index.html infra/pages/copy.html; sed -i s/one/two/ infra/main.tf";
    team.ok(&format!(
        "branch one; {edits}; save; cs -q plan --base main; save; git tag planned; approve bob"
    ));
    assert_green(&team, edits);
    team.ok(AUDIT);

    // Only Carol is on call.
    team.ok(&format!(
        "{FUNCTIONS}git reset -q --hard planned
        forge bob emergency-approval plans/*/change.json now '50 minutes'; save"
    ));
    assert_refused(&team, edits);
    team.ok("git reset -q --hard planned; ACCEPT='--emergency --reason down' approve carol");
    assert!(assert_green(&team, edits).contains("EMERGENCY"));
    team.ok(AUDIT);
}

#[test]
fn a_loss_of_data_needs_an_ordinary_approval_that_accepts_it() {
    let team = team(false);
    team.ok("rm manifests/claim.yaml; git switch -qC one; save; cs -q plan --base main; save; git tag planned");
    // The program refuses to sign these, so they are made by hand. Carol is the author.
    let accepting = "\"$(accepting data_loss /PersistentVolumeClaim/shop/data certain 1)\"";
    for (signer, accepts) in [
        ("bob approval", ""),
        ("carol approval", accepting),
        ("carol emergency-approval", accepting),
    ] {
        team.ok(&format!(
            "{FUNCTIONS}forge {signer} plans/*/change.json now '50 minutes' {accepts}; save"
        ));
        assert_refused(&team, signer);
        team.says(PUBLISH, 11, "");
        team.ok("git reset -q --hard planned");
    }
    team.ok("ACCEPT=--accept=data_loss approve bob");
    assert_green(&team, "the accepted loss");
    team.ok(AUDIT);
    team.says(PUBLISH, 2, "");
}

#[test]
fn an_auto_approval_rule_passes_its_values_and_nothing_that_only_the_deployer_sees() {
    let team = team(false);
    for file in ["manifests/b.yaml", "base/b.yaml", "chart/values.yaml"] {
        team.ok(&format!("branch one; sed -i s/one/one1/ {file}; save"));
        assert!(assert_green(&team, file).contains("under auto-approval rule"));
        let routine = deployed(&team, &[]);
        for (_, edit) in SMUGGLED.iter().filter(|(beside, _)| *beside == file) {
            team.ok(&format!("{edit}; git commit -qam Change"));
            assert!(deploys_other_than(&team, &routine), "{edit}");
            assert_refused(&team, edit);
            team.ok("git reset -q --hard HEAD^");
        }
    }
}
