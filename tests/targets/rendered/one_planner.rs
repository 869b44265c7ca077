//! `diff` and `plan` give the same changes and the same verdict for the same edits.

use std::collections::BTreeMap;

use proptest::sample::subsequence;
use proptest::test_runner::{Config, TestRunner};
use serde_json::Value;

use crate::team::requests::signed_sources::{ADMIN, deployment};
use crate::team::requests::team::{OVERLAY, Team};

const CHART: &str = "[environments.prod.targets.chart]\nkind = \"directory\"\npath = \"chart\"\n\
    render = \"helm\"\nnamespace = \"shop\"\nhelm.release = \"jobs\"\n";
const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads, namespace: shop}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
const HOOK: &str = "apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: migrate\n  \
    annotations: {helm.sh/hook: post-upgrade, helm.sh/hook-delete-policy: before-hook-creation}\n\
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: 'migrate:{{ .Values.tag }}'}]}}}\n";

/// Edits of a plain folder, an overlay, a chart, an overlay that is no target, and other files.
const EDITS: [&str; 13] = [
    "sed -i s/one/two/ manifests/a.yaml",
    "rm manifests/claim.yaml",
    "sed -i 's/replicas: 2/replicas: 0/' manifests/api.yaml",
    "sed -i 's/app: api/app: gateway/' manifests/api.yaml",
    "cp spare/admin.yaml manifests/",
    "sed -i s/1.0/1.1/ base/web.yaml",
    "echo 'namePrefix: eu-' >> overlay/kustomization.yaml",
    "echo '# A comment' >> base/kustomization.yaml",
    "echo 'tag: v2' > chart/values.yaml",
    "sed -i s/us-/ap-/ new/kustomization.yaml",
    "sed -i s/helper/root/ spare/admin.yaml",
    "echo on > switch",
    "echo text > NOTES.md",
];

/// What each review says about its change and the policies, by environment and target.
fn substance(reviews: &Value) -> BTreeMap<String, [Value; 4]> {
    let mut found = BTreeMap::new();
    for review in reviews.as_array().unwrap() {
        let verdict = &review["verdict"];
        let said = [&review["changes"], &review["class"], &verdict["deny"], &verdict["warn"]];
        assert!(said.iter().all(|member| !member.is_null()), "{review:#}");
        found.insert(
            format!("{}/{}", review["environment"], review["target"]),
            said.map(Value::clone),
        );
    }
    // Only `diff` lists these, which `plan` has among the other files.
    found.retain(|name, _| !name.contains("not-understood"));
    found
}

#[test]
fn diff_and_plan_agree_on_any_edits() {
    let team = Team::new(
        &format!("{OVERLAY}{CHART}"),
        &[
            ("manifests/claim.yaml", CLAIM),
            ("manifests/api.yaml", &deployment("api")),
            ("base/web.yaml", &deployment("web")),
            ("base/kustomization.yaml", "resources: [web.yaml]\n"),
            ("overlay/kustomization.yaml", "resources: [../base]\n"),
            ("new/kustomization.yaml", "namePrefix: us-\nresources: [../base]\n"),
            ("chart/Chart.yaml", "apiVersion: v2\nname: jobs\nversion: 1.0.0\n"),
            ("chart/values.yaml", "tag: v1\n"),
            ("chart/templates/hook.yaml", HOOK),
            ("spare/admin.yaml", ADMIN),
        ],
    );
    let config =
        Config { cases: 5, max_shrink_iters: 20, failure_persistence: None, ..Config::default() };
    let result = TestRunner::new(config).run(&subsequence(EDITS.to_vec(), 2..=6), |edits| {
        team.ok(&format!("git reset -q --hard; git clean -qfd; {}", edits.join("; ")));
        let drafts = team.json("cs diff");
        team.ok("cs plan || [ $? = 10 ]");
        let planned = team.json("cs review plans/*/");
        assert_eq!(substance(&drafts["reviews"]), substance(&planned), "{edits:?}");
        Ok(())
    });
    result.unwrap();
}
