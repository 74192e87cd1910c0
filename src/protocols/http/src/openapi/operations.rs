//! The operations of the OpenAPI description.

use serde_json::{Value, json};

/// One method of one path.
pub(super) struct Operation {
    pub method: &'static str,
    pub path: &'static str,
    pub id: &'static str,
    pub summary: &'static str,
    pub tag: &'static str,
    /// Names of [`QUERY_PARAMETERS`].
    pub parameters: &'static [&'static str],
    pub body: &'static [Payload],
    /// Status, description and formats of successful responses.
    pub answers: &'static [(&'static str, &'static str, &'static [Payload])],
}

/// The format of a body.
pub(super) enum Payload {
    /// JSON with the schema of this name.
    Json(&'static str),
    /// A form with the schema of this name.
    Form(&'static str),
    /// Text of a media type.
    Text(&'static str),
    /// Binary data of a media type.
    Bytes(&'static str),
}

/// Name, schema and description of a parameter in the query string.
type QueryParameter = (&'static str, fn() -> Value, &'static str);

pub(super) const QUERY_PARAMETERS: [QueryParameter; 52] = [
    ("key", || json!({"type":"string"}), "The key of visitors, for a sender that cannot set a header."),
    ("type", || json!({"type":"string"}), "The media type of the file, in place of `Content-Type`."),
    ("table", || json!({"type":"string"}), "The table for which the file is meant."),
    ("column", || json!({"type":"string"}), "Its column, whose limits then apply before the body is read."),
    (
        "link",
        || json!({"type":"string"}),
        "The signature in a URL from `/api/files/urls`, in place of a login.",
    ),
    (
        "thumbnail",
        || json!({"type":"integer","minimum":1,"maximum":2048}),
        "A size that the column declares.",
    ),
    ("download", || json!({"type":"string"}), "Makes a browser save the file instead of showing it."),
    ("purge", || json!({"type":"boolean"}), "Whether to erase at once, instead of after 30 days."),
    (
        "filter",
        || json!({"type":"string","contentMediaType":"application/json"}),
        "A JSON object: only documents with these values.",
    ),
    ("order", || json!({"type":"string"}), "The field to sort by; a leading minus means descending order."),
    ("index", || json!({"type":"string"}), "The index to sort by; a leading minus means descending order."),
    ("fields", || json!({"type":"string"}), "The fields to return or import, separated by commas."),
    ("after", || json!({"type":"string"}), "The key of the last document on the previous page."),
    ("skip", || json!({"type":"integer","minimum":0,"maximum":1000000000}), "Number of documents to skip."),
    (
        "limit",
        || json!({"type":"integer","minimum":0,"maximum":1000}),
        "Maximum number of documents on a page.",
    ),
    ("json_key", || json!({"type":"boolean"}), "Whether keys are JSON instead of strings."),
    ("durability", || json!({"enum":["hard","soft"]}), "Whether to wait until the write is on disk."),
    (
        "conflict",
        || json!({"enum":["error","replace","update","ignore"]}),
        "What to do with documents whose key already exists.",
    ),
    ("name", || json!({"type":"string"}), "The name of the file, whose extension may show its format."),
    (
        "format",
        || json!({"enum":["csv","json","ndjson","geojson","xlsx","parquet"]}),
        "The format of the file.",
    ),
    ("encoding", || json!({"type":"string"}), "The encoding of the file, such as windows-1252."),
    ("delimiter", || json!({"type":"string"}), "The separator in CSV: a character, or `none`."),
    ("header_line", || json!({"type":"integer","minimum":1}), "The line of CSV with the column names."),
    ("no_header", || json!({"type":"boolean"}), "Whether the first line of CSV contains values."),
    ("custom_header", || json!({"type":"string"}), "The names of the columns, separated by commas."),
    ("types", || json!({"type":"string"}), "The types of columns, such as `auto,zip:string`."),
    ("decimal", || json!({"enum":["point","comma"]}), "The decimal mark of numbers in CSV."),
    ("dates", || json!({"enum":["day-first","month-first"]}), "The order of day and month in CSV."),
    ("no_quotes", || json!({"type":"boolean"}), "Whether quotes in CSV are ordinary characters."),
    ("all_rows", || json!({"type":"boolean"}), "Whether units, totals and comments in CSV are documents."),
    (
        "text_marks",
        || json!({"type":"boolean"}),
        "Whether to remove the apostrophe before a text in CSV that looks like a formula.",
    ),
    ("sheet", || json!({"type":"string"}), "The name or the number of the sheet of a workbook."),
    (
        "documents",
        || json!({"type":"string"}),
        "The array or the map of the documents, such as `data.items`.",
    ),
    ("key_field", || json!({"type":"string"}), "The field that receives the keys of a map of documents."),
    ("as_written", || json!({"type":"boolean"}), "Whether wrappers and MongoDB's types stay as they are."),
    (
        "extended_json",
        || json!({"type":"boolean"}),
        "Whether MongoDB's types are converted in all documents.",
    ),
    ("from_line", || json!({"type":"integer","minimum":1}), "The first line of the file to import."),
    ("preview", || json!({"type":"boolean"}), "Whether to return the first documents without inserting."),
    ("partial", || json!({"type":"boolean"}), "Whether the body of a preview is only the start of a file."),
    (
        "new_table",
        || json!({"type":"boolean"}),
        "Whether a preview is for a table that gets its `needed_columns`.",
    ),
    ("query", || json!({"type":"string"}), "A changefeed as ReQL, or as a term in its JSON form."),
    ("db", || json!({"type":"string"}), "The default database."),
    ("search", || json!({"type":"string"}), "A part of the uid or the e-mail address."),
    ("provider", || json!({"type":"string"}), "The name of an identity provider."),
    ("redirect_uri", || json!({"type":"string"}), "One of the URLs in the setting `redirect_urls`."),
    ("code_challenge", || json!({"type":"string"}), "The SHA-256 of the verifier, as Base64url."),
    ("state", || json!({"type":"string"}), "A value that the browser brings back."),
    ("code", || json!({"type":"string"}), "The provider's authorization code."),
    ("error", || json!({"type":"string"}), "Why the provider has issued no code."),
    ("error_description", || json!({"type":"string"}), "The provider's explanation of `error`."),
    ("owner", || json!({"type":"string"}), "The user who saved the query; by default the current one."),
    ("words", || json!({"type":"string"}), "What to look for in the manual."),
];

const LINES: Payload = Payload::Text("application/x-ndjson");
const ANSWER: &[(&str, &str, &[Payload])] =
    &[("200", "The result, or its first rows.", &[Payload::Json("Answer"), LINES])];
const SQL_ANSWER: &[(&str, &str, &[Payload])] = &[
    ("200", "The results of all statements.", &[Payload::Json("SqlAnswer")]),
    ("400", "The error of a statement.", &[Payload::Json("SqlAnswer")]),
];
const BACKUP_TASK: &[(&str, &str, &[Payload])] =
    &[("202", "The task has started.", &[Payload::Json("BackupTask")])];
const NOTHING: &[(&str, &str, &[Payload])] = &[("204", "The request was successful.", &[])];
const HEALTHY: &[(&str, &str, &[Payload])] = &[("200", "Everything works.", &[Payload::Text("text/plain")])];
const SUMMARY: &[(&str, &str, &[Payload])] =
    &[("200", "A summary of the changes.", &[Payload::Json("Summary")])];
const TABLE: &[(&str, &str, &[Payload])] = &[("200", "The table.", &[Payload::Json("Table")])];
const TABLES: &[(&str, &str, &[Payload])] =
    &[("200", "The names of the tables.", &[Payload::Json("Tables")])];
const PAGE: &[(&str, &str, &[Payload])] = &[("200", "The documents.", &[Payload::Json("Page"), LINES])];
const DOCUMENT: &[(&str, &str, &[Payload])] = &[("200", "The document.", &[Payload::Json("Document")])];
const SESSION: &[(&str, &str, &[Payload])] = &[("200", "The current user.", &[Payload::Json("Session")])];
const SECOND_FACTOR: &[(&str, &str, &[Payload])] =
    &[("200", "The second factor.", &[Payload::Json("SecondFactor")])];
const ACCOUNT: &[(&str, &str, &[Payload])] = &[("200", "The account.", &[Payload::Json("Account")])];
const MAIL_QUEUED: (&str, &str, &[Payload]) =
    ("202", "A mail with the next step may follow.", &[Payload::Json("Accepted")]);
const USER_OR_MAIL: &[(&str, &str, &[Payload])] =
    &[("200", "The changed user.", &[Payload::Json("User")]), MAIL_QUEUED];
const LOGIN_SETTINGS: &[(&str, &str, &[Payload])] =
    &[("200", "The settings.", &[Payload::Json("LoginSettings")])];
const REDIRECT: &[(&str, &str, &[Payload])] = &[("303", "The next page of the login is in `Location`.", &[])];
const NEW_TABLE: &[(&str, &str, &[Payload])] = &[("201", "The new table.", &[Payload::Json("Table")])];
const PUT: &[(&str, &str, &[Payload])] = &[
    ("200", "The document was replaced.", &[Payload::Json("Summary")]),
    ("201", "The document is new.", &[Payload::Json("Summary")]),
];
const INSERTED: &[(&str, &str, &[Payload])] = &[
    ("200", "A summary of the changes to several documents.", &[Payload::Json("Summary")]),
    ("201", "The document is new.", &[Payload::Json("Summary")]),
];
const PAGE_PARAMETERS: &[&str] =
    &["filter", "order", "index", "fields", "after", "skip", "limit", "json_key"];
const INSERT_PARAMETERS: &[&str] = &[
    "durability",
    "conflict",
    "name",
    "format",
    "encoding",
    "delimiter",
    "header_line",
    "no_header",
    "custom_header",
    "types",
    "decimal",
    "dates",
    "no_quotes",
    "all_rows",
    "text_marks",
    "sheet",
    "documents",
    "key_field",
    "as_written",
    "extended_json",
    "fields",
    "from_line",
    "preview",
    "partial",
    "new_table",
];
const TABLE_FILE: Payload = Payload::Text("text/csv");
const ANY_FILE: Payload = Payload::Bytes("application/octet-stream");
const WRITE_PARAMETERS: &[&str] = &["durability", "json_key"];

macro_rules! operations {
    ($($method:literal $path:literal $id:literal $tag:literal $summary:literal [$($parameters:expr)?] [$($body:expr),*] $answers:expr;)+) => {
        /// All operations.
        pub(super) const OPERATIONS: &[Operation] = &[$(Operation {
            method: $method,
            path: $path,
            id: $id,
            summary: $summary,
            tag: $tag,
            parameters: operations!(@parameters $($parameters)?),
            body: &[$($body),*],
            answers: $answers,
        },)+];
    };
    (@parameters) => { &[] };
    (@parameters $parameters:expr) => { $parameters };
}

operations! {
    "post" "/api/query" "query" "queries" "Runs a query." [] [Payload::Json("Query"), Payload::Text("text/plain")] ANSWER;
    "post" "/v1/api/sql" "sql" "queries" "Runs SQL statements." [] [Payload::Json("SqlRequest")] SQL_ANSWER;
    "post" "/api/sql" "sqlWithObjects" "queries" "Runs SQL statements, and returns rows as objects." [] [Payload::Json("SqlRequest")] &[("200", "The results of all statements.", &[Payload::Json("SqlObjectsAnswer")]), ("400", "The error of a statement.", &[Payload::Json("SqlObjectsAnswer")])];
    "post" "/v1/api/auth/login" "sqlLogIn" "accounts" "Exchanges the password of a database user or an account for tokens." [] [Payload::Json("SqlLogin")] &[("200", "The tokens.", &[Payload::Json("SqlTokens")])];
    "post" "/v1/api/auth/refresh" "sqlRefresh" "accounts" "Exchanges a refresh token, which may also be sent as Bearer, for the next tokens." [] [Payload::Json("Logout")] &[("200", "The tokens.", &[Payload::Json("SqlTokens")])];
    "post" "/v1/api/auth/logout" "sqlLogOut" "accounts" "Ends the session of a refresh token or an access token." [] [Payload::Json("Logout")] &[("200", "The session has ended.", &[Payload::Json("SqlLogoutAnswer")])];
    "get" "/v1/api/auth/me" "sqlMe" "accounts" "The caller with its role." [] [] &[("200", "The user.", &[Payload::Json("SqlCaller")])];
    "get" "/v1/api/healthcheck" "healthcheck" "health" "Whether the server accepts requests, with its version." [] [] &[("200", "It does.", &[Payload::Json("Health")]), ("503", "It does not.", &[Payload::Json("Health")])];
    "get" "/api/cursors/{id}" "nextRows" "queries" "Returns the next rows of a cursor." [] [] ANSWER;
    "delete" "/api/cursors/{id}" "closeCursor" "queries" "Closes a cursor." [] [] NOTHING;
    "post" "/api/transactions" "beginTransaction" "transactions" "Begins a transaction." [] [] &[("201", "The new transaction.", &[Payload::Json("Transaction")])];
    "post" "/api/transactions/{id}/commit" "commitTransaction" "transactions" "Commits a transaction. After a conflict, the status is 409 and nothing is written." [] [] NOTHING;
    "delete" "/api/transactions/{id}" "rollBackTransaction" "transactions" "Rolls a transaction back." [] [] NOTHING;
    "post" "/api/databases/{db}/hooks/{function}" "receiveWebhook" "queries" "Calls a stored function with the bytes of the body, and the headers." [&["key"]] [ANY_FILE] &[("200", "The result of the function.", &[Payload::Text("application/json")])];
    "post" "/api/files" "uploadFile" "files" "Uploads a file, which a write can then store in a column. With `Tus-Resumable`, it begins a resumable upload." [&["name", "type", "db", "table", "column"]] [ANY_FILE] &[("201", "The value for a row.", &[Payload::Json("File")])];
    "post" "/api/files/urls" "fileUrls" "files" "URLs that read files as the caller, without a header." [] [Payload::Json("FileIds")] &[("200", "One for each id.", &[Payload::Json("FileUrls")])];
    "get" "/api/files/{id}" "downloadFile" "files" "The bytes of a file whose row the caller may read." [&["link", "thumbnail", "download"]] [] &[("200", "The file.", &[Payload::Bytes("*/*")]), ("206", "The range that was asked for.", &[Payload::Bytes("*/*")]), ("304", "It has the given `ETag`.", &[])];
    "get" "/api/files/uploads/{id}" "uploadStatus" "files" "An upload that no row has claimed. `HEAD` and `PATCH` follow the tus protocol." [] [] &[("200", "The value for a row, or null until it is complete.", &[Payload::Json("UploadedFile")])];
    "delete" "/api/files/uploads/{id}" "cancelUpload" "files" "Removes such an upload." [] [] NOTHING;
    "get" "/api/changes" "changes" "queries" "The changes of a query as server-sent events." [&["query", "db"]] [] &[("200", "Events.", &[Payload::Text("text/event-stream")])];
    "post" "/api/parse" "parse" "queries" "Converts a query to the term that drivers send." [] [Payload::Json("QueryText")] &[("200", "The term.", &[Payload::Json("ParsedQuery")])];
    "get" "/api/terms" "terms" "queries" "The terms of the language." [] [] &[("200", "All terms.", &[Payload::Json("Terms")])];
    "get" "/api/manual/pages/{page}" "manualPage" "manual" "A page of the manual. `README.md` lists the others." [] [] &[("200", "The page.", &[Payload::Text("text/markdown")])];
    "get" "/api/manual/search" "searchManual" "manual" "Searches the manual." [&["words"]] [] &[("200", "At most 20 passages, the best one first.", &[Payload::Json("Passages")])];
    "get" "/api/session" "session" "sessions" "The current user." [] [] SESSION;
    "post" "/api/login" "logIn" "sessions" "Logs in with a password; sets a cookie." [] [Payload::Json("Credentials")] SESSION;
    "post" "/api/logout" "logOut" "sessions" "Ends the session of the cookie." [] [] SESSION;
    "get" "/api/auth/keys" "keys" "keys" "A page of API keys, without their secrets." [&["after", "limit"]] [] &[("200", "The keys, ordered by id.", &[Payload::Json("Keys")])];
    "post" "/api/auth/keys" "createKey" "keys" "Creates an API key. Its secret is returned only once." [] [Payload::Json("NewKey")] &[("201", "The new key.", &[Payload::Json("Key")])];
    "delete" "/api/auth/keys/{id}" "revokeKey" "keys" "Revokes an API key, and closes its connections." [] [] NOTHING;
    "post" "/api/auth/signup" "signUp" "accounts" "Mails the code that creates an account. A guest, and anyone at a server without mail, is logged in at once." [] [Payload::Json("Signup")] &[("201", "The tokens.", &[Payload::Json("Tokens")]), MAIL_QUEUED];
    "post" "/api/auth/verify" "verifyAddress" "accounts" "Confirms an address with the code of its mail. It needs the password or a session of the applicant." [] [Payload::Json("Confirmation")] &[("200", "The address.", &[Payload::Json("Address")])];
    "post" "/api/auth/password-reset" "requestReset" "accounts" "Mails a reset code, if the address has an account." [] [Payload::Json("ResetRequest")] &[MAIL_QUEUED];
    "post" "/api/auth/login-link" "requestLoginLink" "accounts" "Mails a code for the grant `login_code`, if the settings allow that." [] [Payload::Json("ResetRequest")] &[MAIL_QUEUED];
    "post" "/api/auth/token" "token" "accounts" "Exchanges a password, a token or a code for tokens." [] [Payload::Json("Grant")] &[("200", "The tokens.", &[Payload::Json("Tokens")])];
    "post" "/api/auth/logout" "endSession" "accounts" "Ends the session of the refresh token, or else that of the access token." [] [Payload::Json("Logout")] NOTHING;
    "get" "/api/auth/me" "me" "accounts" "The caller as row rules see it." [] [] &[("200", "The user.", &[Payload::Json("User")])];
    "post" "/api/auth/me/password" "changeOwnPassword" "accounts" "Replaces the caller's password and sessions." [] [Payload::Json("PasswordChange")] &[("200", "The tokens of a new session.", &[Payload::Json("Tokens")])];
    "post" "/api/auth/me/email" "changeOwnAddress" "accounts" "Changes the caller's address, once it is confirmed." [] [Payload::Json("NewAddress")] USER_OR_MAIL;
    "post" "/api/auth/me/verification" "requestVerification" "accounts" "Mails the code for the caller's address again." [] [Payload::Json("MailLink")] &[MAIL_QUEUED];
    "post" "/api/auth/me/signup" "signUpGuest" "accounts" "Gives a guest an address and a password." [] [Payload::Json("NewAddress")] USER_OR_MAIL;
    "post" "/api/auth/me/language" "setOwnLanguage" "accounts" "Sets the language of the caller's mails." [] [Payload::Json("OwnLanguage")] NOTHING;
    "post" "/api/auth/me/invitations" "inviteAsMember" "accounts" "Mails an invitation in the caller's name." [] [Payload::Json("OwnInvitation")] &[MAIL_QUEUED];
    "get" "/api/auth/me/sessions" "ownSessions" "accounts" "The caller's sessions." [] [] &[("200", "The sessions, the last used one first.", &[Payload::Json("OwnSessions")])];
    "delete" "/api/auth/me/sessions" "endOtherSessions" "accounts" "Ends the caller's other sessions." [] [] NOTHING;
    "delete" "/api/auth/me/sessions/{id}" "endOwnSession" "accounts" "Ends one of the caller's sessions." [] [] NOTHING;
    "get" "/api/auth/me/second-factor" "ownSecondFactor" "accounts" "Whether the caller has a second factor." [] [] SECOND_FACTOR;
    "post" "/api/auth/me/second-factor" "enrolSecondFactor" "accounts" "Creates a secret, which counts after its first code." [] [Payload::Json("NewSecondFactor")] &[("200", "The secret.", &[Payload::Json("Enrolment")])];
    "post" "/api/auth/me/second-factor/verify" "verifySecondFactor" "accounts" "Raises the session with a code. The first one returns the recovery codes." [] [Payload::Json("Code")] SECOND_FACTOR;
    "post" "/api/auth/me/second-factor/recovery-codes" "renewRecoveryCodes" "accounts" "Replaces all recovery codes." [] [Payload::Json("OptionalCode")] SECOND_FACTOR;
    "post" "/api/auth/me/second-factor/remove" "removeOwnSecondFactor" "accounts" "Removes the caller's second factor." [] [Payload::Json("OptionalCode")] NOTHING;
    "post" "/api/auth/me/delete" "deleteOwnAccount" "accounts" "Erases the caller's account and rows." [] [Payload::Json("OwnDeletion")] &[("204", "They are erased.", &[]), ("202", "The account is deleted, and some rows will be erased later.", &[Payload::Json("Accepted")])];
    "get" "/api/auth/jwks" "jwks" "accounts" "The public keys that verify access tokens." [] [] &[("200", "The keys.", &[Payload::Json("KeySet")])];
    "get" "/api/auth/authorize" "authorize" "accounts" "Begins a browser login at a provider." [&["provider", "redirect_uri", "code_challenge", "state"]] [] REDIRECT;
    "get" "/api/auth/callback" "callback" "accounts" "Returns the browser from a provider to the application." [&["state", "code", "error", "error_description"]] [] REDIRECT;
    "post" "/api/auth/callback" "postedCallback" "accounts" "Returns the browser from a provider that posts a form." [] [Payload::Form("Callback")] REDIRECT;
    "get" "/api/auth/accounts" "accounts" "accounts" "A page of accounts." [&["search", "after", "limit"]] [] &[("200", "The accounts, ordered by uid.", &[Payload::Json("Accounts")])];
    "post" "/api/auth/accounts" "createAccount" "accounts" "Creates an account." [] [Payload::Json("NewAccount")] &[("201", "The new account.", &[Payload::Json("Account")])];
    "get" "/api/auth/accounts/{uid}" "account" "accounts" "An account." [] [] ACCOUNT;
    "patch" "/api/auth/accounts/{uid}" "changeAccount" "accounts" "Changes an account. A new address, password or user ends its sessions." [] [Payload::Json("AccountChange")] ACCOUNT;
    "delete" "/api/auth/accounts/{uid}" "deleteAccount" "accounts" "Marks an account as deleted. It is erased after 30 days, or at once." [&["purge"]] [] NOTHING;
    "post" "/api/auth/accounts/{uid}/restore" "restoreAccount" "accounts" "Lets a deleted account log in again." [] [] ACCOUNT;
    "post" "/api/auth/accounts/{uid}/reset-code" "resetCode" "accounts" "Issues a code that sets a new password." [] [] &[("200", "The code.", &[Payload::Json("ResetCode")])];
    "delete" "/api/auth/accounts/{uid}/sessions" "endSessions" "accounts" "Ends all sessions of an account." [] [] NOTHING;
    "delete" "/api/auth/accounts/{uid}/second-factor" "removeSecondFactor" "accounts" "Removes the second factor of an account." [] [] NOTHING;
    "post" "/api/auth/import" "importAccounts" "accounts" "Creates accounts with their uids and password hashes." [] [Payload::Json("AccountImport")] &[("200", "What was imported, and what was not.", &[Payload::Json("AccountImportReport")])];
    "get" "/api/auth/mail" "mailStatus" "accounts" "How the leader's mails have fared." [] [] &[("200", "The counters, and in development the mails.", &[Payload::Json("MailStatus")])];
    "post" "/api/auth/mail/preview" "previewMail" "accounts" "Writes a mail with invented values." [] [Payload::Json("MailSample")] &[("200", "The mail.", &[Payload::Json("MailText")])];
    "post" "/api/auth/mail/test" "sendTestMail" "accounts" "Sends a mail with invented values to `to`, without the queue." [] [Payload::Json("MailSample")] &[("200", "The mail was accepted.", &[Payload::Json("MailText")])];
    "get" "/api/auth/mail/templates" "mailTemplates" "accounts" "The built-in templates of mails, and those of the application." [] [] &[("200", "The templates by kind and language.", &[Payload::Json("MailTemplates")])];
    "put" "/api/auth/mail/templates/{kind}/{language}" "putMailTemplate" "accounts" "Adds or replaces a template." [] [Payload::Json("MailText")] &[("200", "The template.", &[Payload::Json("MailText")])];
    "delete" "/api/auth/mail/templates/{kind}/{language}" "deleteMailTemplate" "accounts" "Removes a template of the application." [] [] NOTHING;
    "get" "/api/auth/invitations" "invitations" "accounts" "A page of open invitations." [&["after"]] [] &[("200", "The invitations, ordered by id.", &[Payload::Json("Invitations")])];
    "post" "/api/auth/invitations" "invite" "accounts" "Mails an invitation, also while signing up is off." [] [Payload::Json("NewInvitation")] &[("201", "The invitation.", &[Payload::Json("Invitation")])];
    "delete" "/api/auth/invitations/{id}" "revokeInvitation" "accounts" "Ends an invitation and its code." [] [] NOTHING;
    "get" "/api/auth/providers" "providers" "accounts" "The identity providers, without their secrets." [] [] &[("200", "All providers.", &[Payload::Json("Providers")])];
    "put" "/api/auth/providers/{name}" "putProvider" "accounts" "Adds or replaces a provider. Secrets that are left out are kept." [] [Payload::Json("NewProvider")] &[("200", "The provider.", &[Payload::Json("Provider")])];
    "delete" "/api/auth/providers/{name}" "deleteProvider" "accounts" "Removes a provider. Its accounts remain." [] [] NOTHING;
    "get" "/api/auth/settings" "loginSettings" "accounts" "The settings of accounts." [] [] LOGIN_SETTINGS;
    "patch" "/api/auth/settings" "changeLoginSettings" "accounts" "Changes some settings of accounts." [] [Payload::Json("LoginSettings")] LOGIN_SETTINGS;
    "post" "/api/auth/signing-keys" "rotateSigningKey" "accounts" "Replaces the key that signs access tokens." [] [] &[("201", "The new key.", &[Payload::Json("SigningKey")])];
    "get" "/api/databases" "databases" "resources" "The names of the databases." [] [] &[("200", "The names.", &[Payload::Json("Databases")])];
    "post" "/api/databases" "createDatabase" "resources" "Makes a database." [] [Payload::Json("NewDatabase")] &[("201", "The new database.", &[Payload::Json("NewDatabase")])];
    "get" "/api/databases/{db}" "database" "resources" "A database and its tables." [] [] &[("200", "The database.", &[Payload::Json("Database")])];
    "delete" "/api/databases/{db}" "dropDatabase" "resources" "Drops a database with its tables." [] [] NOTHING;
    "get" "/api/databases/{db}/tables" "tables" "resources" "The names of the tables of a database." [] [] TABLES;
    "post" "/api/databases/{db}/tables" "createTable" "resources" "Makes a table." [] [Payload::Json("NewTable")] NEW_TABLE;
    "get" "/api/databases/{db}/tables/{table}" "table" "resources" "A table." [] [] TABLE;
    "delete" "/api/databases/{db}/tables/{table}" "dropTable" "resources" "Drops a table with its documents." [] [] NOTHING;
    "get" "/api/databases/{db}/tables/{table}/documents" "documents" "resources" "A page of documents." [PAGE_PARAMETERS] [] PAGE;
    "post" "/api/databases/{db}/tables/{table}/documents" "insertDocuments" "resources" "Inserts documents." [INSERT_PARAMETERS] [Payload::Json("Documents"), LINES, TABLE_FILE, ANY_FILE] INSERTED;
    "get" "/api/databases/{db}/tables/{table}/documents/{id}" "document" "resources" "A document." [&["json_key"]] [] DOCUMENT;
    "put" "/api/databases/{db}/tables/{table}/documents/{id}" "putDocument" "resources" "Creates or replaces a document." [WRITE_PARAMETERS] [Payload::Json("Document")] PUT;
    "patch" "/api/databases/{db}/tables/{table}/documents/{id}" "updateDocument" "resources" "Merges fields into a document." [WRITE_PARAMETERS] [Payload::Json("Document")] SUMMARY;
    "delete" "/api/databases/{db}/tables/{table}/documents/{id}" "deleteDocument" "resources" "Deletes a document." [WRITE_PARAMETERS] [] NOTHING;
    "get" "/api/tables" "defaultTables" "resources" "The names of the tables of the database `test`." [] [] TABLES;
    "post" "/api/tables" "createDefaultTable" "resources" "Creates a table in the database `test`." [] [Payload::Json("NewTable")] NEW_TABLE;
    "get" "/api/tables/{table}" "defaultTable" "resources" "A table of the database `test`." [] [] TABLE;
    "delete" "/api/tables/{table}" "dropDefaultTable" "resources" "Drops a table of the database `test`." [] [] NOTHING;
    "get" "/api/tables/{table}/documents" "defaultDocuments" "resources" "A page of documents." [PAGE_PARAMETERS] [] PAGE;
    "post" "/api/tables/{table}/documents" "insertDefaultDocuments" "resources" "Inserts documents." [INSERT_PARAMETERS] [Payload::Json("Documents"), LINES, TABLE_FILE, ANY_FILE] INSERTED;
    "get" "/api/tables/{table}/documents/{id}" "defaultDocument" "resources" "A document." [&["json_key"]] [] DOCUMENT;
    "put" "/api/tables/{table}/documents/{id}" "putDefaultDocument" "resources" "Creates or replaces a document." [WRITE_PARAMETERS] [Payload::Json("Document")] PUT;
    "patch" "/api/tables/{table}/documents/{id}" "updateDefaultDocument" "resources" "Merges fields into a document." [WRITE_PARAMETERS] [Payload::Json("Document")] SUMMARY;
    "delete" "/api/tables/{table}/documents/{id}" "deleteDefaultDocument" "resources" "Deletes a document." [WRITE_PARAMETERS] [] NOTHING;
    "get" "/api/saved-queries" "savedQueries" "queries" "The user's saved queries, and those that others share with the user." [] [] &[("200", "The queries, ordered by name.", &[Payload::Json("SavedQueries")])];
    "put" "/api/saved-queries/{name}" "saveQuery" "queries" "Saves a query. Replaces the user's query of this name." [] [Payload::Json("NewSavedQuery")] &[("200", "The saved query.", &[Payload::Json("SavedQuery")])];
    "delete" "/api/saved-queries/{name}" "deleteSavedQuery" "queries" "Deletes a saved query." [&["owner"]] [] NOTHING;
    "get" "/api/backups" "backups" "backups" "The server's own backups." [] [] &[("200", "The backups, the newest first.", &[Payload::Json("Backups")])];
    "post" "/api/backups" "startBackup" "backups" "Starts a backup. Only one can run at a time." [] [Payload::Json("NewBackup")] BACKUP_TASK;
    "get" "/api/backups/running" "runningBackup" "backups" "Returns the progress of the running backup or verification." [] [] &[("200", "The progress.", &[Payload::Json("BackupTask")])];
    "delete" "/api/backups/running" "cancelBackup" "backups" "Cancels the running backup or verification." [] [] NOTHING;
    "get" "/api/backups/sets/{set}" "backup" "backups" "A backup and its files." [] [] &[("200", "The backup.", &[Payload::Json("BackupSet")])];
    "delete" "/api/backups/sets/{set}" "deleteBackup" "backups" "Deletes a backup with all its files." [] [] NOTHING;
    "post" "/api/backups/sets/{set}/verify" "verifyBackup" "backups" "Starts to verify every byte of a backup." [] [] BACKUP_TASK;
    "post" "/api/backups/sets/{set}/restore" "restoreTable" "backups" "Starts to restore a table of a backup as a new table." [] [Payload::Json("NewRestore")] BACKUP_TASK;
    "get" "/api/backups/sets/{set}/download" "downloadBackup" "backups" "A backup as a tar file." [] [] &[("200", "The files.", &[Payload::Bytes("application/x-tar")])];
    "get" "/api/schema" "schemaFiles" "schema" "The schema as the files that `photondb schema pull` writes." [] [] &[("200", "The files.", &[Payload::Json("SchemaFiles")])];
    "get" "/api/schema/download" "downloadSchema" "schema" "The same files in a tar file." [] [] &[("200", "The folder `schema`.", &[Payload::Bytes("application/x-tar")])];
    "post" "/api/schema/diff" "diffSchema" "schema" "Compares the server with the files of a schema, and changes nothing." [] [Payload::Json("SchemaFiles")] &[("200", "The steps of `photondb schema apply`.", &[Payload::Json("SchemaPlan")])];
    "get" "/health/live" "live" "health" "Whether the process answers." [] [] HEALTHY;
    "get" "/health/ready" "ready" "health" "Whether the server accepts requests." [] [] HEALTHY;
    "get" "/health/startup" "startup" "health" "Whether the server has started." [] [] HEALTHY;
    "get" "/_metrics" "metrics" "health" "Metrics in the text format of Prometheus." [] [] HEALTHY;
}
