//! The check of a plan of source text. Each file is one change, with its type and digest. The other
//! changes are what is known about the target's objects, for the policies.

mod rule_changes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Pointer};
use countersign_manifest::document::content::Content;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{
    Certainty, Class, Facts, FileChange, Flag, SourceScope, TargetIdentity,
};
use countersign_manifest::document::root_module::MODULE_GROUP;
use countersign_risk::objects::assessment::{Assessment, ChangeView, Reason};
use countersign_risk::objects::class;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange, mismatch_error};
use countersign_risk::rules::module_types::{StoredContent, stored_content};
use serde_json::Value;

use crate::check::directory::from_difference;
use crate::check::{CheckInput, DescriptionPart, FileTexts, WrittenFile};

/// The check for plans of source text.
#[derive(Debug)]
pub struct Check;

impl super::Check for Check {
    fn validate<'s>(
        &self,
        input: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let ([operation], Content::Files(FileTexts::Edited(files))) =
            (input.proposal.operations.as_slice(), input.content)
        else {
            return Err(DeriveError::Target);
        };
        let paths: BTreeMap<String, &ObservedChange> = changes
            .iter()
            .filter_map(|one| Some((edited_file::path_of(&one.resource.id())?, one)))
            .collect_map();
        let digest = |text: &Option<String>| text.as_ref().map(|text| Digest::of(text.as_bytes()));
        for FileChange { path, before, after } in files {
            let bound =
                paths.get(path).map(|one| (file_digest(&one.before), file_digest(&one.after)));
            if bound != Some((digest(before), digest(after))) {
                return Err(mismatch_error(
                    operation,
                    &format!("{path} does not have the text that its change names"),
                ));
            }
        }
        let validate =
            |one: &'s ObservedChange| from_difference(operation, one, Arc::new(one.difference()));
        Ok(changes.iter().map(validate).collect())
    }

    fn assess(
        &self,
        input: CheckInput<'_>,
        cases: &[ChangeView<'_>],
        facts: Facts,
    ) -> (Facts, Vec<Assessment>) {
        let mut found = class::classify(cases, &facts);
        let files = if let Content::Files(FileTexts::Edited(files)) = input.content {
            files.as_slice()
        } else {
            &[]
        };
        let files: BTreeMap<&String, &FileChange> =
            files.iter().map(|file| (&file.path, file)).collect_map();
        for (case, found) in cases.iter().zip(&mut found) {
            match edited_file::path_of(&case.id) {
                Some(path) if input.target.is_rules() => {
                    let sentences = rule_changes::describe(&path, files.get(&path).copied());
                    *found = assessment(
                        Class::Mutating,
                        Certainty::Certain,
                        Flag::RuleChange,
                        sentences,
                    );
                }
                Some(_) => *found = effect_unknown(),
                None if case.id.group == MODULE_GROUP => *found = resource_deletion(&case.id.kind),
                // Nothing failed to build here, so the object is assessed like any other.
                None if input.target.is_edits() => {}
                None => _ = found.flags.insert(Flag::EffectUnknown),
            }
        }
        (facts, found)
    }

    fn files(
        &self,
        _: &TargetIdentity,
        _: &[ValidatedChange<'_>],
        files: FileTexts,
    ) -> Result<Vec<WrittenFile>, DeriveError> {
        let FileTexts::Edited(files) = files else { return Err(DeriveError::Target) };
        Ok(files.into_iter().map(|change| WrittenFile { change, ids: Vec::new() }).collect())
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart> {
        vec![DescriptionPart::text(match target.source_scope() {
            Some(SourceScope::Rules) => {
                "who approves and what is checked; the approvers before this change decide"
            }
            Some(SourceScope::Edits) => "edits that no target's plan covers",
            Some(SourceScope::Unbuilt) | None => "source text, effect unknown",
        })]
    }

    fn item_noun(&self) -> &'static str {
        "file"
    }
}

/// The digest in one side of a file's change.
pub fn file_digest(side: &Value) -> Option<Digest> {
    side.pointer("/content/sha256")?.as_str()?.parse().ok()
}

/// The assessment of something that cannot be built.
pub(crate) fn effect_unknown() -> Assessment {
    let says = vec!["effect unknown: it cannot be built".to_owned()];
    assessment(Class::Disruptive, Certainty::Unknown, Flag::EffectUnknown, says)
}

/// Without a plan of its module, only the type tells what a resource holds.
fn resource_deletion(kind: &str) -> Assessment {
    let (class, certainty) = match stored_content(kind) {
        StoredContent::Data => (Class::DataLoss, Certainty::Certain),
        StoredContent::Unknown => (Class::DataLoss, Certainty::Unknown),
        StoredContent::Nothing => (Class::Outage, Certainty::Unknown),
    };
    assessment(
        class,
        certainty,
        Flag::EffectUnknown,
        vec!["counts as deleted, because its module is not planned".to_owned()],
    )
}

fn assessment(
    class: Class,
    certainty: Certainty,
    flag: Flag,
    sentences: Vec<String>,
) -> Assessment {
    let reason = |says| Reason {
        rule: format!("source.{flag}"),
        class,
        certainty,
        path: Pointer::default(),
        says,
    };
    Assessment {
        class,
        certainty,
        flags: BTreeSet::from([flag]),
        unexamined: Default::default(),
        reasons: sentences.into_iter().map(reason).collect(),
    }
}
