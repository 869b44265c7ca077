//! An edited overlay of 200 objects, compared with the renderer alone.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::process::{Stage, ends};
use super::{RUNS, commit, git, manifest};

const OBJECTS: usize = 200;

/// Measures `plan`, and `kubectl kustomize` of the same overlay.
pub(super) fn measure(root: &Path) {
    let project = root.join("project");
    let files: Vec<String> = (0..OBJECTS)
        .map(|number| {
            let file = manifest(&project, number);
            let file = file.strip_prefix(&project).expect("it lies in the project");
            format!("- ../../{}\n", file.display())
        })
        .collect();
    let put = |name: &str, text: &str| {
        let path = project.join(name);
        fs::create_dir_all(path.parent().expect("it has a directory"))
            .expect("the directory is made");
        fs::write(path, text).expect("the file is written");
    };
    let base = files.concat().replace("../../manifests/", "");
    put("manifests/kustomization.yaml", &format!("resources:\n{base}"));
    let overlay = |tag: &str| {
        format!("resources: [../../manifests]\ncommonAnnotations: {{release: \"{tag}\"}}\n")
    };
    put("overlays/prod/kustomization.yaml", &overlay("1"));
    let stage = Stage { root, program: Path::new(env!("CARGO_BIN_EXE_countersign")) };
    stage.run(&["init", "--person", "carol", "--key", "../keys/carol.pub"]);
    let toml = fs::read_to_string(project.join("countersign.toml")).expect("it is there");
    let (head, rest) = toml.split_once("[environments").expect("it has targets");
    let (_, rest) = rest.split_once("[policy]").expect("it has policies");
    let target = "[environments.prod.targets.shop]\nkind = \"directory\"\npath = \"overlays/prod\"\nrender = \"kustomize\"\n\n";
    put("countersign.toml", &format!("{head}{target}[policy]{rest}"));
    git(&project, &["init", "--quiet"]);
    commit(&project, "All of it");
    put("overlays/prod/kustomization.yaml", &overlay("2"));
    let planned = stage.fastest(RUNS, &["plan", "--trusted", ".", "--name", "release"]);
    let alone = || {
        let mut command = Command::new("kubectl");
        command.args(["kustomize", "overlays/prod"]).current_dir(&project);
        ends(command, root, 0).wall
    };
    let alone = (0..RUNS).map(|_| alone()).min().unwrap_or_default();
    println!("An edit that changes {OBJECTS} built objects:");
    println!("{:<20}{:>8.2} s", "plan", planned.wall.as_secs_f64());
    println!("{:<20}{:>8.2} s", "kubectl kustomize", alone.as_secs_f64());
}
