//! A directory of backups on a web server that lists its files and supports range requests.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use photondb_backup::RemoteDirectory;
use ureq::http::header::{AUTHORIZATION, CONTENT_LENGTH, RANGE};
use ureq::http::{Response, StatusCode};
use ureq::{Agent, Body, Error};

use crate::command_error::CommandError;
use crate::session::SessionArguments;

/// The time limit of a request. Large files are read with many requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(900);
/// The pauses before a failed request is sent again, in milliseconds.
const RETRY_PAUSES_MS: [u64; 4] = [100, 1000, 5000, 20_000];
/// Maximum length of the page that lists the files.
const LISTING_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Returns the argument as a URL, if it is one.
pub fn url(argument: &Path) -> Option<&str> {
    argument.to_str().filter(|text| text.starts_with("http://") || text.starts_with("https://"))
}

/// A directory on a web server.
pub struct WebDirectory {
    /// Ends with a slash.
    url: String,
    authorization: String,
    agent: Agent,
}

impl std::fmt::Debug for WebDirectory {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.url)
    }
}

impl WebDirectory {
    /// Uses the user, the password and the trusted certificates of the command line.
    pub fn new(url: &str, session: &SessionArguments) -> Result<Self, CommandError> {
        if url.contains(['@', '?', '#']) {
            let text = "the URL must name only a directory; log in with --user and --password-file";
            return Err(CommandError::Usage(text.to_owned()));
        }
        Ok(Self {
            url: format!("{}/", url.trim_end_matches('/')),
            agent: session.web_agent(url, REQUEST_TIMEOUT)?,
            authorization: session.credential()?.for_http(),
        })
    }

    fn file_url(&self, name: &str) -> String {
        format!("{}{name}", self.url)
    }
}

impl RemoteDirectory for WebDirectory {
    fn address(&self) -> &str {
        &self.url
    }

    fn names(&self) -> io::Result<Vec<String>> {
        // The first request is not repeated, so that a wrong address is reported at once.
        let response = self.agent.get(&self.url).header(AUTHORIZATION, &self.authorization).call();
        let page = response.and_then(|response| expect_status(response, StatusCode::OK));
        let page =
            page.and_then(|page| page.into_body().with_config().limit(LISTING_BYTES_MAX).read_to_vec());
        Ok(linked_names(&String::from_utf8_lossy(&page.map_err(Error::into_io)?)))
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        let request = || self.agent.head(self.file_url(name)).header(AUTHORIZATION, &self.authorization);
        let response = with_retries(|| expect_status(request().call()?, StatusCode::OK))?;
        let length =
            response.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
        length.ok_or_else(|| io::Error::other("the web server does not report the length of the file"))
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Vec<u8>> {
        with_retries(|| {
            let request = self.agent.get(self.file_url(name)).header(AUTHORIZATION, &self.authorization);
            let response =
                request.header(RANGE, format!("bytes={}-{}", range.start, range.end - 1)).call()?;
            let mut body = expect_status(response, StatusCode::PARTIAL_CONTENT)?.into_body().into_reader();
            let mut bytes = vec![0; (range.end - range.start) as usize];
            body.read_exact(&mut bytes)?;
            // The connection is only reused after the end of the body has been seen.
            io::copy(&mut body.take(1), &mut io::sink())?;
            Ok(bytes)
        })
    }
}

fn expect_status(response: Response<Body>, expected: StatusCode) -> Result<Response<Body>, Error> {
    match response.status() {
        status if status == expected => Ok(response),
        StatusCode::OK => Err(Error::Other("the web server does not support range requests".into())),
        status => Err(Error::StatusCode(status.as_u16())),
    }
}

/// Repeats a request after failures that may pass, so that they do not end a long restore.
fn with_retries<T>(request: impl Fn() -> Result<T, Error>) -> io::Result<T> {
    for pause_ms in RETRY_PAUSES_MS {
        match request() {
            Err(Error::Io(_) | Error::Timeout(_) | Error::ConnectionFailed | Error::StatusCode(500..)) => {
                sleep(Duration::from_millis(pause_ms));
            }
            Err(error @ Error::StatusCode(404)) => {
                return Err(io::Error::new(io::ErrorKind::NotFound, error));
            }
            result => return result.map_err(Error::into_io),
        }
    }
    request().map_err(Error::into_io)
}

/// The last segments of the links of an HTML page, each once.
fn linked_names(page: &str) -> Vec<String> {
    let targets = page.split("href=\"").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0));
    let names: BTreeSet<&str> = targets.filter_map(|target| target.rsplit('/').next()).collect();
    names.into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_name_only_files_of_the_directory() {
        let page = r#"<a href="b">b</a> <a href="./a">c</a> <a href="b"> <a href="//other/../d"> <a href="e"#;
        assert_eq!(linked_names(page), ["a", "b", "d"]);
    }
}
