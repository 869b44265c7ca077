//! Checks protected branches, variables, tokens and schedules on GitLab.

use serde_json::Value;

use super::Findings;
use super::api::{Expected, names};
use crate::host::{Api, ApiError, at, encode, items};
use crate::pipeline::{Credential, Job, chart_secret};

const MAINTAINER: u64 = 40;

pub(super) fn check(
    api: &Api,
    expected: &Expected<'_>,
    findings: &mut Findings,
) -> Result<(), ApiError> {
    let Expected { branch, again, .. } = *expected;
    let project = api.get_existing("")?;
    let is_required = at(&project, "/only_allow_merge_if_pipeline_succeeds") == true
        && at(&project, "/allow_merge_on_skipped_pipeline") != true;
    // GitLab requires a pipeline, whichever jobs it has.
    let has_passed = has_check_passed(api)?;
    if is_required && !has_passed {
        findings.require(
            false,
            format!("{branch} requires the check"),
            "a pipeline must succeed, but that of no recent merge request had the check",
            "open a merge request; if it lacks the job `countersign`, see that `workflow:rules` allows its pipeline, also in included files",
        );
    } else {
        expected.require_check(is_required, has_passed, findings);
    }
    findings.advise(
        at(&project, "/merge_trains_enabled") == true
            || at(&project, "/merge_method").as_str().is_some_and(|method| method != "merge"),
        "pull requests are checked against the newest base",
        "a pull request can be merged after a check against an older base",
        "in the settings of merge requests, choose a semi-linear history or merge trains",
    );
    if expected.needs.requires_review {
        expected.require_review(requires_review(api, branch)?, findings);
    }
    let rules = api.get("/protected_branches?per_page=100")?;
    let only_level_pushes = |name: &str, level: u64| -> Result<bool, ApiError> {
        let is_level = |one: &Value| {
            (at(one, "/access_level") == level || at(one, "/access_level") == 0)
                && ["/user_id", "/group_id", "/deploy_key_id"]
                    .iter()
                    .all(|id| at(one, id).is_null())
        };
        let is_closed = |rule: &Value| {
            at(rule, "/allow_force_push") == false
                && items(at(rule, "/push_access_levels")).all(is_level)
        };
        // The most permissive of the rules that match counts.
        let own = api.get(&format!("/protected_branches/{}", encode(name)))?;
        let matches = |rule: &&Value| {
            at(rule, "/name").as_str().is_some_and(|pattern| is_match(pattern, name))
        };
        Ok(is_closed(&own) && items(&rules).filter(matches).all(is_closed))
    };
    findings.require(
        only_level_pushes(branch, 0)?,
        "nobody bypasses the rules of the branch",
        "somebody can bypass the check",
        again,
    );
    for ledger in &expected.needs.ledger_branches {
        findings.require(
            only_level_pushes(ledger, MAINTAINER)?,
            format!("only Maintainers add to {ledger}, and nobody rewrites it"),
            format!("others than Maintainers can add to {ledger}, or it can be rewritten"),
            again,
        );
    }
    findings.require(
        restricts_variables(&project),
        "Developers cannot set variables of the applier's job",
        "Developers can set variables of the applier's job",
        again,
    );

    let variables = api.get("/variables?per_page=100")?;
    let published = expected.needs.settings.apply_in.as_ref().map(|path| api.of_repository(path));
    let applier = published.as_ref().unwrap_or(api);
    let of_applier = applier.get("/variables?per_page=100")?;
    if published.is_some() {
        let is_left = |one: &&Value| {
            at(one, "/environment_scope") == "countersign/apply"
                || at(one, "/key").as_str().is_some_and(|name| expected.is_for_applies(name))
        };
        let left = items(&variables).filter(is_left).filter_map(|one| at(one, "/key").as_str());
        expected.require_moved(&Vec::from_iter(left), findings);
    }
    let own = [
        ("PLANNER_KEY", Job::Request),
        ("REQUEST_TOKEN", Job::Request),
        ("APPLIER_KEY", Job::Apply),
        ("LEDGER_TOKEN", Job::Apply),
    ];
    let mut wanted = own.map(|(name, job)| (job, format!("COUNTERSIGN_{name}"))).to_vec();
    let hosts = &expected.needs.settings.chart_logins;
    wanted.extend(hosts.iter().map(|host| (Job::Request, chart_secret(host))));
    let wanted = wanted.into_iter().map(|(job, name)| Credential { job, environment: None, name });
    let (mut missing, mut exposed, mut shared) = (Vec::new(), Vec::new(), Vec::new());
    for credential in wanted.chain(expected.credentials().cloned()) {
        let environment = format!("countersign/{}", credential.job.prefix().to_lowercase());
        let variables = if credential.job == Job::Apply { &of_applier } else { &variables };
        let find = |name: &str| -> Vec<&Value> {
            let reaches = |scope: &str| is_match(scope, &environment);
            let named = items(variables).filter(|one| at(one, "/key") == name);
            named
                .filter(|one| at(one, "/environment_scope").as_str().is_some_and(reaches))
                .collect()
        };
        let (own, fallback) = (find(&credential.variable()), find(&credential.name));
        if own.is_empty() {
            let list = if fallback.is_empty() { &mut missing } else { &mut shared };
            list.push(format!("{} in {environment}", credential.variable()));
        }
        let used = if own.is_empty() { fallback } else { own };
        if credential.job != Job::Request {
            let open = used.into_iter().filter(|one| at(one, "/protected") != true);
            exposed.extend(open.filter_map(|one| at(one, "/key").as_str()));
        }
    }
    expected.require_secrets(&missing, findings);
    if missing.is_empty() {
        expected.advise_own_credentials(&shared, findings);
    }
    findings.require(
        exposed.is_empty(),
        "no branch can read the applier's secrets",
        "every branch can read secrets of the applier",
        format!("replace {}, and mark them as protected", exposed.join(", ")),
    );

    let tokens = api.get("/access_tokens?per_page=100")?;
    let ours = items(&tokens).filter(|token| at(token, "/name") == "countersign ledger");
    if let Some(day) = ours.filter_map(|token| at(token, "/expires_at").as_str()).max() {
        let end = format!("{day}T00:00:00Z").parse::<countersign_core::instant::Instant>();
        let lasts = end.is_ok_and(|end| end.seconds_since(expected.now) > 30 * 86_400);
        findings.advise(
            lasts,
            format!("the pipeline's tokens last for more than 30 days: they expire on {day}"),
            format!("the pipeline's tokens expire within 30 days, on {day}"),
            again,
        );
    }
    let is_ordered =
        at(&applier.get("/resource_groups/countersign")?, "/process_mode") == "oldest_first";
    findings.require(
        is_ordered,
        "merges are applied in their order",
        "merges can be applied out of order",
        again,
    );
    let schedules = api.get("/pipeline_schedules?per_page=100")?;
    for job in ["countersign expire", "countersign drift"]
        .into_iter()
        .filter(|job| expected.workflows.contains(job))
    {
        findings.advise(
            names(&schedules, "description").contains(&job),
            format!("`{job}` has a schedule"),
            format!("`{job}` has no schedule"),
            format!("add a schedule of {branch} with that description"),
        );
    }
    Ok(())
}

/// The job that only comments has the same name, and may fail.
fn has_check_passed(api: &Api) -> Result<bool, ApiError> {
    let is_ours = |job: &Value| {
        at(job, "/name") == "countersign"
            && at(job, "/status") == "success"
            && at(job, "/allow_failure") != true
    };
    for pipeline in
        items(&api.get_newest("/pipelines?source=merge_request_event&status=success&per_page=5")?)
    {
        let Some(id) = at(pipeline, "/id").as_u64() else { continue };
        if items(&api.get(&format!("/pipelines/{id}/jobs?per_page=100"))?).any(is_ours) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Before version 17.1, GitLab has only the switch.
fn restricts_variables(project: &Value) -> bool {
    let switch = at(project, "/restrict_user_defined_variables");
    match at(project, "/ci_pipeline_variables_minimum_override_role").as_str() {
        Some(role) => role != "developer" && switch != false,
        None => switch == true,
    }
}

/// Whether a name matches a pattern in which `*` stands for anything.
fn is_match(pattern: &str, name: &str) -> bool {
    let parts: Vec<String> = pattern.split('*').map(regex::escape).collect();
    regex::Regex::new(&format!("^{}$", parts.join(".*")))
        .is_ok_and(|pattern| pattern.is_match(name))
}

/// Only the paid editions have these settings.
fn requires_review(api: &Api, branch: &str) -> Result<bool, ApiError> {
    let settings = api.get("/approvals")?;
    let rules = api.get("/approval_rules?per_page=100")?;
    let has_rule = items(&rules).any(|rule| {
        let mut branches = items(at(rule, "/protected_branches")).peekable();
        at(rule, "/approvals_required").as_u64() > Some(0)
            && at(rule, "/rule_type") != "report_approver"
            && (branches.peek().is_none() || branches.any(|named| at(named, "/name") == branch))
    });
    Ok(has_rule
        && at(&settings, "/reset_approvals_on_push") == true
        && at(&settings, "/merge_requests_author_approval") != true
        && at(&settings, "/merge_requests_disable_committers_approval") == true
        && at(&settings, "/disable_overriding_approvers_per_merge_request") == true)
}
