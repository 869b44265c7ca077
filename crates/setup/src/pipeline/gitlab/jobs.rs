//! Lists the jobs of a configuration, and says which pipelines have them.

use serde_json::{Map, Value};

use super::config::{REFERENCE, TeamConfig, as_list, merge};
use super::event::{Event, Likelihood};

/// Top-level keys that are no jobs.
const KEYWORDS: [&str; 10] = [
    "after_script",
    "before_script",
    "cache",
    "default",
    "image",
    "services",
    "stages",
    "types",
    "variables",
    "workflow",
];

/// The members of a job that decide whether and when it runs.
const CONDITIONS: [&str; 5] = ["rules", "only", "except", "stage", "needs"];

/// GitLab refuses deeper chains of `extends` and of references.
const MAX_DEPTH: usize = 11;

/// How many templates and rules are followed for one job. It stops chains that multiply.
const MAX_STEPS: usize = 1000;

/// One job of the team.
#[derive(Debug)]
pub(crate) struct TeamJob<'c> {
    pub(crate) name: &'c str,
    config: &'c TeamConfig,
    /// Its [`CONDITIONS`], with those that it inherits. `None` if a template is missing.
    conditions: Option<Map<String, Value>>,
}

impl TeamConfig {
    pub(crate) fn jobs(&self) -> Vec<TeamJob<'_>> {
        let members = self.merged.as_object().into_iter().flatten();
        members
            .filter(|(name, _)| !name.starts_with('.') && !KEYWORDS.contains(&name.as_str()))
            .map(|(name, job)| {
                let mut steps = MAX_STEPS;
                TeamJob { name, config: self, conditions: self.conditions(job, 0, &mut steps) }
            })
            .collect()
    }

    /// Whether `workflow:rules` lets an event start a pipeline.
    pub(crate) fn allows_pipeline(&self, event: Event<'_>) -> Likelihood {
        match self.workflow_rules() {
            Some(rules) => event.passes_rules(&self.flatten(rules)),
            None if self.unread_include.is_some() => Likelihood::Maybe,
            None => Likelihood::Always,
        }
    }

    /// Whether `workflow:rules` makes a pipeline for an event less likely than `needed`.
    pub(crate) fn lacks_rule(&self, event: Event<'_>, needed: Likelihood) -> bool {
        self.workflow_rules().is_some() && self.allows_pipeline(event) < needed
    }

    pub(crate) fn workflow_rules(&self) -> Option<&Value> {
        self.merged.pointer("/workflow/rules").filter(|rules| !rules.is_null())
    }

    fn conditions(
        &self,
        job: &Value,
        depth: usize,
        steps: &mut usize,
    ) -> Option<Map<String, Value>> {
        *steps = steps.checked_sub(1).filter(|_| depth <= MAX_DEPTH)?;
        let mut merged = Value::Object(Map::new());
        for template in as_list(job.get("extends")) {
            let template = self.merged.get(template.as_str()?)?;
            merge(&mut merged, self.conditions(template, depth + 1, steps)?.into());
        }
        let own = job.as_object()?.iter().filter(|(name, _)| CONDITIONS.contains(&name.as_str()));
        merge(&mut merged, own.map(|(name, value)| (name, value.clone())).collect());
        merged.as_object().cloned()
    }

    /// Puts the rules of nested lists and references in one list. What cannot be followed is null.
    fn flatten(&self, rules: &Value) -> Vec<Value> {
        let mut flat = Vec::new();
        let mut pending = vec![rules];
        for _ in 0..MAX_STEPS {
            let Some(rule) = pending.pop() else { return flat };
            match rule.as_array().map(Vec::as_slice) {
                Some([first, path @ ..]) if first == REFERENCE => {
                    let found = path.iter().try_fold(&self.merged, |at, key| at.get(key.as_str()?));
                    pending.push(found.unwrap_or(&Value::Null));
                }
                Some(items) => pending.extend(items.iter().rev()),
                None => flat.push(rule.clone()),
            }
        }
        flat.push(Value::Null);
        flat
    }
}

impl TeamJob<'_> {
    /// Whether the job is in the pipeline of an event, if there is a pipeline.
    pub(crate) fn runs(&self, event: Event<'_>) -> Likelihood {
        if self.conditions.is_none() {
            return Likelihood::Maybe;
        }
        if let Some(rules) = self.get("rules") {
            return event.passes_rules(&self.config.flatten(rules));
        }
        let only = match self.get("only") {
            Some(only) => event.passes_only(only),
            // `workflow:rules` takes away the default `only: [branches, tags]`.
            None if self.config.workflow_rules().is_some() => Likelihood::Always,
            None if self.config.unread_include.is_some() && event.is_merge_request() => {
                Likelihood::Maybe
            }
            None => event.passes_only(&Value::Null),
        };
        self.get("except").map_or(only, |except| only.min(event.passes_except(except)))
    }

    /// Whether it has no conditions of its own, so that `workflow:rules` alone decides.
    pub(crate) fn is_unconditional(&self) -> bool {
        self.conditions.is_some() && ["rules", "only"].iter().all(|name| self.get(name).is_none())
    }

    /// Whether it is in `.pre` or `.post`. Such jobs alone make no pipeline.
    pub(crate) fn is_in_edge_stage(&self) -> bool {
        self.get("stage").is_some_and(|stage| stage == ".pre" || stage == ".post")
    }

    /// Whether it starts only after every job of the ordinary stages.
    pub(crate) fn waits_for_all(&self) -> bool {
        self.get("stage").is_some_and(|stage| stage == ".post") && self.get("needs").is_none()
    }

    fn get(&self, name: &str) -> Option<&Value> {
        self.conditions.as_ref()?.get(name).filter(|value| !value.is_null())
    }
}
