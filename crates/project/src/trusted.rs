//! The trusted side, read once from one folder: configuration, trust root and policies. Never from
//! the plan's folder.

use std::path::Path;
use std::sync::Arc;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::root::{RootError, TrustRoot};
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::text;
use countersign_policy::bundle::Bundle;
use countersign_verify::rules::Rules;
use thiserror::Error;

use super::standing::StandingFolder;
use crate::config::{Config, ConfigError, Edition, PolicyFolder};
use crate::files::{self, FileError, Folder};
use crate::policy::folders::{BundleError, BundleFolder, load_bundle};
use crate::workflow_error::WorkflowError;

/// Maximum size of countersign.toml and of trust.json, in bytes.
const MAX_FILE_SIZE: u64 = 4 << 20;

/// Why the trusted side cannot be used.
#[derive(Debug, Error)]
pub enum TrustedError {
    /// A file cannot be read.
    #[error("the configuration of the project cannot be read")]
    File(#[from] FileError),
    /// countersign.toml does not load.
    #[error("countersign.toml does not load")]
    Config(#[from] Box<ConfigError>),
    /// countersign.toml cannot be decoded as text.
    #[error("countersign.toml, {0}")]
    Text(Problem),
    /// trust.json does not load.
    #[error("trust.json does not load")]
    Root(#[from] Box<RootError>),
    /// The policies do not load.
    #[error("the policies do not load")]
    Bundle(#[from] Box<BundleError>),
}

/// The loaded configuration, trust root and policies.
#[derive(Clone, Debug)]
pub struct Trusted {
    folder: Arc<Folder>,
    /// countersign.toml.
    pub config: Config,
    /// trust.json.
    pub root: TrustRoot,
    /// The policies, in evaluation order.
    pub bundle: Bundle,
    /// The standing approvals, unverified.
    pub standing: Vec<StandingFolder>,
}

impl Trusted {
    /// Reads the trusted side from this folder.
    ///
    /// # Errors
    /// [`TrustedError`].
    pub fn load(path: &Path) -> Result<Self, TrustedError> {
        Self::load_with_policies(path, Vec::new())
    }

    /// Like [`Trusted::load`], with more policies that are evaluated after the project's.
    ///
    /// # Errors
    /// [`TrustedError`].
    pub fn load_with_policies(path: &Path, more: Vec<BundleFolder>) -> Result<Self, TrustedError> {
        let folder = files::open_folder(path)?;
        let config = read_config(&folder)?;
        let root = read_root(&folder)?;
        let mut bundles = bundle_folders(&folder, &config)?;
        bundles.extend(more);
        let bundle = load_policies(&config, &bundles).map_err(Box::new)?;
        let standing = StandingFolder::read_all(&folder);
        Ok(Self { folder: Arc::new(folder), config, root, bundle, standing })
    }

    /// Rules that are stored nowhere, for a review outside a project. They have no standing approvals.
    pub fn in_memory(folder: Folder, config: Config, root: TrustRoot, bundle: Bundle) -> Self {
        Self { folder: Arc::new(folder), config, root, bundle, standing: Vec::new() }
    }

    /// These rules as the verifier takes them. `prefix` is the project's place in its repository.
    pub fn for_verifier(&self, prefix: &str) -> Rules {
        let settings = self.config.verifier_settings();
        Rules { prefix: prefix.to_owned(), settings, root: self.root.clone() }
    }

    /// Maps a login to a person, through the configuration or an identical name in the trust root.
    pub fn person_for_login(&self, login: &str) -> Option<Label> {
        let requests = &self.config.requests;
        requests.person_for_login(login).cloned().or_else(|| {
            let name: Label = login.to_lowercase().parse().ok()?;
            (!requests.logins.contains_key(&name) && self.root.principal(&name).is_some())
                .then_some(name)
        })
    }

    /// Rereads the trust root, for the final check before approvals are spent.
    ///
    /// # Errors
    /// [`TrustedError`].
    pub fn reread_root(&self) -> Result<TrustRoot, TrustedError> {
        read_root(&self.folder)
    }
}

/// Loads these folders of policies, and the built-in ones as the configuration wants them.
///
/// # Errors
/// [`BundleError`].
pub fn load_policies(config: &Config, folders: &[BundleFolder]) -> Result<Bundle, BundleError> {
    let bundle = load_bundle(config.policy.builtin, folders)?;
    Ok(match config.edition {
        Edition::First => bundle,
        Edition::Second => bundle.with_second_edition(),
    })
}

/// Opens the folders of policies that the configuration of the project in `folder` names.
fn bundle_folders(folder: &Folder, config: &Config) -> Result<Vec<BundleFolder>, FileError> {
    let mut bundles = Vec::new();
    for PolicyFolder { path, input, namespaces } in &config.policy.bundles {
        bundles.push(BundleFolder {
            name: path.as_str().to_owned(),
            folder: folder.folder(path.as_str())?,
            input: Some(*input),
            namespaces: namespaces.clone(),
        });
    }
    Ok(bundles)
}

/// Reads only the configuration and trust root, for callers that evaluate no policies.
///
/// # Errors
/// [`TrustedError`].
pub fn read_settings(path: &Path) -> Result<(Config, TrustRoot), TrustedError> {
    let folder = files::open_folder(path)?;
    Ok((read_config(&folder)?, read_root(&folder)?))
}

fn read_config(folder: &Folder) -> Result<Config, TrustedError> {
    let bytes = folder.read("countersign.toml", MAX_FILE_SIZE)?;
    let text = text::decode(&bytes).map_err(TrustedError::Text)?;
    Ok(Config::parse(text.content()).map_err(Box::new)?)
}

fn read_root(folder: &Folder) -> Result<TrustRoot, TrustedError> {
    let bytes = folder.read("trust.json", MAX_FILE_SIZE)?;
    Ok(TrustRoot::parse(&bytes).map_err(Box::new)?)
}

/// Converts an error from loading the trusted side and adds a hint.
impl From<TrustedError> for WorkflowError {
    fn from(error: TrustedError) -> Self {
        let code = match &error {
            TrustedError::Bundle(_) => Code::Error,
            TrustedError::File(_)
            | TrustedError::Config(_)
            | TrustedError::Text(_)
            | TrustedError::Root(_) => Code::TrustInvalid,
        };
        let hint = match &error {
            TrustedError::File(file) if file.is_absent() => {
                "restore it with `git checkout`; in a new project `countersign init` creates countersign.toml, trust.json and policies/"
            }
            TrustedError::File(_) | TrustedError::Text(_) | TrustedError::Config(_) => {
                "fix it where the configuration is read from: this checkout, or the `--trusted` directory; `countersign schema config` describes countersign.toml"
            }
            TrustedError::Root(_) => {
                "restore the last good version; `countersign trust --help` lists commands to edit it"
            }
            TrustedError::Bundle(_) => {
                "fix or remove that file where the configuration is read from: this checkout, or the `--trusted` directory"
            }
        };
        Self::from_error(code, &error).hint(hint)
    }
}
