//! Approving and rejecting through forms, without JavaScript.

use super::Web;
use crate::cli::shop::{Shop, fixtures};
use crate::support::git::git;
use crate::support::ssh_agent::SshAgent;

/// Plans the deletion of a claim, which loses data, and that policies let through.
fn losing(shop: &Shop) {
    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: orders, namespace: shop}\n\
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
    shop.write("shop/manifests/shop/orders.yaml", claim);
    let id = "/PersistentVolumeClaim/shop/orders";
    let settings = format!("{{\"settings\": {{\"destroy_allowed\": [\"{id}\"]}}}}\n");
    shop.write("shop/policies/data.json", settings);
    let proposal = "apiVersion: countersign/v1\nkind: Proposal\nname: drop-orders\nenvironment: prod\n\
                    target: manifests\nintent: {request: tidy up, summary: removes the old claim}\n\
                    operations:\n- id: orders\n  delete: {apiVersion: v1, kind: PersistentVolumeClaim, \
                    namespace: shop, name: orders}\n";
    shop.write("drop.yaml", proposal);
    shop.run(&["plan", "-f", "../drop.yaml", "--requested-by", "alice"]).exits(0);
}

#[test]
fn an_approval_asks_what_the_terminal_asks() {
    let shop = Shop::new();
    losing(&shop);
    let web = Web::of(&shop, &[]);
    let sentence = "deletes <bdi>PersistentVolumeClaim shop/orders</bdi>";
    let state = "<strong class=\"state open\">waiting for approvals</strong>";
    web.get("/").has(
        200,
        &[
            "drop-orders",
            "DATA-LOSS",
            sentence,
            "requested by alice",
            "You can approve it",
            state,
            "identifies you as alice",
        ],
    );
    web.get("/plans/drop-orders").has(200, &[state, "Approve…", "tidy up"]);
    let digest = shop.digest("drop-orders");
    let page = web.get(&format!("/plans/drop-orders/approve?digest={digest}"));
    let page = page.has(
        200,
        &[
            "PersistentVolumeClaim orders may lose data. To sign this plan, type the name of the",
            "You sign as <b>alice</b>",
            "for <b>prod</b>",
            sentence,
        ],
    );
    let form = page.field("form");
    let approve = |name: &str| {
        let fields = [("form", form.as_str()), ("digest", &digest), ("answer", name)];
        web.post("/plans/drop-orders/approve", &fields)
    };
    let approvals = || shop.names("shop/plans/drop-orders/approvals").len();
    approve("order").has(422, &["declined: nothing was signed"]);
    approve("yes").has(422, &["declined: nothing was signed"]);
    let fields = [("form", form.as_str()), ("digest", &digest)];
    web.post("/plans/drop-orders/approve", &fields).has(422, &["an answer is required"]);
    assert_eq!(approvals(), 0);
    approve("orders").has(200, &["Approved by alice", "ready"]);
    assert_eq!(approvals(), 1);

    // A rejection needs a reason, and takes the approval back.
    let fields = [("form", form.as_str()), ("digest", &digest), ("reason", "+")];
    web.post("/plans/drop-orders/reject", &fields).has(422, &["needs a reason"]);
    let fields = [("form", form.as_str()), ("digest", &digest), ("reason", "not+today")];
    web.post("/plans/drop-orders/reject", &fields)
        .has(200, &["Rejected by alice", "<strong>rejected</strong>"]);
    let state = "<strong class=\"state bad\">rejected</strong>";
    web.get("/").has(200, &[state]);
    web.get("/plans/drop-orders").has(200, &[state, "not today", "Approve…"]);
}

#[test]
fn a_plan_that_changed_meanwhile_is_not_signed() {
    let shop = Shop::planned();
    let web = Web::of(&shop, &["--apply"]);
    let digest = shop.digest("scale-web");
    let page = web.get(&format!("/plans/scale-web/approve?digest={digest}"));
    let form = page.field("form");
    let answer = fixtures().join("proposals/scale-web.chat.md");
    let text = std::fs::read_to_string(answer).unwrap().replace("replicas: 5", "replicas: 6");
    assert!(text.contains("replicas: 6"), "{text}");
    shop.write("other.md", text);
    shop.run(&["plan", "-f", "../other.md", "--requested-by", "alice"]).exits(0);
    let new = shop.digest("scale-web");
    assert_ne!(new, digest);
    for verb in ["approve", "reject"] {
        let fields = [
            ("form", form.as_str()),
            ("digest", &digest),
            ("answer", "yes"),
            ("reason", "read+it"),
        ];
        web.post(&format!("/plans/scale-web/{verb}"), &fields)
            .has(422, &["has changed since you read it"]);
    }
    assert_eq!(shop.names("shop/plans/scale-web/approvals"), [""; 0]);
    web.get(&format!("/plans/scale-web/approve?digest={digest}"))
        .has(200, &["has changed since you read it"]);
    // What is applied is what the page showed, too.
    shop.approve().exits(0);
    let fields = [("form", form.as_str()), ("digest", &digest)];
    web.post("/plans/scale-web/apply", &fields).has(200, &["running"]);
    let ended = wait(&web);
    assert!(ended.contains("plan_integrity") && ended.contains("refused"), "{ended}");
}

/// The page of an apply once it has ended.
fn wait(web: &Web) -> String {
    let began = std::time::Instant::now();
    loop {
        let page = web.get("/plans/scale-web/apply").has(200, &[]).body;
        if !page.contains("running") {
            return page;
        }
        assert!(began.elapsed().as_secs() < 60, "{page}");
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}

#[test]
fn a_key_with_a_passphrase_signs_by_the_agent_or_at_a_terminal_and_never_by_the_page() {
    let shop = Shop::planned();
    let key = shop.path("alice/.ssh/id_ed25519");
    let line = ["-q", "-p", "-N", "correct horse", "-f", key.to_str().unwrap()];
    crate::support::trust::run(std::process::Command::new("ssh-keygen").args(line));
    let digest = shop.digest("scale-web");
    let sign = |web: &Web| {
        let page = web.get("/plans/scale-web/approve");
        assert!(!page.body.contains("type=\"password\""), "{}", page.body);
        let fields = [
            ("form", page.field("form")),
            ("digest", digest.clone()),
            ("answer", page.field("answer")),
        ];
        let fields = fields.each_ref().map(|(name, value)| (*name, value.as_str()));
        web.post("/plans/scale-web/approve", &fields)
    };
    sign(&Web::of(&shop, &[]))
        .has(422, &["id_ed25519 is encrypted", "ssh-agent", "countersign approve plans/scale-web"]);
    assert_eq!(shop.names("shop/plans/scale-web/approvals"), [""; 0]);

    let agent = SshAgent::start(&shop.path("."));
    let plain = shop.key("plain", "id_ed25519", 1);
    agent.add(&plain, &[]);
    std::fs::remove_file(&key).unwrap();
    shop.exports("SSH_AUTH_SOCK", agent.socket.to_str().unwrap());
    sign(&Web::of(&shop, &[])).has(200, &["Approved by alice"]);
}

#[test]
fn apply_needs_the_flag_and_outlives_the_page() {
    let shop = Shop::approved();
    let digest = shop.digest("scale-web");
    let web = Web::of(&shop, &[]);
    let form = web.get("/plans/scale-web/reject").field("form");
    let fields = [("form", form.as_str()), ("digest", &digest)];
    assert!(!web.get("/plans/scale-web").body.contains("Apply…"));
    web.post("/plans/scale-web/apply", &fields).has(422, &["applying is disabled on this server"]);
    drop(web);
    assert!(shop.text("shop/manifests/shop/web.yaml").contains("replicas: 3"));

    let web = Web::of(&shop, &["--apply"]);
    web.get("/plans/scale-web").has(200, &["Apply…"]);
    let form = web.get("/plans/scale-web/apply").has(200, &["Apply this plan"]).field("form");
    let fields = [("form", form.as_str()), ("digest", &digest)];
    web.post("/plans/scale-web/apply", &fields).has(200, &["running"]);
    // Nobody looks any more, and the server ends.
    drop(web);
    let began = std::time::Instant::now();
    while shop.names("shop/plans/scale-web/receipts").is_empty() {
        assert!(began.elapsed().as_secs() < 60, "it was not applied");
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    assert!(shop.text("shop/manifests/shop/web.yaml").contains("replicas: 5"));
    let web = Web::of(&shop, &[]);
    web.get("/history").has(
        200,
        &["APPLIED", "scale-web", "approved by <b>alice</b>", "read it", "prod/manifests"],
    );
    web.get("/history?since=2999-01-01").has(200, &["No receipts found"]);
    web.get("/plans/scale-web").has(200, &["applied"]);
}

#[test]
fn a_server_that_could_never_apply_does_not_start() {
    Shop::new().run(&["web", "--apply", "--no-browser"]).exits(64).says(&["`--trusted DIR`"]);
}

#[test]
fn a_denial_is_shown_and_accepted_by_name() {
    let shop = Shop::new();
    losing(&shop);
    std::fs::remove_file(shop.path("shop/policies/data.json")).unwrap();
    let web = Web::of(&shop, &[]);
    let state = "<strong class=\"state bad\">denied, but approvers can accept it</strong>";
    web.get("/").has(200, &[state]);
    web.get("/plans/drop-orders").has(200, &[state, "Approve…"]);
    let digest = shop.digest("drop-orders");
    let page = web.get(&format!("/plans/drop-orders/approve?digest={digest}"));
    let denial = "may lose stored data";
    let form = page
        .has(200, &["DENIED", denial, "You accept what policy data_loss denies."])
        .field("form");
    let approve = |answer: &str| {
        let fields = [("form", form.as_str()), ("digest", &digest), ("answer", answer)];
        web.post("/plans/drop-orders/approve", &fields)
    };
    approve("yes").has(422, &["declined: nothing was signed"]);
    approve("orders").has(200, &["Approved by alice", "ready"]);
    web.get("/plans/drop-orders")
        .has(200, &["ACCEPTED", "<dt>Accepted by</dt><dd>alice: data_loss"]);
    shop.run(&["apply", "plans/drop-orders", "--trusted", "."]).exits(0);
    web.get("/history").has(200, &["Accepted by alice: data_loss"]);
}

#[test]
fn the_page_shows_all_parts_of_a_change_and_signs_it_once() {
    let shop = Shop::new();
    for line in ["init -q -b main", "add --all", "commit -q -m Start", "switch -q -c one"] {
        git(&shop.path("shop"), &Vec::from_iter(line.split(' ')));
    }
    shop.write("shop/manifests/shop/new.yaml", crate::team::requests::team::config_map("new"));
    shop.write("shop/hook", "echo synced\n");
    shop.run(&["plan", "--base", "main"]).exits(0);
    let web = Web::of(&shop, &[]);
    let review = web.get("/plans/one").has(200, &["shop/new", "echo synced"]).body;
    let query = review.split_once("/approve?").unwrap().1.split('"').next().unwrap();
    let page = web.get(&format!("/plans/one/approve?{}", query.replace("&amp;", "&")));
    let [form, digest, others, asked] =
        ["form", "digest", "others", "asked"].map(|name| page.field(name));
    let fields = [
        ("form", &*form),
        ("digest", &digest),
        ("others", &others),
        ("asked", &asked),
        ("answer", "yes"),
    ];
    web.post("/plans/one/approve", &fields).has(200, &["Approved by alice"]);
    assert_eq!(shop.names("shop/plans/one-change/approvals").len(), 1);
    assert_eq!(shop.names("shop/plans/one/approvals"), [""; 0]);
}
