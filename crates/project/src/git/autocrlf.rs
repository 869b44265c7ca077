//! Parses the `core.autocrlf` setting.

/// When Git converts line endings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoCrlf {
    /// Never.
    Off,
    /// When a file is added.
    Input,
    /// When a file is added or checked out.
    On,
}

impl AutoCrlf {
    /// The name of the setting.
    pub const KEY: &str = "core.autocrlf";

    /// Parses the value, if it is set: `input` or any of Git's spellings of a boolean.
    pub fn parse(value: Option<&str>) -> Self {
        match value.unwrap_or_default().to_ascii_lowercase().as_str() {
            "input" => Self::Input,
            "" | "false" | "no" | "off" => Self::Off,
            number if number.parse() == Ok(0_i64) => Self::Off,
            _ => Self::On,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_boolean_spelling_is_understood() {
        for value in ["true", "TRUE", "yes", "On", "1", "2"] {
            assert_eq!(AutoCrlf::parse(Some(value)), AutoCrlf::On, "{value}");
        }
        for value in ["false", "False", "no", "OFF", "0", ""] {
            assert_eq!(AutoCrlf::parse(Some(value)), AutoCrlf::Off, "{value}");
        }
        assert_eq!(AutoCrlf::parse(Some("Input")), AutoCrlf::Input);
        assert_eq!(AutoCrlf::parse(None), AutoCrlf::Off);
    }
}
