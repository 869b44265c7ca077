//! The stored form of a record. Its first line is a statement that the applier signs. It has the
//! digest of the other lines, which are `KEY<tab>ENTRY` in JSON, or one line of base64 with a gzip
//! of these.

use std::io::{self, Read as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{Predicate, Statement};
use countersign_core::error_chain::to_line;
use countersign_core::trust::envelope::{self, Envelope};
use countersign_core::trust::principal::APPLIER;
use countersign_core::trust::root::TrustRoot;
use countersign_core::trust::sign::Sign;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Serialize};

use super::{Record, RecordError};

/// Larger records are compressed, so that most fit in one ConfigMap.
const MAX_PLAIN_BYTES: usize = 512 << 10;

/// Where in the receipts of a target a record was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Position {
    /// The environment.
    pub environment: Label,
    /// The target.
    pub target: Label,
    /// The digest of the last receipt that the record includes.
    pub receipt: Digest,
    /// The digest of the receipt before that; null for the first.
    pub previous: Option<Digest>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct RecordPredicate {
    position: Position,
    /// The digest of the lines that follow the statement.
    entries: Digest,
    compressed: bool,
}

impl Predicate for RecordPredicate {
    const TYPE: &'static str = "urn:countersign:applied:v1";
}

impl Record {
    /// The bytes to store, after applying `plan`.
    ///
    /// # Errors
    /// [`RecordError`].
    pub fn seal(
        &self,
        plan: Digest,
        position: Position,
        signer: &dyn Sign,
    ) -> Result<Vec<u8>, RecordError> {
        let failed =
            |error: &(dyn std::error::Error + 'static)| RecordError::Unsigned(to_line(error));
        let mut lines = String::new();
        for (key, entry) in &self.entries {
            lines.extend([&serde_json::to_string(key)?, "\t", entry, "\n"]);
        }
        let compressed = lines.len() > MAX_PLAIN_BYTES;
        if compressed {
            let mut packed = Vec::new();
            let mut encoder = GzEncoder::new(lines.as_bytes(), Compression::new(3));
            encoder.read_to_end(&mut packed).map_err(|error| failed(&error))?;
            lines = STANDARD.encode(packed) + "\n";
        }
        let entries = Digest::of(lines.as_bytes());
        let statement =
            Statement { plan, predicate: RecordPredicate { position, entries, compressed } };
        let payload = statement.to_bytes().map_err(|error| failed(&error))?;
        let mut bytes = envelope::seal(&payload, signer).map_err(|error| failed(&error))?;
        bytes.extend(lines.as_bytes());
        Ok(bytes)
    }

    /// Verifies that a current applier signed these bytes, then parses them.
    ///
    /// # Errors
    /// [`RecordError`].
    pub fn open(bytes: &[u8], root: &TrustRoot) -> Result<(Self, Position), RecordError> {
        let refuse = |why: &str| RecordError::Unverified(why.to_owned());
        let text = str::from_utf8(bytes).map_err(|_| refuse("it is not text"))?;
        // An envelope is one line, with its line feed.
        let parts = text.find('\n').and_then(|end| text.split_at_checked(end + 1));
        let (first, lines) = parts.ok_or_else(|| refuse("it is cut short"))?;
        let keys = root.keys_of_role(APPLIER);
        let verified =
            Envelope::parse(first.as_bytes()).and_then(|envelope| envelope.verify(&keys));
        let verified = verified.map_err(|error| refuse(&to_line(&error)))?;
        let statement = Statement::<RecordPredicate>::from_bytes(verified.payload());
        let RecordPredicate { position, entries, compressed } =
            statement.map_err(|error| refuse(&to_line(&error)))?.predicate;
        if Digest::of(lines.as_bytes()) != entries {
            return Err(refuse("its entries are not those that were signed"));
        }
        let unpacked = compressed.then(|| unpack(lines)).transpose();
        let unpacked = unpacked.map_err(|error| refuse(&to_line(&error)))?;
        let mut record = Self::default();
        for line in unpacked.as_deref().unwrap_or(lines).lines() {
            let (key, entry) = line.split_once('\t').ok_or_else(|| refuse("a line has no key"))?;
            record.entries.insert(serde_json::from_str(key)?, entry.to_owned());
        }
        Ok((record, position))
    }
}

fn unpack(line: &str) -> io::Result<String> {
    let packed = STANDARD.decode(line.trim_end()).map_err(io::Error::other)?;
    io::read_to_string(GzDecoder::new(packed.as_slice()))
}
