//! Rewrites the built objects that no plan could hold, as is done for those of an application. All
//! other objects keep their text.

use std::collections::BTreeSet;

use countersign_manifest::emit;
use serde_json::Value;

use super::has_varying_value;
use crate::HiddenSecret;
use crate::gitops::RenderError;
use crate::gitops::helm::{counterparts, is_test, mask_value};
use crate::gitops::output::{parse_output, secret_values};
use crate::gitops::placement::{hide_secret_values, name_generated};
use crate::gitops::value::Fields;

/// Output that a plan can hold.
#[derive(Default)]
pub(super) struct Plannable {
    pub(super) text: String,
    /// The values that were taken out of its Secrets.
    pub(super) hidden_values: BTreeSet<String>,
    pub(super) secrets: Vec<HiddenSecret>,
    /// Whether hooks of `helm test` were left out because they differ between runs.
    pub(super) lacks_tests: bool,
}

/// Rewrites the output of one job.
pub(super) struct Rewriter {
    /// The value for fields that differ between runs.
    pub(super) placeholder: String,
    /// Whether every Secret gets a digest in place of its values, and not only a generated one.
    pub(super) hides_secrets: bool,
}

impl Rewriter {
    pub(super) fn rewrite(
        &self,
        first: &[u8],
        other_runs: &[Vec<u8>],
    ) -> Result<Plannable, RenderError> {
        let other_runs = Vec::from_iter(other_runs.iter().filter(|output| *output != first));
        if let Some(text) =
            str::from_utf8(first).ok().filter(|text| other_runs.is_empty() && self.can_keep(text))
        {
            return Ok(Plannable { text: text.to_owned(), ..Plannable::default() });
        }
        let (text, documents) = parse_output(first)?;
        let other_runs: Vec<_> =
            other_runs.iter().map(|output| parse_output(output)).collect::<Result<_, _>>()?;
        if other_runs.iter().any(|(_, others)| others.len() != documents.len()) {
            return Err(RenderError::Nondeterministic("the list of objects".to_owned()));
        }
        let other_runs = Vec::from_iter(other_runs.iter().map(|(_, others)| {
            counterparts(
                documents.iter().map(|one| &one.value),
                others.iter().map(|one| &one.value),
            )
        }));
        let mut output = Plannable::default();
        let mut copied_until = 0;
        for (position, document) in documents.iter().enumerate() {
            let others =
                Vec::from_iter(other_runs.iter().filter_map(|run| run.get(position).copied()));
            // Most tests have random names, so each edit would seem to replace them.
            let is_left_out =
                others.iter().any(|other| **other != document.value && is_test(other));
            let mut object = document.value.clone();
            if !is_left_out {
                self.rewrite_object(&mut object, &others, &mut output)?;
                if object == document.value {
                    continue;
                }
            }
            output.text.push_str(text.get(copied_until..document.span.start).unwrap_or_default());
            copied_until = document.span.end;
            output.lacks_tests |= is_left_out;
            if !is_left_out {
                output.text.push_str(&format!("---\n{}", emit::document(&object)));
            }
        }
        output.text.push_str(text.get(copied_until..).unwrap_or_default());
        Ok(output)
    }

    /// Whether it is clear without parsing that no object needs a change.
    fn can_keep(&self, text: &str) -> bool {
        let may_need_hiding =
            has_varying_value(text) || (self.hides_secrets && text.contains("Secret"));
        !may_need_hiding && !text.contains("generateName")
    }

    fn rewrite_object(
        &self,
        object: &mut Value,
        others: &[&Value],
        output: &mut Plannable,
    ) -> Result<(), RenderError> {
        for other in others {
            if !mask_value(object, other, &self.placeholder) {
                let [kind, _, name] = other.identity();
                return Err(RenderError::Nondeterministic(format!("{kind} {name}")));
            }
        }
        // A plan cannot change a secret value, and a placeholder changes with each edit.
        if self.hides_secrets || has_varying_value(&object.to_string()) {
            output.hidden_values.extend(secret_values(object));
            output.secrets.extend(hide_secret_values(object));
        }
        if object.has("metadata/generateName") {
            name_generated(object);
        }
        Ok(())
    }
}
