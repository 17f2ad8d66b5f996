//! Command-line options.

/// Removes `name`. Returns whether it was given, and the other arguments.
pub(crate) fn flag(arguments: &[String], name: &str) -> (bool, Vec<String>) {
    let rest: Vec<_> = arguments.iter().filter(|it| *it != name).cloned().collect();
    (rest.len() < arguments.len(), rest)
}

/// Removes `--name VALUE` or `--name=VALUE`. Returns the value and the other arguments.
pub(crate) fn take(
    arguments: &[String],
    name: &str,
) -> Result<(Option<String>, Vec<String>), String> {
    let (mut found, mut rest, mut arguments) = (None, Vec::new(), arguments.iter());
    while let Some(argument) = arguments.next() {
        let value = match argument.split_once('=') {
            Some((option, value)) if option == name => value,
            _ if argument == name => arguments.next().map_or("", String::as_str),
            _ => {
                rest.push(argument.clone());
                continue;
            }
        };
        if value.is_empty() || value.starts_with("--") {
            return Err(format!("{name} needs a value"));
        }
        if found.replace(value.to_owned()).is_some() {
            return Err(format!("{name} is given twice"));
        }
    }
    Ok((found, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn context(line: &str) -> Result<(Option<String>, Vec<String>), String> {
        let arguments: Vec<_> = line.split(' ').map(str::to_owned).collect();
        take(&arguments, "--context")
    }

    #[test]
    fn both_forms_are_taken_and_mistakes_are_refused() {
        let expected = Ok((Some("a=b".to_owned()), vec!["s1".to_owned()]));
        assert_eq!(context("--context a=b s1"), expected);
        assert_eq!(context("s1 --context=a=b"), expected);
        assert_eq!(context("s1"), Ok((None, vec!["s1".to_owned()])));
        for wrong in ["--context", "--context=", "--context=a --context b"] {
            assert!(context(wrong).is_err(), "{wrong}");
        }
    }
}
