//! The policy files of a project, and the digest that approvals are bound to.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::ids::Digest;
use countersign_manifest::Limits;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::diagnostic::Problem;
use serde_json::Value;
use thiserror::Error;

use super::builtin;
use super::data::{self, DataFile};
use crate::input::PolicyInput;

/// Why files are no valid bundle.
#[derive(Debug, Error)]
pub enum ContentError {
    /// Files have invalid content.
    #[error("{}", summarize_problems(.0))]
    Invalid(Vec<Problem>),
    /// The digest could not be computed.
    #[error("the policies have no digest")]
    Digest(#[from] CanonicalError),
}

/// The first problem, and how many more there are.
pub fn summarize_problems(problems: &[Problem]) -> String {
    match problems {
        [] => "the policies cannot be used".to_owned(),
        [only] => only.to_string(),
        [first, rest @ ..] => format!("{first} (and {} more)", rest.len()),
    }
}

/// The settings of one folder of policies.
#[derive(Clone, Debug)]
pub struct BundleSettings {
    /// Name of the bundle.
    pub name: String,
    /// What its rules receive as `input`.
    pub input: PolicyInput,
    /// Packages to evaluate, with `*` as a wildcard; empty for all.
    pub namespaces: Vec<String>,
}

/// How the engine uses a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRole {
    /// Rules.
    Rules,
    /// Tests (`*_test.rego`), never loaded when a plan is evaluated.
    Tests,
    /// A data document.
    Data,
    /// Risk rules (`*.risk.toml`), which classify changes before the engine sees them.
    Risk,
}

/// One file of a bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    /// Name of the bundle.
    pub bundle: String,
    /// What its rules receive as `input`.
    pub input: PolicyInput,
    /// Path within the bundle, `/`-separated.
    pub path: String,
    /// Rules, tests or data.
    pub role: FileRole,
    /// Its text.
    pub text: String,
}

impl BundleFile {
    /// `bundle/path`, as findings name it.
    pub fn name(&self) -> String {
        format!("{}/{}", self.bundle, self.path)
    }
}

/// All rules and data that a plan is evaluated against.
#[derive(Clone, Debug)]
pub struct Bundle {
    /// Sorted by bundle and path.
    files: Vec<BundleFile>,
    /// Data files in the same order, per input: plan, object, Terraform plan.
    data: [Vec<DataFile>; 3],
    /// Package patterns, by bundle.
    namespaces: BTreeMap<String, Vec<String>>,
    /// The current digest, then those that earlier releases computed for the same files.
    digests: [Digest; 3],
    /// The first of the user's folders whose data can override settings.
    first_folder: Option<String>,
}

impl Bundle {
    /// Combines the built-in bundle, if `builtin`, with the files of these folders.
    ///
    /// # Errors
    /// [`ContentError`]: nothing is skipped.
    pub fn new(
        builtin: bool,
        folders: &[BundleSettings],
        mut files: Vec<BundleFile>,
    ) -> Result<Self, ContentError> {
        files.extend(builtin_files().filter(|_| builtin));
        files.sort_by(|a, b| (&a.bundle, &a.path).cmp(&(&b.bundle, &b.path)));
        let [first, second] =
            builtin::RELEASED.map(|release| digest(builtin, &files, folders, Some(release)));
        let digests = [digest(builtin, &files, folders, None)?, first?, second?];
        super::risk_rules::check(&files).map_err(ContentError::Invalid)?;
        let of = |input| {
            let data = data_files(&files, input).map_err(ContentError::Invalid)?;
            data::merge(&data).map_err(ContentError::Invalid)?;
            Ok::<_, ContentError>(data)
        };
        let data =
            [of(PolicyInput::Plan)?, of(PolicyInput::Object)?, of(PolicyInput::TerraformPlan)?];
        let some = folders.iter().filter(|folder| !folder.namespaces.is_empty());
        let namespaces = some.map(|folder| (folder.name.clone(), folder.namespaces.clone()));
        let namespaces = namespaces.collect_map();
        let first_folder = folders.iter().find(|folder| folder.input == PolicyInput::Plan);
        let first_folder = first_folder.map(|folder| folder.name.clone());
        Ok(Self { files, data, namespaces, digests, first_folder })
    }

    /// Gives the built-in settings the defaults of edition 2. A project's own settings still win.
    #[must_use]
    pub fn with_second_edition(mut self) -> Self {
        let builtin = self.data.iter_mut().flatten().filter(|file| file.builtin);
        let setting = "/settings/will_not_apply_denied";
        for environments in builtin.filter_map(|file| file.value.pointer_mut(setting)) {
            *environments = Value::from(["*"]);
        }
        self
    }

    /// SHA-256 over the JCS of `[[bundle, path, sha256], …]`, sorted: the user's files
    /// except tests, whether the built-in bundle is on, and the package patterns of each bundle whose
    /// input is not the plan.
    pub fn digest(&self) -> Digest {
        let [current, ..] = self.digests;
        current
    }

    /// The digests that an approval of these policies has, depending on the release that made it.
    pub fn accepted_digests(&self) -> &[Digest] {
        &self.digests
    }

    /// Turns the built-in denials of large plans into warnings. This is for a review without a
    /// project, where nobody has chosen the limits. No file of a user can do it.
    pub fn relax_size_limits(&mut self) {
        let [of_plans, ..] = &mut self.data;
        let built_in = of_plans.iter_mut().filter(|file| file.builtin);
        for settings in
            built_in.filter_map(|file| file.value.get_mut(data::SETTINGS)?.as_object_mut())
        {
            settings.insert("limits_only_warn".to_owned(), true.into());
        }
    }

    /// Every file, sorted by bundle and path.
    pub fn files(&self) -> &[BundleFile] {
        &self.files
    }

    pub(super) fn first_folder(&self) -> Option<&str> {
        self.first_folder.as_deref()
    }

    pub(super) fn data(&self, input: PolicyInput) -> &[DataFile] {
        let [of_plans, of_objects, of_documents] = &self.data;
        match input {
            PolicyInput::Plan => of_plans,
            PolicyInput::Object => of_objects,
            PolicyInput::TerraformPlan => of_documents,
        }
    }

    /// Patterns of the packages to evaluate in a bundle; empty for all.
    pub(super) fn namespaces(&self, bundle: &str) -> &[String] {
        self.namespaces.get(bundle).map_or(&[], Vec::as_slice)
    }
}

/// Placeholder bundle name for the engine's row in the digest.
const ENGINE: &str = "engine";

/// The names that no folder can have.
pub const RESERVED_NAMES: [&str; 3] = [builtin::NAME, ENGINE, ""];

fn builtin_files() -> impl Iterator<Item = BundleFile> {
    builtin::FILES.iter().filter_map(|(path, text)| {
        let (bundle, path, text) =
            (builtin::NAME.to_owned(), (*path).to_owned(), (*text).to_owned());
        let input = PolicyInput::Plan;
        Some(BundleFile { role: role(&path)?, bundle, input, path, text })
    })
}

/// How a file of this name is used; `None` if it is not.
pub fn role(path: &str) -> Option<FileRole> {
    let name = path.rsplit('/').next().unwrap_or(path);
    match name.rsplit_once('.') {
        Some((stem, "rego")) if stem.ends_with("_test") => Some(FileRole::Tests),
        Some((_, "rego")) => Some(FileRole::Rules),
        Some(_) if name.ends_with(countersign_risk::rules::SUFFIX) => Some(FileRole::Risk),
        Some((_, "json" | "yaml" | "yml")) => Some(FileRole::Data),
        Some(_) | None => None,
    }
}

/// With a `release`, computes the digest as that one did: with its built-in bundle, its engine and
/// the user's tests.
fn digest(
    builtin: bool,
    files: &[BundleFile],
    folders: &[BundleSettings],
    release: Option<&str>,
) -> Result<Digest, CanonicalError> {
    let own = files.iter().filter(|file| file.bundle != builtin::NAME);
    let mut rows: Vec<[String; 3]> = own
        .filter(|file| release.is_some() || file.role != FileRole::Tests)
        .map(|BundleFile { bundle, path, text, input: _, role: _ }| {
            [bundle.clone(), path.clone(), Digest::of(text.as_bytes()).to_string()]
        })
        .collect();
    let state = if builtin { release.unwrap_or("present") } else { "absent" };
    rows.push([builtin::NAME, "", state].map(str::to_owned));
    for folder in folders {
        let input = match folder.input {
            PolicyInput::Plan => continue,
            PolicyInput::Object => "input object",
            PolicyInput::TerraformPlan => "input terraform-plan",
        };
        let asked = Digest::of(&canonical::to_jcs(&folder.namespaces)?).to_string();
        rows.push([folder.name.clone(), input.to_owned(), asked]);
    }
    rows.extend(release.map(|_| [ENGINE, "regorus", "0.14.1"].map(str::to_owned)));
    rows.sort();
    Ok(Digest::of(&canonical::to_jcs(&rows)?))
}

fn data_files(files: &[BundleFile], input: PolicyInput) -> Result<Vec<DataFile>, Vec<Problem>> {
    let mut found = Vec::new();
    let mut problems = Vec::new();
    for file in files.iter().filter(|file| file.role == FileRole::Data && file.input == input) {
        match parse(file) {
            Ok(None) => {}
            Ok(Some(value)) => found.push(DataFile {
                file: file.name(),
                builtin: file.bundle == builtin::NAME,
                value: data::nest_under_folders(&file.path, value),
            }),
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok(found) } else { Err(problems) }
}

/// Parses a data file. Returns `None` for sample inputs in a conftest folder, such as manifests
/// and multi-document files.
fn parse(file: &BundleFile) -> Result<Option<Value>, Problem> {
    let may_be_sample = file.input != PolicyInput::Plan;
    let wrong = |line, message: String| Problem::in_file(file.name(), line, message);
    let value = if file.path.ends_with(".json") {
        canonical::parse_strict(file.text.as_bytes()).map_err(|error| match error {
            CanonicalError::Json(error) => {
                wrong(u32::try_from(error.line()).unwrap_or_default(), error.to_string())
            }
            CanonicalError::Conflict { line } => {
                wrong(u32::try_from(line).unwrap_or(u32::MAX), error.to_string())
            }
            CanonicalError::Integer { .. }
            | CanonicalError::Depth { .. }
            | CanonicalError::Shape(_)
            | CanonicalError::Bytes { .. } => wrong(0, error.to_string()),
        })?
    } else {
        let limits = Limits { max_bytes: file.text.len().max(1 << 20), ..Limits::default() };
        // conftest reads YAML as Kubernetes does, so a date in its folder is a text, and no error.
        let dialect = if may_be_sample { Dialect::Kubernetes } else { Dialect::Strict };
        let reading = countersign_manifest::read::parse_as(&file.text, &limits, dialect);
        let documents = reading.into_result().map_err(|problems| {
            let first = problems.into_iter().next();
            let first = first.unwrap_or_else(|| Problem::new("not YAML"));
            wrong(first.line, first.message).hint(first.hint)
        })?;
        let mut documents = documents.into_iter();
        match (documents.next(), documents.next()) {
            (Some(only), None) => only.value,
            (_, Some(_)) if may_be_sample => return Ok(None),
            (None, _) => return Err(wrong(0, "the file is empty".to_owned())),
            (Some(_), Some(_)) => {
                return Err(wrong(0, "more than one document in one data file".to_owned()));
            }
        }
    };
    let is_text = |name: &&str| value.get(name).is_some_and(Value::is_string);
    let is_manifest = ["apiVersion", "kind"].iter().all(is_text);
    if may_be_sample && (is_manifest || !value.is_object()) {
        return Ok(None);
    }
    // Rules compare numbers, so reject any that another parser would round, as plans do.
    canonical::to_jcs(&value).map_err(|error| wrong(0, error.to_string()))?;
    if !value.is_object() {
        return Err(wrong(0, "data must be an object of values by name".to_owned()));
    }
    Ok(Some(value))
}
