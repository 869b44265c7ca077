//! Evaluates small bundles in the built program.

use std::path::Path;

use countersign_gate::policy::evaluate::{PolicyError, WorkerLimits, evaluate_bytes};
use countersign_policy::bundle::Bundle;
use countersign_policy::verdict::Verdict;
use countersign_project::files::open_folder;
use countersign_project::policy::folders::{BundleError, BundleFolder, load_bundle};
use serde_json::{Value, json};

/// The program under test.
pub(crate) fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_countersign"))
}

/// Small enough that a policy which runs away is stopped soon.
pub(super) fn limits() -> WorkerLimits {
    WorkerLimits { cpu_seconds: 5, memory_bytes: 2 << 30, wall_seconds: 20 }
}

/// A folder with these files.
pub(super) fn folder(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = folder.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    folder
}

/// A bundle `p` of these files alone.
pub(super) fn load(files: &[(&str, &str)]) -> Result<Bundle, BundleError> {
    let folder = folder(files);
    load_bundle(false, &[BundleFolder::for_plans("p", open_folder(folder.path()).unwrap())])
}

/// What these files say of a small plan.
pub(super) fn verdict_of(files: &[(&str, &str)]) -> Result<Verdict, PolicyError> {
    evaluate_bytes(program(), &load(files).unwrap(), small_plan().to_string().as_bytes(), limits())
}

/// Every problem with these files, as text.
pub(super) fn problems_of(files: &[(&str, &str)]) -> String {
    match verdict_of(files) {
        Err(PolicyError::Refused(problems)) => {
            problems.iter().map(|problem| format!("{problem}\n  {}\n", problem.hint)).collect()
        }
        other => panic!("not refused: {other:?}"),
    }
}

/// A plan that scales a Deployment.
pub(super) fn small_plan() -> Value {
    json!({
        "apiVersion": "countersign/v1", "kind": "Plan", "rules": 1,
        "proposal": {"project": "shop", "name": "scale-web", "environment": "prod",
            "target": "main", "planner": "planner", "requestedBy": "alice",
            "intent": {"request": "", "summary": ""}, "operations": []},
        "effect": {
            "target": {"kind": "directory", "project": "shop", "path": "manifests"},
            "masking": "",
            "facts": {"edges": [], "volumes": [], "roles": [], "instances": [], "owners": [],
                "contents": [], "declared": []},
            "changes": [{"id": "apps/Deployment/shop/web", "operation": "web",
                "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop",
                    "name": "web"},
                "actions": ["update"], "class": "mutating", "certainty": "certain", "flags": [],
                "preview": {"state": "local", "because": "", "by": ""},
                "before": {}, "after": {}, "unknown": [], "sensitive": [], "replacePaths": [],
                "force": [], "warnings": [], "withoutEffect": [], "propagation": "", "guard": {}}],
            "files": [], "stack": null,
            "impact": {"create": 0, "update": 1, "replace": 0, "delete": 0,
                "byClass": {"none": 0, "additive": 0, "mutating": 1, "disruptive": 0, "outage": 0,
                    "data-loss": 0},
                "byKind": {"apps/Deployment": 1}, "namespaces": ["shop"], "clusterScoped": [],
                "stateful": [], "dependents": [], "unresolved": [], "truncated": false},
            "waves": [["apps/Deployment/shop/web"]], "complete": true
        }
    })
}
