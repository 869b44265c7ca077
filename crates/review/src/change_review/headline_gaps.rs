//! What the first line of a review says about the parts that were not rendered.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::PlanWarningCause;
use countersign_manifest::kustomization::split;
use countersign_manifest::object::is_manifest_name;
use countersign_plan::check;

use super::ChangeContext;
use super::edits::Edit;
use super::file_diffs::count_files;
use super::headline::has_warning;
use super::headline_width::{MAX_COLUMNS, width};
use super::new_versions::replaced_value;
use super::opening::plans_where;
use super::places::{Places, PlanSet};
use super::plan_changes::PlanChanges;
use super::unread::{has_unknown_set, only_has_conflicts, only_lacks_variables, repairs_build};
use crate::span::{Line, Span, comma_list};
use crate::{Detail, labels};

const CONFLICT: &str = "An object is defined twice";

/// ` Edits staging/.`, if only the path of an edit that was not rendered tells of that environment.
pub(super) fn unrendered_environments(
    edits: &[Edit],
    places: &Places,
    context: ChangeContext<'_>,
) -> Line {
    let unrendered = edits.iter().filter(|edit| !edit.is_rendered());
    let mut folders = BTreeSet::new();
    for path in unrendered.map(|edit| edit.path.as_str()) {
        // Other files in a directory `test` are tests.
        let is_settings = is_manifest_name(path) || path.contains(".tf") || path.ends_with(".hcl");
        folders.extend(split(path).0.split('/').filter(|name| *name != "test" || is_settings));
    }
    let mut names = context.environment_folders.to_vec();
    names.retain(|name| folders.contains(name) && !places.has_environment(name));
    if names.is_empty() {
        return Line::new();
    }
    let names = comma_list(&names, Detail::Folded, |name| Span::name(format!("{name}/")));
    [vec![Span::text(" Edits ")], names, vec![Span::text(".")]].concat()
}

/// It names the places that only a gap reaches, because no row has them.
pub(super) fn gap_sentence(
    plans: &[PlanChanges<'_>],
    told: &PlanSet,
    places: &Places,
    context: ChangeContext<'_>,
) -> Line {
    let unread = plans_where(plans, |plan| plan.first_unread.is_some());
    let cause = if are_conflicts(plans, context) { CONFLICT } else { "A part was not rendered" };
    let has_room = !places.is_brief || places.reach_production(&unread);
    if has_room && !places.besides(&unread, told).is_empty() {
        let start = vec![Span::text(format!(" {cause}"))];
        return [start, places.in_sentence(&unread), vec![Span::text(".")]].concat();
    }
    let lack_variables = plans_where(plans, |plan| only_lacks_variables(&plan.page.plan.effect));
    if !unread.is_empty() && unread == lack_variables && context.unplanned_edits.is_empty() {
        let mut records = plans.iter().flat_map(|plan| plan.page.plan.effect.gap_records());
        let is_old =
            records.all(|record| record.before.get("reason") == record.after.get("reason"));
        let since = if is_old { ", as before" } else { "" };
        return vec![Span::text(format!(" A variable is not set{since}."))];
    }
    match context.gap_summary {
        Some(summary) => vec![Span::text(format!(" {summary}"))],
        None if unread.is_empty() => Line::new(),
        None => vec![Span::text(format!(" {cause}."))],
    }
}

/// Whether there are gaps, and each is only an object with several definitions.
fn are_conflicts(plans: &[PlanChanges<'_>], context: ChangeContext<'_>) -> bool {
    let mut unread = plans.iter().filter(|plan| plan.first_unread.is_some()).peekable();
    context.unplanned_edits.is_empty()
        && unread.peek().is_some()
        && unread.all(|plan| only_has_conflicts(&plan.page.plan.effect))
}

/// `Changes tag 1.4 -> 1.5 in prod. Not rendered: effect unknown.`, where only diffs follow.
pub(super) fn unrendered_edits(
    plans: &[PlanChanges<'_>],
    edits: &[Edit],
    places: &Places,
    context: ChangeContext<'_>,
) -> Option<Line> {
    let unread = plans_where(plans, |plan| plan.first_unread.is_some());
    if (unread.is_empty() && context.gap_summary.is_none()) || edits.iter().all(Edit::is_rendered) {
        return None;
    }
    let mut place = places.in_sentence(&unread);
    // Each of several files may be for another place, or for none.
    let is_doubtful =
        edits.len() > 1 || plans.iter().any(|plan| has_unknown_set(&plan.page.plan.effect));
    if is_doubtful && !place.is_empty() {
        place.insert(0, Span::text(", perhaps"));
    }
    let is_only_layout = changes_only_layout(edits, context);
    let repaired = plans_where(plans, |plan| repairs_build(&plan.page.plan.effect));
    let start = if is_only_layout {
        "Changes only comments or layout of "
    } else if only_deletes_files(edits, context) {
        "Deletes "
    } else {
        "Changes "
    };
    let count_all = count_files(edits, |_| true);
    let count_unrendered = count_files(edits, |edit| !edit.is_rendered());
    let end = match (count_unrendered < count_all, is_only_layout) {
        _ if are_conflicts(plans, context) => format!(". {CONFLICT}: effect unknown."),
        (true, true) => format!(". {count_unrendered} not rendered."),
        (true, false) => format!(". {count_unrendered} not rendered: effect unknown."),
        (false, true) => ". Not rendered.".to_owned(),
        (false, false) if !unread.is_empty() && unread == repaired => {
            ". Repairs the build: effect unknown.".to_owned()
        }
        (false, false) if has_warning(plans, PlanWarningCause::RefusedValues) => {
            ". Helm refuses a release, as before.".to_owned()
        }
        (false, false) => ". Not rendered: effect unknown.".to_owned(),
    };
    let sentence = |what: Line| {
        [vec![Span::text(start)], what, place.clone(), vec![Span::text(end.as_str())]].concat()
    };
    let mut candidates = Vec::from_iter(
        replaced_value(edits).filter(|_| !is_only_layout && count_unrendered == count_all),
    );
    if let [only] = edits {
        candidates
            .extend([only.path.as_str(), split(&only.path).1].map(|name| vec![Span::name(name)]));
    }
    let fitting = candidates.into_iter().map(sentence).find(|line| width(line) <= MAX_COLUMNS);
    let count = labels::count(count_all as u64, "source file");
    Some(fitting.unwrap_or_else(|| sentence(vec![Span::text(count)])))
}

/// Whether there are edits, and all of them change only comments and layout.
pub(super) fn changes_only_layout(edits: &[Edit], context: ChangeContext<'_>) -> bool {
    let mut paths = context.sources.iter().chain(edits.iter().map(|edit| &edit.path)).peekable();
    paths.peek().is_some() && paths.all(|path| context.is_layout_edit(path))
}

fn only_deletes_files(edits: &[Edit], context: ChangeContext<'_>) -> bool {
    edits.iter().all(Edit::deletes_file) && are_all_sources(edits, context)
}

fn only_moves_files(edits: &[Edit], context: ChangeContext<'_>) -> bool {
    let [old, new] = [false, true].map(|is_new| {
        let contents = edits.iter().filter_map(|edit| edit.content.as_ref());
        BTreeSet::from_iter(contents.filter(|one| one.is_new == is_new).map(|one| one.digest))
    });
    context.undeployed_edits.is_empty()
        && !old.is_empty()
        && old == new
        && old.len() * 2 == edits.len()
        && are_all_sources(edits, context)
}

fn are_all_sources(edits: &[Edit], context: ChangeContext<'_>) -> bool {
    let shown = BTreeSet::from_iter(edits.iter().map(|edit| &edit.path));
    context.sources.iter().all(|path| shown.contains(path))
}

fn is_of_cluster(plan: &PlanChanges<'_>) -> bool {
    check::of(&plan.page.plan.effect.target).writes_objects()
}

/// Never claims that nothing changes if a part was not read.
pub(super) fn without_rows(
    plans: &[PlanChanges<'_>],
    edits: &[Edit],
    context: ChangeContext<'_>,
) -> Line {
    let subject = Span::explanation(context.subject);
    if let Some(name) = plans.iter().find_map(|plan| plan.first_unread.clone()) {
        return vec![
            Span::text("The effect is unknown: "),
            name,
            Span::text(" could not be rendered."),
        ];
    }
    if let Some(summary) = context.gap_summary {
        if !plans.is_empty() || !context.rendered_paths.is_empty() {
            return vec![Span::text(format!("No rendered object shows an effect. {summary}"))];
        }
        return vec![Span::text("No review of "), subject, Span::text(format!(". {summary}"))];
    }
    let has_noise =
        plans.iter().flat_map(|plan| &plan.objects).any(|object| !object.omitted.is_empty());
    let has_varying_values =
        plans.iter().flat_map(|plan| &plan.objects).any(|object| object.has_varying_values);
    if has_varying_values && !has_noise {
        return vec![Span::text("No value that can be compared changes.")];
    }
    match (has_noise, plans.is_empty()) {
        (true, _) => {
            vec![Span::text("Only version labels, checksums, defaults or empty fields change.")]
        }
        (false, true) => vec![Span::text("No object changes in "), subject, Span::text(".")],
        (false, false) if edits.is_empty() && plans.iter().all(is_of_cluster) => {
            vec![Span::text("Changes no object, and records what the cluster has as applied.")]
        }
        (false, false) if changes_only_layout(edits, context) => {
            vec![Span::text("Changes only comments or layout, and no rendered object.")]
        }
        (false, false) if only_moves_files(edits, context) => {
            vec![Span::text("Only moves files, and changes no rendered object.")]
        }
        (false, false) => vec![Span::text("No rendered object shows what the edits do.")],
    }
}
