//! Fixture: a small stack's resources before and after, and the change set between them.

use std::collections::BTreeMap;

use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Preview, PreviewState, TargetIdentity};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::stack::{Deployed, Detail, Export, Said, Stack};
use countersign_manifest::template::{TemplateResolver, diff};
use countersign_plan::check::Observed;
use countersign_plan::{MakeError, Plan};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects};
use serde_json::{Value, json};

pub(crate) const NAME: &str = "shop-edge";

#[derive(Clone, Debug)]
pub(crate) struct Trial {
    pub(crate) before: Value,
    pub(crate) after: Value,
    pub(crate) parameters: BTreeMap<String, Value>,
    pub(crate) said: Vec<Said>,
    pub(crate) exports: Vec<Export>,
    pub(crate) replace: &'static str,
    /// Members of resources that only the service knows, and only after the apply.
    pub(crate) later: Vec<(&'static str, &'static str)>,
}

pub(crate) fn target(new: bool) -> TargetIdentity {
    let id = format!("arn:aws:cloudformation:eu-west-1:111111111111:stack/{NAME}/8f1c");
    TargetIdentity::Cloudformation {
        partition: "aws".to_owned(),
        account: "111111111111".to_owned(),
        region: "eu-west-1".to_owned(),
        stack: NAME.to_owned(),
        stack_id: if new { String::new() } else { id },
    }
}

impl Trial {
    /// Templates by their resources; null: none.
    pub(crate) fn of(before: Value, after: Value) -> Self {
        let whole = |resources: Value| match resources {
            Value::Null => Value::Null,
            resources => json!({"Resources": resources}),
        };
        Self {
            before: whole(before),
            after: whole(after),
            parameters: BTreeMap::new(),
            said: Vec::new(),
            exports: Vec::new(),
            replace: "allowed",
            later: Vec::new(),
        }
    }

    /// What the change set says of a resource: action, and what it says of a replacement.
    pub(crate) fn says(mut self, logical: &str, action: &str, replacement: &str) -> Self {
        let kind = [&self.before, &self.after]
            .iter()
            .find_map(|side| side["Resources"][logical]["Type"].as_str())
            .unwrap();
        self.said.push(Said {
            resource: diff::resource_ref(NAME, kind, logical).id(),
            action: action.to_owned(),
            replacement: replacement.to_owned(),
            policy: String::new(),
            scope: Default::default(),
            details: Vec::new(),
        });
        self
    }

    /// A detail of what was said last: place, recreation, and whether its value is known.
    pub(crate) fn detail(mut self, path: &str, recreation: &str, known: bool) -> Self {
        self.said.last_mut().unwrap().details.push(Detail {
            path: path.parse().unwrap(),
            recreation: recreation.to_owned(),
            evaluation: if known { "Static" } else { "Dynamic" }.to_owned(),
            source: "DirectModification".to_owned(),
            entity: String::new(),
            after_unknown: !known,
        });
        self
    }

    pub(crate) fn stack(&self) -> Stack {
        let deployed = (!self.before.is_null()).then(|| Deployed {
            template: self.before.clone(),
            parameters: self.parameters.clone(),
            role: String::new(),
            notifications: Vec::new(),
            rollback: Value::Null,
            tags: BTreeMap::new(),
            capabilities: Vec::new(),
            protected: false,
        });
        let mut said = self.said.clone();
        said.sort_by(|a, b| a.resource.cmp(&b.resource));
        Stack {
            template: self.after.clone(),
            parameters: if self.after.is_null() {
                BTreeMap::new()
            } else {
                self.parameters.clone()
            },
            role: String::new(),
            notifications: Vec::new(),
            rollback: Value::Null,
            on_failure: "ROLLBACK".to_owned(),
            deployment_mode: "STANDARD".to_owned(),
            import_existing: false,
            tags: BTreeMap::new(),
            capabilities: Vec::new(),
            deployed,
            said,
            resolved: Default::default(),
            not_secret: Default::default(),
            exports: self.exports.clone(),
            nested: Default::default(),
        }
    }

    pub(crate) fn observed(&self) -> Observed {
        let (stack, target) = (self.stack(), target(self.before.is_null()));
        let body = json!({"name": NAME, "template": self.after, "parameters": {}, "tags": {},
            "capabilities": []});
        let proposal: Proposal = serde_json::from_value(json!({
            "project": "shop", "name": "edge", "environment": "prod", "target": "edge",
            "planner": "planner", "requestedBy": "", "intent": {"request": "", "summary": ""},
            "operations": [{"id": "edge", "verb": "stack", "body": body, "reason": "",
                "dependsOn": [], "replace": self.replace, "force": "refused",
                "wait": {"ready": true, "timeoutSeconds": 600}}],
        }))
        .unwrap();
        let operation = proposal.operations[0].id.clone();
        let change = |resource, before, after, state, because: &str| ObservedChange {
            operation: operation.clone(),
            resource,
            before,
            after,
            preview: Preview { state, because: because.into(), by: String::new() },
            unknown: Vec::new(),
            replace_paths: Vec::new(),
            force: Vec::new(),
            warnings: Vec::new(),
            without_effect: Vec::new(),
            guard: BTreeMap::new(),
        };
        let [old, new] = [&self.before, &self.after]
            .map(|template| TemplateResolver::new(template, &self.parameters, &target));
        let mut changes = Vec::new();
        for said in &stack.said {
            let (kind, logical) = (&said.resource.kind, &said.resource.name);
            let [before, after] =
                [&old, &new].map(|side| side.resource(logical).unwrap_or_default());
            let resource = diff::resource_ref(NAME, kind, logical);
            let (mut after, mut unknown) = (after, Vec::new());
            for (_, at) in self.later.iter().filter(|(name, _)| name == logical) {
                let (around, name) = at.rsplit_once('/').unwrap();
                after.pointer_mut(around).unwrap().as_object_mut().unwrap().remove(name).unwrap();
                unknown.push(at.parse().unwrap());
            }
            let seen = change(resource, before.into(), after.into(), PreviewState::Server, "");
            changes.push(ObservedChange { unknown, ..seen });
        }
        let because = if self.after.is_null() {
            "a deletion has no change set"
        } else {
            "absent from the change set"
        };
        for one in diff::unreported_changes(&target, &stack) {
            changes.push(change(
                one.resource,
                one.before.into(),
                one.after.into(),
                PreviewState::Local,
                because,
            ));
        }
        Observed {
            proposal,
            target,
            changes,
            content: Content::Stack(Box::new(stack)),
            masking: String::new(),
            other_objects: RelatedObjects::default(),
            related: None,
        }
    }

    /// The plan, which whoever reads it finds again.
    pub(crate) fn plan(&self) -> Plan {
        let plan = self.made().unwrap();
        let again = Plan::open(plan.bytes().to_vec()).unwrap();
        assert_eq!(again.document(), plan.document());
        assert_eq!(again.assessments(), plan.assessments());
        plan
    }

    pub(crate) fn made(&self) -> Result<Plan, MakeError> {
        Plan::make(self.observed())
    }
}

/// Class, certainty, flags, and dependents of one change, as one line.
pub(crate) fn shown(plan: &Plan, logical: &str) -> String {
    let effect = &plan.document().effect;
    let at = effect.changes.iter().position(|change| change.id.name == logical).unwrap();
    let class = super::super::impact::harness::shown(&plan.assessments()[at]);
    let flags = json!(effect.changes[at].flags);
    let flags = flags.as_array().unwrap().iter().map(|flag| flag.as_str().unwrap());
    [class.as_str()].into_iter().chain(flags).collect::<Vec<_>>().join(" ")
}

/// For some modules of `fixtures/risk`, the same change in a stack: type, property, old and new value.
pub(crate) fn in_stacks() -> Value {
    let expiry = |prefix: &str, days: u32| json!({"Rules": [{"Status": "Enabled", "Prefix": prefix, "ExpirationInDays": days}]});
    let ingress = |range: &str, text: &str| json!([{"IpProtocol": "tcp", "FromPort": 1, "ToPort": 1, "CidrIp": range, "Description": text}]);
    let allow = |action: &str| json!({"Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]});
    let trust = |who: Value| json!({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": who}]});
    let recovery = |on: bool| json!({"PointInTimeRecoveryEnabled": on});
    let (bucket, database, group) = ("S3::Bucket", "RDS::DBInstance", "EC2::SecurityGroup");
    json!({
        "tf-bucket-expiry-longer": [bucket, "LifecycleConfiguration", expiry("", 3), expiry("", 9)],
        "tf-bucket-expiry-widened":
            [bucket, "LifecycleConfiguration", expiry("tmp/", 3), expiry("", 3)],
        "tf-bucket-versioning-off":
            [bucket, "VersioningConfiguration", {"Status": "Enabled"}, {"Status": "Suspended"}],
        "tf-capacity-maximum-up": ["AutoScaling::AutoScalingGroup", "MaxSize", "2", "6"],
        "tf-capacity-zero": ["AutoScaling::AutoScalingGroup", "MaxSize", "2", "0"],
        "tf-database-backups-longer": [database, "BackupRetentionPeriod", 7, 14],
        "tf-database-backups-off": [database, "BackupRetentionPeriod", 7, 0],
        "tf-database-major-upgrade": [database, "EngineVersion", "15.7", "16.3"],
        "tf-database-protection-off": [database, "DeletionProtection", true, false],
        "tf-dns-delegation-changed": ["Route53::RecordSet", "ResourceRecords", ["a"], ["b"]],
        "tf-dns-ttl": ["Route53::RecordSet", "TTL", "300", "60"],
        "tf-group-opened":
            [group, "SecurityGroupIngress", ingress("10.0.0.0/16", ""), ingress("0.0.0.0/0", "")],
        "tf-group-rule-description":
            [group, "SecurityGroupIngress", ingress("0.0.0.0/0", "a"), ingress("0.0.0.0/0", "b")],
        "tf-instance-user-data": ["EC2::Instance", "UserData", "echo one", "echo two"],
        "tf-key-disabled": ["KMS::Key", "Enabled", true, false],
        "tf-key-rotation-on": ["KMS::Key", "EnableKeyRotation", false, true],
        "tf-log-retention-longer": ["Logs::LogGroup", "RetentionInDays", 365, 731],
        "tf-policy-wildcard": ["IAM::Policy", "PolicyDocument", allow("s3:GetObject"), allow("*")],
        "tf-role-trusts-anyone": ["IAM::Role", "AssumeRolePolicyDocument",
            trust(json!({"Service": "ec2.amazonaws.com"})), trust(json!({"AWS": "*"}))],
        "tf-service-count-zero": ["ECS::Service", "DesiredCount", 3, 0],
        "tf-table-recovery-off":
            ["DynamoDB::Table", "PointInTimeRecoverySpecification", recovery(true), recovery(false)],
    })
}
