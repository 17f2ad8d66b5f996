//! The decoders by name.

mod anchor;
mod archive;
mod backup;
mod configuration;
mod copied;
mod description;
mod evidence;
mod git_packets;
mod http;
mod index;
mod journal;
mod leaf;
mod listing;
mod manifest;
mod migration;
mod order;
mod pack;
mod plain;
mod point;
mod policy;
mod proof;
mod read;
mod read_path;
mod reconfiguration;
mod recovery;
mod relay;
mod request;
mod response;
mod saved;
mod schedule;
mod seen;
mod signature;
mod wire;

/// Decodes, and panics when something does not hold that must.
pub type Check = fn(&[u8]);

/// Decoders of bytes that somebody else wrote, with their names, which are also those of their
/// corpora.
pub const DECODERS: [(&str, Check); 33] = [
    ("anchor", anchor::check),
    ("archive", archive::check),
    ("backup", backup::check),
    ("configuration", configuration::check),
    ("copied", copied::check),
    ("evidence", evidence::check),
    ("description", description::check),
    ("git-packets", git_packets::check),
    ("http", http::check),
    ("index", index::check),
    ("journal", journal::check),
    ("leaf", leaf::check),
    ("listing", listing::check),
    ("manifest", manifest::check),
    ("migration", migration::check),
    ("order", order::check),
    ("pack", pack::check),
    ("plain", plain::check),
    ("point", point::check),
    ("policy", policy::check),
    ("proof", proof::check),
    ("read", read::check),
    ("read-path", read_path::check),
    ("reconfiguration", reconfiguration::check),
    ("recovery", recovery::check),
    ("relay", relay::check),
    ("request", request::check),
    ("response", response::check),
    ("saved", saved::check),
    ("schedule", schedule::check),
    ("seen", seen::check),
    ("signature", signature::check),
    ("wire", wire::check),
];
