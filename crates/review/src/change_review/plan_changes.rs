//! Takes from one plan all that the review of a change tells.

use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Class, Effect, Flag};
use countersign_manifest::document::root_module::{CHECK, MODULE_GROUP};
use countersign_manifest::parallel;
use countersign_plan::built::{UNKNOWN_VALUE, VARYING_VALUE, is_varying, marks, secrets};
use countersign_risk::objects::assessment::Assessment;
use countersign_risk::objects::object_fields::annotation;

use super::edits::{self, Edit};
use super::findings::{self, PolicyFinding};
use super::noise::{NoiseFilter, Omission, Omitted};
use super::object::{self, Description, Mark, ObjectChange, Part, Restart, Risk};
use super::plan_status::PlanStatus;
use super::rows::without_namespace;
use super::{ChangeContext, bulk, new_object, refusals, renames, unread};
use crate::built;
use crate::change::{self, ChangeItem};
use crate::field_change::{FieldView, changed_fields};
use crate::lost_comments::{self, LostComments};
use crate::masking::PageMasker;
use crate::span::{Line, MAX_NAMES, Span, comma_list};
use crate::text_diff::FileDiff;
use crate::verb::Verb;
use crate::{
    Detail, DraftOf, Page, change_notes, module_code, notes, readiness, source_diffs, tracking,
    view_model, ways_on,
};

/// What one plan adds to the review of a change. All its text is masked.
pub(crate) struct PlanChanges<'p> {
    pub(super) page: &'p Page<'p>,
    /// The worst first.
    pub(super) objects: Vec<ObjectChange>,
    /// How many objects have no row, because nothing shows what they were before.
    pub(super) uncompared: usize,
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
        let (unread_items, mut items): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|item| unread::is_unread(page, item));
        let uncompared = unread::take_uncompared(page, &mut items, context.detail);

        // A masker numbers secrets in the order in which it meets them.
        let objects = match masker {
            Some(_) => items.iter().map(|item| describer.describe(item)).collect(),
            None => parallel::map(&items, |item| describer.describe(item)),
        };
        let mut objects = renames::pair(objects.into_iter().flatten().collect(), &describer);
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
            unread: unread::lines(effect, &unread_items, context),
            awaiting_download: unread::awaiting_download(effect, &unread_items),
            first_unread: unread::first_name(effect, &unread_items),
            sources,
            edits,
            status: PlanStatus::new(page, masker.as_ref()),
            errors: refusals::errors(effect),
        };
        plan.unread.extend(unread::repair_note(effect, uncompared));
        if context.environments_are_guessed && is_draft_of_target && !effect.target.is_entry_point()
        {
            plan.hide_assumed_namespace();
        }
        if let Some(masker) = &masker {
            plan.mask(masker);
        }
        plan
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

impl Describer<'_> {
    fn describe(&self, item: &ChangeItem) -> Option<ObjectChange> {
        let original = self.page.plan.effect.changes.get(item.index)?;
        let assessment = self.page.assessments.get(item.index);
        let change = self.shown_change(original);

        let (mut parts, omitted) = self.content(item, &change);
        let compared = secrets::comparison(&self.page.plan.effect, original);
        let has_varying_values = self.drop_varying_fields(original, &mut parts)
            || compared.is_some_and(|secret| !secret.varying_keys.is_empty());
        let unknown_values = self.unknown_values(&change, &parts);
        parts.extend(unknown_values.map(Part::Note));
        parts.extend(self.secret_note(original));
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
            effects: assessment
                .filter(|_| !is_only_noise)
                .map(|rules| object::effects(rules, &parts))
                .unwrap_or_default(),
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
        // Nothing says which tool deploys a bare chart or folder, so the class stays.
        let target = &self.page.plan.effect.target;
        if item.verb == Verb::Delete
            && target.is_text()
            && !target.is_entry_point()
            && annotation(&change.before, "helm.sh/resource-policy") == "keep"
        {
            description.parts.push(Part::Note(vec![Span::text("It stays if Helm deploys it.")]));
            if item.class == Class::DataLoss {
                description.risk.word = Some("DATA-LOSS (unless Helm keeps it)");
                description.risk.is_only_possible = true;
            }
        }
        if item.is_refused && self.context.shows_sources {
            // An approver may overrule the check, and has to know what then follows.
            let refusal = "will be refused, unless the check is wrong";
            description.effects.insert(0, vec![Span::text(refusal)]);
        } else if item.is_refused {
            description.drop_effects();
        } else if has_varying_values && item.verb == Verb::Update && description.parts.is_empty() {
            if description.restart != Restart::None || item.class >= Class::Outage {
                let note = "It has values that are not compared.";
                description.parts.push(Part::Note(vec![Span::text(note)]));
            } else {
                // The rules have taken two placeholders for a change.
                description.effects.clear();
                description.risk.flags.remove(&Flag::Irreversible);
                description.verb = if omitted.is_empty() { Verb::Keep } else { Verb::Update };
            }
        }
        Some(ObjectChange {
            is_refused: item.is_refused,
            has_varying_values,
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

    /// Takes out the fields that are random on both sides, and returns whether there was one.
    fn drop_varying_fields(&self, change: &Change, parts: &mut Vec<Part>) -> bool {
        let count = parts.len();
        let varies = |field: &FieldView| {
            let sides = [&change.before, &change.after];
            sides.iter().all(|side| side.pointer(field.path.as_str()).is_some_and(is_varying))
        };
        parts.retain(|part| self.is_full() || !part.field().is_some_and(varies));
        parts.len() < count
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
        } else if built::has_no_text(effect, change) || item.verb == Verb::Unbuilt {
            Vec::new()
        } else if change.id.group == MODULE_GROUP && change.id.kind == CHECK {
            new_object::problems_of_check(change)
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
            let (metadata, is_whole) = new_object::metadata_fields(change);
            if !is_whole || new_object::is_secret(change) {
                omitted.insert(Omission::Body, 1);
            }
            let body = |change: &Change| new_object::body_fields(change, &item.causes);
            let mut parts = bulk::fold(change, body, &mut omitted);
            parts.extend(metadata.into_iter().map(Part::Field));
            return (parts, omitted);
        };
        (fields.into_iter().map(Part::Field).collect(), omitted)
    }

    /// The fields in which two versions of an object differ, and the count of the noise.
    pub(super) fn changed_fields(&self, change: &Change) -> (Vec<Part>, Omitted) {
        if self.is_full() {
            return (changed_fields(change).into_iter().map(Part::Field).collect(), Omitted::new());
        }
        let mut omitted = Omitted::new();
        let mut noise = Omitted::new();
        let without_noise = |change: &Change| {
            let fields;
            (fields, noise) = self.noise.fields(change);
            fields
        };
        let parts = bulk::fold(change, without_noise, &mut omitted);
        omitted.append(&mut noise);
        (parts, omitted)
    }

    pub(super) fn is_full(&self) -> bool {
        self.context.detail == Detail::Full
    }

    /// No object explains the edit of such a file, so its lines are all that there is to show.
    fn file_diff(&self, path: &str) -> Part {
        let plan = self.page.plan;
        let file = plan.effect.files().iter().find(|file| file.path == path);
        let has_hunks =
            file.is_none() && plan.proposal.sources.iter().any(|edit| edit.path == path);
        if self.context.shows_sources || has_hunks || file.is_some_and(edits::is_long) {
            return Part::Note(vec![Span::text("Its diff is below.")]);
        }
        let Some(file) = file else { return Part::Note(vec![Span::text("Read it in Git.")]) };
        let file = self.masker.map_or_else(|| file.clone(), |masker| masker.file(file));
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

    /// A built Secret has only a digest, which also covers its other fields.
    fn secret_note(&self, change: &Change) -> Option<Part> {
        let Change { before, after, .. } = change;
        let compared = secrets::comparison(&self.page.plan.effect, change);
        if !secrets::may_differ(before, after)
            || compared.is_some_and(|secret| !secret.values_differ)
        {
            return None;
        }
        // Only Countersign's reader of given files writes a digest for each key.
        let is_given = self.page.draft == Some(DraftOf::Input);
        let (lead, keys) = if is_given {
            ("Hidden values change: ".to_owned(), secrets::changed_keys(before, after))
        } else {
            let mut keys = secrets::kept_keys(before, after);
            let mut other_causes = changed_fields(&self.shown_change(change));
            if let Some(secret) = compared {
                keys.retain(|key| !secret.varying_keys.contains(key));
                other_causes.retain(|field| !field.path.as_str().starts_with("/metadata/"));
            }
            let (statement, before_keys) = match other_causes.is_empty() {
                true => ("A hidden value changes", ", among: "),
                false => ("Hidden values may change", ": "),
            };
            if keys.len() > self.context.detail.limit(MAX_NAMES) {
                let text = format!("{statement} (--full names the keys).");
                return Some(Part::Counted(vec![Span::text(text)]));
            }
            (format!("{statement}{before_keys}"), keys)
        };
        let names = comma_list(&keys, Detail::Full, |key| Span::name(key));
        (!keys.is_empty()).then(|| Part::Note([vec![Span::text(lead)], names].concat()))
    }

    fn notes(&self, item: &ChangeItem) -> Vec<Line> {
        let mut notes = item.notes.clone();
        // Nearly every workload has a Service, which a restart does not interrupt.
        let is_harmful =
            (item.class >= Class::Outage && !item.is_refused) || Mark::of(item) == Mark::Delete;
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
    let fields = objects.iter().flat_map(|object| object.description.fields());
    let mut values = fields.flat_map(|field| field.before.iter().chain(&field.after));
    if values.any(|value| value.contains(UNKNOWN_VALUE) && !value.contains(VARYING_VALUE)) {
        let placeholder = Span::Command(format!("{UNKNOWN_VALUE}..."));
        let meaning = Span::text(" stands for a value that is encrypted or only in the cluster.");
        lines.push(vec![placeholder, meaning]);
    }
    // A build that shows no change does not prove that there is none.
    if effect.changes.iter().all(|change| built::is_bookkeeping(effect, change)) {
        lines.extend(built::lead(effect));
    }
    lines.into_iter().map(Part::Note).collect()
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
