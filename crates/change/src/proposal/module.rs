//! Parses `module` operations: variables, replacements, imports and `destroy`.

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::{Action, ModuleBody};
use countersign_manifest::mask::reference;
use countersign_project::secrets::{Detector, Field};
use serde_json::Value;

use super::document::Members;
use super::operation::OperationSubject;
use super::secret;
use super::source_text::DocumentReporter;

/// Members of a module.
pub(super) const MODULE_FIELDS: [&str; 6] =
    ["variables", "replace", "destroy", "import", "targets", "refreshOnly"];

/// Reads the body of a `module`.
pub(super) fn parse_module(
    value: Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Action, OperationSubject)> {
    let mut members = Members::open(value, at, &MODULE_FIELDS, reporter)?;
    let plain = reporter.not_secret();
    let mut variables = BTreeMap::new();
    for (name, value, at) in members.entries("variables", reporter) {
        if reference(&value).is_none() {
            secret::reject_references(&value, &at, reporter);
            let (detector, field) = (Detector::new(&plain), Field::at("", &name));
            let mut is_secret = value.is_number() && detector.hides_number(&field);
            detector.for_each_secret(&field, &value, |_, _| is_secret = true);
            if is_secret {
                let hint = "write `{\"$secret\": \"name\"}`, an entry of countersign.toml";
                reporter.refuse(&at, "a literal secret value", hint);
            }
        }
        variables.insert(name, value);
    }
    let [replace, targets] = ["replace", "targets"].map(|name| match members.take(name) {
        None => Vec::new(),
        Some((value, at)) => parse_addresses(&value, &at, reporter),
    });
    let [destroy, refresh_only] =
        ["destroy", "refreshOnly"].map(|name| members.boolean(name, reporter).unwrap_or_default());
    let mut import = BTreeMap::new();
    for (address, id, at) in members.entries("import", reporter) {
        match id.as_str() {
            Some(id) if is_address(&address) => {
                import.insert(address, id.to_owned());
            }
            Some(_) => reporter.refuse_member(&at, "not a resource address", ADDRESS_HINT),
            None => {
                reporter.expected(&at, &id, "the id of an object");
            }
        }
    }
    Some((
        Action::Module(ModuleBody {
            variables,
            replace,
            destroy,
            import,
            targets,
            refresh_only,
            saved_plan: false,
        }),
        OperationSubject::Module,
    ))
}

const ADDRESS_HINT: &str = "for example `aws_s3_bucket.logs`, or `module.web.aws_instance.app[0]`";

fn parse_addresses(
    value: &Value,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Vec<String> {
    let Some(items) = value.as_array() else {
        reporter.expected(at, value, "a list of addresses");
        return Vec::new();
    };
    let mut found = Vec::new();
    for (index, item) in items.iter().enumerate() {
        match item.as_str().filter(|text| is_address(text)) {
            Some(address) => found.push(address.to_owned()),
            None => {
                let at = at.join(&index.to_string());
                reporter.refuse(&at, "not a resource address", ADDRESS_HINT);
            }
        }
    }
    found
}

/// Whether the text is exactly one resource address, and so is safe to embed in a module.
fn is_address(text: &str) -> bool {
    let mut rest = text;
    let mut parts = 0;
    loop {
        let part = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
        let end = rest.find(|c| !part(c)).unwrap_or(rest.len());
        let (name, more) = rest.split_at(end);
        if name.is_empty() {
            return false;
        }
        parts += 1;
        rest = more;
        if let Some(inner) = rest.strip_prefix('[') {
            let Some(after) = strip_instance_key(inner) else { return false };
            rest = after;
        }
        match rest.strip_prefix('.') {
            Some(more) => rest = more,
            None => return rest.is_empty() && parts >= 2,
        }
    }
}

/// Strips an instance key, which must be a number or a quoted string without escapes or
/// interpolation.
fn strip_instance_key(inner: &str) -> Option<&str> {
    let Some(quoted) = inner.strip_prefix('"') else {
        let end = inner.find(']')?;
        let (number, rest) = inner.split_at(end);
        let is_number = !number.is_empty() && number.bytes().all(|c| c.is_ascii_digit());
        return rest.get(1..).filter(|_| is_number);
    };
    let end = quoted.find('"')?;
    let (key, rest) = quoted.split_at(end);
    let plain = !key.contains(['\\', '\n']) && !key.contains("${") && !key.contains("%{");
    rest.strip_prefix("\"]").filter(|_| plain)
}

#[cfg(test)]
mod tests {
    use super::is_address;

    #[test]
    fn an_address_holds_nothing_that_is_computed() {
        for good in ["aws_instance.web", "module.a[\"b.c/d\"].x_y.z[0]"] {
            assert!(is_address(good), "{good}");
        }
        for bad in
            ["web", "a.b }", "a.b[x]", "a.b[\"${file(1)}\"]", "a..b", "a.b\n", "a.b[\"x\\\"\"]", ""]
        {
            assert!(!is_address(bad), "{bad}");
        }
    }
}
