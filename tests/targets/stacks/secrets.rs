//! The value of a secret parameter goes to CloudFormation and nowhere else.

use countersign_project::custody::vault::HIDDEN;
use serde_json::{Value, json};

use super::project::{CANARY, Project, TEMPLATE, guarded};
use crate::cli::shop::Run;
use crate::support::canary::{Canary, watch_processes};

const FIRST: &str = "canary-Zq7xW1-first";
const SECOND: &str = "canary-Zq7xW1-second";

/// What the one secret of the account holds. LocalStack changes none that it has made.
fn kept(project: &Project) -> Value {
    let ask = |action: &str, body: &Value| {
        project.account.json("secretsmanager", &format!("secretsmanager.{action}"), body)
    };
    let listed = ask("ListSecrets", &json!({}));
    let found = ask("GetSecretValue", &json!({"SecretId": listed["SecretList"][0]["ARN"]}));
    found["SecretString"].clone()
}

#[test]
fn a_secret_parameter_is_in_no_file_and_no_message() {
    let project = Project::new();
    let (shop, stack) = (&project.shop, "shop-edge");
    let template = guarded().replace(
        "Outputs:",
        "  Login:\n    Type: AWS::SecretsManager::Secret\n    Properties: {SecretString: !Sub 'user:${Password}'}\nOutputs:\n  Told: {Value: !Ref Password}",
    );
    shop.write("shop/edge.yaml", template);
    let plan = [
        "plan",
        "-v",
        "-f",
        "edge.yaml",
        "--stack",
        stack,
        "--name",
        stack,
        "--requested-by",
        "alice",
        "--parameters",
        "login.json",
    ];
    let apply = ["apply", "-v", "plans/shop-edge", "--trusted", "."];
    let (_, lines) = watch_processes(|| {
        let run = |value: &str, line: &[&str], code: i32| -> Run {
            let mut command = shop.command(line);
            command.env("LOGIN", value);
            shop.finish(line, command).exits(code)
        };
        let told = run(FIRST, &plan, 0);
        assert!(
            told.stderr.contains("Output Told reveals a secret value")
                || told.stdout.contains("Output Told reveals a secret value"),
            "{told:?}"
        );
        project.approve(stack);
        // Another value than the one that was approved.
        run(SECOND, &apply, 13);
        run(FIRST, &apply, 0);
        assert_eq!(kept(&project), format!("user:{FIRST}"));
        project.forget(stack);
        assert!(run(FIRST, &plan, 0).stdout.starts_with("No change"));
        run(SECOND, &plan, 0);
        let login = project.change(stack, "Login");
        let text = |side: &str| login[side]["Properties"]["SecretString"]["Fn::Sub"].clone();
        assert_eq!(text("after")[0], "user:${Password}");
        assert!(text("after")[1]["Password"].as_str().unwrap().starts_with("hmac-sha256:"));
        assert_ne!(text("before"), text("after"));
        project.approve(stack);
        run(SECOND, &apply, 0);
    });
    // What was printed and what lies in files, the project looks at when it goes.
    let canary = Canary::new(&[FIRST, SECOND, CANARY]);
    assert!(lines.iter().any(|line| line.contains("countersign apply")), "{lines:?}");
    for line in &lines {
        assert_eq!(canary.find_in(line.as_bytes()), None, "{line}");
    }
}

#[test]
fn a_secret_that_the_service_makes_is_no_output() {
    let project = Project::new();
    let template = "Resources:\n  Robot: {Type: AWS::IAM::User}\n  Key:\n    Type: AWS::IAM::AccessKey\n\
        \x20   Properties: {UserName: !Ref Robot}\nOutputs:\n  Id: {Value: !Ref Key}\n\
        \x20 Login: {Value: !Sub 'x-${Key.SecretAccessKey}'}\n";
    project.shop.write("shop/edge.yaml", template);
    project.approved("shop-edge", &["--capabilities", "CAPABILITY_IAM"]);
    let applied = project.apply("shop-edge", &[]).exits(0);
    assert!(applied.stdout.contains(&format!("output  Login = {HIDDEN}\n")), "{applied:#?}");
    assert!(!applied.stdout.contains("x-"), "{applied:#?}");
}

#[test]
fn a_parameter_that_a_failed_creation_never_used_is_as_secret_as_its_template_has_it() {
    let (project, stack) = (Project::new(), "shop-edge");
    // Not marked: it is secret by where it would have gone.
    let template = TEMPLATE
        .replace("Resources:", "  Password: {Type: String}\nResources:")
        .replace("      Message", "      QueueName: not a name!\n      Message")
        .replace(
            "Outputs:",
            "  Login:\n    Type: AWS::SecretsManager::Secret\n    DependsOn: Orders\n    Properties: {SecretString: !Ref Password}\nOutputs:",
        );
    project.shop.write("shop/edge.yaml", template);
    project.approved(stack, &[]);
    project.apply(stack, &[]).exits(23);
    project.forget(stack);
    project.plan_deletion(stack).exits(0);
    let text = project.shop.text("shop/plans/shop-edge/plan.json");
    assert!(text.contains("hmac-sha256:") && !text.contains(CANARY), "{text}");
}
