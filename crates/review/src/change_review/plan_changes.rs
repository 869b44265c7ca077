//! Takes from one plan all that the review of a change tells.

use std::collections::HashSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file::OTHER_FILES_TARGET;
use countersign_manifest::document::effect::{Class, Effect, Flag};
use countersign_manifest::parallel;
use countersign_manifest::placeholder::{UNKNOWN_VALUE, VARYING_VALUE};

use super::describer::Describer;
use super::edits::{self, Edit};
use super::findings::{self, PolicyFinding};
use super::headline_gaps::changes_only_layout;
use super::object::{Description, ObjectChange, Part};
use super::plan_status::PlanStatus;
use super::rows::without_namespace;
use super::{ChangeContext, refusals, renames, unread};
use crate::change::{self, ChangeItem};
use crate::field_change::FieldView;
use crate::lost_comments::{self, LostComments};
use crate::masking::PageMasker;
use crate::span::{Line, Span, comma_list};
use crate::text_diff::FileDiff;
use crate::{
    Detail, DraftOf, Page, built, module_code, notes, readiness, source_diffs, tracking,
    view_model, ways_on,
};

/// What one plan adds to the review of a change. All its text is masked.
pub(crate) struct PlanChanges<'p> {
    pub(super) page: &'p Page<'p>,
    /// The worst first.
    pub(super) objects: Vec<ObjectChange>,
    /// How many objects have no row, because nothing shows what they were before.
    pub(super) uncompared: usize,
    /// Whether its new objects may exist already.
    pub(super) lacks_old_side: bool,
    /// With the object that each is about, if any.
    pub(super) findings: Vec<(PolicyFinding, Option<ResourceId>)>,
    /// What stands before the cost of the whole change.
    pub(super) notes: Vec<Part>,
    /// What stands after it.
    pub(super) closing_notes: Vec<Part>,
    /// What could not be built.
    pub(super) unread: Vec<Line>,
    /// What `--download` would build.
    pub(super) awaiting_download: Vec<Span>,
    /// The first application or folder that could not be built.
    pub(super) first_unread: Option<Span>,
    /// The diffs of the sources, if the review shows them all.
    pub(super) sources: Vec<FileDiff>,
    /// Otherwise, the edits that rows may explain.
    pub(super) edits: Vec<Edit>,
    /// `None` for a plan that is only shown.
    pub(super) status: Option<PlanStatus>,
    /// Why the change will not apply.
    pub(super) errors: Vec<Line>,
}

impl<'p> PlanChanges<'p> {
    pub(super) fn new(page: &'p Page<'p>, context: ChangeContext<'_>) -> Self {
        let effect = &page.plan.effect;
        let masker = context.masker.map(|masker| PageMasker::new(page.plan, masker));
        let describer = Describer::new(page, context, masker.as_ref());

        // An author who deletes a comment knows that.
        let losses = match page.plan.proposal.edit() {
            None if page.draft.is_none() => lost_comments::count_lost(effect.files()),
            Some(_) | None => LostComments::default(),
        };
        let items = change::items(page, &losses, context.detail);
        let (unread_items, mut items): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|item| unread::is_unread(page, item));
        let kept_definitions = unread::take_kept_definitions(effect, &mut items, context.detail);
        let uncompared = unread::take_uncompared(page, &mut items, context.detail);

        // A masker numbers secrets in the order in which it meets them.
        let objects = match masker {
            Some(_) => items.iter().map(|item| describer.describe(item)).collect(),
            None => parallel::map(&items, |item| describer.describe(item)),
        };
        let mut objects =
            renames::pair(objects.into_iter().flatten().collect(), page.plan, &describer);
        unread::drop_repeated_uninstalls(&mut objects);
        if uncompared > 0 {
            unread::fold_bodies(&mut objects);
        }
        let is_draft_of_target = page.draft.is_some_and(|source| source != DraftOf::Input);
        if is_draft_of_target {
            objects.retain(|object| !is_only_text(&object.description, effect));
        }
        let (sources, edits) = if context.shows_sources {
            (source_diffs::of_plan(page.plan, context.detail, masker.as_ref()), Vec::new())
        } else {
            (Vec::new(), edits::of_plan(page, &objects, context.detail, masker.as_ref()))
        };
        let mut plan = Self {
            page,
            findings: findings::of_plan(page, &unread_items, context),
            notes: plan_notes(effect, &items, &objects, &losses, context),
            closing_notes: closing_notes(page, context),
            objects,
            uncompared,
            lacks_old_side: unread::lacks_old_side(effect),
            unread: unread::lines(page.plan, &unread_items, context),
            awaiting_download: unread::awaiting_download(effect, &unread_items),
            first_unread: unread::first_name(effect, &unread_items),
            sources,
            edits,
            status: PlanStatus::new(page, masker.as_ref()),
            errors: refusals::errors(effect),
        };
        plan.unread.extend(kept_definitions);
        for (path, id) in unread::further_definitions(effect) {
            plan.first_unread.get_or_insert_with(|| Span::name(&path));
            plan.unread.push(vec![
                Span::text("Read only as text: "),
                Span::name(&path),
                Span::text(", which has another definition of "),
                Span::Object(without_namespace(id)),
            ]);
        }
        plan.unread.extend(unread::uncompared_note(effect, &items, uncompared));
        if context.environments_are_guessed && is_draft_of_target && !effect.target.is_entry_point()
        {
            plan.hide_assumed_namespace();
        }
        if let Some(masker) = &masker {
            plan.mask(masker);
        }
        plan
    }

    /// Whether its objects are read from files without a build, and so may not be deployed.
    pub(super) fn is_as_written(&self) -> bool {
        let plan = self.page.plan;
        plan.effect.target.is_edits() && plan.proposal.target.as_str() == OTHER_FILES_TARGET
    }

    /// Without a project or an application, `default` only stands in for the namespace that is used.
    fn hide_assumed_namespace(&mut self) {
        let mut ids = Vec::from_iter(self.findings.iter_mut().filter_map(|(_, id)| id.as_mut()));
        let mut parts = Vec::from_iter(&mut self.notes);
        for object in self.objects.iter_mut().filter(|object| object.renamed_to.is_none()) {
            ids.push(&mut object.id);
            parts.extend(&mut object.description.parts);
        }
        for part in parts {
            let Part::Note(line) = part else { continue };
            for span in line {
                if let Span::Object(id) = span {
                    ids.push(id);
                }
            }
        }
        for id in ids {
            if id.namespace == "default" {
                *id = without_namespace(id);
            }
        }
    }

    /// Masks all but the fields, which come from masked objects.
    fn mask(&mut self, masker: &PageMasker) {
        let mut lines: Vec<&mut Line> = Vec::new();
        let mut parts: Vec<&mut Part> =
            self.notes.iter_mut().chain(&mut self.closing_notes).collect();
        for object in &mut self.objects {
            lines.extend(&mut object.description.effects);
            parts.extend(&mut object.description.parts);
        }
        for part in parts {
            match part {
                Part::Field(_) => {}
                Part::Note(line) | Part::Counted(line) => lines.push(line),
                Part::Quote(quote) => masker.quote(quote),
            }
        }
        lines.extend(self.findings.iter_mut().map(|(finding, _)| &mut finding.message));
        lines.extend(self.unread.iter_mut().chain(&mut self.errors));
        lines.into_iter().for_each(|line| masker.line(line));
    }
}

/// Whether the row of a file would say no more than its diff and the gaps of the review.
fn is_only_text(description: &Description, effect: &Effect) -> bool {
    let Description { risk, effects, is_file, .. } = description;
    let has_no_remark = if effect.target.unbuilt_reason().is_empty() {
        risk.flags.is_empty() && effects.is_empty()
    } else {
        risk.flags.iter().all(|flag| *flag == Flag::EffectUnknown)
    };
    *is_file && has_no_remark && risk.word.is_none() && !risk.is_blocked
}

/// What the changes of a plan do as a whole.
fn plan_notes(
    effect: &Effect,
    items: &[ChangeItem],
    objects: &[ObjectChange],
    losses: &LostComments,
    context: ChangeContext<'_>,
) -> Vec<Part> {
    let mut lines = Vec::new();
    let is_harmful = |item: &ChangeItem| item.class >= Class::Outage && !item.is_refused;
    if context.is_verbose || items.iter().any(is_harmful) {
        lines.extend(notes::further_dependents(effect, items, context.detail));
    }
    // Most charts ask the cluster something, so only those who sign are told.
    if context.shows_sources || context.detail == Detail::Full {
        lines.extend(built::cluster_values_note(effect, context.detail));
    }
    lines.extend(notes::plan_notes(effect, items, losses, context.detail));
    let varying = Vec::from_iter(objects.iter().filter(|object| object.has_varying_values));
    if !varying.is_empty() {
        let names = comma_list(&varying, context.detail, |object| Span::Object(object.id.clone()));
        let start = vec![Span::text("Values that are random or looked up are not compared: ")];
        lines.push([start, names].concat());
    }
    lines.extend(explain_placeholders(objects));
    // A build that shows no change does not prove that there is none.
    if effect.changes.iter().all(|change| built::is_bookkeeping(effect, change))
        && !changes_only_layout(&[], context)
    {
        lines.extend(built::lead(effect));
    }
    lines.into_iter().map(Part::Note).collect()
}

/// Says what each kind of placeholder in the rows stands for.
fn explain_placeholders(objects: &[ObjectChange]) -> Vec<Line> {
    let fields = objects.iter().flat_map(|object| object.description.fields());
    let names = objects.iter().filter(|object| object.has_effect()).map(|object| &object.id.name);
    let values = fields.flat_map(changed_lines).chain(names.map(String::as_str));
    let (varying, unknown): (Vec<&str>, Vec<&str>) = values
        .filter(|value| value.contains(UNKNOWN_VALUE))
        .partition(|value| value.contains(VARYING_VALUE));
    let kinds = [
        (unknown, UNKNOWN_VALUE, "encrypted, or only in the cluster, if it is set at all"),
        (varying, VARYING_VALUE, "random or depends on the time"),
    ];
    let mut lines = Vec::new();
    for (values, start, meaning) in kinds {
        if !values.is_empty() {
            let meaning = Span::text(format!(" stands for a value that is {meaning}."));
            lines.push(vec![Span::Command(format!("{start}...")), meaning]);
        }
    }
    lines
}

/// The lines of a field's values that only one side has.
fn changed_lines(field: &FieldView) -> Vec<&str> {
    let [old, new] = [&field.before, &field.after]
        .map(|text| HashSet::<&str>::from_iter(text.iter().flat_map(|text| text.lines())));
    old.symmetric_difference(&new).copied().collect()
}

/// How a plan is applied, and what its author says about it.
fn closing_notes(page: &Page<'_>, context: ChangeContext<'_>) -> Vec<Part> {
    let effect = &page.plan.effect;
    let detail = context.detail;
    let mut lines = Vec::new();
    if let Some(verdict) = page.verdict.filter(|_| context.is_verbose && page.draft.is_some()) {
        lines.extend(ways_on::settings_edits(verdict));
    }
    lines.extend(module_code::lines(effect));
    lines.extend(tracking::lines(page.plan));
    lines.extend(readiness::lines(page.plan));
    // The status of a saved plan has these.
    if page.draft.is_some() {
        lines.extend(page.notes.iter().map(|note| vec![Span::explanation(note)]));
    }

    let intent = &page.plan.proposal.intent;
    let quotes = [
        view_model::quote("Stated goal (untrusted)", &intent.request, detail),
        view_model::quote("Summary (untrusted)", &intent.summary, detail),
        module_code::commands(effect),
    ];
    let quotes = quotes.into_iter().flatten().map(Part::Quote);
    lines.into_iter().map(Part::Note).chain(quotes).collect()
}
