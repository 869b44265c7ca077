//! Turns what a command prints into the files of a target.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{emit, object};
use serde_json::Value;

use crate::gitops::{
    is_test, make_plannable, mask_value, parse_output, rename_false_marks, secret_values,
};
use crate::{Manifests, RenderError, objects};

/// `first` and `second` are two runs on the same inputs. What differs between them gets the
/// `placeholder`, and the values of Secrets are replaced by a digest.
pub(super) fn to_manifests(
    first: &[u8],
    second: &[u8],
    placeholder: &str,
) -> Result<Manifests, RenderError> {
    let (first, second) = (parse_objects(first)?, parse_objects(second)?);
    // A tool that writes to files, or has found nothing to do, must not pass for "no change".
    if first.is_empty() {
        return Err(RenderError::Sources(
            "the command printed no objects (it must write them to standard output)".to_owned(),
        ));
    }
    let mut hidden_values = BTreeSet::new();
    let mut secrets = Vec::new();
    let mut stream = String::new();
    for mut object in mask_differences(first, second, placeholder)? {
        hidden_values.extend(secret_values(&object));
        rename_false_marks(&mut object);
        secrets.extend(make_plannable(&mut object));
        if name_of(&object).is_none() {
            let kind = object.get("kind").unwrap_or(&Value::Null);
            let message = format!("an object of kind {kind} lacks `apiVersion` or `metadata.name`");
            return Err(RenderError::Manifests(Problem::new(message)));
        }
        stream.push_str(&format!("---\n{}", emit::document(&object)));
    }
    Ok(Manifests {
        files: objects::split(stream.as_bytes())?,
        hidden_values,
        secrets,
        ..Manifests::default()
    })
}

/// The objects of a YAML or JSON stream, each once. Several releases may print the same object.
fn parse_objects(output: &[u8]) -> Result<Vec<Value>, RenderError> {
    let mut objects = Vec::new();
    for document in parse_output(output)?.1 {
        collect_objects(document.value, document.line, &mut objects)?;
    }
    let mut seen = BTreeSet::new();
    objects.retain(|object| seen.insert(object.to_string()));
    Ok(objects)
}

/// Jsonnet and CUE print one document, with the objects in lists and maps of any depth.
fn collect_objects(value: Value, line: u32, objects: &mut Vec<Value>) -> Result<(), RenderError> {
    let inner = match object::into_list_items(value) {
        Ok(items) | Err(Value::Array(items)) => items,
        Err(Value::Null) => Vec::new(),
        Err(value) if value.get("kind").is_some_and(Value::is_string) => {
            objects.push(value);
            Vec::new()
        }
        Err(Value::Object(members)) => members.into_iter().map(|(_, member)| member).collect(),
        Err(Value::Bool(_) | Value::Number(_) | Value::String(_)) => {
            let problem = Problem::new("this is no Kubernetes object")
                .hint("send the command's messages to standard error");
            return Err(RenderError::Manifests(problem.at(line, 1)));
        }
    };
    inner.into_iter().try_for_each(|value| collect_objects(value, line, objects))
}

/// The objects of the first run, with a placeholder wherever the second run has another value.
fn mask_differences(
    first: Vec<Value>,
    second: Vec<Value>,
    placeholder: &str,
) -> Result<Vec<Value>, RenderError> {
    // Tools that work in parallel print in any order, so objects are matched by their names.
    let first_names: BTreeSet<String> = first.iter().filter_map(name_of).collect();
    let mut by_name = BTreeMap::new();
    let mut renamed = Vec::new();
    for object in second {
        match name_of(&object).filter(|name| first_names.contains(name)) {
            Some(name) if by_name.contains_key(&name) => {
                return Err(RenderError::DuplicateObject(name));
            }
            Some(name) => _ = by_name.insert(name, object),
            None if is_test(&object) => {}
            None => renamed.push(object),
        }
    }

    let mut renamed = renamed.into_iter().enumerate();
    let mut masked = Vec::new();
    for mut object in first {
        let name = name_of(&object);
        let is_masked = match name.as_ref().and_then(|name| by_name.get(name)) {
            Some(other) => mask_value(&mut object, other, placeholder),
            // Most tests of charts have random names, so each edit would seem to replace them.
            None if is_test(&object) => continue,
            // The number keeps two objects with random names apart.
            None => renamed.next().is_some_and(|(number, other)| {
                mask_value(&mut object, &other, &format!("{placeholder}-{number}"))
            }),
        };
        if !is_masked {
            return Err(RenderError::Nondeterministic(
                name.unwrap_or_else(|| "an object".to_owned()),
            ));
        }
        masked.push(object);
    }
    match renamed.next() {
        Some(_) => Err(RenderError::Nondeterministic("the list of objects".to_owned())),
        None => Ok(masked),
    }
}

fn name_of(object: &Value) -> Option<String> {
    ResourceRef::from_object(object).map(|resource| object::display_id(&resource.id()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(name: &str, value: &str) -> String {
        format!(
            r#"{{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {{"name": "{name}"}}, "data": {{"a": "{value}"}}}}"#
        )
    }

    fn texts(first: &[&str], second: &[&str]) -> Result<Vec<String>, RenderError> {
        let (first, second) = (first.join("\n---\n"), second.join("\n---\n"));
        let manifests = to_manifests(first.as_bytes(), second.as_bytes(), "varies")?;
        Ok(manifests.files.into_values().collect())
    }

    #[test]
    fn the_order_and_nesting_of_objects_make_no_difference() {
        let (a, b) = (map("a", "1"), map("b", "2"));
        let expected = texts(&[&a, &b], &[&b, &a]).unwrap();
        assert!(expected.len() == 2 && !expected.concat().contains("varies"), "{expected:?}");
        for nested in [
            format!("[{b}, {a}, {a}]"),
            format!(r#"{{"shop": {{"first": {a}, "off": null, "more": [{b}]}}}}"#),
            format!(r#"{{"apiVersion": "v1", "kind": "List", "items": [{a}, {b}]}}"#),
        ] {
            assert_eq!(texts(&[&nested], &[&nested]).unwrap(), expected, "{nested}");
        }
    }

    #[test]
    fn random_values_and_names_come_out_the_same_each_time() {
        let run = |seed: &str| {
            [map("fixed", seed), map(&format!("a{seed}"), "1"), map(&format!("b{seed}"), "2")]
                .join("\n---\n")
        };
        let masked = texts(&[&run("1")], &[&run("2")]).unwrap();
        assert_eq!(masked.len(), 3);
        assert_eq!(texts(&[&run("3")], &[&run("4")]).unwrap(), masked);
    }

    #[test]
    fn output_that_is_not_one_set_of_objects_is_refused() {
        let (a, other_a, b) = (map("a", "1"), map("a", "2"), map("b", "1"));
        let (a, other_a, b) = (a.as_str(), other_a.as_str(), b.as_str());
        for (first, second, message) in [
            (&[""][..], &[""][..], "printed no objects"),
            (&["Wrote dist/a.yaml"], &["Wrote dist/a.yaml"], "no Kubernetes object"),
            (&[a, "name: b"], &[a, "name: b"], "no Kubernetes object"),
            (&["kind: Pod"], &["kind: Pod"], "kind \"Pod\" lacks"),
            (&[a, other_a], &[a, other_a], "is built twice"),
            (&[a], &[a, b], "comes out differently"),
            (&[a, b], &[a], "comes out differently"),
        ] {
            let error = texts(first, second).unwrap_err().to_string();
            assert!(error.contains(message), "{first:?}: {error}");
        }
    }
}
