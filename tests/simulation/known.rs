//! The faults that the product is known to have. Each is a story in `known/`, which must still fail.
//! Whoever mends a fault moves its story to `passing/`, where it must pass.
//!
//! The lines `// sign: PATTERN` of a story recognize its fault in other stories, so that a search goes
//! on to new faults. Each is a regular expression that the report of a failure must match.

use std::path::Path;

use regex::Regex;

use crate::story::Story;

pub(crate) struct StoredStory {
    pub(crate) name: String,
    pub(crate) story: Story,
    signs: Vec<Regex>,
}

impl StoredStory {
    /// The stories of a directory beside this file, by name. Git keeps no directory without files.
    pub(crate) fn read_all(directory: &str) -> Vec<Self> {
        let entries =
            std::fs::read_dir(format!("{}/tests/simulation/{directory}", crate::REPOSITORY));
        let mut stories: Vec<Self> =
            entries.into_iter().flatten().map(|entry| Self::read(&entry.unwrap().path())).collect();
        stories.sort_by(|first, second| first.name.cmp(&second.name));
        stories
    }

    pub(crate) fn read(path: &Path) -> Self {
        let text = std::fs::read_to_string(path)
            .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let signs = text.lines().filter_map(|line| line.strip_prefix("// sign: "));
        Self {
            name: path.file_stem().unwrap().to_string_lossy().into_owned(),
            story: Story::parse(&text),
            signs: signs.map(|sign| Regex::new(sign).unwrap()).collect(),
        }
    }

    pub(crate) fn explains(&self, report: &str) -> bool {
        assert!(!self.signs.is_empty(), "{} has no line `// sign:`", self.name);
        self.signs.iter().all(|sign| sign.is_match(report))
    }
}
