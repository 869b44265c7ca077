//! Enrols the people who approve by their logins, with the public keys that the forge has for them.

use std::collections::BTreeMap;
use std::str::FromStr;

use countersign_commands::session::{is_yes, keys};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::fingerprint::Fingerprint;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::{APPROVER, PrincipalKind};
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::effect::Class;
use countersign_project::trust_edit::{self, NewPrincipal};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::names::label;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

use super::SetupArgs;
use super::enrol::root_error;
use crate::host::{Api, ApiError};
use crate::pipeline::is_login;

/// `LOGIN` or `NAME=LOGIN`.
#[derive(Clone, Debug)]
pub(super) struct Approver {
    /// The name in trust.json; by default that of their key, or else the login.
    name: Option<Label>,
    login: String,
}

impl FromStr for Approver {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, login) =
            text.split_once('=').map_or((None, text), |(name, login)| (Some(name), login));
        let login = login.strip_prefix('@').unwrap_or(login);
        if !is_login(login) {
            return Err(format!("{} is not a login, such as bob-jones", Untrusted::value(login)));
        }
        let name = name.map(str::parse::<Label>).transpose().map_err(|error| error.to_string())?;
        Ok(Self { name, login: login.to_owned() })
    }
}

/// The rules with the approvers.
pub(super) struct Team {
    pub(super) root: TrustRoot,
    /// The login of each person that was named.
    pub(super) logins: BTreeMap<Label, String>,
}

/// Somebody who is not in trust.json yet.
struct Newcomer {
    name: Label,
    login: String,
    keys: Vec<PublicKey>,
}

/// `url` is the repository's web address, if that is known.
pub(super) fn enrol(
    args: &SetupArgs,
    url: Option<String>,
    trusted: &Trusted,
    session: &mut Session<'_, '_>,
) -> Result<Team, WorkflowError> {
    let api = Api::of_user(args.forge, url, session.context());
    let (mut logins, mut newcomers) = (BTreeMap::new(), Vec::new());
    for approver in named_or_asked(args, trusted, session)? {
        let (name, keys) = identify(&approver, api.as_ref(), trusted)?;
        let login = approver.login;
        let clashes = |(other_name, other): &(&Label, &String)| {
            (**other_name == name) != other.eq_ignore_ascii_case(&login)
        };
        let has_login = |(_, other): &(&Label, &String)| other.eq_ignore_ascii_case(&login);
        let configured = trusted.config.requests.logins.iter().filter(has_login);
        if let Some((other_name, other)) = logins.iter().chain(configured).find(clashes) {
            let message = format!("{name} cannot have the login {login}: {other_name} has {other}");
            return Err(WorkflowError::new(Code::Error, message)
                .hint("each person has one login and keys of their own; name them as `--approver NAME=LOGIN`"));
        }
        if logins.insert(name.clone(), login.clone()).is_none() && !keys.is_empty() {
            newcomers.push(Newcomer { name, login, keys });
        }
    }
    if newcomers.is_empty() {
        return Ok(Team { root: trusted.root.clone(), logins });
    }
    ensure_own_login(&logins, trusted, session)?;
    confirm(&mut newcomers, &args.fingerprints, session)?;
    let role: Label = APPROVER.parse().map_err(WorkflowError::general)?;
    let mut root = trusted.root.clone();
    for Newcomer { name, login, keys } in newcomers {
        for key in keys {
            session
                .note(&format!("{name} (@{login}) approves with the key {}.", key.fingerprint()));
            let (id, kind, roles) = (name.clone(), PrincipalKind::Person, vec![role.clone()]);
            let person = NewPrincipal { id, kind, key, roles };
            root =
                trust_edit::with_principal(&root, &person).map_err(|error| root_error(&error))?;
        }
    }
    if count_people(&trusted.root) == 1 {
        root = end_self_approval(root, session)?;
    }
    Ok(Team { root, logins })
}

pub(super) fn count_people(root: &TrustRoot) -> usize {
    root.principals().filter(|one| !one.is_machine()).count()
}

fn named_or_asked(
    args: &SetupArgs,
    trusted: &Trusted,
    session: &mut Session<'_, '_>,
) -> Result<Vec<Approver>, WorkflowError> {
    let has_logins = !args.approvers.is_empty() || !trusted.config.requests.logins.is_empty();
    if has_logins || session.json() || !session.workflow().can_prompt() {
        return Ok(args.approvers.clone());
    }
    let question = format!(
        "Who approves? Give their logins on {}, yours too, each as LOGIN or NAME=LOGIN (or nothing):",
        args.forge.name()
    );
    let answer = session.workflow().ask(&question, "--approver")?;
    let words = answer.split([' ', ',']).filter(|word| !word.is_empty());
    words
        .map(|word| word.parse().map_err(|why: String| WorkflowError::new(Code::Usage, why)))
        .collect()
}

/// An approver's name, and their keys if they are new. Somebody who is enrolled gets no further key.
fn identify(
    approver: &Approver,
    api: Result<&Api, &ApiError>,
    trusted: &Trusted,
) -> Result<(Label, Vec<PublicKey>), WorkflowError> {
    let (Approver { name, login }, root) = (approver, &trusted.root);
    let is_person = |name: &Label| root.principal(name).is_some_and(|one| !one.is_machine());
    if let Some(known) = name.clone().or_else(|| trusted.person_for_login(login)).filter(is_person)
    {
        return Ok((known, Vec::new()));
    }
    let by_hand = format!(
        "or add a key from a file first: `countersign trust add NAME --key FILE.pub --role approver`, then `--approver NAME={login}`"
    );
    let lines = api.map_err(ApiError::clone).and_then(|api| api.keys_of(login)).map_err(|why| {
        WorkflowError::new(Code::Error, format!("the keys of {login} cannot be read"))
            .because(why.to_string())
            .hint(format!("check the login, {by_hand}"))
    })?;
    let mut keys: Vec<PublicKey> =
        lines.iter().filter_map(|line| PublicKey::from_openssh(line).ok()).collect();
    let mut holders = keys.iter().filter_map(|key| root.holder_of(key));
    if let Some(holder) = holders.find(|holder| !holder.is_machine()).map(|holder| holder.id()) {
        if let Some(other) = name {
            let message = format!("{login} has the key of {holder}, and cannot be {other} too");
            return Err(WorkflowError::new(Code::Error, message)
                .hint(format!("if that is their login, use `--approver {holder}={login}`")));
        }
        return Ok((holder.clone(), Vec::new()));
    }
    keys.retain(|key| root.holder_of(key).is_none() && !root.is_revoked_key(key));
    if keys.is_empty() {
        let message = format!(
            "{login} has no Ed25519 or ECDSA P-256 key on the Git host, and only those sign"
        );
        return Err(WorkflowError::new(Code::Error, message).hint(format!(
            "they make one with `ssh-keygen -t ed25519` and add it to their account, {by_hand}"
        )));
    }
    let name = name.clone().or_else(|| label(login)).filter(|name| root.principal(name).is_none());
    let name = name.ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("{login} needs a name of their own in trust.json"))
            .hint(format!("give one: `--approver NAME={login}`"))
    })?;
    Ok((name, keys))
}

/// With another key on the forge, the user would be enrolled twice, and could approve their own requests.
fn ensure_own_login(
    logins: &BTreeMap<Label, String>,
    trusted: &Trusted,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let has_login = |person: &Label| {
        logins.contains_key(person) || trusted.config.requests.logins.contains_key(person)
    };
    match keys::identify(trusted, &mut session.workflow()).filter(|user| !has_login(user)) {
        None => Ok(()),
        Some(user) => Err(WorkflowError::new(Code::Error, "it is not known which login is yours")
            .because(format!("none of these accounts has the key that trust.json has for {user}"))
            .hint(format!("add `--approver {user}=LOGIN`"))),
    }
}

/// Keeps the keys that the user confirms. Whoever controls the forge or an account chooses what it shows.
fn confirm(
    newcomers: &mut [Newcomer],
    confirmed: &[Fingerprint],
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let mut lines = Vec::new();
    for Newcomer { name, login, keys } in newcomers.iter() {
        lines.extend(keys.iter().map(|key| format!("{name} (@{login})  {}", key.fingerprint())));
    }
    let compare =
        "each person sees theirs with `ssh-add -l` or `ssh-keygen -lf ~/.ssh/id_ed25519.pub`";
    if confirmed.is_empty() && session.workflow().can_prompt() {
        session.print_stderr(&format!(
            "The Git host has these keys; {compare}.\n  {}\n",
            lines.join("\n  ")
        ));
        let answer = session.workflow().ask("Let them approve? [y/N]", "--fingerprint")?;
        if is_yes(&answer) {
            return Ok(());
        }
    }
    let mut unconfirmed = Vec::new();
    for Newcomer { login, keys, .. } in newcomers {
        keys.retain(|key| confirmed.contains(&key.fingerprint()));
        unconfirmed.extend(keys.is_empty().then_some(login.as_str()));
    }
    if unconfirmed.is_empty() {
        return Ok(());
    }
    let message =
        format!("no key of {} is confirmed, so nobody was added", unconfirmed.join(" or "));
    Err(WorkflowError::new(Code::Usage, message).because_all(lines).hint(format!(
        "run this again with `--fingerprint SHA256:…` for each key to add; {compare}"
    )))
}

/// A founder approves their own plans only for lack of colleagues.
fn end_self_approval(
    mut root: TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    for environment in Vec::from_iter(root.environments().cloned()) {
        for class in Class::ALL {
            let entry = root.requirement(&environment, class);
            if let Some(entry) =
                entry.filter(|one| one.from_class == class && one.requester_may_approve)
            {
                let changed =
                    trust_edit::with_quorum(&root, &environment, class, &entry.demands, false);
                // If a higher class still allows it, the user has set these quorums, and they stay.
                root = changed.unwrap_or(root);
            }
        }
        if root.requirement(&environment, Class::None).is_some_and(|one| !one.requester_may_approve)
        {
            session.note(&format!("In {environment}, somebody other than the author approves."));
        }
    }
    Ok(root)
}
