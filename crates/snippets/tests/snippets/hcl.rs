//! Snippets of HCL: the text of each reading.

use countersign_snippets::Wording;
use countersign_snippets::edit::{Reading, hcl};

use super::{rivals, unasked};

const FILE: &str = r#"locals {
  tags = {
    Team   = "shop" # who pays
    Backup = "daily"
  }
}

resource "aws_security_group" "web" {
  name = "web"

  ingress {
    port  = 80
    cidrs = ["10.0.0.0/8"]
  }

  tags = merge(local.tags, { Name = "web" })
}

module "vpc" {
  source = "./vpc"
  count  = 1
}
"#;

fn read(snippet: &str) -> Vec<Reading> {
    hcl::read(FILE, snippet, &Wording::default()).unwrap().readings
}

fn texts(snippet: &str) -> Vec<String> {
    rivals(&read(snippet)).iter().map(|reading| reading.text.clone()).collect()
}

fn planned(snippet: &str) -> String {
    let readings = read(snippet);
    unasked(&readings, FILE).unwrap_or_else(|| panic!("{readings:#?}")).text.clone()
}

const TAGS: &str = "    Team   = \"shop\" # who pays\n    Backup = \"daily\"\n";
const OWNER: &str = "    Owner = \"alice\"\n";

#[test]
fn a_new_tag_joins_the_others_or_replaces_them() {
    let both = [FILE.replace(TAGS, &format!("{TAGS}{OWNER}")), FILE.replace(TAGS, OWNER)];
    assert_eq!(texts(&format!("locals {{\n  tags = {{\n{OWNER}  }}\n}}\n")), both);
}

#[test]
fn a_mark_says_that_the_others_stay() {
    let snippet = format!("locals {{\n  tags = {{\n    # ...\n{OWNER}  }}\n}}\n");
    assert_eq!(planned(&snippet), FILE.replace(TAGS, &format!("{TAGS}{OWNER}")));
}

#[test]
fn a_nested_block_is_a_second_one_or_the_new_first() {
    let (old, new) = (
        "  ingress {\n    port  = 80\n    cidrs = [\"10.0.0.0/8\"]\n  }\n",
        "  ingress {\n    port  = 443\n    cidrs = [\"10.0.0.0/8\"]\n  }\n",
    );
    let found = texts(&format!("resource \"aws_security_group\" \"web\" {{\n{new}}}\n"));
    assert_eq!(found[0], FILE.replace(old, &format!("{old}\n{new}")));
    assert!(found.contains(&FILE.replace(old, new)), "{found:#?}");
}

#[test]
fn the_arguments_of_a_call_are_compared_too() {
    let found = texts("  tags = merge(local.tags, { Tier = \"a\" })\n");
    assert!(found[0].contains("Name = \"web\"") && found[0].contains("Tier = \"a\""), "{found:#?}");
    assert!(found.iter().any(|text| !text.contains("Name =")), "{found:#?}");
}

#[test]
fn what_cannot_stay_is_removed_unasked() {
    let result = planned("module \"vpc\" {\n  for_each = local.tags\n}\n");
    assert_eq!(result, FILE.replace("count  = 1", "for_each = local.tags"));
}

#[test]
fn a_new_block_is_appended() {
    let block = "output \"id\" {\n  value = 1\n}\n";
    assert_eq!(planned(block), format!("{FILE}\n{block}"));
}
