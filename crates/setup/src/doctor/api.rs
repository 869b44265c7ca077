//! What the checks of all forges share: the expected settings, and the reading of answers.

use serde_json::Value;

use super::{Findings, State};
use crate::host::{at, items};
use crate::pipeline::{Credential, Job, Needs, chart_secret};

const APPLIER_KEY: &str = "COUNTERSIGN_APPLIER_KEY";
const LEDGER_KEY: &str = "COUNTERSIGN_LEDGER_KEY";
/// On GitHub, it takes the place of the ledger's key where there are no deploy keys.
const APP_KEY: &str = "COUNTERSIGN_LEDGER_APP_KEY";

/// What the settings are compared with.
pub(super) struct Expected<'a> {
    /// The protected branch.
    pub(super) branch: &'a str,
    pub(super) needs: &'a Needs,
    /// The texts of the workflows.
    pub(super) workflows: &'a str,
    /// The fix for whatever `ci setup` sets.
    pub(super) again: &'a str,
    pub(super) now: countersign_core::instant::Instant,
}

impl Expected<'_> {
    /// The credentials that the workflows use.
    pub(super) fn credentials(&self) -> impl Iterator<Item = &Credential> {
        let reads = self.needs.has_modules_job()
            || [" drift --trusted", " ci follow-up"].iter().any(|job| self.workflows.contains(job));
        self.needs.credentials.iter().filter(move |credential| credential.job != Job::Read || reads)
    }

    /// Reports whether the forge requires the check, and whether that was seen to pass on a request.
    pub(super) fn require_check(
        &self,
        is_required: bool,
        has_passed: bool,
        findings: &mut Findings,
    ) {
        let Self { branch, again, .. } = self;
        let try_it =
            "open a pull request, and see that it gets the job `countersign` and a runner takes it";
        findings.require(
            is_required,
            format!("{branch} requires the check"),
            format!("{branch} does not require the check"),
            if has_passed {
                (*again).to_owned()
            } else {
                format!("{try_it}; once it has passed, {again}")
            },
        );
        let check = "the check has passed on a pull request";
        if has_passed {
            return findings.add(State::Ok, check, "");
        }
        findings.fail(
            State::Unknown,
            check,
            "the check has passed on no recent pull request",
            try_it,
        );
    }

    /// With `sign-from`, the Git host's review is all that a routine change gets.
    pub(super) fn require_review(&self, is_required: bool, findings: &mut Findings) {
        let Self { branch, again, .. } = *self;
        if self.needs.requires_review {
            findings.require(
                is_required,
                format!("{branch} requires a review of the newest commit"),
                format!("with `sign-from`, a change can reach {branch} that nobody has reviewed"),
                again,
            );
        }
    }

    /// Advises against credentials that several environments fall back on.
    pub(super) fn advise_own_credentials(&self, shared: &[String], findings: &mut Findings) {
        if self.credentials().any(|credential| credential.environment.is_some()) {
            findings.advise(
                shared.is_empty(),
                "each environment has credentials of its own",
                "environments share credentials",
                format!(
                    "set {}, or roles under `[pipeline]` in countersign.toml",
                    shared.join(", ")
                ),
            );
        }
    }

    /// Whether only the job `merged` needs a secret or variable, or could do harm with it.
    pub(super) fn is_for_applies(&self, name: &str) -> bool {
        let of_applies = self.credentials().filter(|credential| credential.job == Job::Apply);
        let mut names = of_applies.flat_map(|one| [one.secret(), one.shared_secret()]);
        [APPLIER_KEY, LEDGER_KEY, APP_KEY, "COUNTERSIGN_LEDGER_TOKEN"].contains(&name)
            || names.any(|own| own.eq_ignore_ascii_case(name))
    }

    /// With `apply-in`, requires that the first repository keeps none of the applier's secrets.
    pub(super) fn require_moved(&self, left: &[&str], findings: &mut Findings) {
        findings.require(
            left.is_empty(),
            "only the published repository has the applier's secrets",
            "a pull request that replaces a job can still get secrets of the applier",
            format!("delete {} from this repository, and replace those keys", left.join(", ")),
        );
    }

    /// Reports the secrets that are not set. Nobody has a copy of a machine's key, so it is replaced.
    pub(super) fn require_secrets(&self, missing: &[String], findings: &mut Findings) {
        let fix = format!(
            "{} missing: {}. If the script has run before, first remove the machine of a missing key: `countersign trust remove ci-planner` (also for the masking key) or `ci-applier`",
            missing.join(", "),
            self.again
        );
        findings.require(missing.is_empty(), "the secrets are set", "secrets are missing", fix);
    }

    /// Compares the secrets of Actions that every branch gets, and those that only the applier gets.
    pub(super) fn check_secrets(&self, open: &[&str], guarded: &[&str], findings: &mut Findings) {
        let has = |is_open: bool, name: &str| {
            let secrets = if is_open { open } else { guarded };
            secrets.iter().any(|known| known.eq_ignore_ascii_case(name))
        };
        let mut missing =
            Vec::from_iter((!has(false, APPLIER_KEY)).then(|| APPLIER_KEY.to_owned()));
        missing.extend(
            (!has(false, LEDGER_KEY) && !has(false, APP_KEY)).then(|| LEDGER_KEY.to_owned()),
        );
        let mut for_requests = vec!["COUNTERSIGN_PLANNER_KEY".to_owned()];
        for_requests
            .extend((!self.needs.has_masking_key).then(|| "COUNTERSIGN_MASKING_KEY".to_owned()));
        for_requests.extend(self.needs.settings.chart_logins.iter().map(|host| chart_secret(host)));
        missing.extend(for_requests.into_iter().filter(|name| !has(true, name)));
        let mut shared = Vec::new();
        for credential in self.credentials() {
            let is_open = credential.job == Job::Request;
            if !has(is_open, &credential.secret()) {
                let list = if has(is_open, &credential.shared_secret()) {
                    &mut shared
                } else {
                    &mut missing
                };
                list.push(credential.secret());
            }
        }
        self.require_secrets(&missing, findings);
        if missing.is_empty() {
            self.advise_own_credentials(&shared, findings);
        }
        let is_applier = |name: &&str| {
            let older = ["COUNTERSIGN_DEPLOY_KEY", "COUNTERSIGN_BRANCH_KEY"];
            let guarded = self.credentials().filter(|credential| credential.job != Job::Request);
            let mut names =
                guarded.flat_map(|credential| [credential.secret(), credential.shared_secret()]);
            [APPLIER_KEY, LEDGER_KEY, APP_KEY].contains(name)
                || older.contains(name)
                || names.any(|own| own.eq_ignore_ascii_case(name))
        };
        let exposed: Vec<&str> = open.iter().copied().filter(is_applier).collect();
        findings.require(
            exposed.is_empty(),
            "no branch can read the applier's secrets",
            "every branch can read secrets of the applier",
            format!(
                "delete {} from the repository's secrets, and replace those keys",
                exposed.join(", ")
            ),
        );
    }
}

/// Checks the deploy keys of GitHub or Gitea. Branch protection cannot tell one from another.
pub(super) fn check_deploy_keys(keys: &Value, again: &str, findings: &mut Findings) {
    let writers: Vec<&str> = items(keys)
        // An organization on GitHub can turn off the keys that exist.
        .filter(|key| at(key, "/read_only") == false && at(key, "/enabled") != false)
        .filter_map(|key| at(key, "/title").as_str())
        .collect();
    let fix = format!(
        "these can all write to the ledger: {}; keep only `countersign`",
        writers.join(", ")
    );
    findings.require(
        writers == ["countersign"],
        "the applier has the only deploy key that writes",
        if writers.is_empty() {
            "the applier has no deploy key that writes"
        } else {
            "a deploy key that is not the applier's can write"
        },
        if writers.is_empty() { again } else { &fix },
    );
}

/// The texts of one member in a list of objects.
pub(super) fn names<'v>(list: &'v Value, member: &str) -> Vec<&'v str> {
    items(list).filter_map(|one| one.get(member)?.as_str()).collect()
}
