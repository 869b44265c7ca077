//! Resolves the commands that make something happen once: a restart, or a run of a CronJob.

use countersign_manifest::document::json::text;
use countersign_project::secrets::{Detector, Field};
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::command::{
    ClusterChoice, Kubectl, KubectlRequest, ManifestVerb, ObjectChange, Selection,
};
use countersign_snippets::edit::Standing;
use countersign_target::evidence::ObjectQuery;
use serde_json::{Value, json};

use super::Resolver;
use super::question::Offer;

/// How `kubectl` spells the kinds whose objects come and go without a file.
const TRANSIENT_KINDS: [&str; 5] = ["job", "jobs", "po", "pod", "pods"];

impl Resolver<'_, '_, '_> {
    /// Whether a command is left out because it only tries out the edits of the answer. Planned, it
    /// would stay in the files for good.
    pub(super) fn leaves_out_one_off(&mut self, command: &Kubectl) -> Result<bool, WorkflowError> {
        if self.files.edits().next().is_none() || self.args.is_intercepted() {
            return Ok(false);
        }
        let action = match &command.request {
            KubectlRequest::JobFromCronJob { .. } => "runs a Job once",
            KubectlRequest::Objects(_, ObjectChange::Restart) => "restarts pods",
            KubectlRequest::Objects(selections, ObjectChange::Delete { .. })
                if self.are_transient(selections, &command.cluster)? =>
            {
                self.warn_left_out("deletes pods or Jobs that no file has", "");
                return Ok(true);
            }
            KubectlRequest::Objects(..) | KubectlRequest::Manifests(..) => return Ok(false),
        };
        let offers = vec![
            Offer::new("later", Standing::Likely, "leaves it to be run by hand".to_owned()),
            Offer::new("include", Standing::Remote, "writes it into the files".to_owned()),
        ];
        let subject = format!("is this a part of the change? It {action}.");
        if self.choose(subject, offers, true)? > 0 {
            return Ok(false);
        }
        let id = self.questions.last().map(|question| question.id.clone()).unwrap_or_default();
        self.warn_left_out(action, &format!(" `--choose {id}=include` writes it into the files."));
        Ok(true)
    }

    fn warn_left_out(&mut self, action: &str, way_on: &str) {
        self.warnings.push(format!(
            "{}: left out the step at line {}: it {action}, so run it once the edits are deployed.{way_on}",
            self.input_name, self.line
        ));
    }

    fn are_transient(
        &mut self,
        selections: &[Selection],
        cluster: &ClusterChoice,
    ) -> Result<bool, WorkflowError> {
        for Selection { kind, name, .. } in selections {
            let namespace = self.namespace(cluster);
            let query = ObjectQuery { kind: Some(kind.clone()), namespace, name: name.clone() };
            if !TRANSIENT_KINDS.contains(&kind.as_str())
                || !self.find(&query, cluster)?.0.is_empty()
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds the Job of `kubectl create job NAME --from=cronjob/SOURCE`.
    pub(super) fn add_job_from(
        &mut self,
        name: &str,
        source: &str,
        cluster: &ClusterChoice,
    ) -> Result<(), WorkflowError> {
        let query = ObjectQuery {
            kind: Some("cronjobs.batch".to_owned()),
            namespace: self.namespace(cluster),
            name: Some(source.to_owned()),
        };
        let found = self.find(&query, cluster)?.0.pop().filter(|found| !found.after.is_null());
        let Some(cron_job) = found else {
            let message = format!("no target has CronJob {source}");
            return Err(self.refuse(message, "check its name and namespace"));
        };
        if self.edited_definition(&cron_job.found).is_some() {
            let message = format!("the answer edits CronJob {source}, so its Job is not known yet");
            return Err(self.refuse(message, "plan the Job once the edits are deployed"));
        }
        let mut job = job_of(&cron_job.after, name);
        let namespace = &cron_job.found.resource.namespace;
        let namespace = Some(namespace).filter(|namespace| !namespace.is_empty());
        json_patch::merge(&mut job, &json!({"metadata": {"namespace": namespace}}));

        let (not_secret, mut copied) = (self.config.not_secret(), None);
        Detector::new(&not_secret).for_each_secret(&Field::ROOT, &job, |field, _| {
            copied = Some(field.name().to_owned());
        });
        if let Some(field) = copied {
            return Err(self.refuse(
                format!("the Job would copy {field}, which looks like a secret, from CronJob {source} into the plan"),
                "move the value to a Secret first",
            ));
        }
        let target = self.config.target(&cron_job.place.0, &cron_job.place.1);
        if target.is_ok_and(|target| target.as_cluster().is_some()) {
            let subject = format!(
                "may the live template of CronJob {source} go into the plan, and so into Git?"
            );
            let summary = "copies it, with the values of its variables and arguments".to_owned();
            self.choose(subject, vec![Offer::new("copy", Standing::Possible, summary)], false)?;
        }
        self.add_manifest(job, &ManifestVerb::Create, cluster, false)
    }
}

/// The Job that `kubectl` makes of a CronJob. Only a live CronJob has the id that an owner needs.
fn job_of(cron_job: &Value, name: &str) -> Value {
    let template = |field: &str| cron_job.pointer(&format!("/spec/jobTemplate/{field}"));
    let owner = json!({
        "apiVersion": "batch/v1", "kind": "CronJob", "controller": true,
        "name": text(cron_job, "/metadata/name"), "uid": text(cron_job, "/metadata/uid"),
    });
    let owners = (!text(&owner, "/uid").is_empty()).then(|| json!([owner]));
    let mut job = json!({"apiVersion": "batch/v1", "kind": "Job", "spec": template("spec")});
    let annotations = json!({"cronjob.kubernetes.io/instantiate": "manual"});
    let metadata = json!({
        "name": name, "labels": template("metadata/labels"), "annotations": annotations,
        "ownerReferences": owners,
    });
    // Merging drops the members that are null.
    json_patch::merge(&mut job, &json!({"metadata": metadata}));
    if let Some(own) = template("metadata/annotations") {
        json_patch::merge(&mut job, &json!({"metadata": {"annotations": own}}));
    }
    job
}
