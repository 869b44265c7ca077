//! Implements [`CompareAndSwap`] for a Kubernetes namespace.

use std::time::Duration;

use tokio::time::Instant;

use super::codec::{self, Content};
use super::{NamespaceError, Open, chunks, within};
use crate::ledger::compare_and_swap::{Conditional, Failure, Fate, Reason};
use crate::ledger::store::{Found, Name, Put, StoreError, Version};
use crate::targets::kubernetes::client::{Call, Change, Place};

const PAUSES: [Duration; 10] = [
    Duration::from_millis(50),
    Duration::from_millis(100),
    Duration::from_millis(200),
    Duration::from_millis(400),
    Duration::from_millis(800),
    Duration::from_millis(1600),
    Duration::from_millis(1600),
    Duration::from_millis(1600),
    Duration::from_millis(1600),
    Duration::from_millis(1600),
];

impl Conditional for Open {
    const WHAT: &'static str = "a namespace";
    /// Long enough for an API server to restart.
    const PAUSES: &'static [Duration] = &PAUSES;

    fn place(&self) -> &str {
        &self.place
    }

    fn patience(&self) -> Duration {
        self.patience
    }

    fn shown(&self, name: &Name) -> String {
        let kind = codec::kind(name).kind;
        format!("{kind} {}/{}", self.namespace, name.as_str().replace('/', "."))
    }

    fn check(&self, put: &Put) -> Result<(), Reason> {
        let most = if codec::is_lock(&put.name) { chunks::MAX_LOCK } else { chunks::MAX_RECORD };
        if put.bytes.len() > most {
            let object = self.shown(&put.name);
            return Err(NamespaceError::TooLarge { object, most }.into());
        }
        self.call(put).map(drop).map_err(Reason::from)
    }

    async fn send(&self, put: &Put, end: Instant) -> Result<Option<Version>, Failure> {
        let (content, call) = self.call(put).map_err(|error| Failure::new(Fate::Refused, error))?;
        let end = end.min(Instant::now() + self.attempt());
        let object = self.commit(call, end).await.map_err(|ended| self.failure(ended))?;
        // If the cluster mutated the content, return no version, so that it is read back.
        let kept = codec::content(&put.name, &object) == Some(content);
        match codec::version(&object).filter(|_| kept) {
            Some(made) if put.expected.is_none() && codec::is_head(&put.name) => {
                Ok(Some(self.marked(put, made, end).await))
            }
            version => Ok(version),
        }
    }

    fn unversioned(&self, name: &Name) -> Reason {
        NamespaceError::Unversioned(self.shown(name)).into()
    }

    async fn look(&self, name: &Name, end: Instant) -> Result<Option<Found>, Failure> {
        let Some((content, version)) = self.read_one(name, end).await? else {
            return Ok(None);
        };
        let digests = match content {
            Content::Whole(text) => return Ok(Some(Found { bytes: text.into_bytes(), version })),
            Content::Parts(digests) => digests,
        };
        let mut bytes = Vec::new();
        for digest in digests {
            let part = self.read_one(&chunks::name(&digest), end).await?;
            let Some((Content::Whole(part), _)) = part else {
                return Err(self.damaged(name, "a part of it is missing"));
            };
            if digest != crate::document::ids::Digest::of(part.as_bytes()) {
                return Err(self.damaged(name, "a part of it is another one"));
            }
            bytes.extend_from_slice(part.as_bytes());
            if bytes.len() > chunks::MAX_RECORD {
                return Err(self.damaged(name, "it is too large"));
            }
        }
        Ok(Some(Found { bytes, version }))
    }

    async fn remove(&self, _: &Name, _: Instant) -> bool {
        // The ledger's Role does not grant `delete`.
        false
    }

    fn undone(&self, failure: Failure) -> StoreError {
        match failure.error.downcast_ref() {
            Some(NamespaceError::Damaged { record, .. }) => StoreError::Damaged(record.clone()),
            Some(_) | None if failure.fate == Fate::Missing => {
                StoreError::Missing(self.place.clone())
            }
            Some(_) | None => self.unusable(failure.error),
        }
    }
}

impl Open {
    fn at(&self, name: &Name) -> Result<Place, NamespaceError> {
        let object_name = codec::object_name(name);
        let object_name = object_name.ok_or_else(|| NamespaceError::Unnameable(name.clone()))?;
        let (kind, namespace) = (codec::kind(name), self.namespace.clone());
        Ok(Place { kind, namespace, name: object_name })
    }

    /// Builds the request that writes a record, and returns the content it will store.
    fn call(&self, put: &Put) -> Result<(Content, Call), NamespaceError> {
        let place = self.at(&put.name)?;
        let text = std::str::from_utf8(&put.bytes)
            .map_err(|_| NamespaceError::NoText(put.name.clone()))?;
        let content = match codec::is_lock(&put.name) {
            true => Content::Whole(text.to_owned()),
            false => chunks::content(text),
        };
        let expected = put.expected.as_ref();
        let body = codec::body(&put.name, &place.name, &self.namespace, &content, expected);
        let change = match expected {
            None => Change::Create(body),
            Some(_) => Change::Replace(body),
        };
        Ok((content, Call { place, change }))
    }

    /// Reads the current content of a record's object.
    async fn read_one(
        &self,
        name: &Name,
        end: Instant,
    ) -> Result<Option<(Content, Version)>, Failure> {
        let place = self.at(name).map_err(|error| Failure::new(Fate::Refused, error))?;
        let found = within(end, self.cluster.get(&place)).await;
        let Some(object) = found.map_err(|ended| self.failure(ended))? else {
            return Ok(None);
        };
        if codec::is_head(name) && codec::is_copy(&object) {
            let error = NamespaceError::Restored(self.namespace.clone());
            return Err(Failure::new(Fate::Refused, error));
        }
        let Some(content) = codec::content(name, &object) else {
            return Err(self.damaged(name, "it holds something else"));
        };
        match codec::version(&object) {
            Some(version) => Ok(Some((content, version))),
            None => Err(Failure::new(Fate::Refused, self.unversioned(name))),
        }
    }

    /// Annotates a new object with its own uid so that copies can be detected, and returns the new
    /// version. If this fails, the object stays unmarked and copies go undetected.
    async fn marked(&self, put: &Put, made: Version, end: Instant) -> Version {
        let put = Put { expected: Some(made.clone()), ..put.clone() };
        let Ok((_, call)) = self.call(&put) else { return made };
        let marked = self.commit(call, end).await.ok();
        marked.and_then(|object| codec::version(&object)).unwrap_or(made)
    }

    fn damaged(&self, name: &Name, what: &'static str) -> Failure {
        let (object, record) = (self.shown(name), name.clone());
        Failure::new(Fate::Refused, NamespaceError::Damaged { object, record, what })
    }
}
