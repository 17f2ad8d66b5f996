//! A sample of each cause that a sidecar reports, from `causes.json`, and ways to reword a status.

#![allow(
    clippy::unwrap_used,
    reason = "an invalid sample fails the test, as it should"
)]

use serde_json::{Value, json};

/// The members of `/status` that are text for people.
const FREE_TEXT: [&str; 7] = [
    "reasons", "detail", "nextStep", "first", "trouble", "warnings", "cause",
];

/// One cause, and how a sidecar reports it.
pub struct Sample {
    /// Its JSON.
    pub cause: Value,
    /// Its words.
    pub text: String,
    /// The members of `/status` that go with it, with `{}` for the text.
    template: Value,
}

impl Sample {
    /// The cause's `kind`.
    pub fn kind(&self) -> &str {
        self.cause["kind"].as_str().unwrap_or_default()
    }

    /// The members of `/status` that tell of it.
    ///
    /// # Panics
    /// If its text needs escaping in JSON.
    pub fn status(&self) -> Value {
        let filled = self.template.to_string().replace("{}", &self.text);
        let mut status = json!({"reasons": [], "causes": [], "app": {"detail": ""}});
        merge(&mut status, &serde_json::from_str(&filled).unwrap());
        let causes = status["causes"].as_array_mut().unwrap();
        causes.push(self.cause.clone());
        status
    }
}

/// A form in which a sidecar reports the same facts.
#[derive(Debug, Clone, Copy)]
pub enum Wording {
    /// As it is.
    Original,
    /// With all free text reversed.
    Reversed,
    /// With the words of all causes.
    Misleading,
}

impl Wording {
    /// A program must conclude the same from each.
    pub const ALL: [Self; 3] = [Self::Original, Self::Reversed, Self::Misleading];

    /// A status in this form.
    pub fn of(self, mut status: Value) -> Value {
        match self {
            Self::Original => {}
            Self::Reversed => return reversed(&status, false),
            Self::Misleading => {
                let phrases: Vec<String> = samples().into_iter().map(|it| it.text).collect();
                status["app"]["detail"] = json!(format!("So: {}", phrases.join(" ")));
                status["reasons"] = json!(phrases);
            }
        }
        status
    }
}

/// All samples.
///
/// # Panics
/// If the file is invalid.
pub fn samples() -> Vec<Sample> {
    let all: Vec<Value> = serde_json::from_str(include_str!("causes.json")).unwrap();
    let sample = |it: Value| Sample {
        cause: it["cause"].clone(),
        text: it["text"].as_str().unwrap().to_owned(),
        template: it["status"].clone(),
    };
    all.into_iter().map(sample).collect()
}

/// Sets the members that `changes` has, at any depth.
pub fn merge(document: &mut Value, changes: &Value) {
    match changes.as_object() {
        Some(members) => members
            .iter()
            .for_each(|(name, it)| merge(&mut document[name], it)),
        None => *document = changes.clone(),
    }
}

fn reversed(value: &Value, is_free: bool) -> Value {
    match value {
        Value::String(text) if is_free => text.chars().rev().collect::<String>().into(),
        Value::Array(values) => values.iter().map(|it| reversed(it, is_free)).collect(),
        Value::Object(members) => {
            let member = |(name, it): (&String, _)| {
                (
                    name.clone(),
                    reversed(it, FREE_TEXT.contains(&name.as_str())),
                )
            };
            members.iter().map(member).collect()
        }
        _ => value.clone(),
    }
}
