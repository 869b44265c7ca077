//! `countersign trust emergency`

use countersign_core::document::ids::Label;
use countersign_core::trust::root::{EmergencyRule, TrustRoot};
use countersign_project::trust_edit;
use countersign_project::trusted::read_settings;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::{EmergencyArgs, root_error};

/// The trust root with the rule that the arguments ask for.
pub(super) fn edit(
    args: &EmergencyArgs,
    root: &TrustRoot,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let EmergencyArgs { environment, role, review_hours, .. } = args;
    let Some(role) = role else {
        countersign_commands::rules::past::keep_root(root, session)?;
        return trust_edit::without_emergencies(root, environment).map_err(root_error);
    };
    let allow_in = |root: &TrustRoot, environment: &Label| {
        let (environment, role) = (environment.clone(), role.clone());
        let rule = EmergencyRule { environment, review_hours: *review_hours, role };
        trust_edit::with_emergencies(root, rule).map_err(root_error)
    };
    let mut changed = allow_in(root, environment)?;
    for other in without_emergencies(&changed, session) {
        let problem = format!(
            "{other} signs the files that it shares with {environment}, and allows no emergencies, so a fix there would wait for its quorum."
        );
        if session
            .workflow()
            .confirms(&format!("{problem} Let {role} approve alone in {other} too? [y/N]"))
        {
            changed = allow_in(&changed, &other)?;
        } else {
            session.warn(&format!("warning: {problem} To change that: `countersign trust emergency {other} --role {role}`"));
        }
    }
    Ok(changed)
}

/// With `sign-sources`, every environment shares files with the others: those that no target reads.
fn without_emergencies(root: &TrustRoot, session: &Session<'_, '_>) -> Vec<Label> {
    let settings =
        session.trusted_folder(false).ok().and_then(|folder| read_settings(&folder).ok());
    let Some((config, _)) = settings.filter(|(config, _)| config.sign_sources) else {
        return Vec::new();
    };
    let names = root.environments().filter(|name| config.environments.contains_key(*name));
    names.filter(|name| root.emergency_rule(name).is_none()).cloned().collect()
}
