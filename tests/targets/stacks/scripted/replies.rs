//! Answers as the service documents them (AWS CloudFormation API Reference).

use serde_json::Value;

use super::ACCOUNT;
use crate::support::stacks::REGION;

/// ARN of the stack.
pub(super) fn stack_id() -> String {
    format!(
        "arn:aws:cloudformation:{REGION}:{ACCOUNT}:stack/shop-edge/5f1e9c10-0000-11f0-8000-0a0000000001"
    )
}

/// ARN of the change set.
pub(super) fn change_set_id() -> String {
    format!(
        "arn:aws:cloudformation:{REGION}:{ACCOUNT}:changeSet/countersign-one/5f1e9c10-0000-11f0-8000-0a0000000002"
    )
}

fn answer(action: &str, result: &str) -> String {
    format!(
        "<{action}Response xmlns=\"http://cloudformation.amazonaws.com/doc/2010-05-15/\">\
         <{action}Result>{result}</{action}Result><ResponseMetadata><RequestId>\
         b9b4b068-3a41-11e5-94eb-example</RequestId></ResponseMetadata></{action}Response>"
    )
}

/// An answer that is one page of several.
pub(super) fn more(answer: &str) -> String {
    let (before, after) = answer.rsplit_once("Result>").unwrap();
    let (before, action) = before.rsplit_once("</").unwrap();
    format!("{before}<NextToken>more</NextToken></{action}Result>{after}")
}

pub(super) fn error(code: &str, message: &str) -> String {
    format!(
        "<ErrorResponse xmlns=\"http://cloudformation.amazonaws.com/doc/2010-05-15/\"><Error>\
         <Type>Sender</Type><Code>{code}</Code><Message>{message}</Message></Error>\
         <RequestId>b9b4b068-3a41-11e5-94eb-example</RequestId></ErrorResponse>"
    )
}

pub(super) fn identity() -> String {
    format!(
        "<GetCallerIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\">\
         <GetCallerIdentityResult><Arn>arn:aws:sts::{ACCOUNT}:assumed-role/deploy/ci</Arn>\
         <UserId>AROA:ci</UserId><Account>{ACCOUNT}</Account></GetCallerIdentityResult>\
         <ResponseMetadata><RequestId>b9b4b068-3a41-11e5-94eb-example</RequestId>\
         </ResponseMetadata></GetCallerIdentityResponse>"
    )
}

/// A stack of this status, with more elements.
pub(super) fn stack(status: &str, more: &str) -> String {
    answer(
        "DescribeStacks",
        &format!(
            "<Stacks><member><StackName>shop-edge</StackName><StackId>{}</StackId>\
             <CreationTime>2026-01-31T09:00:00.000Z</CreationTime><StackStatus>{status}</StackStatus>\
             <DisableRollback>false</DisableRollback>{more}</member></Stacks>",
            stack_id()
        ),
    )
}

/// Of a stack that was changed last at this time.
pub(super) fn changed(at: &str) -> String {
    format!("<LastUpdatedTime>{at}</LastUpdatedTime>")
}

pub(super) fn absent() -> String {
    error("ValidationError", "Stack with id shop-edge does not exist")
}

pub(super) fn template(template: &Value) -> String {
    let text = template.to_string().replace('&', "&amp;").replace('<', "&lt;");
    answer("GetTemplate", &format!("<TemplateBody>{text}</TemplateBody>"))
}

pub(super) fn created() -> String {
    answer(
        "CreateChangeSet",
        &format!("<Id>{}</Id><StackId>{}</StackId>", change_set_id(), stack_id()),
    )
}

/// One page of a change set that is complete.
pub(super) fn change_set(changes: &str, next: &str) -> String {
    let next = match next {
        "" => String::new(),
        next => format!("<NextToken>{next}</NextToken>"),
    };
    described("CREATE_COMPLETE", "AVAILABLE", &format!("<Changes>{changes}</Changes>{next}"))
}

/// The same, to be deployed so.
pub(super) fn deployed_so(changes: &str, how: &str) -> String {
    described("CREATE_COMPLETE", "AVAILABLE", &format!("<Changes>{changes}</Changes>{how}"))
}

/// Of a change set that is to be deployed in express mode, and rolled back where it fails.
pub(super) const EXPRESS: &str = "<DeploymentConfig><Mode>EXPRESS</Mode>\
    <DisableRollback>false</DisableRollback></DeploymentConfig>";

pub(super) fn described(status: &str, execution: &str, more: &str) -> String {
    answer(
        "DescribeChangeSet",
        &format!(
            "<ChangeSetName>countersign-one</ChangeSetName><ChangeSetId>{}</ChangeSetId>\
             <StackId>{}</StackId><StackName>shop-edge</StackName><Status>{status}</Status>\
             <ExecutionStatus>{execution}</ExecutionStatus>{more}",
            change_set_id(),
            stack_id()
        ),
    )
}

/// One change, with the elements of its `ResourceChange`.
pub(super) fn change(action: &str, logical: &str, kind: &str, more: &str) -> String {
    format!(
        "<member><Type>Resource</Type><ResourceChange><Action>{action}</Action>\
         <LogicalResourceId>{logical}</LogicalResourceId><ResourceType>{kind}</ResourceType>{more}\
         </ResourceChange></member>"
    )
}

pub(super) fn deleted() -> String {
    answer("DeleteChangeSet", "")
}

pub(super) fn listed() -> String {
    answer("ListChangeSets", "<Summaries/>")
}

pub(super) fn imports(stack: &str) -> String {
    answer("ListImports", &format!("<Imports><member>{stack}</member></Imports>"))
}

/// Resources of a stack: name, status, own id.
pub(super) fn resources(all: &[[&str; 3]]) -> String {
    let one = |[name, status, id]: &[&str; 3]| {
        format!(
            "<member><LogicalResourceId>{name}</LogicalResourceId><ResourceStatus>{status}\
             </ResourceStatus><PhysicalResourceId>{id}</PhysicalResourceId>\
             <ResourceType>AWS::SQS::Queue</ResourceType>\
             <LastUpdatedTimestamp>2026-01-30T10:00:00.000Z</LastUpdatedTimestamp></member>"
        )
    };
    let all: String = all.iter().map(one).collect();
    answer("ListStackResources", &format!("<StackResourceSummaries>{all}</StackResourceSummaries>"))
}

pub(super) fn not_imported() -> String {
    error("ValidationError", "Export 'shop-db' is not imported by any stack.")
}

/// What is there of the queue `Orders`, beside its template.
pub(super) fn drift(status: &str, more: &str) -> String {
    answer(
        "DetectStackResourceDrift",
        &format!(
            "<StackResourceDrift><StackId>{}</StackId><LogicalResourceId>Orders</LogicalResourceId>\
             <PhysicalResourceId>q</PhysicalResourceId><ResourceType>AWS::SQS::Queue</ResourceType>\
             <StackResourceDriftStatus>{status}</StackResourceDriftStatus>\
             <Timestamp>2026-01-31T09:00:00.000Z</Timestamp>{more}</StackResourceDrift>",
            stack_id()
        ),
    )
}

pub(super) fn executed() -> String {
    answer("ExecuteChangeSet", "")
}

pub(super) fn stack_deleted() -> String {
    "<DeleteStackResponse xmlns=\"http://cloudformation.amazonaws.com/doc/2010-05-15/\">\
     <ResponseMetadata><RequestId>b9b4b068-3a41-11e5-94eb-example</RequestId></ResponseMetadata>\
     </DeleteStackResponse>"
        .to_owned()
}

/// Events, newest first: id, logical id, type, status, reason, token.
pub(super) fn events(events: &[[&str; 6]]) -> String {
    let mut text = String::new();
    for [id, logical, kind, status, reason, token] in events {
        let physical = if *logical == "shop-edge" { stack_id() } else { format!("{logical}-1") };
        let optional = |name: &str, value: &str| match value {
            "" => String::new(),
            value => format!("<{name}>{value}</{name}>"),
        };
        text.push_str(&format!(
            "<member><StackId>{}</StackId><EventId>{id}</EventId><StackName>shop-edge</StackName>\
             <LogicalResourceId>{logical}</LogicalResourceId>\
             <PhysicalResourceId>{physical}</PhysicalResourceId><ResourceType>{kind}</ResourceType>\
             <Timestamp>2026-01-31T09:00:00.000Z</Timestamp><ResourceStatus>{status}</ResourceStatus>\
             {}{}</member>",
            stack_id(),
            optional("ResourceStatusReason", reason),
            optional("ClientRequestToken", token),
        ));
    }
    answer("DescribeStackEvents", &format!("<StackEvents>{text}</StackEvents>"))
}
