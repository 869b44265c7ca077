//! Makes a Helm release the heading of its objects.
//!
//! A plan does not say which application deploys an object. Charts say it with a label.

use countersign_manifest::document::effect::Change;
use countersign_manifest::document::json::text;
use serde_json::Value;

use super::group_by;
use super::rows::{Entry, Row};
use crate::built;

/// The labels in which charts put the name of their release.
const RELEASE_LABELS: [&str; 2] =
    ["/metadata/labels/app.kubernetes.io~1instance", "/metadata/labels/release"];

/// What the objects of a row have to do with the release of this name.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Release {
    /// The row is about its HelmRelease or Application.
    Is(String),
    /// It deploys all objects of the row.
    Deploys(String),
}

impl Release {
    pub(super) fn of(members: &[&Entry<'_>]) -> Option<Self> {
        if let [only] = members
            && built::is_application(&only.id)
        {
            return release_name(&only.first.change).map(Self::Is);
        }
        let mut names = members.iter().map(|entry| release_label(&entry.first.change));
        let name = names.next()??;
        names.all(|other| other == Some(name)).then(|| Self::Deploys(name.to_owned()))
    }
}

fn latest(change: &Change) -> &Value {
    if change.after.is_null() { &change.before } else { &change.after }
}

/// People also write the name of a release into their own manifests, but not these labels.
fn is_from_chart(object: &Value) -> bool {
    let label = |name: &str| text(object, &format!("/metadata/labels/{name}"));
    ["app.kubernetes.io~1managed-by", "heritage"].iter().any(|name| label(name) == "Helm")
        || ["helm.sh~1chart", "chart"].iter().any(|name| !label(name).is_empty())
}

pub(super) fn release_label(change: &Change) -> Option<&str> {
    let mut labels = RELEASE_LABELS.iter().map(|label| text(latest(change), label));
    labels.find(|name| !name.is_empty()).filter(|_| is_from_chart(latest(change)))
}

/// The name that Flux or Argo CD gives to Helm.
pub(super) fn release_name(change: &Change) -> Option<String> {
    let object = latest(change);
    let name = &change.id.name;
    let (chosen, prefix) = match change.id.kind.as_str() {
        "HelmRelease" => (text(object, "/spec/releaseName"), text(object, "/spec/targetNamespace")),
        "Application" => (text(object, "/spec/source/helm/releaseName"), ""),
        _ => return None,
    };
    Some(match (chosen, prefix) {
        ("", "") => name.clone(),
        ("", namespace) => format!("{namespace}-{name}"),
        (chosen, _) => chosen.to_owned(),
    })
}

/// Moves rows under those of their releases. Dangerous rows stay on top, where everybody looks.
pub(super) fn nest(mut rows: Vec<Row>) -> Vec<Row> {
    let headings: Vec<Option<usize>> = rows.iter().map(|row| heading_of(row, &rows)).collect();
    for (row, heading) in rows.iter_mut().zip(&headings) {
        row.is_nested = heading.is_some();
    }
    let positions = headings.iter().enumerate().map(|(own, heading)| heading.unwrap_or(own));
    let mut nested = Vec::new();
    for (_, mut group) in group_by(positions.zip(rows)) {
        group.sort_by_key(|row| row.is_nested);
        nested.append(&mut group);
    }
    nested
}

/// The position of the only release that a row can belong to.
fn heading_of(row: &Row, rows: &[Row]) -> Option<usize> {
    let Some(Release::Deploys(name)) = &row.release else { return None };
    let mut headings = rows.iter().enumerate().filter(|(_, other)| {
        matches!(&other.release, Some(Release::Is(release)) if release == name)
            && other.plans.is_superset(&row.plans)
    });
    let (position, heading) = headings.next().filter(|_| headings.next().is_none())?;
    let is_dangerous = [row, heading].iter().any(|row| row.description.risk.is_dangerous());
    (!is_dangerous).then_some(position)
}
