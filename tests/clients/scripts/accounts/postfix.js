"use strict";
// Mails through a real Postfix, which fails at each step of the conversation in turn.
const assert = require("node:assert/strict");
const { simpleParser } = require("mailparser");
const postfix = require("./private-postfix.js");
const { eventually, grant, manage, run } = require("./support.js");

const invite = (email, fields) => manage(201, "POST", "invitations", { email, ...fields });
const status = () => manage(200, "GET", "mail");
const failsWith = (reason) => eventually(async () => assert.match((await status()).error, reason));
const forRecipient = (email, action) => `check_recipient_access inline:{ {${email} = ${action}} }`;

async function mailsTo(email) {
  const mails = await Promise.all(postfix.accepted().map((text) => simpleParser(text)));
  return mails.filter(({ to }) => to.text === email);
}

/** Waits for the one mail to an address, and checks that its code works. */
async function receive(email) {
  const mail = await eventually(async () => {
    const mails = await mailsTo(email);
    assert.equal(mails.length, 1, email);
    return mails[0];
  });
  await grant(200, { grant_type: "reset_code", code: mail.text.match(/^Code: (.*)/m)[1], password: "correct horse" });
  return mail;
}

async function mailsOutlastARefusalOfTheClient() {
  const atOnce = { smtpd_delay_reject: "no" };
  const faults = [
    [/554.*at the greeting/, { ...atOnce, smtpd_client_restrictions: "reject" }],
    [/Helo command rejected.*at the greeting/, { ...atOnce, smtpd_helo_restrictions: "reject" }],
    [/454.*at STARTTLS/, { smtpd_tls_key_file: "/dev/null", smtpd_tls_security_level: "may" }],
    [/not supported.*at STARTTLS/, { smtpd_tls_security_level: "none" }],
    [/535.*at AUTH/, { smtpd_sasl_path: "private/changed" }],
    [/554.*at MAIL FROM/, { ...atOnce, smtpd_sender_restrictions: "reject" }],
    // By default, Postfix keeps these objections until the recipient is named.
    [/Client host rejected.*at RCPT TO/, { smtpd_client_restrictions: "reject" }],
    [/Sender address rejected.*at RCPT TO/, { smtpd_sender_restrictions: "reject" }],
  ];
  for (const [number, [reason, settings]] of faults.entries()) {
    await postfix.restart(settings);
    await invite(`client${number}@example.com`);
    await failsWith(reason);
    await postfix.restart();
    await receive(`client${number}@example.com`);
  }
}

async function deferredMailsHoldUpNoOther() {
  await postfix.restart({
    relay_domains: "example.com",
    smtpd_relay_restrictions: "defer_unauth_destination",
    smtpd_recipient_restrictions: forRecipient("closed@example.com", "421 Closing"),
    smtpd_data_restrictions: forRecipient("data@example.com", "451 Later"),
    smtpd_end_of_data_restrictions: forRecipient("end@example.com", "452 Full"),
  });
  const faults = {
    "relay@example.org": /454.*at RCPT TO/,
    "closed@example.com": /421.*at RCPT TO/,
    "data@example.com": /451.*at DATA/,
    "end@example.com": /452.*at the end/,
  };
  for (const [email, reason] of Object.entries(faults)) {
    await invite(email);
    await failsWith(reason);
  }
  await invite("next@example.com");
  await receive("next@example.com");

  await postfix.restart();
  for (const email of Object.keys(faults)) await receive(email);
}

async function refusedRecipientsAndTextsAreDropped() {
  await postfix.restart({
    smtpd_recipient_restrictions: forRecipient("gone@example.com", "550 5.1.1 Unknown"),
    smtpd_end_of_data_restrictions: forRecipient("spam@example.com", "REJECT"),
  });
  for (const email of ["gone@example.com", "spam@example.com"]) await invite(email);
  await eventually(async () => {
    const { refused, waiting } = await status();
    assert.deepEqual([refused, waiting], [2, 0]);
  });
}

async function aSlowMailIsOvertakenAndArrivesOnce() {
  await postfix.restart({ smtpd_end_of_data_restrictions: forRecipient("slow@example.com", "sleep 35") });
  for (const email of ["slow@example.com", "quick@example.com"]) await invite(email);
  await receive("quick@example.com");
  assert.deepEqual(await mailsTo("slow@example.com"), []);

  await eventually(async () => assert.equal((await status()).waiting, 0));
  await receive("slow@example.com");
}

async function textStaysText() {
  await manage(200, "PUT", "mail/templates/invitation/en", { subject: "{{message}}", text: ".\n{{message}}\nCode: {{code}}\n" });
  await invite("zoë@example.com", { message: "Grüße =?utf-8?q?a?=\n.\nBcc: eve@example.com {{code}}" });
  const { subject, text, bcc } = await receive("zoë@example.com");
  const line = "Grüße =?utf-8?q?a?= . Bcc: eve@example.com {{code}}";
  assert.deepEqual([subject, text.split("\n", 2), bcc], [line, [".", line], undefined]);
}

run([
  mailsOutlastARefusalOfTheClient,
  deferredMailsHoldUpNoOther,
  refusedRecipientsAndTextsAreDropped,
  aSlowMailIsOvertakenAndArrivesOnce,
  textStaysText,
]);
