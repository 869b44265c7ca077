//! Decodes the escapes of URLs, HTML and Go's JSON, which disguise the punctuation around a secret.

/// A text without escapes.
pub(super) struct Unescaped {
    pub(super) text: String,
    /// For each escape, its offset in `text`, and how much longer the original is behind it.
    shifts: Vec<(usize, usize)>,
}

impl Unescaped {
    /// `None` if the text has no escapes.
    pub(super) fn of(original: &str) -> Option<Self> {
        const STARTS: [char; 3] = ['%', '&', '\\'];
        STARTS.into_iter().find(|start| original.contains(*start))?;
        let (mut text, mut shifts, mut done) = (String::new(), Vec::new(), 0);
        for (at, _) in original.match_indices(STARTS) {
            let Some((character, length)) = decode(original.get(at..)?) else { continue };
            text.push_str(original.get(done..at)?);
            done = at + length;
            shifts.push((text.len(), done - text.len() - 1));
            text.push(character);
        }
        let rest = original.get(done..).filter(|_| done > 0)?;
        Some(Self { text: text + rest, shifts })
    }

    /// The offset in the original that corresponds to one in `text`.
    pub(super) fn original_offset(&self, offset: usize) -> usize {
        let (before, _) = self.shifts.split_at(self.shifts.partition_point(|(at, _)| *at < offset));
        offset + before.last().map_or(0, |(_, shift)| *shift)
    }
}

/// The ASCII character that the start of a text stands for, and the length of its escape.
fn decode(text: &str) -> Option<(char, usize)> {
    let entities = [("&quot;", '"'), ("&#34;", '"'), ("&#39;", '\''), ("&lt;", '<'), ("&gt;", '>')];
    if let Some((entity, character)) = entities.iter().find(|(one, _)| text.starts_with(one)) {
        return Some((*character, entity.len()));
    }
    let digits = text.strip_prefix('%').or_else(|| text.strip_prefix("\\u00"))?;
    let byte = u8::from_str_radix(digits.get(..2)?, 16).ok().filter(u8::is_ascii)?;
    Some((byte.into(), text.len() - digits.len() + 2))
}
