//! Asks about the fields that the manifest in a block leaves out of an object which no file has.

use countersign_commands::Session;
use countersign_commands::plan::PlanRequest;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::{Change, FileChange};
use countersign_manifest::{emit, object};
use countersign_project::workflow_error::WorkflowError;
use countersign_render::schema;
use countersign_snippets::Wording;
use countersign_snippets::edit::loss::Loss;
use countersign_snippets::edit::{EditError, Standing, yaml};
use serde_json::Value;

use super::Resolver;
use super::candidates::{Candidate, summarize};
use super::objects::PendingObject;
use super::paths::list_some;
use super::question::{self, Offer, Question};

const GIVE_A_PATCH: &str = "give the complete manifest, or `kubectl patch`";

impl Resolver<'_, '_, '_> {
    /// An object after a manifest that may be a part of it.
    pub(super) fn read_as_part(
        &mut self,
        object: &Value,
        manifest: &Value,
        shown: &str,
    ) -> Result<Value, WorkflowError> {
        let current = emit::document(object);
        let fit = yaml::read("", &current, &emit::document(manifest), &Wording::default());
        let fit = fit.map_err(
            |(EditError::DoesNotFit(why) | EditError::Unclear(why) | EditError::Ambiguous(why))| {
                self.refuse(format!("{shown}: {why}"), GIVE_A_PATCH)
            },
        )?;
        let candidates = [Candidate {
            path: shown.to_owned(),
            current,
            readings: fit.readings,
            is_anchored: true,
        }];
        let subject = format!("what does this block mean for {shown}?");
        let chosen = self.choose_readings(subject, &candidates)?.pop().map(|(_, reading)| reading);
        if let Some(summary) = chosen.map(summarize).filter(|summary| !summary.is_empty()) {
            self.note(&format!("read as a part of {shown}; it {}", summary.join(", and ")));
        }
        let after = chosen.and_then(|reading| yaml::parse(&reading.text)?.pop());
        after
            .ok_or_else(|| self.refuse(format!("{shown}: no reading of it is valid"), GIVE_A_PATCH))
    }
}

/// Asks about each block whose dry run removes fields from a live object. Returns the objects to
/// plan instead, if some fields are to be kept.
pub(super) fn settle_after_dry_run(
    objects: &[PendingObject],
    changes: &[Change],
    args: &PlanRequest,
    session: &mut Session<'_>,
) -> Result<Option<Vec<PendingObject>>, WorkflowError> {
    let mut choices = question::parse_choices(&args.choices)?;
    let mut questions: Vec<Question> = Vec::new();
    for object in objects.iter().filter(|one| one.is_block) {
        let change = changes.iter().find(|change| change.id == object.found.resource.id());
        // The objects of one block share a question.
        let is_asked = questions.iter().any(|known| known.line == object.line);
        questions
            .extend(change.and_then(|change| about_loss(object, change)).filter(|_| !is_asked));
    }
    for question in &questions {
        choices.get(&question.id).map(|name| question.find(name)).transpose()?;
    }
    questions.retain(|question| !choices.contains_key(&question.id));
    if !questions.is_empty() {
        choices.extend(question::ask(&questions, "the answer", args, session)?);
    }

    let is_kept = |one: &PendingObject| {
        one.is_block && choices.get(&one.line.to_string()).is_some_and(|name| name == "keep")
    };
    if !objects.iter().any(is_kept) {
        return Ok(None);
    }
    let settled = |one: &PendingObject| {
        let own = PendingObject { is_block: false, ..one.clone() };
        match is_kept(one) {
            true => Ok(PendingObject { after: merged(one)?, is_manifest: false, ..own }),
            false => Ok(own),
        }
    };
    objects.iter().map(settled).collect::<Result<_, _>>().map(Some)
}

/// The live object with the fields of the manifest, as `kubectl patch` would merge them.
fn merged(object: &PendingObject) -> Result<Value, WorkflowError> {
    let mut live = object.found.value.clone();
    if schema::is_known(&live) {
        return schema::strategic::merge(&live, &object.after)
            .map_err(|why| WorkflowError::new(Code::Error, why).hint(GIVE_A_PATCH));
    }
    json_patch::merge(&mut live, &object.after);
    Ok(live)
}

fn about_loss(object: &PendingObject, change: &Change) -> Option<Question> {
    let lost = Loss::between(&change.before, &change.after).paths;
    let shown = object::display_id(&change.id);
    let [before, after] = [&change.before, &change.after].map(|side| Some(emit::document(side)));
    let edits = vec![FileChange { path: shown.clone(), before, after }];
    let offers = vec![
        Offer::new(
            "keep",
            Standing::Likely,
            "merges the block into it, as `kubectl patch` does".to_owned(),
        ),
        Offer {
            edits,
            ..Offer::new("remove", Standing::Possible, format!("removes {}", list_some(&lost)))
        },
    ];
    let (line, subject) = (object.line, format!("what does this block mean for {shown}?"));
    (!lost.is_empty()).then(|| Question {
        id: line.to_string(),
        line,
        subject,
        offers,
        is_about_steps: false,
    })
}
