//! Compares two files or folders of rendered manifests, or two CloudFormation templates.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_change::request::{ChangedFile, changed_files};
use countersign_core::document::exit_code::Code;
use countersign_manifest::{Limits, object, text};
use countersign_project::config::{DirectoryTarget, TargetPath};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::will_not_apply::Origin;
use countersign_render::{BuildDiff, GivenObjects, Manifests};
use countersign_review::DraftOf;
use serde_json::Value;

use super::rules::label;
use super::{Diff, Rules, module_plan, templates};
use crate::Session;
use crate::plan::planner::plan_in_memory;
use crate::session::keys::random_hex;

/// The way to say that one side has no objects.
const NOTHING: &str = "/dev/null";

/// Reviews the change from the objects in `old` to those in `new`. `-` is standard input.
///
/// # Errors
/// A side cannot be read, or has something that is no object.
pub fn compare_manifests(
    old: &Path,
    new: &Path,
    rules: &Rules,
    session: &mut Session<'_>,
) -> Result<Diff, WorkflowError> {
    if is_standard_input(old) && is_standard_input(new) {
        return Err(WorkflowError::new(Code::Usage, "only one side can be standard input"));
    }
    let (old_files, new_files) =
        (read_files(old, rules, session)?, read_files(new, rules, session)?);
    if let Some((before, after)) = template_in(old, &old_files).zip(template_in(new, &new_files))
        && !(before.is_null() && after.is_null())
    {
        let mut diff = Diff::default();
        let stack = templates::Stack { name: "stack", environment: None };
        templates::review_templates(stack, before, after, rules, &mut diff, session)?;
        return Ok(diff);
    }
    let salt = random_hex::<16>()?;
    let before = read_side(old, old_files, &salt, rules, session)?;
    let after = read_side(new, new_files, &salt, rules, session)?;
    if before.files.is_empty() && after.files.is_empty() {
        let message = format!("neither {} nor {} has a manifest", name_of(old), name_of(new));
        return Err(WorkflowError::new(Code::Error, message));
    }
    let sides = BuildDiff { before, after, ..BuildDiff::default() };
    let edits: Result<Vec<_>, _> =
        changed_files(&sides, "").iter().map(ChangedFile::masked).collect();
    let (edits, mut diff) = (edits?, Diff::default());
    if edits.is_empty() {
        return Ok(diff);
    }

    let mut folder = DirectoryTarget::new(TargetPath::project());
    folder.namespace = Some(label("default")?);
    let names = rules.metadata(&rules.environment_of_input()?, &label("manifests")?)?;
    let planned = plan_in_memory(
        names,
        &edits,
        &Origin::default(),
        Arc::new(sides.after),
        &folder,
        &rules.trusted,
    )?;
    diff.judge(vec![planned.into()], DraftOf::Input, rules, session)?;
    Ok(diff)
}

fn is_standard_input(typed: &Path) -> bool {
    typed.as_os_str() == "-"
}

/// How messages name an input.
pub fn name_of(typed: &Path) -> String {
    if is_standard_input(typed) { "standard input".to_owned() } else { typed.display().to_string() }
}

/// Reads a file, a pipe or standard input.
pub(super) fn read_input(
    typed: &Path,
    limit: usize,
    session: &mut Session<'_>,
) -> Result<Vec<u8>, WorkflowError> {
    let (mut bytes, one_too_many) = (Vec::new(), (limit as u64).saturating_add(1));
    let read = if is_standard_input(typed) {
        session.input().take(one_too_many).read_to_end(&mut bytes)
    } else {
        File::open(session.path(typed))
            .and_then(|file| file.take(one_too_many).read_to_end(&mut bytes))
    };
    let unreadable = WorkflowError::new(Code::Error, format!("{} cannot be read", name_of(typed)));
    match read {
        Err(error) => Err(unreadable.because(error.to_string())),
        Ok(size) if size > limit => {
            Err(unreadable.because(format!("it has more than {limit} bytes")))
        }
        Ok(_) => Ok(bytes),
    }
}

/// The paths and contents of the files of one side.
type Files = Vec<(PathBuf, Vec<u8>)>;

fn is_folder(typed: &Path, session: &Session<'_>) -> bool {
    !is_standard_input(typed) && session.path(typed).is_dir()
}

fn read_files(
    typed: &Path,
    rules: &Rules,
    session: &mut Session<'_>,
) -> Result<Files, WorkflowError> {
    let paths = if is_folder(typed, session) {
        list_folder(typed, session)?
    } else {
        vec![typed.to_owned()]
    };
    let mut files = Vec::new();
    for path in paths {
        let bytes = read_input(&path, rules.config().limits.max_bytes, session)?;
        files.push((path, bytes));
    }
    Ok(files)
}

/// The CloudFormation template that is all of a side, or null if the side is meant to be empty.
fn template_in(typed: &Path, files: &Files) -> Option<Value> {
    match files.as_slice() {
        _ if typed == Path::new(NOTHING) => Some(Value::Null),
        [(_, bytes)] => templates::read_template(bytes),
        _ => None,
    }
}

/// Explains an input that could not be read, if Pulumi has written it or it is a lone template.
pub(super) fn explain_other_format(bytes: &[u8], name: &str) -> Option<WorkflowError> {
    if templates::read_template(bytes).is_some() {
        let error = WorkflowError::new(Code::Error, format!("{name} is a CloudFormation template"));
        return Some(error.hint("compare it with another one: `countersign diff OLD NEW`"));
    }
    // Each preview has the resource that stands for the whole stack.
    let text = text::decode(bytes).ok()?;
    let is_pulumi =
        ["urn:pulumi:", "pulumi:pulumi:Stack"].iter().any(|mark| text.content().contains(mark));
    is_pulumi.then(|| {
        WorkflowError::new(
            Code::Error,
            format!("{name} is output of Pulumi, which Countersign cannot read"),
        )
        .hint("review it with `pulumi preview --diff`")
    })
}

/// A vault whose masks only tell equal values from different ones within one review.
#[cfg(any(feature = "opentofu", feature = "cloudformation"))]
pub(super) fn vault_for_review(
    names: &countersign_change::request::ProposalMetadata,
) -> Result<countersign_project::custody::vault::Vault, WorkflowError> {
    use countersign_project::custody::masking::MaskingKey;
    use countersign_project::custody::random;
    use countersign_project::custody::vault::Vault;

    let key = MaskingKey::temporary(&*random::bytes::<32>().map_err(WorkflowError::general)?);
    let mask = key.for_plan(&names.project, &names.environment, &names.name);
    let mask = (key.id().map_err(WorkflowError::general)?, mask.map_err(WorkflowError::general)?);
    Ok(Vault::for_masking(Some(mask)))
}

fn read_side(
    typed: &Path,
    files: Files,
    salt: &str,
    rules: &Rules,
    session: &Session<'_>,
) -> Result<Manifests, WorkflowError> {
    let limits = rules.config().limits;
    let limits = Limits { max_bytes: limits.max_bytes, max_depth: limits.max_depth };
    let mut objects = GivenObjects::new(salt);
    for (path, bytes) in files {
        if let Some(format) = module_plan::module_plan_format(&bytes) {
            return Err(WorkflowError::new(Code::Error, format!("{} is {format}", name_of(&path)))
                .hint("its JSON has both sides already: `countersign diff plan.json`"));
        }
        objects.add_file(&bytes, &limits).map_err(|problem| {
            let name = name_of(&path);
            explain_other_format(&bytes, &name).unwrap_or_else(|| {
                WorkflowError::new(Code::Error, format!("{name} is not a list of manifests"))
                    .because(problem.to_string_with_hint())
                    .problem(&problem)
            })
        })?;
    }
    // A renderer that fails prints nothing, which must not look like the removal of everything.
    if objects.is_empty() && !is_folder(typed, session) && typed != Path::new(NOTHING) {
        return Err(WorkflowError::new(Code::Error, format!("{} has no manifest", name_of(typed)))
            .hint(format!("if that side is meant to be empty, name {NOTHING}")));
    }
    objects.into_manifests().map_err(WorkflowError::general)
}

/// The manifests below a folder. Those of `kubectl diff` have names such as `apps.v1.Deployment.shop.web`.
fn list_folder(typed: &Path, session: &Session<'_>) -> Result<Vec<PathBuf>, WorkflowError> {
    let folder = session.path(typed);
    let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let is_from_kubectl = name.starts_with("LIVE-") || name.starts_with("MERGED-");
    let mut walk = ignore::WalkBuilder::new(&folder);
    walk.standard_filters(false).hidden(true).follow_links(true).sort_by_file_name(Ord::cmp);
    let mut paths = Vec::new();
    for entry in walk.build() {
        let entry = entry.map_err(WorkflowError::general)?;
        let name = entry.file_name().to_string_lossy();
        let below = typed.join(entry.path().strip_prefix(&folder).unwrap_or(entry.path()));
        if name == "Chart.yaml" || object::is_kustomization_name(&name) {
            return Err(WorkflowError::new(
                Code::Error,
                format!("{} is not rendered", typed.display()),
            )
            .because(format!("it has {}", below.display()))
            .hint("compare what `helm template` or `kustomize build` prints")
            .hint("in a repository, `countersign diff` renders both sides itself"));
        }
        if entry.path().is_file() && (is_from_kubectl || object::is_manifest_name(&name)) {
            paths.push(below);
        }
    }
    Ok(paths)
}
