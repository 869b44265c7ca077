//! Checks branch protection, secrets and the applier's repository on Gitea and Forgejo.

use serde_json::Value;

use super::Findings;
use super::api::{Expected, check_deploy_keys, names};
use crate::host::{Api, ApiError, at, encode, items};
use crate::pipeline::{GITEA_CHECK, MERGED_BRANCH, mark_subject};

pub(super) fn check(
    api: &Api,
    expected: &Expected<'_>,
    findings: &mut Findings,
) -> Result<(), ApiError> {
    let Expected { branch, again, .. } = *expected;
    let repository = api.get_existing("")?;
    let rules = api.get("/branch_protections")?;
    let rule = |name: &str| {
        items(&rules).find(|rule| at(rule, "/rule_name") == name).unwrap_or(&Value::Null)
    };
    let is_set = |rule: &Value, name: &str| rule.get(name).is_some_and(|value| value == true);
    let main = rule(branch);
    let is_required = is_set(main, "enable_status_check")
        && items(at(main, "/status_check_contexts")).any(|one| one == GITEA_CHECK);
    let has_actions = is_set(&repository, "has_actions");
    expected.require_check(is_required && has_actions, has_check_passed(api)?, findings);
    findings.require(
        is_set(main, "block_on_outdated_branch"),
        "pull requests are checked against the newest base",
        "a pull request can be merged after a check against an older base",
        again,
    );
    let has_review = at(main, "/required_approvals").as_u64() > Some(0)
        && is_set(main, "dismiss_stale_approvals");
    expected.require_review(has_review, findings);
    // Gitea and Forgejo name this differently.
    let binds_admins =
        is_set(main, "block_admin_merge_override") || is_set(main, "apply_to_admins");
    findings.require(
        at(main, "/enable_push") == false && binds_admins,
        "nobody bypasses the rules of the branch",
        "somebody can bypass the check",
        again,
    );
    for ledger in expected.needs.ledger_branches.iter().map(String::as_str).chain([MERGED_BRANCH]) {
        let rule = rule(ledger);
        let lists = [
            "/push_whitelist_usernames",
            "/push_whitelist_teams",
            "/merge_whitelist_usernames",
            "/merge_whitelist_teams",
        ];
        let holds = [
            "enable_push",
            "enable_push_whitelist",
            "push_whitelist_deploy_keys",
            "enable_merge_whitelist",
        ]
        .iter()
        .all(|name| is_set(rule, name))
            && lists.iter().all(|list| items(at(rule, list)).next().is_none())
            && !is_set(rule, "enable_force_push");
        findings.require(
            holds,
            format!("only the applier adds to {ledger}, and nobody rewrites it"),
            format!("others than the applier can add to {ledger}, or it can be rewritten"),
            again,
        );
    }
    check_deploy_keys(&api.get("/keys")?, again, findings);
    let is_one_commit = !is_set(&repository, "allow_rebase")
        && !is_set(&repository, "allow_fast_forward_only_merge");
    findings.require(
        is_one_commit,
        "each merge is one commit of the first parents",
        "rebase or fast-forward merges are allowed, so a merge can be several commits",
        again,
    );

    let guards = api.get("-applier/branch_protections")?;
    let is_closed = items(&guards).any(|rule| at(rule, "/rule_name") == "**")
        && items(&guards).all(|rule| is_set(rule, "enable_push_whitelist"))
        && items(&api.get("-applier/tag_protections")?).next().is_some();
    findings.require(
        is_closed,
        "the applier's repository takes pushes only from those it lists",
        "the applier's repository is missing, or not all its branches and tags are protected",
        again,
    );
    let (open, guarded) =
        (api.get("/actions/secrets?limit=50")?, api.get("-applier/actions/secrets?limit=50")?);
    expected.check_secrets(&names(&open, "name"), &names(&guarded, "name"), findings);
    let can_read = names(&guarded, "name").contains(&"COUNTERSIGN_READ_KEY");
    findings.require(
        can_read,
        "jobs that only read have a key of their own",
        "jobs that only read lack a key of their own",
        again,
    );
    let newest = api.get(&format!("/branches/{}", encode(branch)))?;
    let newest = at(&newest, "/commit/id").as_str().unwrap_or_default();
    let mark = api.get(&format!("/branches/{MERGED_BRANCH}"))?;
    let subject = at(&mark, "/commit/message").as_str().unwrap_or_default().trim_end();
    findings.advise(
        at(&mark, "/commit/id") == newest || subject == mark_subject(newest),
        "the applier has seen the newest merge",
        "the applier has not seen the newest merge",
        "wait five minutes; then check that the applier's repository has a runner",
    );
    Ok(())
}

fn has_check_passed(api: &Api) -> Result<bool, ApiError> {
    let requests = api.get_newest("/pulls?state=all&sort=recentupdate&limit=10")?;
    for commit in items(&requests).filter_map(|request| at(request, "/head/sha").as_str()) {
        let statuses =
            api.get(&format!("/commits/{}/statuses?state=success&limit=50", encode(commit)))?;
        let is_ours =
            |one: &Value| at(one, "/context") == GITEA_CHECK && at(one, "/status") == "success";
        if items(&statuses).any(is_ours) {
            return Ok(true);
        }
    }
    Ok(false)
}
