//! Express operations complete before resources are ready. Request, response and approval must
//! agree on the mode and on failure handling, since AWS rolls them back only on request.

use countersign_core::error_chain;
use countersign_manifest::document::receipt::Outcome;
use countersign_review::{Page, Style};

use super::attempts::*;
use super::replies::*;
use super::{Script, config};

const CONFIGURED: &str = "deployment-mode = \"express\"";

/// An update of two queues in express mode; the service says of its change set that it would be
/// deployed so.
fn express(how: &str) -> Script {
    let mut script =
        ends("UPDATE_COMPLETE", &[["e4", "shop-edge", STACK, "UPDATE_COMPLETE", "", "token"]]);
    script.settings = CONFIGURED;
    script.says("DescribeChangeSet", deployed_so(&(modified("Late") + &modified("Orders")), how));
    script
}

#[test]
fn an_express_operation_is_approved_as_one_and_is_rolled_back_where_it_fails() {
    let script = express(EXPRESS);
    assert_eq!(applied(&script).outcome(), Outcome::Applied);
    for body in script.asked("CreateChangeSet") {
        assert!(body.contains("DeploymentConfig.Mode=EXPRESS"), "{body}");
        assert!(body.contains("DeploymentConfig.DisableRollback=false"), "{body}");
    }
    let executed = script.asked("ExecuteChangeSet").concat();
    assert!(!executed.contains("DisableRollback"), "the change set says it: {executed}");
}

#[test]
fn what_was_not_said_to_be_express_is_not_deployed_so() {
    let planned =
        |script: &Script| script.plan(&queue("3600")).map_err(|e| error_chain::to_line(&e));
    let keeps = EXPRESS.replace("false", "true");
    for (settings, how, says) in [
        (CONFIGURED, "", "the service would deploy in mode STANDARD, with rollback"),
        (CONFIGURED, &*keeps, "the service would deploy in mode EXPRESS, without a rollback"),
        ("", EXPRESS, "the service would deploy in mode EXPRESS, with rollback"),
    ] {
        let mut script = express(how);
        script.settings = settings;
        let refused = planned(&script).unwrap_err();
        assert!(refused.contains(says), "{refused}");
        assert_eq!(script.asked("DeleteChangeSet").len(), 1, "{says}");
    }
    let (then, mut script) = (planned(&express(EXPRESS)).unwrap(), express(""));
    script.settings = "";
    let now = planned(&script).unwrap();
    let found = countersign_gate::observe::differences(then.document(), now.document()).join("; ");
    let says = "its deployment mode is \"STANDARD\", was \"EXPRESS\" when planned";
    assert!(found.contains(says), "{found}");
}

#[test]
fn who_approves_is_told_that_nobody_waits_and_that_nothing_is_rolled_back() {
    let mut script = express(&EXPRESS.replace("false", "true"));
    script.settings = "deployment-mode = \"express\"\non-failure = \"do-nothing\"";
    let plan = script.plan(&queue("3600")).unwrap();
    let page = Page {
        plan: plan.document(),
        change: None,
        digest: plan.digest(),
        assessments: &[],
        verdict: None,
        approvals: None,
        folder: None,
        in_pull_request: false,
        draft: None,
        notes: &[],
    };
    let text = countersign_review::text_for_author(&[page], Style::default(), None);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("Express mode: it counts as done once"), "{text}");
    assert!(text.contains("If it fails, what was done stays"), "{text}");
}

#[test]
fn an_express_operation_deletes_no_stack_that_fails() {
    let refused = config("deployment-mode = \"express\"\non-failure = \"delete\"").unwrap_err();
    assert!(refused.to_string().contains("takes on-failure"), "{refused}");
}
