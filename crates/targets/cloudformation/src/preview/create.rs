//! Creates the change set for a preview, waits for it, and cleans up leftover change sets.

use std::time::{Duration, Instant};

use countersign_core::document::canonical;
use countersign_core::error_chain;
use countersign_manifest::template::nested;
use countersign_project::custody::random;
use serde_json::Value;
use zeroize::Zeroizing;

use super::change_set::ChangeSetGuard;
use super::connection::AwsConnector;
use super::deployed::parse_template;
use super::desired::DesiredStack;
use super::error::ObserveError;
use super::{StackObserver, lost_text};
use crate::client::{
    AwsClient, AwsError, AwsErrorKind, ChangeSet, ChangeSetSummary, DESCRIPTION, LiveStack,
    NewChangeSet,
};

/// The name prefix of all change sets that Countersign creates.
pub(super) const PREFIX: &str = "countersign-";
/// How long to wait for a change set.
const CREATE_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// The initial and maximum polling intervals.
const POLL_INTERVALS: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(3));
/// CloudFormation's size limits for inline templates and for templates in S3.
const MAX_INLINE_BYTES: usize = 51_200;
const MAX_S3_BYTES: usize = 1 << 20;
/// Messages that mean "no changes". CloudFormation has no error code for this.
const NO_CHANGES: [&str; 2] = ["didn't contain changes", "No updates are to be performed"];

/// The change set; `None` if CloudFormation finds no changes.
pub(super) type ChangeSetPreview = Option<ChangeSet>;

impl StackObserver<'_> {
    /// Previews an operation. The change set and its nested ones exist until the guard is dropped.
    pub(super) fn preview(
        &self,
        desired: &DesiredStack,
    ) -> Result<(ChangeSetPreview, Option<ChangeSetGuard>), ObserveError> {
        let reach = self.connector;
        let (made, found) = self.create_and_wait(desired)?;
        if found.status == "FAILED" {
            let reason = reach.vault().redact(&failure_reason(&self.connection.service, &found));
            made.delete().map_err(|failure| reach.request_error(failure))?;
            return match has_no_changes(&found) {
                true => Ok((None, None)),
                false => self.refuse(rejection_message(&reason)),
            };
        }
        if let Some(other) = find_mismatch(&found, desired) {
            made.delete().map_err(|failure| reach.request_error(failure))?;
            return self.refuse(other);
        }
        Ok((Some(found), Some(made)))
    }

    /// Asks CloudFormation to run a template's macros and returns the expanded template.
    pub(super) fn expand(&self, desired: &DesiredStack) -> Result<Value, ObserveError> {
        let reach = self.connector;
        let (made, found) = self.create_and_wait(desired)?;
        if found.status == "FAILED" && !has_no_changes(&found) {
            let reason = reach.vault().redact(&found.reason);
            made.delete().map_err(|failure| reach.request_error(failure))?;
            return self.refuse(rejection_message(&reason));
        }
        let text = self.connection.service.processed_template(made.id());
        made.delete().map_err(|failure| reach.request_error(failure))?;
        match text {
            Ok(text) => lost_text::restore_expanded(parse_template(&text)?, &self.body.template)
                .or_else(|lost| {
                    self.refuse(reach.vault().redact(&format!(
                        "CloudFormation returns the expanded template with `?` for characters beyond ASCII, and {lost:?} cannot be put back; write it in ASCII, or pass it as a parameter"
                    )))
                }),
            Err(failure) if matches!(failure.why, AwsErrorKind::Denied | AwsErrorKind::Throttled) => {
                Err(reach.request_error(failure))
            }
            Err(_) => self.refuse(
                "CloudFormation did not return the expanded template; declare the resources directly, without `Transform`",
            ),
        }
    }

    /// Creates a change set and waits until it is ready.
    fn create_and_wait(
        &self,
        desired: &DesiredStack,
    ) -> Result<(ChangeSetGuard, ChangeSet), ObserveError> {
        let (body, now, reach) = (self.body, self.live, self.connector);
        let service = &self.connection.service;
        let template = canonical::to_jcs(&body.template).ok().map(String::from_utf8);
        let Some(Ok(template)) = template else {
            return self.refuse("the template cannot be encoded as canonical JSON");
        };
        // Escapes take more room, and are no reason to refuse a template that fits without them.
        let limit = if desired.bucket.is_some() { MAX_S3_BYTES } else { MAX_INLINE_BYTES };
        let escaped = lost_text::escape_json(&template);
        let template = if escaped.len() <= limit { escaped } else { template };
        let (size, mut url) = (template.len(), String::new());
        if size > MAX_INLINE_BYTES {
            let said = format!("the template has {size} bytes as compact JSON");
            if size > MAX_S3_BYTES {
                return self.refuse(format!(
                    "{said}, but CloudFormation accepts at most {MAX_S3_BYTES}; split it"
                ));
            }
            let Some(bucket) = &desired.bucket else {
                return self.refuse(format!(
                    "{said}, but the inline limit is {MAX_INLINE_BYTES}; name a `bucket` for it in countersign.toml"
                ));
            };
            let uploaded = service.preview().upload(bucket, &template);
            url = uploaded.map_err(|failure| reach.request_error(failure))?;
        }
        let name = match random::hex::<16>() {
            Ok(digits) => format!("{PREFIX}{digits}"),
            Err(error) => return self.refuse(error_chain::to_line(&error)),
        };
        let express = express_disables_rollback(desired);
        let nests = nested::logical_ids(&body.template).next().is_some();
        let new = NewChangeSet {
            name: name.clone(),
            stack: now.map_or_else(|| body.name.clone(), |now| now.id.clone()),
            exists: now.is_some(),
            template: Zeroizing::new(if url.is_empty() { template } else { String::new() }),
            template_url: url,
            parameters: desired.parameters_to_send(now),
            capabilities: body.capabilities.clone(),
            role: desired.role.clone(),
            notifications: desired.notifications.clone(),
            rollback: desired.rollback.clone(),
            tags: desired.tags.clone(),
            nested: nests,
            // For an update, this is set at execution time.
            on_failure: match (now, express) {
                (None, None) => desired.on_failure.to_owned(),
                _ => String::new(),
            },
            express,
        };
        let created = service.preview().create(new);
        let created = match created {
            Ok(created) => created,
            Err(failure) => {
                if now.is_none() || failure.why == AwsErrorKind::NoResponse {
                    // It may have been created anyway. The original error matters more than
                    // cleanup.
                    let _left = delete_unconfirmed(service, &body.name, &name);
                }
                return self.creation_error(failure);
            }
        };
        let made = ChangeSetGuard::new(service, created, now.is_none(), nests);
        let own = (made.stack_id(), name.as_str());
        let found = std::thread::scope(|scope| {
            if let Some(age) = reach.cleanup_age() {
                scope.spawn(move || delete_leftovers(service, own, age));
            }
            wait_for_change_set(service, made.id(), reach)
        })?;
        Ok((made, found))
    }

    /// Converts a failed `CreateChangeSet` request to an error.
    fn creation_error<T>(&self, failure: AwsError) -> Result<T, ObserveError> {
        use AwsErrorKind::{Capabilities, Invalid, NotFound};
        if !matches!(failure.why, Capabilities | Invalid | NotFound) {
            return Err(self.connector.request_error(failure));
        }
        let mut message = rejection_message(&self.connector.vault().redact(&failure.message));
        if failure.why == Capabilities {
            message.push_str(
                "; acknowledge that with `--capabilities CAPABILITY_IAM`, or the one that it names",
            );
        }
        self.refuse(message)
    }
}

/// Returns why a change set failed, following references to failed nested change sets.
fn failure_reason(client: &AwsClient, failed: &ChangeSet) -> String {
    let (mut reason, mut seen) = (failed.reason.clone(), vec![failed.id.clone()]);
    loop {
        let words = reason.split([' ', ',']).map(|word| word.trim_end_matches('.'));
        let inner = words.filter(|word| word.contains(":changeSet/")).map(str::to_owned);
        let Some(inner) = inner.into_iter().find(|id| !seen.contains(id)) else { return reason };
        match client.change_set(&inner) {
            Ok(Some(found)) if !found.reason.is_empty() => reason = found.reason,
            Ok(_) | Err(_) => return reason,
        }
        seen.push(inner);
    }
}

/// Formats a rejection by CloudFormation, adding a hint if its message lacks one.
pub(super) fn rejection_message(reason: &str) -> String {
    let first = if reason.contains("No export named") {
        "; apply the stack that exports it first"
    } else if reason.contains("is not a valid S3 Uri") {
        "; upload the code first, then plan the resulting template: `aws cloudformation package`"
    } else {
        ""
    };
    format!("the service refuses it: {}{first}", reason.trim_end_matches('.'))
}

/// Whether a change set failed because there is nothing to do.
pub(super) fn has_no_changes(found: &ChangeSet) -> bool {
    found.status == "FAILED" && NO_CHANGES.iter().any(|text| found.reason.contains(text))
}

/// For an express deployment, whether rollback is disabled.
fn express_disables_rollback(desired: &DesiredStack) -> Option<bool> {
    (desired.deployment_mode == "EXPRESS").then_some(desired.on_failure == "DO_NOTHING")
}

/// Explains how a change set differs from the request or cannot be represented in a plan.
fn find_mismatch(found: &ChangeSet, desired: &DesiredStack) -> Option<String> {
    let express = express_disables_rollback(desired);
    if found.mode != desired.deployment_mode
        || express.is_some_and(|keeps| found.disable_rollback != keeps)
    {
        let (mode, keeps) =
            (&found.mode, if found.disable_rollback { "without a" } else { "with" });
        return Some(format!(
            "the service would deploy in mode {mode}, {keeps} rollback, which is not what was requested"
        ));
    }
    if found.imports {
        return Some("the service would import resources, and was not asked to".to_owned());
    }
    find_unsupported_action(found)
}

/// Describes the first action in a change set that a plan cannot represent.
pub(super) fn find_unsupported_action(found: &ChangeSet) -> Option<String> {
    let what = |action: &str| match action {
        "Import" => Some("import it into the stack"),
        "SyncWithActual" => Some("revert its drift"),
        _ => None,
    };
    found.changes.iter().find_map(|change| {
        let (what, name) = (what(&change.action)?, &change.logical);
        Some(format!("{name}: the service would {what}, which is not supported"))
    })
}

/// Deletes a change set whose creation was never confirmed, and its empty stack.
fn delete_unconfirmed(client: &AwsClient, stack: &str, name: &str) -> Result<(), AwsError> {
    let Some(stack) = client.stack(stack)? else { return Ok(()) };
    for one in client.change_sets(&stack.id)? {
        if one.name == name {
            client.preview().delete(&one.id)?;
        }
    }
    client.preview().delete_empty_stack(&stack.id).map(|_| ())
}

/// Polls until the change set is ready or has failed.
pub(super) fn wait_for_change_set(
    client: &AwsClient,
    id: &str,
    connector: &AwsConnector,
) -> Result<ChangeSet, ObserveError> {
    let (since, (mut pause, longest)) = (Instant::now(), POLL_INTERVALS);
    loop {
        let found = client.change_set(id).map_err(|failure| connector.request_error(failure))?;
        let found = found.ok_or(ObserveError::Vanished)?;
        if !["CREATE_PENDING", "CREATE_IN_PROGRESS"].contains(&&*found.status) {
            return Ok(found);
        }
        if connector.is_interrupted() {
            return Err(ObserveError::Interrupted);
        }
        if since.elapsed() >= CREATE_TIMEOUT {
            return Err(ObserveError::Timeout(CREATE_TIMEOUT));
        }
        std::thread::sleep(pause);
        pause = (pause * 3 / 2).min(longest);
    }
}

/// Deletes change sets left by runs that were killed. Age is measured by CloudFormation's clock.
fn delete_leftovers(client: &AwsClient, (stack, own): (&str, &str), left_over: Duration) {
    let Ok(mut listed) = client.change_sets(stack) else { return };
    let Some(now) = listed.iter().find(|one| one.name == own).map(|one| one.created) else {
        return;
    };
    listed.retain(|one| one.name != own);
    delete_old(client, &listed, now, left_over);
}

/// Deletes leftover change sets, and their empty stack, when the preview creates no change set.
/// The local clock is accurate enough, because AWS rejects requests that are off by minutes.
pub(super) fn clean_before_deletion(
    client: &AwsClient,
    stack: &LiveStack,
    connector: &AwsConnector,
) {
    let (Some(now), Some(left_over)) = (connector.now(), connector.cleanup_age()) else { return };
    let Ok(listed) = client.change_sets(&stack.id) else { return };
    if delete_old(client, &listed, now.unix_seconds(), left_over) {
        let _deleted = client.preview().delete_empty_stack(&stack.id);
    }
}

/// Deletes Countersign's old change sets and returns whether there were any.
fn delete_old(
    client: &AwsClient,
    listed: &[ChangeSetSummary],
    now: i64,
    left_over: Duration,
) -> bool {
    let most = i64::try_from(left_over.as_secs()).unwrap_or(i64::MAX);
    let old = |one: &&ChangeSetSummary| is_ours(one) && now.saturating_sub(one.created) >= most;
    let mut found = false;
    for one in listed.iter().filter(old) {
        // Another process may be deleting it too.
        let _deleted = client.preview().delete(&one.id);
        found = true;
    }
    found
}

/// Whether Countersign created a change set, based on its name and, if listed, its description.
fn is_ours(one: &ChangeSetSummary) -> bool {
    let digit = |letter| matches!(letter, b'0'..=b'9' | b'a'..=b'f');
    let digits = one.name.strip_prefix(PREFIX).unwrap_or_default();
    digits.len() == 32
        && digits.bytes().all(digit)
        && ["", DESCRIPTION].contains(&one.description.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn somebody_elses_change_set_is_none_of_ours() {
        let digits = "0123456789abcdef0123456789abcdef";
        for (name, description, ours) in [
            (format!("countersign-{digits}"), DESCRIPTION, true),
            (format!("countersign-{digits}"), "", true),
            (format!("countersign-{digits}"), "theirs", false),
            (format!("countersign-{digits}0"), "", false),
            ("countersign-release-7".to_owned(), "", false),
            (digits.to_owned(), DESCRIPTION, false),
        ] {
            let description = description.to_owned();
            let one = ChangeSetSummary { id: String::new(), name, description, created: 0 };
            assert_eq!(is_ours(&one), ours, "{one:?}");
        }
    }
}
