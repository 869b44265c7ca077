//! Detects changes made to a resource outside CloudFormation.

use aws_sdk_cloudformation::config::Builder;
use aws_sdk_cloudformation::config::retry::RetryConfig;
use aws_sdk_cloudformation::types::StackResourceDriftStatus;
use serde_json::Value;

use super::error::AwsError;
use super::service::AwsClient;

/// How a resource differs from its template.
#[derive(Clone, Debug, PartialEq)]
pub enum Drift {
    /// The resource was deleted.
    Deleted,
    /// Its properties, and pointers to those that differ.
    Modified {
        /// The actual properties.
        properties: Value,
        /// What differs: `/DelaySeconds`.
        paths: Vec<String>,
    },
}

impl AwsClient {
    /// Compares a resource with the deployed template. Returns `None` if it is in sync or its type
    /// does not support drift detection.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn detect_drift(&self, stack: &str, logical: &str) -> Result<Option<Drift>, AwsError> {
        const CALL: &str = "DetectStackResourceDrift";
        let request = self.client().detect_stack_resource_drift();
        let request = request.stack_name(stack).logical_resource_id(logical);
        // The result is only informational, so do not retry.
        let once = Builder::default().retry_config(RetryConfig::disabled());
        self.run(CALL, async move {
            let answer = request.customize().config_override(once).send().await;
            let answer = answer.map_err(|error| AwsError::from_sdk(CALL, error))?;
            let Some(found) = answer.stack_resource_drift else { return Ok(None) };
            let properties = found.actual_properties.unwrap_or_default();
            Ok(match found.stack_resource_drift_status {
                Some(StackResourceDriftStatus::Deleted) => Some(Drift::Deleted),
                Some(StackResourceDriftStatus::Modified) => Some(Drift::Modified {
                    properties: serde_json::from_str(&properties).unwrap_or_default(),
                    paths: found
                        .property_differences
                        .unwrap_or_default()
                        .into_iter()
                        .filter_map(|one| one.property_path)
                        .collect(),
                }),
                Some(_) | None => None,
            })
        })
    }
}
