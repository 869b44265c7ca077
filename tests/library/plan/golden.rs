//! Pins the digests of the shop's plans, which existing approvals are bound to. If a change is
//! intended, such as a new dependent, update the digests here.

use std::path::Path;

use countersign_change::proposal::read;
use countersign_change::proposal::{Defaults, Source};
use countersign_core::document::ids::Label;
use countersign_directory::preview::observe;
use countersign_manifest::document::effect::Class;
use countersign_manifest::document::plan::RULES;
use countersign_plan::Plan;
use countersign_project::config::{Config, Limits, Target};

const CONFIG: &str = "name = \"shop\"\n[environments.prod.targets.manifests]\nkind = \"directory\"\npath = \"shop\"\n";

const REPLACE: &str = "\
apiVersion: countersign/v1
kind: Proposal
name: replace
operations:
- patch:
    resource: {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}
    merge: {spec: {selector: {matchLabels: {tier: frontend}}}}
- delete: {apiVersion: storage.k8s.io/v1, kind: StorageClass, name: fast}
- delete: {apiVersion: v1, kind: Namespace, name: shop}
";

fn label(text: &str) -> Label {
    text.parse().unwrap()
}

fn plan(bytes: Vec<u8>, name: Option<&str>) -> Plan {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    let config = Config::parse(CONFIG).unwrap();
    let defaults = Defaults {
        project: label("shop"),
        planner: label("planner"),
        name: name.map(label),
        environment: None,
        target: None,
        only_target: Some((label("prod"), label("manifests"))),
        requested_by: None,
        stack: None,
        has_default_namespace: false,
        wait: None,
        namespace: None,
        not_secret: Default::default(),
    };
    let source = Source { name: "input".to_owned(), bytes };
    let limits = Limits::default();
    let proposal = read(&[source], &defaults, &limits).unwrap().proposal;
    let Target::Directory(target) =
        config.target(&label("prod"), &label("manifests")).unwrap().clone()
    else {
        panic!("not a directory")
    };
    Plan::make(observe(proposal, &fixtures, &target, &limits).unwrap()).unwrap()
}

#[test]
fn plan_digests_match_the_pinned_values() {
    assert_eq!(RULES, 4);
    let file = |name: &str| {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/proposals");
        std::fs::read(folder.join(name)).unwrap()
    };
    let found = [
        plan(file("scale-web.chat.md"), None),
        plan(file("drop-db.yaml"), None),
        plan(file("flags.json"), None),
        plan(file("new-worker.yaml"), Some("thumbnails")),
        plan(REPLACE.as_bytes().to_vec(), None),
    ];
    let digests: Vec<String> = found.iter().map(|plan| plan.digest().to_string()).collect();
    let classes: std::collections::BTreeSet<Class> = found
        .iter()
        .flat_map(|plan| plan.document().effect.changes.iter().map(|change| change.class))
        .collect();
    assert!(classes.len() >= 5, "{classes:?}");
    assert_eq!(
        digests,
        [
            "d1e2552a882b18f4f282fe43391385e14c1b982029b061445ae3ce503cce2b87",
            "5cdb7849cdee03fa0ab69e1560126eace7c548cd66f10ebd0de45d3738652497",
            "5e1184130f1f23cd77dd050b6e578a592350225419967935c8522e38e48077aa",
            "a55c9246cdc0f3bd360bfa39d7665f782dddcf968ca362b58c8dbaf48552e509",
            "b7eaa4457eeb4a674e16cc1d0c7fe3a2c905339af375484beb03a9ac2df22e4b",
        ]
    );
}
