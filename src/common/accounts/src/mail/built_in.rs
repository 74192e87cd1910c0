//! The kinds of mails, and what they say unless an application has templates of its own.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::wording::MailText;

/// A kind of mail, which has its own templates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MailKind {
    /// Finishes a sign-up.
    Signup,
    /// Verifies the present address of an account.
    Verify,
    /// Confirms another address.
    NewAddress,
    /// Sets a new password.
    Reset,
    /// Logs in without a password.
    Login,
    /// Invites somebody new.
    Invitation,
    /// Invites somebody who has an account.
    InvitationNotice,
    /// Answers a sign-up with a taken address, and offers a reset.
    AccountExists,
    /// Answers another request for a taken address.
    AddressTaken,
    /// Reports a new password.
    PasswordChanged,
    /// Reports a new address to the former one.
    AddressChanged,
    /// Reports that a second factor was added or removed.
    SecondFactorChanged,
}

impl fmt::Display for MailKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}

impl MailKind {
    /// All kinds.
    pub const ALL: [Self; 12] = [
        Self::Signup,
        Self::Verify,
        Self::NewAddress,
        Self::Reset,
        Self::Login,
        Self::Invitation,
        Self::InvitationNotice,
        Self::AccountExists,
        Self::AddressTaken,
        Self::PasswordChanged,
        Self::AddressChanged,
        Self::SecondFactorChanged,
    ];

    /// What precedes the code in the fragment of the link. `None` if the mail has no code.
    pub(super) fn link_parameters(self) -> Option<&'static str> {
        match self {
            Self::Signup | Self::Verify | Self::NewAddress => Some("photondb_action=verify"),
            Self::Reset | Self::AccountExists => Some("photondb_action=reset"),
            // So every page that can reset a password also accepts invitations.
            Self::Invitation => Some("photondb_action=reset&invited=true"),
            Self::Login => Some("photondb_action=login"),
            Self::InvitationNotice
            | Self::AddressTaken
            | Self::PasswordChanged
            | Self::AddressChanged
            | Self::SecondFactorChanged => None,
        }
    }

    pub(super) fn variables(self) -> &'static [&'static str] {
        match self {
            Self::Invitation => &["app", "email", "link", "code", "inviter", "message"],
            Self::InvitationNotice => &["app", "email", "link", "inviter", "message"],
            _ if self.link_parameters().is_some() => &["app", "email", "link", "code"],
            _ => &["app", "email"],
        }
    }
}

/// The templates of a kind by their languages.
pub(super) fn all(kind: MailKind) -> BTreeMap<&'static str, MailText> {
    [ENGLISH, GERMAN, SPANISH, FRENCH].map(|phrases| (phrases.language, phrases.template(kind))).into()
}

pub(super) fn english(kind: MailKind) -> MailText {
    ENGLISH.template(kind)
}

/// What the templates of one language are made of.
struct Phrases {
    language: &'static str,
    open_link: &'static str,
    enter_code: &'static str,
    /// Is followed by one of the durations.
    works_once: &'static str,
    /// A quarter of an hour, an hour, a day and a week.
    durations: [&'static str; 4],
    ignore: &'static str,
    invited: &'static str,
    /// The subject and the main paragraph.
    of_kind: fn(MailKind) -> (&'static str, &'static str),
}

impl Phrases {
    fn template(&self, kind: MailKind) -> MailText {
        let (subject, paragraph) = (self.of_kind)(kind);
        let mut parts = Vec::new();
        if matches!(kind, MailKind::Invitation | MailKind::InvitationNotice) {
            parts.extend([self.invited, "\n\n{{#message}}> {{message}}\n\n{{/message}}"]);
        }
        parts.push(paragraph);

        if kind.link_parameters().is_some() {
            parts.extend(["\n\n{{#link}}", self.open_link, "\n\n{{link}}{{/link}}"]);
            parts.extend(["{{^link}}", self.enter_code, "\n\nCode: {{code}}{{/link}}\n\n"]);
            parts.extend([self.works_once, " "]);
        }

        let [minutes, hour, day, week] = self.durations;
        match kind {
            MailKind::Login => parts.extend([minutes, ". ", self.ignore]),
            MailKind::Reset | MailKind::AccountExists => parts.extend([hour, ". ", self.ignore]),
            MailKind::Signup | MailKind::Verify | MailKind::NewAddress => {
                parts.extend([day, ". ", self.ignore])
            }
            MailKind::Invitation => parts.extend([week, "."]),
            MailKind::InvitationNotice => parts.push("{{#link}}\n\n{{link}}{{/link}}"),
            MailKind::AddressTaken
            | MailKind::PasswordChanged
            | MailKind::AddressChanged
            | MailKind::SecondFactorChanged => {}
        }
        MailText { subject: ["{{#app}}{{app}}: {{/app}}", subject].concat(), text: parts.concat() + "\n" }
    }
}

const ENGLISH: Phrases = Phrases {
    language: "en",
    open_link: "Open this link:",
    enter_code: "Enter this code:",
    works_once: "It works once, within",
    durations: ["15 minutes", "an hour", "a day", "a week"],
    ignore: "If you did not ask for this, ignore this mail.",
    invited: "{{#inviter}}{{inviter}} has invited you.{{/inviter}}{{^inviter}}You have been invited.{{/inviter}}",
    of_kind: |kind| match kind {
        MailKind::Signup => ("Confirm your address", "Confirm this address to finish signing up."),
        MailKind::Verify => ("Confirm your address", "Confirm that this is the address of your account."),
        MailKind::NewAddress => {
            ("Confirm your address", "Confirm that this is the new address of your account.")
        }
        MailKind::Reset => ("Reset your password", "You can now choose a new password."),
        MailKind::Login => ("Log in", "You can now log in without a password."),
        MailKind::Invitation => ("You are invited", "To accept, choose a password."),
        MailKind::InvitationNotice => ("You are invited", "Log in with the account that you have."),
        MailKind::AccountExists => (
            "You have an account already",
            "Somebody has tried to sign up with this address, but it has an account already. If that \
             was you, log in, or choose a new password.",
        ),
        MailKind::AddressTaken => (
            "You have an account already",
            "Somebody has asked to use this address for an account, but it belongs to one already. \
             Nothing has changed.",
        ),
        MailKind::PasswordChanged => (
            "Your password has changed",
            "The password of your account has changed. If that was not you, reset it now.",
        ),
        MailKind::SecondFactorChanged => (
            "Your second factor has changed",
            "A second factor was added to your account, or removed from it. If that was not you, contact \
             the support of the application.",
        ),
        MailKind::AddressChanged => (
            "Your address has changed",
            "Your account now has another address. If that was not you, contact the support of the \
             application.",
        ),
    },
};

const GERMAN: Phrases = Phrases {
    language: "de",
    open_link: "Öffnen Sie diesen Link:",
    enter_code: "Geben Sie diesen Code ein:",
    works_once: "Er gilt einmal, innerhalb",
    durations: ["von 15 Minuten", "einer Stunde", "eines Tages", "einer Woche"],
    ignore: "Wenn Sie das nicht angefordert haben, ignorieren Sie diese E-Mail.",
    invited: "{{#inviter}}{{inviter}} hat Sie eingeladen.{{/inviter}}{{^inviter}}Sie wurden eingeladen.{{/inviter}}",
    of_kind: |kind| match kind {
        MailKind::Signup => (
            "Bestätigen Sie Ihre Adresse",
            "Bestätigen Sie diese Adresse, um die Registrierung abzuschließen.",
        ),
        MailKind::Verify => {
            ("Bestätigen Sie Ihre Adresse", "Bestätigen Sie, dass dies die Adresse Ihres Kontos ist.")
        }
        MailKind::NewAddress => {
            ("Bestätigen Sie Ihre Adresse", "Bestätigen Sie, dass dies die neue Adresse Ihres Kontos ist.")
        }
        MailKind::Reset => ("Passwort zurücksetzen", "Sie können jetzt ein neues Passwort wählen."),
        MailKind::Login => ("Anmelden", "Sie können sich jetzt ohne Passwort anmelden."),
        MailKind::Invitation => {
            ("Sie sind eingeladen", "Wählen Sie ein Passwort, um die Einladung anzunehmen.")
        }
        MailKind::InvitationNotice => {
            ("Sie sind eingeladen", "Melden Sie sich mit Ihrem bestehenden Konto an.")
        }
        MailKind::AccountExists => (
            "Sie haben bereits ein Konto",
            "Jemand wollte sich mit dieser Adresse registrieren, aber sie hat bereits ein Konto. Wenn \
             Sie das waren, melden Sie sich an oder wählen Sie ein neues Passwort.",
        ),
        MailKind::AddressTaken => (
            "Sie haben bereits ein Konto",
            "Jemand wollte diese Adresse für ein Konto verwenden, aber sie gehört bereits zu einem. Es \
             wurde nichts geändert.",
        ),
        MailKind::PasswordChanged => (
            "Ihr Passwort wurde geändert",
            "Das Passwort Ihres Kontos wurde geändert. Wenn Sie das nicht waren, setzen Sie es jetzt \
             zurück.",
        ),
        MailKind::SecondFactorChanged => (
            "Ihr zweiter Faktor wurde geändert",
            "Für Ihr Konto wurde ein zweiter Faktor eingerichtet oder entfernt. Wenn Sie das nicht waren, \
             wenden Sie sich an den Support der Anwendung.",
        ),
        MailKind::AddressChanged => (
            "Ihre Adresse wurde geändert",
            "Ihr Konto hat jetzt eine andere Adresse. Wenn Sie das nicht waren, wenden Sie sich an den \
             Support der Anwendung.",
        ),
    },
};

const SPANISH: Phrases = Phrases {
    language: "es",
    open_link: "Abre este enlace:",
    enter_code: "Introduce este código:",
    works_once: "Solo se puede usar una vez y caduca en",
    durations: ["15 minutos", "una hora", "un día", "una semana"],
    ignore: "Si no lo has solicitado, ignora este correo.",
    invited: "{{#inviter}}{{inviter}} te ha invitado.{{/inviter}}{{^inviter}}Has recibido una invitación.{{/inviter}}",
    of_kind: |kind| match kind {
        MailKind::Signup => ("Confirma tu dirección", "Confirma esta dirección para completar el registro."),
        MailKind::Verify => ("Confirma tu dirección", "Confirma que esta es la dirección de tu cuenta."),
        MailKind::NewAddress => {
            ("Confirma tu dirección", "Confirma que esta es la nueva dirección de tu cuenta.")
        }
        MailKind::Reset => ("Restablece tu contraseña", "Ya puedes elegir una nueva contraseña."),
        MailKind::Login => ("Inicia sesión", "Ya puedes iniciar sesión sin contraseña."),
        MailKind::Invitation => ("Tienes una invitación", "Para aceptar, elige una contraseña."),
        MailKind::InvitationNotice => ("Tienes una invitación", "Inicia sesión con la cuenta que ya tienes."),
        MailKind::AccountExists => (
            "Ya tienes una cuenta",
            "Alguien ha intentado registrarse con esta dirección, pero ya tiene una cuenta. Si has sido \
             tú, inicia sesión o elige una nueva contraseña.",
        ),
        MailKind::AddressTaken => (
            "Ya tienes una cuenta",
            "Alguien ha pedido usar esta dirección para una cuenta, pero ya pertenece a otra. No ha \
             cambiado nada.",
        ),
        MailKind::PasswordChanged => (
            "Tu contraseña ha cambiado",
            "La contraseña de tu cuenta ha cambiado. Si no has sido tú, restablécela ahora.",
        ),
        MailKind::SecondFactorChanged => (
            "Tu segundo factor ha cambiado",
            "Se ha añadido o eliminado un segundo factor en tu cuenta. Si no has sido tú, contacta con el \
             soporte de la aplicación.",
        ),
        MailKind::AddressChanged => (
            "Tu dirección ha cambiado",
            "Tu cuenta tiene ahora otra dirección. Si no has sido tú, contacta con el soporte de la \
             aplicación.",
        ),
    },
};

const FRENCH: Phrases = Phrases {
    language: "fr",
    open_link: "Ouvrez ce lien :",
    enter_code: "Saisissez ce code :",
    works_once: "Il est à usage unique et expire dans",
    durations: ["15 minutes", "une heure", "un jour", "une semaine"],
    ignore: "Si vous n'avez rien demandé, ignorez cet e-mail.",
    invited: "{{#inviter}}{{inviter}} vous invite.{{/inviter}}{{^inviter}}Vous avez reçu une invitation.{{/inviter}}",
    of_kind: |kind| match kind {
        MailKind::Signup => {
            ("Confirmez votre adresse", "Confirmez cette adresse pour terminer votre inscription.")
        }
        MailKind::Verify => {
            ("Confirmez votre adresse", "Confirmez qu'il s'agit de l'adresse de votre compte.")
        }
        MailKind::NewAddress => {
            ("Confirmez votre adresse", "Confirmez qu'il s'agit de la nouvelle adresse de votre compte.")
        }
        MailKind::Reset => {
            ("Réinitialisez votre mot de passe", "Vous pouvez maintenant choisir un nouveau mot de passe.")
        }
        MailKind::Login => ("Connectez-vous", "Vous pouvez maintenant vous connecter sans mot de passe."),
        MailKind::Invitation => ("Vous avez une invitation", "Pour accepter, choisissez un mot de passe."),
        MailKind::InvitationNotice => {
            ("Vous avez une invitation", "Connectez-vous avec votre compte existant.")
        }
        MailKind::AccountExists => (
            "Vous avez déjà un compte",
            "Quelqu'un a tenté de s'inscrire avec cette adresse, mais elle a déjà un compte. Si c'était \
             vous, connectez-vous ou choisissez un nouveau mot de passe.",
        ),
        MailKind::AddressTaken => (
            "Vous avez déjà un compte",
            "Quelqu'un a demandé à utiliser cette adresse pour un compte, mais elle est déjà prise. \
             Rien n'a changé.",
        ),
        MailKind::PasswordChanged => (
            "Votre mot de passe a changé",
            "Le mot de passe de votre compte a changé. Si ce n'était pas vous, réinitialisez-le \
             maintenant.",
        ),
        MailKind::SecondFactorChanged => (
            "Votre second facteur a changé",
            "Un second facteur a été ajouté à votre compte, ou en a été retiré. Si ce n'était pas vous, \
             contactez l'assistance de l'application.",
        ),
        MailKind::AddressChanged => (
            "Votre adresse a changé",
            "Votre compte a maintenant une autre adresse. Si ce n'était pas vous, contactez \
             l'assistance de l'application.",
        ),
    },
};
