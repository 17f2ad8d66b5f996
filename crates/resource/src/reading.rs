//! Reads a manifest the way kubectl and the API server do, and validates it.

pub(crate) mod documents;
mod location;
mod mismatch;
pub(crate) mod node;
pub(crate) mod outline;
mod places;
pub(crate) mod shape;

use crate::error::ResourceError;
use crate::problem::{Problem, excerpt};
use crate::schema;
use crate::service::{ByzantineService, KIND};
use documents::Object;

/// The longest manifest that is read, in bytes: what Kubernetes would store.
pub const MAX_MANIFEST_BYTES: usize = 1 << 20;

/// The most kinds or names that a message lists.
const MAX_LISTED: usize = 8;

/// Decodes a manifest: UTF-8, or UTF-16 with a byte order mark. Pass the result to [`read`].
///
/// # Errors
/// [`ResourceError::Encoding`] for any other encoding.
pub fn decode(bytes: &[u8]) -> Result<String, ResourceError> {
    let text = byzantine_proof::decode_text(bytes).map_err(ResourceError::Encoding)?;
    Ok(text.into_owned())
}

/// Reads the only `ByzantineService` in YAML or JSON text. It may be an item of a `List`; objects
/// of other kinds are ignored.
///
/// # Errors
/// [`ResourceError`] with cause and next step.
pub fn read(text: &str) -> Result<ByzantineService, ResourceError> {
    read_existing(text, None).and_then(current)
}

/// Reads the `ByzantineService` of that name among others.
///
/// # Errors
/// [`ResourceError`] with cause and next step.
pub fn read_named(text: &str, name: &str) -> Result<ByzantineService, ResourceError> {
    read_existing(text, Some(name)).and_then(current)
}

/// Reads the manifest of a service that may exist already. Its
/// [earlier forms](crate::Application::take_earlier_forms) are in effect, and returned.
///
/// # Errors
/// [`ResourceError`] with cause and next step.
pub fn read_existing(text: &str, name: Option<&str>) -> Result<Existing, ResourceError> {
    let objects = documents::objects(&prepared(text)?).map_err(|(error, _)| error)?;
    let object = select(&objects, name)?;
    let reading = shape::read(&object.node, schema::of_service());
    if let Some(mismatch) = reading.mismatches.first() {
        return Err(mismatch.to_error(&object.outline));
    }
    let mut service = reading.service.expect("there is no mismatch");
    let annotations = &mut service.metadata.annotations;
    let earlier = service.spec.app.take_earlier_forms(annotations);
    let problems = service.problems();
    if problems.is_empty() {
        Ok((service, earlier))
    } else {
        Err(ResourceError::Invalid { problems })
    }
}

/// A service, and the edits that replace its earlier forms.
type Existing = (ByzantineService, Vec<Problem>);

fn current((service, problems): Existing) -> Result<ByzantineService, ResourceError> {
    if problems.is_empty() {
        Ok(service)
    } else {
        Err(ResourceError::Invalid { problems })
    }
}

/// The text that is parsed.
pub(crate) fn prepared(text: &str) -> Result<String, ResourceError> {
    if text.len() > MAX_MANIFEST_BYTES {
        let (length, limit) = (text.len(), MAX_MANIFEST_BYTES);
        return Err(ResourceError::TooLong { length, limit });
    }
    // Each document may start with a byte order mark, which the YAML library does not know.
    let lines = text.split_inclusive('\n');
    Ok(lines.map(|it| it.trim_start_matches('\u{feff}')).collect())
}

/// The error for objects of which none is a service.
pub(crate) fn absent(objects: &[Object]) -> ResourceError {
    ResourceError::Absent {
        found: listed(objects.iter().map(|it| it.kind.as_str())),
    }
}

fn select<'a>(objects: &'a [Object], name: Option<&str>) -> Result<&'a Object, ResourceError> {
    let services: Vec<&Object> = objects.iter().filter(|it| it.kind == KIND).collect();
    let names = || listed(services.iter().map(|it| it.name().unwrap_or("(no name)")));
    match (&services[..], name) {
        ([], _) => Err(absent(objects)),
        ([only], None) => Ok(only),
        (several, None) => Err(ResourceError::Several {
            count: several.len(),
            names: names(),
        }),
        (all, Some(name)) => {
            let chosen = all.iter().find(|it| it.name() == Some(name));
            chosen.copied().ok_or_else(|| ResourceError::Unnamed {
                name: excerpt(name),
                names: names(),
            })
        }
    }
}

fn listed<'a>(words: impl ExactSizeIterator<Item = &'a str>) -> String {
    let count = words.len();
    if count == 0 {
        return "nothing".to_owned();
    }
    let mut shown: Vec<String> = words.take(MAX_LISTED).map(excerpt).collect();
    if count > MAX_LISTED {
        shown.push(format!("and {} more", count - MAX_LISTED));
    }
    shown.join(", ")
}
