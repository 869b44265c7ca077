//! A denied pull request from its comment to the audit. `fixtures/attacks/acceptance-*` has what does
//! not pass.

use serde_json::json;

use super::exceptions::Office;
use super::team::Team;

#[test]
fn comment_receipt_and_audit_say_who_accepted_what() {
    let office = Office::new("", &[], "put_claim");
    office.says("rm manifests/claim.yaml; check", 10, "--accept=data_loss");
    assert!(office.read("../comment").contains("accepts what is denied"));
    office.ok("git clean -qfd; git pull -q origin one");
    office.says("cs status --requests", 0, "countersign approve --pr one");

    let approve = "cs approve --request one --key ../bob --digest $(digest $(new_plan)) --acknowledge data-loss";
    let neither = approve.replace(" --acknowledge data-loss", "");
    office.says(&neither, 10, "`--accept=data_loss --acknowledge data-loss`");
    office.says(approve, 10, "data_loss denies the plan, and --accept does not name it");
    office.says(&format!("{approve} --accept data_loss"), 0, "Pushed to branch one");
    office.says("git pull -q origin one; check", 0, "");
    let accepted = "Accepted by bob: data_loss for PersistentVolumeClaim shop/data.";
    assert!(office.read("../comment").replace('`', "").contains(accepted));

    office.says("land; cs log", 0, accepted);
    let recorded = json!({"by": ["bob"], "denials": [{
        "rule": "data_loss", "object": "/PersistentVolumeClaim/shop/data", "certainty": "unknown", "count": "1",
    }]});
    assert_eq!(office.json("cs log")[0]["receipt"]["accepted"], recorded);
    assert_eq!(office.rows("--since start")[0]["accepted"], recorded);
    for command in ["cs audit", "cs audit -o csv"] {
        office.says(command, 0, "bob accepted data_loss for /PersistentVolumeClaim/shop/data");
    }

    // The acceptance was for that plan, and not for the object.
    office.says("branch two; drop_claim; verify", 10, "countersign.destruction.data_loss");
}

#[test]
fn a_replacement_is_planned_at_once_and_a_hook_in_any_project() {
    let job = |annotations: &str| {
        format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: migrate, namespace: shop, annotations: {{{annotations}}}}}\n\
             spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: a, image: 'r.example/a:1'}}]}}}}}}\n"
        )
    };
    let files =
        [("manifests/job.yaml", job("")), ("staging/job.yaml", job("helm.sh/hook: pre-upgrade"))];
    let office = Office::new("", &files.each_ref().map(|(path, text)| (*path, text.as_str())), "");
    let edit = |folder: &str| format!("branch one; sed -i s/a:1/a:2/ {folder}/job.yaml; planned");
    office.says(&edit("manifests"), 0, "The old object must be deleted first");
    office.ok("ACCEPT='--accept will_not_apply' approve bob; verify");

    office.ok("branch one; sed -i '1i acceptable-denials = []' countersign.toml; onto_main");
    office.ok(&format!("{}; approve bob; verify", edit("staging")));
    office.says(&format!("{}; verify", edit("manifests")), 16, "--allow-replace`");
    office.ok("cs plan --again $(new_plan) --allow-replace; approve bob; verify");
}

#[test]
fn too_many_dependents_are_reduced_first() {
    let pod = |number: usize| {
        format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: p{number}, namespace: shop}}\n\
             spec: {{containers: [{{name: a, image: 'a:1', envFrom: [{{configMapRef: {{name: a}}}}]}}]}}\n"
        )
    };
    let [most, others] = [0..1000, 1000..1002].map(|numbers| numbers.map(pod).collect::<String>());
    let team = Team::new("", &[("manifests/most.yaml", &most), ("manifests/others.yaml", &others)]);
    team.says("rm manifests/a.yaml; cs plan", 0, "Next: first apply a plan that removes some of");
    team.ok("git checkout -q .; branch two; rm manifests/others.yaml; cs plan; approve bob; land");
    team.says(
        "branch three; rm manifests/a.yaml; cs plan; approve bob; land",
        0,
        "Recorded plans/three",
    );
}
