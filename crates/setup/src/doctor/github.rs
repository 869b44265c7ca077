//! Checks rulesets, the environment, secrets and deploy keys on GitHub.

use serde_json::Value;

use super::Findings;
use super::api::{Expected, check_deploy_keys, names};
use crate::host::{Api, ApiError, at, encode, items};
use crate::pipeline::{Job, MERGED_BRANCH, READ_ENVIRONMENT};

pub(super) fn check(
    api: &Api,
    expected: &Expected<'_>,
    findings: &mut Findings,
) -> Result<(), ApiError> {
    let Expected { branch, again, .. } = *expected;
    if at(&api.get_existing("")?, "/permissions/admin") != true {
        return Err(ApiError::NoAdministrator);
    }
    let rules = match api.get(&format!("/rules/branches/{}?per_page=100", encode(branch))) {
        // "Upgrade to GitHub Pro or make this repository public to enable this feature."
        Err(ApiError::Refused { message, .. }) if message.contains("Upgrade to GitHub") => {
            findings.require(
                false,
                format!("{branch} requires the check"),
                format!("{branch} cannot require the check: the free plan has no rulesets for a private repository"),
                format!("upgrade the plan or make the repository public, then {again}"),
            );
            return Ok(());
        }
        rules => rules?,
    };
    let checks = items(&rules).find(|rule| {
        names(at(rule, "/parameters/required_status_checks"), "context").contains(&"countersign")
    });
    expected.require_check(checks.is_some(), has_check_passed(api)?, findings);
    if let Some(checks) = checks {
        let is_current = at(checks, "/parameters/strict_required_status_checks_policy") == true
            || names(&rules, "type").contains(&"merge_queue");
        findings.require(
            is_current,
            "pull requests are checked against the newest base",
            "a pull request can be merged after a check against an older base",
            again,
        );
        findings.require(
            bypassers(api, checks)?.is_empty(),
            "nobody bypasses the rules of the branch",
            "somebody can bypass the check",
            again,
        );
    }
    if expected.needs.requires_review {
        let review = items(&rules).find(|rule| {
            at(rule, "/parameters/required_approving_review_count").as_u64() > Some(0)
                && at(rule, "/parameters/dismiss_stale_reviews_on_push") == true
                && at(rule, "/parameters/require_last_push_approval") == true
        });
        let bypassing = review.map(|rule| bypassers(api, rule)).transpose()?;
        let workflows = api.get("/actions/permissions/workflow")?;
        let is_by_people = at(&workflows, "/can_approve_pull_request_reviews") != true;
        expected.require_review(
            is_by_people && bypassing.is_some_and(|actors| actors.is_empty()),
            findings,
        );
    }
    let published = expected.needs.settings.apply_in.as_ref().map(|path| api.of_repository(path));
    let applier = published.as_ref().unwrap_or(api);
    let has_app = !applier.get("/actions/variables/COUNTERSIGN_LEDGER_APP")?.is_null();
    let writer = [if has_app { "Integration" } else { "DeployKey" }];
    for ledger in expected.needs.ledger_branches.iter().map(String::as_str).chain([MERGED_BRANCH]) {
        let rules = api.get(&format!("/rules/branches/{}?per_page=100", encode(ledger)))?;
        let mut holds = true;
        for (kind, allowed) in
            [("update", &writer[..]), ("deletion", &[]), ("non_fast_forward", &[])]
        {
            holds &= match items(&rules).find(|rule| at(rule, "/type") == kind) {
                Some(rule) => bypassers(api, rule)? == allowed,
                None => false,
            };
        }
        findings.require(
            holds,
            format!("only the applier adds to {ledger}, and nobody rewrites it"),
            format!("others than the applier can add to {ledger}, or it can be rewritten"),
            again,
        );
    }
    if !has_app {
        check_deploy_keys(&api.get("/keys?per_page=100")?, again, findings);
    }
    let has_readers = expected.workflows.contains(&format!("environment: {READ_ENVIRONMENT}"));
    for environment in ["countersign"].into_iter().chain(has_readers.then_some(READ_ENVIRONMENT)) {
        let policies =
            api.get(&format!("/environments/{environment}/deployment-branch-policies"))?;
        findings.require(
            names(at(&policies, "/branch_policies"), "name") == [branch],
            format!("only {branch} gets the environment {environment}"),
            format!("the environment {environment} is not limited to {branch}"),
            again,
        );
    }
    let [open, guarded] = ["/actions", "/environments/countersign"]
        .map(|place| api.get(&format!("{place}/secrets?per_page=100")));
    let (open, guarded) = (open?, guarded?);
    let of_applier = applier.get("/environments/countersign/secrets?per_page=100")?;
    let mut guarded = names(at(&guarded, "/secrets"), "name");
    if published.is_some() {
        let left: Vec<&str> =
            guarded.extract_if(.., |name| expected.is_for_applies(name)).collect();
        expected.require_moved(&left, findings);
        guarded.extend(names(at(&of_applier, "/secrets"), "name"));
    }
    let of_readers = api.get(&format!("/environments/{READ_ENVIRONMENT}/secrets?per_page=100"))?;
    if has_readers {
        let is_for_reads = |name: &&str| name.starts_with(Job::Read.prefix());
        guarded.retain(|name| !is_for_reads(name));
        guarded.extend(names(at(&of_readers, "/secrets"), "name").into_iter().filter(is_for_reads));
    }
    expected.check_secrets(&names(at(&open, "/secrets"), "name"), &guarded, findings);
    let dependabot = api.get("/dependabot/secrets?per_page=100")?;
    findings.advise(
        names(at(&dependabot, "/secrets"), "name").contains(&"COUNTERSIGN_PLANNER_KEY"),
        "the pull requests of Dependabot are planned",
        "the pull requests of Dependabot are not planned, because it lacks the planner's key",
        format!("make a new key: `countersign trust remove ci-planner`, then {again}"),
    );
    Ok(())
}

/// The workflow that only comments has the same file, and another job.
fn has_check_passed(api: &Api) -> Result<bool, ApiError> {
    let runs =
        "/actions/workflows/countersign.yml/runs?event=pull_request&status=success&per_page=5";
    for commit in names(at(&api.get_newest(runs)?, "/workflow_runs"), "head_sha") {
        let jobs =
            api.get(&format!("/commits/{}/check-runs?check_name=countersign", encode(commit)))?;
        if names(at(&jobs, "/check_runs"), "conclusion").contains(&"success") {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The kinds of actor that may bypass a rule.
fn bypassers(api: &Api, rule: &Value) -> Result<Vec<String>, ApiError> {
    let ruleset = api.get(&format!("/rulesets/{}", at(rule, "/ruleset_id")))?;
    // Only who may edit a ruleset sees who bypasses it.
    let actors = ruleset.get("bypass_actors").ok_or(ApiError::NoAdministrator)?;
    Ok(names(actors, "actor_type").into_iter().map(str::to_owned).collect())
}
