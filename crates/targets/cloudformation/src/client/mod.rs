//! A CloudFormation and STS client for one account and region, with typed responses and errors.
//!
//! [`AwsClient`] only reads. Its [`PreviewClient`] creates change sets but never executes them.
//! [`Writer`] changes stacks and is used only during an apply (a test checks the source code).

mod account;
mod service;
mod config;
mod types;
mod change_set;
mod drift;
mod error;
mod preview_client;
mod template_upload;
mod write;

pub use change_set::{ChangeDetail, ChangeSet, ChangeSetSummary, ResourceChange};
pub use config::{AwsConfig, ConnectError};
pub use drift::Drift;
pub use error::{AwsError, AwsErrorKind};
pub use preview_client::{DESCRIPTION, NewChangeSet, PreviewClient};
pub use service::{AwsClient, CallerIdentity};
pub use types::{LiveStack, Output, Parameter, Rollback, StackEvent, Trigger};
pub use write::Writer;
