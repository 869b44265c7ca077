//! Keeps files that anybody can change out of the steps that run with guarded credentials.
//!
//! This reads the words of a step. It catches mistakes, and cannot know what a program such as `make` opens.

use countersign_change::request::WorkTree;
use countersign_core::document::exit_code::Code;
use countersign_project::config::{Config, PipelineStep};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use crate::pipeline::{Forge, Job};

/// How a command names the top of the checkout.
const CHECKOUT: [&str; 5] =
    ["./", "$GITHUB_WORKSPACE/", "${GITHUB_WORKSPACE}/", "$CI_PROJECT_DIR/", "${CI_PROJECT_DIR}/"];

/// Refuses a step of a `read` or `apply` job that names a file which is no rule. On Gitea it may name
/// none, because those jobs are kept apart from the project's repository.
pub(super) fn ensure_guarded(
    forge: Forge,
    tree: &WorkTree,
    config: &Config,
) -> Result<(), WorkflowError> {
    let is_guarded = |path: &String| {
        forge != Forge::Gitea && !path.contains("../") && tree.is_rule(path, config)
    };
    for step in &config.pipeline.steps {
        let is_only_for_requests =
            !step.jobs.is_empty() && step.jobs.iter().all(|job| *job == Job::Request);
        if is_only_for_requests {
            continue;
        }
        if let Some(path) = named_files(step, tree).iter().find(|path| !is_guarded(path)) {
            return Err(refusal(forge, path));
        }
    }
    Ok(())
}

/// The files of the checkout that a step names, from the top of the repository.
fn named_files(step: &PipelineStep, tree: &WorkTree) -> Vec<String> {
    let action = step.uses.as_deref().and_then(|action| action.strip_prefix("./"));
    let action = action.map(|folder| match folder.trim_end_matches('/') {
        "" => "action.yml".to_owned(),
        folder => format!("{folder}/action.yml"),
    });
    let commands = step.run.as_deref().unwrap_or_default().replace(['"', '\''], "");
    let words = commands.split(|c: char| c.is_whitespace() || ";|&()<>=`".contains(c));
    let file_of = |word: &str| match CHECKOUT.iter().find_map(|top| word.strip_prefix(top)) {
        Some(path) => (!path.is_empty()).then(|| path.to_owned()),
        None => {
            (!word.starts_with('/') && tree.top().join(word).is_file()).then(|| word.to_owned())
        }
    };
    words.filter_map(file_of).chain(action).collect()
}

fn refusal(forge: Forge, path: &str) -> WorkflowError {
    let message =
        format!("a step in `[pipeline]` uses {} of this repository", Untrusted::value(path));
    let inline = "write its commands in `run`, and keep what they download outside the checkout";
    let hint = match forge {
        Forge::Gitea => inline.to_owned(),
        Forge::Github | Forge::Gitlab => {
            format!("move it to .{}/scripts/, where it is a rule; or {inline}", forge.name())
        }
    };
    WorkflowError::new(Code::Error, message)
        .because("a pull request could change that file, and so get the credentials of the jobs that read or apply")
        .hint(hint)
}
