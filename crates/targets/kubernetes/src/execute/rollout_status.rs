//! Determines readiness as a pure function of a live object. An apply does not wait for objects
//! that report no status or that have failed permanently.
//!
//! The rules follow kstatus (sigs.k8s.io/cli-utils), but are stricter where it treats "started" as
//! "done": a Job must complete, and a failed Pod is a failure.

use std::time::Duration;

use countersign_manifest::document::json::{is_true_at, list, number, text};
use countersign_manifest::object::{group_of, is_builtin};
use serde_json::Value;

/// A pod that still cannot start after this long has failed.
const POD_START_GRACE: Duration = Duration::from_secs(60);
/// A claim with no provisioner after this long is waiting for its first consumer or for an
/// externally created volume. The apply waits for neither.
const PROVISIONER_GRACE: Duration = Duration::from_secs(5);
/// A custom resource with no status after this long is assumed never to get one.
const STATUS_GRACE: Duration = Duration::from_secs(5);

/// The readiness that an object reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// The object is ready.
    Ready,
    /// Not ready yet, with the reason.
    Waiting(String),
    /// Failed permanently, with the reason.
    Failed(String),
    /// The object reports no readiness, so it only has to exist.
    Silent,
}

use Readiness::{Failed, Ready, Silent, Waiting};

/// The readiness of a live object, given how long the apply has waited for it.
pub fn readiness(object: &Value, waited: Duration) -> Readiness {
    let look = StatusReader { object };
    let text = |pointer: &str| text(object, pointer);
    let is_job = (text("/apiVersion"), text("/kind")) == ("batch/v1", "Job");
    if let Some(ended) = look.job_outcome().filter(|_| is_job) {
        // Even if its TTL is already deleting it.
        return ended;
    }
    if object.pointer("/metadata/deletionTimestamp").is_some() {
        return Failed("it is being deleted".to_owned());
    }
    let seen = number(object, "/status/observedGeneration");
    if seen.is_some() && seen != number(object, "/metadata/generation") {
        return Waiting("its controller has not seen this version yet".to_owned());
    }
    // For kinds that always report `observedGeneration`: their status is meaningless until then.
    let once_observed = |found| match seen {
        Some(_) => found,
        None => Waiting("its controller has not seen it yet".to_owned()),
    };
    let group = group_of(text("/apiVersion"));
    match (group, text("/kind")) {
        ("apps", "Deployment") => once_observed(look.deployment()),
        ("apps", "StatefulSet") => once_observed(look.stateful_set()),
        ("apps", "DaemonSet") => once_observed(look.daemon_set()),
        ("apps", "ReplicaSet") | ("", "ReplicationController") => once_observed(look.replica_set()),
        ("batch", "Job") => look.unfinished_job(),
        ("batch", "CronJob") => Silent,
        ("", "Pod") => look.pod(waited),
        ("", "Service") => look.service(),
        ("", "PersistentVolumeClaim") => look.claim(waited),
        ("", "Namespace") => match text("/status/phase") {
            "Active" => Ready,
            "Terminating" => Failed("it is being deleted".to_owned()),
            phase => Waiting(format!("its phase is {phase:?}")),
        },
        ("policy", "PodDisruptionBudget") => once_observed(look.budget()),
        ("apiextensions.k8s.io", "CustomResourceDefinition") => look.crd(),
        ("apiregistration.k8s.io", "APIService") => look.require_condition("Available"),
        ("autoscaling", "HorizontalPodAutoscaler") => match look.status("AbleToScale") {
            Some("False") => Waiting(look.describe_condition("AbleToScale")),
            Some(_) => Ready,
            None => Silent,
        },
        (group, _) => match look.generic() {
            Silent
                if !is_builtin(group)
                    && object.get("status").is_none()
                    && waited < STATUS_GRACE =>
            {
                Waiting("its controller has said nothing of it yet".to_owned())
            }
            said @ (Ready | Waiting(_) | Failed(_) | Silent) => said,
        },
    }
}

struct StatusReader<'o> {
    object: &'o Value,
}

/// The subject and verb for a replica count.
fn replicas(count: i64) -> &'static str {
    if count == 1 { "replica is" } else { "replicas are" }
}

impl StatusReader<'_> {
    fn count(&self, pointer: &str) -> i64 {
        number(self.object, pointer).unwrap_or(0)
    }

    fn condition(&self, kind: &str) -> Option<&Value> {
        let is = |condition: &&Value| condition.get("type").and_then(Value::as_str) == Some(kind);
        list(self.object, "/status/conditions").iter().find(is)
    }

    fn status(&self, kind: &str) -> Option<&str> {
        self.condition(kind)?.get("status")?.as_str()
    }

    /// Describes a condition, with its reason and message if present.
    fn describe_condition(&self, kind: &str) -> String {
        let status = self.status(kind).unwrap_or("not reported");
        let part = |name: &str| self.condition(kind).and_then(|found| found.get(name)?.as_str());
        let mut told = format!("{kind} is {status}");
        for text in [part("reason"), part("message")].into_iter().flatten() {
            if !text.is_empty() {
                told.push_str(": ");
                told.push_str(text);
            }
        }
        told
    }

    fn require_condition(&self, kind: &str) -> Readiness {
        match self.status(kind) {
            Some("True") => Ready,
            Some(_) | None => Waiting(self.describe_condition(kind)),
        }
    }

    fn desired_replicas(&self) -> i64 {
        number(self.object, "/spec/replicas").unwrap_or(1)
    }

    /// `Waiting` if a replica count is below `wanted`.
    fn require_replicas(&self, pointer: &str, wanted: i64, what: &str) -> Option<Readiness> {
        let found = self.count(pointer);
        let are = replicas(wanted);
        (found < wanted).then(|| Waiting(format!("{found} of {wanted} {are} {what}")))
    }

    /// `Waiting` if old replicas remain.
    fn require_no_old_replicas(&self, count: i64) -> Option<Readiness> {
        (count > 0).then(|| Waiting(format!("{count} old {} still to go", replicas(count))))
    }

    fn deployment(&self) -> Readiness {
        if is_true_at(self.object, "/spec/paused") {
            // A paused Deployment has no rollout to wait for.
            return Ready;
        }
        let reason = self.condition("Progressing").and_then(|found| found.get("reason")?.as_str());
        if reason == Some("ProgressDeadlineExceeded") {
            return Failed(self.describe_condition("Progressing"));
        }
        let wanted = self.desired_replicas();
        let old = self.count("/status/replicas").saturating_sub(wanted.max(0));
        self.require_replicas("/status/updatedReplicas", wanted, "updated")
            .or_else(|| self.require_no_old_replicas(old))
            .or_else(|| self.require_replicas("/status/availableReplicas", wanted, "available"))
            .unwrap_or_else(|| match wanted {
                0 => Ready,
                _ => self.require_condition("Available"),
            })
    }

    fn stateful_set(&self) -> Readiness {
        let wanted = self.desired_replicas();
        let by_hand = text(self.object, "/spec/updateStrategy/type") == "OnDelete";
        let kept = self.count("/spec/updateStrategy/rollingUpdate/partition");
        let updated = wanted.saturating_sub(kept).max(0);
        let missing = self
            .require_replicas("/status/replicas", wanted, "there")
            .or_else(|| self.require_replicas("/status/readyReplicas", wanted, "ready"))
            .or_else(|| match by_hand {
                true => None,
                false => self.require_replicas("/status/updatedReplicas", updated, "updated"),
            });
        if let Some(missing) = missing {
            return missing;
        }
        if self.count("/status/replicas") > wanted {
            return Waiting("replicas are still to go".to_owned());
        }
        let whole = !by_hand && kept == 0;
        let revisions = (
            text(self.object, "/status/currentRevision"),
            text(self.object, "/status/updateRevision"),
        );
        if whole && wanted > 0 && revisions.0 != revisions.1 {
            return Waiting("the new revision is not the current one yet".to_owned());
        }
        Ready
    }

    fn daemon_set(&self) -> Readiness {
        let wanted = self.count("/status/desiredNumberScheduled");
        let by_hand = text(self.object, "/spec/updateStrategy/type") == "OnDelete";
        let updated = match by_hand {
            true => None,
            false => self.require_replicas("/status/updatedNumberScheduled", wanted, "updated"),
        };
        updated
            .or_else(|| self.require_replicas("/status/numberAvailable", wanted, "available"))
            .unwrap_or(Ready)
    }

    fn replica_set(&self) -> Readiness {
        if self.status("ReplicaFailure") == Some("True") {
            // A denial by a quota or policy may be temporary.
            return Waiting(self.describe_condition("ReplicaFailure"));
        }
        let wanted = self.desired_replicas();
        let more = self.count("/status/replicas") > wanted;
        self.require_replicas("/status/fullyLabeledReplicas", wanted, "labelled")
            .or_else(|| self.require_replicas("/status/readyReplicas", wanted, "ready"))
            .or_else(|| self.require_replicas("/status/availableReplicas", wanted, "available"))
            .or_else(|| more.then(|| Waiting("replicas are still to go".to_owned())))
            .unwrap_or(Ready)
    }

    /// The outcome of a Job, if it has finished.
    fn job_outcome(&self) -> Option<Readiness> {
        match (self.status("Complete"), self.status("Failed")) {
            (Some("True"), _) => Some(Ready),
            (_, Some("True")) => Some(Failed(self.describe_condition("Failed"))),
            _ => None,
        }
    }

    fn unfinished_job(&self) -> Readiness {
        if is_true_at(self.object, "/spec/suspend") {
            // A suspended Job is not meant to run.
            return Silent;
        }
        let (done, wanted) =
            (self.count("/status/succeeded"), number(self.object, "/spec/completions"));
        match wanted {
            Some(wanted) => Waiting(format!("{done} of {wanted} completions")),
            None => Waiting("it has not completed yet".to_owned()),
        }
    }

    fn pod(&self, waited: Duration) -> Readiness {
        match text(self.object, "/status/phase") {
            "Succeeded" => return Ready,
            "Failed" => {
                let told =
                    [text(self.object, "/status/reason"), text(self.object, "/status/message")];
                let told: Vec<&str> = told.into_iter().filter(|text| !text.is_empty()).collect();
                return Failed(format!("its phase is Failed: {}", told.join(": ")));
            }
            _ => {}
        }
        if self.status("Ready") == Some("True") {
            return Ready;
        }
        let of = ["/status/initContainerStatuses", "/status/containerStatuses"];
        for container in of.into_iter().flat_map(|pointer| list(self.object, pointer)) {
            let text = |pointer: &str| text(container, pointer);
            let reason = text("/state/waiting/reason");
            let told = format!("container {} waits: {reason}", text("/name"));
            match reason {
                "InvalidImageName" | "ErrImageNeverPull" => return Failed(told),
                "CrashLoopBackOff" | "ImagePullBackOff" | "ErrImagePull"
                    if waited >= POD_START_GRACE =>
                {
                    return Failed(told);
                }
                "" => {}
                _ => return Waiting(told),
            }
        }
        Waiting(self.describe_condition("Ready"))
    }

    fn service(&self) -> Readiness {
        match text(self.object, "/spec/type") {
            "ExternalName" => Ready,
            _ if text(self.object, "/spec/clusterIP").is_empty() => {
                Waiting("it has no address in the cluster yet".to_owned())
            }
            _ => Ready,
        }
    }

    fn claim(&self, waited: Duration) -> Readiness {
        match text(self.object, "/status/phase") {
            "Bound" => Ready,
            "Lost" => Failed("it has lost its volume".to_owned()),
            _ => {
                let annotations = self.object.pointer("/metadata/annotations");
                let provisioned = [
                    "volume.kubernetes.io/storage-provisioner",
                    "volume.beta.kubernetes.io/storage-provisioner",
                ]
                .iter()
                .any(|name| annotations.is_some_and(|found| found.get(name).is_some()));
                // The controller names a provisioner before it provisions. Without one, the class
                // waits for the first consumer, which a later wave may bring.
                match !provisioned && waited >= PROVISIONER_GRACE {
                    true => Silent,
                    false => Waiting("it is not bound to a volume yet".to_owned()),
                }
            }
        }
    }

    fn budget(&self) -> Readiness {
        if self.count("/status/expectedPods") == 0 {
            // Its pods are created in a later wave, or never.
            return Ready;
        }
        let wanted = self.count("/status/desiredHealthy");
        let found = self.count("/status/currentHealthy");
        match found >= wanted {
            true => Ready,
            false => Waiting(format!("{found} of {wanted} pods are healthy")),
        }
    }

    fn crd(&self) -> Readiness {
        if self.status("NamesAccepted") == Some("False") {
            return Failed(self.describe_condition("NamesAccepted"));
        }
        let accepted = self.require_condition("NamesAccepted");
        if accepted == Ready { self.require_condition("Established") } else { accepted }
    }

    /// Uses the conventional conditions `Ready`, `Reconciling` and `Stalled`.
    fn generic(&self) -> Readiness {
        if self.status("Stalled") == Some("True") {
            return Failed(self.describe_condition("Stalled"));
        }
        if self.status("Reconciling") == Some("True") {
            return Waiting(self.describe_condition("Reconciling"));
        }
        match self.status("Ready") {
            Some("True") => Ready,
            Some(_) => Waiting(self.describe_condition("Ready")),
            None => Silent,
        }
    }
}
