//! Splits the reference of a container image into its parts.

/// `NAME[:TAG][@DIGEST]`, as written. No part is validated, and any may be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Image<'t> {
    /// The registry and repository.
    pub name: &'t str,
    /// What follows the colon.
    pub tag: Option<&'t str>,
    /// What follows the `@`.
    pub digest: Option<&'t str>,
    /// The tag and digest together; `None` if there is neither.
    pub version: Option<&'t str>,
}

impl<'t> Image<'t> {
    /// Everything up to the last slash belongs to the name, so a registry's port is no tag.
    pub fn parse(text: &'t str) -> Self {
        let last_part = text.rsplit('/').next().unwrap_or(text);
        let end = last_part.find([':', '@']).map(|at| text.len() - last_part.len() + at);
        let (name, rest) = end.and_then(|end| text.split_at_checked(end)).unwrap_or((text, ""));
        let (tag, digest) =
            rest.split_once('@').map_or((rest, None), |(tag, digest)| (tag, Some(digest)));
        Self { name, tag: tag.strip_prefix(':'), digest, version: rest.get(1..) }
    }

    /// The last part of the name, such as `postgres`.
    pub fn program(&self) -> &'t str {
        self.name.rsplit('/').next().unwrap_or(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_no_tag_and_a_digest_has_a_colon_of_its_own() {
        for (text, name, tag, digest, version) in [
            ("web", "web", None, None, None),
            ("web:", "web", Some(""), None, Some("")),
            ("r.example:5000/web", "r.example:5000/web", None, None, None),
            ("r.example:5000/web:1", "r.example:5000/web", Some("1"), None, Some("1")),
            ("web@sha256:ab", "web", None, Some("sha256:ab"), Some("sha256:ab")),
            ("web:1@sha256:ab", "web", Some("1"), Some("sha256:ab"), Some("1@sha256:ab")),
            ("web:1@other.example/web:2", "web:1@other.example/web", Some("2"), None, Some("2")),
        ] {
            assert_eq!(Image::parse(text), Image { name, tag, digest, version }, "{text}");
        }
    }
}
