//! Finds the targets that read an output which a plan removes. Runs none of them.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_gate::observe::StateLinks;
use countersign_manifest::document::root_module::{OUTPUT, PlannedChange, TARGET, resource};
use countersign_project::config::OpentofuTarget;
use regex::bytes::Regex;

use super::checkout::{self, Sources};
use super::observe::ModuleObserver;

/// The readers of each removed output that has any.
pub(super) fn find(
    run: &ModuleObserver<'_>,
    planned: &[PlannedChange],
) -> BTreeMap<ResourceId, BTreeSet<ResourceId>> {
    let removed =
        planned.iter().filter(|one| one.resource.kind == OUTPUT && one.actions == ["delete"]);
    let removed: Vec<&ResourceId> = removed.map(|one| &one.resource).collect();
    let mut readers: BTreeMap<ResourceId, BTreeSet<ResourceId>> = BTreeMap::new();
    if removed.is_empty() {
        return readers;
    }
    let own = state_links(&run.sources, run.target());
    for (name, target) in &run.module_target.neighbours {
        // A module that cannot be read cannot be planned either, with or without the output.
        let files = checkout::open(run.module_target).ok();
        let Some(sources) = files.and_then(|files| Sources::find(files, target).ok()) else {
            continue;
        };
        if !state_links(&sources, target).may_read_from(&own) {
            continue;
        }
        for output in removed.iter().filter(|output| refers_to(&sources, output)) {
            let reader = resource(TARGET, &format!("target {name}")).id();
            readers.entry((*output).clone()).or_default().insert(reader);
        }
    }
    readers
}

fn state_links(sources: &Sources, target: &OpentofuTarget) -> StateLinks {
    sources.code.state_links(target, &sources.checkout, &sources.checkout.storage.top)
}

/// Whether the code selects a member of that name. The outputs may reach it through a local value.
pub(super) fn refers_to(sources: &Sources, output: &ResourceId) -> bool {
    let name = regex::escape(output.name.strip_prefix("output.").unwrap_or(&output.name));
    let selection = Regex::new(&format!(r#"(?-u:\.){name}(?-u:[^\w-]|$)|[\[,] *"{name}""#));
    selection.is_ok_and(|selection| {
        sources.checkout.files.values().any(|file| selection.is_match(&file.bytes))
    })
}
