//! Uploads templates that are too large to send inline to S3, where CloudFormation reads them.

use aws_sdk_cloudformation::config::ProvideCredentials as _;
use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_manifest::template::partition::domain_of_region;
use countersign_remote::aws_json::AwsEndpoint;
use object_store::aws::AmazonS3Builder;
use object_store::path::Path;
use object_store::{ClientOptions, ObjectStore as _, PutOptions, PutPayload};

use super::error::{AwsError, AwsErrorKind};
use super::preview_client::PreviewClient;

const CALL: &str = "PutObject";

impl PreviewClient<'_> {
    /// Uploads a template under its digest and returns the URL of that immutable object version.
    ///
    /// # Errors
    /// [`AwsError`], including when the bucket is not versioned.
    pub fn upload(&self, bucket: &str, template: &str) -> Result<String, AwsError> {
        let AwsEndpoint { credentials, region, endpoint } = self.service.endpoint();
        let name = format!("countersign/{}.json", Digest::of(template.as_bytes()));
        let url = match &endpoint {
            Some(endpoint) => format!("{endpoint}/{bucket}/{name}"),
            None => {
                let domain = domain_of_region(&region);
                format!("https://{bucket}.s3.{region}.{domain}/{name}")
            }
        };
        let (bucket, bytes) = (bucket.to_owned(), template.as_bytes().to_vec());
        self.service.run(CALL, async move {
            let keys = credentials.provide_credentials().await;
            let keys = keys.map_err(|error| upload_error(AwsErrorKind::Credentials, &error))?;
            let mut builder = AmazonS3Builder::new()
                .with_bucket_name(bucket)
                .with_region(region)
                .with_access_key_id(keys.access_key_id())
                .with_secret_access_key(keys.secret_access_key());
            if let Some(token) = keys.session_token() {
                builder = builder.with_token(token);
            }
            if let Some(endpoint) = endpoint {
                let plain = endpoint.starts_with("http://");
                let options = ClientOptions::new().with_allow_http(plain);
                builder = builder.with_endpoint(endpoint).with_client_options(options);
            }
            let store =
                builder.build().map_err(|error| upload_error(AwsErrorKind::Other, &error))?;
            let payload = PutPayload::from(bytes);
            let put = store.put_opts(&Path::from(name), payload, PutOptions::default()).await;
            let put = put.map_err(|error| upload_error(AwsErrorKind::Other, &error))?;
            match put.version.filter(|version| version != "null") {
                Some(version) => Ok(format!("{url}?versionId={version}")),
                None => Err(AwsError {
                    call: CALL,
                    why: AwsErrorKind::Other,
                    code: "the bucket is not versioned".to_owned(),
                    message: "anyone with write access could replace the template".to_owned(),
                }),
            }
        })
    }
}

fn upload_error(why: AwsErrorKind, error: &(dyn std::error::Error + 'static)) -> AwsError {
    AwsError {
        call: CALL,
        why,
        code: "the template cannot be uploaded".to_owned(),
        message: error_chain::to_line(error),
    }
}
