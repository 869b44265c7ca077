//! Implements [`CompareAndSwap`] for a Kubernetes namespace.

use std::time::Duration;

use countersign_ledger::store::{Name, Put, StoreError, StoredRecord, Version};
use tokio::time::Instant;

use super::codec::{self, Content};
use super::{NamespaceConnection, NamespaceError, chunks, with_deadline};
use crate::kubernetes::{Mutation, ObjectRef, ObjectRequest};
use crate::ledger::compare_and_swap::{BackendError, CompareAndSwap, Failure, FailureKind};

const RETRY_DELAYS: [Duration; 10] = [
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

impl CompareAndSwap for NamespaceConnection {
    const DESCRIPTION: &'static str = "a namespace";
    /// Long enough for an API server to restart.
    const WRITE_RETRY_DELAYS: &'static [Duration] = &RETRY_DELAYS;

    fn location(&self) -> &str {
        &self.location
    }

    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn record_location(&self, name: &Name) -> String {
        let kind = codec::kind(name).kind;
        format!("{kind} {}/{}", self.namespace, name.as_str().replace('/', "."))
    }

    fn check(&self, put: &Put) -> Result<(), BackendError> {
        let most = if codec::is_lock(&put.name) { chunks::MAX_LOCK } else { chunks::MAX_RECORD };
        if put.bytes.len() > most {
            let object = self.record_location(&put.name);
            return Err(NamespaceError::TooLarge { object, most }.into());
        }
        self.build_request(put).map(drop).map_err(BackendError::from)
    }

    async fn send(&self, put: &Put, end: Instant) -> Result<Option<Version>, Failure> {
        let (content, call) =
            self.build_request(put).map_err(|error| Failure::new(FailureKind::Refused, error))?;
        let end = end.min(Instant::now() + self.request_timeout());
        let object = self.commit(call, end).await.map_err(|ended| self.classify_failure(ended))?;
        // If the cluster mutated the content, return no version, so that it is read back.
        let kept = codec::content(&put.name, &object) == Some(content);
        match codec::version(&object).filter(|_| kept) {
            Some(made) if put.expected.is_none() && codec::is_head(&put.name) => {
                Ok(Some(self.annotate_uid(put, made, end).await))
            }
            version => Ok(version),
        }
    }

    fn missing_version_error(&self, name: &Name) -> BackendError {
        NamespaceError::Unversioned(self.record_location(name)).into()
    }

    async fn read_record(
        &self,
        name: &Name,
        end: Instant,
    ) -> Result<Option<StoredRecord>, Failure> {
        let Some((content, version)) = self.read_one(name, end).await? else {
            return Ok(None);
        };
        let digests = match content {
            Content::Whole(text) => {
                return Ok(Some(StoredRecord { bytes: text.into_bytes(), version }));
            }
            Content::Parts(digests) => digests,
        };
        let mut bytes = Vec::new();
        for digest in digests {
            let part = self.read_one(&chunks::part_name(&digest), end).await?;
            let Some((Content::Whole(part), _)) = part else {
                return Err(self.damaged(name, "a part of it is missing"));
            };
            if digest != countersign_core::document::ids::Digest::of(part.as_bytes()) {
                return Err(self.damaged(name, "a part of it is another one"));
            }
            bytes.extend_from_slice(part.as_bytes());
            if bytes.len() > chunks::MAX_RECORD {
                return Err(self.damaged(name, "it is too large"));
            }
        }
        Ok(Some(StoredRecord { bytes, version }))
    }

    async fn remove(&self, _: &Name, _: Instant) -> bool {
        // The ledger's Role does not grant `delete`.
        false
    }

    fn to_store_error(&self, failure: Failure) -> StoreError {
        match failure.error.downcast_ref() {
            Some(NamespaceError::Damaged { record, .. }) => StoreError::Damaged(record.clone()),
            Some(_) | None if failure.kind == FailureKind::StoreNotFound => {
                StoreError::Missing(self.location.clone())
            }
            Some(_) | None => self.unusable(failure.error),
        }
    }
}

impl NamespaceConnection {
    fn object_ref(&self, name: &Name) -> Result<ObjectRef, NamespaceError> {
        let object_name = codec::object_name(name);
        let object_name = object_name.ok_or_else(|| NamespaceError::InvalidName(name.clone()))?;
        let (kind, namespace) = (codec::kind(name), self.namespace.clone());
        Ok(ObjectRef { kind, namespace, name: object_name })
    }

    /// Builds the request that writes a record, and returns the content it will store.
    fn build_request(&self, put: &Put) -> Result<(Content, ObjectRequest), NamespaceError> {
        let place = self.object_ref(&put.name)?;
        let text = std::str::from_utf8(&put.bytes)
            .map_err(|_| NamespaceError::NotUtf8(put.name.clone()))?;
        let content = match codec::is_lock(&put.name) {
            true => Content::Whole(text.to_owned()),
            false => chunks::content(text),
        };
        let expected = put.expected.as_ref();
        let body = codec::body(&put.name, &place.name, &self.namespace, &content, expected);
        let change = match expected {
            None => Mutation::Create(body),
            Some(_) => Mutation::Replace(body),
        };
        Ok((content, ObjectRequest { place, change }))
    }

    /// Reads the current content of a record's object.
    async fn read_one(
        &self,
        name: &Name,
        end: Instant,
    ) -> Result<Option<(Content, Version)>, Failure> {
        let place =
            self.object_ref(name).map_err(|error| Failure::new(FailureKind::Refused, error))?;
        let found = with_deadline(end, self.cluster.get(&place)).await;
        let Some(object) = found.map_err(|ended| self.classify_failure(ended))? else {
            return Ok(None);
        };
        if codec::is_head(name) && codec::is_copy(&object) {
            let error = NamespaceError::Restored(self.namespace.clone());
            return Err(Failure::new(FailureKind::Refused, error));
        }
        let Some(content) = codec::content(name, &object) else {
            return Err(self.damaged(name, "it holds something else"));
        };
        match codec::version(&object) {
            Some(version) => Ok(Some((content, version))),
            None => Err(Failure::new(FailureKind::Refused, self.missing_version_error(name))),
        }
    }

    /// Annotates a new object with its own uid so that copies can be detected, and returns the new
    /// version. If this fails, the object stays unmarked and copies go undetected.
    async fn annotate_uid(&self, put: &Put, made: Version, end: Instant) -> Version {
        let put = Put { expected: Some(made.clone()), ..put.clone() };
        let Ok((_, call)) = self.build_request(&put) else { return made };
        let marked = self.commit(call, end).await.ok();
        marked.and_then(|object| codec::version(&object)).unwrap_or(made)
    }

    fn damaged(&self, name: &Name, what: &'static str) -> Failure {
        let (object, record) = (self.record_location(name), name.clone());
        Failure::new(FailureKind::Refused, NamespaceError::Damaged { object, record, what })
    }
}
