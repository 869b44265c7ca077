//! Finds the fields that differ between two builds of the same chart.

use std::sync::LazyLock;
use std::time::Duration;

use countersign_plan::built::VARYING_VALUE;
use regex::bytes::Regex;
use serde_json::Value;

use crate::gitops::failure::{Built, Failure};
use crate::gitops::output::Object;
use crate::gitops::value::start;

/// Two time zones that never have the same date.
pub(crate) const TIME_ZONES: [&str; 2] = ["Etc/GMT+12", "Etc/GMT-14"];

/// What the output of a chart may depend on, besides its inputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::gitops) enum Variation {
    None,
    Random,
    Time,
}

/// Matches a template action that calls one of these functions.
fn calls(functions: &str) -> Option<Regex> {
    Regex::new(&format!(r"(?-u)\{{\{{(([^}}]|\}}[^}}])*[\s(|=])?({functions})\b")).ok()
}

static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| calls("now|ago"));
static RANDOM: LazyLock<Option<Regex>> =
    LazyLock::new(|| calls(r"rand[A-Z]\w*|gen[A-Z]\w*|uuidv4|shuffle|htpasswd|bcrypt|encryptAES"));

static CLUSTER: LazyLock<Option<Regex>> = LazyLock::new(|| {
    calls(r#"lookup|[$.\w)"]*(Capabilities|IsUpgrade|IsInstall|Release\.Revision)"#)
});

/// Whether a template may render something else in a cluster.
pub(super) fn asks_cluster(text: &[u8]) -> bool {
    CLUSTER.as_ref().is_none_or(|pattern| pattern.is_match(text))
}

impl Variation {
    /// Calls `render` with a time zone, and a second time if the result may differ.
    pub(in crate::gitops) fn render<T, E>(
        self,
        render: impl Fn(&str) -> Result<T, E>,
    ) -> Result<(T, Option<T>), E> {
        if self == Self::None {
            return Ok((render("UTC")?, None));
        }
        let [west, east] = TIME_ZONES;
        let first = render(west)?;
        if self == Self::Time {
            std::thread::sleep(Duration::from_secs(1));
        }
        Ok((first, Some(render(east)?)))
    }

    pub(super) fn of<'t>(texts: impl Iterator<Item = &'t [u8]> + Clone) -> Self {
        let any = |pattern: &Option<Regex>| {
            pattern.as_ref().is_none_or(|pattern| texts.clone().any(|text| pattern.is_match(text)))
        };
        match (any(&TIME), any(&RANDOM)) {
            (true, _) => Self::Time,
            (false, true) => Self::Random,
            (false, false) => Self::None,
        }
    }
}

/// Stands for a value that varies. It changes with the digest of the inputs, so that it cannot hide
/// an edit.
pub(crate) fn placeholder(inputs: &str) -> String {
    format!("{VARYING_VALUE}{}", start(inputs, 32))
}

/// Puts `placeholder` into every field that differs.
pub(super) fn mask(
    mut first: Vec<Object>,
    second: &[Object],
    placeholder: &str,
) -> Built<Vec<Object>> {
    let same_shape = first.len() == second.len()
        && first
            .iter_mut()
            .zip(second)
            .all(|(a, b)| mask_value(&mut a.value, &b.value, placeholder));
    match same_shape {
        true => Ok(first),
        false => Err(Failure::new("the chart renders other objects or fields each time")),
    }
}

/// Puts `placeholder` into every scalar that differs. Returns whether nothing else does.
pub(crate) fn mask_value(first: &mut Value, second: &Value, placeholder: &str) -> bool {
    match (first, second) {
        (Value::Object(a), Value::Object(b)) => {
            a.keys().eq(b.keys())
                && a.values_mut().zip(b.values()).all(|(a, b)| mask_value(a, b, placeholder))
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter_mut().zip(b).all(|(a, b)| mask_value(a, b, placeholder))
        }
        (Value::Object(_) | Value::Array(_), _) | (_, Value::Object(_) | Value::Array(_)) => false,
        (a, b) => {
            if a != b {
                *a = Value::from(placeholder);
            }
            true
        }
    }
}
