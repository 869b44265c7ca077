//! In generated repositories, a review shows every edit, invents nothing, names nothing unrelated, and
//! covers the whole change in its first line. Git, Kustomize and Helm say what is true.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::{Limits, read};
use proptest::prelude::*;
use proptest::sample::subsequence;
use serde_json::{Value, json};

use super::diff::{CLAIM, FLUX, with_programs, without_project};
use crate::team::requests::team::Team;

const ENVIRONMENTS: [&str; 3] = ["dev", "prod", "staging"];
const APPLICATIONS: [&str; 3] = ["basket", "catalog", "mailer"];
/// An application that cannot be built, and that no edit reaches.
const BROKEN: &str = "legacy";
/// A chart that Flux installs, if the repository has Flux.
const CHART: &str = "search";
const TEMPLATE: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: search}\n\
    data:\n  size: {{ .Values.size }}\n  language: english\n";

#[derive(Clone, Debug)]
struct Overlay {
    applications: Vec<&'static str>,
    /// Whether it overrides the image tags of its bases, and the default value of the chart.
    pins_images: bool,
}

#[derive(Clone, Copy, Debug)]
enum Edit {
    Image(&'static str),
    Setting(&'static str),
    Comment(&'static str),
    /// Deletes a claim, and creates another.
    RenameClaim(&'static str),
    /// Of a manifest that nothing deploys.
    Sample,
    ChartDefault,
    ChartTemplate,
    /// Of a value that no template reads.
    UnusedValue,
}

#[derive(Clone, Debug)]
struct Repository {
    has_flux: bool,
    overlays: [Overlay; 3],
    edits: Vec<Edit>,
}

fn repositories() -> impl Strategy<Value = Repository> {
    let overlay = (subsequence(APPLICATIONS.to_vec(), 1..=3), prop::bool::weighted(0.3))
        .prop_map(|(applications, pins_images)| Overlay { applications, pins_images });
    let of_applications = APPLICATIONS.map(|name| {
        [Edit::Image(name), Edit::Setting(name), Edit::Comment(name), Edit::RenameClaim(name)]
    });
    let edits = subsequence([of_applications.as_flattened(), &[Edit::Sample]].concat(), 1..=4);
    let chart_edits =
        subsequence(vec![Edit::ChartDefault, Edit::ChartTemplate, Edit::UnusedValue], 0..=3);
    (any::<bool>(), prop::array::uniform3(overlay), edits, chart_edits).prop_map(
        |(has_flux, overlays, mut edits, chart_edits)| {
            if has_flux {
                edits.extend(chart_edits);
            }
            Repository { has_flux, overlays, edits }
        },
    )
}

impl Overlay {
    fn chart_values(&self) -> Value {
        if self.pins_images { json!({"size": "pinned"}) } else { json!({}) }
    }

    fn release(&self) -> Value {
        let source = json!({"kind": "GitRepository", "name": "flux-system"});
        let chart = json!({"chart": format!("charts/{CHART}"), "reconcileStrategy": "Revision", "sourceRef": source});
        json!({"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
            "metadata": {"name": CHART, "namespace": "shop"},
            "spec": {"chart": {"spec": chart}, "values": self.chart_values()}})
    }
}

impl Repository {
    fn files(&self) -> BTreeMap<String, String> {
        let mut files = BTreeMap::from([("samples/claim.yaml".to_owned(), CLAIM.to_owned())]);
        for name in APPLICATIONS {
            let workload = format!(
                "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}\nspec:\n  selector: {{matchLabels: {{app: {name}}}}}\n  \
                 template:\n    metadata: {{labels: {{app: {name}}}}}\n    spec:\n      containers:\n      - name: main\n        image: registry.example/{name}:v100\n"
            );
            let settings = format!(
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata:\n  mode: plain\n"
            );
            files.insert(format!("apps/{name}/workload.yaml"), workload);
            files.insert(format!("apps/{name}/settings.yaml"), settings);
            files.insert(
                format!("apps/{name}/claim.yaml"),
                CLAIM.replace("uploads", &format!("{name}-uploads")),
            );
            files.insert(
                format!("apps/{name}/kustomization.yaml"),
                "resources: [workload.yaml, settings.yaml, claim.yaml]\n".to_owned(),
            );
        }
        for (environment, overlay) in ENVIRONMENTS.iter().zip(&self.overlays) {
            let mut text = "namespace: shop\nresources:\n".to_owned();
            for name in &overlay.applications {
                text.push_str(&format!("- ../../apps/{name}\n"));
            }
            if overlay.pins_images {
                let pins = APPLICATIONS
                    .map(|name| format!("- {{name: registry.example/{name}, newTag: v7}}\n"));
                text.push_str(&format!("images:\n{}", pins.concat()));
            }
            files.insert(format!("overlays/{environment}/kustomization.yaml"), text);
            if self.has_flux {
                let application = FLUX.replace("./app", &format!("./overlays/{environment}"));
                files.insert(format!("clusters/{environment}/apps.yaml"), application);
                files.insert(
                    format!("clusters/{environment}/release.yaml"),
                    overlay.release().to_string(),
                );
            }
        }
        if self.has_flux {
            for (name, text) in [
                ("Chart.yaml", "apiVersion: v2\nname: search\nversion: 1.0.0\n"),
                ("values.yaml", "size: small\ncolour: green\n"),
                ("templates/settings.yaml", TEMPLATE),
            ] {
                files.insert(format!("charts/{CHART}/{name}"), text.to_owned());
            }
            let application =
                FLUX.replace("name: app", &format!("name: {BROKEN}")).replace("./app", "./old");
            files.insert("clusters/prod/old.yaml".to_owned(), application);
            files.insert(
                "old/kustomization.yaml".to_owned(),
                "resources: ['https://git.example/vendor/agent//deploy?ref=v1']\n".to_owned(),
            );
        }
        files
    }
}

impl Edit {
    /// Makes the edit, which brings in `word`.
    fn apply(self, team: &Team, word: &str) {
        let (path, old, new) = match self {
            Self::Image(name) => (format!("apps/{name}/workload.yaml"), "v100", word.to_owned()),
            Self::Setting(name) => (format!("apps/{name}/settings.yaml"), "plain", word.to_owned()),
            Self::Comment(name) => (
                format!("apps/{name}/kustomization.yaml"),
                "resources",
                format!("# {word}\nresources"),
            ),
            Self::RenameClaim(name) => {
                (format!("apps/{name}/claim.yaml"), "uploads", word.to_owned())
            }
            Self::ChartDefault => (format!("charts/{CHART}/values.yaml"), "small", word.to_owned()),
            Self::UnusedValue => (format!("charts/{CHART}/values.yaml"), "green", word.to_owned()),
            Self::ChartTemplate => {
                (format!("charts/{CHART}/templates/settings.yaml"), "english", word.to_owned())
            }
            Self::Sample => ("samples/claim.yaml".to_owned(), "uploads", word.to_owned()),
        };
        team.write(&path, &team.read(&path).replace(old, &new));
    }
}

/// What Kustomize and Helm build, by environment and `Kind/namespace/name`.
fn build(team: &Team, repository: &Repository) -> BTreeMap<(String, String), Value> {
    let mut objects = BTreeMap::new();
    for (environment, overlay) in ENVIRONMENTS.into_iter().zip(&repository.overlays) {
        let mut text =
            team.ok(&with_programs(&format!("kubectl kustomize overlays/{environment}")));
        if repository.has_flux {
            let values = overlay.chart_values();
            text += &team.ok(&with_programs(&format!(
                "echo '{values}' | helm template charts/{CHART} -f -"
            )));
        }
        for document in read::documents(&text, &Limits::default()).unwrap() {
            let [kind, name] = ["/kind", "/metadata/name"]
                .map(|at| document.value.pointer(at).unwrap().as_str().unwrap());
            objects.insert(
                (environment.to_owned(), format!("{kind}/shop/{name}")),
                document.value.clone(),
            );
        }
    }
    objects
}

/// The objects that `diff` says change, in the same form.
fn reported(team: &Team) -> BTreeSet<(String, String)> {
    let mut objects = BTreeSet::new();
    for review in team.json(&with_programs("cs diff"))["reviews"].as_array().unwrap() {
        for change in review["changes"].as_array().unwrap() {
            let (group, object) = change["id"].as_str().unwrap().split_once('/').unwrap();
            // The others stand for files.
            if matches!(group, "" | "apps") {
                objects.insert((
                    review["environment"].as_str().unwrap().to_owned(),
                    object.to_owned(),
                ));
            }
        }
    }
    objects
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, max_shrink_iters: 0, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_review_is_true_and_complete(repository in repositories()) {
        let files = repository.files();
        let team = without_project(&Vec::from_iter(files.iter().map(|(path, text)| (path.as_str(), text.as_str()))));
        let before = build(&team, &repository);
        let words = Vec::from_iter((0..repository.edits.len()).map(|number| format!("v2{number}9")));
        for (edit, word) in repository.edits.iter().zip(&words) {
            edit.apply(&team, word);
        }
        let after = build(&team, &repository);
        let keys = before.keys().chain(after.keys());
        let changed: BTreeSet<_> = keys.filter(|key| before.get(*key) != after.get(*key)).cloned().collect();
        let edited = team.ok("git diff --name-only");
        let review = team.ok(&with_programs("cs -q diff"));

        // Every edit is shown.
        for word in &words {
            prop_assert!(review.contains(word), "{word}\n{review}");
        }
        // Nothing tells whether a base that no overlay includes is deployed, so the review says what it assumes.
        let is_unused = |name: &&str| repository.overlays.iter().all(|overlay| !overlay.applications.contains(name));
        let is_assumed = |name: &&str| review.contains(&format!("Assumed: apps/{name}/ is deployed by itself"));
        let assumed = Vec::from_iter(APPLICATIONS.into_iter().filter(is_unused).filter(is_assumed));
        // Nothing else is invented.
        let mut reported = reported(&team);
        let of_assumed_bases = Vec::from_iter(reported.extract_if(.., |(_, object)| {
            assumed.iter().any(|name| object.contains(name))
        }));
        prop_assert_eq!(&reported, &changed, "{}", review);
        for word in review.split([' ', '\n', ',', ':']).filter(|word| word.contains('/') && word.ends_with(".yaml")) {
            prop_assert!(files.contains_key(word), "{word}\n{review}");
        }
        // Nothing unrelated is named.
        for name in APPLICATIONS.iter().chain(&[BROKEN, CHART]) {
            prop_assert_eq!(review.contains(name), edited.contains(name), "{}\n{}", name, review);
        }
        // The first line has the worst effect, and all environments.
        let first = review.lines().next().unwrap();
        let loses_claim = before.keys().any(|key| !after.contains_key(key))
            || of_assumed_bases.iter().any(|(_, object)| object.ends_with("-uploads"));
        prop_assert_eq!(first.starts_with("DATA-LOSS"), loses_claim, "{}", review);
        let environments: BTreeSet<&str> = changed.iter().map(|(environment, _)| environment.as_str()).collect();
        let named = Vec::from_iter(ENVIRONMENTS.into_iter().filter(|name| first.contains(name)));
        // A base that is assumed to be deployed is a target, but no environment.
        let bases = assumed.iter().filter(|name| of_assumed_bases.iter().any(|(_, object)| object.contains(**name)));
        let unnamed_bases = bases.clone().filter(|name| !first.contains(&format!(" in {name}:"))).count();
        let noun = if bases.count() == 0 { "environments" } else { "targets" };
        let unnamed = environments.len().saturating_sub(named.len()) + unnamed_bases;
        let counts_others = first.contains(&format!("prod and {unnamed} other {noun}"));
        prop_assert!(counts_others || named == Vec::from_iter(environments), "{review}");
        prop_assert!(first.len() <= 100, "{review}");
    }
}
