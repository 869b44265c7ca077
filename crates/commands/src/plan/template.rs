//! Converts the stack options (parameters, tags and deletion) into planning input.

use std::collections::BTreeMap;
use std::path::Path;

use countersign_change::proposal::{Source, StackOptions};
use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::operation::{Consent, SECRET_REF_KEY};
use countersign_project::files;
use serde_json::{Value, json};

use super::{PlanRequest, Session, WorkflowError};

/// The size limit for a parameters file. CloudFormation allows 200 parameters of 4 KiB each.
const MAX_PARAMETERS_BYTES: u64 = 2 << 20;

/// The stack options for a template input; `None` without `--stack` or with `--delete`.
pub(crate) fn stack_options(
    args: &PlanRequest,
    session: &Session<'_>,
) -> Result<Option<StackOptions>, WorkflowError> {
    let super::PlanSource::Stack(stack) = &args.source else { return Ok(None) };
    let parameters = match stack.parameters.as_slice() {
        [] => None,
        [file] if !file.contains('=') => {
            let bytes = files::read_path(&session.path(Path::new(file)), MAX_PARAMETERS_BYTES)?;
            Some(Source { name: file.clone(), bytes })
        }
        given => {
            let given = parse_pairs("--parameters", given)?.into_iter();
            let parameters: BTreeMap<String, Value> =
                given.map(|(name, value)| (name, parse_parameter(value))).collect_map();
            let bytes = json!({"Parameters": parameters}).to_string().into_bytes();
            Some(Source { name: "--parameters".to_owned(), bytes })
        }
    };
    let replace = if args.allow_replace { Consent::Allowed } else { Consent::Refused };
    Ok(Some(StackOptions {
        name: stack.name.clone(),
        parameters,
        tags: parse_pairs("--tags", &stack.tags)?,
        capabilities: stack.capabilities.clone(),
        replace,
    }))
}

/// The proposal that deletes a stack.
pub fn deletion_proposal(stack: &str) -> Source {
    let proposal = json!({
        "apiVersion": "countersign/v1", "kind": "Proposal",
        "operations": [{"stack": {"name": stack, "template": null}}],
    });
    Source { name: "--delete".to_owned(), bytes: proposal.to_string().into_bytes() }
}

/// A reference to a secret is written as in a file: `{"$secret": "name"}`.
fn parse_parameter(text: String) -> Value {
    let value = serde_json::from_str::<Value>(&text).ok();
    value.filter(|value| value.get(SECRET_REF_KEY).is_some()).unwrap_or(Value::String(text))
}

fn parse_pairs(option: &str, given: &[String]) -> Result<BTreeMap<String, String>, WorkflowError> {
    let mut found = BTreeMap::new();
    for text in given {
        let wrong =
            |message: String, hint: &str| Err(WorkflowError::new(Code::Error, message).hint(hint));
        // The value may be secret.
        let Some((name, value)) = text.split_once('=') else {
            return wrong(format!("{option} takes names with values"), "write it as KEY=VALUE");
        };
        if found.insert(name.to_owned(), value.to_owned()).is_some() {
            return wrong(format!("{option}: {name} is given twice"), "keep one of them");
        }
    }
    Ok(found)
}
