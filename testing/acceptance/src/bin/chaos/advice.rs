//! Reads the next step from the text of `byz status`, of this release or an earlier one.

const NEXT: &str = "next: ";

/// Earlier releases name it only in a replica's details.
const REPORT: &str = "`byz run --replay report`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Advice {
    /// The arguments of a `byz snapshot`.
    Snapshot(Vec<String>),
    /// Those of a `byz recover --from-files`.
    FromFiles(Vec<String>),
    /// Those of a `byz void`.
    Void(Vec<String>),
    /// Start the service again with `--replay report`.
    Report,
}

impl Advice {
    /// The first command of the verdict's next step. None means that an administrator waits.
    pub(crate) fn of(status: &str) -> Option<Self> {
        let Some(words) = first_command(status) else {
            return status.contains(REPORT).then_some(Self::Report);
        };
        let has = |word: &str| words.iter().any(|it| it == word);
        match words.first()?.as_str() {
            "snapshot" => Some(Self::Snapshot(words)),
            "recover" if has("--from-files") => Some(Self::FromFiles(words)),
            "void" => Some(Self::Void(words)),
            "run" if has("--replay") && has("report") => Some(Self::Report),
            _ => None,
        }
    }

    /// The arguments of the command that an error offers as the second way.
    pub(crate) fn otherwise(error: &str) -> Option<Vec<String>> {
        let command = error.split_once("Otherwise `byz ")?.1.split_once('`')?.0;
        Some(command.split_whitespace().map(str::to_owned).collect())
    }
}

/// Its words after `byz`. The next step continues on indented lines.
fn first_command(status: &str) -> Option<Vec<String>> {
    let mut lines = status.lines().skip_while(|it| !it.starts_with(NEXT));
    let mut step = lines.next()?.to_owned();
    step.extend(lines.take_while(|it| it.starts_with(' ')));
    let mut quoted = step.split('`').skip(1).step_by(2);
    let command = quoted.find_map(|it| it.strip_prefix("byz "))?;
    Some(command.split_whitespace().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn the_first_command_of_the_next_step_is_the_advice() {
        for (status, expected) in [
            (
                "a: serving\nnext: run `byz snapshot --data d`, or else `byz void 1.0`\n",
                Advice::Snapshot(words("snapshot --data d")),
            ),
            (
                "next: not `Strict`; run\n  `byz recover --data d\n  --from-files`\n---",
                Advice::FromFiles(words("recover --data d --from-files")),
            ),
            (
                "next: run `byz void 9.0`\ndetails:\n  or `byz run --replay report`",
                Advice::Void(words("void 9.0")),
            ),
            (
                "next: repair the apps\ndetails:\n  or `byz run --replay report`",
                Advice::Report,
            ),
        ] {
            assert_eq!(Advice::of(status), Some(expected), "{status}");
        }
    }

    #[test]
    fn anything_else_means_waiting() {
        for status in [
            "",
            "a: serving\ndetails:\n  `byz snapshot`",
            "next: wait for the repair\ndetails:\n  `byz snapshot`",
            "next: run `byz recover`",
        ] {
            assert_eq!(Advice::of(status), None, "{status}");
        }
    }
}
