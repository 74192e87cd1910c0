"use strict";
// Mails of a cluster, as a real SMTP server receives and parses them. Requests go to the follower.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const fs = require("node:fs");
const bcrypt = require("bcryptjs");
const { simpleParser } = require("mailparser");
const { SMTPServer } = require("smtp-server");
const support = require("./support.js");

const { ADMIN, basic, bearer, call, eventually, grant, leader, manage, me, query } = support;
const PAGE = "https://shop.example/account";
const password = "correct horse";
const inbox = [];
const deferred = new Set();
let mailServer;

const refusal = (responseCode, message) => Object.assign(new Error(message), { responseCode });

async function startMailServer() {
  mailServer = new SMTPServer({
    key: fs.readFileSync(process.env.SMTP_KEY),
    cert: fs.readFileSync(process.env.SMTP_CERTIFICATE),
    disableReverseLookup: true,
    closeTimeout: 100,
    // It offers logins only after STARTTLS, and takes no mail without one.
    onAuth: (login, _, done) => done(login.password === "p@ss word" ? null : refusal(535, "No"), { user: "shop" }),
    onRcptTo({ address }, _, done) {
      if (address.startsWith("gone")) return done(refusal(550, `<${address}> is unknown`));
      const isGreylisted = address.startsWith("grey") && !deferred.has(address);
      deferred.add(address);
      return done(isGreylisted ? refusal(451, "Come back later") : null);
    },
    async onData(stream, { envelope, hostNameAppearsAs }, done) {
      const recipients = envelope.rcptTo.map(({ address }) => address);
      inbox.push({ recipients, greeting: hostNameAppearsAs, ...(await simpleParser(stream)) });
      done();
    },
  });
  mailServer.listen(Number(process.env.SMTP_PORT), "127.0.0.1");
  await once(mailServer.server, "listening");
}

/** Takes the next mail to an address, with the parameters of its link. */
const receive = (address) =>
  eventually(() => {
    const index = inbox.findIndex(({ recipients }) => recipients.includes(address));
    assert.ok(index >= 0, `no mail to ${address}`);
    const [mail] = inbox.splice(index, 1);
    const link = mail.text.split("\n").find((line) => line.startsWith(`${PAGE}#`));
    return { ...mail, ...Object.fromEntries(new URLSearchParams(link?.split("#")[1])) };
  });

const signUp = (status, email) => call(status, "POST", "signup", { body: { email, password, redirect_uri: PAGE } });
const logIn = (status, email, secret = password) => grant(status, { grant_type: "password", email, password: secret });
const verify = (status, code) => call(status, "POST", "verify", { body: { code, password } });
const askForReset = (email) => call(202, "POST", "password-reset", { body: { email, redirect_uri: PAGE } });
const own = (status, tokens, method, path, body) =>
  call(status, method, `me/${path}`, { body, as: bearer(tokens.access_token) });
const mailIssues = () => query("r.db('rethinkdb').table('current_issues').filter({type: 'mail_delivery'})");

async function anAnonymousRequestCreatesNothing() {
  await call(202, "POST", "password-reset", { body: { email: "ann@example.com" } });
  await verify(401, "unknown");
  assert.equal(await query("r.dbList().contains('photondb_auth')"), false);
}

async function anOutageLosesNothingAndIsReported() {
  await manage(200, "PATCH", "settings", { signup: true, guests: true, redirect_urls: [PAGE] });
  await signUp(202, "ann@example.com");
  await eventually(async () => assert.equal((await mailIssues()).length, 1));
  const { mode, waiting, error, items } = await manage(200, "GET", "mail");
  assert.deepEqual([mode, waiting, items], ["smtp", 1, []]);
  assert.match(error, /refused/);

  await startMailServer();
  const mail = await receive("ann@example.com");
  assert.deepEqual(mail.from.value, [{ name: "Müller, Söhne & <Co>", address: "no-reply@shop.example" }]);
  assert.equal(mail.subject, "Müller, Söhne & <Co>: Confirm your address");
  assert.equal(mail.greeting, "shop.example");
  assert.ok(mail.date && mail.messageId.endsWith("@shop.example>") && !mail.html);
  await call(403, "POST", "verify", { body: { code: mail.code } });
  assert.deepEqual(await verify(200, mail.code), { email: "ann@example.com" });
  assert.equal((await logIn(200, "ann@example.com")).user.email_verified, true);
  await eventually(async () => assert.deepEqual(await mailIssues(), []));
  const metrics = await fetch(`${leader}/_metrics`, { headers: { authorization: ADMIN } });
  assert.match(await metrics.text(), /photondb_mail_attempts_total{outcome="sent"} 1\n/);
}

async function rulesInviteByVerifiedAddress() {
  await query("r.tableCreate('invitations')");
  await query("r.table('invitations').config().update({rules: {read: [{field: 'id', auth: 'email'}]}})");
  await query("r.table('invitations').insert({id: 'bob@example.com'})");
  await manage(201, "POST", "accounts", { email: "Bob@example.com", password });
  const tokens = await logIn(200, "Bob@example.com");
  await own(202, tokens, "POST", "verification", { redirect_uri: PAGE });
  const invitations = () => query("r.table('invitations').count()", bearer(tokens.access_token));
  assert.equal(await invitations(), 0);
  await verify(200, (await receive("Bob@example.com")).code);
  assert.equal(await invitations(), 1);
}

async function aResetRevealsNoAccount() {
  assert.deepEqual(await askForReset("nobody@example.com"), await askForReset("ANN@example.com"));
  const { code, photondb_action } = await receive("ann@example.com");
  assert.equal(photondb_action, "reset");
  await grant(200, { grant_type: "reset_code", code, password: "battery staple" });
  await logIn(200, "ann@example.com", "battery staple");
  assert.deepEqual(inbox, []);
}

async function addressesStayText() {
  for (const address of ["o'neil+a&b=c@example.com", "zoë@example.com", "ann@bücher.example"]) {
    await signUp(202, address);
    const { recipients, to, cc, bcc } = await receive(address);
    assert.deepEqual([recipients, to.value.length, cc, bcc], [[address], 1, undefined, undefined]);
  }
  await signUp(400, "a@example.com\r\nBcc: b@example.com");
  await signUp(400, "a@example.com>,<b@example.com");
  assert.equal((await eventually(() => manage(200, "GET", "mail"))).error, null);
}

async function oneRecipientHoldsUpNoOther() {
  for (const address of ["gone@example.com", "grey@example.com", "next@example.com"]) await signUp(202, address);
  await receive("next@example.com");
  await receive("grey@example.com");
  assert.deepEqual(await mailIssues(), []);
  await eventually(async () => {
    const { refused, waiting } = await manage(200, "GET", "mail");
    assert.deepEqual([refused, waiting, inbox], [1, 0, []]);
  });
}

async function eightPeopleSignUpAtOnce() {
  assert.deepEqual(await signUp(202, "ann@example.com"), {});
  assert.equal((await receive("ann@example.com")).photondb_action, "reset");
  const join = async (address) => {
    assert.deepEqual(await signUp(202, address), {});
    await verify(200, (await receive(address)).code);
    assert.equal((await logIn(200, address)).user.claims.email, address);
  };
  await Promise.all(Array.from({ length: 8 }, (_, number) => join(`member${number}@example.com`)));
}

async function aGuestJoinsMovesAndLeaves() {
  await query("r.tableCreate('notes')");
  await query("r.table('notes').config().update({rules: {owner: 'owner'}})");
  const guest = await call(201, "POST", "signup", { body: { guest: true } });
  await query(`r.table('notes').insert({owner: '${guest.user.uid}'})`, bearer(guest.access_token));
  await query("r.table('notes').insert({owner: 'another'})");
  await own(202, guest, "POST", "signup", { email: "cy@example.com", password, redirect_uri: PAGE });
  await verify(200, (await receive("cy@example.com")).code);
  await own(202, guest, "POST", "email", { email: "cyril@example.com", password, redirect_uri: PAGE });
  await verify(200, (await receive("cyril@example.com")).code);
  assert.match((await receive("cy@example.com")).subject, /address has changed/);

  const member = await own(200, guest, "POST", "password", { current_password: password, password: "battery staple" });
  await me(401, guest.access_token);
  const { items } = await own(200, member, "GET", "sessions");
  assert.deepEqual(items.map(({ current, user_agent }) => [current, user_agent]), [[true, "node"]]);
  assert.equal(await query("r.table('notes').count()", bearer(member.access_token)), 1);
  await own(403, member, "POST", "delete", { password });
  await own(204, member, "POST", "delete", { password: "battery staple" });
  await me(401, member.access_token);
  assert.deepEqual(await query("r.table('notes')('owner')"), ["another"]);
}

async function importedAccountsLogInAndAreErased() {
  const hash = bcrypt.hashSync(password, 4);
  const accounts = ["2a", "2b", "2y"].map((version) => ({
    uid: `old|${version}`,
    email: `${version}@example.com`,
    password_hash: `$${version}${hash.slice(3)}`,
  }));
  assert.deepEqual(await manage(200, "POST", "import", { accounts }), { imported: 3, errors: [] });
  assert.equal((await manage(200, "POST", "import", { accounts })).errors.length, 3);
  for (const { uid, email } of accounts) assert.equal((await logIn(200, email)).user.uid, uid);
  await query("r.table('notes').insert({owner: 'old|2a'})");
  await manage(204, "DELETE", "accounts/old|2a?purge=true");
  await manage(404, "GET", "accounts/old|2a");
  assert.deepEqual(await query("r.table('notes')('owner')"), ["another"]);
}

async function onlyAccountsManageThemselves() {
  await query("r.db('rethinkdb').table('users').insert({id: 'service', password: 'secret', role: 'service'})");
  const { key } = await manage(201, "POST", "keys", { user: "app", scope: "read_write", auth: { uid: "old|2b" } });
  for (const as of [ADMIN, bearer(key)]) await call(403, "POST", "me/delete", { as });
  await call(401, "GET", "me/sessions");
  await call(403, "GET", "mail", { as: basic("service", "secret") });
}

async function theTextOfAnInvitationStaysText() {
  await manage(200, "PATCH", "settings", { invitations: true, signup: false });
  await manage(200, "PUT", "mail/templates/invitation/de", { subject: "Grüße: {{message}}", text: "{{message}}\n{{link}}\n" });
  const member = await logIn(200, "member0@example.com");
  const messages = ["a\r\nBcc: eve@example.com", "=?utf-8?q?a=0D=0Ab?= 😀", "{{code}} <b>&amp;", "."];
  for (const [number, message] of messages.entries()) {
    const email = `invited${number}@example.com`;
    await own(202, member, "POST", "invitations", { email, message, language: "de-AT", redirect_uri: PAGE });
    const { subject, text, recipients, bcc, html, invited } = await receive(email);
    const line = message.replace("\r\n", "  ");
    assert.deepEqual([subject, text.split("\n")[0]], [`Grüße: ${line}`, line]);
    assert.deepEqual([recipients, bcc, html, invited], [[email], undefined, false, "true"]);
  }
}

async function servicesInviteButWriteNoMails() {
  const as = basic("service", "secret");
  const { id } = await call(201, "POST", "invitations", { as, body: { email: "di@example.com" } });
  assert.equal((await call(200, "GET", "invitations", { as })).items.length, 5);
  await call(204, "DELETE", `invitations/${id}`, { as });
  for (const route of ["GET templates", "PUT templates/reset/en", "DELETE templates/reset/en", "POST preview", "POST test"]) {
    const [method, path] = route.split(" ");
    await call(403, method, `mail/${path}`, { as });
  }
  await manage(400, "DELETE", "mail/templates/unknown/en");
}

support.run([
  anAnonymousRequestCreatesNothing,
  anOutageLosesNothingAndIsReported,
  rulesInviteByVerifiedAddress,
  aResetRevealsNoAccount,
  addressesStayText,
  oneRecipientHoldsUpNoOther,
  eightPeopleSignUpAtOnce,
  aGuestJoinsMovesAndLeaves,
  importedAccountsLogInAndAreErased,
  onlyAccountsManageThemselves,
  theTextOfAnInvitationStaysText,
  servicesInviteButWriteNoMails,
]);
