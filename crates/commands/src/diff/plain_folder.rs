//! Plans the edits of a folder whose files come from Git, a build or the user, and not from the
//! work tree.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_change::request::{
    ChangeSet, ChangedFile, ProposalMetadata, RequestError, WorkTree, edit_proposal, owners,
};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_directory::preview::{RenderedDirectory, is_input_file};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::Consent;
use countersign_manifest::object;
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::DirectoryTarget;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema::plan::mismatches;
use countersign_render::{Manifests, without_secret_values};

use super::{Diff, Rules, Unjudged};
use crate::Session;
use crate::plan::{check_kustomization_lists, plan_observed_edits, plan_with_replacements};
use crate::review::unrendered::render_note;

/// Where the files of a plain folder are.
pub(super) struct Sources<'s> {
    pub(super) tree: &'s WorkTree,
    /// The commit or tree with the edits.
    pub(super) after: &'s ObjectId,
    /// The files, from the project, whose new secret values were replaced by digests.
    pub(super) rewritten: &'s BTreeSet<String>,
}

/// `plan` stops at a file that no plan can hold. Here the rest still gets its review: such a file
/// is named instead, and a Secret with new values is shown as a built one is. Returns the paths of
/// the latter.
pub(super) fn make_plannable(
    changes: &mut ChangeSet,
    rules: &Rules,
    diff: &mut Diff,
) -> BTreeSet<String> {
    let config = rules.config();
    let mut rewritten = BTreeSet::new();
    for file in std::mem::take(&mut changes.files) {
        let owners = owners(config, &file.path);
        if !owners.iter().any(|owner| rules.includes(owner.environment)) {
            continue;
        }
        match plannable(&file) {
            Ok(plannable) => {
                rewritten.extend((plannable != file).then(|| file.path.clone()));
                changes.files.push(plannable);
            }
            // An image or a script among the manifests is no fault of the change.
            Err(_) if !object::is_manifest_name(&file.path) => {
                diff.other_paths.push(format!("{}{}", changes.prefix, file.path));
            }
            Err(error) => diff.failures.push(error),
        }
    }
    rewritten
}

fn plannable(file: &ChangedFile) -> Result<ChangedFile, WorkflowError> {
    let unreadable = |reason: String| {
        WorkflowError::new(Code::Error, format!("{} cannot be reviewed", file.path)).because(reason)
    };
    if let Some(reason) = &file.unplannable_reason {
        return Err(unreadable(reason.clone()));
    }
    let mut file = file.clone();
    if matches!(file.masked(), Err(RequestError::Secrets { .. })) {
        for bytes in file.before.iter_mut().chain(&mut file.after) {
            let text =
                without_secret_values(bytes).map_err(|problem| unreadable(problem.to_string()))?;
            *bytes = text.into_bytes();
        }
    }
    let edit = file.masked().map_err(|error| unreadable(error.to_string()))?;
    edited_objects(&[edit], &Clone::clone).map_err(unreadable)?;
    Ok(file)
}

pub(super) fn no_folder_error(target: &Label) -> WorkflowError {
    WorkflowError::new(Code::Error, format!("target {target} has no folder of manifests"))
}

/// Plans the edits of a folder that nothing builds.
pub(super) fn plan(
    names: ProposalMetadata,
    edits: &[FileChange],
    sources: &Sources<'_>,
    folder: &DirectoryTarget,
    rules: &Rules,
    session: &Session<'_>,
) -> Result<Unjudged, WorkflowError> {
    let files = read_folder(sources, folder, rules)?;
    let lists = check_kustomization_lists(edits, folder, &|path| {
        files.get(path).map(|text| text.clone().into_bytes())
    });
    let files = Arc::new(Manifests { files, ..Manifests::default() });
    let mut planned = plan_in_memory(names, edits, files, folder, rules)?;
    match lists {
        Ok(notes) => planned.notes.extend(notes),
        Err(error) => error.causes().iter().for_each(|cause| planned.refuse(cause)),
    }
    for path in edits.iter().map(|edit| format!("{}{}", folder.path.prefix(), edit.path)) {
        if sources.rewritten.contains(&path) {
            planned.refuse(&format!(
                "{path} has new values of a Secret in clear text; this review shows digests in their place."
            ));
        }
    }
    if rules.is_project() {
        planned.notes.extend(render_note(planned.plan.document(), session));
    }
    Ok(planned)
}

/// The manifests and kustomizations of a folder, by their paths in it.
fn read_folder(
    sources: &Sources<'_>,
    folder: &DirectoryTarget,
    rules: &Rules,
) -> Result<BTreeMap<String, String>, WorkflowError> {
    let repository = sources.tree.repository();
    let prefix = format!("{}{}", sources.tree.prefix(), folder.path.prefix());
    let (mut paths, mut ids) = (Vec::new(), Vec::new());
    for entry in repository.tree(sources.after, prefix.strip_suffix('/'))? {
        if let Some(path) = entry.path.strip_prefix(&prefix)
            && entry.kind.is_file()
            && is_input_file(folder, path)
        {
            paths.push(path.to_owned());
            ids.push(entry.id);
        }
    }
    let limit = rules.config().limits.max_read_bytes();
    let texts = repository.blobs(&ids, limit)?.into_iter().map(Option::unwrap_or_default);
    Ok(paths
        .into_iter()
        .zip(texts.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
        .collect_map())
}

/// Plans `edits` among `files`, which are those after the edits.
pub(super) fn plan_in_memory(
    names: ProposalMetadata,
    edits: &[FileChange],
    files: Arc<Manifests>,
    folder: &DirectoryTarget,
    rules: &Rules,
) -> Result<Unjudged, WorkflowError> {
    let proposal = edit_proposal(names, edits, Consent::Refused).map_err(WorkflowError::general)?;
    let limits = &rules.config().limits;
    let target = RenderedDirectory { built: files, target: folder, limits, executes: false };
    let (plan, _) = plan_with_replacements(proposal, rules.config(), |proposal| {
        Ok((plan_observed_edits(proposal, edits.to_vec(), &target, &rules.trusted)?, Vec::new()))
    })?;

    let problems = mismatches(plan.document());
    let mut planned = Unjudged::new(plan);
    for (_, problem) in problems {
        // Unknown values and other people's charts need not match the schemas.
        if folder.render.is_some_and(|renderer| renderer.is_controller()) {
            planned.notes.push(problem.to_string_with_hint());
        } else {
            planned.refuse(&problem.to_string_with_hint());
        }
    }
    Ok(planned)
}
