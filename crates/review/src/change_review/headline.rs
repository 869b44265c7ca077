//! The first line of a review: the worst or main thing that happens, and where.

use std::collections::BTreeSet;

use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::PlanWarningCause;
use countersign_project::config::is_production;

use super::edits::Edit;
use super::headline_gaps::{gap_sentence, unrendered_edits, unrendered_environments, without_rows};
use super::headline_width::{
    MAX_COLUMNS, capitalize, first_sentence, short_alarm, shorten_names, width, without_groups,
    without_namespaces,
};
use super::new_versions::{beside_alarm, chart_upgrade, new_images, shared_value};
use super::object::{ObjectChange, Restart};
use super::opening::{Opening, about_one, danger, plans_where};
use super::places::{Placed, Places, PlanSet};
use super::plan_changes::PlanChanges;
use super::releases::{release_label, release_name};
use super::rows::Entry;
use super::unread::{
    fails_only_in_new_applications, repairs_build, repairs_entry_point, was_broken_before,
};
use super::{ChangeContext, ChangeReview};
use crate::span::{Line, Span, plain};
use crate::verb::Verb;
use crate::{Detail, labels};

/// The start of a review. It begins with our own words, never with a name.
#[derive(Debug, Default)]
pub(crate) struct Headline {
    /// `DATA-LOSS` and the like, if the change is dangerous.
    pub(crate) alarm: Option<String>,
    /// Goes on from the alarm.
    pub(crate) line: Line,
    /// Why the change will not apply.
    pub(crate) errors: Vec<Placed<Line>>,
}

/// The first line of a review, as plain text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lead {
    /// Whether it begins with an alarm, such as `DATA-LOSS`.
    pub is_dangerous: bool,
    /// What happens. Sanitized, and masked if its review is.
    pub sentence: String,
}

impl ChangeReview<'_> {
    /// The first line, with the first error if the change will not apply.
    pub fn lead(&self) -> Lead {
        let Headline { alarm, line, errors } = &self.headline;
        let mut sentence = alarm.clone().unwrap_or_default() + &plain(line, Detail::Folded);
        if let Some(error) = errors.first() {
            sentence = format!("{sentence} {}", plain(&error.line(), Detail::Folded));
        }
        Lead { is_dangerous: alarm.is_some(), sentence }
    }
}

pub(crate) fn headline(
    plans: &[PlanChanges<'_>],
    entries: &[Entry<'_>],
    edits: &[Edit],
    places: &Places,
    context: ChangeContext<'_>,
) -> Headline {
    let mut headline = compose(plans, entries, edits, places, context);
    let room = MAX_COLUMNS.saturating_sub(headline.alarm.as_ref().map_or(0, String::len));
    if width(&headline.line) > room {
        headline = compose(plans, entries, edits, &places.briefly(), context);
    }
    shorten_names(&mut headline.line, room);
    headline
}

fn compose(
    plans: &[PlanChanges<'_>],
    entries: &[Entry<'_>],
    edits: &[Edit],
    places: &Places,
    context: ChangeContext<'_>,
) -> Headline {
    let mut entries: Vec<&Entry<'_>> =
        entries.iter().filter(|entry| !entry.first.description.is_silent()).collect();
    let mut errors = places.merge(plans.iter().map(|plan| plan.errors.clone()));
    let broken = plans_where(plans, |plan| plan.page.plan.effect.is_broken());
    if !broken.is_empty() {
        let messages = context.renderer_messages.iter();
        errors.extend(messages.map(|message| {
            // Without a lead it would read as a part of the last error.
            Placed::everywhere(vec![Span::text("Not rendered: "), Span::prose(message)])
        }));
        if entries.iter().any(|entry| entry.first.has_effect() && !entry.plans.is_disjoint(&broken))
        {
            let caveat =
                "The rows of an application take effect only once it and its dependencies build.";
            errors.push(Placed::everywhere(vec![Span::text(caveat)]));
        }
        let mut line = places.in_sentence(&broken);
        let repaired = plans_where(plans, |plan| repairs_entry_point(&plan.page.plan.effect));
        let added =
            plans_where(plans, |plan| fails_only_in_new_applications(&plan.page.plan.effect));
        let failed = plans_where(plans, |plan| was_broken_before(&plan.page.plan.effect));
        line.push(Span::text(if broken.is_subset(&repaired) {
            ": the build gets further, but still fails."
        } else if broken.is_subset(&added) {
            ": a new application does not build."
        } else if broken.is_subset(&failed) {
            ": the build failed before, and has a new error."
        } else if broken.is_subset(&plans_where(plans, |plan| plan.lacks_old_side)) {
            ": a build fails, and a part was not rendered before the change."
        } else {
            ": the change breaks the build."
        }));
        line.extend(also_changes(&entries, &broken, places));
        return Headline { alarm: Some("BROKEN".to_owned()), line, errors };
    }

    // Who signs has to accept all that counts as new, and so gets its alarm.
    if !context.shows_sources {
        let one_sided = plans_where(plans, |plan| plan.lacks_old_side);
        let (mut seem_new, compared): (Vec<&Entry<'_>>, Vec<_>) =
            entries.iter().partition(|entry| {
                entry.first.description.verb == Verb::Create && entry.plans.is_subset(&one_sided)
            });
        let has_uncompared = !seem_new.is_empty() || plans.iter().any(|plan| plan.uncompared > 0);
        if errors.is_empty() && has_uncompared && count_dangerous(&compared) == 0 {
            let line = not_compared(plans, &seem_new, &compared, edits, places);
            return Headline { line, ..Headline::default() };
        }
        // Beside an error, they would be counted as changes.
        seem_new.retain(|entry| errors.is_empty() || entry.first.is_refused);
        entries = [compared, seem_new].concat();
    }

    let (alarm, opening) = match danger(plans, &entries, errors.len()) {
        Some((word, opening)) => (Some(word), Some(opening)),
        None => (None, harmless_opening(plans, &entries, edits)),
    };
    errors.extend(caveat_beside_errors(plans, &entries).map(Placed::everywhere));
    let Some(opening) = opening else {
        if context.broken_files > 0 {
            let files = labels::count(context.broken_files as u64, "manifest");
            let line = vec![Span::text(format!(": {files} cannot be read after the change."))];
            return Headline { alarm: Some("BROKEN".to_owned()), line, errors };
        }
        let line = unrendered_edits(plans, edits, places, context)
            .unwrap_or_else(|| without_rows(plans, edits, context));
        return Headline { line, ..Headline::default() };
    };
    let mut gap = unrendered_environments(edits, places, context);
    gap.extend(gap_sentence(plans, &(&plans_of(&entries) | &opening.plans), places, context));
    if gap.is_empty() {
        gap.extend(refused_release(plans).or_else(|| unreleased_chart(plans)).map(Span::text));
    }
    if gap.is_empty() && is_only_as_written(plans, &entries) {
        gap.push(Span::text(" No build shows that."));
    }
    if alarm.is_none() {
        gap.splice(..0, restrictions(&entries));
    }
    let room = MAX_COLUMNS.saturating_sub(alarm.as_ref().map_or(0, String::len) + width(&gap));
    let untold = Untold::count(&entries, &opening.told);
    let others = untold.sentence().map(|count| vec![Span::text(count)]);
    let count_width = others.as_deref().map_or(0, width);
    let reserved = if alarm.is_some() { 0 } else { count_width };
    let mut line = first_sentence(&opening, alarm.is_some(), places, room.saturating_sub(reserved));
    let mut reach = also_changes(&entries, &opening.plans, places);
    let may_hide_production =
        context.environments_are_guessed && !places.reach_production(&plans_of(&entries));
    if may_hide_production {
        reach.extend(production_namespace(&entries, &line));
    }
    let restarts =
        restarts(plans, &entries).filter(|_| errors.is_empty()).map(|text| vec![Span::text(text)]);

    if let Some(word) = &alarm
        && width(&line) + width(&reach) > room
    {
        let unread = plans_where(plans, |plan| plan.first_unread.is_some());
        let room = MAX_COLUMNS.saturating_sub(word.len());
        let within = |room| short_alarm(&opening, &plans_of(&entries), &unread, places, room);
        let mut line = within(room);
        if may_hide_production && !production_namespace(&entries, &line).is_empty() {
            let reach = " Reaches production.";
            line = [within(room.saturating_sub(reach.len())), vec![Span::text(reach)]].concat();
        }
        let more = untold.dangers();
        if untold.dangerous > 0 && width(&line) + width(&more) <= room {
            line.extend(more);
        }
        return Headline { alarm, line, errors };
    }

    // These are added as far as they fit.
    let sentences = if alarm.is_some() {
        line.extend(reach);
        if width(&line) + count_width > room {
            line = without_groups(line);
        }
        let left = room.saturating_sub(width(&line));
        let upgrade = chart_upgrade(plans, &entries, edits)
            .or_else(|| new_images(&entries).filter(|_| untold.dangerous == 0));
        let upgrade_in =
            |room| upgrade.as_ref().map(|one| beside_alarm(capitalize(one.action.clone()), room));
        let upgrade_width = upgrade_in(left).as_deref().map_or(0, width);
        // Beside a danger, other dangers matter more than a version, and that more than the rest.
        if untold.dangerous > 0 && upgrade_width + count_width > left {
            let more = untold.dangers();
            let upgrade = upgrade_in(left.saturating_sub(width(&more)));
            vec![Some(more), upgrade]
        } else {
            vec![upgrade_in(left), others, restarts]
        }
    } else {
        // Without one of these two, a part of the change would pass for all of it.
        let needed = if reach.is_empty() { count_width } else { width(&reach) };
        let names_one_of_several = opening.brief_action.is_some() && entries.len() > 1;
        let mut shortest = without_namespaces(&line);
        shorten_names(&mut shortest, room);
        let is_too_long = places.is_brief && width(&shortest) > room;
        if is_too_long || ((needed > 0 || names_one_of_several) && width(&line) + needed > room) {
            line = count_of_changes(&entries, places);
            if may_hide_production {
                line.extend(production_namespace(&entries, &line));
            }
            vec![restarts]
        } else {
            line.extend(reach);
            let wanted = count_width + restarts.as_deref().map_or(0, width);
            let shorter = without_namespaces(&line);
            if width(&line) + wanted > room && width(&shorter) + wanted <= room {
                line = shorter;
            }
            let left = room.saturating_sub(width(&line) + count_width);
            vec![restarts.filter(|restarts| width(restarts) <= left), others]
        }
    };
    for sentence in sentences.into_iter().flatten() {
        if width(&line) + width(&sentence) <= room {
            line.extend(sentence);
        }
    }
    line.extend(gap);
    Headline { alarm, line, errors }
}

/// ` Check 2 restrictions.` They raise no alarm, but approvers acknowledge them as an outage.
fn restrictions(entries: &[&Entry<'_>]) -> Option<Span> {
    let count = entries.iter().filter(|entry| entry.first.description.risk.is_precaution).count();
    (count > 0)
        .then(|| Span::text(format!(" Check {}.", labels::count(count as u64, "restriction"))))
}

/// A controller tries all objects of an application in a dry run before it applies the first.
fn caveat_beside_errors(plans: &[PlanChanges<'_>], entries: &[&Entry<'_>]) -> Option<Line> {
    let refused = plans_where(plans, |plan| {
        plan.page.plan.effect.target.is_entry_point()
            && plan.objects.iter().any(|object| object.is_refused)
    });
    let mut others = entries.iter().filter(|entry| !entry.first.is_refused);
    let caveat =
        "An error can keep Flux or Argo CD from applying the other rows of its application.";
    others
        .any(|entry| entry.first.has_effect() && !entry.plans.is_disjoint(&refused))
        .then(|| vec![Span::text(caveat)])
}

/// Whether all objects are read from files that may be patches or samples, or that an overlay overrides.
fn is_only_as_written(plans: &[PlanChanges<'_>], entries: &[&Entry<'_>]) -> bool {
    let of_files = plans_where(plans, |plan| {
        plan.page.plan.proposal.target.as_str() == edited_file::OTHER_FILES_TARGET
    });
    entries.iter().any(|entry| entry.first.has_effect()) && plans_of(entries).is_subset(&of_files)
}

fn count_dangerous(entries: &[&Entry<'_>]) -> usize {
    entries.iter().filter(|entry| entry.first.description.risk.is_dangerous()).count()
}

/// The headline if objects only seem to be created, because nothing shows what was deployed before.
fn not_compared(
    plans: &[PlanChanges<'_>],
    seem_new: &[&Entry<'_>],
    compared: &[&Entry<'_>],
    edits: &[Edit],
    places: &Places,
) -> Line {
    let with_gaps = plans_where(plans, |plan| plan.lacks_old_side || plan.first_unread.is_some());
    let start = if !compared.is_empty() {
        labels::count(compared.len() as u64, "known change")
    } else if with_gaps == plans_where(plans, |plan| repairs_build(&plan.page.plan.effect)) {
        "Repairs the build".to_owned()
    } else {
        "Effect unknown".to_owned()
    };
    let danger = match count_dangerous(seem_new) {
        0 => String::new(),
        1 => ", and 1 object is DANGEROUS IF NEW".to_owned(),
        count => format!(", and {count} objects are DANGEROUS IF NEW"),
    };
    // The known changes need not be where the gaps are.
    let first_places = if compared.is_empty() { with_gaps.clone() } else { plans_of(compared) };
    let gap_places = match with_gaps.is_subset(&first_places) {
        true => Line::new(),
        false => places.in_sentence(&with_gaps),
    };
    let end =
        [vec![Span::text(" A part is not compared")], gap_places, vec![Span::text(danger + ".")]]
            .concat();
    let room = MAX_COLUMNS.saturating_sub(width(&end));
    let named = harmless_opening(plans, compared, edits)
        .filter(|opening| Untold::count(compared, &opening.told).all == 0)
        .filter(|opening| opening.plans == first_places)
        .map(|opening| first_sentence(&opening, false, places, room))
        .filter(|line| width(line) <= room);
    let counted = || {
        [vec![Span::text(start)], places.in_sentence(&first_places), vec![Span::text(".")]].concat()
    };
    [named.unwrap_or_else(counted), end].concat()
}

/// The first sentence about a change that has no danger.
fn harmless_opening(
    plans: &[PlanChanges<'_>],
    entries: &[&Entry<'_>],
    edits: &[Edit],
) -> Option<Opening> {
    chart_upgrade(plans, entries, edits)
        .or_else(|| new_images(entries))
        .or_else(|| shared_value(entries))
        .or_else(|| about_one(main_change(entries), entries))
}

/// The position of the first entry that does not only follow another, as with a new checksum or Namespace.
fn main_change(entries: &[&Entry<'_>]) -> usize {
    let mut objects = entries.iter().map(|entry| entry.first);
    let position = objects.position(|object| {
        let only_restarts = object.description.restart != Restart::None;
        if object.description.verb == Verb::Create {
            return object.id.kind != "Namespace";
        }
        !(object.has_varying_values || only_restarts)
            || object.description.verb != Verb::Update
            || object.description.fields().next().is_some()
    });
    position.unwrap_or_default()
}

/// ` Reaches namespace shop-prod.`, where one cluster has all environments and `line` does not say so.
fn production_namespace(entries: &[&Entry<'_>], line: &[Span]) -> Line {
    let is_for_production = |namespace: &&str| {
        namespace.split('-').any(|word| word.parse().is_ok_and(|word| is_production(&word)))
    };
    let mut namespaces = entries.iter().map(|entry| entry.first.id.namespace.as_str());
    match namespaces.find(is_for_production) {
        Some(namespace) if !plain(line, Detail::Folded).contains(namespace) => {
            vec![Span::text(" Reaches namespace "), Span::name(namespace), Span::text(".")]
        }
        Some(_) | None => Line::new(),
    }
}

fn plans_of(entries: &[&Entry<'_>]) -> PlanSet {
    entries.iter().flat_map(|entry| &entry.plans).copied().collect()
}

/// ` Also changes dev and staging.`, if the change reaches more than the plans that are `told`.
fn also_changes(entries: &[&Entry<'_>], told: &PlanSet, places: &Places) -> Line {
    let others = places.besides(&plans_of(entries), told);
    if others.is_empty() {
        return others;
    }
    [vec![Span::text(" Also changes ")], others, vec![Span::text(".")]].concat()
}

/// `5 changes in prod and dev.`
fn count_of_changes(entries: &[&Entry<'_>], places: &Places) -> Line {
    let mut line = vec![Span::text(labels::count(entries.len() as u64, "change"))];
    line.extend(places.in_sentence(&plans_of(entries)));
    line.push(Span::text("."));
    line
}

/// The sentence about a release that Helm refuses, after the change or only before it.
fn refused_release(plans: &[PlanChanges<'_>]) -> Option<&'static str> {
    if has_warning(plans, PlanWarningCause::RefusedValues) {
        return Some(" Helm refuses a release.");
    }
    has_warning(plans, PlanWarningCause::RepairedValues).then_some(" Helm refused the old release.")
}

fn unreleased_chart(plans: &[PlanChanges<'_>]) -> Option<&'static str> {
    has_warning(plans, PlanWarningCause::UnreleasedChart).then_some(" A chart is not released yet.")
}

pub(super) fn has_warning(plans: &[PlanChanges<'_>], cause: PlanWarningCause) -> bool {
    let mut warnings = plans.iter().flat_map(|plan| &plan.page.plan.effect.warnings);
    warnings.any(|warning| warning.cause == cause)
}

/// ` 7 workloads restart; 2 have one pod and go down.`
fn restarts(plans: &[PlanChanges<'_>], entries: &[&Entry<'_>]) -> Option<String> {
    let count = |kinds: &[Restart]| {
        let restarted =
            entries.iter().filter(|entry| kinds.contains(&entry.first.description.restart));
        let copies = restarted.flat_map(|entry| entry.plans.iter().map(|plan| (&entry.id, plan)));
        copies.collect::<BTreeSet<_>>().len()
    };
    // The workloads of a release that Helm refuses stay as they are, or do not exist.
    let [singular, plural] =
        if refused_release(plans).is_some() { ["may restart"; 2] } else { ["restarts", "restart"] };
    Some(match (count(&[Restart::Rolling, Restart::OnlyPod]), count(&[Restart::OnlyPod])) {
        (0, _) => return None,
        (1, 0) => format!(" 1 workload {singular}."),
        (1, _) => format!(" 1 workload {singular}, with downtime."),
        (all, 0) => format!(" {all} workloads {plural}."),
        (all, down) => format!(" {all} workloads {plural}, {down} with downtime."),
    })
}

/// The changes that the opening does not tell of.
struct Untold {
    all: usize,
    dangerous: usize,
}

impl Untold {
    fn count(entries: &[&Entry<'_>], told: &BTreeSet<usize>) -> Self {
        let releases: BTreeSet<&str> =
            entries.iter().filter_map(|entry| release_label(&entry.first.change)).collect();
        // The values of a release and what they do to its objects are one change.
        let is_cause = |object: &ObjectChange| {
            object.description.verb == Verb::Update
                && !object.description.risk.is_dangerous()
                && object.description.fields().all(|field| field.path.as_str().contains("/values"))
                && release_name(&object.change).is_some_and(|name| releases.contains(name.as_str()))
        };
        let untold: Vec<&Entry<'_>> = (entries.iter().enumerate())
            .filter(|(position, entry)| !told.contains(position) && !is_cause(entry.first))
            .map(|(_, entry)| *entry)
            .collect();
        let dangerous = untold.iter().filter(|entry| entry.first.description.risk.is_alarm());
        Self { all: untold.len(), dangerous: dangerous.count() }
    }

    /// ` 2 more dangerous.`
    fn dangers(&self) -> Line {
        vec![Span::text(format!(" {} more dangerous.", self.dangerous))]
    }

    /// ` 6 more changes, 2 dangerous.`
    fn sentence(&self) -> Option<String> {
        let count = labels::count(self.all as u64, "more change");
        match (self.all, self.dangerous) {
            (0, _) => None,
            (_, 0) => Some(format!(" {count}.")),
            (_, dangerous) => Some(format!(" {count}, {dangerous} dangerous.")),
        }
    }
}
