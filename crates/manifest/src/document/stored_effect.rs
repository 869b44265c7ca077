//! An [`Effect`] as `plan.json` has it, with one member for each kind of content.

use std::borrow::Cow;

use countersign_core::document::ids::ResourceId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};

use super::content::Content;
use super::effect::{
    ApplyError, Change, ComparedSecret, Effect, Facts, FileChange, Impact, PlanWarning,
    TargetIdentity, UnreadFile,
};
use super::root_module::RootModule;
use super::stack::Stack;

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Effect", rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct StoredEffect<'e> {
    target: Cow<'e, TargetIdentity>,
    masking: Cow<'e, str>,
    facts: Cow<'e, Facts>,
    changes: Cow<'e, [Change]>,
    files: Cow<'e, [FileChange]>,
    unread: Cow<'e, [UnreadFile]>,
    stack: Option<Cow<'e, Stack>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    module: Option<Cow<'e, RootModule>>,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    will_not_apply: Cow<'e, [ApplyError]>,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    warnings: Cow<'e, [PlanWarning]>,
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    compared_secrets: Cow<'e, [ComparedSecret]>,
    impact: Cow<'e, Impact>,
    waves: Cow<'e, [Vec<ResourceId>]>,
    complete: bool,
}

impl Serialize for Effect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self {
            target,
            masking,
            facts,
            changes,
            content,
            unread,
            will_not_apply,
            warnings,
            compared_secrets,
            impact,
            waves,
            complete,
        } = self;
        let stored = StoredEffect {
            target: Cow::Borrowed(target),
            masking: masking.into(),
            facts: Cow::Borrowed(facts),
            changes: changes.into(),
            files: content.files().into(),
            unread: unread.into(),
            stack: content.stack().map(Cow::Borrowed),
            module: content.module().map(Cow::Borrowed),
            will_not_apply: will_not_apply.into(),
            warnings: warnings.into(),
            compared_secrets: compared_secrets.into(),
            impact: Cow::Borrowed(impact),
            waves: waves.into(),
            complete: *complete,
        };
        stored.serialize(serializer)
    }
}

impl TryFrom<StoredEffect<'_>> for Effect {
    type Error = &'static str;

    fn try_from(stored: StoredEffect<'_>) -> Result<Self, Self::Error> {
        let files = stored.files.into_owned();
        let files = (stored.target.is_text() || !files.is_empty()).then_some(files);
        let content = match (files, stored.stack, stored.module) {
            (None, None, None) => Content::Objects,
            (Some(files), None, None) => Content::Files(files),
            (None, Some(stack), None) => Content::Stack(Box::new(stack.into_owned())),
            (None, None, Some(module)) => Content::Module(Box::new(module.into_owned())),
            _ => return Err("an effect has only one of `files`, `stack` and `module`"),
        };
        Ok(Self {
            target: stored.target.into_owned(),
            masking: stored.masking.into_owned(),
            facts: stored.facts.into_owned(),
            changes: stored.changes.into_owned(),
            content,
            unread: stored.unread.into_owned(),
            will_not_apply: stored.will_not_apply.into_owned(),
            warnings: stored.warnings.into_owned(),
            compared_secrets: stored.compared_secrets.into_owned(),
            impact: stored.impact.into_owned(),
            waves: stored.waves.into_owned(),
            complete: stored.complete,
        })
    }
}
