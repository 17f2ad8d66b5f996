//! The app's command: found once, filled in for every replica.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::AppError;
use super::opt_outs::OptOuts;
use super::shared_port::Fallback;
use crate::project::Layout;

/// What stands for `{port}`, `{replica}` and `{data}`.
#[derive(Debug, Clone)]
pub(super) struct Values<'a> {
    pub(super) port: u16,
    pub(super) replica: usize,
    pub(super) data: &'a Path,
}

/// A command with placeholders and an existing program.
#[derive(Debug, Clone)]
pub struct Template {
    program: PathBuf,
    words: Vec<String>,
    port_fallback: Fallback,
    opt_outs: OptOuts,
}

impl Template {
    /// Checks the placeholders and finds the program: a path as it is, a name beside `beside`
    /// first, then on PATH.
    ///
    /// # Errors
    /// [`AppError::NothingToRun`], [`AppError::Placeholder`], [`AppError::NoProgram`] or
    /// [`AppError::NotExecutable`].
    pub fn new(words: &[String], beside: &Path) -> Result<Self, AppError> {
        Self::in_project(words, beside, None)
    }

    /// [`Template::new`], but a relative path to the program is tried in `project` first.
    pub fn in_project(
        words: &[String],
        beside: &Path,
        project: Option<&Path>,
    ) -> Result<Self, AppError> {
        let (program, _) = words.split_first().ok_or(AppError::NothingToRun)?;
        let project = project.and_then(|project| project.canonicalize().ok());
        let inside = project.map(|project| project.join(program));
        let inside = inside.filter(|path| program.contains('/') && path.exists());
        let program = inside.as_deref().and_then(Path::to_str).unwrap_or(program);
        let nothing = Values {
            port: 0,
            replica: 0,
            data: Path::new(""),
        };
        for word in words {
            fill(word, &nothing)?;
        }
        Ok(Self {
            program: find(program, beside)
                .map_err(|error| shell_syntax(&words[0], beside).unwrap_or(error))?,
            words: words.to_vec(),
            port_fallback: Fallback::default(),
            opt_outs: OptOuts::default(),
        })
    }

    /// A command that an earlier run has checked. Its program may now exist only in a view.
    pub fn recorded(program: PathBuf, words: Vec<String>) -> Self {
        Self {
            program,
            words,
            port_fallback: Fallback::default(),
            opt_outs: OptOuts::default(),
        }
    }

    /// Sets what the app does without, wherever this command starts it.
    #[must_use]
    pub fn with(self, opt_outs: OptOuts) -> Self {
        Self {
            port_fallback: Fallback::new(&opt_outs),
            opt_outs,
            ..self
        }
    }

    /// Which parts of the isolation the user has turned off for this app.
    pub const fn opt_outs(&self) -> &OptOuts {
        &self.opt_outs
    }

    pub(super) fn port_fallback(&self) -> Fallback {
        self.port_fallback.clone()
    }

    /// The program's path.
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// The words as they were given.
    pub fn words(&self) -> &[String] {
        &self.words
    }

    /// The app's data has a directory of its own if an argument has the placeholder `{data}`.
    pub fn layout(&self) -> Layout {
        let with = |data| {
            let (port, replica, data) = (0, 0, Path::new(data));
            self.arguments(&Values {
                port,
                replica,
                data,
            })
            .ok()
        };
        if with("a") == with("b") {
            Layout::Combined
        } else {
            Layout::SeparateData
        }
    }

    /// The arguments for one replica.
    pub(super) fn arguments(&self, values: &Values<'_>) -> Result<Vec<String>, AppError> {
        self.words[1..]
            .iter()
            .map(|word| fill(word, values))
            .collect()
    }
}

/// Replaces placeholders; `{{` and `}}` are braces, as is a brace that begins no name.
fn fill(word: &str, values: &Values<'_>) -> Result<String, AppError> {
    let (mut filled, mut rest) = (String::new(), word);
    while let Some(position) = rest.find(['{', '}']) {
        filled.push_str(&rest[..position]);
        let brace = &rest[position..=position];
        rest = &rest[position + 1..];
        if let Some(after) = rest.strip_prefix(brace) {
            filled.push_str(brace);
            rest = after;
            continue;
        }
        match rest
            .split_once('}')
            .filter(|(name, _)| brace == "{" && is_name(name))
        {
            None => filled.push_str(brace),
            Some((name, after)) => {
                filled.push_str(&value(name, values)?);
                rest = after;
            }
        }
    }
    filled.push_str(rest);
    Ok(filled)
}

/// JSON and shell braces in a command are no placeholders.
fn is_name(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

fn value(name: &str, values: &Values<'_>) -> Result<String, AppError> {
    match name {
        "port" => Ok(values.port.to_string()),
        "replica" => Ok(values.replica.to_string()),
        "data" => Ok(values.data.display().to_string()),
        name => Err(AppError::Placeholder {
            name: name.to_owned(),
        }),
    }
}

fn find(program: &str, beside: &Path) -> Result<PathBuf, AppError> {
    if program.contains('/') {
        let path = std::path::absolute(program).unwrap_or_else(|_| PathBuf::from(program));
        return executable(&path).map(|()| path);
    }
    let search = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::iter::once(beside.to_owned()).chain(std::env::split_paths(&search));
    let found = directories
        .map(|directory| directory.join(program))
        .find(|path| executable(path).is_ok());
    found.ok_or_else(|| absent(program, beside))
}

/// The error for a first word that only a shell would understand.
fn shell_syntax(word: &str, beside: &Path) -> Option<AppError> {
    let assigned = word.split_once('=').map(|(name, _)| name);
    let (why, next) = match assigned.filter(|name| is_name(name)) {
        Some("PORT") => (
            "a variable assignment",
            "remove it: byz sets PORT for each replica; set other variables before `byz`",
        ),
        Some(_) => (
            "a variable assignment",
            "set variables before `byz`; the app inherits them",
        ),
        None => {
            let (first, _) = word.split_once(char::is_whitespace)?;
            find(first, beside).ok()?;
            (
                "a whole command in one argument",
                "remove the quotes, or use sh -c 'COMMAND'",
            )
        }
    };
    let word = word.to_owned();
    Some(AppError::ShellSyntax { word, why, next })
}

fn executable(path: &Path) -> Result<(), AppError> {
    let refused = |why: String, next: &str| AppError::NotExecutable {
        path: path.to_owned(),
        why,
        next: next.to_owned(),
    };
    let metadata = std::fs::metadata(path).map_err(|error| {
        refused(
            error.to_string(),
            "check the path, and that the program is built",
        )
    })?;
    if metadata.is_dir() {
        Err(refused(
            "it is a directory".to_owned(),
            "give the path of the program",
        ))
    } else if metadata.permissions().mode() & 0o111 == 0 {
        Err(refused(
            "it lacks the execute permission".to_owned(),
            "add it with chmod +x",
        ))
    } else {
        Ok(())
    }
}

/// A program that is nowhere, with the one beside us that it may have meant.
fn absent(program: &str, beside: &Path) -> AppError {
    let names = std::fs::read_dir(beside).into_iter().flatten().flatten();
    let mut names = names
        .take(4096)
        .filter_map(|entry| entry.file_name().into_string().ok());
    let here = Path::new(program).exists();
    let typos = (program.len() / 3).max(1);
    let next = match names.find(|name| strsim::osa_distance(program, name) <= typos) {
        _ if here => format!("write ./{program} for the file in this directory"),
        Some(meant) => format!("did you mean `{meant}`?"),
        None => "build or install it, or give its path".to_owned(),
    };
    AppError::NoProgram {
        program: program.to_owned(),
        beside: beside.to_owned(),
        next,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled() {
        let values = Values {
            port: 8,
            replica: 2,
            data: Path::new("/d"),
        };
        let cases = [
            ("--port={port}", "--port=8"),
            ("{data}/db-{replica}", "/d/db-2"),
            ("{{port}}", "{port}"),
            ("{\"a\": {}}", "{\"a\": {}"),
            ("{ port }", "{ port }"),
        ];
        for (word, filled) in cases {
            assert_eq!(fill(word, &values).unwrap(), filled, "{word}");
        }
        assert!(matches!(
            fill("{host}", &values),
            Err(AppError::Placeholder { .. })
        ));
    }

    #[test]
    fn only_the_data_placeholder_separates_the_data() {
        let layout = |argument: &str| {
            let words = vec!["app".to_owned(), argument.to_owned()];
            Template::recorded(PathBuf::new(), words).layout()
        };
        assert_eq!(layout("--db={data}/rows"), Layout::SeparateData);
        assert_eq!(layout("--db={{data}}/{port}"), Layout::Combined);
    }

    #[test]
    fn programs_are_found_beside_us_first() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("sh");
        std::fs::write(&path, "").unwrap();
        let words = ["sh".to_owned()];
        let found = Template::new(&words, directory.path()).unwrap();
        assert_ne!(found.program(), path, "it is not executable");
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
        assert_eq!(
            Template::new(&words, directory.path()).unwrap().program(),
            path
        );
        let absent = Template::new(&["no-such-program".to_owned()], directory.path());
        assert!(matches!(absent, Err(AppError::NoProgram { .. })));
    }
}
