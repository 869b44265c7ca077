//! Identifies the person joining a project, who may or may not be in trust.json yet.

use std::collections::BTreeSet;

use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::key::PublicKey;
use countersign_core::trust::principal::APPROVER;
use countersign_core::trust::root::TrustRoot;
use countersign_project::custody::signer::{Candidate, KeySpec};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::{InitArgs, detect};

/// A person, and the key that they sign with.
pub(super) struct Newcomer {
    pub(super) person: Label,
    /// `None` if every key that was found is somebody else's.
    pub(super) key: Option<PublicKey>,
    /// Whether trust.json has this person with this key.
    pub(super) enrolled: bool,
    /// Their current role, or the role to enrol them in.
    pub(super) role: Label,
    /// Whether trust.json has a person of this name.
    known: bool,
}

impl Newcomer {
    /// One line about the person.
    pub(super) fn describe(&self) -> String {
        let Self { person, key, enrolled, role: _, known } = self;
        let state = match (enrolled, known) {
            (true, _) => "in trust.json",
            (false, true) => {
                "in trust.json with another key; if that is not you, name yourself with --person"
            }
            (false, false) => "not in trust.json yet",
        };
        match key {
            Some(key) => format!("{:<12} {}  {state}", person.as_str(), key.fingerprint()),
            None => format!(
                "{:<12} has no key here: make one with `ssh-keygen -t ed25519`, and name it with --key FILE.pub",
                person.as_str()
            ),
        }
    }
}

/// Finds out who runs `init`: by `--person`, else by the keys, else by the name of the home folder.
pub(super) fn find(
    args: &InitArgs,
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<Newcomer, WorkflowError> {
    let own: Vec<Candidate> = match &args.key {
        Some(path) => {
            vec![Candidate {
                public: detect::key(args, session)?,
                location: KeySpec::File(path.clone()),
            }]
        }
        None => keys::candidates(&mut session.workflow())?.candidates,
    };
    let person_of = |one: &Candidate| {
        let found = root.principal_of(&one.public).filter(|found| !found.is_machine());
        found.map(|found| found.id().clone())
    };
    let people: BTreeSet<Label> = own.iter().filter_map(person_of).collect();
    let mut names = people.iter();
    let person = match (&args.person, names.next(), names.next()) {
        (Some(person), _, _) => person.clone(),
        (None, Some(only), None) => only.clone(),
        (None, None, _) => detect::person(args, session)?,
        (None, Some(_), Some(_)) => {
            let names: Vec<_> = people.iter().map(Label::as_str).collect();
            let message = format!("your keys are those of {} in trust.json", names.join(" and "));
            return Err(
                WorkflowError::new(Code::Error, message).hint("say who you are with --person")
            );
        }
    };
    let known = root.principal(&person);
    if known.is_some_and(|found| found.is_machine()) {
        return Err(WorkflowError::new(
            Code::Error,
            format!("{person} is a machine in trust.json"),
        )
        .hint("give your own name with --person"));
    }
    let role = match known.and_then(|found| found.roles().next()) {
        Some(role) => role.clone(),
        None => APPROVER.parse().map_err(WorkflowError::general)?,
    };
    let known = known.is_some();
    if let Some(one) = own.iter().find(|one| person_of(one).as_ref() == Some(&person)) {
        return Ok(Newcomer { person, key: Some(one.public.clone()), enrolled: true, role, known });
    }
    let free: Vec<&Candidate> =
        own.iter().filter(|one| root.holder_of(&one.public).is_none()).collect();
    let key = match (free.as_slice(), &args.key) {
        ([], Some(_)) => {
            let message = format!("that key is not {person}'s in trust.json, but somebody else's");
            return Err(WorkflowError::new(Code::Error, message)
                .hint("name the `.pub` file of your own key with --key"));
        }
        ([], None) => None,
        ([only], _) => Some(only.public.clone()),
        (several, _) => return Err(detect::ambiguous_key_error(several)),
    };
    Ok(Newcomer { person, key, enrolled: false, role, known })
}

/// A name that no principal has yet: this one, or this one with a number.
pub(super) fn free_name(root: &TrustRoot, wanted: &str) -> Result<Label, WorkflowError> {
    let numbered = |number: u32| match number {
        1 => wanted.chars().take(63).collect::<String>(),
        more => format!("{}-{more}", wanted.chars().take(60).collect::<String>()),
    };
    let mut names = (1..100).filter_map(|number| numbered(number).parse::<Label>().ok());
    names.find(|name| root.principal(name).is_none()).ok_or_else(|| {
        WorkflowError::new(Code::Error, format!("trust.json has no unused name like {wanted}"))
            .hint("give another name with --person")
    })
}
