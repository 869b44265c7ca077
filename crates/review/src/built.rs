//! Tells what a build of Flux or Argo CD knows in terms of applications and objects, and not of the
//! records and marks in which a plan has it.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{IdParts, ResourceId};
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::{Change, Class, Effect};
use countersign_manifest::document::json::{list, text};
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::built::marks::{self, Cause};
use countersign_plan::built::records::{
    self, APPLICATION_KINDS, Record, UnknownCause, downloads_only_in,
};
use countersign_plan::check;
use serde_json::Value;

use super::change::ChangeItem;
use super::span::{Line, MAX_NAMES, Span, comma_list};
use super::{Detail, unbuilt};
use crate::verb::Verb;

/// What happens to an object, if that is not what its diff shows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Story {
    /// It is an application whose effect is unknown.
    UnknownEffect,
    /// It leaves Git and stays in the cluster.
    LeftBehind,
    /// A controller may delete it.
    AtRisk {
        /// Why.
        cause: Cause,
        /// The application that the cause is about.
        owner: String,
        /// The application that has the object afterwards.
        new_owner: String,
    },
}

fn record_of(effect: &Effect, change: &Change) -> Option<Record> {
    Record::of(&change.id).filter(|_| check::of(&effect.target).has_built_files(&effect.target))
}

/// Whether a change only binds the inputs of a build. Notes tell of those.
pub(super) fn is_bookkeeping(effect: &Effect, change: &Change) -> bool {
    matches!(
        record_of(effect, change),
        Some(Record::BuildInputs | Record::RemoteSources | Record::UnusedValues)
    )
}

/// Whether the text of a change would mislead: that of a record, or of an object that is only
/// missing from a build.
pub(super) fn has_no_text(effect: &Effect, change: &Change) -> bool {
    record_of(effect, change).is_some()
        || (effect.target.is_entry_point()
            && Cause::of(&change.before).is_some_and(Cause::lacks_build))
}

fn id_of(kind: &str, namespace: &str, name: &str) -> ResourceId {
    let [group, kind, namespace, name] = ["", kind, namespace, name].map(str::to_owned);
    IdParts { group, kind, namespace, name }.into()
}

/// What a record is about.
fn application_of(record: &ResourceId) -> Span {
    match record.name.as_str() {
        "the.entry.point" => Span::text("the entry point"),
        "chart" => Span::text("the chart"),
        name => records::application_of(record).map_or_else(
            || Span::name(name),
            |id| {
                // The name of the record goes on with the cluster.
                let name = id.name.rsplit_once(".in.").map_or(id.name.as_str(), |(name, _)| name);
                Span::Object(id_of(&id.kind, &id.namespace, name))
            },
        ),
    }
}

/// An application as a mark or a reason names it, `Kind namespace/name`.
fn parse_application(text: &str) -> Option<ResourceId> {
    let (kind, rest) = text.split_once(' ')?;
    let (namespace, name) = rest.split_once('/')?;
    APPLICATION_KINDS
        .contains(&kind)
        .then(|| id_of(kind, namespace, name.split(' ').next().unwrap_or(name)))
}

/// The object that an error of a plan names as `Kind namespace/name` or `Kind name`.
pub(super) fn parse_subject(text: &str) -> Option<ResourceId> {
    let (kind, rest) = text.split_once(' ').filter(|_| text.starts_with(char::is_uppercase))?;
    let (namespace, name) = rest.split_once('/').unwrap_or(("", rest));
    parse_application(text).or_else(|| Some(id_of(kind, namespace, name)))
}

/// Whether objects of this kind deploy others.
pub(super) fn is_application(id: &ResourceId) -> bool {
    APPLICATION_KINDS.contains(&id.kind.as_str())
}

/// The application that a mark names.
pub(super) fn name_application(text: &str) -> Span {
    parse_application(text).map_or_else(|| Span::text("the entry point"), Span::Object)
}

/// Makes an item about the object or application that its record or marks are about.
pub(super) fn retell(item: &mut ChangeItem, plan: &PlanDocument, change: &Change) {
    let effect = &plan.effect;
    item.id = records::subject_of(change, effect);
    if !effect.target.is_entry_point() {
        return;
    }
    let record: &Value = if change.after.is_null() { &change.before } else { &change.after };
    match (Record::of(&change.id), Cause::of(&change.before)) {
        (Some(Record::UnknownEffect), _) => {
            let application = BuildGap::of(&change.before, &change.after).application;
            item.id = parse_application(application)
                .unwrap_or_else(|| id_of("Folder", "", effect.target.folder().unwrap_or_default()));
            (item.story, item.verb) = (Some(Story::UnknownEffect), Verb::Unbuilt);
            // The target of a removed environment would otherwise ask for this with every change.
            if UnknownCause::of(&change.after) == Some(UnknownCause::MissingTargetValues) {
                let target = &plan.proposal.target;
                item.notes.push(vec![Span::text(format!(
                    "If nothing deploys it any more, remove target {target} from countersign.toml, in a pull request of its own."
                ))]);
            }
        }
        (Some(Record::Ownership), _) => {
            item.id = match text(record, "/leftBehind").split(' ').collect::<Vec<_>>().as_slice() {
                [kind, name] => id_of(kind, "", name),
                [kind, namespace, name] => id_of(kind, namespace, name),
                _ => change.id.clone(),
            };
            (item.story, item.verb) = (Some(Story::LeftBehind), Verb::Leave);
            // A record has a reason for each owner.
            let mut reasons = Vec::from_iter(text(record, "/reason").split("; "));
            reasons.dedup();
            item.notes.push(vec![Span::text("Kept because "), Span::prose(reasons.join("; "))]);
        }
        (None, Some(cause)) => {
            let cause = if unbuilt::is_unbuilt(effect, change) { Cause::Unbuilt } else { cause };
            let [owner, new_owner] =
                [&change.before, &change.after].map(|side| marks::owner(side).to_owned());
            // An application is harmless by itself, but its objects go with it.
            if item.class > Class::Mutating || is_application(&item.id) {
                item.notes.extend(way_on(cause, &owner, effect.target.is_flux()));
            }
            if cause == Cause::Unbuilt {
                unbuilt::retell(item);
            }
            item.verb = match cause {
                Cause::Moved => Verb::Move,
                Cause::RootMissing => Verb::Unbuilt,
                Cause::GuardTooLate | Cause::RootSwitched | Cause::Unbuilt => item.verb,
                _ if change.after.is_null() => item.verb,
                Cause::Shared
                | Cause::OwnerRecreated
                | Cause::Reinstalled
                | Cause::ChartRenamed
                | Cause::OtherCluster => Verb::Recreate,
            };
            item.story = Some(Story::AtRisk { cause, owner, new_owner });
        }
        (Some(Record::BuildInputs | Record::RemoteSources | Record::UnusedValues), _)
        | (None, None) => {}
    }
}

/// The requests in which the same change deletes nothing.
fn way_on(cause: Cause, owner: &str, is_flux: bool) -> Option<Line> {
    const FLUX_GUARD: &str = "kustomize.toolkit.fluxcd.io/prune: disabled";
    const ARGO_GUARD: &str = "argocd.argoproj.io/sync-options: Prune=false,Delete=false";
    let annotate =
        |guard: &str| vec![Span::text("give it the annotation "), Span::Command(guard.into())];
    let guard = match owner.split(' ').next().unwrap_or_default() {
        "Kustomization" => annotate(FLUX_GUARD),
        "HelmRelease" => annotate("helm.sh/resource-policy: keep"),
        "ResourceSet" => annotate("fluxcd.controlplane.io/prune: disabled"),
        "Application" => annotate(ARGO_GUARD),
        "ApplicationSet" => vec![
            Span::text("give the old set "),
            Span::Command("syncPolicy.preserveResourcesOnDeletion: true".into()),
        ],
        _ => annotate(if is_flux { FLUX_GUARD } else { ARGO_GUARD }),
    };
    let (first, then) = match cause {
        Cause::Moved => (guard, "move it; (3) once the new owner has it, take that away again."),
        Cause::Shared => (
            guard,
            "take it from the one owner; (3) once the other has synced, take that away again.",
        ),
        Cause::Reinstalled => (guard, "rename or move the release."),
        Cause::ChartRenamed => {
            let setting = Span::Command("upgrade.chartNameChangeStrategy: InPlaceUpdate".into());
            (
                vec![Span::text("give the HelmRelease "), setting],
                "rename the chart, if it keeps the immutable fields such as selectors.",
            )
        }
        Cause::GuardTooLate => (vec![Span::text("only turn pruning off")], "remove the object."),
        Cause::RootSwitched | Cause::RootMissing => (
            vec![Span::text("copy all that must stay to the new place")],
            "point the root at it; (3) point this target at it, and remove the old one.",
        ),
        // The note is with the application that moves or the whole plan, or there is no such order.
        Cause::OwnerRecreated | Cause::OtherCluster | Cause::Unbuilt => return None,
    };
    let start = vec![Span::text("Safe order, with a pull request for each step: (1) ")];
    let end = Span::text(format!(", and wait until the cluster has that; (2) {then}"));
    Some([start, first, vec![end]].concat())
}

/// The start of a sentence about `objects`, which all have this story, verb and class.
pub(super) fn action(story: &Story, verb: Verb, class: Class, objects: &Line) -> Line {
    let around = |start: &str, end: Line| [vec![Span::text(start)], objects.clone(), end].concat();
    let (cause, owner, new_owner) = match story {
        Story::UnknownEffect => return around("Changes the sources of ", Vec::new()),
        Story::LeftBehind => return around("Leaves ", vec![Span::text(" behind")]),
        Story::AtRisk { cause, owner, new_owner } => (cause, owner, name_application(new_owner)),
    };
    let (owner_name, owner) = (owner, name_application(owner));
    match cause {
        Cause::Moved => {
            around("Moves ", vec![Span::text(" from "), owner, Span::text(" to "), new_owner])
        }
        Cause::Reinstalled | Cause::ChartRenamed | Cause::OtherCluster
            if verb == Verb::Recreate =>
        {
            around("Deletes and recreates ", vec![Span::text(" of "), owner])
        }
        Cause::Unbuilt => unbuilt::sentence(owner_name, objects.clone(), class),
        Cause::RootMissing => {
            around("Removes the controller's root directory, so it stops updating ", Vec::new())
        }
        Cause::RootSwitched => around("Deletes ", Vec::new()),
        Cause::Shared
        | Cause::OwnerRecreated
        | Cause::GuardTooLate
        | Cause::Reinstalled
        | Cause::ChartRenamed
        | Cause::OtherCluster => around("May delete ", vec![Span::text(" of "), owner]),
    }
}

fn changes_of(effect: &Effect, kind: Record) -> impl Iterator<Item = &Change> {
    effect.changes.iter().filter(move |change| record_of(effect, change) == Some(kind))
}

/// The sentence about a plan that changes nothing but such records.
pub(super) fn lead(effect: &Effect) -> Option<Line> {
    let records = effect.changes.iter().filter(|change| is_bookkeeping(effect, change));
    let applications: Vec<Span> = records.map(|change| application_of(&change.id)).collect();
    let first = applications.first()?;
    let mut line = vec![Span::text("Changes the inputs of "), first.clone()];
    if applications.iter().any(|other| other != first) {
        line.push(Span::text(" and others"));
    }
    line.push(Span::text(match changes_of(effect, Record::BuildInputs).next() {
        Some(_) => {
            ": no rendered object changes. The result also depends on the cluster, so read the diff."
        }
        None => ": no rendered object changes.",
    }));
    Some(line)
}

/// Another version of something that a build downloads.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct VersionStep<'e> {
    /// `chart`, or `source` if it may be something else.
    pub(super) noun: &'static str,
    pub(super) name: &'e str,
    pub(super) old: &'e str,
    pub(super) new: &'e str,
}

/// The downloads whose versions change, whether or not they were fetched.
pub(super) fn version_steps(effect: &Effect) -> Vec<VersionStep<'_>> {
    let mut steps = Vec::new();
    for change in
        changes_of(effect, Record::RemoteSources).chain(changes_of(effect, Record::UnknownEffect))
    {
        let earlier = versions(&change.before, &change.after);
        for (source, new) in versions(&change.after, &change.before) {
            let Some(old) = earlier.get(source).copied().filter(|old| *old != new) else {
                continue;
            };
            let is_chart = source.contains(' ')
                || change.id.name.starts_with("helmrelease.")
                || (source.starts_with("oci://") && !may_hold_manifests(source, change, effect));
            let noun = if is_chart { "chart" } else { "source" };
            let name = source.rsplit(['/', ' ']).next().unwrap_or_default();
            let [old, new] = tags_beside_digests([old, new], effect).unwrap_or([old, new]);
            steps.push(VersionStep { noun, name, old, new });
        }
    }
    steps
}

/// The old and the new tag of an OCIRepository that pins both to these digests.
fn tags_beside_digests<'e>(digests: [&str; 2], effect: &'e Effect) -> Option<[&'e str; 2]> {
    let mut sources = effect.changes.iter().filter(|change| change.id.kind == "OCIRepository");
    sources.find_map(|source| {
        let both = |field| [&source.before, &source.after].map(|side| text(side, field));
        let [old, new] = both("/spec/ref/tag");
        (both("/spec/ref/digest") == digests && old != new).then_some([old, new])
    })
}

/// Whether a controller pulls an address of a registry itself. Any other is pulled for Helm.
fn may_hold_manifests(url: &str, record: &Change, effect: &Effect) -> bool {
    let mut sources = effect.changes.iter().flat_map(|change| {
        list(&change.after, "/spec/sources").iter().chain(change.after.pointer("/spec/source"))
    });
    record.id.name.starts_with("kustomization.")
        || sources.any(|source| text(source, "/repoURL").starts_with(url))
}

/// The version of each download that one side of a record lacks, or that only this side has.
fn versions<'r>(side: &'r Value, other: &'r Value) -> BTreeMap<&'r str, &'r str> {
    let gap = BuildGap::of_side(side);
    let names: Vec<&str> = if gap.reason.is_empty() {
        downloads_only_in(side, other).into_iter().map(|(name, _)| name.as_str()).collect()
    } else {
        gap.missing_downloads()
    };
    // A download is named by a URL, and then perhaps a chart and a version.
    names.into_iter().filter_map(|name| name.rsplit_once(' ')).collect_map()
}

/// What was not built, and what is downloaded anew.
pub(super) fn notes(effect: &Effect, detail: Detail) -> Vec<Line> {
    let mut users: BTreeMap<(&String, &str), Vec<Span>> = BTreeMap::new();
    for change in changes_of(effect, Record::RemoteSources) {
        for (name, download) in downloads_only_in(&change.after, &change.before) {
            let download = (name, text(download, "/digest"));
            users.entry(download).or_default().push(application_of(&change.id));
        }
    }
    let mut notes = Vec::new();
    let most = detail.limit(MAX_NAMES);
    for ((name, digest), applications) in users.iter().take(most) {
        // Its name is a URL, and then perhaps a chart and a version.
        let mut line = vec![Span::text("Downloads")];
        line.extend(name.split(' ').flat_map(|word| [Span::text(" "), Span::name(word)]));
        if detail == Detail::Full {
            line.extend([Span::text(" as "), Span::name(*digest)]);
        }
        line.push(Span::text(" for "));
        line.extend(comma_list(applications, detail, Span::clone));
        line.push(Span::text("."));
        notes.push(line);
    }
    if let more @ 1.. = users.len().saturating_sub(most) {
        notes.push(vec![Span::text(format!("and {more} more downloads."))]);
    }
    notes
}

/// Which builds depend on the cluster. The plan does not say on what.
pub(super) fn cluster_values_note(effect: &Effect, detail: Detail) -> Option<Line> {
    let conditional = changes_of(effect, Record::BuildInputs);
    let conditional: Vec<Span> = conditional.map(|change| application_of(&change.id)).collect();
    if conditional.is_empty() {
        return None;
    }
    let mut line = vec![Span::text(
        "Rendered without values that only the cluster has, so the deployed objects may differ: ",
    )];
    line.extend(comma_list(&conditional, detail, Span::clone));
    line.push(Span::text("."));
    Some(line)
}
