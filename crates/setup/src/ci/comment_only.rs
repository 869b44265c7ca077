//! `countersign ci setup --comment-only`

use countersign_change::request::{WorkTree, protected_name};
use countersign_commands::ledger::open::git_environment;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::split;
use countersign_manifest::object;
use countersign_project::git::Remote;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::discovery::may_have_applications;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::session::Session;
use serde_json::json;

use super::gitlab::{self, OurJobs, Placement};
use super::program::{self, Choice, Upload};
use super::{Files, SetupArgs, ensure_plain, ensure_replaceable, tool_versions, write};
use crate::GIT_TIMEOUT;
use crate::init::list_files;
use crate::pipeline::{self, Forge, Needs, Pipeline, read_text};

/// Writes the workflow where a full pipeline has its check, so that a later `ci setup` replaces it.
pub(super) fn run(args: &SetupArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let environment = git_environment(GIT_TIMEOUT, &session.workflow());
    let tree = match session.project() {
        Ok(project) => WorkTree::discover(&project, &environment)?,
        Err(_) => WorkTree::discover(&session.directory, &environment)?.at_top(),
    };
    let top = tree.top();
    ensure_plain(tree.prefix(), "")?;
    if let Some((forge, ..)) = pipeline::find_installed(top) {
        return Err(WorkflowError::new(
            Code::Error,
            "this repository has a pipeline that requires signatures",
        )
        .because("its check comments the review already, and would be replaced")
        .hint(format!("to update it, run `countersign ci setup {}`", forge.name())));
    }

    let branch = protected_name(&tree)?;
    ensure_plain(&branch, "")?;
    let placement = match args.forge {
        Forge::Gitlab => gitlab::place(top, &branch, OurJobs::Comment)?,
        Forge::Github | Forge::Gitea => Placement::default(),
    };

    let mut needs = Needs::of_renderers(&renderers(&list_files(top, &session.workflow())?));
    // A project's runners are used. Its other settings need secrets.
    if let Ok(Trusted { config, .. }) = session.trusted(false) {
        (needs.settings.runs_on, needs.settings.image) =
            (config.pipeline.runs_on, config.pipeline.image);
    }
    let folder = args.forge.folder(|path| top.join(path).is_dir());
    let earlier = read_text(&top.join(pipeline::check_path(args.forge, folder)));
    let Choice { program, upload } =
        program::choose(args, tree.repository(), earlier.as_deref(), session)?;
    let pins = pipeline::versions::pins_at_top(top, &needs.tools);
    let (versions, mut notes) = tool_versions::choose(&needs, &pins, None, session);
    let pipeline = Pipeline {
        forge: args.forge,
        folder,
        branch,
        prefix: tree.prefix().to_owned(),
        versions,
        needs,
        program,
        has_drift_job: false,
        stage: placement.stage.clone(),
        is_alone: false,
    };
    let mut written = Files::from([pipeline.comment_workflow()]);
    written.keys().try_for_each(|path| ensure_replaceable(&tree, path))?;
    notes.extend(placement.apply(&mut written));
    if args.forge == Forge::Gitlab {
        notes.push("Each merge request links to the review. To get it as a comment too, set the variable COUNTERSIGN_API_TOKEN to a Reporter's token with the scope api.".to_owned());
    }
    let pushes = Vec::from_iter(upload.as_ref().map(Upload::describe));
    program::confirm_pushes(&pushes, tree.repository(), session)?;
    if let Some(upload) = upload {
        upload.push(tree.repository(), session)?;
    }
    written.retain(|path, text| read_text(&top.join(path)).as_ref() != Some(text));
    written.iter().try_for_each(|(path, text)| write(top, path, text))?;
    report(&written, &notes, args.forge, &tree.repository().default_remote()?, session);
    Ok(Code::Ok)
}

/// What the files of a repository may need to be built.
fn renderers(files: &RepositoryFiles) -> Vec<Renderer> {
    let has = |is_wanted: fn(&str) -> bool| files.paths().any(|path| is_wanted(split(path).1));
    let candidates = [
        (Renderer::Helm, has(|name| name == "Chart.yaml")),
        (Renderer::Kustomize, has(object::is_kustomization_name)),
        (Renderer::Flux, may_have_applications(files)),
    ];
    candidates.into_iter().filter_map(|(renderer, is_used)| is_used.then_some(renderer)).collect()
}

fn report(
    written: &Files,
    notes: &[String],
    forge: Forge,
    remote: &Remote,
    session: &mut Session<'_, '_>,
) {
    let push = format!("git push {remote} HEAD");
    let commands = ["git add -A", "git commit -m 'Review pull requests with Countersign'", &push];
    let next = if written.is_empty() { &[][..] } else { &commands };
    if session.json() {
        let written = Vec::from_iter(written.keys());
        return session.print_json(&json!({"written": written, "next": next, "notes": notes}));
    }
    let mut lines: Vec<String> =
        written.keys().map(|path| format!("Wrote {}", sanitize_prose(path))).collect();
    lines.extend(written.is_empty().then(|| "The workflow is up to date.".to_owned()));
    lines.extend(notes.iter().map(|note| sanitize_prose(note)));
    lines
        .push(format!("To require signatures later, run `countersign ci setup {}`.", forge.name()));
    lines.extend((!next.is_empty()).then(|| "Next:".to_owned()));
    lines.extend(next.iter().map(|command| format!("  {command}")));
    session.print(&(lines.join("\n") + "\n"));
}
