//! Tells whether the installed Git is recent enough.

use std::path::Path;

use super::GitEnvironment;
use super::run::GitCommand;

/// The major and minor number of the oldest version that has all options which are used here.
const OLDEST: (u32, u32) = (2, 39);

impl GitEnvironment {
    /// Says what to install, if Git is too old. A version that cannot be read is not held against it.
    pub fn outdated_version(&self) -> Option<String> {
        let call = GitCommand::new("git version", &["version"]);
        let text = call.run_once(Path::new("/"), self).ok()?.into_text().ok()?;
        let (major, minor) = parse_version(&text)?;
        let (oldest_major, oldest_minor) = OLDEST;
        ((major, minor) < OLDEST).then(|| {
            format!("this is Git {major}.{minor}: install {oldest_major}.{oldest_minor} or newer")
        })
    }
}

/// Reads `git version 2.39.5 (Apple Git-154)`.
fn parse_version(text: &str) -> Option<(u32, u32)> {
    let mut numbers = text.split_whitespace().nth(2)?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
