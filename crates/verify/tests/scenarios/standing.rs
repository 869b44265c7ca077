//! What passes under standing terms.

use countersign_core::document::statement::{Approval, Decision, Purpose};
use serde_json::json;

use crate::support::history::{HOUR, History, PROD, SHARED};
use crate::support::people::{EVERYBODY, OPERATORS};
use crate::support::records::TERMS_ID;

fn push(history: &mut History, path: &str, old: &str, new: &str) -> usize {
    history.replace(path, old, new);
    history.commit()
}

fn update_image(history: &mut History) -> usize {
    push(history, PROD, "web:1.0", "web:1.1")
}

/// Updates the image under terms of which `adjust` changes one necessary signature.
fn update_adjusted(
    history: &mut History,
    purpose: Purpose,
    adjust: impl FnOnce(&mut Approval),
) -> usize {
    let terms = history.propose_terms(|_| {});
    history.approve(&terms, OPERATORS);
    history.decide(&terms, "carol", purpose, adjust);
    history.commit();
    update_image(history)
}

scenarios! {
    fn terms_allow_versions_again_and_again(history) {
        history.merge_terms(|_| {});
        update_image(history);
        push(history, PROD, "web:1.1", &format!("web:1.2@sha256:{}", "a".repeat(64)));
        vec![]
    }

    fn terms_allow_no_other_image_key_line_or_path(history) {
        history.merge_terms(|terms| terms["sources"]["paths"] = json!([PROD]));
        history.write("prod/db.yaml", "image: db:1\n");
        history.pin();
        vec![
            push(history, PROD, "shop/web:1.0", "other/web:1.0"),
            push(history, PROD, "replicas: 2", "replicas: 3"),
            push(history, PROD, "web:1.0\n", "web:1.0\n    image: a:1\n"),
            push(history, "prod/db.yaml", "db:1", "db:2"),
        ]
    }

    fn terms_count_in_one_environment(history) {
        history.merge_terms(|_| {});
        vec![push(history, SHARED, "web:1.0", "web:1.1")]
    }

    fn terms_allow_no_quote_that_swallows_lines(history) {
        history.write(PROD, "- image: a:1\n  runAsNonRoot: true\n- image: b:1\n");
        history.merge_terms(|_| {});
        history.pin();
        push(history, PROD, "a:1", "'a:2'");
        history.write(PROD, "- image: 'a:2\n  runAsNonRoot: true\n- image: b:1'\n");
        vec![history.commit()]
    }

    fn terms_for_words_allow_no_syntax(history) {
        history.merge_terms(|terms| {
            terms["sources"]["keys"] = json!(["memory"]);
            terms["sources"]["values"] = "word".into();
        });
        push(history, PROD, "1Gi", "2Gi");
        vec![
            push(history, PROD, "2Gi", "2Gi\u{2028}---\u{2028}\"kind\":\"Pod\""),
            push(history, PROD, "2Gi\u{2028}---\u{2028}\"kind\":\"Pod\"", "2Gi"),
            push(history, PROD, "2Gi", "*alias"),
        ]
    }

    fn terms_change_no_rules(history) {
        history.write(".github/workflows/check.yml", "image: a:1\n");
        history.edit_trust(|trust| {
            trust["quorum"].as_array_mut().unwrap().truncate(3);
            trust["emergencies"] = json!([]);
        });
        history.merge_terms(|terms| terms["sources"]["paths"] = json!(["*"]));
        history.pin();
        vec![push(history, ".github/workflows/check.yml", "a:1", "a:2")]
    }

    fn terms_count_from_the_next_merge(history) {
        history.replace(PROD, "web:1.0", "web:1.1");
        history.merge_terms(|_| {});
        vec![1]
    }

    fn the_requester_of_terms_signs_them(history) {
        let terms = history.propose_terms(|_| {});
        history.approve(&terms, &["bob", "carol"]);
        history.commit();
        vec![update_image(history)]
    }

    fn the_requester_of_terms_is_no_part_of_their_quorum(history) {
        vec![update_adjusted(history, Purpose::Standing, |approval| approval.decision = Decision::Reject)]
    }

    fn a_signature_of_terms_expires(history) {
        let soon = history.now.plus_seconds(600);
        vec![update_adjusted(history, Purpose::Standing, |approval| approval.expires_at = soon)]
    }

    fn a_signature_of_terms_does_not_count_early(history) {
        let later = history.now.plus_seconds(HOUR);
        vec![update_adjusted(history, Purpose::Standing, |approval| approval.approved_at = later)]
    }

    fn terms_last_366_days_after_a_signature(history) {
        let earliest = history.now.plus_seconds((30 - 366) * 24 * HOUR);
        update_adjusted(history, Purpose::Standing, |approval| approval.approved_at = earliest);
        vec![]
    }

    fn terms_last_no_longer(history) {
        let too_early = history.now.plus_seconds((30 - 366) * 24 * HOUR - 1);
        vec![update_adjusted(history, Purpose::Standing, |approval| approval.approved_at = too_early)]
    }

    fn terms_expire(history) {
        history.merge_terms(|_| {});
        history.wait(30 * 24 * HOUR - 600);
        vec![update_image(history)]
    }

    fn terms_end_with_trust_json(history) {
        let soon = history.now.plus_seconds(HOUR);
        history.edit_trust(|trust| trust["expiresAt"] = soon.to_string().into());
        history.merge_terms(|_| {});
        history.pin();
        history.wait(HOUR);
        vec![update_image(history)]
    }

    fn terms_are_revoked(history) {
        history.merge_terms(|_| {});
        let edit = history.edit_trust(|trust| trust["revoked"]["approvals"] = json!([TERMS_ID]));
        history.merge(&["prod", "staging"], &[edit], EVERYBODY);
        vec![update_image(history)]
    }

    fn terms_lose_a_signature_that_is_revoked(history) {
        let terms = history.propose_terms(|_| {});
        history.approve(&terms, OPERATORS);
        let id = history.decide(&terms, "carol", Purpose::Standing, |_| {});
        history.commit();
        let edit = history.edit_trust(|trust| trust["revoked"]["approvals"] = json!([id]));
        history.merge(&["prod", "staging"], &[edit], EVERYBODY);
        vec![update_image(history)]
    }

    fn terms_end_when_they_are_deleted(history) {
        history.merge_terms(|_| {});
        history.remove_all("standing-approvals/");
        history.commit();
        vec![update_image(history)]
    }

    fn terms_count_only_in_their_project_and_directory(history) {
        history.merge_terms(|terms| terms["project"] = "other".into());
        let first = update_image(history);
        history.merge_terms(|terms| terms["name"] = "other".into());
        vec![first, push(history, PROD, "web:1.1", "web:1.2")]
    }

    fn terms_allow_what_a_signed_diff_leaves(history) {
        history.merge_terms(|_| {});
        let edit = history.scale(PROD);
        history.replace(PROD, "web:1.0", "web:1.1");
        history.merge(&["prod"], &[edit], OPERATORS);
        vec![]
    }
}
