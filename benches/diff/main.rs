//! `countersign diff`, always with an empty cache.
//! `cargo bench --bench diff` also runs `flux-local` if that is on the `PATH`. Nothing is asserted
//! about time.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

#[path = "../folders/process.rs"]
#[expect(dead_code, reason = "another measurement uses the rest")]
mod process;
mod remote_charts;

use std::fs;
use std::path::Path;
use std::process::Command;

use process::{Stage, Used};

const APPLICATIONS: usize = 100;
/// Each of them has a base and two overlays.
const SERVICES: usize = 20;
const COMMITS: usize = 200;
const DEPLOYMENTS: usize = 5000;
const RUNS: usize = 3;

fn main() {
    among_flux_applications();
    remote_charts::among_releases();
    among_overlays();
    between_files();
}

fn between_files() {
    let repository = Repository::new();
    for (file, tag) in [("old.yaml", 1), ("new.yaml", 2)] {
        let mut text = String::new();
        for name in (0..DEPLOYMENTS).map(|number| format!("app-{number}")) {
            text.push_str(&format!(
                "---\napiVersion: apps/v1\nkind: Deployment
metadata: {{name: {name}, namespace: shop, labels: {{app: {name}}}}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers:
      - name: app
        image: registry.example/{name}:1.{tag}
        ports: [{{containerPort: 8080}}]
        env: [{{name: MODE, value: live}}]
        resources: {{requests: {{cpu: 100m, memory: 64Mi}}}}\n"
            ));
        }
        repository.write(file, &text);
    }
    println!("Two files with {DEPLOYMENTS} changed Deployments:");
    let expected = format!("{DEPLOYMENTS} to change");
    report("diff", repository.diff(&["old.yaml", "new.yaml"], &expected, RUNS));
}

fn among_flux_applications() {
    let repository = Repository::new();
    for name in (0..APPLICATIONS).map(|number| format!("app-{number}")) {
        repository.write_application(&format!("apps/{name}"), &name, 1);
        repository.write(
            &format!("clusters/prod/{name}.yaml"),
            &format!(
                "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec: {{interval: 10m, prune: true, path: ./apps/{name}, sourceRef: {{kind: GitRepository, name: flux-system}}}}\n"
            ),
        );
    }
    repository.commit();
    repository.shell("git worktree add --quiet --detach ../base");
    repository.write_application("apps/app-0", "app-0", 2);
    repository.commit();

    println!("One edit among {APPLICATIONS} Flux applications:");
    let ours = repository.diff(&["HEAD"], "web: 1 -> 2", RUNS);
    report("diff", ours);
    if Command::new("flux-local").arg("--help").output().is_ok() {
        let diff = "flux-local diff ks -A --path clusters/prod --path-orig ../base/clusters/prod";
        let theirs = repository.shell(&format!("{diff} > ../diff && grep -q web:2 ../diff"));
        report("flux-local diff ks", theirs);
        println!("ratio {:.2}", ours.wall.as_secs_f64() / theirs.wall.as_secs_f64());
    }
}

fn among_overlays() {
    let repository = Repository::new();
    let write_overlay = |service: usize, environment: &str, tag: usize| {
        repository.write(
            &format!("apps/app-{service}/overlays/{environment}/kustomization.yaml"),
            &format!(
                "namespace: {environment}\nresources: [../../base]
images: [{{name: registry.example/web, newTag: '{tag}'}}]\n"
            ),
        );
    };
    for service in 0..SERVICES {
        let name = format!("app-{service}");
        repository.write_application(&format!("apps/{name}/base"), &name, 1);
        write_overlay(service, "staging", 1);
        write_overlay(service, "prod", 1);
    }
    repository.commit();
    // Each release goes to staging, and then to production.
    for number in 0..COMMITS {
        let environment = if number % 2 == 0 { "staging" } else { "prod" };
        write_overlay(number / 2 % SERVICES, environment, 2 + number / 2);
        repository.commit();
    }

    println!("One edit among {} overlays:", 2 * SERVICES);
    report("diff", repository.diff(&["HEAD"], "restarts its pods", RUNS));
    let (count, expected) = (COMMITS.to_string(), format!("{COMMITS} of the last {COMMITS}"));
    report(
        &format!("diff --history {count}"),
        repository.diff(&["--history", &count], &expected, 1),
    );
}

struct Repository {
    root: tempfile::TempDir,
}

impl Repository {
    fn new() -> Self {
        let repository = Self { root: tempfile::tempdir().expect("a temporary directory") };
        repository.write("README.md", "# Shop\n");
        repository.shell("git init --quiet --initial-branch main");
        repository
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.root.path().join("project").join(path);
        fs::create_dir_all(path.parent().expect("it is in a directory"))
            .expect("the directory is made");
        fs::write(path, text).expect("the file is written");
    }

    fn write_application(&self, folder: &str, name: &str, tag: usize) {
        self.write(&format!("{folder}/kustomization.yaml"), "resources: [web.yaml]\n");
        self.write(
            &format!("{folder}/web.yaml"),
            &format!(
                "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}, namespace: shop}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: web, image: 'registry.example/web:{tag}'}}]}}\n"
            ),
        );
    }

    fn shell(&self, script: &str) -> Used {
        let mut command = Command::new("sh");
        command.args(["-ec", script]).current_dir(self.root.path().join("project"));
        process::ends(command, self.root.path(), 0)
    }

    fn commit(&self) {
        self.shell(
            "git add --all && git -c user.name=carol -c user.email=carol@example.com \
             -c commit.gpgsign=false commit --quiet --message Edit",
        );
    }

    fn stage(&self) -> Stage<'_> {
        Stage { root: self.root.path(), program: Path::new(env!("CARGO_BIN_EXE_countersign")) }
    }

    /// The fastest of `runs`. A further run must print `expected`.
    fn diff(&self, arguments: &[&str], expected: &str, runs: usize) -> Used {
        let stage = self.stage();
        let arguments = [&["diff"], arguments].concat();
        let cold = |_| {
            self.shell("rm -rf ../state");
            stage.measure(&arguments)
        };
        let fastest = (0..runs).map(cold).min_by_key(|used| used.wall).expect("a run");
        let printed = stage.run(&arguments);
        assert!(printed.contains(expected), "{printed}");
        fastest
    }
}

fn report(name: &str, used: Used) {
    let (wall, cpu) = (used.wall.as_secs_f64(), used.cpu.as_secs_f64());
    let megabytes = used.peak >> 20;
    let of_child = used.child_peak >> 20;
    println!(
        "{name:<20}{wall:>8.2} s{cpu:>8.2} s of processor time{megabytes:>6} MB, and {of_child} MB in a child process"
    );
}
