//! With the targets that `init` writes, reviews and policies see what is built.

use crate::support::programs::kubectl;
use crate::team::requests::team::Team;

const CLAIM: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: uploads}\n\
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
const POD: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\n\
    spec: {containers: [{name: web, image: 'web:1'}]}\n";

#[test]
fn an_overlay_hides_neither_a_lost_claim_nor_a_denied_field_nor_a_file_that_it_reads() {
    let team = Team::new(
        "",
        &[
            ("base/kustomization.yaml", "resources: [claim.yaml, pod.yaml]\n"),
            ("base/claim.yaml", CLAIM),
            ("base/pod.yaml", POD),
            ("settings/kustomization.yaml", "configMapGenerator: [{name: app, envs: [app.env]}]\n"),
            ("settings/app.env", "HOST=one\n"),
            ("prod/kustomization.yaml", "namespace: shop\nresources: [../base, ../settings]\n"),
        ],
    );
    team.ok("git switch -q main; git rm -qr countersign.toml trust.json policies; cs init --person alice; save; git push -q origin main");
    let host_pid = r#"patches: [{target: {kind: Pod}, patch: "[{op: add, path: /spec/hostPID, value: true}]"}]"#;
    for (edit, code, phrase) in [
        (
            "echo 'namePrefix: eu-' >> prod/kustomization.yaml".to_owned(),
            10,
            "PersistentVolumeClaim shop/uploads",
        ),
        (format!("echo '{host_pid}' >> prod/kustomization.yaml"), 10, "hostPID"),
        ("echo HOST=two > settings/app.env".to_owned(), 11, "is not approved"),
    ] {
        let script =
            format!("PATH={}:$PATH; branch one; {edit}; cs plan; check", kubectl().display());
        team.says(&script, code, phrase);
    }
}
