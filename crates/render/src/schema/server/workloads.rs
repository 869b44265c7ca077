//! The rules for the kinds that run pods.

use countersign_manifest::document::json::{all_strings, number};
use countersign_risk::objects::label_selector;

use super::Check;
use super::containers::check_pod;
use super::metadata::{check_labels, check_labels_and_annotations};
use crate::schema::is_placeholder;

/// A Deployment, StatefulSet, DaemonSet or ReplicaSet.
pub(super) fn check_controller(check: &mut Check<'_>) {
    check.at_least("/spec/replicas", 0);
    check.one_of("/spec/template/spec/restartPolicy", &["Always"]);
    check_template(check, "/spec/template");
    check_labels(check, "/spec/selector/matchLabels");

    let selector = check.value("/spec/selector");
    let labels = check.value("/spec/template/metadata/labels");
    let is_literal = !all_strings(selector).chain(all_strings(labels)).any(is_placeholder);
    if is_literal && !label_selector::matches(selector, labels.as_object()) {
        let message = "the selector does not match the labels of the pod template";
        check.lacks("/spec/selector", message, "give the template every label of the selector");
    }

    let is_zero = |field: &str| {
        let value = check.value(&format!("/spec/strategy/rollingUpdate/{field}"));
        value == 0 || value == "0%"
    };
    if is_zero("maxSurge") && is_zero("maxUnavailable") {
        let message = "`maxSurge` and `maxUnavailable` are both 0";
        check.refuse("/spec/strategy/rollingUpdate", message, "raise one of them");
    }
}

pub(super) fn check_job(check: &mut Check<'_>, spec: &str) {
    check_template(check, &format!("{spec}/template"));
    // The default is `Always`, which a Job does not allow.
    let policy = format!("{spec}/template/spec/restartPolicy");
    check.require(&policy);
    check.one_of(&policy, &["OnFailure", "Never"]);
}

pub(super) fn check_cron_job(check: &mut Check<'_>) {
    check_job(check, "/spec/jobTemplate/spec");
    let is_schedule = |schedule: &str| {
        let fields = schedule.split_whitespace().filter(|field| !field.contains("TZ="));
        schedule.contains('@') || fields.count() == 5
    };
    check.syntax("/spec/schedule", is_schedule, "a schedule has five fields, as in `0 3 * * *`");
}

pub(super) fn check_autoscaler(check: &mut Check<'_>) {
    let least = number(check.object, "/spec/minReplicas").unwrap_or(1);
    // A feature gate allows zero.
    check.at_least("/spec/minReplicas", 0);
    check.at_least("/spec/maxReplicas", least.max(1));
    if matches!(check.text("/spec/scaleTargetRef/kind"), "Deployment" | "StatefulSet") {
        let version = "/spec/scaleTargetRef/apiVersion";
        check.require(version);
        check.syntax(version, |version| version.contains('/'), "write `apps/v1`");
    }
}

fn check_template(check: &mut Check<'_>, template: &str) {
    check_labels_and_annotations(check, &format!("{template}/metadata"));
    check_pod(check, &format!("{template}/spec"));
}
