//! Locates secret values in Secrets, in Kustomize generators and patches, and in unparsable files.

use countersign_core::document::ids::Pointer;
use serde_json::Value;

use crate::document::operation::is_secret_kind;
use crate::mask::SECRET_DATA_FIELDS;
use crate::secret_values::{SecretError, is_literal};
use crate::{Limits, object, read};

/// Annotation in which `kubectl apply` keeps the whole object, values included.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The Kustomization field whose `literals` are secret values.
const GENERATOR: &str = "secretGenerator";
/// Kustomization fields that can contain inline patches.
const PATCHES: [&str; 3] = ["patches", "patchesJson6902", "patchesStrategicMerge"];

/// Identifies a value by its Secret and key, regardless of its position in the file.
pub(super) type SecretValueId = (String, Pointer);

/// One value of a Secret.
pub(super) struct SecretEntry<'v> {
    pub(super) place: SecretValueId,
    /// The scalar that contains the value.
    pub(super) at: Pointer,
    /// The text before the value in that scalar: the `KEY=` of a literal.
    pub(super) prefix: &'v str,
    pub(super) value: Value,
}

/// Calls `see` for each secret value in a document.
pub(super) fn visit(value: &Value, see: &mut impl FnMut(SecretEntry<'_>)) {
    if let Some(items) = object::list_items(value) {
        return items.iter().for_each(|item| visit(item, see));
    }
    for (number, generator) in generators(value).iter().enumerate() {
        let text = |member: &str| generator.get(member).and_then(Value::as_str).unwrap_or_default();
        let name = format!("{GENERATOR} {}/{}", text("namespace"), text("name"));
        for (index, literal) in literals(generator).iter().enumerate() {
            let at = Pointer::default().join(GENERATOR).join(&number.to_string());
            let at = at.join("literals").join(&index.to_string());
            let plain = literal.as_str().unwrap_or_default();
            let split = plain.find('=').map_or(0, |equals| equals + 1);
            let (lead, rest) = plain.split_at_checked(split).unwrap_or_default();
            let key = if lead.is_empty() { index.to_string() } else { lead.to_owned() };
            let value = if lead.is_empty() { literal.clone() } else { Value::from(rest) };
            see(SecretEntry {
                place: (name.clone(), Pointer::default().join(&key)),
                at,
                prefix: lead,
                value,
            });
        }
    }
    let Some(name) = secret_name(value) else { return };
    let mut own = |at: Pointer, value: &Value| {
        let place = (name.clone(), at.clone());
        see(SecretEntry { place, at, prefix: "", value: value.clone() });
    };
    for holder in SECRET_DATA_FIELDS {
        let members = value.get(holder).and_then(Value::as_object);
        for (key, value) in members.into_iter().flatten() {
            own(Pointer::default().join(holder).join(key), value);
        }
    }
    let at = Pointer::default().join("metadata").join("annotations").join(LAST_APPLIED);
    if let Some(value) = value.pointer(at.as_str()) {
        own(at, value);
    }
}

/// Whether a Kustomization has a `secretGenerator` with literal values.
pub fn has_generator_literals(value: &Value) -> bool {
    generators(value).iter().any(|one| literals(one).iter().any(is_literal))
}

fn literals(generator: &Value) -> &[Value] {
    generator.get("literals").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The `secretGenerator` entries of a Kustomization, which may omit its `kind`.
fn generators(value: &Value) -> &[Value] {
    let kind = value.get("kind").and_then(Value::as_str).unwrap_or_default();
    let found = value.get(GENERATOR).and_then(Value::as_array);
    match matches!(kind, "" | "Kustomization" | "Component") {
        true => found.map_or(&[], Vec::as_slice),
        false => &[],
    }
}

/// Namespace and name of an object that is a Secret.
fn secret_name(value: &Value) -> Option<String> {
    let text = |pointer| value.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let secret = is_secret_kind(object::group_of(text("/apiVersion")), text("/kind"));
    secret.then(|| format!("{}/{}", text("/metadata/namespace"), text("/metadata/name")))
}

pub(super) fn has_secret(value: &Value) -> bool {
    object::list_items(value).map_or_else(
        || secret_name(value).is_some() || !generators(value).is_empty(),
        |items| items.iter().any(has_secret),
    )
}

/// The first inline patch of a Kustomization that sets secret values.
pub(super) fn patch_with_values(kustomization: &Value) -> Option<Pointer> {
    PATCHES.into_iter().find_map(|member| {
        let patches = kustomization.get(member)?.as_array()?;
        let index = patches.iter().position(sets_secret_values)?;
        Some(Pointer::default().join(member).join(&index.to_string()))
    })
}

fn sets_secret_values(patch: &Value) -> bool {
    let Some(text) = patch.as_str().or_else(|| patch.get("patch")?.as_str()) else { return false };
    let targets = patch.pointer("/target/kind").and_then(Value::as_str) == Some("Secret");
    let Ok(documents) = read::documents(text, &Limits::default()) else {
        return targets || text.contains("Secret");
    };
    let operation = |one: &Value| {
        let path = one.get("path").and_then(Value::as_str).unwrap_or_default();
        let holds = path.starts_with("/stringData") || (targets && path.starts_with("/data"));
        holds && one.get("value").is_some_and(is_literal)
    };
    let holder = |value: &Value, member: &str| {
        let members = value.get(member).and_then(Value::as_object);
        members.is_some_and(|members| members.values().any(is_literal))
    };
    documents.iter().map(|document| &document.value).any(|value| match value.as_array() {
        Some(operations) => operations.iter().any(operation),
        None => {
            (targets || secret_name(value).is_some())
                && SECRET_DATA_FIELDS.into_iter().any(|member| holder(value, member))
        }
    })
}

/// Returns an error if a file that is not valid YAML may contain secret values. Merely mentioning
/// Secrets is not enough: it takes a generator, or both the kind and values.
pub(super) fn check_unparsable(text: &str) -> Option<SecretError> {
    let generates = |line: &str| line.trim_start().trim_start_matches("- ").starts_with(GENERATOR);
    if text.lines().any(generates) {
        return Some(SecretError::Unreadable);
    }
    let mut documents =
        text.split("\n---").filter(|document| document.lines().any(declares_secret_kind));
    let holds = |document: &str| {
        has_plain_value(document, text)
            || SECRET_DATA_FIELDS.iter().any(|name| document.contains(&format!("\"{name}\"")))
    };
    documents.any(holds).then_some(match text.contains("{{") {
        true => SecretError::Template,
        false => SecretError::Unreadable,
    })
}

/// Whether a line of YAML or JSON declares the kind `Secret`.
fn declares_secret_kind(line: &str) -> bool {
    let line: String = line.chars().filter(|c| !matches!(c, '"' | '\'')).collect();
    let kind = line.split_once("kind:").map(|(_, kind)| kind.split('#').next().unwrap_or(kind));
    kind.is_some_and(|kind| {
        kind.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| word == "Secret")
    })
}

/// Whether a Secret template has a literal value instead of an expression. `file` is the text around it.
fn has_plain_value(template: &str, file: &str) -> bool {
    let is_plain = |value: &str| {
        let value = value.split(" #").next().unwrap_or(value).trim();
        let opens_block = value.strip_prefix(['|', '>']).is_some_and(|indicators| {
            indicators.len() <= 2 && indicators.chars().all(|c| matches!(c, '+' | '-' | '1'..='9'))
        });
        let says_nothing = opens_block || ["", "{}", "\"\"", "''"].contains(&value);
        !says_nothing && !value.contains("{{") && !is_filled_in_by_shell(value, file)
    };
    let mut holder = None;
    template.lines().any(|line| {
        let bare = line.trim_start();
        let indent = line.len() - bare.len();
        if bare.is_empty() || bare.starts_with('#') || bare.starts_with("{{") {
            return false;
        }
        if holder.is_some_and(|at| indent > at) {
            return is_plain(bare.split_once(": ").map_or(bare.trim_end_matches(':'), |(_, v)| v))
                && !bare.trim_end().ends_with(':');
        }
        let rest =
            SECRET_DATA_FIELDS.iter().find_map(|name| bare.strip_prefix(name)?.strip_prefix(':'));
        holder = rest.map(|_| indent);
        rest.is_some_and(is_plain)
    })
}

/// Whether a value is a variable that a script gets from outside, perhaps encoded as in
/// `$(echo -n "$TOKEN" | base64)`.
fn is_filled_in_by_shell(value: &str, script: &str) -> bool {
    const ENCODING: [&str; 9] = ["echo", "printf", "%s", "-n", "|", "base64", "-w", "-w0", "0"];
    // With a quoted delimiter, a here-document has its `$` as it is written.
    let mut delimiters = script.split("<<").skip(1).map(|rest| rest.trim_start_matches(['-', ' ']));
    let expands = script.contains("<<")
        && delimiters.all(|delimiter| delimiter.starts_with(char::is_alphabetic));
    if !expands {
        return false;
    }
    let comes_from_outside = |word: &str| {
        let name = word.trim_start_matches(['$', '{']).trim_end_matches('}');
        let [plain, braced] = [format!("${name}"), format!("${{{name}}}")];
        let uses = |text: &str| text.matches(&plain).count() + text.matches(&braced).count();
        let key = format!("{name}: ");
        let is_own_key = |line: &&str| line.trim_start().starts_with(&key) && uses(line) > 0;
        // Any other mention may give the variable its value.
        let harmless = uses(script) + script.lines().filter(is_own_key).count();
        // A password may begin with `$` too, so a name without braces has no small letters.
        (word == braced || (word == plain && !name.contains(char::is_lowercase)))
            && name.chars().all(|letter| letter == '_' || letter.is_ascii_alphanumeric())
            && script.matches(name).count() == harmless
    };
    let value = value.replace(['"', '\''], "");
    match value.strip_prefix("$(").and_then(|rest| rest.strip_suffix(')')) {
        Some(command) => {
            let mut words = command.split_whitespace();
            words.all(|word| ENCODING.contains(&word) || comes_from_outside(word))
        }
        None => comes_from_outside(&value),
    }
}
