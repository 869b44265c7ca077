//! Reads what the entry `tfplan` says about the run that made it. It is a message of Protocol Buffers;
//! the numbers are those of `planfile.proto`, and the same for OpenTofu and Terraform.

use countersign_manifest::document::operation::ModuleBody;
use serde_json::{Map, Value};

/// The only version of the format that both programs have used since Terraform 0.12.
const FORMAT_VERSION: u64 = 3;

const VERSION: u64 = 1;
const TARGETS: u64 = 5;
const EXCLUDES: u64 = 6;
const BACKEND: u64 = 13;
const PROGRAM_VERSION: u64 = 14;
const MODE: u64 = 17;
const ERRORED: u64 = 20;

const BACKEND_TYPE: u64 = 1;
const BACKEND_SETTINGS: u64 = 2;
const BACKEND_WORKSPACE: u64 = 3;
/// The settings are wrapped in a message whose one field is MessagePack.
const MESSAGE_PACK: u64 = 1;

const MODE_DESTROY: u64 = 1;
const MODE_REFRESH_ONLY: u64 = 2;

/// The options and the backend of a saved plan.
pub(in crate::preview) struct Header {
    targets: Vec<String>,
    mode: u64,
    pub(super) has_excludes: bool,
    pub(super) is_errored: bool,
    /// The type of backend, and its settings with their credentials.
    pub(super) backend: (String, Map<String, Value>),
    pub(super) workspace: String,
    /// The version of the program that wrote the file. No other can read it.
    pub(super) program_version: String,
}

impl Header {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, String> {
        let plan = Message::parse(bytes)?;
        let version = plan.number(VERSION)?;
        if version != FORMAT_VERSION {
            return Err(format!("it has format {version}, and only {FORMAT_VERSION} is known"));
        }
        let backend = Message::parse(plan.bytes(BACKEND)?)?;
        let mut packed = Message::parse(backend.bytes(BACKEND_SETTINGS)?)?.bytes(MESSAGE_PACK)?;
        let settings = rmpv::decode::read_value(&mut packed).ok().and_then(to_json);
        let Some(Value::Object(settings)) = settings else {
            return Err("its backend has no settings that can be read".to_owned());
        };
        // It becomes a part of a file's name, and of messages.
        let program_version = text(plan.bytes(PROGRAM_VERSION)?);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-+".contains(c);
        if !program_version.starts_with(|c: char| c.is_ascii_digit())
            || !program_version.chars().all(is_plain)
        {
            return Err("it does not name the version of its program".to_owned());
        }
        Ok(Self {
            program_version,
            targets: plan.all(TARGETS).map(|field| text(field.bytes())).collect(),
            mode: plan.number(MODE)?,
            has_excludes: plan.all(EXCLUDES).next().is_some(),
            is_errored: plan.number(ERRORED)? != 0,
            backend: (text(backend.bytes(BACKEND_TYPE)?), settings),
            workspace: text(backend.bytes(BACKEND_WORKSPACE)?),
        })
    }

    /// Makes an operation say how the plan was made.
    pub(in crate::preview) fn copy_options_to(&self, body: &mut ModuleBody) {
        body.saved_plan = true;
        body.targets.clone_from(&self.targets);
        body.destroy = self.mode == MODE_DESTROY;
        body.refresh_only = self.mode == MODE_REFRESH_ONLY;
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// `None` for what settings never are, such as a value that is not known yet.
fn to_json(value: rmpv::Value) -> Option<Value> {
    Some(match value {
        rmpv::Value::Nil => Value::Null,
        rmpv::Value::Boolean(value) => value.into(),
        rmpv::Value::Integer(number) => number.as_i64()?.into(),
        rmpv::Value::F32(number) => number.into(),
        rmpv::Value::F64(number) => number.into(),
        rmpv::Value::String(text) => text.into_str()?.into(),
        // The type of a dynamic value.
        rmpv::Value::Binary(bytes) => text(&bytes).into(),
        rmpv::Value::Array(items) => {
            Value::Array(items.into_iter().map(to_json).collect::<Option<_>>()?)
        }
        rmpv::Value::Map(members) => {
            let member =
                |(key, item): (rmpv::Value, _)| Some((key.as_str()?.to_owned(), to_json(item)?));
            Value::Object(members.into_iter().map(member).collect::<Option<_>>()?)
        }
        rmpv::Value::Ext(..) => return None,
    })
}

/// The fields of a message with their numbers, in order.
struct Message<'b>(Vec<(u64, Field<'b>)>);

#[derive(Clone, Copy)]
enum Field<'b> {
    Number(u64),
    Bytes(&'b [u8]),
}

impl<'b> Field<'b> {
    fn bytes(self) -> &'b [u8] {
        if let Self::Bytes(bytes) = self { bytes } else { &[] }
    }
}

impl<'b> Message<'b> {
    fn parse(mut rest: &'b [u8]) -> Result<Self, String> {
        let mut fields = Vec::new();
        while !rest.is_empty() {
            fields.push(read_field(&mut rest).ok_or("its entry tfplan is damaged")?);
        }
        Ok(Self(fields))
    }

    fn all(&self, number: u64) -> impl Iterator<Item = Field<'b>> {
        self.0.iter().filter(move |(own, _)| *own == number).map(|(_, field)| *field)
    }

    /// The program would merge the occurrences of a field that is repeated, and never writes one.
    fn only(&self, number: u64) -> Result<Option<Field<'b>>, String> {
        let mut all = self.all(number);
        let first = all.next();
        all.next().map_or(Ok(first), |_| Err(format!("its entry tfplan repeats field {number}")))
    }

    fn bytes(&self, number: u64) -> Result<&'b [u8], String> {
        Ok(self.only(number)?.map(Field::bytes).unwrap_or_default())
    }

    fn number(&self, number: u64) -> Result<u64, String> {
        Ok(if let Some(Field::Number(value)) = self.only(number)? { value } else { 0 })
    }
}

/// Plans have only the wire types 0, a number, and 2, bytes with their length.
fn read_field<'b>(rest: &mut &'b [u8]) -> Option<(u64, Field<'b>)> {
    let tag = read_varint(rest)?;
    let value = read_varint(rest)?;
    let field = match tag & 0b111 {
        0 => Field::Number(value),
        2 => Field::Bytes(rest.split_off(..usize::try_from(value).ok()?)?),
        _ => return None,
    };
    Some((tag >> 3, field))
}

fn read_varint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *rest.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}
