//! Renders the chart of a Helm release in a cluster, for planning it and for checking its plan.

use std::sync::Arc;

use countersign_change::request::{ChangeSet, is_release_of};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::tracking::{Release, ReleaseAction};
use countersign_project::config::Config;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::{Builds, Chart, RenderError};

use crate::Session;
use crate::session::builds::builds;

/// The files of a chart: the new ones, or the old ones if a change removes it.
pub(crate) struct ChartSource<'c> {
    environment: &'c Label,
    target: &'c Label,
    /// The namespace that the configuration gives the release, if any.
    namespace: Option<&'c Label>,
    config: &'c Config,
    builds: Arc<Builds>,
    tree: ObjectId,
    /// The name of the release.
    pub(crate) name: String,
    /// Whether the change removes the chart.
    pub(crate) is_removed: bool,
}

impl<'c> ChartSource<'c> {
    /// `None` if the target is no release, or neither side has its chart.
    pub(crate) fn open(
        proposal: &Proposal,
        before: &ObjectId,
        after: &ObjectId,
        config: &'c Config,
        session: &mut Session<'_>,
    ) -> Result<Option<Self>, WorkflowError> {
        let own = config.all_targets().find(|(environment, name, target)| {
            (*environment, *name) == (&proposal.environment, &proposal.target)
                && target.is_release()
        });
        let Some((environment, target, declared)) = own else { return Ok(None) };
        let Some(settings) = declared.render_settings() else { return Ok(None) };
        let builds = builds(config, session)?;
        let name = settings.helm.release.clone().unwrap_or_else(|| target.to_string());
        for (tree, is_removed) in [(after, false), (before, true)] {
            let has_chart = builds.has_sources(config, environment, target, tree);
            if has_chart.map_err(|error| error.of_target(target))? {
                let (tree, namespace) = (tree.clone(), settings.namespace);
                return Ok(Some(Self {
                    environment,
                    target,
                    namespace,
                    config,
                    builds,
                    tree,
                    name,
                    is_removed,
                }));
            }
        }
        Ok(None)
    }

    /// Renders it once.
    pub(crate) fn render(&self, release: &Release) -> Result<Chart, WorkflowError> {
        self.try_render(release).map_err(|error| error.of_target(self.target))
    }

    fn try_render(&self, release: &Release) -> Result<Chart, RenderError> {
        self.builds.build_release(self.config, self.environment, self.target, &self.tree, release)
    }

    /// Refuses a chart that does not come out as `first` again.
    pub(crate) fn ensure_repeatable(
        &self,
        first: &Chart,
        release: &Release,
    ) -> Result<(), WorkflowError> {
        let compared = first.ensure_same(&self.render(release)?);
        compared.map_err(|error| WorkflowError::from_error(Code::Error, &error).hint(error.hint()))
    }
}

/// Whether the plan of a release has what the merged chart gives with the facts that the plan states.
pub(crate) fn is_current(
    proposal: &Proposal,
    changes: &ChangeSet,
    config: &Config,
    session: &mut Session<'_>,
) -> Result<bool, WorkflowError> {
    let Some(release) = &proposal.tracking.release else { return Ok(false) };
    let ChangeSet { before, after, .. } = changes;
    let Some(source) = ChartSource::open(proposal, before, after, config, session)? else {
        return Ok(false);
    };
    let is_own = release.name == source.name
        && source.namespace.is_none_or(|namespace| *namespace == release.namespace)
        && source.is_removed == (release.action == ReleaseAction::Uninstall);
    if !is_own {
        return Ok(false);
    }
    match source.try_render(release) {
        Ok(chart) => Ok(is_release_of(proposal, &chart, &config.limits)),
        // The chart is at fault, or the facts that the plan states.
        Err(error) if error.is_in_sources() => Ok(false),
        Err(error) => Err(error.of_target(source.target)),
    }
}
