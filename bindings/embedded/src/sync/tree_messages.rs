//! The messages of the tree port, as its client writes and reads them.

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_firebase::TreeError;
use photondb_firebase::service::Change;
use photondb_tree::{Format, Node, Patch, Path, json_members};

use crate::error::Result;

/// A message of the server.
pub(super) enum Received {
    /// The outcome of the request with this number. That of a login is its uid.
    Answer(u64, std::result::Result<Option<String>, TreeError>),
    Changed(Path, Change),
    /// The rules no longer allow a listener.
    Cancelled(Path),
    LoginEnded,
    Other,
}

/// A request, with the JSON of the members of its body.
pub(super) struct Request(&'static str, Vec<(&'static str, String)>);

impl Request {
    pub(super) fn log_in(token: &str) -> Result<Self> {
        Ok(Self("auth", vec![("cred", json::to_string(&token.into())?)]))
    }

    /// The server omits the first value if it equals `known`.
    pub(super) fn listen(path: &Path, known: &Node) -> Result<Self> {
        Self::at("q", path, Some(("h", json::to_string(&known.hash().into())?)))
    }

    pub(super) fn get(path: &Path) -> Result<Self> {
        Self::at("g", path, None)
    }

    pub(super) fn write(path: &Path, change: &Change) -> Result<Self> {
        match change {
            Change::Put(node) => Self::at("p", path, Some(("d", node.to_json(Format::EXPORT)))),
            Change::Patch(patch) => Self::at("m", path, Some(("d", patch.to_json(Format::EXPORT)))),
        }
    }

    pub(super) fn encode(&self, number: u64) -> String {
        let members: Vec<_> = self.1.iter().map(|(name, json)| format!(r#""{name}":{json}"#)).collect();
        format!(r#"{{"t":"d","d":{{"r":{number},"a":"{}","b":{{{}}}}}}}"#, self.0, members.join(","))
    }

    fn at(action: &'static str, path: &Path, member: Option<(&'static str, String)>) -> Result<Self> {
        Ok(Self(
            action,
            [("p", json::to_string(&path.to_string().into())?)].into_iter().chain(member).collect(),
        ))
    }
}

impl Received {
    /// `None` if the message is malformed.
    pub(super) fn read(message: &[u8]) -> Option<Self> {
        let data = Members::of(Members::of(message)?.json("d")?)?;
        let Some(body) = data.json("b") else { return Some(Self::Other) };
        let body = Members::of(body)?;
        if let Some(number) = data.value("r") {
            return Some(Self::Answer(
                number.as_number()? as u64,
                body.refusal()?.map_or_else(|| Ok(body.uid()), Err),
            ));
        }
        let path = || Path::parse(body.value("p")?.as_str()?).ok();
        Some(match data.value("a")?.as_str()? {
            "d" => Self::Changed(path()?, Change::Put(Node::from_json(body.json("d")?).ok()?)),
            "m" => Self::Changed(path()?, Change::Patch(Patch::from_json(body.json("d")?).ok()?)),
            "c" => Self::Cancelled(path()?),
            "ac" => Self::LoginEnded,
            _ => Self::Other,
        })
    }
}

struct Members<'a>(Vec<(String, &'a [u8])>);

impl<'a> Members<'a> {
    fn of(json: &'a [u8]) -> Option<Self> {
        json_members(json).ok().map(Self)
    }

    fn json(&self, wanted: &str) -> Option<&'a [u8]> {
        self.0.iter().find(|(name, _)| name == wanted).map(|(_, json)| *json)
    }

    fn value(&self, name: &str) -> Option<Datum> {
        json::parse(self.json(name)?, ParseLimits::default()).ok()
    }

    fn uid(&self) -> Option<String> {
        Some(self.value("d")?.get("auth")?.get("uid")?.as_str()?.to_owned())
    }

    /// The error in the body of an answer, if it has one.
    fn refusal(&self) -> Option<Option<TreeError>> {
        let text = || Some(self.value("d")?.as_str()?.to_owned());
        Some(Some(match self.value("s")?.as_str()? {
            "ok" => return Some(None),
            "permission_denied" => TreeError::Denied,
            "expired_token" => TreeError::ExpiredToken,
            "invalid_token" => TreeError::InvalidToken(text()?),
            "too_big" => TreeError::TooBig(text()?),
            "invalid_request" => TreeError::Invalid(text()?),
            _ => TreeError::Unavailable(text()?),
        }))
    }
}
