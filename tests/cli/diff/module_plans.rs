//! The output of `terraform show -json`.

use serde_json::{Value, json};

use super::{Shop, assert_prints};

fn replaced_database() -> Value {
    let values = |engine: &str| json!({"identifier": "orders", "engine": engine, "password": format!("{engine}-hunter2")});
    json!({
        "format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {}, "configuration": {},
        "resource_changes": [{
            "address": "aws_db_instance.orders", "mode": "managed", "type": "aws_db_instance",
            "name": "orders", "provider_name": "registry.terraform.io/hashicorp/aws",
            "change": {
                "actions": ["delete", "create"], "replace_paths": [["engine"]],
                "before": values("mysql"), "after": values("postgres"), "after_unknown": {},
                "before_sensitive": {"password": true}, "after_sensitive": {"password": true},
            },
        }],
    })
}

#[test]
fn a_plan_is_reviewed_with_its_secrets_masked() {
    let (shop, plan) = (Shop::bare(), replaced_database().to_string());
    for format in ["text", "markdown", "json", "html"] {
        let arguments = ["diff", "-", "--full", "--fail-on", "data-loss", "-o", format];
        let run = shop.fed(&arguments, plan.as_bytes()).exits(2);
        assert_prints(&run, &["orders", "postgres"]);
        assert!(!run.stdout.contains("hunter2"), "{}", run.stdout);
    }
}

#[test]
fn what_is_no_complete_plan_is_an_error() {
    let (shop, mut failed) = (Shop::bare(), replaced_database());
    let whole = failed.to_string();
    failed["errored"] = json!(true);
    let state = json!({"format_version": "1.0", "terraform_version": "1.9.0", "values": {}});
    let part = json!({"resource_changes": failed["resource_changes"]}).to_string();
    for input in [&failed.to_string(), &state.to_string(), &part, &whole[..200], ""] {
        let run = shop.fed(&["diff", "-"], input.as_bytes()).exits(1).says(&["standard input is"]);
        assert_eq!(run.stdout, "");
    }
}

#[test]
fn plan_says_what_to_use() {
    let shop = Shop::new();
    shop.write("plan.json", replaced_database().to_string());
    let run = shop.run(&["plan", "-f", "../plan.json"]).exits(1).says(&["countersign diff"]);
    assert!(!run.stderr.contains("hunter2"), "{}", run.stderr);
}

fn change(kind: &str, action: &str, before: Value, after: Value) -> Value {
    json!({
        "address": format!("{kind}.main"), "mode": "managed", "type": kind, "name": "main",
        "provider_name": "registry.terraform.io/hashicorp/aws",
        "change": {"actions": [action], "before": before, "after": after, "after_unknown": {}},
    })
}

fn plan_of(changes: &[Value]) -> Value {
    json!({"format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {}, "resource_changes": changes})
}

fn new_topic() -> Value {
    plan_of(&[change("aws_sns_topic", "create", json!(null), json!({"name": "news"}))])
}

#[test]
fn a_value_inside_a_sensitive_document_is_masked_wherever_it_is_repeated() {
    let values = json!({
        "name": "csi", "values": ["vcenter:\n  login: Maple7-Stone-88\n"],
        "metadata": [{"values": r#"{"vcenter":{"login":"Maple7-Stone-88"}}"#}],
    });
    let mut release = change("helm_release", "delete", values, json!(null));
    release["change"]["before_sensitive"] = json!({"values": [true]});
    for format in ["text", "markdown", "json", "html"] {
        let plan = plan_of(std::slice::from_ref(&release)).to_string();
        let run = Shop::bare().fed(&["diff", "-", "--full", "-o", format], plan.as_bytes());
        let run = run.exits(0).prints("helm_release");
        assert!(!run.stdout.contains("Maple7"), "{}", run.stdout);
    }
}

#[test]
fn a_refresh_only_plan_shows_its_drift() {
    let mut plan = plan_of(&[]);
    let (before, after) = (json!({"name": "news"}), json!({"name": "rumours"}));
    plan["resource_drift"] = json!([change("aws_sns_topic", "update", before, after)]);
    let run = Shop::bare().fed(&["diff", "-"], plan.to_string().as_bytes()).exits(0);
    assert_prints(&run, &["aws_sns_topic.main", "rumours"]);
}

#[test]
fn the_commands_of_provisioners_are_quoted() {
    let mut plan = new_topic();
    let provisioner = json!({"type": "local-exec", "expressions": {"command": {"constant_value": "make announce"}}});
    let resource = json!({"address": "aws_sns_topic.main", "provisioners": [provisioner]});
    plan["configuration"] = json!({"root_module": {"resources": [resource]}});
    let run = Shop::bare().fed(&["diff", "-"], plan.to_string().as_bytes()).exits(0);
    assert_prints(&run, &["make announce"]);
}

#[test]
fn actions_and_deferred_changes_are_named_and_fail_every_threshold() {
    let later = change("aws_sqs_queue", "create", json!(null), json!({}));
    for (member, part, name) in [
        ("action_invocations", json!({"address": "action.aws_lambda_invoke.warm"}), "invoke.warm"),
        ("deferred_changes", json!({"resource_change": later}), "aws_sqs_queue.main (deferred)"),
    ] {
        let mut plan = new_topic();
        plan[member] = json!([part]);
        let arguments = ["diff", "-", "--fail-on", "data-loss"];
        let run = Shop::bare().fed(&arguments, plan.to_string().as_bytes()).exits(1);
        assert_prints(&run, &["aws_sns_topic.main", name]);
    }
}

#[test]
fn every_plan_of_a_stream_is_reviewed_and_none_is_lost() {
    let (shop, topic, database) = (Shop::bare(), new_topic(), replaced_database());
    // The program prints this member first.
    let line = |plan: &Value| plan.to_string().replacen('{', r#"{"format_version":"1.2","#, 1);
    let (first, second) = (line(&topic), line(&database));
    let log = "09:32:46.963 INFO   Processing 2 units";
    for input in [
        format!("{topic:#}{database:#}"),
        format!("{log}\n09:32:47.088 STDOUT [a] tofu: {first}\n{second}\n"),
        format!(
            "[command]/bin/terraform-bin show -json\n{first}\n::debug::stdout: {first}\n{second}"
        ),
    ] {
        let run = shop.fed(&["diff", "-", "-o", "json"], input.as_bytes()).exits(0);
        assert_eq!(run.json()["reviews"].as_array().unwrap().len(), 2, "{input}");
    }
    for input in [
        format!("{first}\n09:32:47.088 ERROR  [b] tofu invocation failed\n"),
        format!("{log}\n{first}\n{}", &second[..200]),
        format!("{log}\n{first}\n{database:#}"),
    ] {
        assert_eq!(shop.fed(&["diff", "-"], input.as_bytes()).exits(1).stdout, "", "{input}");
    }
}

#[test]
fn plans_are_taken_from_files_and_from_a_folder() {
    let shop = Shop::bare();
    shop.write("shop/out/db/tfplan.json", replaced_database().to_string());
    shop.write("shop/out/news/tfplan.json", new_topic().to_string());
    shop.write("shop/out/other.json", "{}");
    for named in [&["out"][..], &["out/news/tfplan.json", "out/db/tfplan.json"]] {
        let run = shop.run(&[&["diff", "--fail-on", "data-loss"], named].concat()).exits(2);
        assert_prints(&run, &["aws_db_instance.orders", "aws_sns_topic"]);
    }
    shop.write("shop/out/cut/tfplan.json", &replaced_database().to_string()[..200]);
    shop.run(&["diff", "out"]).exits(1).says(&["out/cut/tfplan.json"]);
}

#[test]
fn kubernetes_objects_go_through_the_kubernetes_rules() {
    let diff = |change: Value, threshold: &str| {
        let plan = plan_of(&[change]).to_string();
        Shop::bare().fed(&["diff", "-", "--fail-on", threshold], plan.as_bytes())
    };
    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
        "metadata": {"name": "ci"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "Group", "name": "system:authenticated"}],
    });
    let create = |kind: &str, after: Value| change(kind, "create", Value::Null, after);
    let run = diff(create("kubernetes_manifest", json!({"manifest": binding})), "deny").exits(10);
    assert_prints(&run, &["ESCALATION"]);

    // That provider marks the manifest as sensitive, and repeats it.
    let text = binding.to_string();
    let mut kubectl =
        create("kubectl_manifest", json!({"yaml_body": text, "yaml_body_parsed": text}));
    kubectl["change"]["after_sensitive"] = json!({"yaml_body": true});
    assert_prints(&diff(kubectl, "deny").exits(10), &["ESCALATION"]);

    let scale = |replicas| {
        let side = |replicas| json!({"yaml_body": super::web(replicas, "1.0")});
        change("kubectl_manifest", "update", side(2), side(replicas))
    };
    diff(scale(0), "outage").exits(2);
    diff(scale(3), "disruptive").exits(0);
}

#[test]
fn outputs_count_towards_no_limit() {
    let mut plan = replaced_database();
    for number in 0..9 {
        plan["output_changes"][format!("url_{number}")] = json!({
            "actions": ["delete"], "before": "x", "after": null,
            "after_unknown": false, "before_sensitive": false, "after_sensitive": false,
        });
    }
    let run = Shop::bare().fed(&["diff", "-", "--full"], plan.to_string().as_bytes()).exits(0);
    assert_prints(&run, &["url_0", "1 to destroy"]);
    assert!(!run.stdout.contains("max_deletes"), "{}", run.stdout);
}

/// Whether a plan is denied in which a role's policy comes from a document that is computed later.
fn is_deferred_policy_denied(old_action: Option<&str>, statement: &Value, reference: &str) -> bool {
    let role = json!({"name": "app", "role": "app"});
    let mut policy = change("aws_iam_role_policy", "create", json!(null), role.clone());
    policy["change"]["after_unknown"] = json!({"policy": true});
    if let Some(action) = old_action {
        let text = json!({"Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]});
        policy["change"]["actions"] = json!(["update"]);
        policy["change"]["before"] = role;
        policy["change"]["before"]["policy"] = text.to_string().into();
    }
    let statements =
        json!({"statement": [{"actions": ["sqs:SendMessage"], "resources": [null]}, statement]});
    let mut document = change("aws_iam_policy_document", "read", json!(null), statements);
    document["address"] = json!("data.aws_iam_policy_document.main");
    document["mode"] = json!("data");
    let mut plan = plan_of(&[policy, document]);
    let expressions = json!({"policy": {"references": [reference]}});
    let resource = json!({"address": "aws_iam_role_policy.main", "expressions": expressions});
    plan["configuration"] = json!({"root_module": {"resources": [resource]}});
    let run = Shop::bare().fed(&["diff", "-"], plan.to_string().as_bytes()).exits(0);
    assert!(!run.stdout.contains("no rule examined this;"), "{}", run.stdout);
    run.stdout.contains("DENIED by policy escalation")
}

#[test]
fn a_policy_that_is_computed_later_is_judged_by_what_its_statements_gain() {
    const DOCUMENT: &str = "data.aws_iam_policy_document.main.json";
    let all = json!({"effect": null, "actions": ["*"], "resources": ["*"]});
    let denial = json!({"effect": "Deny", "actions": ["*"], "resources": ["*"]});
    for (old_action, statement, reference, is_denied) in [
        (None, &all, DOCUMENT, true),
        (Some("s3:GetObject"), &all, DOCUMENT, true),
        (None, &all, "local.policy", true),
        (Some("*"), &all, DOCUMENT, false),
        (None, &denial, DOCUMENT, false),
        (None, &all, "data.aws_iam_policy_document.other.json", false),
    ] {
        let found = is_deferred_policy_denied(old_action, statement, reference);
        assert_eq!(found, is_denied, "{old_action:?} {statement} {reference}");
    }
}

#[test]
fn an_unknown_principal_in_a_computed_policy_adds_no_flag_that_would_make_a_plan_stale() {
    let flags = |principal: Option<Value>| {
        let mut policy =
            change("aws_sqs_queue_policy", "create", json!(null), json!({"queue_url": "a"}));
        policy["change"]["after_unknown"] = json!({"policy": true});
        let mut changes = vec![policy];
        if let Some(principal) = principal {
            let principals = json!([{"type": "AWS", "identifiers": [principal]}]);
            let statement = json!({"actions": ["sqs:SendMessage"], "resources": [null], "principals": principals});
            let mut document = change(
                "aws_iam_policy_document",
                "read",
                json!(null),
                json!({"statement": [statement]}),
            );
            document["address"] = json!("data.aws_iam_policy_document.main");
            document["mode"] = json!("data");
            changes.push(document);
        }
        let mut plan = plan_of(&changes);
        let expressions =
            json!({"policy": {"references": ["data.aws_iam_policy_document.main.json"]}});
        let resource = json!({"address": "aws_sqs_queue_policy.main", "expressions": expressions});
        plan["configuration"] = json!({"root_module": {"resources": [resource]}});
        let run =
            Shop::bare().fed(&["diff", "-", "-o", "json"], plan.to_string().as_bytes()).exits(0);
        let diff: Value = serde_json::from_str(&run.stdout).unwrap();
        let mut changes = diff["reviews"][0]["changes"].as_array().unwrap().iter();
        changes.find(|change| change["id"].to_string().contains("queue_policy")).unwrap()["flags"]
            .clone()
    };
    assert_eq!(flags(Some(json!(null))), flags(None));
    assert!(flags(Some(json!("*"))).to_string().contains("exposure"));
}

#[test]
fn the_guide_shows_changes_as_policies_get_them() {
    let guide = include_str!("../../../docs/guides/write-a-policy.md");
    let blocks = guide.split("```json\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let examples: Vec<Value> = blocks.map(|block| serde_json::from_str(block).unwrap()).collect();
    let shop = Shop::bare();
    shop.write("old.json", examples[0]["before"].to_string());
    shop.write(
        "new.json",
        r#"{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}"#,
    );
    let mut policy =
        change("aws_iam_role_policy", "create", json!(null), examples[1]["after"].clone());
    policy["address"] = json!("aws_iam_role_policy.app");
    policy["change"]["after_unknown"] = json!({"id": true, "policy": true});
    shop.write("plan.json", plan_of(&[policy]).to_string());

    for (example, inputs) in
        examples.iter().zip([&["../old.json", "../new.json"][..], &["../plan.json"]])
    {
        let rule = format!(
            "package guide\nexample := {example}\ndeny contains \"as in the guide\" if {{\n\
             some change in input.effect.changes\nobject.filter(change, object.keys(example)) == example\n}}\n"
        );
        shop.write("policy/guide.rego", rule);
        shop.run(&[&["diff", "--policy", "../policy"], inputs].concat()).prints("as in the guide");
    }
}
