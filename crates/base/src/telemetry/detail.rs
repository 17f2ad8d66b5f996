//! A message for `/status`, together with the cause by which programs know it.

use byzantine_status::Cause;

/// Cause and next step in plain words. Programs never read the words.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Detail {
    /// The message for people to read.
    pub text: String,
    /// The stable identifier for programs, if the message has one.
    pub cause: Option<Cause>,
}

impl Detail {
    /// Puts the words into a longer message.
    #[must_use]
    pub fn within(self, message: impl FnOnce(&str) -> String) -> Self {
        let text = message(&self.text);
        Self { text, ..self }
    }
}

impl From<Cause> for Detail {
    fn from(cause: Cause) -> Self {
        let (text, cause) = (cause.to_string(), Some(cause));
        Self { text, cause }
    }
}

impl From<String> for Detail {
    fn from(text: String) -> Self {
        Self { text, cause: None }
    }
}

impl From<&str> for Detail {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}
