//! The read-only commands `trust show`, `trust check` and `trust whoami`.

use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::trust::principal::PrincipalKind;
use countersign_core::trust::root::TrustRoot;
use countersign_manifest::document::effect::Class;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize::sanitize_prose;
use countersign_terminal::session::Session;
use serde_json::json;

pub(super) fn show(root: &TrustRoot, session: &mut Session<'_, '_>) {
    if session.json() {
        let stored: serde_json::Value = serde_json::from_slice(root.to_bytes()).unwrap_or_default();
        return session.print_json(&json!({"digest": root.digest(), "trust": stored}));
    }
    session.print(&describe(root));
}

/// The people, keys and quorums of a trust root, and its digest.
pub(in crate::cli) fn describe(root: &TrustRoot) -> String {
    let mut text =
        format!("trust.json version {}, expires {}\n", root.version(), root.expires_at());
    for principal in root.principals() {
        let what = match principal.kind() {
            PrincipalKind::Person => "person".to_owned(),
            PrincipalKind::Machine { owner } => format!("machine of {owner}"),
        };
        let roles: Vec<_> = principal.roles().map(Label::as_str).collect();
        text.push_str(&format!("  {}  {what}: {}\n", principal.id(), roles.join(", ")));
        for key in principal.keys() {
            let revoked = if root.is_revoked_key(key) { "  REVOKED" } else { "" };
            text.push_str(&format!("    {}{revoked}\n", key.fingerprint()));
        }
    }
    for environment in root.environments() {
        text.push_str(&format!("  environment {environment}\n"));
        let entry = |class: &Class| {
            root.requirement(environment, *class).filter(|found| found.from_class == *class)
        };
        for requirement in Class::ALL.iter().filter_map(entry) {
            let needs: Vec<_> =
                requirement.demands.iter().map(|d| format!("{} × {}", d.count, d.role)).collect();
            let own = match requirement.requester_may_approve {
                true => "; the author may approve (self-approved)",
                false => "",
            };
            let class = requirement.from_class;
            text.push_str(&format!("    from {class}: {}{own}\n", needs.join(" and ")));
        }
        if let Some(rule) = root.emergency_rule(environment) {
            let (role, hours) = (&rule.role, rule.review_hours);
            text.push_str(&format!(
                "    in an emergency: 1 × {role}, with a review within {hours} hours\n"
            ));
        }
    }
    for id in root.revoked_approvals() {
        text.push_str(&format!("  revoked approval {id}\n"));
    }
    text.push_str(&format!("sha256 {}\n", root.digest()));
    text
}

pub(super) fn check(
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let now = session.now();
    if root.is_expired(now) {
        return Err(WorkflowError::new(
            Code::TrustInvalid,
            format!("trust.json version {} expired at {}", root.version(), root.expires_at()),
        )
        .hint("run `countersign trust renew`, and merge trust.json into the protected branch"));
    }
    session.workflow().warn_of_expiry(root);
    let days = root.expires_at().seconds_since(now) / 86_400;
    if session.json() {
        session.print_json(&json!({
            "version": root.version(), "digest": root.digest(), "expiresInDays": days,
        }));
    } else {
        session.print(&format!(
            "trust.json version {} loads; it expires in {days} days.\n",
            root.version()
        ));
    }
    Ok(Code::Ok)
}

pub(super) fn whoami(
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let found = keys::candidates(&mut session.workflow())?;
    let mut known = Vec::new();
    let mut text = String::new();
    for candidate in &found.candidates {
        let fingerprint = candidate.public.fingerprint();
        let place = candidate.location.to_string();
        let who = root.principal_of(&candidate.public);
        let line = match who {
            Some(principal) => {
                let roles: Vec<_> = principal.roles().map(Label::as_str).collect();
                format!("{} ({})", principal.id(), roles.join(", "))
            }
            None if root.is_revoked_key(&candidate.public) => "revoked".to_owned(),
            None => "nobody in trust.json".to_owned(),
        };
        text.push_str(&format!("{line}: {fingerprint}  {}\n", sanitize_prose(&place)));
        known.push(json!({
            "principal": who.map(|principal| principal.id()), "key": fingerprint, "place": place,
        }));
    }
    if session.json() {
        session.print_json(&known);
        return Ok(Code::Ok);
    }
    if known.is_empty() {
        text = format!("No key that can sign; searched: {}\n", found.searched.join("; "));
    }
    session.print(&text);
    Ok(Code::Ok)
}
