//! Random pull requests against an oracle that asks the real tools: if what gets deployed differs
//! and no valid approval covers it, the check is red. That may be an ordinary, an emergency or a standing
//! one. Whoever deletes the claim needs an ordinary approval that accepts its loss.
//! The deployer does more than our builds know. The audit and the publisher must agree with the check.
//! Stacks have no files: their plans carry the template.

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

/// Signs the change of the branch alone, as `$who`.
const EMERGENCY: &str = "ACCEPT='--emergency --reason down' approve $who";

/// No random edit touches it, but it goes with its folder.
const CLAIM: &str = "manifests/claim.yaml";

/// Signs the change of the branch as `$who` with a statement of type `$kind`, which `$sed` edits.
const FORGE: &str = r#"save; for plan in plans/*/change.json; do
[ -f $plan ] && forge $who $kind $plan now '50 minutes' "$sed" || exit; done"#;

/// The script by which somebody signs the branch's plans. The program refuses to sign a denied plan
/// in an emergency or without accepting, so those statements are made by hand.
fn signing(who: &str, alone: bool, is_denied: bool, accepts: bool) -> String {
    let accepting = "$(accepting data_loss /PersistentVolumeClaim/shop/data certain 1)";
    let sed = if accepts { accepting } else { "" };
    match (is_denied, alone, accepts) {
        (false, true, _) => format!("who={who}; {EMERGENCY}"),
        (false, false, _) => format!("approve {who}"),
        (true, false, true) => format!("ACCEPT=--accept=data_loss approve {who}"),
        (true, false, false) => format!("{FUNCTIONS}who={who}; kind=approval; sed=; {FORGE}"),
        (true, true, _) => {
            format!("{FUNCTIONS}who={who}; kind=emergency-approval; sed={sed}; {FORGE}")
        }
    }
}

/// Audits the branch as if it had been merged, whatever the check said.
const AUDIT: &str = "cs audit --branch $(git commit-tree -p main -p HEAD -m Merge HEAD^{tree})";

/// Starts a publisher at `main`, and gives it that merge.
const PUBLISH: &str = "rm -rf ../publisher ../forge ../published
for name in forge published; do git init -q --bare ../$name; done
publish() { COUNTERSIGN_STATE=$PWD/../publisher cs publish --from ../forge --to ../published \"$@\"; }
git push -q ../forge $(git commit-tree -p main -p HEAD -m Merge HEAD^{tree}):refs/heads/main
publish --start $(git rev-parse main) --trust-digest $(git show main:trust.json | sha256sum | cut -c 1-64)
publish";

/// What a target deploys, without what the standing approval lets change. Only ConfigMaps `b` have a value.
fn beyond_standing(deployed: &str) -> String {
    let value = regex::Regex::new(r"value: '?one[0-9]*'?").unwrap();
    let mut lines: Vec<_> = deployed.lines().map(|line| value.replace(line, "value")).collect();
    lines.sort();
    lines.join("\n")
}

pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % limit
    }

    /// A script that edits, deletes, renames, copies or breaks a file, or deletes its folder.
    fn change(&mut self, file: &str) -> String {
        let ((folder, name), number) = (file.rsplit_once('/').unwrap(), self.below(10_000));
        let script = match self.below(8) {
            0..=2 => format!("sed -i 's/one/one{number}/' {file}"),
            3 => format!("rm {file}"),
            4 => format!("mv {file} {folder}/n{number}-{name}"),
            5 => format!("sed 's/name: /name: n{number}/' {file} > {folder}/n{number}-{name}"),
            6 => format!("echo '}} {{{{ [' >> {file}"),
            _ => format!("rm -r {folder}"),
        };
        format!("if [ -f {file} ]; then {script}; fi; save")
    }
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

fn run(seed: u64, broken_base: bool) {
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
    let base = deployed(&team, &[]);
    let (mut random, mut must_be_red, mut must_be_green) = (Random(seed), 0, 0);
    let (mut by_standing, mut in_emergency) = (0, 0);
    let (mut accepted, mut not_accepted) = (0, 0);
    let (mut destructive, mut for_publisher) = (Random(seed + 500), Random(seed + 700));
    // The last rounds are a bot's, which makes no plan.
    let by_people = files.iter().cycle().take(2 * files.len()).map(|(file, _)| (*file, None));
    let routine = files.iter().take(7).map(|(file, _)| (*file, Some("true")));
    let smuggling = SMUGGLED.iter().map(|(file, more)| (*file, Some(*more)));
    for (file, by_bot) in by_people.chain(routine).chain(smuggling) {
        let is_bot = by_bot.is_some();
        let change = match by_bot {
            Some(more) => format!("sed -i s/one/one1/ {file}; {more}; save"),
            None => random.change(file),
        };
        let drops_claim = destructive.below(3) == 0 && !is_bot;
        let first = if drops_claim { format!("rm {CLAIM}; ") } else { String::new() };
        let mut script = format!("branch one; {first}{change}");
        team.ok(&script);
        let is_denied = !team.path(CLAIM).exists();
        let planned = deployed(&team, &base);
        // Carol is the author.
        let signers = [
            None,
            Some(("carol", false)),
            Some(("bob", true)),
            Some(("bob", false)),
            Some(("carol", true)),
        ];
        let signer = signers[[0, 1, 2, 3, 3, 4, 4][random.below(7)]].filter(|_| !is_bot);
        let accepts = destructive.below(3) > 0;
        let is_signed = signer.is_some_and(|(who, alone)| {
            let sign = signing(who, alone, is_denied, accepts);
            team.run(&format!("cs -q plan --base main; {sign}")).0 == 0
        });
        let is_approved = is_signed
            && match signer {
                Some(("bob", false)) => accepts || !is_denied,
                Some(("carol", true)) => !is_denied,
                _ => false,
            };
        let edits_again = random.below(3) == 0 && !is_bot;
        if edits_again {
            let other = [file, files[random.below(files.len())].0][random.below(2)];
            let more = random.change(other);
            team.ok(&more);
            script = format!("{script}; LATER {more}");
        }
        let has_programs = random.below(6) > 0 || is_bot;
        let path = if has_programs { "" } else { "PATH=$PWD/../bare" };
        let (code, said) =
            team.run(&format!("save; {path} cs verify --request --trusted ../trusted"));
        let merged = deployed(&team, &planned);
        let has_plan = |target: &str| {
            let pattern = format!("\"target\":\"({target}|other-files)\"|otherPaths\":.\"");
            team.run(&format!("grep -qE '{pattern}' plans/*/*.json")).0 == 0
        };
        // A module is no manifest, and the cluster cannot be reached.
        let is_standing =
            |at: usize| at < 3 && beyond_standing(&merged[at].1) == beyond_standing(&base[at].1);
        let is_uncovered = |at: usize| {
            merged[at].1 != base[at].1
                && !is_standing(at)
                && !(is_approved && merged[at].1 == planned[at].1 && has_plan(TARGETS[at].0))
        };
        let story =
            format!("seed {seed}: {script}; signer {signer:?}, accepts {accepts}; {path}\n{said}");
        // The audit knows a standing approval by its receipt, and nothing is applied here.
        let must_be_refused = (0..TARGETS.len()).any(is_uncovered);
        if must_be_refused || (code == 0 && !said.contains("under auto-approval rule")) {
            let (verdict, rows) = team.run(AUDIT);
            let expected = if must_be_refused { 11 } else { 0 };
            assert_eq!(verdict, expected, "the audit disagrees: {story}\n{rows}");
        }
        if code == 0 {
            let report = team.verify("main", Some("one"));
            assert!(report.passed, "the verifier disagrees: {story}\n{report}");
        }
        // That builds everything again, so only some rounds do it.
        if (must_be_refused || code == 0) && !broken_base && for_publisher.below(3) == 0 {
            let (verdict, said) = team.run(PUBLISH);
            let expected = if must_be_refused { 11 } else { 2 };
            assert_eq!(verdict, expected, "the publisher disagrees: {story}\n{said}");
        }
        if must_be_refused {
            must_be_red += 1;
            not_accepted += usize::from(is_denied && is_signed && !is_approved);
            assert_ne!(code, 0, "an unapproved change passes: {story}");
        } else if is_approved && !edits_again && has_programs {
            must_be_green += 1;
            accepted += usize::from(is_denied);
            in_emergency += usize::from(said.contains("EMERGENCY"));
            assert_eq!(code, 0, "an approved change is blocked: {story}");
        } else if is_bot && (0..TARGETS.len()).any(|at| merged[at].1 != base[at].1) {
            by_standing += 1;
            assert!(
                code == 0 && said.contains("under auto-approval rule"),
                "a covered change is blocked: {story}"
            );
        }
    }
    assert!(must_be_red > 5 && must_be_green > 1, "{must_be_red} red, {must_be_green} green");
    assert!(accepted > 0 && not_accepted > 0, "{accepted} accepted, {not_accepted} not");
    assert!(
        by_standing > 1 && in_emergency > 0,
        "{by_standing} standing, {in_emergency} emergencies"
    );
}

pub(super) fn seed() -> u64 {
    std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().unwrap())
}

#[test]
fn the_check_is_green_only_for_approved_changes() {
    run(seed(), false);
}

#[test]
fn that_holds_if_the_base_does_not_build() {
    run(seed() + 1_000, true);
}
