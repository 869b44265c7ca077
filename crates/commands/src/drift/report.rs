//! The result of `countersign drift` for one target, without secrets. It is also its JSON output.

use countersign_core::document::ids::Label;
use countersign_core::instant::Instant;
use countersign_ledger::applied::{Drift, DriftKind, DriftedField, MODULE_KEY, Record};
use countersign_manifest::document::json::strings_mut;
use countersign_manifest::mask;
use countersign_project::custody::masked::Masker;
use countersign_project::workflow_error::WorkflowError;
use serde::Serialize;
use serde_json::Value;

use crate::plan::modules::NamedTarget;

/// Stands for a secret value.
const HIDDEN: &str = "(hidden)";

/// The result of a comparison, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DriftState {
    /// Everything is as it was applied.
    None,
    /// Something differs.
    Drift,
    /// Something could not be compared.
    Unreadable,
}

/// How a target differs from what was applied.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TargetReport {
    /// Its environment.
    pub environment: Label,
    /// Its name.
    pub target: Label,
    /// The result.
    pub state: DriftState,
    /// How many objects, files or resources were compared.
    pub compared: usize,
    /// Those that differ.
    pub items: Vec<ItemReport>,
    /// What could not be compared, and why.
    pub unreadable: Vec<String>,
    /// What is left out on purpose.
    pub notes: Vec<String>,
    /// The folders of the plans that restore it.
    pub plans: Vec<String>,
    /// Why such a plan could not be made.
    pub plan_error: Option<String>,
}

/// An object, file, stack or resource that differs.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ItemReport {
    /// Its name.
    pub name: String,
    /// How it differs.
    pub change: DriftKind,
    /// The plan that applied it last.
    pub plan: Option<String>,
    /// When that was.
    pub applied_at: Option<Instant>,
    /// Who changed its file, if Git tells.
    pub by: Option<String>,
    /// When that was.
    pub at: Option<String>,
    /// The fields that differ.
    pub fields: Vec<FieldReport>,
    /// Whether its fields are compared with what its code gives now. That can differ from what was applied,
    /// if the code reads another module or a data source.
    #[serde(skip)]
    pub is_compared_with_code: bool,
}

/// A field that differs.
#[derive(Clone, Debug, Serialize)]
pub struct FieldReport {
    /// Where it is, such as `.spec.containers[name=web].image`.
    pub path: String,
    /// The value that was applied; null if there was none.
    pub applied: Option<Value>,
    /// The current value; null if there is none.
    pub live: Option<Value>,
    /// Who changed it, if the target tells.
    pub by: Option<String>,
    /// When, if the target tells.
    pub at: Option<String>,
}

/// An error with its causes and hints.
pub(super) fn to_line(error: &WorkflowError) -> String {
    let said = [&[error.message().to_owned()], error.causes()].concat().join(": ");
    [&[said], error.hints()].concat().join("; ")
}

impl TargetReport {
    pub(super) fn new((environment, target, _): NamedTarget<'_>) -> Self {
        Self {
            environment: environment.clone(),
            target: target.clone(),
            state: DriftState::Unreadable,
            compared: 0,
            items: Vec::new(),
            unreadable: Vec::new(),
            notes: Vec::new(),
            plans: Vec::new(),
            plan_error: None,
        }
    }

    pub(super) fn add_error(&mut self, error: &WorkflowError) {
        self.unreadable.push(to_line(error));
    }

    pub(super) fn add(&mut self, drift: &Drift, record: &Record) -> Result<(), WorkflowError> {
        self.compared = drift.compared;
        self.unreadable.extend(drift.unread.iter().cloned());
        self.notes.extend(drift.notes.iter().cloned());
        for item in &drift.items {
            let entry = record.get(&item.key)?;
            let (plan, applied_at) = entry.map(|entry| (entry.plan_name(), entry.at)).unzip();
            let field = |field: &DriftedField| {
                let DriftedField { path, applied, live, by, at, .. } = field.clone();
                FieldReport { path: path.to_string(), applied, live, by, at }
            };
            let (name, fields) = (item.name.clone(), item.fields.iter().map(field).collect());
            self.items.push(ItemReport {
                name,
                change: item.kind,
                plan,
                applied_at,
                by: None,
                at: None,
                is_compared_with_code: item.key == MODULE_KEY && !item.fields.is_empty(),
                fields,
            });
        }
        Ok(())
    }

    /// Sets the state, and hides masks and the secrets that this process knows.
    pub(super) fn finish(mut self, masker: &Masker) -> Self {
        self.state = match (self.unreadable.is_empty(), self.items.is_empty()) {
            (false, _) => DriftState::Unreadable,
            (true, false) => DriftState::Drift,
            (true, true) => DriftState::None,
        };
        for text in self.unreadable.iter_mut().chain(&mut self.notes).chain(&mut self.plan_error) {
            *text = masker.mask_message(text).as_str().to_owned();
        }
        let fields = self.items.iter_mut().flat_map(|item| &mut item.fields);
        for value in fields.flat_map(|field| field.applied.iter_mut().chain(&mut field.live)) {
            hide_masks(value);
            *value = masker.mask_value(value);
        }
        self
    }
}

fn hide_masks(value: &mut Value) {
    for text in strings_mut(value) {
        let found: Vec<_> = mask::find(text).collect();
        found.into_iter().rev().for_each(|range| text.replace_range(range, HIDDEN));
    }
}
