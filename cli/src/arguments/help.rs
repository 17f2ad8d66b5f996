//! Arranges the help as `layout` says: `-h` is a summary of the common things, and `--help` has all.

use std::fmt::Write as _;

use clap::{Arg, Command};

use super::layout::{GROUPS, LAYOUTS, Layout};

/// How many of a command's examples `-h` shows.
const SHORT_EXAMPLES: usize = 2;

const ROOT_FOOTER: &str =
    "Use COMMAND -h for common options, --help for all details, or --version.";

const FOOTER: &str = "Use --help for all options, details and examples.";

/// Changes only the help, and nothing about how a command line is parsed.
pub(super) fn arrange(root: Command) -> Command {
    let template = root_template(&root);
    let root = root.mut_subcommands(|it| arrange_command("", it));
    root.help_template(template)
}

/// The subcommands of each group, under its title.
pub(super) fn groups(root: &Command) -> impl Iterator<Item = (&str, Vec<&Command>)> {
    GROUPS.iter().map(|(title, names)| {
        let commands = names.split(' ').filter_map(|it| root.find_subcommand(it));
        (*title, commands.collect())
    })
}

/// clap has no headings for subcommands, so the template lists them.
fn root_template(root: &Command) -> String {
    let styles = root.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let names = root.get_subcommands().map(|it| it.get_name().len());
    let width = names.max().unwrap_or_default();
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, commands) in groups(root) {
        let _ = writeln!(text, "\n{header}{title}:{header:#}");
        for command in commands {
            let (name, about) = (command.get_name(), command.get_about().unwrap_or_default());
            let _ = writeln!(text, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }
    format!("{text}\n{ROOT_FOOTER}{{after-help}}")
}

fn arrange_command(parent: &str, mut command: Command) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let path = path.trim_start();
    if let Some(layout) = LAYOUTS.iter().find(|it| it.command == path) {
        command = arrange_options(command, layout);
    }
    if let Some(text) = command.get_after_help().map(ToString::to_string) {
        command = command.after_help(summary(&text)).after_long_help(text);
    }
    command.mut_subcommands(|it| arrange_command(path, it))
}

fn arrange_options(mut command: Command, layout: &Layout) -> Command {
    let mut position = 0..;
    let mut place = |it: Arg| it.display_order(position.next());
    for (name, summary) in layout.common {
        command = edit(command, name, |it| {
            let details = it.get_help().cloned().unwrap_or_default();
            let it = place(it).help_heading(None);
            if summary.is_empty() {
                return it;
            }
            it.help(*summary).long_help(details)
        });
    }
    for (heading, names) in layout.sections {
        for name in names.split(' ') {
            command = edit(command, name, |it| place(it).help_heading(*heading));
        }
    }
    command.mut_args(|it| {
        let is_rare = it.get_help_heading().is_some();
        it.hide_short_help(is_rare)
    })
}

/// Edits an option and moves it to the end, which orders the headings. A command that needs Linux has
/// no options on other platforms.
fn edit(command: Command, name: &str, change: impl FnOnce(Arg) -> Arg) -> Command {
    let is_named = |it: &&Arg| it.get_long() == Some(name);
    let found = command.get_arguments().find(is_named);
    match found.map(|it| it.get_id().clone()) {
        Some(id) => command.mut_arg(id, change),
        None => command,
    }
}

/// The first examples in the text that follows the options, or all of a text without examples.
fn summary(text: &str) -> String {
    let mut paragraphs = text.split("\n\n");
    let Some(examples) = paragraphs.find(|it| it.starts_with("Example")) else {
        return text.to_owned();
    };
    let mut lines = examples.lines();
    let title = lines.next().unwrap_or_default();
    let whole = lines.filter(|it| !it.ends_with('\\') && !it.starts_with("   "));
    let shown: Vec<_> = whole.take(SHORT_EXAMPLES).collect();
    format!("{title}\n{}\n\n{FOOTER}", shown.join("\n"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use crate::arguments::Arguments;

    /// A command with more options needs a layout.
    const MANY_OPTIONS: usize = 10;

    #[test]
    fn every_subcommand_is_in_one_group() {
        let root = Arguments::definition();
        let visible = root.get_subcommands().filter(|it| !it.is_hide_set());
        let mut names: Vec<_> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<_> = GROUPS.iter().flat_map(|it| it.1.split(' ')).collect();
        names.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, names);
    }

    #[test]
    fn a_command_with_many_options_has_a_place_for_each() {
        let root = Arguments::definition();
        let named = |parent: &str, it: &Command| format!("{parent} {}", it.get_name());
        let mut pending = vec![(String::new(), &root)];
        while let Some((path, command)) = pending.pop() {
            let visible = command.get_subcommands().filter(|it| !it.is_hide_set());
            pending.extend(visible.map(|it| (named(&path, it), it)));
            let options = command.get_arguments().filter(|it| !it.is_hide_set());
            let options: Vec<_> = options.filter(|it| !it.is_positional()).collect();
            let Some(layout) = LAYOUTS.iter().find(|it| it.command == path.trim_start()) else {
                assert!(options.len() <= MANY_OPTIONS, "byz{path} has no layout");
                continue;
            };
            let shown = options.iter().filter(|it| !it.is_hide_short_help_set());
            let shown: Vec<_> = shown.filter_map(|it| it.get_long()).collect();
            let common: Vec<_> = layout.common.iter().map(|it| it.0).collect();
            assert_eq!(shown, common, "byz{path} -h");
            for name in layout.sections.iter().flat_map(|it| it.1.split(' ')) {
                let exists = options.iter().any(|it| it.get_long() == Some(name));
                assert!(exists, "byz{path} has no --{name}");
            }
        }
    }
}
