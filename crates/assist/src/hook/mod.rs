//! Decides on a shell command that an agent is about to run. A command that would write to one of the
//! project's targets is denied, and planned instead.

mod aim;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use countersign_commands::plan::{AgentRequest, PlanRequest, PlanSource};
use countersign_commands::session::masker;
use countersign_commands::{Context, Event, Session, User, unchanged_message};
use countersign_core::document::exit_code::Code;
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Detail, Style};
use countersign_snippets::command::read_script;

use self::aim::{Aim, Finder};
use crate::agent_text::without_signing_commands;
use crate::plan;

/// Agents cut longer messages off. The review is in the plan's folder.
const MAX_REVIEW_BYTES: usize = 6_000;

/// For a command that applies the files of a folder target, whose cluster cannot be compared with them.
const NOTHING_TO_PLAN: &str = "There is nothing to plan: these files are the same on the protected branch, \
    and are deployed from there. To change something, edit them and run the command again.\n";

/// Whether a command may run.
#[derive(Debug)]
pub enum Decision {
    /// It is none of Countersign's business.
    Pass,
    /// With the message for the agent.
    Deny(Masked),
}

/// Where a command runs.
#[derive(Clone, Debug)]
pub struct WorkingFolder {
    /// The folder that the agent has told.
    pub path: PathBuf,
    /// Whether the command is known to run there. Codex tells only where its session began.
    pub is_certain: bool,
}

/// Decides on a command that may write to a target. `context` is in the project, and the
/// command runs in `folder`. Commands for the kubeconfig contexts in `allowed` pass.
///
/// # Errors
/// It is not known what the command would write to. It must not run then.
pub fn decide(
    command: &str,
    folder: &WorkingFolder,
    allowed: &[String],
    context: &Context,
) -> Result<Decision, WorkflowError> {
    let (project, trusted) = (context.project()?, context.trusted(false)?);
    let invocations = read_script(command)
        .map_err(|problem| WorkflowError::new(Code::Error, problem.message).hint(problem.hint))?;
    // From outside, only absolute paths lead into the project.
    let is_inside = folder.path.starts_with(&project);
    let inside = if is_inside { folder.path.clone() } else { project.clone() };
    let context = Arc::new(context.with_empty_cache().in_folder(inside));
    let masker = masker::for_context(&context);
    let mut collector = Collector { masker: &masker, texts: Vec::new() };
    let finder = Finder { project: &project, folder, trusted: &trusted, allowed };
    let aim = finder.find(&invocations, &mut Session::new(&context, &mut collector))?;
    let Some(Aim { env, target, namespace, possible_module }) = aim else {
        return Ok(Decision::Pass);
    };
    if let Some(module) = possible_module {
        return Ok(Decision::Deny(masker.mask_rendered(&unknown_folder_message(&module))));
    }
    let texts = collector.texts;
    let masker = masker::for_model(&mut Session::silent(&context))?;
    let mut collector = Collector { masker: &masker, texts };
    let request = PlanRequest {
        source: PlanSource::files_or_edits(vec![PathBuf::from("-")]),
        env,
        target,
        namespace,
        detail: Some(Detail::Folded),
        // The agent was about to run the module itself, without a sandbox.
        agent: Some(AgentRequest {
            chose_name: true,
            may_run_modules: true,
            is_intercepted: true,
            can_correct: false,
        }),
        ..PlanRequest::default()
    };
    let planned = match is_inside {
        true => plan(&request, &mut Session::new(&context, &mut collector).with_input(command)),
        false => Err(WorkflowError::new(Code::Error, "it runs outside of the project")
            .hint(format!("run it in {}", project.display()))),
    };
    let start = "Countersign did not run this command: it writes to a target whose changes need an approved plan.\n\n";
    let text = Masked::concat(&collector.texts);
    let text = text.get(0..text.as_str().floor_char_boundary(MAX_REVIEW_BYTES)).unwrap_or(text);
    let end = match planned {
        Ok(done) if done.plans.is_empty() && done.unchanged.is_empty() => {
            NOTHING_TO_PLAN.to_owned()
        }
        Ok(done) if done.plans.is_empty() => String::new(),
        Ok(done) => {
            let places: Vec<PathBuf> =
                done.plans.iter().map(|one| PathBuf::from(&one.place)).collect();
            let found = countersign_commands::status(
                &places,
                &mut Session::new(&Arc::new(context.with_empty_cache()), &mut collector),
            )
            .unwrap_or_default();
            let lines: String = found
                .iter()
                .map(|one| {
                    format!("{} is {}. Next: {}\n", one.display_path, one.state.word(), one.next)
                })
                .collect();
            format!(
                "\n{lines}Tell the user what the plan does and who can approve it. Do not make the change in another way.\n"
            )
        }
        Err(error) => {
            format!(
                "No plan could be made from it.\n{}",
                countersign_review::error_text(&error.masked(&masker), None)
            )
        }
    };
    let message = without_signing_commands(&format!("{start}{text}{end}"));
    Ok(Decision::Deny(masker.mask_rendered(&message)))
}

fn unknown_folder_message(module: &Path) -> String {
    let module = module.display();
    format!(
        "Countersign did not run this command: it is not told in which directory the command runs, and \
         that may be {module}, whose changes need an approved plan.\n\
         Run it again with the absolute path of its directory, as in `cd {module} && COMMAND`. \
         It is then planned, or runs if that directory is no target.\n"
    )
}

/// Keeps what planning says, masked.
struct Collector<'m> {
    masker: &'m Masker,
    texts: Vec<Masked>,
}

impl User for Collector<'_> {
    fn on_event(&mut self, event: Event<'_>) {
        self.texts.extend(match event {
            Event::Plans(pages) => {
                Some(countersign_review::masked_text(pages, Style::default(), self.masker))
            }
            Event::Warning(text) => Some(self.masker.mask_message(&format!("{text}\n"))),
            Event::Unchanged(target) => Some(self.masker.mask_message(&unchanged_message(target))),
            Event::Note(_)
            | Event::Progress(_)
            | Event::Sending { .. }
            | Event::Signed(_)
            | Event::Prompting => None,
        });
    }
}
