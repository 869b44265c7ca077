//! One edit among the 500 applications of a Flux cluster, of which every fifth is a chart.
//! `cargo bench --bench gitops` compares `plan` with the renderers alone, and with `flux-local` if
//! that is on the `PATH`. Nothing is asserted about time.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

#[path = "../folders/process.rs"]
#[expect(dead_code, reason = "another measurement uses the rest")]
mod process;

use std::fs;
use std::path::Path;
use std::process::Command;

use process::{Stage, Used};

const APPLICATIONS: usize = 500;
const RUNS: usize = 3;
const SOURCE: &str = "sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}";
const COMMIT: &str = "git add --all && git -c user.name=carol -c user.email=carol@example.com \
    -c commit.gpgsign=false commit --quiet --message All";

fn main() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let (root, project) = (folder.path(), folder.path().join("project"));
    let shell = |script: &str| {
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(&project);
        process::ends(command, root, 0)
    };
    write(&root.join("builds"), &generate(&project).join("\n"));
    shell("ssh-keygen -q -t ed25519 -N '' -f ../carol && git init --quiet --initial-branch main");
    let stage = Stage { root, program: Path::new(env!("CARGO_BIN_EXE_countersign")) };
    stage.run(&["init", "--gitops", "--person", "carol", "--key", "../carol.pub"]);
    shell(&format!(
        "{COMMIT} && git worktree add --quiet --detach ../trusted && git switch -qc edit"
    ));
    shell("rm -r ../state/gitops-cache");

    println!("One edit among {APPLICATIONS} applications:");
    let plan = |replicas: usize| {
        write(&project.join("apps/app-1/all.yaml"), &workload("app-1", replicas));
        let used = stage.measure(&["plan", "--base", "main", "--trusted", "../trusted"]);
        shell("grep -q Deployment plans/edit/plan.json");
        used
    };
    report("plan, cold", plan(3));
    report("plan, warm", (4..4 + RUNS).map(plan).min_by_key(|used| used.wall).expect("a run"));
    report(
        "renderers alone",
        shell("xargs -P \"$(getconf _NPROCESSORS_ONLN)\" -L 1 env < ../builds"),
    );
    if Command::new("flux-local").arg("--help").output().is_ok() {
        let diff =
            "flux-local diff ks --all-namespaces --path cluster --path-orig ../trusted/cluster";
        report(
            "flux-local diff ks",
            shell(&format!("{diff} > ../diff && grep -q replicas ../diff")),
        );
    }
}

fn report(name: &str, used: Used) {
    let (wall, cpu) = (used.wall.as_secs_f64(), used.cpu.as_secs_f64());
    let megabytes = (used.peak + used.child_peak) >> 20;
    println!("{name:<20}{wall:>8.2} s{cpu:>8.2} s of processor time{megabytes:>6} MB");
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().expect("it is in a directory"))
        .expect("the directory is made");
    fs::write(path, text).expect("the file is written");
}

/// Writes the repository, and returns the commands that render it once.
fn generate(project: &Path) -> Vec<String> {
    let put = |path: &str, text: &str| write(&project.join(path), text);
    put("chart/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n");
    put("chart/templates/all.yaml", &workload("'{{ .Release.Name }}'", 2));
    let (mut commands, mut all) = (vec!["kustomize build cluster".to_owned()], String::new());
    for number in 0..APPLICATIONS {
        let name = format!("app-{number}");
        all += &format!(
            "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec: {{interval: 1m, prune: true, path: ./apps/{name}, {SOURCE}}}\n"
        );
        let mut text = workload(&name, 2);
        if number % 5 == 0 {
            commands.push(format!("helm template {name} chart"));
            text = format!(
                "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}}}
spec: {{interval: 1m, chart: {{spec: {{chart: ./chart, {SOURCE}}}}}}}\n"
            );
        }
        put(&format!("apps/{name}/all.yaml"), &text);
        put(
            &format!("apps/{name}/kustomization.yaml"),
            &format!("namespace: {name}\nresources: [all.yaml]\n"),
        );
        commands.push(format!("kustomize build apps/{name}"));
    }
    put("cluster/all.yaml", &all);
    put("cluster/kustomization.yaml", "resources: [all.yaml]\n");
    commands
}

fn workload(name: &str, replicas: usize) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: web, image: 'registry.example/web:1'}}]}}
---\napiVersion: v1\nkind: Service\nmetadata: {{name: {name}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80}}]}}\n"
    )
}
