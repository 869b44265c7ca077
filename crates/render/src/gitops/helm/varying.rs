//! Finds the fields that differ between builds of the same chart.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::LazyLock;
use std::time::Duration;

use countersign_manifest::placeholder::VARYING_VALUE;
use regex::bytes::Regex;
use serde_json::Value;

use crate::gitops::engine::Engine;
use crate::gitops::failure::{Built, Failure};
use crate::gitops::output::{Object, Output};
use crate::gitops::value::{Fields, start};

/// Two time zones that never have the same date.
pub(crate) const TIME_ZONES: [&str; 2] = ["Etc/GMT+12", "Etc/GMT-14"];

/// Even a choice between two values goes unnoticed in only one of 65,536 builds then.
const RUNS_FOR_FEW_RESULTS: usize = 16;

/// How a chart is run again, to see what depends on more than its inputs.
#[derive(Clone, Copy, Debug)]
pub(in crate::gitops) struct Variation {
    further_runs: usize,
    reads_time: bool,
    /// Whether it may print its objects in another order each time.
    is_unordered: bool,
}

/// Matches a template action that calls one of these functions.
fn calls(functions: &str) -> Option<Regex> {
    Regex::new(&format!(r"(?-u)\{{\{{(([^}}]|\}}[^}}])*[\s(|=])?({functions})\b")).ok()
}

static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| calls("now|ago"));
static RANDOM: LazyLock<Option<Regex>> =
    LazyLock::new(|| calls(r"rand[A-Z]\w*|gen[A-Z]\w*|uuidv4|shuffle|htpasswd|bcrypt|encryptAES"));
/// Two runs of these often give the same result.
static FEW_RESULTS: LazyLock<Option<Regex>> =
    LazyLock::new(|| calls(r"randInt|randNumeric +[1-4]|randA\w* +[12]"));

/// A loop over `keys` or `values`, which do not sort. Any other chart must keep its order, because stored plans
/// hold its digest.
static UNORDERED: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)\{\{-?\s*range\s+([$\w, ]+:=\s*)?\(?(keys|values)\s[^|}]*\}\}").ok()
});

static CLUSTER: LazyLock<Option<Regex>> = LazyLock::new(|| {
    calls(r#"lookup|[$.\w)"]*(Capabilities|IsUpgrade|IsInstall|Release\.Revision)"#)
});

/// Whether a template may render something else in a cluster.
pub(super) fn asks_cluster(text: &[u8]) -> bool {
    CLUSTER.as_ref().is_none_or(|pattern| pattern.is_match(text))
}

impl Variation {
    pub(super) fn of<'t>(texts: impl Iterator<Item = &'t [u8]> + Clone) -> Self {
        let any = |pattern: &Option<Regex>| {
            pattern.as_ref().is_none_or(|pattern| texts.clone().any(|text| pattern.is_match(text)))
        };
        let (reads_time, is_random) = (any(&TIME), any(&RANDOM));
        let further_runs = if is_random && any(&FEW_RESULTS) {
            RUNS_FOR_FEW_RESULTS
        } else {
            usize::from(is_random || reads_time)
        };
        Self { further_runs, reads_time, is_unordered: any(&UNORDERED) }
    }

    pub(in crate::gitops) fn may_vary(self) -> bool {
        self.further_runs > 0
    }

    /// Gives the objects the same order in every build, because plans hold their digest.
    pub(super) fn settle_order(self, objects: &mut [Object]) {
        if self.is_unordered {
            let are_alike = |a: &Object, b: &Object| {
                a.template == b.template && a.value.text("kind") == b.value.text("kind")
            };
            for alike in objects.chunk_by_mut(are_alike) {
                alike.sort_by(|a, b| a.value.identity().cmp(&b.value.identity()));
            }
        }
    }

    /// Calls `render` with a time zone, and again if the result may differ.
    pub(in crate::gitops) fn render<T, E>(
        self,
        render: impl Fn(&str) -> Result<T, E>,
    ) -> Result<(T, Vec<T>), E> {
        let [west, east] = TIME_ZONES;
        let first = render(if self.may_vary() { west } else { "UTC" })?;
        if self.reads_time {
            std::thread::sleep(Duration::from_secs(1));
        }
        let others = (0..self.further_runs).map(|_| render(east)).collect::<Result<_, _>>()?;
        Ok((first, others))
    }
}

/// Stands for a value that varies. It changes with the digest of the inputs, so that it cannot hide
/// an edit.
pub(crate) fn placeholder(inputs: &str) -> String {
    format!("{VARYING_VALUE}{}", start(inputs, 32))
}

/// The kind and the name that a chart gives to an object.
pub(in crate::gitops) type ObjectName = [String; 2];

impl Engine {
    /// The text of each object without its random values, whose placeholders differ with each input.
    pub(super) fn steady_texts(&self, output: &Output) -> Built<Vec<(ObjectName, String)>> {
        let random = placeholder(&output.key);
        let texts = self.objects(output)?.into_iter().map(|object| {
            let [kind, _, name] = object.value.identity();
            let name = [kind, name].map(|part| part.replace(&random, ""));
            (name, object.value.to_string().replace(&random, ""))
        });
        Ok(texts.collect())
    }
}

/// Puts `placeholder` into every field that differs in another run.
pub(super) fn mask(
    mut first: Vec<Object>,
    other_runs: &[Vec<Object>],
    placeholder: &str,
) -> Built<Vec<Object>> {
    for other in other_runs {
        let counterparts =
            counterparts(first.iter().map(|one| &one.value), other.iter().map(|one| &one.value));
        let same_shape = first.len() == other.len()
            && first
                .iter_mut()
                .zip(counterparts)
                .all(|(a, b)| mask_value(&mut a.value, b, placeholder));
        if !same_shape {
            return Err(Failure::new("the chart renders other objects or fields each time"));
        }
    }
    Ok(first)
}

/// The objects of another run, in the order of their namesakes in the first. Those with random names keep
/// their order.
pub(in crate::gitops) fn counterparts<'f, 'o>(
    first: impl Iterator<Item = &'f Value>,
    other: impl Iterator<Item = &'o Value>,
) -> Vec<&'o Value> {
    let other = Vec::from_iter(other);
    let name = |object: &Value| object.identity().map(str::to_owned);
    let mut positions: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
    for (position, object) in other.iter().enumerate() {
        positions.entry(name(object)).or_default().push_back(position);
    }
    let namesakes =
        Vec::from_iter(first.map(|object| positions.get_mut(&name(object))?.pop_front()));
    let mut left = BTreeSet::from_iter(positions.into_values().flatten());
    namesakes
        .into_iter()
        .filter_map(|found| other.get(found.or_else(|| left.pop_first())?))
        .copied()
        .collect()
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
