//! Reviews the JSON of a plan that OpenTofu or Terraform has made.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::DraftOf;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::given::{name_of, read_input};
use super::{Diff, Rules, Unjudged};
use crate::Session;

const JSON_PLAN: &str = "a plan of Terraform or OpenTofu";
const SAVED_PLAN: &str = "a saved plan of Terraform or OpenTofu";
const JSON_STATE: &str = "a state of Terraform or OpenTofu";
const JSON_LOG: &str = "the log of `terraform plan -json`";

const HOW_TO_SHOW: &str =
    "`terraform plan -out tfplan && terraform show -json tfplan | countersign diff -`";

/// The members by which the JSON documents of those programs are told apart.
#[derive(Deserialize)]
struct Header {
    terraform_version: Option<IgnoredAny>,
    planned_values: Option<IgnoredAny>,
    resource_changes: Option<IgnoredAny>,
    #[serde(rename = "@module")]
    logger: Option<String>,
}

/// What a file is, if OpenTofu or Terraform has written it: `a plan of Terraform or OpenTofu`.
pub fn module_plan_format(bytes: &[u8]) -> Option<&'static str> {
    if bytes.starts_with(b"PK\x03\x04") && bytes.windows(6).any(|name| name == b"tfplan") {
        return Some(SAVED_PLAN);
    }
    let header: Header = serde_json::Deserializer::from_slice(bytes).into_iter().next()?.ok()?;
    if header.planned_values.is_some() || header.resource_changes.is_some() {
        Some(JSON_PLAN)
    } else if header.terraform_version.is_some() {
        Some(JSON_STATE)
    } else {
        header.logger.is_some_and(|name| name.ends_with(".ui")).then_some(JSON_LOG)
    }
}

/// Reviews the output of `terraform show -json` or `tofu show -json`. `-` is standard input.
///
/// # Errors
/// The input is something else, or the plan has failed.
pub fn review_module_plan(
    typed: &Path,
    rules: &Rules,
    session: &mut Session<'_>,
) -> Result<Diff, WorkflowError> {
    let name = name_of(typed);
    let bytes = read_input(typed, rules.config().limits.max_tree_bytes, session)?;
    let json = parse(&bytes, &name)?;
    if json.get("errored") == Some(&Value::Bool(true)) {
        return Err(WorkflowError::new(Code::Error, format!("{name} is a plan that has failed"))
            .because("it lacks the changes after the error")
            .hint("fix what `terraform plan` reports, then plan again"));
    }
    let mut planned = Unjudged::new(make_plan(&json, typed, rules)?);
    if json.get("complete") == Some(&Value::Bool(false)) {
        planned
            .notes
            .push("The plan is incomplete, as with `-target`: more may change later.".to_owned());
    }
    let mut diff = Diff::default();
    if !planned.plan.is_empty() {
        diff.judge(vec![planned], DraftOf::Input, rules, session)?;
    }
    Ok(diff)
}

fn parse(bytes: &[u8], name: &str) -> Result<Value, WorkflowError> {
    let error = |what: &str| WorkflowError::new(Code::Error, format!("{name} is {what}"));
    // PowerShell redirects output as UTF-16.
    let decoded = countersign_manifest::text::decode(bytes).ok();
    let bytes = decoded.as_ref().map_or(bytes, |text| text.content().as_bytes());
    match module_plan_format(bytes) {
        Some(JSON_PLAN) => serde_json::from_slice(bytes)
            .map_err(|problem| error("not one JSON document").because(problem.to_string())),
        Some(other) => {
            Err(error(&format!("{other}, and not the JSON of a plan")).hint(HOW_TO_SHOW))
        }
        None if bytes.trim_ascii().is_empty() => Err(error("empty").hint(HOW_TO_SHOW)),
        None => {
            let broken = serde_json::from_slice::<IgnoredAny>(bytes).err();
            let broken = broken.filter(|_| bytes.trim_ascii().starts_with(b"{"));
            Err(error(&format!("not the JSON of {JSON_PLAN}"))
                .because_all(broken.map(|problem| problem.to_string()))
                .hint("manifests need both sides: `countersign diff OLD NEW`, or `countersign diff` alone for your uncommitted edits")
                .hint(format!("for a root module: {HOW_TO_SHOW}")))
        }
    }
}

#[cfg(feature = "opentofu")]
fn make_plan(
    json: &Value,
    typed: &Path,
    rules: &Rules,
) -> Result<countersign_plan::Plan, WorkflowError> {
    use countersign_gate::observe::TargetError as _;
    use countersign_manifest::document::operation::{Action, ModuleBody, Operation};
    use countersign_project::config::OpentofuTarget;
    use countersign_project::custody::masking::MaskingKey;
    use countersign_project::custody::random;
    use countersign_project::custody::vault::Vault;

    let module = super::rules::label("module")?;
    let names = rules.metadata(&rules.environment_of_input()?, &module)?;
    // The masks only have to tell equal values from different ones within this review.
    let key = MaskingKey::temporary(&*random::bytes::<32>().map_err(WorkflowError::general)?);
    let mask = key.for_plan(&names.project, &names.environment, &names.name);
    let mask = (key.id().map_err(WorkflowError::general)?, mask.map_err(WorkflowError::general)?);
    let vault = std::sync::Arc::new(Vault::for_masking(Some(mask)));

    let is_from_tofu = countersign_target::values::items(json, "resource_changes").any(|change| {
        countersign_target::values::str_field(change, "provider_name").contains("opentofu")
    });
    let file = typed.file_name().and_then(|name| name.to_str()).filter(|name| *name != "-");
    let target: OpentofuTarget = serde_json::from_value(serde_json::json!({
        "program": if is_from_tofu { "tofu" } else { "terraform" },
        "path": file.unwrap_or("."),
        "not-secret": rules.config().not_secret(),
    }))
    .map_err(WorkflowError::general)?;

    let operation = Operation::new(module, Action::Module(ModuleBody::default()));
    let proposal = rules.trusted.bundle.with_risk_rules(names.proposal(vec![operation]));
    let includes_json = rules.needs_terraform_plan();
    let observed = countersign_opentofu::preview::observe_show_json(
        proposal,
        json,
        &target,
        &vault,
        includes_json,
    )
    .map_err(|error| WorkflowError::from_error(Code::Error, &error).hint(error.hint()))?;
    countersign_plan::Plan::make(observed).map_err(WorkflowError::general)
}

#[cfg(not(feature = "opentofu"))]
fn make_plan(_: &Value, _: &Path, _: &Rules) -> Result<countersign_plan::Plan, WorkflowError> {
    Err(WorkflowError::missing_feature("opentofu"))
}
