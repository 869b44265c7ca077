//! Refuses edits of files that no target reads. No plan would show them, yet they would be committed
//! with one.

use std::collections::BTreeSet;

use countersign_commands::Session;
use countersign_commands::plan::edits::EditsToPlan;
use countersign_commands::plan::{PlanningContext, modules};
use countersign_commands::targets::connect;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::object::{is_kustomization_name, is_manifest_name};
use countersign_project::config::Target;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::modules::is_code;

/// Whether the sources of a target are known exactly without building or reading it.
pub(super) fn has_exact_sources(target: &Target) -> bool {
    target.render_settings().is_some_and(|own| !own.renderer.is_controller())
}

/// Checks on the private copy that a folder, an application or a module reads each edited file.
pub(super) fn ensure_read(
    mut edits: Vec<&FileChange>,
    found: &EditsToPlan,
    planning: &PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let config = &planning.trusted.config;
    let mut deleted = edits.clone();
    deleted.retain(|file| file.after.is_none());
    for one in &found.targets {
        let target = config.target(&one.environment, &one.target).ok();
        let plain = target.filter(|target| target.render_settings().is_none());
        if let Some(folder) = plain.and_then(Target::source_folder) {
            let paths: BTreeSet<String> =
                one.files.iter().map(|file| format!("{}{}", folder.prefix(), file.path)).collect();
            edits.retain(|file| !paths.contains(&file.path));
        }
    }
    if edits.is_empty() {
        return Ok(());
    }
    let tree = &found.tree;
    let from_top = |file: &FileChange| format!("{}{}", tree.prefix(), file.path);
    let of_controllers = found.changes.built.iter().filter(|((environment, name), _)| {
        let settings = config.target(environment, name).ok().and_then(Target::render_settings);
        settings.is_some_and(|settings| settings.renderer.is_controller())
    });
    let inputs: BTreeSet<&str> = of_controllers
        .flat_map(|(_, built)| built.reads.iter().flat_map(|reads| reads.paths()))
        .map(String::as_str)
        .collect();
    // Of a whole folder, a controller reads the manifests, unless it is a chart.
    edits.retain(|file| {
        let path = from_top(file);
        let is_manifest = is_manifest_name(&path) || is_kustomization_name(split(&path).1);
        !inputs.iter().any(|input| {
            is_within(&path, input)
                && (is_manifest
                    || path == *input
                    || path.ends_with("sonnet")
                    || tree.top().join(input).join("Chart.yaml").is_file())
        })
    });
    for named in modules::targets(planning.args, config) {
        let proposal = modules::base_proposal(config, named)?;
        let module = connect::open_files(&proposal, planning.sides(), session)?;
        for file in std::mem::take(&mut edits) {
            // The edits may have removed the call of the module that the file was in.
            let is_read = (file.after.is_none() && is_code(&file.path))
                || module.uses_any_file(&BTreeSet::from([from_top(file)]))?;
            edits.extend((!is_read).then_some(file));
        }
    }
    // The README of an application goes with its manifests.
    deleted.retain(|file| !edits.contains(file));
    edits.retain(|file| {
        let (folder, name) = split(&file.path);
        let is_note = file.after.is_none() && !folder.is_empty() && name.starts_with("README");
        !(is_note && deleted.iter().any(|source| is_within(&source.path, folder)))
    });
    edits.first().map_or(Ok(()), |file| {
        Err(WorkflowError::new(Code::Error, format!("no target is made from {}", file.path))
            .hint("leave that edit out, and make it by hand"))
    })
}
