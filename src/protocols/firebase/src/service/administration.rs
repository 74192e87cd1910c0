//! What only administrators may do. Everything here fails with [`TreeError::Denied`] for other callers.

use bytes::Bytes;
use photondb_catalog::Principal;
use photondb_reql::ReqlError;
use photondb_server::procedures::{Call, LeaderCall};
use photondb_server::{BoxFuture, Context};
use photondb_tree::rules::Warning;
use photondb_tree::{Key, Path};

use super::Caller;
use super::login::{audience, refused};
use super::remote::check_server;
use crate::error::{Result, TreeError};
use crate::store::{
    self, Action, Change, CheckStep, Checked, Children, GetRules, Leaves, ListChildren, ListLeaves,
    Operation, SetRules, Stage, Trial, Verdict, Wire, parse_rules, wire_struct,
};

/// The name of the call that signs a token at the leader.
pub(super) const TOKENS: &str = "tree_tokens";
/// Maximum length of the uid and of the e-mail address in a token, in bytes.
const CLAIM_BYTES_MAX: usize = 512;

impl Caller {
    /// The text of the rules, as it was stored.
    pub async fn rules(&self) -> Result<String> {
        self.inspect(&GetRules {}).await
    }

    /// Checks rules, and stores them unless this is a dry run. That creates the namespace, and starts to build its indexes.
    pub async fn set_rules(&self, text: &str, is_dry_run: bool) -> Result<Vec<Warning>> {
        let (actor, text) = (self.admit().await?, text.to_owned());
        actor.check_administrator(!is_dry_run)?;
        let parse = move || parse_rules(&text).map(|rules| (rules.warnings().to_vec(), text));
        let (warnings, text) = self.trees().compute(true, parse).await??;
        if !is_dry_run {
            self.trees().run(self.namespace(), &actor, &SetRules { text }).await?;
            self.note_new_rules().await;
        }
        Ok(warnings)
    }

    /// Fails unless another caller may make a change. Nothing is written.
    pub async fn check_write_of(&self, writer: &Self, path: &Path, change: &Change) -> Result<()> {
        let actor = writer.admit().await?;
        let trial = Trial {
            path: path.clone(),
            action: Action::Write(change.clone()),
            auth: actor.auth,
            rules: None,
        };
        let is_allowed = actor.may_write
            && (actor.skips_rules && actor.may_delete || self.simulate(trial).await?.is_allowed);
        if is_allowed { Ok(()) } else { Err(TreeError::Denied) }
    }

    /// Runs the rules for a request of any user.
    pub async fn simulate(&self, trial: Trial) -> Result<Verdict> {
        let (actor, namespace) = (self.admit().await?, self.namespace().to_owned());
        actor.check_administrator(false)?;
        let call = self.trees().compute(true, move || store::call(&namespace, &actor, &trial)).await?;
        self.trees().run_call(self.namespace(), call).await
    }

    /// Lists the children from `start` on, or `backwards` those before it, without reading their descendants.
    pub async fn children(
        &self,
        path: &Path,
        start: Option<&Key>,
        limit: usize,
        backwards: bool,
    ) -> Result<Children> {
        self.inspect(&ListChildren { path: path.clone(), start: start.cloned(), limit, backwards }).await
    }

    /// A page of the leaves at and below a path, which begins after the last leaf of the page before.
    pub async fn leaves(&self, path: &Path, after: Option<&Path>) -> Result<Leaves> {
        self.inspect(&ListLeaves { path: path.clone(), after: after.cloned() }).await
    }

    /// Compares the order rows with the leaves, in steps, and perhaps repairs them.
    pub async fn check(&self, repairs: bool) -> Result<Checked> {
        self.admit().await?.check_administrator(repairs)?;
        let mut step = CheckStep {
            stage: Stage::Leaves(None),
            found: Checked { is_repaired: repairs, ..Checked::default() },
        };
        loop {
            match self.look(&self.actor().await?, &step).await? {
                (Some(stage), found) => step = CheckStep { stage, found },
                (None, found) => return Ok(found),
            }
        }
    }

    /// Signs a token for a user, which is valid for an hour, and only for this namespace. Under the emulator, any caller may.
    pub async fn mint_token(&self, uid: &str, email: Option<&str>) -> Result<String> {
        let actor = self.admit().await?;
        if !self.trees().is_emulator() {
            // The token can do whatever the rules allow, so it must not widen a narrower scope.
            actor.check_administrator(true)?;
        }
        if uid.is_empty() || uid.len().max(email.map_or(0, str::len)) > CLAIM_BYTES_MAX {
            let text = format!(
                "A token needs a uid. That and the e-mail address may have {CLAIM_BYTES_MAX} bytes each."
            );
            return Err(TreeError::Invalid(text));
        }
        let order = Order {
            audience: audience(self.namespace()),
            uid: uid.to_owned(),
            email: email.map(str::to_owned),
        };
        self.trees().send(Call::at_leader(TOKENS, order.to_bytes())).await
    }

    async fn inspect<O: Operation + Sync>(&self, operation: &O) -> Result<O::Reply> {
        let actor = self.admit().await?;
        actor.check_administrator(false)?;
        self.look(&actor, operation).await
    }
}

/// A request for a token.
struct Order {
    audience: String,
    uid: String,
    email: Option<String>,
}
wire_struct!(Order { audience, uid, email });

/// Signs tokens for all servers, because a proxy has no keys.
pub(super) struct Minter;

impl LeaderCall for Minter {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, std::result::Result<Bytes, ReqlError>> {
        Box::pin(async move {
            check_server(principal)?;
            let Order { audience, uid, email } = Wire::from_bytes(&request)?;
            let token = context.accounts.issue_port_token(&audience, &uid, email.as_deref()).await;
            Ok(token.map_err(refused).to_bytes())
        })
    }
}
