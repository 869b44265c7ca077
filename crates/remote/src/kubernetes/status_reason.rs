//! Classifies the API server's rejections. Reasons that drive decisions are assigned only on known
//! wording, and an inconclusive response never counts as a rejection.

use serde_json::Value;

use super::managed_fields;
use super::response::{ApiError, StatusCause, StatusError, StatusReason};
use super::transport::{RawResponse, RequestInfo};

/// Message suffixes for a new value in an immutable field. Any other 422 is invalid input, which a
/// replacement would not fix.
const IMMUTABLE_SUFFIXES: [&str; 3] =
    ["field is immutable", "may not change once set", "cannot change roleRef"];
/// Message prefixes for an update that is forbidden outright.
const IMMUTABLE_PREFIXES: [&str; 5] = [
    "field is immutable",
    "pod updates may not change fields other than ",
    "spec is immutable after creation",
    "spec.persistentvolumesource is immutable after creation",
    "may not be changed in an update",
];

/// The `Status` object of a response.
struct Status<'a> {
    code: u16,
    plural: &'a str,
    message: &'a str,
    reason: &'a str,
    kind: &'a str,
    causes: Vec<StatusCause>,
}

/// Classifies an unsuccessful response.
pub(super) fn classify_failure(about: &RequestInfo, heard: RawResponse) -> ApiError {
    let RawResponse { status: code, retry_after, warnings: _, body } = heard;
    let body = body.unwrap_or_default();
    let is_status = body.get("kind").and_then(Value::as_str) == Some("Status");
    let text = |value: Option<&Value>| value.and_then(Value::as_str).unwrap_or_default().to_owned();
    let details = body.get("details");
    let (message, said) = (text(body.get("message")), text(body.get("reason")));
    let kind = text(details.and_then(|details| details.get("kind")));
    let causes = details.and_then(|details| details.get("causes")).and_then(Value::as_array);
    let causes: Vec<StatusCause> = causes.map_or_else(Vec::new, |causes| {
        let cause = |cause: &Value| StatusCause {
            reason: text(cause.get("reason")),
            field: text(cause.get("field")),
            message: text(cause.get("message")),
        };
        causes.iter().map(cause).collect()
    });
    let plural = about.plural.as_str();
    let status = Status { code, plural, message: &message, reason: &said, kind: &kind, causes };
    let reason = match (is_status, code) {
        (true, _) => status.classify(),
        // Unknown paths and throttling are reported in plain text.
        (false, 404) => Some(StatusReason::KindAbsent),
        (false, 429) => Some(StatusReason::Busy),
        (false, 401) => Some(StatusReason::Unauthorized),
        (false, _) => None,
    };
    let Some(reason) = reason else {
        return about.unanswered(status.describe_inconclusive());
    };
    let causes = status.causes;
    ApiError::Refused(Box::new(StatusError {
        verb: about.verb,
        what: about.what.clone(),
        status: code,
        reason_words: reason.description().to_owned(),
        reason,
        message,
        causes,
        retry_after,
    }))
}

impl Status<'_> {
    /// `None` if the status does not prove that the request had no effect.
    fn classify(&self) -> Option<StatusReason> {
        let says = |text: &str| self.message.contains(text);
        let webhook = self.message.starts_with("admission webhook ");
        if webhook && self.message.ends_with("does not support dry run") {
            return Some(StatusReason::NoDryRun);
        }
        // These come with code 500.
        let formless = ["failed to create typed patch object ", "failed to convert new object "];
        if formless.iter().any(|text| self.message.starts_with(text)) {
            return Some(StatusReason::Malformed);
        }
        let webhook = webhook && says("denied the request");
        let policy = says("ValidatingAdmissionPolicy '") && says("denied request");
        if webhook || policy {
            return Some(StatusReason::Denied);
        }
        match self.code {
            400 => Some(StatusReason::Malformed),
            401 => Some(StatusReason::Unauthorized),
            403 => Some(self.classify_forbidden()),
            404 => Some(self.classify_not_found()),
            409 => Some(self.classify_conflict()),
            410 => Some(StatusReason::Expired),
            422 => Some(self.classify_invalid()),
            429 => Some(StatusReason::Busy),
            // A proxy gave up waiting.
            408 => None,
            402..500 => Some(StatusReason::Other),
            _ => None,
        }
    }

    fn classify_forbidden(&self) -> StatusReason {
        let ending = self.causes.iter().any(|cause| cause.reason == "NamespaceTerminating");
        if ending || self.message.ends_with("because it is being terminated") {
            return StatusReason::NamespaceEnding;
        }
        let lacks = self.message.contains("User \"") && self.message.contains("\" cannot ");
        if lacks { StatusReason::Forbidden } else { StatusReason::Denied }
    }

    fn classify_not_found(&self) -> StatusReason {
        if self.message.contains("the server could not find the requested resource") {
            StatusReason::KindAbsent
        } else if self.kind == "namespaces" && self.plural != "namespaces" {
            StatusReason::NamespaceAbsent
        } else {
            StatusReason::Absent
        }
    }

    fn classify_conflict(&self) -> StatusReason {
        let says = |text: &str| self.message.contains(text);
        let owned: Vec<_> = self
            .causes
            .iter()
            .filter(|cause| cause.reason == "FieldManagerConflict")
            .map(|cause| (cause.field.clone(), parse_manager(&cause.message)))
            .collect();
        if !owned.is_empty() {
            return StatusReason::Conflict(owned);
        }
        if self.reason == "AlreadyExists" {
            return StatusReason::Exists;
        }
        if says("uid mismatch") || says("UID in precondition") || says("UID in the precondition") {
            return StatusReason::OtherObject;
        }
        if says("the object has been modified")
            || says("The object might have been modified")
            || says("ResourceVersion in precondition")
            || says("ResourceVersion in the precondition")
        {
            return StatusReason::Changed;
        }
        StatusReason::Other
    }

    fn classify_invalid(&self) -> StatusReason {
        let tested = |path: &str| {
            let text = format!("testing value {path} failed");
            self.causes.iter().any(|cause| cause.message.contains(&text))
        };
        let uid = |cause: &StatusCause| {
            cause.field == "metadata.uid" && cause.reason == "FieldValueInvalid"
        };
        if self.causes.iter().any(uid) || tested("/metadata/uid") {
            return StatusReason::OtherObject;
        }
        if tested("/metadata/resourceVersion") {
            return StatusReason::Changed;
        }
        if !self.causes.is_empty() && self.causes.iter().all(is_immutable) {
            let fields =
                self.causes.iter().map(|cause| managed_fields::parse_field_path(&cause.field));
            return StatusReason::Immutable(fields.collect());
        }
        StatusReason::Invalid
    }

    /// Describes an inconclusive response. Omits its message, which may echo the request.
    fn describe_inconclusive(&self) -> String {
        let plain = |text: &str| {
            !text.is_empty()
                && text.len() < 100
                && text.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-' || c == b'.')
        };
        let mut text = format!("the server answered {}", self.code);
        if plain(self.reason) {
            text.push_str(&format!(" {}", self.reason));
        }
        let webhook = self.message.split_once("failed calling webhook \"");
        let name = webhook.and_then(|(_, rest)| Some(rest.split_once('"')?.0));
        if let Some(name) = name.filter(|name| plain(name)) {
            text.push_str(&format!(", because webhook {name} could not be called; "));
            text.push_str("repair or remove that webhook, then try again");
        }
        text
    }
}

/// Whether a cause reports an immutable field. Matches only the API server's own wording, because
/// the quoted values before it are untrusted.
fn is_immutable(cause: &StatusCause) -> bool {
    match cause.reason.as_str() {
        "FieldValueInvalid" => {
            let rule = cause.message.rsplit_once("failed rule: ");
            IMMUTABLE_SUFFIXES.iter().any(|text| cause.message.ends_with(text))
                || rule.is_some_and(|(_, rule)| rule.contains("oldSelf"))
        }
        "FieldValueForbidden" => {
            let text = cause.message.strip_prefix("Forbidden: ").unwrap_or(&cause.message);
            let update = text.strip_prefix("updates to ").is_some_and(|what| {
                what.contains(" for fields other than ") || what.contains(" are forbidden")
            });
            update || IMMUTABLE_PREFIXES.iter().any(|frozen| text.starts_with(frozen))
        }
        _ => false,
    }
}

/// Extracts the manager from `conflict with "kubectl" with subresource "scale" using apps/v1`.
fn parse_manager(message: &str) -> String {
    let quoted = message.strip_prefix("conflict with ").unwrap_or(message);
    let mut names = serde_json::Deserializer::from_str(quoted).into_iter::<String>();
    match names.next() {
        Some(Ok(name)) => name,
        Some(Err(_)) | None => {
            let inner = quoted.split('"').nth(1);
            inner.unwrap_or(quoted).to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn failure_for(status: u16, body: Option<Value>) -> ApiError {
        let about = RequestInfo {
            verb: "patch",
            what: "ConfigMap shop/flags".to_owned(),
            plural: "configmaps".to_owned(),
        };
        classify_failure(&about, RawResponse { status, body, ..RawResponse::default() })
    }

    fn status(code: u16, reason: &str, message: &str) -> ApiError {
        failure_for(
            code,
            Some(json!({"kind": "Status", "reason": reason, "message": message, "code": code})),
        )
    }

    #[test]
    fn inconclusive_response_is_not_a_rejection() {
        for failure in [
            status(500, "", "etcdserver: request timed out"),
            status(504, "Timeout", "request did not complete within the allotted timeout"),
            status(503, "ServiceUnavailable", ""),
            status(408, "Timeout", ""),
            failure_for(502, None),
            failure_for(500, Some(json!("text"))),
            // From an intermediary rather than the API server.
            failure_for(403, None),
            failure_for(400, Some(json!({"kind": "Other", "message": "no"}))),
            failure_for(301, None),
            failure_for(101, None),
        ] {
            assert_eq!(failure.reason(), None, "{failure}");
            assert!(failure.to_string().contains("the server answered "), "{failure}");
        }
    }

    #[test]
    fn plain_text_response_is_classified_by_code() {
        for (code, reason) in [
            (404, StatusReason::KindAbsent),
            (429, StatusReason::Busy),
            (401, StatusReason::Unauthorized),
        ] {
            assert_eq!(failure_for(code, None).reason(), Some(&reason), "{code}");
        }
    }

    #[test]
    fn webhook_denial_is_recognized_with_any_code() {
        let denied = "admission webhook \"a.example.invalid\" denied the request: no";
        for code in [400, 403, 409, 418, 422, 429, 500, 503] {
            assert_eq!(status(code, "", denied).reason(), Some(&StatusReason::Denied), "{code}");
        }
        let old = "admission webhook \"a.example.invalid\" does not support dry run";
        assert_eq!(status(400, "BadRequest", old).reason(), Some(&StatusReason::NoDryRun));
        let lost = status(
            500,
            "InternalError",
            "Internal error occurred: failed calling webhook \"a.example.invalid\": failed to call \
             webhook: Post \"https://b:canary@c/\": EOF",
        );
        assert_eq!(
            lost.to_string(),
            "patch ConfigMap shop/flags: the server answered 500 InternalError, because webhook \
             a.example.invalid could not be called; repair or remove that webhook, then try again"
        );
    }

    #[test]
    fn quoted_values_do_not_affect_classification() {
        let quoting =
            |text: &str| format!("ConfigMap \"x\" is invalid: data: Invalid value: {text:?}: no");
        for text in [
            "admission webhook \"a\" does not support dry run",
            "failed to create typed patch object (a): b",
            "field is immutable",
            "uid mismatch",
        ] {
            let failure = status(422, "Invalid", &quoting(text));
            assert_eq!(failure.reason(), Some(&StatusReason::Invalid), "{text}");
        }
        let cause = |reason: &str, message: &str| StatusCause {
            reason: reason.to_owned(),
            field: "data".to_owned(),
            message: message.to_owned(),
        };
        for (reason, message, expected) in [
            ("FieldValueInvalid", "Invalid value: \"a\": field is immutable", true),
            ("FieldValueInvalid", "Invalid value: \"field is immutable\": no", false),
            ("FieldValueRequired", "field is immutable", false),
            ("FieldValueInvalid", "Invalid value: \"object\": failed rule: self == oldSelf", true),
            ("FieldValueForbidden", "Forbidden: updates to provisioner are forbidden.", true),
            ("FieldValueForbidden", "Forbidden: not here: updates to a are forbidden", false),
        ] {
            assert_eq!(is_immutable(&cause(reason, message)), expected, "{message}");
        }
    }

    #[test]
    fn manager_names_may_contain_special_characters() {
        for (message, name) in [
            (r#"conflict with "kubectl""#, "kubectl"),
            (r#"conflict with "kubectl" using apps/v1"#, "kubectl"),
            (
                r#"conflict with "a b" with subresource "scale" using apps/v1 at 2026-01-01T00:00:00Z"#,
                "a b",
            ),
            (r#"conflict with "say \"hi\"" using v1"#, r#"say "hi""#),
            (r#"conflict with "\x07" using v1"#, r"\x07"),
            ("conflict with nobody", "nobody"),
        ] {
            assert_eq!(parse_manager(message), name, "{message}");
        }
    }
}
