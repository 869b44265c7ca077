//! Signs requests to AWS Bedrock with the credentials of a profile.

use std::time::SystemTime;

use aws_sigv4::http_request::{SignableBody, SignableRequest, SigningSettings, sign};
use aws_sigv4::sign::v4::SigningParams;
use countersign_project::config::AwsSigning;
use countersign_remote::aws_credentials::load_credentials;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

/// The headers that sign a request. The error has no part of the credentials.
pub(super) async fn signature(
    signing: &AwsSigning,
    url: &str,
    body: &[u8],
) -> Result<HeaderMap, String> {
    let region = signing.region_for(url).ok_or("the region is not known")?;
    let service = if url.contains("bedrock-mantle") { "bedrock-mantle" } else { "bedrock" };
    let (_, keys) = load_credentials(signing.profile.as_deref(), &region)
        .await
        .map_err(|error| error.to_string())?;
    let identity = keys.into();
    let parameters = SigningParams::builder()
        .identity(&identity)
        .region(&region)
        .name(service)
        .time(SystemTime::now());
    let parameters = parameters
        .settings(SigningSettings::default())
        .build()
        .map_err(|error| error.to_string())?
        .into();
    let request = SignableRequest::new(
        "POST",
        url,
        [("content-type", "application/json")].into_iter(),
        SignableBody::Bytes(body),
    );
    let signed = request
        .and_then(|request| sign(request, &parameters))
        .map_err(|error| error.to_string())?;
    let header = |(name, value): (&str, &str)| {
        let mut value = HeaderValue::from_str(value).ok()?;
        value.set_sensitive(true);
        Some((name.parse::<HeaderName>().ok()?, value))
    };
    signed
        .output()
        .headers()
        .map(header)
        .collect::<Option<_>>()
        .ok_or_else(|| "the credentials contain invalid characters".to_owned())
}
