//! The queue of mails, with a mail server that fails at a chosen step.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_accounts::{AccountError, Mailer};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use crate::support::{CLIENT, PASSWORD, World, assert_fails, code_in, from};

const ANN: &str = "ann@example.com";
const BOB: &str = "bob@example.com";
/// In place of a reply: closes the connection.
const CLOSE: &str = "close";
/// In place of a reply: answers only after Bob's mail has arrived.
const STALL: &str = "stall";

#[derive(Default)]
struct MailServer {
    /// A step and its reply. It spares Bob, once he is named.
    fault: Mutex<Option<(&'static str, &'static str)>>,
    /// The recipients and texts, also of mails that were then refused.
    texts: Mutex<Vec<(String, String)>>,
    has_stalled: Notify,
    has_mail_for_bob: Notify,
}

impl MailServer {
    async fn start(step: &'static str, reply: &'static str) -> (Arc<Self>, World) {
        let (server, port) = Self::listen(step, reply).await;
        (server, World::with_mail_server(Some(&format!("smtp://shop:secret@127.0.0.1:{port}"))).await)
    }

    async fn listen(step: &'static str, reply: &'static str) -> (Arc<Self>, u16) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let server = Arc::new(Self { fault: Mutex::new(Some((step, reply))), ..Self::default() });
        let serving = Arc::clone(&server);
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&serving).converse(socket));
            }
        });
        (server, port)
    }

    async fn converse(self: Arc<Self>, mut socket: TcpStream) -> Option<()> {
        let (reader, mut writer) = socket.split();
        let mut lines = BufReader::new(reader).lines();
        let mut step = "greeting".to_owned();
        let mut to = String::new();
        loop {
            let reply = self.reply(&step, &to).await?;
            writer.write_all(format!("{reply}\r\n").as_bytes()).await.ok()?;

            let mut text = lines.next_line().await.ok()??;
            step = text.chars().take(4).collect();
            if step == "RCPT" {
                to = text.split(['<', '>']).nth(1)?.to_owned();
            }
            if reply.starts_with("354") {
                while !text.ends_with("\n.") {
                    text = text + "\n" + &lines.next_line().await.ok()??;
                }
                self.texts.lock().push((to.clone(), text));
                step = "end".to_owned();
            }
        }
    }

    async fn reply(&self, step: &str, to: &str) -> Option<&'static str> {
        let fault = self.fault.lock().filter(|(faulty, _)| *faulty == step && to != BOB);
        match fault {
            Some((_, CLOSE)) => return None,
            Some((_, STALL)) => {
                self.mend();
                self.has_stalled.notify_one();
                self.has_mail_for_bob.notified().await;
            }
            Some((_, reply)) => return Some(reply),
            None if (step, to) == ("end", BOB) => self.has_mail_for_bob.notify_one(),
            None => {}
        }
        Some(match step {
            "greeting" => "220 ready",
            "EHLO" => "250-mail\r\n250 AUTH PLAIN",
            "AUTH" => "235 ok",
            "DATA" => "354 go on",
            _ => "250 ok",
        })
    }

    fn mend(&self) {
        *self.fault.lock() = None;
    }

    fn codes_for(&self, email: &str) -> Vec<String> {
        self.texts.lock().iter().filter(|(to, _)| to == email).map(|(_, text)| code_in(text)).collect()
    }
}

async fn ask_for_resets(world: &World, addresses: &[&str]) {
    for email in addresses {
        world.import(json!({"accounts": [{"email": email}]})).await;
        world.accounts.request_reset(from(json!({"email": email})), CLIENT).await.expect("accepted");
        world.advance_sec(1);
    }
}

/// Delivers what is due, and returns how many mails are sent, waiting and refused.
async fn deliver(world: &World) -> (u64, usize, u64) {
    drop(world.accounts.deliver_mails().await);
    let status = world.accounts.mail_status().await.expect("a status");
    (status.sent, status.waiting, status.refused)
}

#[tokio::test]
async fn no_failure_before_the_recipient_drops_a_mail() {
    for step in ["greeting", "EHLO", "AUTH", "MAIL"] {
        for reply in ["421 busy", "502 what", "550 5.4.5 quota", "554 no", "nonsense", CLOSE] {
            let (server, world) = MailServer::start(step, reply).await;
            ask_for_resets(&world, &[ANN, BOB]).await;
            assert_eq!(deliver(&world).await, (0, 2, 0), "{step}: {reply}");

            server.mend();
            assert_eq!(deliver(&world).await, (2, 0, 0), "{step}: {reply}");
        }
    }
}

#[tokio::test]
async fn a_later_failure_defers_only_its_mail() {
    let replies =
        ["421 busy", "454 4.7.1 no relay", "530 log in", "535 who", "550 5.4.5 quota", "nonsense", CLOSE];
    let at_any_step = ["RCPT", "DATA", "end"].into_iter().flat_map(|step| replies.map(|reply| (step, reply)));
    let others = [("RCPT", "553 5.7.1 not your sender"), ("RCPT", "552 too many"), ("DATA", "250 ok")];
    for (step, reply) in at_any_step.chain(others) {
        let (server, world) = MailServer::start(step, reply).await;
        ask_for_resets(&world, &[ANN, BOB]).await;
        assert_eq!(deliver(&world).await, (1, 1, 0), "{step}: {reply}");

        server.mend();
        assert_eq!(deliver(&world).await, (1, 1, 0), "it is not due yet");
        world.advance_sec(5);
        assert_eq!(deliver(&world).await, (2, 0, 0), "{step}: {reply}");
    }
}

#[tokio::test]
async fn a_refused_recipient_or_text_is_dropped_with_its_code() {
    for (step, reply) in [("RCPT", "550 5.1.1 unknown"), ("DATA", "554 no"), ("end", "554 5.7.1 spam")] {
        let (server, world) = MailServer::start(step, reply).await;
        // The last one needs SMTPUTF8.
        ask_for_resets(&world, &[ANN, BOB, "zoë@example.com"]).await;
        assert_eq!(deliver(&world).await, (1, 0, 2), "{step}");
        if step == "end" {
            assert_fails(world.reset(&server.codes_for(ANN)[0], PASSWORD).await, "The code is wrong");
        }
    }
}

#[tokio::test]
async fn each_copy_of_an_unconfirmed_mail_has_a_working_code() {
    for copy in 0..2 {
        let (server, world) = MailServer::start("end", CLOSE).await;
        world
            .accounts
            .sign_up(from(json!({"email": ANN, "password": PASSWORD})), CLIENT)
            .await
            .expect("accepted");
        assert_eq!(deliver(&world).await, (0, 1, 0));

        server.mend();
        world.advance_sec(5);
        assert_eq!(deliver(&world).await, (1, 0, 0));
        world.confirm(&server.codes_for(ANN)[copy]).await.expect("confirmed");
    }
}

#[tokio::test]
async fn a_slow_mail_is_sent_once_and_holds_up_none_that_is_queued_meanwhile() {
    let stall_at = async |step| {
        let (server, world) = MailServer::start(step, STALL).await;
        ask_for_resets(&world, &[ANN]).await;
        let ask_later = async {
            server.has_stalled.notified().await;
            ask_for_resets(&world, &[BOB]).await;
        };
        assert_eq!(tokio::join!(deliver(&world), ask_later).0, (2, 0, 0));
        assert_eq!(server.codes_for(ANN).len(), 1);
    };
    tokio::join!(stall_at("greeting"), stall_at("RCPT"), stall_at("end"));
}

#[tokio::test]
async fn a_former_leader_begins_no_mail() {
    let world = World::with_mail().await;
    ask_for_resets(&world, &[ANN]).await;
    world.host.is_follower.store(true, Ordering::Relaxed);
    assert_eq!(deliver(&world).await, (0, 1, 0));
}

#[tokio::test]
async fn a_test_mail_reports_the_reply_and_its_step() {
    let (server, world) = MailServer::start("MAIL", "553 unverified").await;
    let send = || world.accounts.send_test_mail(from(json!({"to": ANN})), CLIENT);
    assert_fails(send().await, "unverified (at MAIL FROM)");

    server.mend();
    send().await.expect("accepted");
    assert!(server.texts.lock()[0].1.contains("Subject: Test mail"));
}

#[tokio::test]
async fn only_tls_off_sends_the_password_to_another_machine_without_tls() {
    let (_server, port) = MailServer::listen("AUTH", "535 the password has arrived").await;
    for (query, step) in [("", "STARTTLS"), ("?", "STARTTLS"), ("?tls=off", "has arrived")] {
        // The mailer does not know this name of the loopback address.
        let url = format!("smtp://shop:secret@127.1:{port}{query}");
        let mailer = Mailer::new(Some(&url), Some("shop@example.com"), false).expect("a mailer");
        assert_fails(mailer.send_test(ANN).await.map_err(AccountError::Invalid), step);
    }
}
