//! Plans source text: rule changes, and edits to targets that cannot be built.

use countersign_core::document::effect::SourceScope;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::operation::Consent;
use countersign_plan::Plan;

use super::edits::{EditsToPlan, branch_label};
use super::modules::NamedTarget;
use super::{PlanOutcome, PlanningContext, check_size, existing, write};
use crate::custody::masked::Masker;
use crate::gate::Trusted;
use crate::git::{Difference, ObjectId};
use crate::modules::ChangedInputs;
use crate::request::{
    RULES_TARGET, TargetEdits, TextChange, WorkTree, config_at, edit_proposal, taken_names,
};
use crate::workflow::{Session, WorkflowError, checkout, module_changes, rendered};

/// A change of source text, and the name of its plan.
pub(super) type NamedText = (Label, TextChange);

/// The work tree as it would be committed, and how it differs from `base`.
fn compare(
    tree: &WorkTree,
    base: &ObjectId,
    session: &Session<'_>,
) -> Result<(ObjectId, Vec<Difference>), WorkflowError> {
    let files = rendered::work_tree(tree, session)?;
    let found = tree.repository().differences(base, &files)?;
    Ok((files, found))
}

impl PlanningContext<'_> {
    /// The changed rules, if those of the base want them approved. The plans are named after `branch`,
    /// by default the one that is checked out.
    pub(super) fn rule_texts(
        &self,
        branch: Option<&str>,
        session: &mut Session<'_>,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let Ok(tree) = checkout::open(checkout::LOCAL_TIMEOUT, session) else {
            return Ok(Vec::new());
        };
        let base = match tree.base(self.args.base.as_deref()) {
            Err(_) if self.args.base.is_none() => return Ok(Vec::new()),
            base => base?,
        };
        let Some(config) = config_at(&tree, &base)?.filter(|config| config.approve_rule_changes)
        else {
            return Ok(Vec::new());
        };
        let touched = tree.repository().work_tree_changes(&base, None)?;
        if !touched.iter().any(|one| tree.is_rule(&one.path, &config)) {
            return Ok(Vec::new());
        }
        let (files, differences) = compare(&tree, &base, session)?;
        let rules = tree.changed_rules(&differences, &files, &config)?;
        let folder = checkout::extract_rules(&tree, &base, session)?;
        let previous = Trusted::load(folder.path())?;
        let mut texts = tree.rule_changes(&rules, &previous)?;
        texts
            .retain(|text| self.args.env.as_ref().is_none_or(|wanted| *wanted == text.environment));
        self.name_texts(texts, &tree, branch)
    }

    /// Takes the modules that are deleted out of `targets`, or all of them with `--source-only`, and
    /// returns their edits.
    pub(super) fn module_texts(
        &self,
        targets: &mut Vec<NamedTarget<'_>>,
        branch: Option<&str>,
        session: &mut Session<'_>,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let config = &self.trusted.config;
        let as_text = |named: &NamedTarget<'_>| {
            self.args.source_only.is_some() || module_changes::is_deleted(named.2, &self.project)
        };
        if !targets.iter().any(as_text) {
            return Ok(Vec::new());
        }
        let tree = match checkout::open(checkout::LOCAL_TIMEOUT, session) {
            Err(_) if self.args.source_only.is_none() => return Ok(Vec::new()),
            tree => tree?,
        };
        let base = tree.base(self.args.base.as_deref())?;
        let (files, differences) = compare(&tree, &base, session)?;
        let mut texts = Vec::new();
        for named in targets.extract_if(.., |named| as_text(named)) {
            let ChangedInputs { mut read, obstacle, .. } = module_changes::changed_inputs(
                named.2,
                &tree,
                &base,
                &files,
                &differences,
                config,
            )?;
            read.retain(|one| !tree.is_exempt(&one.path, config));
            if read.is_empty() {
                if let Some(obstacle) = obstacle {
                    session.note(&format!("{}/{} is not planned: {obstacle}", named.0, named.1));
                }
                continue;
            }
            let mut text = module_changes::text_change(named, &tree, &base, &read, config)?;
            text.reason = self.args.source_only.clone().or(obstacle).unwrap_or_default();
            texts.push(text);
        }
        self.name_texts(texts, &tree, branch)
    }

    /// The rendered targets that cannot be built. Their plans get the usual names, so that the plan of
    /// a fix replaces them.
    pub(super) fn unbuilt_texts(
        &self,
        found: &EditsToPlan,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let name = |text: &TextChange| {
            let edits = TargetEdits {
                environment: text.environment.clone(),
                target: text.target.clone(),
                files: Vec::new(),
            };
            let usual = found.plan_name(&edits, self)?;
            let is_used = found
                .targets
                .iter()
                .any(|one| (&one.environment, &one.target) == (&text.environment, &text.target));
            let name = match is_used {
                true => self.free_name(usual.as_str(), "source", |name| {
                    found.taken.contains(name.as_str())
                })?,
                false => usual,
            };
            Ok((name, text.clone()))
        };
        found.unbuilt.iter().map(name).collect()
    }

    fn name_texts(
        &self,
        texts: Vec<TextChange>,
        tree: &WorkTree,
        branch: Option<&str>,
    ) -> Result<Vec<NamedText>, WorkflowError> {
        let mut taken = taken_names(tree, self.args.base.as_deref())?;
        let current = tree.branch()?;
        let start = self
            .args
            .name
            .as_ref()
            .map(Label::as_str)
            .or(branch)
            .or(current.as_deref())
            .unwrap_or("change");
        let (mut named, is_only) = (Vec::new(), texts.len() == 1);
        for text in texts {
            let stays = |name: &Label| {
                taken.contains(name.as_str())
                    || existing::is_for_other_target(name, (&text.environment, &text.target), self)
            };
            let name = match (&self.args.name, text.scope) {
                (Some(name), _) if is_only => name.clone(),
                (_, SourceScope::Rules) => self.free_name(start, RULES_TARGET, stays)?,
                (_, SourceScope::Unbuilt) => self.free_name(start, "source", stays)?,
            };
            taken.insert(name.to_string());
            named.push((name, text));
        }
        Ok(named)
    }

    fn free_name(
        &self,
        start: &str,
        end: &str,
        stays: impl Fn(&Label) -> bool,
    ) -> Result<Label, WorkflowError> {
        let name =
            branch_label(start).map_or_else(|| end.to_owned(), |start| format!("{start}-{end}"));
        write::available_name(&self.root, &name, stays).ok_or_else(|| {
            WorkflowError::new(Code::Error, format!("{name} cannot name a plan"))
                .hint("choose another with --name")
        })
    }

    /// Makes, writes and shows the plan of each text.
    pub(super) fn plan_texts(
        &self,
        texts: Vec<NamedText>,
        done: &mut PlanOutcome,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        for (name, mut text) in texts {
            text.reason = Masker::with_secrets([]).mask_message(&text.reason).as_str().to_owned();
            let names = self.metadata(name, &text.environment, &text.target);
            let proposal = edit_proposal(names, &text.files, Consent::Allowed)
                .map_err(WorkflowError::general)?;
            let proposal = match text.scope {
                SourceScope::Rules => proposal,
                SourceScope::Unbuilt => self.trusted.bundle.with_risk_rules(proposal),
            };
            let plan = Plan::make(text.observe(proposal)).map_err(WorkflowError::general)?;
            check_size(&plan, &self.trusted)?;
            let input: String =
                text.files.iter().filter_map(|file| file.after.as_deref()).collect();
            self.finish(plan, &[], Digest::of(input.as_bytes()), done, session)?;
        }
        Ok(())
    }
}
