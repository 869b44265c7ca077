//! A typical module: the AWS provider, which stores many values that no plan shows, and state in a
//! bucket.

use super::harness::{World, usual};
use crate::support::localstack;

const MODULE: &str = r#"
terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
  backend "s3" {
    bucket       = "BUCKET"
    key          = "shop/terraform.tfstate"
    use_lockfile = true
  }
}
provider "aws" {
  s3_use_path_style = true
}
locals {
  logs = { orders = 30, mails = 60 }
}
resource "aws_cloudwatch_log_group" "all" {
  for_each          = local.logs
  name              = "/PREFIX/${each.key}"
  retention_in_days = each.value
}
resource "aws_iam_role" "worker" {
  name = "PREFIX-worker"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}
resource "aws_ssm_parameter" "key" {
  name  = "/PREFIX/key"
  type  = "SecureString"
  value = "canary-Zq7xW1-of-the-parameter"
}
data "aws_caller_identity" "current" {}
output "account" {
  value = data.aws_caller_identity.current.account_id
}
"#;

#[test]
fn a_module_of_aws_is_complete_once_it_is_applied() {
    for program in usual() {
        let world = World::of_aws(program);
        let prefix = format!("shop-{program}");
        let (status, body) = localstack::request("PUT", &format!("/{prefix}-state"), b"");
        assert_eq!(status, 200, "{body}");
        let module =
            MODULE.replace("BUCKET", &format!("{prefix}-state")).replace("PREFIX", &prefix);
        world.write("main.tf", &module);
        world.own(&["init", "-no-color"]);
        let made = world.run(&["init", "--opentofu", "."]).exits(0);
        assert!(made.stdout.contains(&format!("{program} in ., backend s3")), "{made:#?}");

        // Everything is as planned, and nothing is left to do.
        let told = world.apply(&world.approved(), &[]).exits(0);
        assert!(!told.stdout.contains("another value"), "{told:#?}");
        let again = world.run(&["plan"]).exits(0);
        assert!(again.stdout.contains("No change"), "{again:#?}");

        world.edit("main.tf", "mails = 60", "mails = 90");
        let plan = world.planned();
        let change = world.change(&plan, "aws_cloudwatch_log_group.all[\"mails\"]");
        assert_eq!(change["actions"], serde_json::json!(["update"]), "{change:#}");
        world.approve(&plan);
        world.apply(&plan, &[]).exits(0);
    }
}
