//! The team's repository, reduced to a few numbers. Each has a line of its own, whose text is the same
//! in a file, a live object and a request to the cluster. So a search for that text reads all three.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Environment {
    Staging,
    Prod,
}

impl Environment {
    pub(crate) const ALL: [Self; 2] = [Self::Staging, Self::Prod];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Staging => "staging",
            Self::Prod => "prod",
        }
    }
}

/// A Deployment, named after the directory that has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Workload {
    Base,
    Staging,
    Prod,
}

impl Workload {
    pub(crate) const ALL: [Self; 3] = [Self::Base, Self::Staging, Self::Prod];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Base => "base-app",
            Self::Staging => "staging-app",
            Self::Prod => "prod-app",
        }
    }

    pub(crate) fn file(self) -> &'static str {
        match self {
            Self::Base => "base/app.yaml",
            Self::Staging => "overlays/staging/app.yaml",
            Self::Prod => "overlays/prod/app.yaml",
        }
    }

    /// The image and the argument are far enough apart for Git to merge edits of both.
    pub(crate) fn manifest(self) -> String {
        include_str!("deployment.yaml").replace("NAME", self.name())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    Image(Workload),
    Argument(Workload),
    /// No target reads this file, so every environment must sign it, even under `sign-from`.
    Script,
    /// Documentation, which needs no signature.
    Notes,
    /// How many approvers prod needs.
    Quorum,
    /// How often Bob's key has been replaced.
    Key,
}

/// What a commit or an environment has.
pub(crate) type Values = BTreeMap<Setting, u32>;

impl Setting {
    /// Those that people edit by hand. The others are in `trust.json`.
    pub(crate) const EDITABLE: [Self; 8] = [
        Self::Image(Workload::Base),
        Self::Image(Workload::Staging),
        Self::Image(Workload::Prod),
        Self::Argument(Workload::Base),
        Self::Argument(Workload::Staging),
        Self::Argument(Workload::Prod),
        Self::Script,
        Self::Notes,
    ];

    pub(crate) fn is_rule(self) -> bool {
        matches!(self, Self::Quorum | Self::Key)
    }

    pub(crate) fn workload(self) -> Option<Workload> {
        match self {
            Self::Image(workload) | Self::Argument(workload) => Some(workload),
            _ => None,
        }
    }

    pub(crate) fn file(self) -> &'static str {
        match self {
            Self::Image(workload) | Self::Argument(workload) => workload.file(),
            Self::Script => "scripts/sync.sh",
            Self::Notes => "README.md",
            Self::Quorum | Self::Key => "trust.json",
        }
    }

    /// The text before the number of an editable setting.
    pub(crate) fn prefix(self) -> String {
        match self {
            Self::Image(workload) => format!("registry.example/{}:1.0.", workload.name()),
            Self::Argument(workload) => format!("--{}=", workload.name()),
            Self::Script => "--script=".to_owned(),
            Self::Notes => "--notes=".to_owned(),
            Self::Quorum | Self::Key => panic!("{self} is edited by `countersign trust`"),
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Image(workload) => write!(f, "the image of {}", workload.name()),
            Self::Argument(workload) => write!(f, "the argument of {}", workload.name()),
            Self::Script => f.write_str("the script"),
            Self::Notes => f.write_str("the README"),
            Self::Quorum => f.write_str("the quorum of prod"),
            Self::Key => f.write_str("the key of bob"),
        }
    }
}

/// The editable settings that a text has.
pub(crate) fn find_values(text: &str) -> Values {
    let mut values = Values::new();
    for setting in Setting::EDITABLE {
        if let Some((_, rest)) = text.rsplit_once(&setting.prefix()) {
            let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
            values.insert(setting, digits.parse().unwrap());
        }
    }
    values
}

/// One changed setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) setting: Setting,
    pub(crate) from: u32,
    pub(crate) to: u32,
}

impl Edit {
    pub(crate) fn between(before: &Values, after: &Values) -> Vec<Self> {
        after
            .iter()
            .map(|(&setting, &to)| Self { setting, from: before[&setting], to })
            .filter(|edit| edit.from != edit.to)
            .collect()
    }

    pub(crate) fn reversed(self) -> Self {
        Self { from: self.to, to: self.from, ..self }
    }
}
