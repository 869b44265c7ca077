//! Selects the signing key: the one that the user specified, or the only acceptable one. Several
//! matches are an error. If there is none, the error lists the locations searched.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use countersign_core::error_chain;
use countersign_core::trust::fingerprint::{Fingerprint, FingerprintError};
use countersign_core::trust::key::{KeyError, PublicKey};
use countersign_core::trust::sign::{Sign, SignError};
use thiserror::Error;
use zeroize::Zeroizing;

use super::agent::{Agent, AgentError};
use super::env_key::{self, EnvKeyError};
use super::key_file::{self, KeyFileError, SecretKey};
use super::passphrase::PassphrasePrompt;
use super::{security_key, ssh_config};
use crate::files::{self, FileError};

/// Locations to search for keys.
#[derive(Clone, Copy, Debug)]
pub struct KeySearchPaths<'a> {
    /// The person's `~/.ssh`.
    pub ssh: Option<&'a Path>,
    /// The socket of their agent.
    pub agent: Option<&'a Path>,
}

impl KeySearchPaths<'_> {
    /// The sockets of all agents: those that `~/.ssh/config` names come first, as for `ssh`.
    fn agents(self) -> Vec<PathBuf> {
        let mut sockets = self.ssh.map(ssh_config::identity_agents).unwrap_or_default();
        let own = self.agent.map(Path::to_owned).filter(|socket| !sockets.contains(socket));
        sockets.extend(own);
        sockets
    }

    /// The socket of the agent that has a key.
    pub fn agent_with(self, key: &PublicKey) -> Option<PathBuf> {
        self.agents().into_iter().find(|socket| {
            Agent::new(socket).keys().is_ok_and(|held| held.keys.iter().any(|(one, _)| one == key))
        })
    }
}

/// Where a private key is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySpec {
    /// A file with a private key.
    File(PathBuf),
    /// A key in ssh-agent.
    Agent(Fingerprint),
}

/// An invalid [`KeySpec`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum KeySpecError {
    /// `agent:` is not followed by a fingerprint.
    #[error(transparent)]
    Fingerprint(#[from] FingerprintError),
    /// The text looks like a private key, so it is not echoed.
    #[error("the key argument looks like a private key itself; it is not shown")]
    Secret,
}

impl FromStr for KeySpec {
    type Err = KeySpecError;
    fn from_str(text: &str) -> Result<Self, KeySpecError> {
        if env_key::looks_like_key(text) {
            return Err(KeySpecError::Secret);
        }
        match text.strip_prefix("agent:") {
            Some(fingerprint) => Ok(Self::Agent(fingerprint.parse()?)),
            None => Ok(Self::File(text.into())),
        }
    }
}

/// Why there is no key to sign with.
#[derive(Debug, Error)]
pub enum SignerError {
    /// The selected key file cannot be used.
    #[error("the key cannot be used")]
    File(#[source] KeyFileError),
    /// The agent cannot be used.
    #[error("the key of the agent cannot be used")]
    Agent(#[source] AgentError),
    /// An agent key was specified, but there is no agent.
    #[error("there is no agent to ask for {0} (SSH_AUTH_SOCK is not set)")]
    NoAgent(Fingerprint),
    /// No acceptable key was found.
    #[error("no key of yours is accepted by trust.json; searched: {}", .looked.join("; "))]
    None {
        /// Each location searched, with its result.
        looked: Vec<String>,
    },
    /// More than one acceptable key was found.
    #[error("several keys of yours are in trust.json: {}", list(.found))]
    Several {
        /// The acceptable keys.
        found: Vec<Candidate>,
    },
    /// The environment variable does not yield a key.
    #[error("the key cannot be used")]
    Setting(#[from] EnvKeyError),
    /// `~/.ssh` cannot be listed.
    #[error("the directory of your keys cannot be listed")]
    Ssh(#[source] FileError),
}

fn list(found: &[Candidate]) -> String {
    let each = found.iter().map(|one| format!("{} ({})", one.location, one.public.fingerprint()));
    each.collect::<Vec<_>>().join(", ")
}

/// A key that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The public key.
    pub public: PublicKey,
    /// The location of the private key.
    pub location: KeySpec,
}

impl fmt::Display for KeySpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Agent(fingerprint) => write!(f, "agent:{fingerprint}"),
        }
    }
}

/// The result of searching for the user's keys.
#[derive(Clone, Debug)]
pub struct KeySearch {
    /// Keys without duplicates, the agent's first.
    pub candidates: Vec<Candidate>,
    /// Each location searched, with its result.
    pub searched: Vec<String>,
}

/// A signing key and its location.
pub struct Signer {
    sign: Box<dyn Sign>,
    location: String,
}

impl Signer {
    /// The key's location, for display.
    pub fn location(&self) -> &str {
        &self.location
    }
}

impl Sign for Signer {
    fn public(&self) -> &PublicKey {
        self.sign.public()
    }
    fn sign(&self, message: &[u8]) -> Result<[u8; 64], SignError> {
        self.sign.sign(message)
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Signer({}, {})", self.public().fingerprint(), self.location)
    }
}

/// Finds the user's keys in their agents and in `~/.ssh/id_*.pub`. An unreachable agent is
/// only noted in `searched`, because the key may be in a file.
///
/// # Errors
/// [`SignerError::Ssh`] if `~/.ssh` exists but cannot be listed.
pub fn find_keys(places: KeySearchPaths<'_>) -> Result<KeySearch, SignerError> {
    let mut found = KeySearch { candidates: Vec::new(), searched: Vec::new() };
    let agents = places.agents();
    if agents.is_empty() {
        found.searched.push("no ssh-agent (SSH_AUTH_SOCK is not set)".to_owned());
    }
    agents.iter().for_each(|socket| search_agent(socket, &mut found));
    match places.ssh {
        None => found.searched.push("no ~/.ssh".to_owned()),
        Some(path) => search_folder(path, &mut found)?,
    }
    Ok(found)
}

/// Finds the private keys in a folder and below it that this process can read without a passphrase.
/// Skips unreadable files.
pub fn find_unencrypted_keys(folder: &Path) -> Vec<(PublicKey, PathBuf)> {
    /// It also ends a cycle of links.
    const MAX_DEPTH: usize = 4;
    let entries = |folder: &PathBuf| {
        let names = files::list_entry_names(folder).unwrap_or_default();
        Vec::from_iter(names.into_iter().map(|name| folder.join(name)))
    };
    let (mut paths, mut level) = (Vec::new(), vec![folder.to_owned()]);
    for _ in 0..MAX_DEPTH {
        level = level.iter().flat_map(entries).collect();
        paths.extend_from_slice(&level);
    }
    let read = |path: PathBuf| {
        // Include symlinked keys and keys that other users can read.
        let path = path.canonicalize().ok()?;
        let text = Zeroizing::new(files::read_path(&path, key_file::MAX_BYTES).ok()?);
        Some((key_file::unprotected_key(&text)?, path))
    };
    paths.into_iter().filter_map(read).collect()
}

/// Opens the specified key or, by default, the only key for which `accepts` is true.
///
/// # Errors
/// [`SignerError`].
pub fn resolve(
    named: Option<&KeySpec>,
    places: KeySearchPaths<'_>,
    accepts: &dyn Fn(&PublicKey) -> bool,
    ask: &mut PassphrasePrompt<'_>,
) -> Result<Signer, SignerError> {
    let place = match named {
        Some(named) => named.clone(),
        None => {
            let KeySearch { candidates, searched: looked } = find_keys(places)?;
            let mut found: Vec<_> =
                candidates.into_iter().filter(|one| accepts(&one.public)).collect();
            if found.len() > 1 {
                return Err(SignerError::Several { found });
            }
            found.pop().ok_or(SignerError::None { looked })?.location
        }
    };
    open(&place, places, ask)
}

/// Loads a key from an environment variable that contains the key or its path. Messages show the
/// variable's `name`, never its value.
///
/// # Errors
/// [`SignerError::Setting`] if it contains neither; [`SignerError::File`] if the key is unusable.
pub fn from_env_var(
    name: &str,
    value: &str,
    ask: &mut PassphrasePrompt<'_>,
) -> Result<Signer, SignerError> {
    let key = env_key::read(name, value, ask)?;
    Ok(Signer { sign: Box::new(key), location: name.to_owned() })
}

fn open(
    place: &KeySpec,
    places: KeySearchPaths<'_>,
    ask: &mut PassphrasePrompt<'_>,
) -> Result<Signer, SignerError> {
    let sign: Box<dyn Sign> = match place {
        KeySpec::File(path) => Box::new(SecretKey::read(path, ask).map_err(SignerError::File)?),
        KeySpec::Agent(fingerprint) => {
            let agents = places.agents();
            let has_key = |socket: &&PathBuf| Agent::new(socket).signer(fingerprint).is_ok();
            // If none has the key, the last one is asked for its error.
            let (last, others) = agents.split_last().unzip();
            let Some(socket) = others.into_iter().flatten().find(has_key).or(last) else {
                return Err(SignerError::NoAgent(fingerprint.clone()));
            };
            Box::new(Agent::new(socket).signer(fingerprint).map_err(SignerError::Agent)?)
        }
    };
    Ok(Signer { sign, location: place.to_string() })
}

fn search_agent(path: &Path, found: &mut KeySearch) {
    let socket = path.display();
    match Agent::new(path).keys() {
        Ok(holding) => {
            found.searched.push(format!(
                "the agent at {socket}: {} usable, {} of unsupported types",
                holding.keys.len(),
                holding.others
            ));
            for (public, _) in holding.keys {
                let place = KeySpec::Agent(public.fingerprint());
                add_candidate(found, Candidate { public, location: place });
            }
        }
        Err(error) => {
            found.searched.push(error_chain::to_line(&error));
        }
    }
}

fn search_folder(path: &Path, found: &mut KeySearch) -> Result<(), SignerError> {
    let names = match files::list_entry_names(path) {
        Ok(names) => names,
        Err(error) if error.is_absent() => {
            found.searched.push(format!("{} is not there", path.display()));
            return Ok(());
        }
        Err(error) => return Err(SignerError::Ssh(error)),
    };
    let mut count = 0_usize;
    for name in names {
        let Some(private) = name.strip_suffix(".pub").filter(|name| name.starts_with("id_")) else {
            continue;
        };
        if path.join(&name).is_symlink() {
            found.searched.push(format!(
                "{name} is a symlink, which is not followed; load its key with `ssh-add`"
            ));
            continue;
        }
        let Ok(line) = files::read_path(&path.join(&name), 16 << 10) else { continue };
        let public = match PublicKey::from_openssh(&String::from_utf8_lossy(&line)) {
            Ok(public) => public,
            Err(KeyError::Kind(kind)) => {
                found.searched.push(format!("{name} has the unsupported type {kind:?}"));
                continue;
            }
            Err(_) => continue,
        };
        count += 1;
        add_candidate(found, Candidate { public, location: KeySpec::File(path.join(private)) });
    }
    found.searched.push(format!("{}: {count} usable in id_*.pub", path.display()));
    Ok(())
}

fn add_candidate(found: &mut KeySearch, candidate: Candidate) {
    let is_handle = matches!(&candidate.location, KeySpec::File(path)
        if security_key::is_handle(&candidate.public, path));
    match found.candidates.iter_mut().find(|known| known.public == candidate.public) {
        Some(known) if is_handle => *known = candidate,
        Some(_) => {}
        None => found.candidates.push(candidate),
    }
}
