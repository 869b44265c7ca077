//! Requests that change a stack. Each carries a token that makes it idempotent.

use aws_sdk_cloudformation::config::Builder;
use aws_sdk_cloudformation::config::retry::RetryConfig;

use super::error::AwsError;
use super::preview_client::express_config;
use super::service::AwsClient;

/// Changes stacks; used only during an apply. It never retries, because the caller needs to know
/// when a response was lost.
#[derive(Clone, Debug)]
pub struct Writer {
    service: AwsClient,
}

impl Writer {
    /// Creates a writer that uses this connection.
    pub fn new(client: &AwsClient) -> Self {
        Self { service: client.clone() }
    }

    /// Executes a change set by ARN. `keeps` disables rollback for an existing stack; pass `None`
    /// if the change set already specifies that.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn execute(&self, id: &str, token: &str, keeps: Option<bool>) -> Result<(), AwsError> {
        let request = self.service.client().execute_change_set().change_set_name(id);
        let request = request.client_request_token(token).set_disable_rollback(keeps);
        let request = request.customize().config_override(without_retries());
        self.service.send("ExecuteChangeSet", request.send()).map(drop)
    }

    /// Deletes a stack by ARN. With `waits`, deletion completes only when all resources are gone.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn delete(
        &self,
        stack_id: &str,
        token: &str,
        (role, waits): (&str, bool),
    ) -> Result<(), AwsError> {
        let request = self.service.client().delete_stack().stack_name(stack_id);
        let role = Some(role.to_owned()).filter(|role| !role.is_empty());
        let request = request.client_request_token(token).set_role_arn(role);
        let request = request.set_deployment_config((!waits).then(|| express_config(false)));
        let request = request.customize().config_override(without_retries());
        self.service.send("DeleteStack", request.send()).map(drop)
    }
}

fn without_retries() -> Builder {
    Builder::default().retry_config(RetryConfig::disabled())
}
