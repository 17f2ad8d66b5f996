//! The table of built-in bugs.

pub(super) const FILE: &str = "testing/bugs/table.txt";

pub(super) struct Bug {
    pub(super) name: String,
    pub(super) what: String,
    pub(super) edits: Vec<Edit>,
    pub(super) finder: Finder,
}

/// One expression that is replaced.
pub(super) struct Edit {
    pub(super) file: String,
    /// The expression; or more, with the expression between « and ».
    pub(super) text: String,
    pub(super) replacement: String,
}

pub(super) enum Finder {
    Sim { arguments: String, seed: u64 },
    Test(String),
}

pub(super) fn read() -> Result<Vec<Bug>, String> {
    let table = crate::command::read(FILE)?;
    let entries = table.split("\n\n").filter(|it| !it.starts_with('#'));
    entries
        .map(|it| {
            bug(it).ok_or_else(|| {
                format!("{FILE}: this is not of the form that testing/bugs/README.md shows:\n{it}")
            })
        })
        .collect()
}

fn bug(entry: &str) -> Option<Bug> {
    let lines: Vec<_> = entry
        .lines()
        .map(|line| line.trim().split_once(": "))
        .collect::<Option<_>>()?;
    let [(name, what), edits @ .., last] = &lines[..] else {
        return None;
    };
    Some(Bug {
        name: (*name).to_owned(),
        what: (*what).to_owned(),
        edits: edits.chunks(3).map(edit).collect::<Option<_>>()?,
        finder: finder(*last)?,
    })
}

fn edit(lines: &[(&str, &str)]) -> Option<Edit> {
    let [("file", file), ("text", text), ("with", replacement)] = *lines else {
        return None;
    };
    Some(Edit {
        file: file.to_owned(),
        text: text.to_owned(),
        replacement: replacement.to_owned(),
    })
}

fn finder(line: (&str, &str)) -> Option<Finder> {
    match line {
        ("test", name) => Some(Finder::Test(name.to_owned())),
        ("sim", run) => {
            let (arguments, seed) = run.split_once(" --seed ")?;
            Some(Finder::Sim {
                arguments: arguments.to_owned(),
                seed: seed.parse().ok()?,
            })
        }
        _ => None,
    }
}
