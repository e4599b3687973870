//! Build steps that cargo lacks. `cargo xtask dist` builds the published binary.

mod commands;
mod dist;
mod training;

use anyhow::bail;

const USAGE: &str = "\
Usage: cargo xtask dist

Records a profile, and builds the published binary with it, as target/dist/quorate.";

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.join(" ").as_str() {
        "dist" => dist::build(),
        "" | "help" | "-h" | "--help" => {
            println!("{USAGE}");
            Ok(())
        }
        unknown => bail!("there is no task `{unknown}`\n\n{USAGE}"),
    }
}
