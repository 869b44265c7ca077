//! Tells whether a chart fails only because `lookup` finds nothing without a cluster.

use super::probe;
use crate::gitops::RenderError;
use crate::gitops::engine::Engine;
use crate::gitops::program::Invocation;
use crate::gitops::tree::Blob;

/// Begins the message of a template that calls `fail` or `required`.
const OWN_MESSAGE: &str = "execution error at";

impl Engine {
    /// Gives an error of Helm its cause, if that is a lookup. Such an error is no refusal.
    pub(in crate::gitops) fn excuse_lookup(
        &self,
        invocation: &Invocation,
        error: RenderError,
    ) -> RenderError {
        let RenderError::Failed { said, .. } = &error else { return error };
        match self.find_failed_lookup(invocation, said) {
            Ok(Some(lookup)) => RenderError::NeedsCluster { lookup, said: said.clone() },
            Ok(None) => error,
            Err(fault) => fault,
        }
    }

    fn find_failed_lookup(
        &self,
        invocation: &Invocation,
        said: &str,
    ) -> Result<Option<String>, RenderError> {
        if places_in(said).next().is_none() || said.contains(" at <.Values") {
            return Ok(None);
        }
        let mut finding = with_templates_of(said, invocation);
        let mut failing = finding.clone();
        if !probe::make_lookups_fail(&mut failing.files) {
            return Ok(None);
        }
        let Err(stop) = self.invoke(&failing, "UTC") else { return Ok(None) };
        // The same action looks something up and gives up, as when a helper searches for a controller.
        let is_same_action = said.contains(OWN_MESSAGE)
            && places_in(&stop.to_string()).next() == places_in(said).next();
        let lookup = probe::explain(stop)?;
        if lookup.is_none() || is_same_action || requires_a_variable(said, invocation) {
            return Ok(lookup);
        }

        probe::make_lookups_succeed(&mut finding.files);
        let gets_further = match self.invoke(&finding, "UTC") {
            Ok(_) => true,
            // What is found has no content, so the template may fail at its next step.
            Err(RenderError::Failed { said: next, .. }) => {
                missing_value(said).is_some_and(|value| missing_value(&next) != Some(value))
            }
            Err(fault) => return Err(fault),
        };
        Ok(lookup.filter(|_| gets_further))
    }
}

/// A run that renders only the templates in an error of Helm.
fn with_templates_of(said: &str, invocation: &Invocation) -> Invocation {
    let mut copy = invocation.clone();
    for (path, blob) in &mut copy.files {
        let Some((_, name)) = path.rsplit_once("/templates/") else { continue };
        let text = String::from_utf8_lossy(blob.loaded().unwrap_or_default());
        let has_helpers = text.contains("define ") || text.contains("block ");
        if !has_helpers && places_in(said).all(|(file, _)| file != name) {
            *blob = Blob::new(String::new());
        }
    }
    copy
}

/// Whether the line of an error calls `required` for a variable, and reads no values. That may be any key of
/// what a lookup finds, so no made-up object would pass.
fn requires_a_variable(said: &str, invocation: &Invocation) -> bool {
    let Some((file, line)) = places_in(said).next() else { return false };
    let Some(index) = line.parse::<usize>().ok().and_then(|line| line.checked_sub(1)) else {
        return false;
    };
    let end = format!("/templates/{file}");
    let mut templates = invocation.files.iter().filter(|(path, _)| path.ends_with(&end));
    said.contains(OWN_MESSAGE)
        && templates.any(|(_, blob)| {
            let text = String::from_utf8_lossy(blob.loaded().unwrap_or_default());
            text.lines().nth(index).is_some_and(|line| {
                line.contains("required") && line.contains('$') && !line.contains(".Values")
            })
        })
}

/// The file and line of each template in an error of Helm, the outermost first.
fn places_in(said: &str) -> impl Iterator<Item = (&str, &str)> {
    said.split(['(', ')', ' ', '"']).filter_map(|word| {
        let mut parts = word.rsplit_once("/templates/")?.1.split(':');
        parts.next().zip(parts.next())
    })
}

/// The expression that has met a nil, unless it reads the values of the release.
fn missing_value(said: &str) -> Option<&str> {
    let (expression, cause) = said.rsplit_once(" at <")?.1.split_once('>')?;
    let is_nil = cause.contains("nil pointer") || cause.contains("untyped nil");
    (is_nil && !expression.contains(".Values")).then_some(expression)
}
