//! Creates the change set for a preview, waits for it, and cleans up leftover change sets.

use std::time::{Duration, Instant};

use serde_json::Value;
use zeroize::Zeroizing;

use super::change_set::Made;
use super::connection::{Here, Reach};
use super::deployed::parsed;
use super::desired::Wanted;
use super::error::ObserveError;
use crate::custody::random;
use crate::document::canonical;
use crate::document::operation::{Operation, StackBody};
use crate::error_chain;
use crate::targets::cloudformation::client::{
    ChangeSet, DESCRIPTION, Failure, Listed, NewChangeSet, Service, StackNow, Why,
};
use crate::targets::cloudformation::template::nested;

/// The name prefix of all change sets that Countersign creates.
pub(super) const PREFIX: &str = "countersign-";
/// How long to wait for a change set.
const SLOW: Duration = Duration::from_secs(10 * 60);
/// The initial and maximum polling intervals.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(3));
/// CloudFormation's size limits for inline templates and for templates in S3.
const MOST: usize = 51_200;
const MOST_IN_A_BUCKET: usize = 1 << 20;
/// Messages that mean "no changes". CloudFormation has no error code for this.
const NOTHING: [&str; 2] = ["didn't contain changes", "No updates are to be performed"];

/// The change set; `None` if CloudFormation finds no changes.
pub(super) type Answer = Option<ChangeSet>;

/// Previews an operation. The change set and its nested ones exist until the guard is dropped.
pub(super) fn preview(
    operation: &Operation,
    body: &StackBody,
    wanted: &Wanted,
    now: Option<&StackNow>,
    (reach, here): (&Reach, &Here),
) -> Result<(Answer, Option<Made>), ObserveError> {
    let refuse =
        |message: String| Err(ObserveError::Operation { operation: operation.id.clone(), message });
    let (made, found) = make(operation, body, wanted, now, (reach, here))?;
    if found.status == "FAILED" {
        let reason = reach.vault().filter(&cause(&here.service, &found));
        made.delete().map_err(|failure| reach.failed(failure))?;
        return match is_nothing(&found) {
            true => Ok((None, None)),
            false => refuse(refusal(&reason)),
        };
    }
    if let Some(other) = other(&found, wanted) {
        made.delete().map_err(|failure| reach.failed(failure))?;
        return refuse(other);
    }
    Ok((Some(found), Some(made)))
}

/// Returns why a change set failed, following references to failed nested change sets.
fn cause(service: &Service, failed: &ChangeSet) -> String {
    let (mut reason, mut seen) = (failed.reason.clone(), vec![failed.id.clone()]);
    loop {
        let words = reason.split([' ', ',']).map(|word| word.trim_end_matches('.'));
        let inner = words.filter(|word| word.contains(":changeSet/")).map(str::to_owned);
        let Some(inner) = inner.into_iter().find(|id| !seen.contains(id)) else { return reason };
        match service.change_set(&inner) {
            Ok(Some(found)) if !found.reason.is_empty() => reason = found.reason,
            Ok(_) | Err(_) => return reason,
        }
        seen.push(inner);
    }
}

/// Asks CloudFormation to run a template's macros and returns the expanded template.
pub(super) fn expand(
    operation: &Operation,
    body: &StackBody,
    wanted: &Wanted,
    now: Option<&StackNow>,
    (reach, here): (&Reach, &Here),
) -> Result<Value, ObserveError> {
    let refuse =
        |message: String| Err(ObserveError::Operation { operation: operation.id.clone(), message });
    let (made, found) = make(operation, body, wanted, now, (reach, here))?;
    if found.status == "FAILED" && !is_nothing(&found) {
        let reason = reach.vault().filter(&found.reason);
        made.delete().map_err(|failure| reach.failed(failure))?;
        return refuse(refusal(&reason));
    }
    let text = here.service.processed(made.id());
    made.delete().map_err(|failure| reach.failed(failure))?;
    match text {
        Ok(text) => parsed(&text),
        Err(failure) if failure.why == Why::Denied => Err(reach.failed(failure)),
        Err(_) => refuse(
            "CloudFormation did not return the expanded template; declare the resources directly, without `Transform`"
                .to_owned(),
        ),
    }
}

/// Formats a rejection by CloudFormation, adding a hint if its message lacks one.
pub(super) fn refusal(reason: &str) -> String {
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
pub(super) fn is_nothing(found: &ChangeSet) -> bool {
    found.status == "FAILED" && NOTHING.iter().any(|text| found.reason.contains(text))
}

/// Creates a change set and waits until it is ready.
fn make(
    operation: &Operation,
    body: &StackBody,
    wanted: &Wanted,
    now: Option<&StackNow>,
    (reach, here): (&Reach, &Here),
) -> Result<(Made, ChangeSet), ObserveError> {
    let refuse =
        |message: String| Err(ObserveError::Operation { operation: operation.id.clone(), message });
    let template = canonical::to_jcs(&body.template).ok().map(String::from_utf8);
    let Some(Ok(template)) = template else {
        return refuse("the template cannot be encoded as canonical JSON".to_owned());
    };
    let (size, mut url) = (template.len(), String::new());
    if size > MOST {
        let said = format!("the template has {size} bytes as compact JSON");
        if size > MOST_IN_A_BUCKET {
            return refuse(format!("{said}, but CloudFormation accepts at most {MOST_IN_A_BUCKET}; split it"));
        }
        let Some(bucket) = &wanted.bucket else {
            return refuse(format!(
                "{said}, but the inline limit is {MOST}; name a `bucket` for it in countersign.toml"
            ));
        };
        let uploaded = here.service.preview().upload(bucket, &template);
        url = uploaded.map_err(|failure| reach.failed(failure))?;
    }
    let name = match random::bytes::<16>() {
        Ok(bytes) => {
            let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("{PREFIX}{digits}")
        }
        Err(error) => return refuse(error_chain::line(&error)),
    };
    let express = express(wanted);
    let nests = nested::declared(&body.template).next().is_some();
    let new = NewChangeSet {
        name: name.clone(),
        stack: now.map_or_else(|| body.name.clone(), |now| now.id.clone()),
        exists: now.is_some(),
        template: Zeroizing::new(if url.is_empty() { template } else { String::new() }),
        template_url: url,
        parameters: wanted.parameters.clone(),
        capabilities: body.capabilities.clone(),
        role: wanted.role.clone(),
        notifications: wanted.notifications.clone(),
        rollback: wanted.rollback.clone(),
        tags: wanted.tags.clone(),
        nested: nests,
        // For an update, this is set at execution time.
        on_failure: match (now, express) {
            (None, None) => wanted.on_failure.to_owned(),
            _ => String::new(),
        },
        express,
    };
    let created = here.service.preview().create(new);
    let created = match created {
        Ok(created) => created,
        Err(failure) => {
            if now.is_none() || failure.why == Why::Unanswered {
                // It may have been created anyway. The original error matters more than cleanup.
                let _left = clear(&here.service, &body.name, &name);
            }
            return refused(failure, reach, refuse);
        }
    };
    let made = Made::new(&here.service, created, now.is_none(), nests);
    let (service, own) = (&here.service, (made.stack_id(), name.as_str()));
    let found = std::thread::scope(|scope| {
        if let Some(age) = reach.left_over() {
            scope.spawn(move || clean(service, own, age));
        }
        wait(service, made.id(), reach)
    })?;
    Ok((made, found))
}

/// For an express deployment, whether rollback is disabled.
fn express(wanted: &Wanted) -> Option<bool> {
    (wanted.deployment_mode == "EXPRESS").then_some(wanted.on_failure == "DO_NOTHING")
}

/// Explains how a change set differs from the request or cannot be represented in a plan.
fn other(found: &ChangeSet, wanted: &Wanted) -> Option<String> {
    let express = express(wanted);
    if found.mode != wanted.deployment_mode || express.is_some_and(|keeps| found.keeps != keeps) {
        let (mode, keeps) = (&found.mode, if found.keeps { "without a" } else { "with" });
        return Some(format!(
            "the service would deploy in mode {mode}, {keeps} rollback, which is not what was requested"
        ));
    }
    if found.imports {
        return Some("the service would import resources, and was not asked to".to_owned());
    }
    unsupported(found)
}

/// Describes the first action in a change set that a plan cannot represent.
pub(super) fn unsupported(found: &ChangeSet) -> Option<String> {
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

/// Converts a failed `CreateChangeSet` request to an error.
fn refused(
    failure: Failure,
    reach: &Reach,
    refuse: impl Fn(String) -> Result<(Made, ChangeSet), ObserveError>,
) -> Result<(Made, ChangeSet), ObserveError> {
    match failure.why {
        Why::Capabilities => {
            let message = reach.filtered(failure).message;
            refuse(format!(
                "{}; acknowledge that with `--capabilities CAPABILITY_IAM`, or the one that it names",
                refusal(&message)
            ))
        }
        Why::Invalid | Why::Absent => refuse(refusal(&reach.filtered(failure).message)),
        Why::Denied
        | Why::Credentials
        | Why::Throttled
        | Why::Outdated
        | Why::Begun
        | Why::Unanswered
        | Why::Other => Err(reach.failed(failure)),
    }
}

/// Deletes a change set whose creation was never confirmed, and its empty stack.
fn clear(service: &Service, stack: &str, name: &str) -> Result<(), Failure> {
    let Some(stack) = service.stack(stack)? else { return Ok(()) };
    for one in service.change_sets(&stack.id)? {
        if one.name == name {
            service.preview().delete(&one.id)?;
        }
    }
    service.preview().delete_empty(&stack.id).map(|_| ())
}

/// Polls until the change set is ready or has failed.
pub(super) fn wait(service: &Service, id: &str, reach: &Reach) -> Result<ChangeSet, ObserveError> {
    let (since, (mut pause, longest)) = (Instant::now(), PAUSES);
    loop {
        let found = service.change_set(id).map_err(|failure| reach.failed(failure))?;
        let found = found.ok_or(ObserveError::Vanished)?;
        if !["CREATE_PENDING", "CREATE_IN_PROGRESS"].contains(&&*found.status) {
            return Ok(found);
        }
        if reach.is_interrupted() {
            return Err(ObserveError::Interrupted);
        }
        if since.elapsed() >= SLOW {
            return Err(ObserveError::Slow(SLOW));
        }
        std::thread::sleep(pause);
        pause = (pause * 3 / 2).min(longest);
    }
}

/// Deletes change sets left by runs that were killed. Age is measured by CloudFormation's clock.
fn clean(service: &Service, (stack, own): (&str, &str), left_over: Duration) {
    let Ok(mut listed) = service.change_sets(stack) else { return };
    let Some(now) = listed.iter().find(|one| one.name == own).map(|one| one.created) else {
        return;
    };
    listed.retain(|one| one.name != own);
    delete_old(service, &listed, now, left_over);
}

/// Deletes leftover change sets, and their empty stack, when the preview creates no change set.
/// The local clock is accurate enough, because AWS rejects requests that are off by minutes.
pub(super) fn clean_before_deletion(service: &Service, stack: &StackNow, reach: &Reach) {
    let (Some(now), Some(left_over)) = (reach.now(), reach.left_over()) else { return };
    let Ok(listed) = service.change_sets(&stack.id) else { return };
    if delete_old(service, &listed, now.unix_seconds(), left_over) {
        let _deleted = service.preview().delete_empty(&stack.id);
    }
}

/// Deletes Countersign's old change sets and returns whether there were any.
fn delete_old(service: &Service, listed: &[Listed], now: i64, left_over: Duration) -> bool {
    let most = i64::try_from(left_over.as_secs()).unwrap_or(i64::MAX);
    let old = |one: &&Listed| is_ours(one) && now.saturating_sub(one.created) >= most;
    let mut found = false;
    for one in listed.iter().filter(old) {
        // Another process may be deleting it too.
        let _deleted = service.preview().delete(&one.id);
        found = true;
    }
    found
}

/// Whether Countersign created a change set, based on its name and, if listed, its description.
fn is_ours(one: &Listed) -> bool {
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
            let one = Listed { id: String::new(), name, description, created: 0 };
            assert_eq!(is_ours(&one), ours, "{one:?}");
        }
    }
}
