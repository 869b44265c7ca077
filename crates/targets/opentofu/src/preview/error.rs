//! Errors from planning a module. Secrets are redacted from all program output.

use std::path::PathBuf;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Label, Pointer};
use countersign_core::error_chain;
use countersign_gate::observe::TargetError;
use countersign_project::custody::vault::VaultError;
use countersign_project::files::FileError;
use countersign_project::git::GitError;
use countersign_project::sandbox::BUBBLEWRAP;
use countersign_render::modules::SourceError;
use thiserror::Error;

use super::saved::SavedPlanError;
use crate::client::{TofuError, TofuErrorKind};

/// Why a module cannot produce a plan that could be applied.
#[derive(Debug, Error)]
pub enum ModuleRefusal {
    /// A provider is missing from the lock file or does not match it.
    #[error("unlocked-provider: the lock file does not have what the module needs")]
    Unlocked(#[source] TofuError),
    /// The module needs a provider, or a version of one, that the lock file lacks.
    #[error("unlocked-provider: the lock file does not have {0} as the module needs it")]
    NotLocked(String),
    /// A value of an encrypted file would be readable in an address.
    #[error(
        "encrypted-name: a key or an imported id of {0} comes from a file that Git stores encrypted, and the plan would show it"
    )]
    EncryptedName(String),
    /// `prevent_destroy`, a precondition or a postcondition blocks the change.
    #[error("blocked: the module itself refuses")]
    Blocked(#[source] TofuError),
    /// The plan covers only part of the module.
    #[error("targeted: the plan would have a part of the module only")]
    Targeted,
    /// Part of the module can be planned only after another part is applied.
    #[error("deferred: a part of the module can be planned only once another one is applied")]
    Deferred,
    /// Two consecutive plans differ.
    #[error("unstable: {what} is another one each time it is planned{}", at(.path))]
    Unstable {
        /// The part of the module.
        what: String,
        /// The path of the differing value.
        path: Pointer,
    },
    /// A pull request's code cannot be isolated, because bubblewrap is missing.
    #[error(
        "no-sandbox: {BUBBLEWRAP} (bubblewrap), which keeps the module apart, is not installed"
    )]
    NoSandbox,
    /// The program does not run in the sandbox.
    #[error("no-sandbox: the program cannot be run apart from everything else")]
    Sandbox(#[source] TofuError),
    /// An AWS profile that the sandbox needs gives no keys.
    #[error("signed-out: {0}")]
    SignedOut(countersign_remote::aws_credentials::CredentialsNotFound),
    /// A path for the sandbox resolves outside the project.
    #[error("no-sandbox: {path} does not lie in the project", path = .0.display())]
    Outside(PathBuf),
    /// The local state that the module names is no state, or may be that of another target.
    #[error("no-sandbox: {path} is not known to be the state of this target", path = .0.display())]
    OtherState(PathBuf),
    /// The repository has providers in a folder that the program searches implicitly.
    #[error(
        "bundled-provider: {0} has providers, which are programs that no lock file has to name"
    )]
    Bundled(String),
    /// The backend runs operations remotely.
    #[error("remote: backend {0:?} runs the module elsewhere, where nobody sees what runs")]
    Remote(String),
    /// The program plans something that a plan cannot show.
    #[error("unknown-action: the program plans {0}, which this version cannot show")]
    UnknownAction(String),
    /// The trusted configuration does not allow this kind of plan.
    #[error("{0}: the target does not allow such plans")]
    NotAllowed(&'static str),
    /// A variable that may decide the state's place or encryption would be ignored.
    #[error(
        "ignored-setting: {name} is set and can decide where or how the state is stored, but the program would not get it"
    )]
    IgnoredSetting {
        /// The variable.
        name: String,
        /// What to do instead.
        hint: &'static str,
    },
    /// The state would be written without the encryption that the target expects.
    #[error("no-encryption: the target passes TF_ENCRYPTION, which is not set")]
    NoEncryption,
    /// The module uses a file that a sandbox does not get.
    #[error("not-committed: the module uses {0}, and a sandbox gets only committed files")]
    NotCommitted(String),
    /// The folder is a Terragrunt unit, and the target does not say how to treat it.
    #[error("terragrunt: {0} has a terragrunt.hcl, which may set its state and its inputs")]
    TerragruntUnit(String),
    /// Terragrunt would keep the state in its cache, or runs outside the work tree.
    #[error(
        "terragrunt: the unit's state would be in Terragrunt's cache, or that cache is outside the repository"
    )]
    StateInCache,
    /// Terragrunt changes the kind of plan or the workspace.
    #[error("terragrunt: `extra_arguments` sets {0}, which the plan would not show")]
    ExtraArgument(String),
    /// A Terragrunt dependency lacks an output that the unit uses.
    #[error(
        "waits-for-dependency: a dependency lacks outputs that the unit uses, and mock outputs are never planned"
    )]
    MissingOutputs(#[source] TofuError),
    /// The JSON plan has an unsupported format version.
    #[error("format: the program writes plans of format {0:?}, which this version does not read")]
    Format(String),
}

fn at(path: &Pointer) -> String {
    if path.as_str().is_empty() { String::new() } else { format!(" (at {path})") }
}

/// Why a module could not be planned.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// The program is not installed.
    #[error("{0} is not installed")]
    NoProgram(&'static str),
    /// A folder without a module.
    #[error("{0} has no file of a module")]
    NoModule(String),
    /// A file named in the configuration does not exist.
    #[error("{0} is named in countersign.toml, and is not there")]
    NoFile(String),
    /// The proposal does not consist of exactly one `module` operation.
    #[error("a root module takes one operation, `module`")]
    NoOperation,
    /// The operation cannot be applied to the current state.
    #[error("operation {operation}: {message}")]
    Operation {
        /// The operation.
        operation: Label,
        /// Why.
        message: String,
    },
    /// The module's files cannot be read or copied.
    #[error("the files of the module cannot be used")]
    File(#[from] FileError),
    /// Git failed to list the files.
    #[error("git does not say which files the module has")]
    Git(#[source] Box<GitError>),
    /// A secret value cannot be read or masked.
    #[error("a secret value cannot be used")]
    Vault(#[source] Box<VaultError>),
    /// The program's output cannot be parsed.
    #[error("{0}")]
    InvalidOutput(String),
    /// The program failed.
    #[error("the module cannot be planned")]
    Failure(#[source] TofuError),
    /// The module cannot produce a plan that could be applied.
    #[error(transparent)]
    Refused(Box<ModuleRefusal>),
    /// The user's plan file cannot be used.
    #[error(transparent)]
    SavedPlan(#[from] SavedPlanError),
    /// The credentials do not belong to the pinned account.
    #[error("{entry} is {}, and the target is pinned to {pinned:?}", said(.found))]
    OtherAccount {
        /// The entry of `identity`.
        entry: String,
        /// The value that the module reports, if any.
        found: Option<String>,
        /// The expected value.
        pinned: String,
    },
    /// The state does not have the pinned lineage.
    #[error("the state has lineage {found:?}, and the target is pinned to {pinned:?}")]
    OtherState {
        /// Its lineage; empty if there is none.
        found: String,
        /// The pinned lineage.
        pinned: String,
    },
    /// A variable has changed in the trusted configuration since planning.
    #[error("countersign.toml gives variable {0} another value than when planned")]
    VariableChanged(String),
}

fn said(found: &Option<String>) -> String {
    found.as_ref().map_or_else(|| "not said by the module".to_owned(), |found| format!("{found:?}"))
}

impl From<GitError> for ObserveError {
    fn from(error: GitError) -> Self {
        Self::Git(Box::new(error))
    }
}

impl From<SourceError> for ObserveError {
    fn from(error: SourceError) -> Self {
        match error {
            SourceError::TerragruntUnit(folder) => ModuleRefusal::TerragruntUnit(folder).into(),
            SourceError::NoModule(folder) => Self::NoModule(folder),
            SourceError::File(error) => error.into(),
            SourceError::Git(error) => error.into(),
        }
    }
}

impl From<VaultError> for ObserveError {
    fn from(error: VaultError) -> Self {
        Self::Vault(Box::new(error))
    }
}

impl From<ModuleRefusal> for ObserveError {
    fn from(refused: ModuleRefusal) -> Self {
        Self::Refused(Box::new(refused))
    }
}

impl ObserveError {
    /// Converts a program error that has already been redacted.
    pub(super) fn from_program_error(failure: TofuError) -> Self {
        match failure.why {
            TofuErrorKind::UnlockedProvider => ModuleRefusal::Unlocked(failure).into(),
            TofuErrorKind::Blocked => ModuleRefusal::Blocked(failure).into(),
            TofuErrorKind::MissingOutputs => ModuleRefusal::MissingOutputs(failure).into(),
            TofuErrorKind::Sandbox => ModuleRefusal::Sandbox(failure).into(),
            TofuErrorKind::Configuration
            | TofuErrorKind::StateLocked
            | TofuErrorKind::StalePlan
            | TofuErrorKind::StateNotSaved
            | TofuErrorKind::Interrupted
            | TofuErrorKind::Killed
            | TofuErrorKind::Start => Self::Failure(failure),
        }
    }

    /// Whether the module can be planned once a dependency is applied.
    pub fn waits_for_dependency(&self) -> bool {
        self.program_error().is_some_and(|failure| failure.why == TofuErrorKind::MissingOutputs)
    }

    /// The underlying program error, if any.
    pub(crate) fn program_error(&self) -> Option<&TofuError> {
        use ModuleRefusal::{Blocked, MissingOutputs, Sandbox, Unlocked};
        if let Self::Refused(refused) = self
            && let Unlocked(why) | Blocked(why) | MissingOutputs(why) | Sandbox(why) = &**refused
        {
            return Some(why);
        }
        if let Self::Failure(failure) = self { Some(failure) } else { None }
    }
}

impl TargetError for ObserveError {
    fn lines(&self) -> Vec<String> {
        match self.program_error().map(|failure| failure.problems.as_slice()) {
            Some(problems @ [_, _, ..]) => problems.to_vec(),
            Some(_) | None => vec![error_chain::to_line(self)],
        }
    }

    fn is_target_mismatch(&self) -> bool {
        matches!(self, Self::OtherAccount { .. } | Self::OtherState { .. })
    }

    fn is_state_conflict(&self) -> bool {
        matches!(self, Self::VariableChanged(_) | Self::Operation { .. })
    }

    fn is_operation_error(&self) -> bool {
        matches!(self, Self::Operation { .. })
    }

    fn code(&self) -> Code {
        if let Self::SavedPlan(error) = self {
            return error.code();
        }
        if matches!(self, Self::Refused(_)) {
            return Code::NotApplyable;
        }
        match self.program_error().map(|failure| failure.why) {
            Some(TofuErrorKind::StateLocked) => Code::LockHeld,
            Some(TofuErrorKind::StalePlan) => Code::PlanStale,
            _ => Code::Error,
        }
    }

    fn hint(&self) -> &'static str {
        let says = |text: &str| {
            let problems = self.program_error().map(|failure| failure.problems.as_slice());
            problems.unwrap_or_default().iter().any(|one| one.contains(text))
        };
        match self {
            Self::NoProgram(_) => "install it, or set `program` of the target in countersign.toml",
            Self::NoModule(_) => "`path` of the target names the directory with its `.tf` files",
            Self::NoFile(_) => {
                "remove it from `files`, `variable-files` or `backend-files`, or add it to the repository"
            }
            Self::Vault(_) => {
                "`countersign init` makes a masking key; a pipeline sets COUNTERSIGN_MASKING_KEY"
            }
            Self::Refused(refused) => match &**refused {
                ModuleRefusal::EncryptedName(_) => {
                    "use other keys, or list the variable in `not-secret` of the target if its values may be read"
                }
                ModuleRefusal::Unlocked(_) | ModuleRefusal::NotLocked(_) => {
                    "run the program's own `init` in the directory, and commit .terraform.lock.hcl; `providers lock -platform=...` adds other machines"
                }
                ModuleRefusal::Blocked(_) => {
                    "first remove `prevent_destroy` or the condition in a separate plan"
                }
                ModuleRefusal::Outside(_) => {
                    "the sandbox can read only files in the project; move it there, or use a remote backend or mirror"
                }
                ModuleRefusal::OtherState(_) => {
                    "if it is, set the target's `lineage` to the one in that file; otherwise correct the path in the backend"
                }
                ModuleRefusal::SignedOut(_) => {
                    "sign in as for the `aws` program (`aws sso login`), or choose another profile with AWS_PROFILE"
                }
                ModuleRefusal::NoSandbox if cfg!(target_os = "macos") => {
                    "the sandbox needs Linux; let the pipeline plan this"
                }
                ModuleRefusal::NoSandbox => "install it: `apt-get install bubblewrap`",
                ModuleRefusal::Sandbox(_) => {
                    "bubblewrap needs user namespaces: on Ubuntu, `sysctl kernel.apparmor_restrict_unprivileged_userns=0` allows them; the program must be the real executable, not a version manager's shim"
                }
                ModuleRefusal::Targeted => {
                    "remove `-target` and `-exclude`, and use `targets` of a Proposal"
                }
                ModuleRefusal::Deferred => "apply the first part in a separate plan",
                ModuleRefusal::Unstable { .. } => {
                    "use a fixed value instead of `plantimestamp()` or the data source, or name the attribute in `ignore`; terraform-aws-lambda needs `trigger_on_package_timestamp = false`"
                }
                ModuleRefusal::Bundled(_) => {
                    "name their directory as `providers` of the target, so that the lock file is enforced"
                }
                ModuleRefusal::Remote(_) => {
                    "keep the state in another backend, or use the service's own approvals"
                }
                ModuleRefusal::UnknownAction(_) => {
                    "remove it from the module, or upgrade Countersign"
                }
                ModuleRefusal::NotAllowed(_) => {
                    "add it to `allow` of the target in countersign.toml, and merge that first"
                }
                ModuleRefusal::IgnoredSetting { hint, .. } => hint,
                ModuleRefusal::NoEncryption => {
                    "set it, or remove it from `environment` of the target"
                }
                ModuleRefusal::NotCommitted(_) => {
                    "name it or its directory in `files` of the target, or delete it; commit it only if it has no secret"
                }
                ModuleRefusal::TerragruntUnit(_) => {
                    "set `terragrunt = true` in the target, or `false` to run the program without it"
                }
                ModuleRefusal::StateInCache => {
                    "configure `remote_state` with a backend or an absolute path, and remove `download_dir`"
                }
                ModuleRefusal::ExtraArgument(_) => {
                    "remove it there; the target sets `workspace`, and a Proposal `destroy` or `refreshOnly`"
                }
                ModuleRefusal::MissingOutputs(_) => {
                    "apply the dependency first, then plan this unit"
                }
                ModuleRefusal::Format(_) => {
                    "use a version of the program that docs/reference/tested.md lists"
                }
            },
            Self::Failure(failure) if failure.why == TofuErrorKind::StateLocked => {
                "wait until the other run has ended; if it crashed, release the lock with the program's `force-unlock ID`"
            }
            Self::Failure(failure) if failure.why != TofuErrorKind::Configuration => "",
            Self::Failure(_) if says("No value for required variable") => {
                "set it in `variables` or `variable-files` of the target, pass its `TF_VAR_` in `environment`, or use a Proposal"
            }
            Self::Failure(_)
                if says("no file exists at") || says("Unreadable module directory") =>
            {
                "relative paths must stay in the repository; a sandbox gets ignored files only through `files` of the target"
            }
            Self::Failure(failure) if failure.sandboxed => {
                "the sandbox has only the committed files, the network, the variables in the target's `environment` and, with `sandbox-logins = true` in the target, the logins that they choose, such as AWS_PROFILE"
            }
            Self::Failure(_) if says("workspace") && says("does not exist") => {
                "create it first with the program's `workspace new NAME`"
            }
            Self::Failure(_) => "",
            Self::OtherAccount { .. } => "use the credentials of the pinned account",
            Self::OtherState { .. } => {
                "use the backend and workspace of the pinned state, or change `lineage`"
            }
            Self::VariableChanged(_) => "plan again",
            Self::SavedPlan(error) => error.hint(),
            Self::NoOperation
            | Self::Operation { .. }
            | Self::File(_)
            | Self::Git(_)
            | Self::InvalidOutput(_) => "",
        }
    }
}
