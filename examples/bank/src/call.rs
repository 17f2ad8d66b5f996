//! A request, with what the sidecar says about it.

use std::collections::BTreeMap;

use bytes::Bytes;
use byzantine_proof::decode_text;
use http::Request;
use serde::de::DeserializeOwned;

use crate::answer::{Code, Result};

pub(crate) struct Call<'a> {
    pub(crate) request: &'a Request<Bytes>,
    /// The agreed time, in milliseconds since 1970.
    pub(crate) time: i64,
    /// The key whose signature the sidecar verified.
    pub(crate) client: Option<&'a str>,
    pub(crate) administrator: &'a str,
}

impl Call<'_> {
    pub(crate) fn signer(&self) -> Result<&str> {
        let detail = "this request must be signed; use `byz call --identity FILE`";
        self.client.ok_or_else(|| Code::Unsigned.error(detail))
    }

    pub(crate) fn require_signer(&self, key: &str, role: &str) -> Result<()> {
        if self.signer()? == key {
            return Ok(());
        }
        Code::Forbidden.refuse(format!("only {role} may do this; sign with the key {key}"))
    }

    pub(crate) fn require_administrator(&self) -> Result<()> {
        self.require_signer(self.administrator, "the administrator")
    }

    /// The body, as UTF-8 or UTF-16 text without a byte order mark.
    pub(crate) fn text(&self) -> Result<String> {
        let invalid =
            |problem| Code::Invalid.error(format!("the request body {problem}; save it as UTF-8"));
        Ok(decode_text(self.request.body())
            .map_err(invalid)?
            .into_owned())
    }

    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_str(&self.text()?).map_err(|error| {
            Code::Invalid.error(format!(
                "the body is not the JSON that this route takes: {error}; see the bank's README"
            ))
        })
    }

    /// The query's parameters, which must be among `known`.
    pub(crate) fn query(&self, known: &[&str]) -> Result<BTreeMap<String, String>> {
        let query = self.request.uri().query().unwrap_or_default();
        let mut parameters = BTreeMap::new();
        for (name, value) in form_urlencoded::parse(query.as_bytes()).into_owned() {
            if !known.contains(&name.as_str()) || parameters.contains_key(&name) {
                let known = known.join(", ");
                return Code::Invalid.refuse(format!(
                    "the parameter {name:?} is unknown or repeated; this route takes: {known}"
                ));
            }
            parameters.insert(name, value);
        }
        Ok(parameters)
    }
}
