//! Checks the signed order of execution. Releases may rank kinds differently, so it need not equal
//! the reader's own.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Effect, Step};
use countersign_manifest::document::proposal::Proposal;

/// Kinds that other objects need, or that can refuse the writes that follow them.
const BARRIERS: [&str; 5] = [
    "Namespace",
    "CustomResourceDefinition",
    "APIService",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// Whether `signed` has the changes of `own.waves`, and moves none across a `dependsOn`, one of the
/// [`BARRIERS`], or the boundary between writes and deletions.
pub(super) fn is_valid(signed: &[Vec<ResourceId>], own: &Effect, proposal: &Proposal) -> bool {
    if signed == own.waves || own.content.derives_facts() {
        return signed == own.waves;
    }
    let waiting = proposal.operations.iter().filter(|one| !one.depends_on.is_empty());
    let waiting: BTreeSet<_> = waiting.map(|one| &one.id).collect();
    let changes: BTreeMap<_, _> = own.changes.iter().map(|one| (&one.id, one)).collect_map();
    let (mut stages, mut stage, mut previous) = (BTreeMap::new(), 0_usize, None);
    for wave in &own.waves {
        let mut members = wave.iter().filter_map(|id| changes.get(id));
        let phase = members.clone().next().map(|one| {
            (one.actions == [Step::Delete], BARRIERS.iter().position(|kind| *kind == one.id.kind))
        });
        if phase != previous || members.any(|one| waiting.contains(&one.operation)) {
            stage += 1;
        }
        previous = phase;
        stages.extend(wave.iter().map(|id| (id, stage)));
    }
    let mut reached = 0;
    for wave in signed {
        let found: BTreeSet<Option<usize>> = wave.iter().map(|id| stages.remove(id)).collect();
        match found.first() {
            Some(Some(stage)) if found.len() == 1 && *stage >= reached => reached = *stage,
            _ => return false,
        }
    }
    stages.is_empty()
}
