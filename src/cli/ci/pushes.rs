//! Keeps the record of who pushed a request's edits, and says where it leaves approvals uncounted.

use countersign_change::request::{
    PushRecord, RequestEvent, RequestId, fetch_record, is_unknown_person, record_push,
};
use countersign_commands::pull_requests::authors;
use countersign_commands::session::keys;
use countersign_gate::Author;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_setup::host::Api;
use countersign_terminal::session::Session;

use super::CiContext;

/// Adds this job's event to the record of its request. A job that cannot sign only fetches what
/// others have recorded. `is_author_given` says that an option names the request's author.
pub(super) fn record(
    step: &mut CiContext,
    is_author_given: bool,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    let (event, repository) = (&step.event, step.tree.repository());
    if event.is_queue {
        authors::fetch_push_records(&step.tree, &mut session.workflow());
        return Ok(());
    }
    let request = RequestId::new(event.number, event.branch.as_deref());
    let (Some(request), Some((sender, trigger)), Some(head), false) =
        (request, event.sender.clone(), &event.head, event.is_fork)
    else {
        return Ok(());
    };
    // Planning reports a key that is set and cannot be used.
    let key = "COUNTERSIGN_PLANNER_KEY";
    let planner = keys::load_machine("planner", key, &step.trusted, &mut session.workflow());
    let (Ok(planner), Some(head)) = (planner, repository.resolve_revision(head)?) else {
        session.note("Without the planner's key, this job cannot record who pushed.");
        let _unreachable_without_credentials = fetch_record(repository, &request);
        return Ok(());
    };
    let (opener, protected) = (event.author.clone(), step.base.clone());
    let read_log = || match (Api::of_job(session.context()), event.number, &event.branch) {
        (Some(api), Some(number), Some(branch)) => api.pushes_to(number, branch),
        _ => Vec::new(),
    };
    let event = RequestEvent { request, opener, sender, trigger, head, protected };
    let recorded = record_push(&step.tree, &event, &read_log, &step.trusted, &planner.signer)?;
    let mut warnings = explain(&recorded.record, &event, &step.trusted);
    warnings.extend(recorded.not_stored.map(|why| {
        format!(
            "Later jobs will not know who pushed these edits, because {}. Let this job push that ref, then run it again.",
            Untrusted::value(why)
        )
    }));
    for warning in warnings {
        session.warn(&warning);
        step.event.warnings.push(warning);
    }
    // Where GitLab names no author, the pusher of a commit with edits stands in. But the commits of a
    // rebase have edits too, and only the record shows that they are not the pusher's.
    let stands_in = step.event.pusher.is_some() && event.opener.is_none() && !is_author_given;
    if stands_in && !recorded.record.pushers().contains(event.sender.as_str()) {
        // With records in refs, anybody may have retried the job.
        let may_be_retry = step.trusted.config.keeps_records_in_refs();
        step.author.take_if(|author| may_be_retry || matches!(author, Author::Person(_)));
    }
    Ok(())
}

/// Why approvals of people who edited nothing may not count, each with the way on.
fn explain(record: &PushRecord, event: &RequestEvent, trusted: &Trusted) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut unclaimed = record.unclaimed_at(event.head.as_str());
    if let Some(path) = unclaimed.next() {
        let others = match unclaimed.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        warnings.push(format!(
            "No job has recorded who pushed the edit of {}{others}, so any approver may be its author. Its author pushes an empty commit (`git commit --allow-empty -m Claim`), or edits the description if they opened the pull request. Then somebody else approves.",
            Untrusted::value(path)
        ));
    }
    let logins = &trusted.config.requests.logins;
    let is_anybody_unmapped = trusted
        .root
        .principals()
        .any(|principal| !principal.is_machine() && !logins.contains_key(principal.id()));
    for login in record.pushers() {
        if is_anybody_unmapped && !record.is_opener(login) && is_unknown_person(login, trusted) {
            warnings.push(format!(
                "{} pushed edits, and may be any approver whose login is not known. On the protected branch, set `logins.PERSON = \"LOGIN\"` under `[requests]` in countersign.toml; or list a bot in `bots` there.",
                Untrusted::value(login)
            ));
        }
    }
    warnings
}
