//! Checks the pipeline's machines, and the logins by which the check tells authors from approvers.

use countersign_core::document::ids::Label;
use countersign_core::trust::principal::{APPLIER, PLANNER};
use countersign_gate::is_shared_planner;
use countersign_project::trusted::Trusted;
use countersign_review::Untrusted;

use super::api::names;
use super::{Findings, State};
use crate::host::{Api, ApiError};
use crate::pipeline::{APPLIER_NAME, Forge, is_login, logins, people_without_login};

pub(super) fn check_machines(trusted: &Trusted, again: &str, findings: &mut Findings) {
    let root = &trusted.root;
    let machines = |role: &'static str| {
        root.machines().filter(move |one| {
            one.roles().any(|has| has.as_str() == role) && !root.keys_of(one.id()).is_empty()
        })
    };
    findings.require(
        machines(PLANNER).any(|one| is_shared_planner(root, one.id())),
        "the pipeline has a planner of its own",
        "the pipeline lacks a planner of its own",
        again,
    );
    findings.require(
        machines(APPLIER).any(|one| one.id().as_str() == APPLIER_NAME),
        "the pipeline has an applier of its own",
        "the pipeline lacks an applier of its own",
        again,
    );
}

/// Asks the forge for everybody's login. With a wrong one, a person's requests pass for an outsider's.
pub(super) fn check_logins(
    trusted: &Trusted,
    forge: Forge,
    api: Option<&Api>,
    findings: &mut Findings,
) {
    let check = format!("everybody's login on {} is known", forge.name());
    let set_logins = |people: &[Label]| {
        let options: String =
            people.iter().map(|name| format!(" --approver {name}=LOGIN")).collect();
        format!("run `countersign ci setup {}{options}`", forge.name())
    };
    let (mut strangers, mut wrong_logins, mut is_answered) = (Vec::new(), Vec::new(), true);
    for (person, login) in logins(&trusted.root, &trusted.config) {
        let answer = match is_login(&login) {
            true => api.and_then(|api| is_member(api, forge, &login).ok()),
            false => Some(false),
        };
        is_answered &= answer.is_some();
        if answer == Some(false) {
            strangers.push(person);
            wrong_logins.push(Untrusted::value(&login).to_string());
        }
    }
    let without_login = people_without_login(&trusted.root, &trusted.config);
    if !strangers.is_empty() {
        let found = format!(
            "nobody with the login {} works on this repository, so the check cannot tell which pull requests are that person's",
            wrong_logins.join(" or ")
        );
        findings.fail(State::Problem, check, found, set_logins(&strangers));
    } else if !without_login.is_empty() {
        let names: Vec<&str> = without_login.iter().map(Label::as_str).collect();
        let found = format!(
            "no login is set for {}: their names are used as logins, and their approvals do not count for the pull requests of outsiders",
            names.join(", ")
        );
        findings.fail(State::Advice, check, found, set_logins(&without_login));
    } else if is_answered {
        findings.add(State::Ok, check, "");
    } else {
        let found = "the Git host did not say whether everybody's login works on this repository";
        let fix = "sign in to `gh`, or set COUNTERSIGN_FORGE_TOKEN";
        findings.fail(State::Unknown, check, found, fix);
    }
}

fn is_member(api: &Api, forge: Forge, login: &str) -> Result<bool, ApiError> {
    let (list, member) = match forge {
        Forge::Github => return api.exists(&format!("/collaborators/{login}")),
        Forge::Gitlab => {
            (api.get_existing(&format!("/members/all?per_page=100&query={login}"))?, "username")
        }
        Forge::Gitea => (api.get_existing("/assignees")?, "login"),
    };
    Ok(names(&list, member).iter().any(|known| known.eq_ignore_ascii_case(login)))
}
