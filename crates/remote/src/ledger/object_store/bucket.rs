//! Connects to a bucket. Credentials come from the same sources as for the clouds' own tools. The
//! location comes only from the trusted configuration: no environment variable, credentials file or
//! proxy can redirect the ledger.

use std::sync::Arc;
use std::time::Duration;

use countersign_manifest::template::partition::domain_of_region;
use countersign_project::files;
use countersign_project::runtime::RequestRuntime;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as S3, Checksum, S3ConditionalPut};
use object_store::azure::{AzureConfigKey as Azure, MicrosoftAzureBuilder};
use object_store::client::HttpConnector as _;
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey as Google};
use object_store::path::Path;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use serde_json::Value;

use super::BucketConnection;
use super::error::LocationError;
use super::response::Connector;
use super::tokens::{AzureCli, Impersonation, LoginError};
use crate::aws_credentials::RefreshingCredentials;

/// Time limit for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Environment variables with static S3 credentials.
const S3_VARIABLES: [(&str, S3); 3] = [
    ("AWS_ACCESS_KEY_ID", S3::AccessKeyId),
    ("AWS_SECRET_ACCESS_KEY", S3::SecretAccessKey),
    ("AWS_SESSION_TOKEN", S3::Token),
];

/// Credential variables for Google Cloud Storage: a key, a key file, or an access token.
const GOOGLE_VARIABLES: [(&str, Google); 5] = [
    ("GOOGLE_SERVICE_ACCOUNT", Google::ServiceAccount),
    ("GOOGLE_SERVICE_ACCOUNT_KEY", Google::ServiceAccountKey),
    ("GOOGLE_APPLICATION_CREDENTIALS", Google::ApplicationCredentials),
    ("CLOUDSDK_AUTH_ACCESS_TOKEN", Google::BearerToken),
    ("GOOGLE_OAUTH_ACCESS_TOKEN", Google::BearerToken),
];

/// The Google variables that hold a token, and the one that names a file.
const GOOGLE_TOKEN_VARIABLES: [&str; 2] =
    ["CLOUDSDK_AUTH_ACCESS_TOKEN", "GOOGLE_OAUTH_ACCESS_TOKEN"];
const GOOGLE_FILE_VARIABLE: &str = "GOOGLE_APPLICATION_CREDENTIALS";

/// Credential variables for Azure Blob Storage.
const AZURE_VARIABLES: [(&str, Azure); 9] = [
    ("AZURE_STORAGE_ACCOUNT_KEY", Azure::AccessKey),
    // The name used by the `az` CLI.
    ("AZURE_STORAGE_KEY", Azure::AccessKey),
    ("AZURE_STORAGE_SAS_TOKEN", Azure::SasKey),
    ("AZURE_CLIENT_ID", Azure::ClientId),
    ("AZURE_CLIENT_SECRET", Azure::ClientSecret),
    ("AZURE_TENANT_ID", Azure::AuthorityId),
    ("AZURE_AUTHORITY_HOST", Azure::AuthorityHost),
    ("AZURE_FEDERATED_TOKEN_FILE", Azure::FederatedTokenFile),
    ("IDENTITY_ENDPOINT", Azure::MsiEndpoint),
];

/// The Azure variables that are no credentials by themselves. Pipelines set them beside `az login`.
const AZURE_NAME_VARIABLES: [&str; 3] =
    ["AZURE_AUTHORITY_HOST", "AZURE_CLIENT_ID", "AZURE_TENANT_ID"];

/// The location and timeouts of an object store ledger, all from the trusted configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bucket {
    /// `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://ACCOUNT/CONTAINER/PREFIX`.
    pub url: String,
    /// The region of an S3 bucket; needed unless there is an endpoint.
    pub region: Option<String>,
    /// A custom server: `https://HOST[:PORT][/PATH]`, or `http://` without TLS. Requests use
    /// path-style addressing.
    pub endpoint: Option<String>,
    /// For S3, the AWS profile to use. No other credentials are tried.
    pub profile: Option<String>,
    /// How long a lock may go without renewal before its holder is presumed dead.
    pub lease: Duration,
    /// Time limit for reading or writing a record.
    pub timeout: Duration,
}

enum Provider<'u> {
    S3,
    Google,
    Azure { account: &'u str },
}

/// A parsed bucket URL.
struct BucketUrl<'u> {
    provider: Provider<'u>,
    bucket: &'u str,
    prefix: &'u str,
}

impl Bucket {
    /// The URL and any custom endpoint, for messages.
    pub(super) fn location(&self) -> String {
        match &self.endpoint {
            Some(endpoint) if is_valid_endpoint(endpoint) => format!("{} at {endpoint}", self.url),
            // A bad endpoint may hold a password.
            Some(_) | None => self.url.clone(),
        }
    }

    /// Opens the store of the provider.
    pub(super) fn connect(
        &self,
        environment: &dyn Fn(&str) -> Option<String>,
        worker: RequestRuntime,
    ) -> Result<BucketConnection, LocationError> {
        let BucketUrl { provider, bucket, prefix } = parse_url(&self.url)?;
        if self.endpoint.as_deref().is_some_and(|endpoint| !is_valid_endpoint(endpoint)) {
            return Err(LocationError::Endpoint);
        }
        // Always set an endpoint, so that no other source can supply one.
        let endpoint = match (&self.endpoint, &provider, &self.region) {
            (Some(endpoint), _, _) => endpoint.trim_end_matches('/').to_owned(),
            (None, Provider::S3, Some(region)) => {
                format!("https://s3.{region}.{}", domain_of_region(region))
            }
            (None, Provider::S3, None) => return Err(LocationError::Region),
            (None, Provider::Google, _) => "https://storage.googleapis.com".to_owned(),
            (None, Provider::Azure { account }, _) => {
                format!("https://{account}.blob.core.windows.net")
            }
        };
        let numbered = matches!(provider, Provider::Google);
        let store = match provider {
            Provider::S3 => self.s3(bucket, &endpoint, environment, &worker),
            Provider::Google => self.google(bucket, &endpoint, environment),
            Provider::Azure { account } => self.azure(account, bucket, &endpoint, environment),
        }?;
        Ok(BucketConnection {
            worker,
            store,
            prefix: Path::from(prefix),
            location: self.location(),
            bucket: bucket.to_owned(),
            timeout: self.timeout,
            uses_generations: numbered,
        })
    }

    fn s3(
        &self,
        bucket: &str,
        endpoint: &str,
        environment: &dyn Fn(&str) -> Option<String>,
        worker: &RequestRuntime,
    ) -> Result<Arc<dyn ObjectStore>, LocationError> {
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_endpoint(endpoint)
            .with_virtual_hosted_style_request(false)
            .with_conditional_put(S3ConditionalPut::ETagMatch)
            // Makes the server reject a truncated body.
            .with_checksum_algorithm(Checksum::SHA256)
            .with_disable_bulk_delete(true)
            .with_client_options(self.options(endpoint))
            .with_retry(no_retries())
            .with_http_connector(connector(endpoint));
        if let Some(region) = &self.region {
            builder = builder.with_region(region);
        }
        let found = read_variables(environment, &S3_VARIABLES);
        let stand = found.iter().any(|(name, ..)| *name != "AWS_SESSION_TOKEN");
        if self.profile.is_some() || !stand {
            let region = self.region.clone().unwrap_or_else(|| "us-east-1".to_owned());
            let keys = worker.run(RefreshingCredentials::load(self.profile.clone(), region));
            let keys = keys.ok_or(LocationError::Credentials("none".to_owned()))??;
            return finish_build(builder.with_credentials(Arc::new(keys)).build(), &found);
        }
        for (_, key, value) in &found {
            builder = builder.with_config(*key, value);
        }
        finish_build(builder.build(), &found)
    }

    fn google(
        &self,
        bucket: &str,
        endpoint: &str,
        environment: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Arc<dyn ObjectStore>, LocationError> {
        let mut builder = GoogleCloudStorageBuilder::new()
            .with_bucket_name(bucket)
            .with_base_url(endpoint)
            .with_client_options(self.options(endpoint))
            .with_retry(no_retries())
            .with_http_connector(connector(endpoint));
        let mut found = read_variables(environment, &GOOGLE_VARIABLES);
        if found.iter().any(|(name, ..)| GOOGLE_TOKEN_VARIABLES.contains(name)) {
            // Prefer the token: the file only describes how to obtain one.
            found.retain(|(name, ..)| *name != GOOGLE_FILE_VARIABLE);
        }
        // A key or a token comes before the default credentials.
        if found.iter().all(|(name, ..)| *name == GOOGLE_FILE_VARIABLE) {
            let file = google_default_credentials(environment).unwrap_or_default();
            match file.get("type").and_then(Value::as_str) {
                Some("external_account") => return Err(LocationError::Federated),
                Some("impersonated_service_account") => {
                    let client = connector(endpoint).connect(&self.options(endpoint));
                    let client = client.map_err(|error| LocationError::Login(error.to_string()))?;
                    builder = builder.with_credentials(Arc::new(Impersonation::new(file, client)?));
                }
                Some(_) | None => {}
            }
        }
        for (_, key, value) in &found {
            builder = builder.with_config(*key, value);
        }
        finish_build(builder.build(), &found)
    }

    fn azure(
        &self,
        account: &str,
        container: &str,
        endpoint: &str,
        environment: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Arc<dyn ObjectStore>, LocationError> {
        let mut builder = MicrosoftAzureBuilder::new()
            .with_account(account)
            .with_container_name(container)
            .with_endpoint(endpoint.to_owned())
            .with_client_options(self.options(endpoint))
            .with_retry(no_retries())
            .with_http_connector(connector(endpoint));
        let found = read_variables(environment, &AZURE_VARIABLES);
        if found.iter().all(|(name, ..)| AZURE_NAME_VARIABLES.contains(name))
            && let Some(login) = AzureCli::find(environment)?
        {
            builder = builder.with_credentials(Arc::new(login));
        }
        for (_, key, value) in &found {
            builder = builder.with_config(*key, value);
        }
        finish_build(builder.build(), &found)
    }

    fn options(&self, endpoint: &str) -> ClientOptions {
        ClientOptions::new()
            .with_allow_http(endpoint.starts_with("http://"))
            .with_timeout(self.timeout / 3)
            .with_connect_timeout(CONNECT_TIMEOUT.min(self.timeout / 6))
            // A dummy proxy that excludes every host. Otherwise the environment's proxy would be
            // used, and could impersonate the store.
            .with_proxy_url("http://proxy.invalid")
            .with_proxy_excludes("*,0.0.0.0/0,::/0")
    }
}

/// Disables the library's retries: `compare_and_swap` must know about every request sent.
fn no_retries() -> RetryConfig {
    let none = Duration::ZERO;
    RetryConfig { backoff: BackoffConfig::default(), max_retries: 0, retry_timeout: none }
}

fn connector(endpoint: &str) -> Connector {
    let rest = endpoint.split_once("://").map_or(endpoint, |(_, rest)| rest);
    Connector::new(rest.split('/').next().unwrap_or_default())
}

/// The contents of Google's default credentials: the file that the variable names, or gcloud's.
fn google_default_credentials(environment: &dyn Fn(&str) -> Option<String>) -> Option<Value> {
    let named = environment(GOOGLE_FILE_VARIABLE).filter(|path| !path.is_empty());
    let usual = ".config/gcloud/application_default_credentials.json";
    let path = named.or_else(|| Some(format!("{}/{usual}", environment("HOME")?)))?;
    let real = std::fs::canonicalize(path).ok()?;
    serde_json::from_slice(&files::read_path(&real, 1 << 20).ok()?).ok()
}

impl From<LoginError> for LocationError {
    fn from(LoginError(message): LoginError) -> Self {
        Self::Login(message)
    }
}

type CredentialVariables<K> = Vec<(&'static str, K, String)>;

fn read_variables<K: Copy>(
    environment: &dyn Fn(&str) -> Option<String>,
    variables: &[(&'static str, K)],
) -> CredentialVariables<K> {
    let set = |(name, key): &(&'static str, K)| {
        let value = environment(name).filter(|value| !value.is_empty())?;
        Some((*name, *key, value))
    };
    variables.iter().filter_map(set).collect()
}

/// Wraps the built store. Discards the library's error, which can quote a key.
fn finish_build<K, S: ObjectStore>(
    built: object_store::Result<S>,
    found: &CredentialVariables<K>,
) -> Result<Arc<dyn ObjectStore>, LocationError> {
    match built {
        Ok(store) => Ok(Arc::new(store)),
        Err(_) => {
            let names: Vec<_> = found.iter().map(|(name, _, _)| *name).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            Err(LocationError::Credentials(names))
        }
    }
}

fn parse_url(url: &str) -> Result<BucketUrl<'_>, LocationError> {
    let (scheme, rest) = url.split_once("://").ok_or(LocationError::Scheme)?;
    let (provider, rest) = match scheme {
        "s3" => (Provider::S3, rest),
        "gs" => (Provider::Google, rest),
        "az" => {
            let (account, rest) = rest.split_once('/').ok_or(LocationError::Part("container"))?;
            if !is_valid_segment(account) || account.contains(['.', '_']) {
                return Err(LocationError::Part("account"));
            }
            (Provider::Azure { account }, rest)
        }
        "file" => return Err(LocationError::Folder),
        _ => return Err(LocationError::Scheme),
    };
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let prefix = prefix.strip_suffix('/').unwrap_or(prefix);
    if !is_valid_segment(bucket) {
        return Err(LocationError::Part("bucket"));
    }
    if prefix.is_empty() {
        return Err(LocationError::Prefix);
    }
    if !prefix.split('/').all(is_valid_segment) {
        return Err(LocationError::Part("prefix"));
    }
    Ok(BucketUrl { provider, bucket, prefix })
}

/// Allows only characters that mean the same in URLs, keys and paths.
fn is_valid_segment(part: &str) -> bool {
    let inner = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.');
    !part.bytes().all(|c| c == b'.') && part.bytes().all(inner)
}

fn is_valid_endpoint(endpoint: &str) -> bool {
    let rest = endpoint.strip_prefix("https://").or_else(|| endpoint.strip_prefix("http://"));
    let inner = |c: u8| c.is_ascii_alphanumeric() || b"-_.:/[]".contains(&c);
    rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/') && rest.bytes().all(inner))
}
