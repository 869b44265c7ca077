//! The CloudFormation connection and its read-only requests.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;

use aws_sdk_cloudformation::config::Builder;
use aws_sdk_cloudformation::config::retry::RetryConfig;
use aws_sdk_cloudformation::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_cloudformation::types::{ResourceStatus, TemplateStage};
use countersign_project::runtime::RequestRuntime;
use countersign_remote::aws_json::AwsEndpoint;

use super::change_set::{self, ChangeSet, ChangeSetSummary};
use super::config::{AwsConfig, Clients, ConnectError};
use super::error::{AwsError, AwsErrorKind, if_found};
use super::preview_client::PreviewClient;
use super::types::{self, LiveStack, StackEvent};

/// The caller's identity according to STS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallerIdentity {
    /// `aws`, `aws-cn` ...
    pub partition: String,
    /// Twelve digits.
    pub account: String,
    /// ARN of the user or role.
    pub arn: String,
}

/// A connection that is cheap to clone. Calls block; calls from different threads run concurrently.
#[derive(Clone)]
pub struct AwsClient {
    inner: Arc<AwsClientInner>,
}

struct AwsClientInner {
    clients: Clients,
    region: String,
    endpoint: Option<String>,
    worker: RequestRuntime,
}

impl AwsClient {
    /// Loads credentials. Nothing is sent to CloudFormation yet.
    ///
    /// # Errors
    /// [`ConnectError`].
    pub fn connect(access: &AwsConfig) -> Result<Self, ConnectError> {
        let worker =
            RequestRuntime::start().map_err(|error| ConnectError::Runtime(error.to_string()))?;
        let asked = access.clone();
        let clients = worker.run(async move { asked.clients().await });
        let broken = || Err(ConnectError::Runtime("a bug in Countersign".to_owned()));
        let clients = clients.unwrap_or_else(broken)?;
        let (region, endpoint) = (access.region.clone(), access.endpoint.clone());
        Ok(Self { inner: Arc::new(AwsClientInner { clients, region, endpoint, worker }) })
    }

    pub(super) fn client(&self) -> aws_sdk_cloudformation::Client {
        self.inner.clients.cloudformation.clone()
    }

    /// The credentials, region and custom endpoint.
    pub(super) fn endpoint(&self) -> AwsEndpoint {
        let AwsClientInner { clients, region, endpoint, worker: _ } = &*self.inner;
        let credentials = clients.credentials.clone();
        AwsEndpoint { credentials, region: region.clone(), endpoint: endpoint.clone() }
    }

    /// Runs a request to completion.
    pub(super) fn run<T: Send + 'static>(
        &self,
        call: &'static str,
        request: impl Future<Output = Result<T, AwsError>> + Send + 'static,
    ) -> Result<T, AwsError> {
        let broken = || {
            let (code, message) = (String::new(), "a bug in Countersign".to_owned());
            Err(AwsError { call, why: AwsErrorKind::NoResponse, code, message })
        };
        self.inner.worker.run(request).unwrap_or_else(broken)
    }

    /// Runs a request of the SDK to completion.
    pub(super) fn send<T, E, R>(
        &self,
        call: &'static str,
        request: impl Future<Output = Result<T, SdkError<E, R>>> + Send + 'static,
    ) -> Result<T, AwsError>
    where
        T: Send + 'static,
        E: ProvideErrorMetadata + std::error::Error + 'static,
        R: fmt::Debug + 'static,
    {
        self.run(
            call,
            async move { request.await.map_err(|error| AwsError::from_sdk(call, error)) },
        )
    }

    /// Returns the caller's identity, which determines whose stacks are visible.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn identity(&self) -> Result<CallerIdentity, AwsError> {
        const CALL: &str = "GetCallerIdentity";
        let answer = self.send(CALL, self.inner.clients.sts.get_caller_identity().send())?;
        let arn = answer.arn.unwrap_or_default();
        let partition = arn.split(':').nth(1).unwrap_or_default().to_owned();
        match answer.account {
            Some(account) if !partition.is_empty() => {
                Ok(CallerIdentity { partition, account, arn })
            }
            Some(_) | None => Err(AwsError::invalid_response(CALL, "it names no account")),
        }
    }

    /// Looks up a stack by name or ARN; `None` if not found. An ARN also finds a deleted stack.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn stack(&self, name: &str) -> Result<Option<LiveStack>, AwsError> {
        let request = self.client().describe_stacks().stack_name(name);
        let answer = if_found(self.send("DescribeStacks", request.send()))?;
        Ok(answer.and_then(|answer| answer.stacks?.pop()).map(types::convert_stack))
    }

    /// Returns a stack's template as originally submitted.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn template(&self, stack: &str) -> Result<String, AwsError> {
        const CALL: &str = "GetTemplate";
        let request = self.client().get_template().stack_name(stack);
        let answer = self.send(CALL, request.template_stage(TemplateStage::Original).send())?;
        answer.template_body.ok_or_else(|| AwsError::invalid_response(CALL, "it holds no template"))
    }

    /// Returns the template after macro expansion, given the ARN of a stack or change set.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn processed_template(&self, arn: &str) -> Result<String, AwsError> {
        const CALL: &str = "GetTemplate";
        let request = self.client().get_template().template_stage(TemplateStage::Processed);
        let request = match arn.contains(":changeSet/") {
            true => request.change_set_name(arn),
            false => request.stack_name(arn),
        };
        // Without a processed template every attempt fails, so retry only once, unless it is throttled.
        let retry = RetryConfig::standard().with_max_attempts(2);
        let once = Builder::default().retry_config(retry);
        let answer = match self.send(CALL, request.clone().customize().config_override(once).send())
        {
            Err(failure) if failure.why == AwsErrorKind::Throttled => {
                self.send(CALL, request.send())
            }
            answer => answer,
        }?;
        answer.template_body.ok_or_else(|| AwsError::invalid_response(CALL, "it holds no template"))
    }

    /// Reads all pages of a change set by ARN, with property values; `None` if not found. A change
    /// set that is still being created has no changes yet.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn change_set(&self, id: &str) -> Result<Option<ChangeSet>, AwsError> {
        let found = self.describe_change_set(id, true)?;
        // When property values are requested, CloudFormation omits the failure reason and any
        // resources whose values it cannot validate.
        let lacks = |found: &ChangeSet| {
            let failed = found.status == "FAILED" && found.reason.is_empty();
            failed || found.reason.contains("incomplete")
        };
        match found {
            Some(found) if lacks(&found) => {
                let whole = self.describe_change_set(id, false)?;
                Ok(whole.map(|whole| found.merge(whole)))
            }
            found => Ok(found),
        }
    }

    fn describe_change_set(&self, id: &str, values: bool) -> Result<Option<ChangeSet>, AwsError> {
        let (mut changes, mut token) = (Vec::new(), None);
        loop {
            let request = self.client().describe_change_set().change_set_name(id);
            let request = request.include_property_values(values).set_next_token(token);
            let Some(answer) = if_found(self.send("DescribeChangeSet", request.send()))? else {
                return Ok(None);
            };
            token = answer.next_token.clone().filter(|token| !token.is_empty());
            let page = change_set::convert_page(answer, &mut changes);
            if token.is_none() {
                return Ok(Some(ChangeSet { changes, ..page }));
            }
        }
    }

    /// The change sets of a stack.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn change_sets(&self, stack: &str) -> Result<Vec<ChangeSetSummary>, AwsError> {
        let pages = self.client().list_change_sets().stack_name(stack).into_paginator().send();
        let pages = self.send("ListChangeSets", pages.try_collect())?;
        let found = pages.into_iter().flat_map(|page| page.summaries.unwrap_or_default());
        Ok(found.map(change_set::convert_summary).collect())
    }

    /// Names of the stacks that import an export.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn importers(&self, export: &str) -> Result<Vec<String>, AwsError> {
        const CALL: &str = "ListImports";
        let mut pages = self.client().list_imports().export_name(export).into_paginator().send();
        self.run(CALL, async move {
            let mut found = Vec::new();
            while let Some(page) = pages.next().await {
                match page.map_err(|error| AwsError::from_sdk(CALL, error)) {
                    Ok(page) => found.extend(page.imports.unwrap_or_default()),
                    // CloudFormation reports an unused export as an error.
                    Err(failure) if failure.message.contains("is not imported by") => break,
                    Err(failure) => return Err(failure),
                }
            }
            Ok(found)
        })
    }

    /// Maps logical to physical IDs for resources that were created and still belong to the stack.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn resources(&self, stack: &str) -> Result<BTreeMap<String, String>, AwsError> {
        let pages = self.client().list_stack_resources().stack_name(stack).into_paginator().send();
        let pages = self.send("ListStackResources", pages.try_collect())?.into_iter();
        let mut found = BTreeMap::new();
        for one in pages.flat_map(|page| page.stack_resource_summaries.unwrap_or_default()) {
            let own = one.physical_resource_id.filter(|id| !id.is_empty());
            let gone = matches!(
                one.resource_status,
                Some(ResourceStatus::DeleteComplete | ResourceStatus::DeleteSkipped)
            );
            if let (false, Some(logical), Some(own)) = (gone, one.logical_resource_id, own) {
                found.insert(logical, own);
            }
        }
        Ok(found)
    }

    /// Id of the newest event of a stack; empty if there is none.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn newest_event(&self, stack: &str) -> Result<String, AwsError> {
        let request = self.client().describe_stack_events().stack_name(stack);
        let page = self.send("DescribeStackEvents", request.send())?;
        let first = page.stack_events.unwrap_or_default().into_iter().next();
        Ok(first.map(|event| types::convert_event(event).id).unwrap_or_default())
    }

    /// Returns the stack's events after the one with ID `after`, newest first. Returns all events
    /// if that ID is not found.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn events(&self, stack: &str, after: &str) -> Result<Vec<StackEvent>, AwsError> {
        const CALL: &str = "DescribeStackEvents";
        let request = self.client().describe_stack_events().stack_name(stack);
        let (mut pages, after) = (request.into_paginator().send(), after.to_owned());
        self.run(CALL, async move {
            let mut found = Vec::new();
            while let Some(page) = pages.next().await {
                let page = page.map_err(|error| AwsError::from_sdk(CALL, error))?;
                for event in
                    page.stack_events.unwrap_or_default().into_iter().map(types::convert_event)
                {
                    if event.id == after {
                        return Ok(found);
                    }
                    found.push(event);
                }
            }
            Ok(found)
        })
    }

    /// Returns a client for creating and deleting change sets.
    pub fn preview(&self) -> PreviewClient<'_> {
        PreviewClient { service: self }
    }
}

impl fmt::Debug for AwsClient {
    /// Omits credentials.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsClient").field("region", &self.inner.region).finish_non_exhaustive()
    }
}
