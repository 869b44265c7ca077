//! Adapts countersign.toml to a pipeline, keeping its comments, and creates the ledgers that it names.

use std::collections::BTreeMap;

use countersign_change::request::USUAL_BRANCHES;
use countersign_commands::ledger::open::{OpenMode, open};
use countersign_commands::session::external_access;
use countersign_core::document::class::Class;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_ledger::LedgerError;
use countersign_project::config::{Config, Ledger, PipelineSettings};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use crate::pipeline::{Forge, has_roles, ledgers};

/// Refuses settings that the jobs of this forge cannot follow.
pub(super) fn ensure_supported(
    forge: Forge,
    settings: &PipelineSettings,
) -> Result<(), WorkflowError> {
    if forge == Forge::Gitea && has_roles(settings) {
        let message = "`[pipeline]` has roles, and Gitea gives its jobs no OIDC token";
        return Err(WorkflowError::new(Code::Error, message).hint(
            "remove the roles from countersign.toml: each environment then gets secrets of its own",
        ));
    }
    let needs_actions =
        settings.steps.iter().any(|step| step.uses.is_some() || !step.env.is_empty());
    if forge == Forge::Gitlab && needs_actions {
        let message = "a step in `[pipeline]` has `uses` or `env`, which GitLab does not know";
        return Err(WorkflowError::new(Code::Error, message)
            .hint("write its commands in `run`; what they export stays set for the job"));
    }
    Ok(())
}

/// The configuration with a shared ledger, the protected branch and these bots and logins, as text and parsed.
pub(super) fn for_pipeline(
    text: &str,
    branch: &str,
    bots: &[String],
    logins: &BTreeMap<Label, String>,
) -> Result<(String, Config), WorkflowError> {
    let by_hand = |what: &str| {
        WorkflowError::new(Code::Error, "countersign.toml cannot be adapted to a pipeline")
            .hint(format!("{what}, then run this again"))
    };
    let shared = "set `kind = \"git\"` for every local ledger in it";
    let (mut text, mut config) = (
        text.to_owned(),
        Config::parse(text)
            .map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?,
    );
    if matches!(config.ledger, Ledger::Local(_)) {
        text = set_in_table(&text, "ledger", &["kind", "path"], "kind = \"git\"");
        config = Config::parse(&text).map_err(|_| by_hand(shared))?;
    }
    if ledgers(&config).iter().any(|ledger| matches!(ledger, Ledger::Local(_))) {
        return Err(by_hand(shared));
    }
    let is_usual = config.protected_branch.is_none() && USUAL_BRANCHES.contains(&branch);
    if !is_usual && config.protected_branch.as_deref() != Some(branch) {
        let line = format!("protected-branch = {}", serde_json::json!(branch));
        text = set_at_top(&text, "protected-branch", &line);
        config = Config::parse(&text).map_err(|_| by_hand(&format!("set `{line}` in it")))?;
    }
    let mut all = config.requests.bots.clone();
    all.extend(bots.iter().filter(|bot| !config.requests.is_bot(bot)).cloned());
    if all != config.requests.bots {
        text = set_in_table(
            &text,
            "requests",
            &["bots"],
            &format!("bots = {}", serde_json::json!(all)),
        );
        config = Config::parse(&text)
            .map_err(|_| by_hand("list the bots in `bots` under `[requests]`"))?;
    }
    for (person, login) in logins {
        if config.requests.logins.get(person) != Some(login) {
            (text, config) = with_login(&text, &config, person, login)
                .ok_or_else(|| by_hand(&format!("add {person} to `logins` under `[requests]`")))?;
        }
    }
    Ok((text, config))
}

/// Turns on records in refs, unless the project has chosen a place or cannot have them there.
pub(super) fn with_records_in_refs(text: String) -> String {
    // A key that is written already is now there twice, which does not parse.
    let edited = set_in_table(&text, "requests", &[], "records = \"ref\"");
    if Config::parse(&edited).is_ok() { edited } else { text }
}

pub(super) fn parse_class(text: &str) -> Result<Class, String> {
    let names = Class::ALL.map(|class| class.to_string()).join(", ");
    let class = Class::ALL.into_iter().find(|class| class.to_string() == text);
    class.ok_or_else(|| format!("{text:?} is not a class; classes are {names}"))
}

/// Sets `sign-from` in every environment.
pub(super) fn with_sign_from(mut text: String, class: Class) -> Result<String, WorkflowError> {
    let config = Config::parse(&text)
        .map_err(|error| WorkflowError::from_error(Code::TrustInvalid, &error))?;
    let refusal = WorkflowError::new(Code::Error, "`sign-from` cannot be set in countersign.toml");
    if !config.keeps_records_in_refs() {
        return Err(refusal.because("this project commits its plans").hint(
            "first set `edition = 2`, and `records = \"ref\"` under `[requests]`: docs/reference/records.md has the steps",
        ));
    }
    let line = format!("sign-from = \"{class}\"");
    for name in config.environments.keys().filter(|name| config.sign_from(name) != Some(class)) {
        text = set_in_table(&text, &format!("environments.{name}"), &["sign-from"], &line);
    }
    let is_set = Config::parse(&text).is_ok_and(|edited| {
        edited.environments.keys().all(|name| edited.sign_from(name) == Some(class))
    });
    if !is_set {
        return Err(refusal.hint(format!("add `{line}` to each environment, then run this again")));
    }
    Ok(text)
}

/// Sets a person's login, in whichever way the file writes that table.
fn with_login(
    text: &str,
    config: &Config,
    person: &Label,
    login: &str,
) -> Option<(String, Config)> {
    let mut wanted = config.requests.logins.clone();
    wanted.insert(person.clone(), login.to_owned());
    let (dotted, value) = (format!("logins.{person}"), serde_json::json!(login));
    let entries: Vec<String> = wanted
        .iter()
        .map(|(name, login)| format!("{name} = {}", serde_json::json!(login)))
        .collect();
    let candidates = [
        set_in_table(text, "requests", &[&dotted], &format!("{dotted} = {value}")),
        set_in_table(text, "requests.logins", &[person.as_str()], &format!("{person} = {value}")),
        set_in_table(
            text,
            "requests",
            &["logins"],
            &format!("logins = {{ {} }}", entries.join(", ")),
        ),
    ];
    candidates.into_iter().find_map(|text| {
        let config = Config::parse(&text).ok().filter(|config| config.requests.logins == wanted)?;
        Some((text, config))
    })
}

/// Puts a line after the comments at the top of the file, in place of one that sets the same key.
fn set_at_top(text: &str, key: &str, new: &str) -> String {
    let sets_key = |line: &&str| line.split_once('=').is_some_and(|(name, _)| name.trim() == key);
    let mut lines: Vec<&str> = text.lines().filter(|line| !sets_key(line)).collect();
    let position = lines.iter().position(|line| !line.starts_with('#')).unwrap_or_default();
    lines.insert(position, new);
    lines.join("\n") + "\n"
}

/// Puts a line at the start of a table, in place of the lines that set the `replaced` keys.
fn set_in_table(text: &str, table: &str, replaced: &[&str], new: &str) -> String {
    let header = format!("[{table}]");
    let (mut result, mut is_inside, mut was_there) = (String::new(), false, false);
    for line in text.lines() {
        let start = line.trim_start();
        if start.starts_with('[') {
            is_inside = start.starts_with(&header);
        }
        if !(is_inside
            && start.split_once('=').is_some_and(|(key, _)| replaced.contains(&key.trim())))
        {
            result.extend([line, "\n"]);
        }
        if is_inside && !std::mem::replace(&mut was_there, true) {
            result.extend([new, "\n"]);
        }
    }
    if was_there { result } else { format!("{result}\n{header}\n{new}\n") }
}

/// Creates the ledgers that are missing, and returns where the project's is. One that the `merged`
/// configuration names may have been removed, and an empty one would make spent approvals count again.
pub(super) fn ensure_ledgers(
    config: &Config,
    merged: Option<&Config>,
    session: &mut Session<'_, '_>,
) -> Result<String, WorkflowError> {
    let mut places = Vec::new();
    external_access::ensure_confirmed(config, &mut session.workflow())?;
    for ledger in ledgers(config) {
        places.push(
            match open(
                config,
                ledger,
                OpenMode::Existing { files: false },
                &mut session.workflow(),
            )? {
                Ok(opened) => opened.backend.store().location(),
                Err(error @ LedgerError::Missing(_))
                    if merged.is_some_and(|old| ledgers(old).contains(&ledger)) =>
                {
                    return Err(WorkflowError::from(error)
                        .because("the protected branch names it already")
                        .hint(
                            "restore it; if there never was one, run `countersign ledger create`",
                        ));
                }
                Err(LedgerError::Missing(_)) => {
                    countersign_commands::ledger::create(config, ledger, &mut session.workflow())?
                        .place
                }
                Err(error) => return Err(error.into()),
            },
        );
    }
    Ok(places.into_iter().next().unwrap_or_default())
}
