//! Rejects data and rules at the same path, where the engine would silently prefer the data.

use countersign_manifest::diagnostic::Problem;
use serde_json::Value;

use super::symbols::SymbolTable;

/// Reports every rule whose path is at, below or above a data value.
pub(super) fn check(index: &SymbolTable<'_>, data: &Value, problems: &mut Vec<Problem>) {
    for (path, named) in &index.rules {
        let mut at = data;
        let mut clash = None;
        for (depth, name) in path.iter().enumerate() {
            let Some(members) = at.as_object() else {
                clash = path.get(..depth);
                break;
            };
            match members.get(name) {
                Some(inner) => at = inner,
                None => break,
            }
            if depth + 1 == path.len() {
                clash = Some(path);
            }
        }
        if let Some(clash) = clash {
            let rule = path.join(".");
            let message = format!(
                "data.{} is also data: it would replace the rule data.{rule}",
                clash.join(".")
            );
            let hint = "rename the data or the package";
            problems.push(Problem::in_file(&named.file, named.line, message).hint(hint));
        }
    }
}
