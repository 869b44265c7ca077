//! No answer destroys what its author has not seen, or what is not committed.

use serde_json::json;

use super::exact::{edits, last_message, with_model};
use super::look_ups::need;
use super::{plan, project, run_git};
use crate::agents::mcp::Client;

const FLAGS: &str = "manifests/flags.yaml";
const BANNER: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: banner, namespace: shop}\ndata:\n  text: sale\n";

#[test]
fn a_model_replaces_or_deletes_only_a_file_that_it_has_seen_whole() {
    let replacement = edits(&[(FLAGS, "", BANNER)]).to_string();
    let deletion = json!({"delete_files": [FLAGS]}).to_string();
    let command = format!("```sh\ncat > {FLAGS} <<END\n{BANNER}END\n```");
    for (unseen, seen) in
        [(&replacement, &replacement), (&deletion, &deletion), (&command, &replacement)]
    {
        let [part, whole] = ["#3", ""].map(|line| need(&[&format!("file/{FLAGS}{line}")]));
        let (shop, server) = with_model("folder", &[part, unseen.clone(), whole, seen.clone()]);
        shop.run(&["ask", "--plan", "tidy up"]).exits(0);
        let requests = server.requests();
        assert!(last_message(&requests[2]).contains("was not shown whole"), "{}", requests[2]);
        assert_eq!((requests.len(), shop.names("shop/plans").len()), (4, 1));
    }
}

#[test]
fn uncommitted_lines_change_only_if_the_edit_quotes_them() {
    let shop = project("folder");
    let mine = shop.text(&format!("shop/{FLAGS}")).replace("west", "north");
    shop.write(&format!("shop/{FLAGS}"), &mine);
    for answer in [edits(&[(FLAGS, "", BANNER)]), json!({"delete_files": [FLAGS]})] {
        plan(&shop, &answer.to_string(), &["--edit"])
            .exits(1)
            .says(&["would destroy uncommitted lines"]);
        assert_eq!(shop.text(&format!("shop/{FLAGS}")), mine);
    }
    plan(&shop, &edits(&[(FLAGS, "north", "south")]).to_string(), &["--edit"]).exits(0);
    assert_eq!(shop.text(&format!("shop/{FLAGS}")), mine.replace("north", "south"));
}

#[test]
fn an_agent_can_replace_its_own_file_and_plan_it_after_a_commit() {
    let shop = project("folder");
    run_git(&shop, "switch -qc banner");
    let mut agent = Client::start(shop.command(&["mcp", "--edit"]));
    for text in [BANNER, &BANNER.replace("sale", "closed")] {
        agent.data("plan_propose", &edits(&[("manifests/banner.yaml", "", text)]));
    }
    run_git(&shop, "add manifests");
    run_git(&shop, "commit -qm banner");
    run_git(&shop, "clean -qfd");
    let planned = agent.data("plan_propose", &json!({}));
    assert_eq!(planned["plans"][0]["changes"][0]["object"], "ConfigMap shop/banner");
}

#[test]
fn an_edit_that_breaks_the_build_is_not_written() {
    let shop = project("overlays");
    let mut agent = Client::start(shop.command(&["mcp", "--edit"]));
    let (text, is_error) =
        agent.call("plan_propose", &json!({"delete_files": ["base/kustomization.yaml"]}));
    assert!(is_error, "{text}");
    assert_eq!(run_git(&shop, "status --porcelain"), "");
}

#[test]
fn a_block_that_looks_like_the_whole_file_is_confirmed_if_it_removes_something() {
    let shop = project("folder");
    let code = "resource \"terraform_data\" \"app\" {\n  input = \"first\"\n\n  provisioner \"local-exec\" {\n    command = \"echo first\"\n  }\n}\n";
    shop.write("shop/infra/main.tf", code);
    super::look_ups::add_target(&shop, "kind = 'opentofu'\npath = 'infra'");
    let answer = format!(
        "Add a provisioner to `infra/main.tf`:\n\n```hcl\n{}```\n",
        code.replace("first", "second")
    );
    shop.fed(&["plan", "-f", "-", "--edit"], answer.as_bytes()).exits(1).says(&["=confirm"]);
    assert_eq!(shop.text("shop/infra/main.tf"), code);
}

#[test]
fn a_command_that_overwrites_a_file_is_confirmed_if_it_removes_something() {
    let shop = project("folder");
    let committed = shop.text(&format!("shop/{FLAGS}"));
    let overwriting = |text: &str| format!("```sh\ncat > {FLAGS} <<'END'\n{text}END\n```\n");
    let line = ["plan", "-f", "-", "--edit"];
    shop.fed(&line, overwriting(BANNER).as_bytes()).exits(1).says(&["=confirm"]);
    assert_eq!(shop.text(&format!("shop/{FLAGS}")), committed);

    let longer = format!("{committed}---\n{BANNER}");
    shop.fed(&line, overwriting(&longer).as_bytes()).exits(0);
    assert_eq!(shop.text(&format!("shop/{FLAGS}")), longer);

    let shop = project("folder");
    plan(&shop, &overwriting(BANNER), &["--edit"]).exits(0);
    assert_eq!(shop.text(&format!("shop/{FLAGS}")), BANNER);
}

#[test]
fn a_line_that_is_quoted_in_one_file_stays_in_another() {
    let shop = project("folder");
    let [first, second] = ["manifests/first.yaml", FLAGS];
    let mine = shop.text(&format!("shop/{FLAGS}")) + "# mine\n";
    shop.write(&format!("shop/{first}"), format!("{BANNER}# mine\n"));
    shop.write(&format!("shop/{second}"), &mine);
    let mut answer = edits(&[(first, "# mine", "# ours")]);
    answer["delete_files"] = json!([second]);
    plan(&shop, &answer.to_string(), &["--edit"])
        .exits(1)
        .says(&["would destroy uncommitted lines"]);
}

#[test]
fn a_whole_file_does_not_bring_back_a_line_that_the_user_has_removed() {
    let shop = project("folder");
    let committed = shop.text(&format!("shop/{FLAGS}"));
    let mine: String =
        committed.split_inclusive('\n').filter(|line| !line.contains("west")).collect();
    shop.write(&format!("shop/{FLAGS}"), &mine);
    let answer = edits(&[(FLAGS, "", &format!("{committed}---\n{BANNER}"))]);
    plan(&shop, &answer.to_string(), &["--edit"])
        .exits(1)
        .says(&["would destroy uncommitted lines"]);
}
