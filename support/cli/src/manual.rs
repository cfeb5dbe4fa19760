//! The man pages of a program, and its completions for shells. Both are made from its `--help`.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::{Arg, ArgMatches, Command};
use clap_complete::Shell;

const COMMAND: &str = "write-manual";
const FOLDER: &str = "DIR";

/// Returns the command that asks for the files. It is for those who install a program, so `--help` omits it.
pub(crate) fn command() -> Command {
    let folder = Arg::new(FOLDER).required(true).value_parser(clap::value_parser!(PathBuf));
    Command::new(COMMAND)
        .about("Generate man pages, and shell completions for bash, zsh and fish")
        .arg(folder.help("Output directory, such as /usr/local/share or ~/.local/share"))
        .hide(true)
}

/// Returns the folder, if the command line asks for the files.
pub(crate) fn wanted(matches: &ArgMatches) -> Option<&PathBuf> {
    matches.subcommand_matches(COMMAND)?.get_one(FOLDER)
}

/// Writes the files to where man and the shells look for them below `share`.
pub(crate) fn write(program: Command, share: &Path) -> io::Result<()> {
    let made = |folder| fs::create_dir_all(share.join(folder)).map(|()| share.join(folder));
    let name = program.get_name();
    for (shell, folder, file) in [
        (Shell::Bash, "bash-completion/completions", name.to_owned()),
        (Shell::Zsh, "zsh/site-functions", format!("_{name}")),
        (Shell::Fish, "fish/vendor_completions.d", format!("{name}.fish")),
    ] {
        // In memory, because the generator panics if it cannot write.
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut program.clone(), name, &mut script);
        fs::write(made(folder)?.join(file), script)?;
    }
    let mut program = program.disable_help_subcommand(true);
    program.build();
    write_pages(&program, &made("man/man1")?)
}

/// Writes the page of a command, and those of the commands below it.
fn write_pages(command: &Command, folder: &Path) -> io::Result<()> {
    let (man, mut page) = (clap_mangen::Man::new(command.clone()), Vec::new());
    man.render(&mut page)?;
    // The text after the options has tables, so its lines must not be filled.
    let page = String::from_utf8_lossy(&page).replace(".SH EXTRA\n", ".SH NOTES\n.nf\n");
    fs::write(folder.join(man.get_filename()), page)?;
    command
        .get_subcommands()
        .filter(|it| !it.is_hide_set())
        .try_for_each(|it| write_pages(it, folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_man_page_and_every_shell_know_the_option_of_a_subcommand() {
        let run = Command::new("run").arg(Arg::new("slowly").long("slowly"));
        let share = tempfile::tempdir().unwrap();
        write(Command::new("tool").subcommand(run), share.path()).unwrap();
        for file in [
            "man/man1/tool-run.1",
            "bash-completion/completions/tool",
            "zsh/site-functions/_tool",
            "fish/vendor_completions.d/tool.fish",
        ] {
            assert!(
                fs::read_to_string(share.path().join(file)).unwrap().contains("slowly"),
                "{file}"
            );
        }
    }
}
