//! The browser tests, run by Playwright.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{
    JavascriptClient, Script, ScriptOutput, SupportError, target_root, workspace_root,
};

use crate::browser::Browser;
use crate::build_folder::copy;

const PACKAGES: [&str; 4] =
    ["@playwright/test@1.65.1", "@axe-core/playwright@4.14.0", "otpauth@9.6.0", "jsqr@1.4.0"];
/// The folder of the packages. Its name must change with their versions.
const FOLDER: &str = "playwright-1.65.1-axe-4.14.0-otpauth-9.6.0-jsqr-1.4.0";
/// The variable with the folder for screenshots, read by the tests.
const PICTURES_VARIABLE: &str = "PHOTONDB_SCREENSHOTS";

/// A copy of the tests in `browser/`, next to their packages.
#[derive(Debug)]
pub struct Specs {
    packages: JavascriptClient,
    folder: tempfile::TempDir,
    browser: Browser,
}

impl Specs {
    /// Downloads missing packages and copies the tests.
    pub fn open(browser: Browser) -> Result<Self, SupportError> {
        let doing = |action| move |source| SupportError::Io { action, source };
        let packages = JavascriptClient::fetch_packages(FOLDER, &PACKAGES)?;
        let folder = tempfile::tempdir_in(packages.folder()).map_err(doing("create a folder for specs"))?;
        let specs = Path::new(env!("CARGO_MANIFEST_DIR")).join("browser");
        copy(&specs, &folder.path().join("browser")).map_err(doing("copy the specs"))?;
        Ok(Self { packages, folder, browser })
    }

    /// Returns the folder for screenshots: that in `PHOTONDB_SCREENSHOTS`, or else one in the build
    /// folder.
    pub fn pictures() -> PathBuf {
        match std::env::var_os(PICTURES_VARIABLE) {
            Some(folder) => workspace_root().join(folder),
            None => target_root().join("admin-pictures"),
        }
    }

    /// Runs one test file with a server.
    pub fn run(
        &self,
        spec: &str,
        url: &str,
        variables: &[(&str, &OsStr)],
        timeout: Duration,
    ) -> Result<ScriptOutput, SupportError> {
        let mut command = Command::new(self.packages.folder().join("node_modules/.bin/playwright"));
        command
            .current_dir(self.folder.path().join("browser"))
            // Playwright takes a pattern, and the name alone would match longer names, too.
            .args(["test", &format!("browser/{spec}")])
            .env("PHOTONDB_URL", url)
            .env(PICTURES_VARIABLE, Self::pictures())
            // Disable colours and cursor movements.
            .env("NO_COLOR", "1")
            .env("CI", "true")
            .envs(variables.iter().copied());
        self.browser.prepare(&mut command);
        Script::new(command, timeout).run()
    }
}
