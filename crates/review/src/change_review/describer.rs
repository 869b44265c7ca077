//! Describes the change of one object: its fields, its risk and its notes.

use std::sync::Arc;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Certainty, Change, Class, Flag};
use countersign_manifest::document::root_module::{CHECK, MODULE_GROUP};
use countersign_plan::built::{is_varying, marks, secrets};
use countersign_risk::objects::assessment::Assessment;
use countersign_risk::objects::object_fields::annotation;

use super::ignored_edits::IgnoredEdits;
use super::noise::{NoiseFilter, Omission, Omitted};
use super::object::{self, Description, Mark, ObjectChange, Part, Restart, Risk};
use super::{ChangeContext, bulk, edits, hooks, new_object, variables};
use crate::change::ChangeItem;
use crate::field_change::{FieldView, changed_fields};
use crate::masking::PageMasker;
use crate::span::{Line, MAX_NAMES, Span, comma_list, short_id};
use crate::verb::Verb;
use crate::{Detail, DraftOf, Page, built, change_notes, source_diffs};

/// Describes the changes of one plan.
pub(super) struct Describer<'d> {
    page: &'d Page<'d>,
    context: ChangeContext<'d>,
    masker: Option<&'d PageMasker>,
    noise: NoiseFilter,
    ignored_edits: IgnoredEdits<'d>,
    /// The placeholders of the variables that the change takes out of Git.
    removed_variables: Vec<String>,
}

impl<'d> Describer<'d> {
    pub(super) fn new(
        page: &'d Page<'d>,
        context: ChangeContext<'d>,
        masker: Option<&'d PageMasker>,
    ) -> Self {
        let effect = &page.plan.effect;
        let (noise, ignored_edits) = (NoiseFilter::new(effect), IgnoredEdits::new(effect));
        let removed_variables = variables::removed_placeholders(page.plan);
        Self { page, context, masker, noise, ignored_edits, removed_variables }
    }

    pub(super) fn describe(&self, item: &ChangeItem) -> Option<ObjectChange> {
        let original = self.page.plan.effect.changes.get(item.index)?;
        let assessment = self.page.assessments.get(item.index);
        let change = self.shown_change(original);

        let (mut parts, omitted) = self.content(item, &change);
        let compared = secrets::comparison(&self.page.plan.effect.compared_secrets, original);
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
        if let Some(cause) = marks::Cause::of(&original.before)
            .filter(|_| self.is_undeclared() && !original.after.is_null())
        {
            description.effects.push(vec![Span::text(cause.says())]);
        }
        // An unread file makes the certainty of a change unknown, which must not read as more certain.
        let reasons = assessment.into_iter().flat_map(|assessment| &assessment.reasons);
        let mut worst = reasons.filter(|reason| reason.class == item.class);
        description.risk.is_only_possible |= item.class >= Class::Outage
            && worst.clone().any(|reason| reason.certainty == Certainty::Possible)
            && worst.all(|reason| reason.certainty != Certainty::Certain);
        if item.id.kind == "Namespace" && item.class == Class::DataLoss {
            description.risk.is_only_possible = item.certainty != Certainty::Certain
                && item.cascade.iter().all(|id| id.kind != "PersistentVolumeClaim");
        }
        // Git has the old ciphertext, and a new key can be removed again.
        let can_be_undone = change.before.pointer("/sops/mac").is_some()
            || compared.is_some_and(|secret| secrets::only_gains_keys(secret, original));
        if item.class < Class::DataLoss && can_be_undone {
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
        let is_dropped_hook = item.verb == Verb::Delete
            && item.class < Class::Outage
            && hooks::runs_as_hook(target, original);
        if is_dropped_hook && description.risk.flags.is_empty() {
            description.effects = vec![vec![Span::text(hooks::describe_dropped(&change))]];
        }
        if hooks::awaits_deletion(target, original)
            && item.class < Class::Outage
            && description.risk.flags.is_empty()
        {
            description.effects =
                vec![vec![Span::text("is a hook, and runs only when its release is deleted")]];
            description.restart = Restart::None;
        }
        if super::refusals::is_of_refused_application(self.page.plan, original)
            && !self.context.shows_sources
            && !description.risk.is_dangerous()
            && description.risk.flags.is_empty()
        {
            description.effects.clear();
            description.restart = Restart::None;
        }
        if item.is_refused && self.context.shows_sources {
            // An approver may overrule the check, and has to know what then follows.
            let refusal = "will be refused, unless the check is wrong";
            description.effects.insert(0, vec![Span::text(refusal)]);
        } else if item.is_refused {
            description.drop_effects();
            if item.verb == Verb::Move {
                description
                    .effects
                    .insert(1, vec![Span::text("unless its old owner deletes it first")]);
            }
        } else if has_varying_values
            && item.verb == Verb::Update
            && description.parts.is_empty()
            && !surely_changes_pods(original)
        {
            if description.restart != Restart::None || item.class >= Class::Outage {
                description.restart = Restart::None;
                if item.class < Class::Outage && description.risk.flags.is_empty() {
                    description.effects = vec![vec![Span::text("may restart")]];
                }
                let note = "That depends on values that are random or looked up.";
                description.parts.push(Part::Note(vec![Span::text(note)]));
            } else {
                // The rules have taken two placeholders for a change.
                description.effects.clear();
                description.risk.flags.remove(&Flag::Irreversible);
                description.risk.flags.remove(&Flag::Admission);
                description.verb = if omitted.is_empty() { Verb::Keep } else { Verb::Update };
            }
        }
        if item.verb == Verb::Update
            && item.class < Class::Outage
            && description.risk.flags.is_empty()
            && variables::only_become_unknown(&description, &self.removed_variables)
        {
            description.restart = Restart::None;
            description.effects =
                vec![vec![Span::text("stays the same, unless the variable is set")]];
        }
        let gets_variables = item.verb == Verb::Update
            && !item.is_refused
            && variables::replace_all_values(&description, self.page.plan);
        let mut object = ObjectChange {
            is_refused: item.is_refused,
            is_conditional: false,
            is_skipped: false,
            is_dropped_hook,
            has_varying_values,
            id: short_id(&item.id),
            numbers: vec![item.number],
            renamed_to: None,
            description,
            omitted,
            story: item.story.clone(),
            is_unexamined: assessment.is_some_and(Assessment::is_guess),
            change,
        };
        let mut reasons = assessment.into_iter().flat_map(|assessment| &assessment.reasons);
        let only_loses_versions = bulk::is_definition(original)
            && item.verb == Verb::Update
            && item.class == Class::Outage
            && reasons.all(|reason| reason.class < Class::Outage || reason.rule == "crd.unserved");
        if only_loses_versions {
            object.make_conditional("harmless if no client or manifest still uses that version");
        }
        if gets_variables {
            object.make_conditional("unless each variable has the value that it replaces");
        }
        self.ignored_edits.add_notes(&mut object, assessment);
        Some(object)
    }

    /// Takes out the fields that are random on both sides, and returns whether there was one.
    fn drop_varying_fields(&self, change: &Change, parts: &mut Vec<Part>) -> bool {
        let count = parts.len();
        parts.retain(|part| {
            self.is_full() || !part.field().is_some_and(|field| varies(change, field))
        });
        parts.len() < count
    }

    /// Whether the plan has the build of an entry point that no target declares. That may be an overlay,
    /// whose files could forge the marks, so they only add to a row.
    fn is_undeclared(&self) -> bool {
        let plan = self.page.plan;
        plan.effect.target.is_edits()
            && plan.proposal.target.as_str() != edited_file::OTHER_FILES_TARGET
    }

    /// The change without secrets, and without the annotations that a build has added.
    fn shown_change(&self, change: &Change) -> Change {
        let mut shown = self.masker.map_or_else(|| change.clone(), |masker| masker.change(change));
        for side in [&mut shown.before, &mut shown.after] {
            if secrets::has_hidden_values(side) {
                secrets::label_hidden_values(Arc::make_mut(side));
            }
            // A manifest with an invalid name is the content of a file.
            if change.id.group == edited_file::GROUP
                && self.page.plan.effect.target.is_entry_point()
                && let Some(manifest) = Arc::make_mut(side).get_mut("content")
            {
                marks::remove_annotations(manifest, &[marks::OBJECTS_LISTED]);
            }
            let is_marked = marks::ALL.iter().any(|mark| !annotation(side, mark).is_empty());
            if is_marked && (self.page.plan.effect.target.is_entry_point() || self.is_undeclared())
            {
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
            let mut fields = new_object::of_deleted(change);
            // Not in a comment or a log: it may have a secret that no rule finds.
            if self.masker.is_none()
                && self.page.assessments.get(item.index).is_some_and(|rules| rules.unexamined)
            {
                fields.extend(new_object::deleted_spec(change));
            }
            fields
        } else {
            let (metadata, is_whole) = new_object::metadata_fields(change);
            if !is_whole || new_object::is_secret(change) {
                omitted.insert(Omission::Body, 1);
            }
            let body = |change: &Change| new_object::body_fields(change, &item.causes);
            let mut parts = bulk::fold(change, body, &mut omitted);
            if !self.context.shows_sources {
                new_object::fold_inherited_patches(&mut parts, change, self.page.plan);
            }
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
        let file = source_diffs::shown_file(&plan.effect.target, file, self.masker);
        let (path, label) = Default::default();
        Part::Field(FieldView {
            path,
            label,
            option: None,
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
        let compared = secrets::comparison(&self.page.plan.effect.compared_secrets, change);
        if !secrets::may_differ(before, after)
            || compared.is_some_and(|secret| !secret.values_differ)
        {
            return None;
        }
        // Only Countersign's reader of given and plain files writes a digest for each key.
        let is_given = self.page.draft == Some(DraftOf::Input)
            || (edits::is_draft_of_plain_files(self.page) && secrets::have_key_digests(change));
        let (lead, keys) = if is_given {
            ("Hidden values change: ".to_owned(), secrets::changed_keys(before, after))
        } else {
            let mut keys = secrets::kept_keys(before, after);
            let mut other_causes = changed_fields(&self.shown_change(change));
            if let Some(secret) = compared {
                keys.retain(|key| {
                    !secret.varying_keys.contains(key) && !secret.unchanged_keys.contains(key)
                });
                other_causes.retain(|field| !field.path.as_str().starts_with("/metadata/"));
            }
            // A file that is hidden as a whole may be encrypted, and get another ciphertext for the same value.
            let mut sources = self.page.plan.proposal.sources.iter();
            let may_be_encrypted = sources.any(edits::is_hidden_manifest);
            let (statement, before_keys) = match other_causes.is_empty() {
                _ if compared.is_some_and(|secret| secret.becomes_random) => (
                    "A hidden value becomes random, unless the chart looks up the old one",
                    ", among: ",
                ),
                true if may_be_encrypted => {
                    ("A hidden value or its ciphertext changes", ", among: ")
                }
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
        let mut users: Vec<&ResourceId> =
            item.dependents.iter().filter(|id| names_users && !is_named(id)).collect();
        // The other dependents of an application only lie in a directory with the name of its path.
        users.retain(|id| !built::is_application(&item.id) || built::is_application(id));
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

/// Whether a field is random on both sides.
fn varies(change: &Change, field: &FieldView) -> bool {
    let sides = [&change.before, &change.after];
    // An item of a list can have another index on each side. A masker can hide the field's own values.
    let is_placeholder = |text: &Option<String>| is_varying(&text.as_deref().map(str::trim).into());
    (is_placeholder(&field.before) && is_placeholder(&field.after))
        || sides.iter().all(|side| side.pointer(field.path.as_str()).is_some_and(is_varying))
}

/// Beside a random checksum, another one or a version label may restart the pods anyway.
fn surely_changes_pods(change: &Change) -> bool {
    changed_fields(change).iter().any(|field| {
        field.path.as_str().starts_with("/spec/template/metadata/") && !varies(change, field)
    })
}
