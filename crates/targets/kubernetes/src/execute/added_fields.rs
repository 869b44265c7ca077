//! Fields that the cluster adds beyond what was approved. If a change could not be previewed at
//! plan time (its namespace or kind was missing, or its name was taken), the plan has only the
//! requested fields. The rest are checked before the write and listed in the receipt.

use countersign_core::document::ids::Pointer;
use countersign_gate::observe::risk_increase_for;
use countersign_manifest::document::effect::{Change, Class};
use countersign_plan::diff;
use serde_json::Value;

use super::change_task::ChangeTask;
use super::compare;

impl ChangeTask<'_> {
    /// Describes how an object exceeds the approved risk; `None` if it does not.
    pub(super) fn describe_risk_increase(&self, seen: &Value) -> Option<String> {
        if !self.is_deferred() {
            return None;
        }
        let mut worse = risk_increase_for(self.change, self.facts, seen);
        // That objects get new defaults was approved with their CRD, as a disruption. A worse class
        // or a new flag still stops the apply.
        let class = self.crd_change.map_or(Class::None, |crd| crd.class.min(Class::Disruptive));
        if !worse.is_empty() && class > self.change.class {
            worse = risk_increase_for(&Change { class, ..self.change.clone() }, self.facts, seen);
        }
        (!worse.is_empty()).then(|| worse.join(", "))
    }

    /// Describes the fields that the plan does not show; `None` if there are none.
    pub(super) fn describe_added_fields(&self, seen: &Value) -> Option<String> {
        if !self.is_deferred() {
            return None;
        }
        let more = diff::fields(&self.change.after, seen).into_iter();
        let mut more: Vec<Pointer> =
            more.filter(|field| field.before.is_none()).map(|field| field.path).collect();
        // List items, labels and annotations come first: they are usually injected, while plain
        // fields are usually API defaults.
        more.sort_by_key(|path| !is_likely_injected(path));
        (!more.is_empty()).then(|| format!("the cluster added {}", compare::format_paths(&more)))
    }
}

fn is_likely_injected(path: &Pointer) -> bool {
    let segments: Vec<String> = path.segments().collect();
    let item = |text: &String| text.bytes().all(|digit| digit.is_ascii_digit());
    segments.last().is_some_and(item) || segments.iter().any(|segment| segment == "metadata")
}
