//! Applies JSON Patch (RFC 6902) with resource limits, because plans are read before they are
//! signed. Each operation is first checked against the nesting limit, and against a per-plan budget
//! for bytes copied, moved and shifted.

use countersign_manifest::limits::{MAX_BODY_DEPTH, depth, estimate_size};
use json_patch::jsonptr::Pointer;
use json_patch::{PatchOperation, patch_unsafe};
use serde_json::Value;

/// The bytes that the patches of one plan may still copy, move and shift in memory.
#[derive(Debug)]
pub struct PatchBudget {
    left: usize,
}

impl PatchBudget {
    /// Bytes for all patches of one plan.
    pub const BYTES: usize = 32 << 20;

    fn spend(&mut self, bytes: Option<usize>) -> Result<(), String> {
        let left = bytes.and_then(|bytes| self.left.checked_sub(bytes));
        self.left = left.ok_or_else(|| {
            let most = Self::BYTES;
            format!("the patches of this plan copy, move and shift more than {most} bytes")
        })?;
        Ok(())
    }

    /// Charges for an operation before it is applied.
    fn charge(&mut self, value: &Value, operation: &PatchOperation) -> Result<(), String> {
        match operation {
            PatchOperation::Add(add) => {
                check_depth(&add.path, &add.value)?;
                self.spend(Some(shifted_bytes(value, &add.path)))
            }
            PatchOperation::Replace(replace) => check_depth(&replace.path, &replace.value),
            PatchOperation::Remove(remove) => self.spend(Some(shifted_bytes(value, &remove.path))),
            PatchOperation::Move(moved) => {
                self.spend(Some(shifted_bytes(value, &moved.from)))?;
                self.charge_transfer(value, &moved.from, &moved.path)
            }
            PatchOperation::Copy(copied) => self.charge_transfer(value, &copied.from, &copied.path),
            PatchOperation::Test(_) => Ok(()),
        }
    }

    /// Charges for a copy or a move. A move costs as much, because its depth has to be measured.
    fn charge_transfer(
        &mut self,
        value: &Value,
        from: &Pointer,
        to: &Pointer,
    ) -> Result<(), String> {
        // The operation itself rejects a missing source.
        let Some(part) = value.pointer(from.as_str()) else { return Ok(()) };
        self.spend(estimate_size(part, self.left))?;
        check_depth(to, part)?;
        self.spend(Some(shifted_bytes(value, to)))
    }
}

impl Default for PatchBudget {
    fn default() -> Self {
        Self { left: Self::BYTES }
    }
}

/// Applies a patch.
///
/// # Errors
/// A message if it does not apply. The value is then partly modified and must be discarded.
pub(super) fn apply_patch(
    value: &mut Value,
    operations: &Value,
    budget: &mut PatchBudget,
) -> Result<(), String> {
    let patch: json_patch::Patch = serde_json::from_value(operations.clone())
        .map_err(|error| format!("the patch is not RFC 6902: {error}"))?;
    for (index, operation) in patch.iter().enumerate() {
        let failed =
            |why: String| format!("the patch does not apply: its operation {index}: {why}");
        budget.charge(value, operation).map_err(failed)?;
        patch_unsafe(value, std::slice::from_ref(operation))
            .map_err(|error| failed(format!("{}: {}", error.path, error.kind)))?;
    }
    Ok(())
}

/// Checks that a value at this path stays within the nesting limit.
fn check_depth(path: &Pointer, value: &Value) -> Result<(), String> {
    if path.count() + depth(value) <= MAX_BODY_DEPTH {
        return Ok(());
    }
    Err(format!("it would nest deeper than {MAX_BODY_DEPTH} levels"))
}

/// The bytes shifted by inserting or removing a list item at this path. The index is parsed as the
/// patch parses it. An invalid index costs nothing, because the operation fails.
fn shifted_bytes(value: &Value, path: &Pointer) -> usize {
    let Some((parent, last)) = path.split_back() else { return 0 };
    let items = value.pointer(parent.as_str()).and_then(Value::as_array).map_or(0, Vec::len);
    let index = last.encoded().parse::<usize>().unwrap_or(items);
    items.saturating_sub(index).saturating_mul(size_of::<Value>())
}
