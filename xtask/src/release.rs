//! Makes the files of a release. The scripts in `xtask/release` call the packaging tools.

use std::{
    fs,
    path::{self, Path, PathBuf},
};

use anyhow::{Result, ensure};

use crate::{commands::run, dist, libraries::Libraries, paths, tools::Tools};

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The keys that sign Debian's packages, from which the images take glibc.
const DEBIAN_KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// Builds both binaries and packages them. Returns the folder of the files.
pub(crate) fn build_and_package() -> Result<PathBuf> {
    // A missing tool is reported before the long builds.
    prepare()?;
    package(&dist::build_x86_64()?, &dist::build_arm64()?)
}

/// Replaces the folder `artifacts` in the target directory, and returns it.
pub(crate) fn package(x86_64: &Path, arm64: &Path) -> Result<PathBuf> {
    let tools = prepare()?;
    let scratch = tempfile::tempdir_in(paths::target_dir()?)?;
    let work = scratch.path();
    let out = work.join("artifacts");
    fs::create_dir(&out)?;

    eprintln!("Collecting the licences and the bill of materials");
    let libraries = Libraries::find(&tools)?;
    libraries.write_licences(&tools, &work.join("licenses"))?;
    let bill = libraries.bill_of_materials(&tools)?;
    fs::write(
        out.join(format!("quorate-{VERSION}.cdx.json")),
        format!("{bill:#}\n"),
    )?;

    let script = |name: &str| {
        let mut command = tools.command(paths::workspace().join("xtask/release").join(name))?;
        command
            .env("VERSION", VERSION)
            .env("WORK", work)
            .env("OUT", &out);
        anyhow::Ok(command)
    };
    for (binary, names) in [(x86_64, ["x86_64", "amd64"]), (arm64, ["aarch64", "arm64"])] {
        eprintln!("Packaging {}", binary.display());
        let binary = path::absolute(binary)?;
        let glibc = format!("2.{}", dist::needed_glibc_minor(&tools, &binary)?);
        run(script("packages")?.arg(binary).args(names).arg(glibc))?;
    }
    eprintln!("Building the images");
    run(script("images")?.arg(DEBIAN_KEYRING))?;
    run(&mut script("finish")?)?;

    let artifacts = paths::target_dir()?.join("artifacts");
    if artifacts.exists() {
        fs::remove_dir_all(&artifacts)?;
    }
    fs::rename(out, &artifacts)?;
    scratch.close()?;
    Ok(artifacts)
}

fn prepare() -> Result<Tools> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "packaging needs root, because the images have files of several users"
    );
    ensure!(
        Path::new(DEBIAN_KEYRING).exists() && Path::new("/usr/bin/mmdebstrap").exists(),
        "packaging needs Debian or Ubuntu, with the packages debian-archive-keyring and mmdebstrap"
    );
    Tools::for_packaging()
}
