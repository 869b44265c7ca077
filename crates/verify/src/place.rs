//! Finds the place of a hunk: the last section header above it, and the less indented lines that
//! enclose it. Without its place, a line that was approved under `[staging]` could be merged under
//! `[prod]`.

/// One line of a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlaceLine<'t> {
    /// Its position in the text, from 0.
    pub number: usize,
    /// The part of the line that must stay the same. It is a prefix of the line.
    pub text: &'t str,
}

/// Tells the places of a text's hunks. It reads each line once, so ask in the order of the text.
#[derive(Debug)]
pub struct Places<'l, 't> {
    lines: &'l [&'t str],
    /// How many of the lines have been read.
    read: usize,
    section: Option<PlaceLine<'t>>,
    /// The lines that enclose whatever comes next, with their ascending depths.
    enclosing: Vec<(usize, PlaceLine<'t>)>,
}

impl<'l, 't> Places<'l, 't> {
    /// Starts at the top of a text.
    pub fn new(lines: &'l [&'t str]) -> Self {
        Self { lines, read: 0, section: None, enclosing: Vec::new() }
    }

    /// The place of the hunk that begins at line `start`. `hunk` has all its lines, without signs.
    pub fn of_hunk<'h>(
        &mut self,
        start: usize,
        hunk: impl IntoIterator<Item = &'h str>,
    ) -> Vec<PlaceLine<'t>> {
        for (number, line) in self.lines.iter().enumerate().take(start).skip(self.read) {
            self.read_line(number, line);
        }
        self.read = start;
        // Whatever encloses a later line of the hunk is in the hunk, or also encloses its first line.
        let hunk_depth = hunk.into_iter().find_map(depth).unwrap_or_default();
        let enclosing = self.enclosing.iter().filter(|(depth, _)| *depth < hunk_depth);
        self.section.into_iter().chain(enclosing.map(|(_, line)| *line)).collect()
    }

    fn read_line(&mut self, number: usize, line: &'t str) {
        let Some(depth) = depth(line) else { return };
        let place_line = PlaceLine { number, text: lasting_part(line) };
        while self.enclosing.pop_if(|(outer, _)| *outer >= depth).is_some() {}
        if is_section_header(line) {
            self.section = Some(place_line);
        } else {
            self.enclosing.push((depth, place_line));
        }
    }
}

/// How deeply a line is nested; `None` for a blank line or a comment, which enclose nothing. An item
/// of a YAML list may be indented like its key, so it counts as half a step deeper.
pub fn depth(line: &str) -> Option<usize> {
    let content = line.trim_start_matches([' ', '\t']);
    if is_blank_or_comment(content) {
        return None;
    }
    let indentation = line.len() - content.len();
    let is_item = content.starts_with("- ") || content.trim_ascii_end() == "-";
    Some(2 * indentation + usize::from(is_item))
}

fn is_blank_or_comment(text: &str) -> bool {
    let text = text.trim_ascii();
    text.is_empty() || ["#", ";", "//"].iter().any(|mark| text.starts_with(mark))
}

/// `[name]` or `[[name]]`, as in INI and TOML.
fn is_section_header(line: &str) -> bool {
    // The first line of a file from Windows may begin with a byte order mark.
    let line = line.trim_start_matches('\u{feff}');
    let Some(rest) = line.trim_ascii_start().strip_prefix('[') else { return false };
    rest.split_once(']').is_some_and(|(_, end)| is_blank_or_comment(end.trim_start_matches(']')))
}

/// A line without its ending. Containers are often written with `image` as their first key. Their
/// version is left out, or each update of the image would end the approvals of all other fields.
fn lasting_part(line: &str) -> &str {
    let line = line.trim_ascii_end();
    let Some(image) = line.trim_ascii_start().strip_prefix("- image: ") else { return line };
    let name = image.split('#').next().unwrap_or(image);
    let (repository, _) = crate::replaced_values::split_image(name);
    line.get(..line.len() - image.len() + repository.len()).unwrap_or(line).trim_ascii_end()
}
