//! The library that is loaded into programs, and how they are made to load it.

use std::fs::{File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/libbyzantine.so"));

/// Puts the library at `path`, unless it is there.
///
/// # Errors
/// What the system says.
pub fn install(path: &Path) -> io::Result<()> {
    install_executable(path, LIBRARY)
}

pub(crate) fn install_executable(path: &Path, content: &[u8]) -> io::Result<()> {
    if std::fs::read(path).is_ok_and(|there| there == content) {
        return Ok(());
    }
    replace(path, content, Permissions::from_mode(0o755))
}

/// Writes a file that others may be using: they keep the one that they have.
pub(crate) fn replace(path: &Path, content: &[u8], permissions: Permissions) -> io::Result<()> {
    let new = path.with_extension(format!("new-{}", std::process::id()));
    let mut file = File::create(&new)?;
    file.write_all(content)?;
    file.set_permissions(permissions)?;
    // A file that is open for writing cannot be executed.
    drop(file);
    std::fs::rename(new, path)
}

/// The variables with which a program takes its time and randomness from `page`. `preload` is what
/// else it loads.
pub fn environment(
    library: &Path,
    page: &Path,
    preload: Option<&str>,
) -> Vec<(&'static str, String)> {
    let others = preload.filter(|others| !others.is_empty());
    let others = others.map_or(String::new(), |others| format!(":{others}"));
    vec![
        ("LD_PRELOAD", format!("{}{others}", library.display())),
        ("BYZANTINE_PAGE", page.display().to_string()),
        // The first process sets it to 0: those that it starts go on where it is.
        ("BYZANTINE_START", "1".to_owned()),
        // With several threads Node draws random bytes in the order in which they come.
        ("UV_THREADPOOL_SIZE", "1".to_owned()),
    ]
}

/// Whether a program is linked statically, as those of Go are: nothing can be loaded into it.
pub fn is_static(program: &Path) -> bool {
    let mut start = Vec::new();
    let read = File::open(program).and_then(|file| file.take(4096).read_to_end(&mut start));
    read.is_ok() && names_no_loader(&start).unwrap_or(false)
}

/// Looks for the program header `PT_INTERP` of an ELF file of 64 bits.
fn names_no_loader(file: &[u8]) -> Option<bool> {
    const LOADER: [u8; 4] = 3_u32.to_le_bytes();
    if !file.starts_with(b"\x7fELF\x02\x01") {
        return None;
    }
    let number = |at: usize| {
        Some(usize::from(u16::from_le_bytes(
            *file.get(at..)?.first_chunk()?,
        )))
    };
    let (first, size, count) = (number(32)?, number(54)?, number(56)?);
    let mut headers = file.get(first..)?.chunks(size.max(4)).take(count);
    Some(headers.all(|header| !header.starts_with(&LOADER)))
}
