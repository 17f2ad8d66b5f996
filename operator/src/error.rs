//! Why the operator could not do something.

/// Why the operator could not do something; each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// The API server refuses, or cannot be reached.
    #[error("cannot {what}: {source}")]
    Cluster {
        /// What was tried, such as `apply StatefulSet wallet-0`.
        what: String,
        /// What it said.
        source: kube::Error,
    },
    /// An address cannot be listened on.
    #[error("cannot listen on port {port}: {source}; check whether another process is using it")]
    Listen {
        /// The port.
        port: u16,
        /// What the system said.
        source: std::io::Error,
    },
    /// Signals cannot be received.
    #[error("cannot listen for signals: {source}")]
    Signals {
        /// What the system said.
        source: std::io::Error,
    },
    /// A needed variable of the environment is missing.
    #[error("environment variable {name} is not set: set it to {meaning}, as the Helm chart does")]
    Unset {
        /// The variable.
        name: &'static str,
        /// What it is.
        meaning: &'static str,
    },
    /// A variable of the environment has an invalid value.
    #[error("environment variable {name} is {value:?}: set it to {expected}")]
    InvalidVariable {
        /// The variable.
        name: &'static str,
        /// Its value.
        value: String,
        /// The valid values.
        expected: &'static str,
    },
    /// The enrolment server cannot begin.
    #[error("cannot start the enrolment server: {source}")]
    Authority {
        /// Why.
        #[from]
        source: crate::enrolment::AuthorityError,
    },
    /// A metric cannot be registered.
    #[error("cannot register a metric: {source}")]
    Metric {
        /// Why.
        #[from]
        source: prometheus::Error,
    },
    /// A resource cannot be read, perhaps because a newer version wrote it.
    #[error(
        "this version of the operator cannot read the resource and leaves its objects unchanged: \
         {why}. Next: correct the resource, or install the operator version that wrote it"
    )]
    Unreadable {
        /// What is wrong with it.
        why: String,
    },
}

impl OperatorError {
    /// Whether the world changed between reading and writing, so that looking again helps.
    pub(crate) fn is_conflict(&self) -> bool {
        let status = self.answer();
        status.is_some_and(|status| status.code == 409 || status.code == 404)
    }

    /// What the API server said when it refused a write that it understood.
    pub fn refusal(&self) -> Option<&str> {
        let status = self.answer().filter(|_| !self.is_conflict());
        status.map(|status| status.message.as_str())
    }

    /// In one word, for the Event that tells it.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Unreadable { .. } => "Unreadable",
            _ => "LookFailed",
        }
    }

    fn answer(&self) -> Option<&kube::core::Status> {
        match self {
            Self::Cluster {
                source: kube::Error::Api(status),
                ..
            } => Some(status),
            _ => None,
        }
    }
}

pub(crate) fn failed(what: String, source: kube::Error) -> OperatorError {
    OperatorError::Cluster { what, source }
}
