//! Cases 68 to 71 of the impact reference: webhooks, admission policies and aggregated APIs.

use serde_json::{Value, json};

use super::access::{definition, shop};
use super::harness::{Table, id};
use super::neighbors::folder;

fn webhook(failure: &str) -> Value {
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "guard"},
        "webhooks": [{"name": "guard.example", "failurePolicy": failure,
            "clientConfig": {"service": {"namespace": "shop", "name": "none"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["*"]}]}]})
}

#[test]
fn a_loosened_webhook_names_what_it_loses() {
    let name = "admissionregistration.k8s.io/ValidatingWebhookConfiguration//guard";
    for (field, value, says) in [
        ("rules/0/resources", json!(["services"]), "loses a rule for pods"),
        ("failurePolicy", json!("Ignore"), "pass unchecked"),
        ("name", json!("other.example"), "loses the webhook guard.example"),
    ] {
        let outcome =
            folder([webhook("Fail")]).update(name, &format!("/webhooks/0/{field}"), value).run();
        let reasons = &outcome.of(name).reasons;
        assert!(reasons.iter().any(|reason| reason.says.contains(says)), "{reasons:?}");
    }
}

#[test]
fn a_webhook_that_moves_to_a_served_version_still_gets_the_writes() {
    let name = "admissionregistration.k8s.io/ValidatingWebhookConfiguration//guard";
    let mut old = webhook("Ignore");
    old["webhooks"][0]["rules"] = json!([{"apiGroups": ["shop.example"], "apiVersions": ["v1beta1"],
        "resources": ["coupons"], "operations": ["CREATE"]}]);
    for (version, policy, is_loosened) in
        [("v1", "Equivalent", false), ("v1", "Exact", true), ("v9", "Equivalent", true)]
    {
        let edits = [
            ("/webhooks/0/rules/0/apiVersions", json!([version])),
            ("/webhooks/0/matchPolicy", json!(policy)),
        ];
        let without = folder([old.clone()]);
        for (trial, is_loosened) in [
            (without.clone().create(definition()), is_loosened),
            (without.clone().with(definition()), is_loosened),
            (without, true),
        ] {
            let outcome = trial.update_all(name, &edits).run();
            let reasons = &outcome.of(name).reasons;
            let says = "no longer lists version v1beta1 of coupons";
            let is_said = reasons.iter().any(|reason| reason.says.contains(says));
            assert_eq!(is_said, is_loosened, "{version} {policy}: {reasons:?}");
        }
    }
}

#[test]
fn a_webhook_for_group_snapshots_keeps_no_pod_from_starting() {
    let mut hook = webhook("Fail");
    hook["webhooks"][0]["rules"][0]["apiGroups"] = json!(["groupsnapshot.storage.k8s.io"]);
    hook["webhooks"][0]["rules"][0]["resources"] = json!(["volumegroupsnapshots"]);
    let outcome = shop().create(hook).run();
    let name = "admissionregistration.k8s.io/ValidatingWebhookConfiguration//guard";
    let said = format!("{:?}", outcome.of(name).reasons);
    assert!(said.contains("cannot be written") && !said.contains("pods from starting"), "{said}");
}

#[test]
fn admission_and_aggregated_apis() {
    let mut table = Table::default();
    let name = "admissionregistration.k8s.io/ValidatingWebhookConfiguration//guard";
    let fail = shop().create(webhook("Fail"));
    table.row("68", &fail, "O!", "admission");
    let dependents = fail.run().impact.dependents;
    table.check("68", dependents == [id("/Pod//*")], "one pattern for all pods");
    table.row("68 in a tree", &shop().tree().create(webhook("Fail")), "O?", "admission");
    let mut there = webhook("Fail");
    there["webhooks"][0]["clientConfig"]["service"]["name"] = json!("web");
    table.row("68 there", &shop().create(there), "O~", "admission");
    table.row("69 Ignore", &shop().create(webhook("Ignore")), "A!", "admission");
    let live = || shop().with(webhook("Fail"));
    table.row("69 deleted", &live().delete(name), "M!", "admission guard-removed");
    table.row(
        "69 to Ignore",
        &live().update(name, "/webhooks/0/failurePolicy", json!("Ignore")),
        "M!",
        "admission guard-removed",
    );
    let policy = |kind: &str, spec: Value| {
        json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind,
            "metadata": {"name": "p"}, "spec": spec})
    };
    let alone =
        policy("ValidatingAdmissionPolicy", json!({"validations": [{"expression": "false"}]}));
    table.row("70 policy", &shop().create(alone.clone()), "A!", "admission");
    let deny = policy(
        "ValidatingAdmissionPolicyBinding",
        json!({"policyName": "p", "validationActions": ["Deny"]}),
    );
    table.row("70 binding", &shop().with(alone.clone()).create(deny.clone()), "O~", "admission");
    let stricter = shop().with(alone).with(deny).update(
        "admissionregistration.k8s.io/ValidatingAdmissionPolicy//p",
        "/spec/validations",
        json!([{"expression": "false"}, {"expression": "true"}]),
    );
    table.row("70 stricter", &stricter, "O~", "admission");
    let mutation = |expression: &str| json!([{"jsonPatch": {"expression": expression}}]);
    for (field, value, class, flags) in [
        ("/spec/mutations", mutation("b"), "R~", "admission"),
        ("/spec/mutations", json!([]), "R~", "admission guard-removed"),
        ("/spec/mutations", mutation("[ ]"), "R~", "admission guard-removed"),
        ("/spec/paramKind", json!({"kind": "Missing"}), "O~", "admission"),
        ("/spec/matchConditions", json!([{"name": "a"}]), "O~", "admission guard-removed"),
    ] {
        let edited = shop()
            .with(policy("MutatingAdmissionPolicy", json!({"mutations": mutation("a")})))
            .with(policy("MutatingAdmissionPolicyBinding", json!({"policyName": "p"})))
            .update("admissionregistration.k8s.io/MutatingAdmissionPolicy//p", field, value);
        table.row("70 mutating", &edited, class, flags);
        let outcome = edited.run();
        let judged = outcome.of("admissionregistration.k8s.io/MutatingAdmissionPolicy//p");
        assert!(class == "O~" || judged.is_unconfirmed(), "{judged:?}");
    }
    let api = |name: &str, spec: Value, labels: Value| {
        json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
            "metadata": {"name": name, "labels": labels}, "spec": spec})
    };
    let aggregated = api(
        "v1.x.example",
        json!({"group": "x.example", "version": "v1",
        "service": {"namespace": "shop", "name": "none"}}),
        json!({}),
    );
    table.row("71 aggregated", &shop().create(aggregated.clone()), "O~", "admission");
    table.row(
        "71 aggregated delete",
        &shop().with(aggregated).delete("apiregistration.k8s.io/APIService//v1.x.example"),
        "O!",
        "admission",
    );
    let local = api(
        "v1.apps",
        json!({"group": "apps", "version": "v1"}),
        json!({"kube-aggregator.kubernetes.io/automanaged": "onstart"}),
    );
    table.row(
        "71 local",
        &shop().with(local).delete("apiregistration.k8s.io/APIService//v1.apps"),
        "M!",
        "admission system",
    );
    table.end();
}
