//! curl options that have no effect in `byz call`, or no equivalent. None is shown in the help.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};

use crate::error::CliError;

/// Short and long names of options whose behavior is already the default.
const IGNORED: [(Option<char>, &str); 7] = [
    (Some('S'), "show-error"),
    (Some('g'), "globoff"),
    (Some('N'), "no-buffer"),
    (None, "no-progress-meter"),
    (None, "compressed"),
    (None, "http1.1"),
    (None, "basic"),
];

const PROXY: &str = "run `byz proxy` and send the request through it with curl";
const CERTIFICATES: &str = "to trust a private CA, set SSL_CERT_FILE to its certificate";
const REDIRECT: &str =
    "a proof covers one URL: add -i to see the Location header, then call that URL";

/// Short name, long name, and what to do instead.
const UNSUPPORTED: [(Option<char>, &str, &str); 17] = [
    (Some('F'), "form", PROXY),
    (Some('c'), "cookie-jar", PROXY),
    (None, "digest", PROXY),
    (None, "anyauth", "use -u alone, for basic authentication"),
    (Some('L'), "location", REDIRECT),
    (Some('k'), "insecure", CERTIFICATES),
    (None, "cacert", CERTIFICATES),
    (Some('O'), "remote-name", "write -o FILE"),
    (Some('v'), "verbose", "write -i to see the response headers"),
    (Some('w'), "write-out", "use --output json"),
    (Some('e'), "referer", "write -H 'Referer: URL'"),
    (Some('r'), "range", "write -H 'Range: bytes=FROM-TO'"),
    (Some('x'), "proxy", "use an address that needs no proxy"),
    (None, "oauth2-bearer", "write -H 'Authorization: Bearer …'"),
    (None, "connect-timeout", "write --timeout 5s, for example"),
    (None, "retry", "remove it: failed attempts are retried"),
    (None, "http2", "remove it: byz uses HTTP/1.1"),
];

/// The first unsupported option that was given, as an index into [`UNSUPPORTED`].
#[derive(Debug)]
pub(super) struct CurlOptions(Option<usize>);

impl CurlOptions {
    pub(super) fn check(&self) -> Result<(), CliError> {
        let Some((short, long, next)) = self.0.map(|index| UNSUPPORTED[index]) else {
            return Ok(());
        };
        let short = short.map_or_default(|it| format!("-{it}/"));
        let problem = format!("`byz call` does not support curl's {short}--{long}");
        Err(CliError::Usage { problem, next })
    }
}

impl Args for CurlOptions {
    fn augment_args(command: Command) -> Command {
        let flag = |(short, long): (Option<char>, &'static str)| {
            let flag = Arg::new(long).short(short).long(long);
            flag.action(ArgAction::Count).hide(true)
        };
        // An option's value is parsed as one more URL, which is never looked at.
        let unsupported = UNSUPPORTED.map(|(short, long, _)| flag((short, long)));
        command.args(IGNORED.map(flag)).args(unsupported)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for CurlOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut options = UNSUPPORTED.iter();
        let given = options.position(|(_, long, _)| matches.get_count(long) > 0);
        Ok(Self(given))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|options| *self = options)
    }
}
