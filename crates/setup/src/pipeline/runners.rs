//! Where jobs run, and the steps that a team puts before ours. Values are written as JSON, which is YAML.

use countersign_project::config::{Job, PipelineSettings, PipelineStep};
use serde_json::json;

use super::{Forge, Program};

/// The keys of a job that choose its runner and its image.
pub(super) fn runner_keys(forge: Forge, settings: &PipelineSettings, program: &Program) -> String {
    let PipelineSettings { runs_on, image, .. } = settings;
    if forge == Forge::Gitlab {
        let image = image.as_ref().map_or(program.default_image(), |own| json!(own).to_string());
        let tags = (!runs_on.is_empty()).then(|| format!("tags: {}\n", json!(runs_on)));
        return format!("image: {image}\n{}", tags.unwrap_or_default());
    }
    let labels =
        if runs_on.is_empty() { "ubuntu-latest".to_owned() } else { json!(runs_on).to_string() };
    let container = image.as_ref().map(|image| format!("container: {}\n", json!(image)));
    format!("runs-on: {labels}\n{}", container.unwrap_or_default())
}

/// The team's steps of one job, as items of `steps`, or on GitLab of `script`.
pub(super) fn own_steps(forge: Forge, settings: &PipelineSettings, job: Job) -> String {
    let steps =
        settings.steps.iter().filter(|step| step.jobs.is_empty() || step.jobs.contains(&job));
    let render = |step: &PipelineStep| match forge {
        Forge::Gitlab => format!("- {}\n", json!(step.run)),
        Forge::Github | Forge::Gitea => step_of_actions(step),
    };
    steps.map(render).collect()
}

fn step_of_actions(step: &PipelineStep) -> String {
    let PipelineStep { run, uses, with, env, jobs: _ } = step;
    let mut text = match uses {
        Some(action) => format!("- uses: {}\n", json!(action)),
        None => format!("- run: {}\n", json!(run)),
    };
    text.extend((!with.is_empty()).then(|| format!("  with: {}\n", json!(with))));
    text.extend((!env.is_empty()).then(|| format!("  env: {}\n", json!(env))));
    text
}
