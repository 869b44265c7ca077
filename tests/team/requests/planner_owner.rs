//! The owner of a pipeline's planner can approve only where a forge names another author.

use super::exceptions::Office;

const PIPELINE: &str = "export COUNTERSIGN_PLANNER_KEY=$PWD/../runner\n";
const SIGN: &str = "save; forge alice approval $(new_plan) now '1 hour'\n";

#[test]
fn the_owner_counts_only_if_the_check_knows_another_author() {
    let office = Office::new(
        "",
        &[],
        "ssh-keygen -q -t ed25519 -N '' -f ../runner
        cs trust add ci-planner --key ../runner.pub --role planner --machine --owner alice",
    );
    let plan = |key: &str, author: &str| {
        office.says(
            &format!("{key}branch one; bump manifests 2; check {author}"),
            11,
            "is not approved",
        );
        office.ok(SIGN);
    };
    let refuses = |script: &str| office.says(script, 11, "is not approved");
    // Her own planner, whoever the author is.
    plan("", "--requested-by carol");
    refuses("check --requested-by carol");
    // Nobody knows the author.
    plan(PIPELINE, "");
    refuses(&format!("{PIPELINE}check"));
    refuses("verify");
    // She is the author, whatever a later job is told.
    plan(PIPELINE, "--requested-by alice");
    refuses(&format!("{PIPELINE}check --requested-by carol"));

    plan(PIPELINE, "--requested-by carol");
    // She opens a request with the plan of another, or applies it without any.
    refuses(&format!("{PIPELINE}check --requested-by alice"));
    office.says("cs apply plans/one-manifests --trusted .", 11, "0 of 1");
    office.ok(&format!("{PIPELINE}check --requested-by carol; land"));
    assert_eq!(office.kinds(""), "approved");
}
