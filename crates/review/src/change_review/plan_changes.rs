//! Takes from one plan all that the review of a change tells.

use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Class, Effect, Flag};
use countersign_manifest::parallel;
use countersign_plan::built::{marks, secrets};
use countersign_plan::diff;
use countersign_risk::objects::assessment::Assessment;
use countersign_risk::objects::object_fields::annotation;

use super::findings::{self, PolicyFinding};
use super::noise::{self, NoiseFilter, Omission, Omitted};
use super::object::{self, Description, Mark, ObjectChange, Part, Restart, Risk};
use super::plan_status::PlanStatus;
use super::{ChangeContext, new_object, renames, unread};
use crate::built;
use crate::change::{self, ChangeItem};
use crate::field_change::{FieldView, changed_fields};
use crate::lost_comments::{self, LostComments};
use crate::masking::PageMasker;
use crate::span::{Line, Span, comma_list};
use crate::text_diff::FileDiff;
use crate::{
    Detail, DraftOf, Page, change_notes, cost, module_code, notes, readiness, source_diffs,
    tracking, view_model, ways_on,
};

/// The diff of a file that holds no object is shown up to this many changed lines.
const MAX_FILE_LINES: usize = 12;

/// What one plan adds to the review of a change. All its text is masked.
pub(crate) struct PlanChanges<'p> {
    pub(super) page: &'p Page<'p>,
    /// The worst first.
    pub(super) objects: Vec<ObjectChange>,
    /// With the object that each is about, if any.
    pub(super) findings: Vec<(PolicyFinding, Option<ResourceId>)>,
    pub(super) notes: Vec<Part>,
    /// What could not be built.
    pub(super) unread: Vec<Line>,
    /// The first application or folder that could not be built.
    pub(super) first_unread: Option<Span>,
    /// The diffs of the sources, if the review shows them.
    pub(super) sources: Vec<FileDiff>,
    /// `None` for a plan that is only shown.
    pub(super) status: Option<PlanStatus>,
    /// Why the change breaks the build.
    pub(super) build_errors: Vec<Line>,
}

/// Describes the changes of one plan.
pub(super) struct Describer<'d> {
    page: &'d Page<'d>,
    context: ChangeContext<'d>,
    masker: Option<&'d PageMasker>,
    noise: NoiseFilter,
}

impl<'p> PlanChanges<'p> {
    pub(super) fn new(page: &'p Page<'p>, context: ChangeContext<'_>) -> Self {
        let effect = &page.plan.effect;
        let masker = context.masker.map(|masker| PageMasker::new(effect, masker));
        let describer =
            Describer { page, context, masker: masker.as_ref(), noise: NoiseFilter::new(effect) };

        // An author who deletes a comment knows that.
        let losses = match page.plan.proposal.edit() {
            None if page.draft.is_none() => lost_comments::count_lost(effect.files()),
            Some(_) | None => LostComments::default(),
        };
        let items = change::items(page, &losses, context.detail);
        let (unread_items, items): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|item| unread::is_unread(effect, item));

        // A masker numbers secrets in the order in which it meets them.
        let objects = match masker {
            Some(_) => items.iter().map(|item| describer.describe(item)).collect(),
            None => parallel::map(&items, |item| describer.describe(item)),
        };
        let objects = objects.into_iter().flatten().collect();
        let mut plan = Self {
            page,
            objects: renames::pair(objects, &describer),
            findings: findings::of_plan(page, &unread_items, context),
            notes: plan_notes(page, &items, &losses, context),
            unread: unread::lines(effect, &unread_items, context),
            first_unread: unread::first_name(effect, &unread_items),
            sources: match context.shows_sources {
                true => source_diffs::of_plan(page.plan, context.detail, masker.as_ref()),
                false => Vec::new(),
            },
            status: PlanStatus::new(page, masker.as_ref()),
            build_errors: unread::build_errors(effect),
        };
        if let Some(masker) = &masker {
            plan.mask(masker);
        }
        plan
    }

    /// Masks all but the fields, which come from masked objects.
    fn mask(&mut self, masker: &PageMasker) {
        let mut lines: Vec<&mut Line> = Vec::new();
        let mut parts: Vec<&mut Part> = self.notes.iter_mut().collect();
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
        lines.extend(self.unread.iter_mut().chain(&mut self.build_errors));
        lines.into_iter().for_each(|line| masker.line(line));
    }
}

impl Describer<'_> {
    fn describe(&self, item: &ChangeItem) -> Option<ObjectChange> {
        let original = self.page.plan.effect.changes.get(item.index)?;
        let assessment = self.page.assessments.get(item.index);
        let change = self.shown_change(original);

        let (mut parts, omitted) = self.content(item, &change);
        let unknown_values = self.unknown_values(&change, &parts);
        parts.extend(unknown_values.map(Part::Note));
        parts.extend(self.secret_note(original).map(Part::Note));
        parts.extend(self.notes(item).into_iter().map(Part::Note));
        parts.extend(item.quotes.iter().cloned().map(Part::Quote));

        // A rule could only say again that nothing happens.
        let is_only_noise = item.class == Class::None && parts.is_empty() && !omitted.is_empty();
        let mut description = Description {
            mark: Mark::of(item),
            verb: item.verb,
            risk: Risk::of(item, self.context.is_verbose),
            restart: Restart::of(assessment),
            is_file: item.id.group == edited_file::GROUP,
            effects: assessment.filter(|_| !is_only_noise).map(object::effects).unwrap_or_default(),
            parts,
        };
        // Git has the old ciphertext.
        if item.class < Class::DataLoss && change.before.pointer("/sops/mac").is_some() {
            description.risk.flags.remove(&Flag::Irreversible);
        }
        if item.class < Class::Outage
            && annotation(&change.after, "helm.sh/hook").starts_with("test")
        {
            description.restart = Restart::None;
            description.effects.retain(|_| !description.risk.flags.is_empty());
            description.effects.push(vec![Span::text("runs with helm test")]);
        }
        Some(ObjectChange {
            id: object::short_id(&item.id),
            numbers: vec![item.number],
            renamed_to: None,
            description,
            omitted,
            story: item.story.clone(),
            is_unexamined: assessment.is_some_and(Assessment::is_guess),
            change,
        })
    }

    /// The change without secrets, and without the annotations that a build has added.
    fn shown_change(&self, change: &Change) -> Change {
        let mut shown = self.masker.map_or_else(|| change.clone(), |masker| masker.change(change));
        for side in [&mut shown.before, &mut shown.after] {
            if secrets::has_hidden_values(side) {
                secrets::label_hidden_values(Arc::make_mut(side));
            }
            let is_marked = marks::ALL.iter().any(|mark| !annotation(side, mark).is_empty());
            if is_marked && self.page.plan.effect.target.is_entry_point() {
                marks::remove_annotations(Arc::make_mut(side), &marks::ALL);
            }
        }
        shown
    }

    /// The fields of an object, or the lines of a file.
    fn content(&self, item: &ChangeItem, change: &Change) -> (Vec<Part>, Omitted) {
        let effect = &self.page.plan.effect;
        let is_one_sided = change.before.is_null() || change.after.is_null();
        let mut omitted = Omitted::new();
        let fields = if let Some(path) = edited_file::path_of(&change.id) {
            return (vec![self.file_diff(&path)], omitted);
        } else if built::has_no_text(effect, change) || item.verb == "unbuilt" {
            Vec::new()
        } else if !is_one_sided {
            let (mut parts, omitted) = self.changed_fields(change);
            // What a rule is about comes first, and labels come last.
            parts.sort_by_key(|part| match part {
                Part::Field(field) => (field.is_incidental(), !field.touches(&item.causes)),
                Part::Note(_) | Part::Counted(_) | Part::Quote(_) => (true, true),
            });
            return (parts, omitted);
        } else if self.context.detail == Detail::Full {
            vec![new_object::body(change)]
        } else if change.after.is_null() {
            new_object::of_deleted(change)
        } else {
            let (fields, are_all) = new_object::essentials(change, &item.causes);
            if !are_all {
                omitted.insert(Omission::Body, 1);
            }
            fields
        };
        (fields.into_iter().map(Part::Field).collect(), omitted)
    }

    /// The fields in which two versions of an object differ, and the count of the noise.
    pub(super) fn changed_fields(&self, change: &Change) -> (Vec<Part>, Omitted) {
        if self.is_full() {
            return (changed_fields(change).into_iter().map(Part::Field).collect(), Omitted::new());
        }
        let (mut fields, omitted) = self.noise.fields(change);
        let schema_note = noise::shorten_schema(change, &mut fields);
        let parts = fields.into_iter().map(Part::Field).chain(schema_note.map(Part::Counted));
        (parts.collect(), omitted)
    }

    pub(super) fn is_full(&self) -> bool {
        self.context.detail == Detail::Full
    }

    /// No object explains the edit of such a file, so its lines are all that there is to show.
    fn file_diff(&self, path: &str) -> Part {
        if self.context.shows_sources {
            return Part::Note(vec![Span::text("Its diff is below.")]);
        }
        let Some(file) = self.page.plan.effect.files().iter().find(|file| file.path == path) else {
            return Part::Note(vec![Span::text("Read it in Git.")]);
        };
        let file = self.masker.map_or_else(|| file.clone(), |masker| masker.file(file));
        let [before, after] =
            [&file.before, &file.after].map(|text| text.as_deref().unwrap_or_default());
        let lines = diff::hunks(before, after).into_iter().flat_map(|hunk| hunk.lines);
        let count = lines.filter(|line| line.side != diff::Side::Both).count();
        if count > self.context.detail.limit(MAX_FILE_LINES) {
            return Part::Counted(vec![Span::text(format!("{count} lines (--full shows them)"))]);
        }
        let (path, label) = Default::default();
        Part::Field(FieldView {
            path,
            label,
            before: file.before,
            after: file.after,
            is_text: true,
        })
    }

    /// Names the values that the target decides and that no field shows. Every new object has some.
    fn unknown_values(&self, change: &Change, parts: &[Part]) -> Option<Line> {
        if change.before.is_null() && !self.is_full() {
            return None;
        }
        let fields: Vec<&FieldView> = parts.iter().filter_map(Part::field).collect();
        change_notes::unknown_values(change, &fields, self.context.detail)
    }

    /// A built Secret has only a digest of its values, which also covers its other fields.
    fn secret_note(&self, change: &Change) -> Option<Line> {
        if !secrets::may_differ(&change.before, &change.after) {
            return None;
        }
        // Only Countersign's reader of given files writes a digest for each key.
        let is_given = self.page.draft == Some(DraftOf::Input);
        let (lead, keys) = if is_given {
            ("Hidden values change: ", secrets::changed_keys(&change.before, &change.after))
        } else {
            let is_only_cause = changed_fields(&self.shown_change(change)).is_empty();
            let lead = match is_only_cause {
                true => "A hidden value changes, among: ",
                false => "Hidden values may change: ",
            };
            (lead, secrets::kept_keys(&change.before, &change.after))
        };
        let names = comma_list(&keys, Detail::Full, |key| Span::name(key));
        (!keys.is_empty()).then(|| [vec![Span::text(lead)], names].concat())
    }

    fn notes(&self, item: &ChangeItem) -> Vec<Line> {
        let mut notes = item.notes.clone();
        // Nearly every workload has a Service, which a restart does not interrupt.
        let is_harmful = item.class >= Class::Outage || Mark::of(item) == Mark::Delete;
        let names_users = is_harmful || self.context.is_verbose;
        let is_named = |id: &ResourceId| item.cascade.contains(id) || item.names(id);
        let users: Vec<&ResourceId> =
            item.dependents.iter().filter(|id| names_users && !is_named(id)).collect();
        let deleted = Vec::from_iter(&item.cascade);
        notes.extend(change_notes::dependents(&deleted, &users, self.context.detail));
        if self.context.is_verbose {
            notes.extend(
                item.reasons
                    .iter()
                    .map(|reason| [vec![Span::text("Why: ")], reason.clone()].concat()),
            );
        }
        notes
    }
}

/// What concerns the plan as a whole.
fn plan_notes(
    page: &Page<'_>,
    items: &[ChangeItem],
    losses: &LostComments,
    context: ChangeContext<'_>,
) -> Vec<Part> {
    let (effect, detail) = (&page.plan.effect, context.detail);
    let mut lines = Vec::new();
    if context.is_verbose || items.iter().any(|item| item.class >= Class::Outage) {
        lines.extend(notes::further_dependents(effect, items, detail));
    }
    lines.extend(notes::plan_notes(effect, items, losses, detail));
    lines.extend(without_objects(effect, page));
    if let Some(verdict) = page.verdict {
        if let Some(cost) = verdict.cost.as_ref().filter(|cost| cost::differs(cost)) {
            // Without prices, the capacity of a module or a stack only counts its rows again.
            let has_prices = cost.units.iter().any(|unit| unit.priced);
            if has_prices || effect.target.is_text() || context.is_verbose {
                lines.extend(cost::lines(cost));
            }
        }
        if context.is_verbose && page.draft.is_some() {
            lines.extend(ways_on::settings_edits(verdict));
        }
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

/// A build that shows no change does not prove that there is none, so this does not claim it.
fn without_objects(effect: &Effect, page: &Page<'_>) -> Option<Line> {
    if !effect.changes.iter().all(|change| built::is_bookkeeping(effect, change)) {
        return None;
    }
    if let Some(line) = built::lead(effect) {
        return Some(line);
    }
    let files = effect.files().iter().map(|file| &file.path);
    let sources = countersign_plan::source_diff::beyond_whole_texts(page.plan);
    let paths: Vec<&String> = sources.into_iter().map(|edit| &edit.path).chain(files).collect();
    let names = comma_list(&paths, Detail::Folded, |path| Span::name(*path));
    let start = vec![Span::text("No effect on an object is known, so read the diff of ")];
    (!paths.is_empty()).then(|| [start, names].concat())
}
