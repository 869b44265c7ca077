//! Pull requests are listed, read and signed in the page.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use super::{Answer, Web, browser};
use crate::team::requests::briefing::{SIGN, team_with_refs};
use crate::team::requests::team::Team;

/// Alice's server, in her clone on the protected branch.
fn serve(team: &Team) -> Web {
    team.ok("git clean -qfd; git switch -q main");
    let mut command = Command::new(env!("CARGO_BIN_EXE_countersign"));
    command.args(["web", "--no-browser"]).current_dir(team.path("")).env_clear();
    command.env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", team.path("../home"));
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    Web::start(command)
}

/// The list, once the remote has answered.
fn list(web: &Web) -> Answer {
    let began = Instant::now();
    loop {
        let page = web.get("/").has(200, &[]);
        if !page.body.contains("Looking for pull requests") {
            return page;
        }
        assert!(!page.body.contains("No open plan"), "{}", page.body);
        assert!(began.elapsed().as_secs() < 60, "nothing was heard");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Follows the button of the pull request `one`.
fn approval_form(web: &Web) -> Answer {
    let page = web.get("/request?name=one").has(200, &["Approve…"]).body;
    let query = page.split_once("/request/approve?").unwrap().1.split('"').next().unwrap();
    web.get(&format!("/request/approve?{}", query.replace("&amp;", "&"))).has(200, &[])
}

fn submit(web: &Web, form: &Answer, answer: &str) -> Answer {
    let [token, digests, asked] = ["form", "digests", "asked"].map(|name| form.field(name));
    let fields = [
        ("form", &*token),
        ("name", "one"),
        ("digests", &digests),
        ("asked", &asked),
        ("answer", answer),
    ];
    web.post("/request/approve", &fields)
}

#[test]
fn only_what_the_page_has_shown_is_signed() {
    let team = team_with_refs();
    team.says("sed -i 's/replicas: 2/replicas: 5/' manifests/web.yaml; check", 11, "");
    let web = serve(&team).entered();
    let verdict =
        "Needs 1 signature (alice or bob), because it changes prod, where every change is signed.";
    web.get("/").has(200, &["Looking for pull requests"]);
    list(&web).has(200, &["/request?name=one", "You can approve it", verdict]);
    web.get("/?text=bob").has(200, &["/request?name=one"]);
    web.get("/?state=ready").has(200, &["No plan matches"]);
    let form = approval_form(&web);

    team.says(
        "git switch -q one; sed -i 's/replicas: 5/replicas: 6/' manifests/web.yaml; check",
        11,
        "",
    );
    submit(&web, &form, "yes").has(422, &["has changed since you read it"]);
    let form = approval_form(&web);
    submit(&web, &form, "no").has(422, &["declined: nothing was signed"]);
    web.post("/request/approve", &[("name", "one"), ("answer", "yes")]).has(403, &[]);
    team.says("check", 11, "");
    submit(&web, &form, "yes").has(200, &["Approved by alice", "The remote has your decision."]);
    team.ok("check");

    let token = form.field("form");
    let reject = |reason| {
        web.post("/request/reject", &[("form", &token), ("name", "one"), ("reason", reason)])
    };
    reject("+").has(422, &["needs a reason"]);
    reject("%3Cb%3Eno").has(200, &["Rejected by alice"]);
    team.says("check", 12, "alice rejected");
    web.get("/request?name=one").has(
        200,
        &[
            "because alice rejected it",
            "“&lt;b&gt;no”",
            ">rejected</strong>",
            "approval by alice does not count",
        ],
    );
    let form = approval_form(&web).has(200, &["This withdraws your rejection"]);
    let fields = [("form", &*token), ("name", "one"), ("digests", &form.field("digests"))];
    web.post("/request/approve", &fields).has(200, &["The remote has your decision."]);
    team.ok("check");
}

#[test]
fn the_list_has_what_is_merged_and_not_applied_and_says_what_it_cannot_know() {
    let team = Team::new("", &[]);
    list(&serve(&team).entered()).has(200, &["No open plan"]);
    team.ok("branch two; sed -i s/one/two/ manifests/a.yaml; cs plan; approve bob; merge");
    list(&serve(&team).entered()).has(200, &["Merged, and not applied", "plans/two is merged"]);
    team.ok("mv ../remote ../gone");
    list(&serve(&team).entered()).has(200, &["Open pull requests are not listed"]);
}

#[test]
fn a_pull_request_is_read_and_signed_in_a_browser() {
    let team = team_with_refs();
    team.says("sed -i 's/replicas: 2/replicas: 5/' manifests/web.yaml; check", 11, "");
    team.ok(&format!("git clean -qfd; {SIGN}sign alice"));
    team.says(
        "rm manifests/claim.yaml; sed -i 's/replicas: 5/replicas: 6/' manifests/web.yaml; check",
        10,
        "",
    );
    let pictures = team.path("../pictures");
    std::fs::create_dir(&pictures).unwrap();
    browser::drive("pull-request", &serve(&team), &pictures);
    team.says("cs status --requests", 0, "Needs 1 more signature (bob)");
    browser::keep_for_manual(&pictures, &["request-1280.png"]);
}
