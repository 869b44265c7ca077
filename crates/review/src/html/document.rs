//! Renders plans as one self-contained HTML file, for a CI artifact or an email.

use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};

use super::text::Html;

/// The style sheet of every page.
pub const STYLE: &str = include_str!("templates/style.css");
/// Optional enhancements; pages are complete without JavaScript.
pub const SCRIPT: &str = include_str!("templates/page.js");

#[derive(Template)]
#[template(path = "document.html")]
struct DocumentTemplate<'d> {
    title: &'d str,
    style: Html,
    script: Html,
    /// Hashes of both, for a Content Security Policy that allows no other styles or scripts.
    digests: [String; 2],
    article: &'d Html,
}

/// The whole document.
pub fn document(title: &str, article: &Html) -> String {
    let digest = |text: &str| STANDARD.encode(Sha256::digest(text));
    let document = DocumentTemplate {
        title,
        style: Html::from_static(STYLE),
        script: Html::from_static(SCRIPT),
        digests: [digest(STYLE), digest(SCRIPT)],
        article,
    };
    Html::from_template(&document).into_string()
}
