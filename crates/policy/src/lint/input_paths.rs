//! Checks paths into `input` against the plan schema. A misspelled path would be undefined, and its
//! rule would never fire.

use std::collections::BTreeSet;

use countersign_manifest::document::plan::PlanDocument;
use serde_json::Value;

/// The schema of `input`.
pub(super) struct InputSchema(Value);

/// The type of a member that is never false.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    ObjectOrNull,
    List,
    Text,
    Number,
}

impl InputSchema {
    pub(super) fn for_plan() -> Self {
        Self(schemars::schema_for!(PlanDocument).to_value())
    }

    /// Returns the first unknown member in a path, and the valid names at that position.
    pub(super) fn unknown_member(&self, steps: &[Option<String>]) -> Option<(String, Vec<String>)> {
        self.unknown_member_at(&self.0, steps)
    }

    /// The strings allowed at a path; `None` if unrestricted.
    pub(super) fn allowed_strings(&self, steps: &[Option<String>]) -> Option<BTreeSet<String>> {
        self.allowed_strings_at(&self.0, steps)
    }

    /// The type of the member that `steps` lead to from `start`, if every plan that has `start` has it.
    pub(super) fn required_shape(
        &self,
        start: &[Option<String>],
        steps: &[Option<String>],
    ) -> Option<Shape> {
        let mut schema = &self.0;
        for step in start {
            schema = self.child(schema, step.as_deref())?;
        }
        for step in steps {
            let name = step.as_deref()?;
            let required = self.follow(schema)?.get("required")?.as_array()?;
            required.iter().find(|member| *member == name)?;
            schema = self.child(schema, Some(name))?;
        }
        let last = steps.last()?.as_deref()?;
        match self.follow(schema)?.get("type").and_then(Value::as_str) {
            Some("array") => Some(Shape::List),
            Some("string") => Some(Shape::Text),
            Some("integer") => Some(Shape::Number),
            // The objects of a change have no schema.
            None if matches!(last, "before" | "after") => Some(Shape::ObjectOrNull),
            Some(_) | None => None,
        }
    }

    /// The schema of a named member, or of any item.
    fn child<'s>(&'s self, schema: &'s Value, name: Option<&str>) -> Option<&'s Value> {
        let schema = self.follow(schema)?;
        match name {
            Some(name) => schema.get("properties")?.get(name),
            None => schema.get("items"),
        }
    }

    fn follow<'s>(&'s self, schema: &'s Value) -> Option<&'s Value> {
        match schema.get("$ref").and_then(Value::as_str) {
            Some(reference) => self.follow(self.0.pointer(reference.strip_prefix('#')?)?),
            None => Some(schema),
        }
    }

    fn allowed_strings_at(&self, at: &Value, steps: &[Option<String>]) -> Option<BTreeSet<String>> {
        if let Some(reference) = at.get("$ref").and_then(Value::as_str) {
            let place = reference.strip_prefix('#').and_then(|pointer| self.0.pointer(pointer))?;
            return self.allowed_strings_at(place, steps);
        }
        for choice in ["oneOf", "anyOf"] {
            if let Some(branches) = at.get(choice).and_then(Value::as_array) {
                // Skip branches without the member. One unrestricted branch allows any string.
                let with = branches
                    .iter()
                    .filter(|branch| self.unknown_member_at(branch, steps).is_none());
                let all: Option<Vec<_>> =
                    with.map(|branch| self.allowed_strings_at(branch, steps)).collect();
                return Some(all?.into_iter().flatten().collect());
            }
        }
        let Some((first, rest)) = steps.split_first() else {
            let texts = |values: &[Value]| {
                values.iter().map(|value| value.as_str().map(str::to_owned)).collect()
            };
            return match (at.get("const"), at.get("enum").and_then(Value::as_array)) {
                (Some(only), _) => texts(std::slice::from_ref(only)),
                (None, Some(some)) => texts(some),
                (None, None) => None,
            };
        };
        match first {
            Some(name) => {
                let inner = at.get("properties").and_then(|members| members.get(name));
                self.allowed_strings_at(inner.or_else(|| at.get("additionalProperties"))?, rest)
            }
            None => self.allowed_strings_at(at.get("items")?, rest),
        }
    }

    fn unknown_member_at(
        &self,
        at: &Value,
        steps: &[Option<String>],
    ) -> Option<(String, Vec<String>)> {
        let (first, rest) = steps.split_first()?;
        if let Some(reference) = at.get("$ref").and_then(Value::as_str) {
            let place = reference.strip_prefix('#').and_then(|pointer| self.0.pointer(pointer));
            return place.and_then(|place| self.unknown_member_at(place, steps));
        }
        for choice in ["oneOf", "anyOf"] {
            if let Some(branches) = at.get(choice).and_then(Value::as_array) {
                // One matching branch is enough: which one applies depends on the plan.
                let all: Vec<_> =
                    branches.iter().map(|branch| self.unknown_member_at(branch, steps)).collect();
                return all.into_iter().collect::<Option<Vec<_>>>()?.into_iter().next();
            }
        }
        let kind = at.get("type");
        let is = |name: &str| match kind {
            Some(Value::String(kind)) => kind == name,
            Some(Value::Array(kinds)) => kinds.iter().any(|kind| kind == name),
            Some(_) | None => false,
        };
        if is("array") {
            return match first {
                None => at.get("items").and_then(|items| self.unknown_member_at(items, rest)),
                Some(name) => Some((name.clone(), Vec::new())),
            };
        }
        if is("object") {
            let Some(name) = first else { return None };
            let members = at.get("properties").and_then(Value::as_object);
            if let Some(inner) = members.and_then(|members| members.get(name)) {
                return self.unknown_member_at(inner, rest);
            }
            return match at.get("additionalProperties") {
                Some(Value::Bool(false)) => {
                    let known = members.into_iter().flat_map(|members| members.keys().cloned());
                    Some((name.clone(), known.collect()))
                }
                Some(inner) => self.unknown_member_at(inner, rest),
                None => None,
            };
        }
        match (kind, first) {
            (Some(_), Some(name)) => Some((name.clone(), Vec::new())),
            (Some(_), None) | (None, _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_member_is_found_and_a_real_one_is_not() {
        let shape = InputSchema::for_plan();
        let missing = |path: &str| {
            let step = |name: &str| (name != "*").then(|| name.to_owned());
            let steps: Vec<Option<String>> = path.split('.').map(step).collect();
            shape.unknown_member(&steps).map(|(name, _)| name)
        };
        for good in [
            "effect.changes.*.class",
            "effect.changes.*.after.spec.anything",
            "effect.impact.byClass.data-loss",
            "effect.impact.byKind.Secret",
            "effect.target.clusterUid",
            "effect.target.path",
            "effect.stack.template.Resources",
            "effect.facts.declared.*.min",
            "proposal.operations.*.body.metadata",
            "proposal.requestedBy",
            "effect.waves.*.*",
            "*",
        ] {
            assert_eq!(missing(good), None, "{good}");
        }
        for (bad, name) in [
            ("effct", "effct"),
            ("effect.chnages.*.class", "chnages"),
            ("effect.changes.*.clas", "clas"),
            ("effect.changes.class", "class"),
            ("effect.impact.by_class", "by_class"),
            ("effect.changes.*.resource.group", "group"),
            ("effect.changes.*.class.worst", "worst"),
            ("effect.target.cluster", "cluster"),
            ("proposal.requested_by", "requested_by"),
        ] {
            assert_eq!(missing(bad).as_deref(), Some(name), "{bad}");
        }
    }
}
