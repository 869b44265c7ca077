//! Judges one change of the branch as the required check would have.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::RangeInclusive;

use countersign_change::request::{
    Authors, ChangeSet, RequestError, TextChange, editors, is_plan_record, split_standing_path,
};
use countersign_core::document::ids::{Digest, Label};
use countersign_gate::Submission;
use countersign_gate::request::{Occasion, OfferedPlan, PathState, find_kept_change, judge};
use countersign_gate::standing::TERMS_FILE;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::effect::SourceScope;
use countersign_project::attestations::PlanFiles;
use countersign_project::git::{AuthoredCommit, Difference};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::history::line::undoes_skipped;

use super::auditor::Auditor;
use super::builds::Built;
use super::plans::{self, Examined, Examiner};
use super::row::{Kind, Row};
use crate::Session;
use crate::history::{self, Candidate, Step, is_plan_of, needs_approval};

/// How many causes an uncovered row names.
const MAX_CAUSES: usize = 5;

/// The verdict on consecutive commits. Nothing is recorded until the auditor accepts it.
pub(super) struct Judged {
    pub(super) range: RangeInclusive<usize>,
    /// What they change, and then the records that are kept beside them.
    pub(super) differences: Vec<Difference>,
    /// Whether somebody has rejected their pull request.
    pub(super) is_rejected: bool,
    pub(super) rows: Vec<Row>,
    /// The plans that it brings or signs.
    pub(super) brought: BTreeSet<Digest>,
    /// Whether their receipts stand in for a build.
    pub(super) is_vouched: bool,
    /// The plans that cover a part of the change.
    pub(super) covering: Vec<Examined>,
    /// The plans that keep an earlier push. That is the one use of their approvals.
    pub(super) keeping: Vec<Examined>,
    /// The other plans that it brings, with the paths that they would change.
    pub(super) waiting: BTreeMap<String, BTreeSet<String>>,
    /// Whether the rules afterwards are approved; `None` if the change is not about them.
    pub(super) rules_approved: Option<bool>,
    pub(super) rule_editors: BTreeSet<Label>,
}

impl Judged {
    pub(super) fn is_uncovered(&self) -> bool {
        self.rows.iter().any(|row| row.kind == Kind::Uncovered)
    }

    /// Only a plan excuses commits together. An applier's entry alone must not hide a reverted push.
    pub(super) fn passes(&self) -> bool {
        !self.is_uncovered()
            && (self.range.start() == self.range.end() || !self.covering.is_empty())
    }
}

impl Auditor<'_> {
    pub(super) fn judge(
        &self,
        merge: &Candidate,
        session: &mut Session<'_>,
    ) -> Result<Judged, WorkflowError> {
        let (tree, steps) = (self.tree, self.history.slice(&merge.range));
        let mut judged = Judged {
            range: merge.range.clone(),
            is_rejected: false,
            differences: history::combine(steps).0,
            rows: Vec::new(),
            brought: BTreeSet::new(),
            is_vouched: false,
            covering: Vec::new(),
            keeping: Vec::new(),
            waiting: BTreeMap::new(),
            rules_approved: None,
            rule_editors: BTreeSet::new(),
        };
        let base = steps.first().and_then(|step| step.parent.as_ref());
        let (Some(rules), Some(base), Some(last)) = (self.rules.in_force(), base, steps.last())
        else {
            // The audit begins with the first rules that load.
            let is_setting = |one: &Difference| {
                one.path.ends_with("countersign.toml")
                    || one.path.ends_with("trust.json")
                    || one.path.ends_with(".rego")
            };
            judged.rules_approved = judged.differences.iter().any(is_setting).then_some(true);
            return Ok(judged);
        };
        let commits: Vec<AuthoredCommit> =
            self.branch.commits.get(merge.range.clone()).unwrap_or_default().concat();
        let author = commits.iter().find(|one| !one.files.is_empty()).or(commits.last());
        let row = Row::new(
            Kind::Outside,
            last.time,
            last.id.to_string(),
            author.map(|one| one.commit.name.clone()).unwrap_or_default(),
        );
        let mut row = Row { commits: steps.len(), step: Some(*judged.range.end()), ..row };
        let request = steps
            .iter()
            .try_for_each(|step| ChangeSet::ensure_well_formed(&step.differences))
            .and_then(|()| {
                ChangeSet::of_differences(tree, base, &last.id, judged.differences.clone(), rules)
            })
            .and_then(|changes| changes.with_records(tree, &merge.records));
        let mut request = match request {
            Ok(request) => request,
            Err(error) => {
                let reason = if error.is_too_large() {
                    "it is too large to be checked".to_owned()
                } else if matches!(
                    error,
                    RequestError::InTheWay(_) | RequestError::MalformedTree(_)
                ) {
                    error.to_string()
                } else {
                    return Err(error.into());
                };
                judged.rows.push(Row { kind: Kind::Uncovered, reason, ..row });
                judged.rules_approved = Some(false);
                return Ok(judged);
            }
        };
        judged.differences.extend(request.records.additions());
        let authors = Authors::of_commits(&commits, Some(base), &self.push_records, rules);
        let mut examined =
            self.examine_plans(&request, &judged.differences, &authors, merge, rules, session)?;
        if request.count_paperwork_as_rules(tree, rules, |text| has_plan(text, &examined))? {
            // Those who edited these files are authors of the plan too.
            examined =
                self.examine_plans(&request, &judged.differences, &authors, merge, rules, session)?;
        }
        for plan in &examined {
            if request.plans.contains(&plan.name) || request.signed.contains(&plan.name) {
                judged.brought.insert(plan.checks.plan().digest());
            }
        }
        let mut causes = Vec::new();
        for rejection in merge.records.rejections(tree, rules)?.values() {
            causes.push(format!(
                "{} rejected the pull request: {}",
                rejection.principal, rejection.reason
            ));
            judged.is_rejected = true;
            examined.clear();
        }
        let built = self.build_if_needed(&mut request, merge, &examined, rules, session)?;
        judged.is_vouched =
            built == Built::Vouched && self.is_in_period(last.time, *judged.range.end());
        let has_sources = request.source_differences(tree, &rules.config).next().is_some();
        let has_module =
            rules.config.all_targets().any(|(.., target)| target.as_module().is_some());
        row.rebuilt = built == Built::Compared && !(has_sources && has_module);
        let is_set_up = self.start.is_some_and(|start| *judged.range.end() <= start);
        let is_guarded = needs_approval(rules) && !is_set_up;
        request.texts.retain(|text| {
            text.scope != SourceScope::Rules || is_guarded || has_plan(text, &examined)
        });
        let mut offered = Vec::new();
        for plan in &examined {
            offered.extend(self.offer(
                plan,
                &request,
                &built,
                steps.len(),
                &rules.config,
                session,
            )?);
        }
        let mut judgement = judge(&request, &offered, rules, Occasion::Report);
        if !judgement.coverage().uncovered.is_empty() {
            // A plan that was merged earlier, and is only signed here, says nothing against this change.
            let covered = &judgement.coverage().covered;
            let covers = |name| covered.iter().any(|one| one.plan.as_deref() == Some(name));
            offered.retain(|one| request.plans.contains(one.name()) || covers(one.name()));
            judgement = judge(&request, &offered, rules, Occasion::Report);
        }
        let coverage = judgement.coverage();
        let mut names: BTreeSet<String> =
            coverage.covered.iter().filter_map(|one| one.plan.clone()).collect();
        // A stale plan fails the check, but changes nothing.
        let is_change = |path: &str| {
            !is_plan_record(tree.prefix(), path)
                || request.files.iter().any(|one| path.ends_with(&one.path))
        };
        if let Built::Failed(cause) = built {
            causes.push(cause);
        }
        let mut states = coverage.states.iter();
        if !judgement.is_proved()
            || states.any(|(path, state)| *state == PathState::Uncovered && is_change(path))
        {
            causes.extend(
                coverage.uncovered.iter().map(|one| format!("{}: {}", one.path, one.because)),
            );
        }
        if !request.rules.is_empty()
            || (self.bypassed_by.is_some() && examined.iter().any(is_about_rules))
        {
            let approving = if is_set_up {
                Some(Vec::new())
            } else {
                self.plans_of_rules(last, &examined, rules)?
            };
            judged.rules_approved = Some(approving.is_some());
            judged.rule_editors =
                editors(&authors, |path| request.rules.iter().any(|rule| rule == path)).named;
            names.extend(approving.into_iter().flatten());
        }
        let (covering, others): (Vec<Examined>, Vec<Examined>) =
            examined.into_iter().partition(|one| names.contains(&one.name));
        let has_committed_plan = !covering.is_empty() && merge.records.plan_names().is_empty();
        if causes.is_empty() && !self.covers_skipped_commits(&merge.range, has_committed_plan) {
            causes.push("no committed plan covers the commits of its first parent".to_owned());
        }
        let first_entry = self.history.superseded_entry(merge, rules);
        for plan in &covering {
            let mut row = row.clone().with_plan(plan);
            if let Some(entry) = &first_entry {
                row.note_late_signers(plan, entry);
            }
            judged.rows.push(row);
        }
        if !causes.is_empty() {
            let refusals = others.iter().filter_map(|one| {
                Some(format!("plan {}: {}", one.name, one.checks.refusals().first()?))
            });
            let more = causes
                .len()
                .checked_sub(MAX_CAUSES)
                .filter(|more| *more > 0)
                .map(|more| format!("and {more} more"));
            let reason = causes
                .into_iter()
                .take(MAX_CAUSES)
                .chain(more)
                .chain(refusals)
                .collect::<Vec<_>>()
                .join("; ");
            judged.rows.push(Row { kind: Kind::Uncovered, reason, ..row });
        } else if !request.rules.is_empty() && !covering.iter().any(is_about_rules) {
            let reason = if is_set_up && needs_approval(rules) {
                "it came with the first push".to_owned()
            } else {
                "the configuration before it asked for no approval".to_owned()
            };
            judged.rows.push(Row { kind: Kind::RuleChange, reason, ..row });
        } else if covering.is_empty() {
            let is_exempt = coverage.states.values().any(|state| *state == PathState::Exempt);
            let reason = standing_changes(&request)
                .unwrap_or_else(|| if is_exempt { "exempt".to_owned() } else { String::new() });
            judged.rows.push(Row { reason, ..row });
        }
        for other in others.into_iter().filter(Examined::passes) {
            let plan = other.checks.plan();
            let effect = &plan.document().effect;
            let offered = OfferedPlan::unchecked(&other.name, plan);
            if effect.target.is_rules()
                || matches!(find_kept_change(offered, &request, tree, rules, None), Ok(Some(_)))
            {
                judged.keeping.push(other);
            } else if effect.target.folder().is_some() {
                judged.waiting.insert(other.name.clone(), effect.text_paths(tree.prefix()));
            }
        }
        judged.covering = covering;
        Ok(judged)
    }

    /// Whether people have signed the result of the commits that the line leaves out in a merge.
    fn covers_skipped_commits(
        &self,
        merge: &RangeInclusive<usize>,
        has_committed_plan: bool,
    ) -> bool {
        let steps = merge.clone().zip(self.history.slice(merge));
        let skips = steps.filter(|(_, step)| self.branch.guessed.contains(step.id.as_str()));
        let skips = Vec::from_iter(skips.map(|(at, _)| at));
        // Unlike the verifier, the audit counts every edit: a build may read a file that needs no signature.
        let Ok(is_undone) = undoes_skipped::<Infallible>(merge, &skips, |commits| {
            let files = self.history.slice(&commits).iter().flat_map(|step| &step.differences);
            let edits = files.filter(|file| !is_plan_record(self.tree.prefix(), &file.path));
            Ok(edits.map(|file| file.path.clone()).collect())
        });
        skips.is_empty() || (has_committed_plan && !is_undone)
    }

    /// Examines the plans that a change brings or signs, those that wait for its files, and those that
    /// the ledger has for it.
    fn examine_plans(
        &self,
        request: &ChangeSet,
        differences: &[Difference],
        all_authors: &Authors,
        merge: &Candidate,
        rules: &Trusted,
        session: &Session<'_>,
    ) -> Result<Vec<Examined>, WorkflowError> {
        let Some(last) = self.history.slice(&merge.range).last() else { return Ok(Vec::new()) };
        let mut folders = plans::changed_plans(self.tree, &self.plans, differences)?;
        for (name, paths) in &self.pending {
            if request.differences.iter().any(|one| paths.contains(&one.path))
                && !folders.contains_key(name)
            {
                folders.extend(self.plans.get(name).map(|listing| (name.clone(), listing.clone())));
            }
        }
        let mut found = Vec::new();
        let examiner = Examiner {
            rules,
            receipts: &self.receipts,
            used: &self.used,
            merged_at: Some(merge.seen_at.map_or(last.date, |time| time.max(last.time))),
        };
        for (name, directory) in &folders {
            let files = directory.plan_files(self.tree, rules)?;
            let Some(plan) = plans::open(&files) else { continue };
            let paths = request.paths_of_plan(plan.bytes(), &rules.config);
            let (document, is_module) =
                (plan.document(), plan.document().effect.module().is_some());
            let is_built = rules
                .config
                .target(&document.proposal.environment, &document.proposal.target)
                .is_ok_and(|one| one.render_settings().is_some());
            let matters = |path: &str| {
                paths.contains(path)
                    || ((is_built || is_module) && self.is_in_target_folder(path, document, rules))
            };
            let mut authors = editors(all_authors, matters);
            authors.named.extend(
                self.bypassed_by
                    .iter()
                    .flatten()
                    .filter(|_| document.effect.target.is_rules())
                    .cloned(),
            );
            // Whoever commits the files that an apply wrote is not their author.
            let has_authors =
                document.proposal.edit().is_some() || document.effect.target.folder().is_none();
            let submission = if has_authors {
                Submission::Merged { editors: authors }
            } else {
                Submission::Draft
            };
            found.push(examiner.examine(name, plan, &files.attestations, &submission, session));
        }
        for (digest, merge) in self.receipts.standing.get(last.id.as_str()).into_iter().flatten() {
            let Some(stored) = self.stored.get(digest) else { continue };
            let name = stored.name.as_str();
            let files = PlanFiles::from_files(stored.file_bytes());
            let Some(plan) = plans::open(&files).filter(|_| !folders.contains_key(name)) else {
                continue;
            };
            let submission = match stored.basis {
                Basis::Unsigned(_) => Submission::Unsigned(merge.clone()),
                Basis::Standing(_) | Basis::Emergency(_) => Submission::Standing(merge.clone()),
            };
            let examiner = Examiner { merged_at: None, ..examiner };
            let examined = examiner.examine(name, plan, &files.attestations, &submission, session);
            found.extend(Some(examined).filter(|one| !one.run.is_empty()));
        }
        Ok(found)
    }

    /// The plans that lead from the last approved rules to those of `last`; `None` if one is missing.
    fn plans_of_rules(
        &self,
        last: &Step,
        examined: &[Examined],
        rules: &Trusted,
    ) -> Result<Option<Vec<String>>, WorkflowError> {
        let plan_of = |text| {
            let mut approved = examined.iter().filter(|one| one.passes());
            approved
                .find(|one| is_plan_of(text, one.checks.plan().document(), rules))
                .map(|one| one.name.clone())
        };
        let texts = self.rules.changes_to_approve(&last.id, self.tree)?;
        Ok(texts.iter().map(plan_of).collect())
    }
}

/// Names the standing approvals whose terms a change brings or deletes, if there are any.
fn standing_changes(request: &ChangeSet) -> Option<String> {
    let describe = |one: &Difference| {
        let (name, file) = split_standing_path(one.path.strip_prefix(&request.prefix)?)?;
        let verb = if one.after.is_some() { "grants" } else { "ends" };
        (file == TERMS_FILE).then(|| format!("{verb} auto-approval rule {name}"))
    };
    let sentences: Vec<String> = request.differences.iter().filter_map(describe).collect();
    (!sentences.is_empty()).then(|| sentences.join("; "))
}

fn has_plan(text: &TextChange, examined: &[Examined]) -> bool {
    examined.iter().any(|one| one.passes() && text.matches(one.checks.plan().document()))
}

fn is_about_rules(examined: &Examined) -> bool {
    examined.checks.plan().document().effect.target.is_rules()
}
