//! Keeps secrets out of the operations that an answer is translated to.

use countersign_change::proposal::Source;
use countersign_commands::Session;
use countersign_commands::plan::secret_input;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::json::all_strings;
use countersign_project::secrets::{Detector, Field};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_target::evidence::has_placeholder;
use serde_json::{Value, json};

use super::deploy::DeploymentKind;
use super::{Resolver, finish};

/// Refuses operations in which a model has typed a secret, or the placeholder of one.
pub(crate) fn check_typed(
    operations: &Value,
    typed: &[u8],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    ensure_no_placeholder(operations, session)?;
    secret_input::check_typed(operations, typed, trusted, session)
}

fn ensure_no_placeholder(value: &Value, session: &mut Session<'_>) -> Result<(), WorkflowError> {
    if session.user().masker().is_some() && all_strings(value).any(has_placeholder) {
        let message = "the content has a placeholder in place of a hidden value";
        return Err(WorkflowError::new(Code::Error, message)
            .hint("leave that field out: change the others with a patch, or with a diff"));
    }
    Ok(())
}

impl Resolver<'_, '_, '_> {
    /// Refuses a secret from a live object, from an ignored file, from the environment or from the answer.
    pub(super) fn ensure_no_secret_is_copied(
        &mut self,
        answer: &Source,
        trusted: &Trusted,
    ) -> Result<(), WorkflowError> {
        let (not_secret, own) = (self.config.not_secret(), String::from_utf8_lossy(&answer.bytes));
        let mut operations = Vec::new();
        for object in &self.objects {
            let Some(operation) = finish::operation(object) else { continue };
            let target = self.config.target(&object.place.0, &object.place.1);
            // A patch adds an item of a list whole if its key has changed.
            if !object.is_manifest && target.is_ok_and(|one| one.as_cluster().is_some()) {
                let (texts, mut copied) = (Vec::from_iter(all_strings(&operation)), None);
                let live = &object.found.value;
                Detector::new(&not_secret).for_each_secret(&Field::ROOT, live, |field, secret| {
                    if texts.iter().any(|text| text.contains(secret))
                        && !secret.lines().all(|line| own.contains(line))
                    {
                        copied = Some(field.name().to_owned());
                    }
                });
                if let Some(name) = copied {
                    self.line = object.line;
                    return Err(self.refuse(
                        format!("the patch would copy {name}, which looks like a secret, from the cluster into the plan"),
                        "move the value to a Secret first, or write the JSON patch in a Proposal, which is planned as it is",
                    ));
                }
            }
            operations.push(operation);
        }
        if let Some(DeploymentKind::Module(options)) = self.deployment.as_ref().map(|one| &one.kind)
        {
            operations.push(options.clone());
        }
        // First, because an ignored file is the more precise cause if the answer is one.
        if !operations.is_empty() {
            self.inputs.push(Source { name: answer.name.clone(), bytes: answer.bytes.clone() });
            let all = Value::Array(operations.clone());
            secret_input::check_operations(&all, &self.inputs, trusted, self.session)?;
        }
        let texts = self.files.edits().map(|file| (file.path.clone(), file.after.clone().into()));
        secret_input::check_typed(
            &Value::Object(texts.collect()),
            &answer.bytes,
            trusted,
            self.session,
        )?;
        for operation in &operations {
            check_typed(operation, &answer.bytes, trusted, self.session)?;
        }
        if let Some(DeploymentKind::Stack(command, template)) =
            self.deployment.as_ref().map(|one| &one.kind)
        {
            let typed = json!([template, command.parameters, command.tags]);
            ensure_no_placeholder(&typed, self.session)?;
        }
        Ok(())
    }
}
