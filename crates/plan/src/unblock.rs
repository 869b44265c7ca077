//! The way on for a plan whose target refuses a change, or cannot preview it.

/// How the reason of a blocked change ends if its operation may not recreate the object.
const LACKS_REPLACE: &str = "lacks `replace: allowed`";
/// The same for an edited file.
const LACKS_FLAG: &str = "`countersign plan --allow-replace` deletes the object and makes it anew";
/// How it ends if the operation may not take fields over.
const LACKS_FORCE: &str = "lacks `force: allowed`";

/// How the reason begins if related objects could not be read.
pub const UNRESOLVED: &str = "unresolved: ";
/// The reason if the walk to the dependents of the changes has hit a limit.
pub const TRUNCATED: &str = "its blast radius is larger than what is listed";

/// A part of a reason that no option of `plan` removes, and what to do about it.
const OTHER_OBSTACLES: [(&str, &str); 14] = [
    // Refusals come first, because their messages are free text that can contain the other parts.
    // A dry run meets the quota or policy that is in force, so one plan cannot also change that.
    (
        "exceeded quota: ",
        "plan a change that asks for less; or raise the ResourceQuota first, not in this plan, then run `countersign plan --again {plan}`",
    ),
    (
        "denied: ",
        "plan a change that the cluster admits; or change the webhook or admission policy first, not in this plan, then run `countersign plan --again {plan}`",
    ),
    (
        "only an `apply` can replace the object",
        "propose the whole object with `apply` instead of `patch`, and plan that with `--allow-replace`",
    ),
    (
        "being deleted",
        "wait until the deletion has ended (finalizers can hold it up), then run `countersign plan --again {plan}`",
    ),
    (
        "unstable: ",
        "pause the controller or webhook that keeps changing the object, then run `countersign plan --again {plan}`",
    ),
    (
        "it is protected from deletion",
        "first apply a plan with another `--name` that only turns the deletion protection off, then run `countersign plan --again {plan}`",
    ),
    (
        "the service sees no difference",
        "leave that edit out, or add one that changes a property of a resource, then plan again",
    ),
    (
        "`aggregated` of the target",
        "if that server keeps to dry runs, add its group to `aggregated` of the target in countersign.toml, merge that, then run `countersign plan --again {plan}`",
    ),
    (
        "dry run",
        "have the webhook declare `sideEffects: None` or `NoneOnDryRun`, then run `countersign plan --again {plan}`",
    ),
    (
        "the kinds of ",
        "repair or delete the APIService that does not answer (`kubectl get apiservices` marks it), then run `countersign plan --again {plan}`",
    ),
    (
        "different at each read",
        "wait until the objects around these changes have settled, then run `countersign plan --again {plan}`",
    ),
    (
        " is cut off",
        "CloudFormation shows only part of that resource: leave its change out of this plan, or move its long values out of the template",
    ),
    (
        TRUNCATED,
        "first apply a plan that removes some of the objects that depend on these changes, or ends their dependence, then plan again",
    ),
    (
        UNRESOLVED,
        "let the planner read what is listed as unresolved, then run `countersign plan --again {plan}`",
    ),
];

/// Whether this is the reason of a change that would be planned if it could recreate its object.
pub fn needs_replacement(reason: &str) -> bool {
    reason.ends_with(LACKS_REPLACE) || reason.ends_with(LACKS_FLAG)
}

/// What to do next about these reasons; `{plan}` stands for the plan's folder. The reasons are
/// untrusted, and only choose among fixed sentences.
pub fn advice(reasons: &[&str]) -> Option<&'static str> {
    let replaces = reasons.iter().any(|reason| needs_replacement(reason));
    let forces = reasons.iter().any(|reason| reason.ends_with(LACKS_FORCE));
    match (replaces, forces) {
        (true, true) => Some(
            "to recreate these objects and take these fields over, run `countersign plan --again {plan} --allow-replace --force-conflicts`",
        ),
        (true, false) => Some(
            "to recreate what cannot be changed in place, run `countersign plan --again {plan} --allow-replace`",
        ),
        (false, true) => Some(
            "to take over what another manager holds, run `countersign plan --again {plan} --force-conflicts`",
        ),
        (false, false) => OTHER_OBSTACLES
            .into_iter()
            .find(|(part, _)| reasons.iter().any(|reason| reason.contains(part)))
            .map(|(_, advice)| advice),
    }
}

#[cfg(test)]
mod tests {
    use super::advice;

    #[test]
    fn the_words_of_a_webhook_do_not_choose_the_advice() {
        let refusal = "denied: admission webhook \"a\" denied the request: it is being deleted";
        assert!(advice(&[refusal]).unwrap().contains("change the webhook"));
    }

    #[test]
    fn other_causes_are_not_taken_for_a_missing_permission() {
        let down = advice(&["unresolved: the kinds of custom.metrics.k8s.io/v1beta1: no answer"]);
        assert!(down.unwrap().contains("APIService"));
        let long = advice(&[
            "unresolved: cloudformation/AWS::IAM::Role/shop/A: what it is after is cut off",
        ]);
        assert!(long.unwrap().starts_with("CloudFormation shows only part"));
        let forbidden = advice(&["unresolved: list secrets in shop: forbidden"]);
        assert!(forbidden.unwrap().starts_with("let the planner read"));
    }
}
