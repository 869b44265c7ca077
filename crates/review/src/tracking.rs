//! What a plan does besides changing objects: its release, its hooks, and what leaves the record.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::operation::Operation;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::tracking::{Hook, Release, ReleaseAction};

use super::span::{Line, Span, listing};

pub(super) fn lines(plan: &PlanDocument) -> Vec<Line> {
    let tracking = &plan.proposal.tracking;
    let mut lines = Vec::new();
    if let Some(release) = &tracking.release {
        lines.extend(release_lines(release));
        let hooks =
            plan.proposal.operations.iter().filter_map(|one| Some((one, one.hook.as_ref()?)));
        lines.extend(
            (1..).zip(hooks).map(|(number, (operation, hook))| {
                hook_line(number, operation, hook, release.action)
            }),
        );
        let skipped = release
            .skipped_hooks
            .iter()
            .map(|(events, count)| vec![Span::name(events), Span::text(format!(" ({count})"))]);
        lines.extend(list("Hooks that do not run: ", skipped));
        lines.extend(list(
            "Left as they are, like all of crds/ after the first install: ",
            release.skipped_crds.iter().map(|name| vec![Span::name(name)]),
        ));
    }
    let (kept, gone): (Vec<_>, Vec<_>) = tracking
        .forgets
        .iter()
        .partition(|id| tracking.release.as_ref().is_some_and(|release| release.kept.contains(id)));
    lines.extend(list(
        "Kept by their resource policy, and no longer part of the release: ",
        kept.into_iter().map(object),
    ));
    lines.extend(list(
        "No longer recorded as applied, and not deleted by this plan: ",
        gone.into_iter().map(object),
    ));
    lines.extend(tracking.set.iter().flat_map(|set| {
        list("The applied objects are members of set ", [vec![Span::name(set.as_str())]])
    }));
    lines
}

fn release_lines(release: &Release) -> Vec<Line> {
    let verb = match release.action {
        ReleaseAction::Install => "Installs the Helm release ",
        ReleaseAction::Upgrade => "Upgrades the Helm release ",
        ReleaseAction::Uninstall => "Uninstalls the Helm release ",
    };
    let takeover = release.takes_over.map(|revision| {
        let record = match revision {
            0 => "Helm's record could not be read, so objects that only it lists are not deleted. It stays as it is".to_owned(),
            revision => format!("Helm's record stays at revision {revision}"),
        };
        vec![Span::text(format!(
            "Takes the release over from Helm. {record} and gets out of date: `helm rollback` and `helm uninstall` would still act on it, so delete its Secrets afterwards."
        ))]
    });
    list(verb, [vec![Span::name(format!("{}/{}", release.namespace, release.name))]])
        .into_iter()
        .chain(takeover)
        .collect()
}

fn hook_line(number: u32, operation: &Operation, hook: &Hook, action: ReleaseAction) -> Line {
    let name =
        operation.action.resource().map(|resource| object(&resource.id())).unwrap_or_default();
    let end = match (hook.delete_on_success, hook.delete_on_failure) {
        (true, true) => ", deleted afterwards.",
        (true, false) => ", deleted if it succeeds.",
        (false, true) => ", deleted if it fails.",
        (false, false) => ", which stays.",
    };
    let lead = Span::text(format!("Hook {number}, {}: ", action.event(hook.phase)));
    [vec![lead], name, vec![Span::text(end)]].concat()
}

fn object(id: &ResourceId) -> Line {
    vec![Span::Object(id.clone())]
}

/// `None` without names.
fn list(lead: &str, names: impl IntoIterator<Item = Line>) -> Option<Line> {
    listing(lead, names.into_iter(), usize::MAX)
}
