//! Sample settings.

use byzantine_proof::HttpSettings;

/// The smallest valid HTTP settings of a new service.
pub fn http_settings() -> HttpSettings {
    HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        ..HttpSettings::placeholder()
    }
}
