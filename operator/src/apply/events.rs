//! Writes Events, and merges only those with the same text.
//!
//! A `Recorder` merges all Events of one reason and keeps the first text, which may name another
//! replica or cause. So each text has its own recorder.

use std::collections::HashMap;
use std::sync::Mutex;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder};

use crate::action::Note;
use crate::shared::lock::lock;
use crate::shared::names;

/// The most messages that have a recorder. At this limit, all recorders are dropped.
const MAX_TEXTS: usize = 1000;

/// Writes the Events of services.
pub(crate) struct Events {
    client: Client,
    recorders: Mutex<HashMap<String, Recorder>>,
}

impl Events {
    /// Creates a writer that uses `client`.
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            recorders: Mutex::default(),
        }
    }

    /// Logs and publishes an Event. A failure to publish is only logged, so the reconcile
    /// continues.
    pub(crate) async fn publish(&self, service: &ObjectReference, note: &Note) {
        let event = Event {
            type_: if note.warning {
                EventType::Warning
            } else {
                EventType::Normal
            },
            reason: note.reason.clone(),
            note: Some(note.message.clone()),
            action: note.action.to_owned(),
            secondary: None,
        };
        let name = service.name.as_deref().unwrap_or_default();
        tracing::info!(service = %name, reason = %note.reason, message = %note.message);
        if let Err(error) = self.recorder(&note.message).publish(&event, service).await {
            tracing::warn!(%error, reason = %note.reason, "cannot write an Event");
        }
    }

    fn recorder(&self, text: &str) -> Recorder {
        let mut recorders = lock(&self.recorders);
        if recorders.len() >= MAX_TEXTS {
            recorders.clear();
        }
        let new = || Recorder::new(self.client.clone(), names::FIELD_MANAGER.into());
        recorders.entry(text.to_owned()).or_insert_with(new).clone()
    }
}
