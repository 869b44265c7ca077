//! Checks the trusted side, this user's key and the ledgers.

use countersign_commands::Session;
use countersign_commands::ledger::selection::LedgerSelection;
use countersign_commands::rules::lock_out::{Trap, find_trap};
use countersign_commands::rules::validity;
use countersign_commands::session::keys;
use countersign_commands::standing::manage::{self, Ending};
use countersign_gate::policy::check::check_policies;
use countersign_manifest::document::effect::Class;
use countersign_project::config::Ledger;
use countersign_project::config::{Config, Edition};
use countersign_project::trusted::Trusted;

use super::{Findings, State};
use crate::usual_order::usually_before;

/// From Friday evening to Monday morning.
const WEEKEND_HOURS: u32 = 64;

pub(super) fn check(trusted: &Trusted, findings: &mut Findings, session: &mut Session<'_>) {
    let Trusted { config, root, .. } = trusted;
    let policies = check_policies(&session.program, &trusted.bundle);
    findings.attempt(
        "the policies compile, and their tests pass",
        "the policies do not compile, or their tests fail",
        policies.map_err(Into::into),
    );
    let (now, renew) = (session.now(), "run `countersign trust renew`, and merge that");
    match root.is_expired(now) {
        true => findings.require(
            false,
            "trust.json has not expired",
            format!("trust.json expired at {}", root.expires_at()),
            renew,
        ),
        false => findings.advise(
            validity::expiry_warning(root, now).is_none(),
            format!("trust.json lasts for more than 30 days: it expires at {}", root.expires_at()),
            format!("trust.json expires within 30 days, at {}", root.expires_at()),
            renew,
        ),
    }
    for environment in config.environments.keys() {
        let (requirement, set) = (
            root.requirement(environment, Class::None),
            format!("countersign trust quorum {environment} --require approver=1"),
        );
        findings.require(
            requirement.is_some(),
            format!("{environment} has a quorum: trust.json says how many must approve"),
            format!("{environment} has no quorum, so none of its plans can be approved"),
            format!("run `{set}`"),
        );
        if let Some(requirement) = requirement {
            let fix = format!(
                "add a second approver if you are alone (`countersign trust add`), then run `{set}`"
            );
            findings.advise(
                !requirement.requester_may_approve,
                format!("nobody approves their own plans in {environment}"),
                format!("people can approve their own plans in {environment}"),
                fix,
            );
        }
    }
    check_edition(config, findings);
    check_order(config, findings);
    findings.advise(
        config.approve_rule_changes,
        "changes of the configuration (countersign.toml, trust.json, policies, CI) need approval",
        "the configuration (countersign.toml, trust.json, policies, CI) can be changed without approval",
        "put `approve-rule-changes = true` at the top of countersign.toml",
    );
    let mut environments = config.environments.keys();
    if config.policy.builtin && environments.all(|one| config.acceptable_denials_in(one).is_empty())
    {
        findings.add(
            State::Advice,
            "approvers cannot accept a denial of the built-in policies, so each exception needs a change of the settings",
            "to let the highest quorum accept a denial for one plan, use `edition = 2` without `acceptable-denials`",
        );
    }
    findings.advise(
        validity::approval_hours(trusted) >= WEEKEND_HOURS,
        "an approval lasts over a weekend",
        format!("an approval lasts {} hours, which is less than a weekend", validity::approval_hours(trusted)),
        "put `approval-hours = 96` at the top of countersign.toml, and run `countersign trust renew --approval-max-hours 96`",
    );
    let check = "enough approvers remain to change the configuration";
    match find_trap(config, root) {
        Some(Trap { problem, fix }) => findings.fail(State::Advice, check, problem, fix),
        None => findings.add(State::Ok, check, ""),
    }
    for Ending { problem, fix } in manage::endings(trusted, now) {
        findings.add(State::Advice, problem, fix);
    }
    for problem in manage::wide_rules(trusted) {
        findings.add(
            State::Advice,
            problem,
            "revoke it, and create it again with --source-path and --source-key",
        );
    }
    if config.signed_project_id().is_none() {
        findings.add(State::Advice, "approvals also count in another project with the same name and keys",
"upgrade every pinned countersign and countersign-verify, then put `sign-project-id = true` and a random `id` at the top of countersign.toml");
    }
    let user = keys::identify(trusted, session);
    let searched =
        keys::candidates(session).map(|found| found.searched.join("; ")).unwrap_or_default();
    let fix = format!(
        "run `countersign init`, which prints the command that adds your key; only Ed25519 and ECDSA P-256 keys sign (searched: {searched})"
    );
    findings.advise(
        user.is_some(),
        "trust.json knows your key",
        "trust.json has none of your keys, so you cannot approve",
        fix,
    );
    for (person, key) in keys::find_exposed(trusted, session) {
        let key = key.display();
        findings.add(
            State::Advice,
            format!("{key} has no passphrase, so any program or agent of this account can approve as {person}"),
            format!("run `ssh-keygen -p -f {key}`, or add a key that needs a touch"),
        );
    }

    let mut seen = Vec::new();
    for (environment, inner) in &config.environments {
        for target in inner.targets.keys() {
            let ledger = config.ledger_of(environment, target);
            if seen.contains(&ledger) {
                continue;
            }
            seen.push(ledger);
            let name = format!("the ledger of {environment}/{target}");
            if matches!(ledger, Ledger::Local(_)) {
                findings.require(
                    false,
                    format!("{name} is shared with CI runners"),
                    format!("{name} is local to this machine, so CI runners cannot record which approvals they used"),
                    "run `countersign ci setup github` (or `gitlab`, `gitea`), which creates a shared one",
                );
                continue;
            }
            let selection = LedgerSelection::of(environment, target);
            findings.attempt(
                format!("{name} can be read"),
                format!("{name} cannot be read"),
                selection.open(trusted, session),
            );
        }
    }
}

/// Suggests the usual order to a project that has none. It matters only where the pipeline applies.
fn check_order(config: &Config, findings: &mut Findings) {
    if config.environments.values().any(|environment| !environment.after.is_empty()) {
        return;
    }
    for (name, environment) in &config.environments {
        let earlier = usually_before(name, config);
        let is_applied = environment.targets.values().any(|target| target.as_directory().is_none());
        if is_applied && !earlier.is_empty() {
            findings.add(
                State::Advice,
                format!(
                    "{name} is applied even if the same merge fails in {}",
                    earlier.join(" or ")
                ),
                format!(
                    "put `after = {earlier:?}` under `[environments.{name}]` in countersign.toml"
                ),
            );
        }
    }
}

/// Says what edition 2 would change for a project that does not have it.
fn check_edition(config: &Config, findings: &mut Findings) {
    let implied = [
        (config.sign_sources, "sign-sources"),
        (config.approve_rule_changes, "approve-rule-changes"),
        (config.key_recovery, "key-recovery"),
        (config.approval_hours.is_some(), "approval-hours = 96"),
        (!config.acceptable_denials.is_empty(), "all acceptable-denials"),
    ];
    let mut changes = vec![
        "has one signature cover a whole pull request".to_owned(),
        "denies a change that will not apply".to_owned(),
        "lets `apply` resume or supersede an unfinished apply".to_owned(),
        "builds past ksops and missing downloads".to_owned(),
        "asks to confirm the edits that it infers from a chat answer".to_owned(),
    ];
    let unset = implied.into_iter().filter(|(is_set, _)| !is_set);
    changes.extend(unset.map(|(_, key)| format!("implies {key}")));
    let mut fix =
        format!("put `edition = 2` at the top of countersign.toml: that {}", changes.join(", "));
    if !config.acceptable_denials.is_empty() {
        fix.push_str("; remove `acceptable-denials`, or add `will_not_apply` to it");
    }
    findings.advise(
        config.edition == Edition::Second,
        "the project has the current defaults",
        "the project has the defaults of edition 1, so a change that will not apply is only a warning",
        fix,
    );
}
