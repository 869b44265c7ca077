//! Reads policy folders, once.

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::text;
use countersign_policy::bundle::{
    Bundle, BundleFile, BundleSettings, ContentError, FileRole, RESERVED_NAMES, role,
};
use countersign_policy::expected_input;
use countersign_policy::input::PolicyInput;
use thiserror::Error;

use crate::files::line_endings::crlf_to_lf;
use crate::files::{FileError, Folder};

/// Maximum size of a Rego file; this is the engine's own limit.
const MAX_REGO_BYTES: u64 = 1 << 20;

/// Maximum size of a data file.
const MAX_DATA_BYTES: u64 = 16 << 20;

/// Maximum number of files across all bundles.
const MAX_FILES: usize = 10_000;

/// Maximum folder depth in a bundle.
const MAX_DEPTH: usize = 16;

/// Files for people, with any extension.
const DOCUMENTATION: [&str; 5] = ["README", "LICENSE", "NOTICE", "CODEOWNERS", "OWNERS"];

/// Why the policies could not be loaded.
#[derive(Debug, Error)]
pub enum BundleError {
    /// A file or folder could not be read, or is a symlink or device.
    #[error("bundle {bundle} cannot be read")]
    File {
        /// The bundle.
        bundle: String,
        /// The underlying error.
        source: FileError,
    },
    /// A file is neither rules nor data.
    #[error(
        "{file} does not end in .rego, .json, .yaml, .yml or .risk.toml, so nothing would read it"
    )]
    UnsupportedFile {
        /// `bundle/path`.
        file: String,
    },
    /// A bundle without a file.
    #[error("bundle {bundle} holds no rules and no data")]
    Empty {
        /// The bundle.
        bundle: String,
    },
    /// A bundle without a declared input has rules for two kinds.
    #[error(
        "the policies in {bundle} are for both objects and Terraform plans; give each kind a directory of its own"
    )]
    MixedInputs {
        /// The bundle.
        bundle: String,
    },
    /// No bundle at all.
    #[error("there are no policies: the built-in bundle is off and no other is named")]
    None,
    /// A name that is taken or reserved.
    #[error("{0:?} cannot name a bundle: it is empty, reserved, or used twice")]
    Name(String),
    /// Too many files, or folders too deep.
    #[error(
        "bundle {bundle} has more than {MAX_FILES} files, or directories deeper than {MAX_DEPTH}"
    )]
    TooLarge {
        /// The bundle.
        bundle: String,
    },
    /// The files are invalid.
    #[error(transparent)]
    Content(#[from] ContentError),
}

/// A bundle's folder and settings.
#[derive(Debug)]
pub struct BundleFolder {
    /// Name of the bundle.
    pub name: String,
    /// The folder.
    pub folder: Folder,
    /// What its rules receive as `input`; `None` for what they turn out to read.
    pub input: Option<PolicyInput>,
    /// Packages to evaluate, with `*` as a wildcard; empty for all.
    pub namespaces: Vec<String>,
}

impl BundleFolder {
    /// A bundle whose rules take the plan as `input`.
    pub fn for_plans(name: impl Into<String>, folder: Folder) -> Self {
        Self { name: name.into(), folder, input: Some(PolicyInput::Plan), namespaces: Vec::new() }
    }
}

/// Reads the built-in bundle, if `builtin`, and the given folders.
///
/// # Errors
/// [`BundleError`]: only documentation and hidden files are skipped.
pub fn load_bundle(builtin: bool, folders: &[BundleFolder]) -> Result<Bundle, BundleError> {
    let (mut files, mut settings) = (Vec::new(), Vec::new());
    for (index, bundle) in folders.iter().enumerate() {
        let name = &bundle.name;
        let taken = folders.iter().take(index).any(|other| other.name == *name);
        let reserved = RESERVED_NAMES.contains(&name.as_str());
        if taken || reserved || name.chars().any(char::is_control) {
            return Err(BundleError::Name(name.clone()));
        }
        let input = read_bundle(bundle, &mut files)?;
        settings.push(BundleSettings {
            name: name.clone(),
            input,
            namespaces: bundle.namespaces.clone(),
        });
    }
    if files.is_empty() && !builtin {
        return Err(BundleError::None);
    }
    Ok(Bundle::new(builtin, &settings, files)?)
}

/// Adds the files of one bundle to `files`, and returns the input of its rules.
fn read_bundle(
    bundle: &BundleFolder,
    files: &mut Vec<BundleFile>,
) -> Result<PolicyInput, BundleError> {
    let (name, earlier, mut unsupported) = (&bundle.name, files.len(), Vec::new());
    read_folder(name, &bundle.folder, "", files, &mut unsupported)?;
    let own = files.get_mut(earlier..).unwrap_or_default();
    let input = bundle.input.or_else(|| expected_input(own));
    let input = input.ok_or_else(|| BundleError::MixedInputs { bundle: name.clone() })?;
    // Conftest folders keep documentation and samples next to the rules.
    if let Some(path) = unsupported.first().filter(|_| input == PolicyInput::Plan) {
        return Err(BundleError::UnsupportedFile { file: format!("{name}/{path}") });
    }
    if own.is_empty() {
        return Err(BundleError::Empty { bundle: name.clone() });
    }
    own.iter_mut().for_each(|file| file.input = input);
    Ok(input)
}

/// Whether a file is for people. Any other that nothing reads may be a policy with a wrong name.
fn is_documentation(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name);
    let is_known = name.ends_with(".md") || DOCUMENTATION.contains(&stem);
    is_known && !name.to_lowercase().contains(".rego")
}

fn read_folder(
    bundle: &str,
    folder: &Folder,
    prefix: &str,
    files: &mut Vec<BundleFile>,
    unsupported: &mut Vec<String>,
) -> Result<(), BundleError> {
    let failed = |source| BundleError::File { bundle: bundle.to_owned(), source };
    if prefix.matches('/').count() > MAX_DEPTH {
        return Err(BundleError::TooLarge { bundle: bundle.to_owned() });
    }
    for entry in folder.entries().map_err(failed)? {
        if entry.name.starts_with('.') {
            continue;
        }
        let path = format!("{prefix}{}", entry.name);
        if entry.folder {
            let inner = folder.folder(&entry.name).map_err(failed)?;
            read_folder(bundle, &inner, &format!("{path}/"), files, unsupported)?;
            continue;
        }
        let Some(role) = role(&path) else {
            if !is_documentation(&entry.name) {
                unsupported.push(path);
            }
            continue;
        };
        if files.len() >= MAX_FILES {
            return Err(BundleError::TooLarge { bundle: bundle.to_owned() });
        }
        let most = match role {
            FileRole::Rules | FileRole::Tests | FileRole::Risk => MAX_REGO_BYTES,
            FileRole::Data => MAX_DATA_BYTES,
        };
        // Normalize line endings, so that the digest is the same in every checkout.
        let bytes = crlf_to_lf(folder.read(&entry.name, most).map_err(failed)?);
        let text = text::decode(&bytes).map_err(|problem| {
            let file = format!("{bundle}/{path}");
            let wrong = Problem::in_file(file, problem.line, problem.message);
            ContentError::Invalid(vec![wrong.hint(problem.hint)])
        })?;
        let text = text.content().to_owned();
        files.push(BundleFile {
            bundle: bundle.to_owned(),
            input: PolicyInput::default(),
            path,
            role,
            text,
        });
    }
    Ok(())
}
