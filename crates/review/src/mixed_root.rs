//! One entry point of Flux or Argo CD can deploy dev beside prod. Its environment then says who signs,
//! and not where an edit shows.

use countersign_core::document::ids::Label;
use countersign_manifest::document::plan::PlanDocument;
use countersign_project::config::is_production;
use countersign_project::environment_names::environment_in;

/// Whether the files or namespaces of an entry point's plan are named after another environment, which has
/// no plan of its own among `all`. Sentences then name the target in place of its environment.
pub fn may_be_of_other_environment<'p>(
    plan: &PlanDocument,
    all: impl Iterator<Item = &'p PlanDocument>,
) -> bool {
    let PlanDocument { proposal, effect, .. } = plan;
    let names = [effect.target.folder().unwrap_or_default(), proposal.target.as_str()];
    let mut of_target = names.into_iter().filter_map(environment_in);
    if !effect.target.is_entry_point()
        || of_target.any(|name| is_same(&name, &proposal.environment))
    {
        return false;
    }

    let planned = Vec::from_iter(all.map(|other| &other.proposal.environment));
    let paths = proposal.sources.iter().map(|edit| edit.path.as_str());
    let namespaces = effect.changes.iter().map(|change| change.id.namespace.as_str());
    let mut suggested = paths.chain(namespaces).filter_map(environment_in);
    suggested.any(|name| !planned.iter().any(|known| is_same(&name, known)))
}

fn is_same(first: &Label, second: &Label) -> bool {
    first == second || (is_production(first) && is_production(second))
}
