//! Who is asked about an answer with several readings, and how they reply.

use serde_json::json;

use super::{plan, project, run_git, take_changes};
use crate::agents::ask::configure;
use crate::agents::ask::server::Server;
use crate::agents::mcp::Client;
use crate::cli::kube_project::KubeProject;
use crate::cli::terminal::typed;

/// It leaves out `currency` and `region`.
const FLAGS: &str = "In `manifests/flags.yaml`:\n\n```yaml\ndata:\n  beta: \"on\"\n```\n";
const BETA: &str = "shop ConfigMap/flags /data/beta = \"on\"";

#[test]
fn without_a_terminal_each_reading_has_a_diff_and_a_flag() {
    let shop = project("folder");
    let run = plan(&shop, FLAGS, &[]).exits(1);
    let expected = "\
  | Line 4: what does this block mean for manifests/flags.yaml?
  |
  | --choose 4=keep: keeps data.currency, data.region
  |     --- manifests/flags.yaml
  |      data:
  |     -  beta: \"off\"
  |     +  beta: \"on\"
  |        currency: EUR
  |
  | --choose 4=remove: removes data.currency, data.region
";
    assert!(run.stderr.contains(expected), "{}", run.stderr);
    let run = plan(&shop, FLAGS, &["-o", "json"]).exits(1);
    assert!(format!("{}{}", run.stdout, run.stderr).contains("\"4=remove\""), "{run:#?}");
    plan(&shop, FLAGS, &["--choose", "4=both"]).says(&["no reading `both`", "keep, remove"]);
    plan(&shop, FLAGS, &["--choose", "4=keep,9=keep"]).says(&["line 9", "nothing to choose"]);
    assert!(take_changes(&shop).is_empty());
    plan(&shop, FLAGS, &["--choose", "4=keep"]).exits(0).says(&["keeps data.currency"]);
    assert_eq!(take_changes(&shop), [BETA]);
}

#[test]
fn a_person_on_a_terminal_is_asked() {
    let shop = project("folder");
    shop.write("answer.md", FLAGS);
    let line = ["plan", "-f", "../answer.md"];
    typed(&shop, &[("Which is meant", "")], &line).exits(1);
    typed(&shop, &[("Which is meant", "remove")], &line).exits(0).prints("-  region: west");
    assert_eq!(take_changes(&shop).len(), 3);
}

#[test]
fn a_question_shows_no_secret() {
    let shop = project("folder");
    let path = "shop/manifests/flags.yaml";
    shop.write(path, shop.text(path) + "  password: canary-Zq81xTw4\n");
    run_git(&shop, "commit -q -a -m password");
    let run = plan(&shop, FLAGS, &[]).exits(1).says(&["password: <hidden"]);
    assert!(!format!("{run:?}").contains("canary"), "{run:#?}");

    // One reading takes the new item for the old one with another name.
    let web = "shop/manifests/web.yaml";
    let password = "DB_PASSWORD\n              value: canary-Wm72kQp9";
    shop.write(web, shop.text(web).replace("DB_HOST\n              value: db", password));
    run_git(&shop, "commit -q -a -m variable");
    let mut client = Client::start(shop.command(&["mcp"]));
    for (content, expected) in [
        ("In `web.yaml`:\n\n```yaml\n          env:\n            - name: DB_P\n```\n", "=change"),
        ("sed -i 's/password: canary/a: b/' manifests/flags.yaml", "finds nothing"),
        ("sed -i 's/password:/greeting:/' manifests/flags.yaml", "placeholder"),
    ] {
        let (said, _) = client.call("plan_propose", &json!({"content": content}));
        assert!(said.contains(expected) && !said.contains("canary-"), "{said}");
    }
    client.leaves();
}

#[test]
fn a_model_is_asked_for_exact_edits_and_sees_nothing_of_the_question() {
    let (shop, server) = (project("folder"), Server::answering([FLAGS; 4]));
    configure(&shop, &server.url(), "chat", r#"send = ["objects", "changes"]"#);
    shop.run(&["ask", "--plan", "turn beta on", "--trusted", "."]).exits(1).says(&["several ways"]);
    let [_, second, _] = server.requests().try_into().unwrap();
    let second = second.to_string();
    assert!(second.contains("not exact") && !second.contains("EUR"), "{second}");
}

#[test]
fn an_inferred_edit_is_confirmed_and_the_words_around_it_are_named() {
    let shop = project("folder");
    let answer = "This would take `manifests/web.yaml` offline:\n\n```yaml\nspec:\n  replicas: 0\n```\n\nSlow it down.\nThat keeps it serving:\n\n```yaml\nspec:\n  minReadySeconds: 30\n```\n";
    shop.write("answer.md", answer.replace("Slow it", "Slow `manifests/web.yaml`"));
    let line = ["plan", "-f", "../answer.md"];
    shop.run(&line).exits(1).says(&["--choose 4=confirm", "+  replicas: 0", "--choose 12=skip"]);
    assert!(take_changes(&shop).is_empty());
    let chosen = shop.run(&[&line[..], &["--choose", "4=skip,12=confirm"]].concat());
    chosen.exits(0).says(&["lines 1, 8-9 was not read"]);
    assert_eq!(take_changes(&shop), ["shop Deployment/web /spec/minReadySeconds = 30"]);

    let whole = shop.text("shop/manifests/flags.yaml").replace("west", "east");
    shop.fed(
        &["plan", "-f", "-"],
        format!("manifests/flags.yaml\n```yaml\n{whole}```\n").as_bytes(),
    )
    .exits(0);
    assert_eq!(take_changes(&shop).len(), 1);

    let config = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", config.replace("edition = 2", "edition = 1"));
    shop.run(&[&line[..], &["--choose", "4=skip"]].concat()).exits(0);
}

#[test]
fn an_agent_gets_the_question_back_but_not_forever() {
    let shop = project("folder");
    let mut client = Client::start(shop.command(&["mcp"]));
    let unchosen = json!({"content": FLAGS});
    for _ in 0..3 {
        client.refuses("plan_propose", &unchosen, "--choose 4=keep");
    }
    client.refuses("plan_propose", &unchosen, "or ask the user");
    client.data("plan_propose", &json!({"content": FLAGS, "choose": ["4=keep"]}));
    client.refuses("plan_propose", &unchosen, "--choose 4=keep");
    client.leaves();
    assert_eq!(take_changes(&shop), [BETA]);
}

#[test]
fn what_a_block_leaves_out_of_a_live_object_is_asked_about() {
    let project = KubeProject::new();
    project.ours(&project.map("flags", &json!({"beta": "off", "region": "west"})));
    let answer = format!("```json\n{}\n```\n", project.map("flags", &json!({"beta": "on"})));
    let (shop, beta) = (&project.shop, "main ConfigMap/flags /data/beta = \"on\"");
    plan(shop, &answer, &[]).exits(1).says(&["--choose 2=remove", "/data/region"]);
    plan(shop, &answer, &["--choose", "2=keep"]).exits(0);
    assert_eq!(take_changes(shop), [beta]);
    plan(shop, &answer, &["--choose", "2=remove"]).exits(0);
    assert_eq!(take_changes(shop), [beta, "main ConfigMap/flags /data/region removed"]);
}

const ROLE: &str = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: reader
  namespace: shop
  labels:
    team: web
    tier: front
rules:
";
const RULE: &str = "\
- apiGroups: [apps]
  resources:
  - deployments
  - daemonsets
  verbs: [get]
";

#[test]
fn an_item_that_is_repeated_without_one_line_loses_that_line() {
    let shop = project("folder");
    shop.write("shop/manifests/role.yaml", format!("{ROLE}{RULE}"));
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m role");
    let shorter = RULE.replace("  - daemonsets\n", "");
    let answer = format!(
        "In `manifests/role.yaml`:\n\n```yaml\n{RULE}```\n\nbecomes:\n\n```yaml\n{shorter}```\n"
    );
    plan(&shop, &answer, &[]).exits(0);
    assert_eq!(take_changes(&shop), ["shop Role/reader /rules/0/resources/1 removed"]);
}

#[test]
fn one_reading_changes_an_item_and_removes_a_field_elsewhere() {
    let shop = project("folder");
    let head = "apiVersion: v1\nkind: Service\nmetadata:\n  name: api\n  namespace: shop\n";
    let rest = "  labels:\n    team: web\n    tier: front\nspec:\n  ports:\n    - port: 80\n      targetPort: 8080\n";
    shop.write("shop/manifests/api.yaml", format!("{head}{rest}"));
    run_git(&shop, "add -A");
    run_git(&shop, "commit -q -m api");
    let block = "metadata:\n  labels:\n    team: web\nspec:\n  ports:\n    - port: 81\n";
    let answer = format!("In `manifests/api.yaml`:\n\n```yaml\n{block}```\n");
    plan(&shop, &answer, &[]).exits(1).says(&["--choose 4=change-2"]);
    plan(&shop, &answer, &["--choose", "4=change-2"]).exits(0);
    let expected = [
        "shop Service/api /metadata/labels/tier removed",
        "shop Service/api /spec/ports/0/port = 81",
    ];
    assert_eq!(take_changes(&shop), expected);
}

#[test]
fn a_new_file_keeps_its_bare_name_where_all_manifests_are_at_the_top() {
    let shop = project("folder");
    let config = shop.text("shop/countersign.toml");
    shop.write("shop/countersign.toml", config.replace("path = \"manifests\"", "path = \".\""));
    run_git(&shop, "mv manifests/web.yaml manifests/flags.yaml .");
    run_git(&shop, "commit -q -a -m flat");
    let account =
        "apiVersion: v1\nkind: ServiceAccount\nmetadata:\n  name: web\n  namespace: shop\n";
    let answer = format!("Create `account.yaml`:\n\n```yaml\n{account}```\n");
    plan(&shop, &answer, &["--edit"]).exits(0);
    assert_eq!(shop.text("shop/account.yaml"), account);
}
