//! A protocol of its own, for which no other crate changes: each line of a client is a query in ReQL, and each line of
//! the server one value of the result.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::Arc;

use photondb::{Database, DatabaseOptions, ServerOptions};
use photondb_datum::{Datum, json};
use photondb_reql::text::TextQuery;
use photondb_server::protocol::{
    Accepted, ClientQuery, ClientSession, FeedReader, FeedRow, ProtocolListener, QueryAnswer, RowCursor,
};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt};

const NAME: &str = "lines";

async fn serve(mut listener: ProtocolListener) {
    while let Some(Accepted { socket, client, place }) = listener.accept().await {
        let (context, metrics) = (Arc::clone(listener.context()), Arc::clone(listener.metrics()));
        let mut stopping = listener.stopping();
        tokio::spawn(async move {
            let _place = place;
            let Some(identity) = context.logins.without_password() else { return };
            let session = ClientSession::new(context, metrics, identity.principal(client));
            tokio::select! {
                _ = answer_lines(&session, socket) => {}
                _ = stopping.wait_for(|stop| *stop) => {}
            }
        });
    }
}

async fn answer_lines(session: &ClientSession, socket: tokio::net::TcpStream) -> std::io::Result<()> {
    let (input, mut output) = socket.into_split();
    let mut lines = tokio::io::BufReader::new(input).lines();
    while let Some(line) = lines.next_line().await? {
        let reply = match query(&line) {
            Ok(query) => session.run(query).await.map_err(|error| error.message),
            Err(message) => Err(message),
        };
        match reply.map(|reply| reply.answer) {
            Ok(QueryAnswer::Atom(value)) => write(&mut output, &[value]).await?,
            Ok(QueryAnswer::Rows(first, cursor)) => write_rows(&mut output, first, cursor).await?,
            Ok(QueryAnswer::Feed(feed)) => write_changes(&mut output, feed).await?,
            Err(message) => output.write_all(format!("error: {message}\n").as_bytes()).await?,
        }
    }
    Ok(())
}

fn query(text: &str) -> Result<ClientQuery, String> {
    let query = TextQuery::parse(text).map_err(|error| error.to_string())?;
    ClientQuery::with_options(query.ast, [], false, None).map_err(|error| error.message)
}

async fn write(output: &mut (impl AsyncWriteExt + Unpin), values: &[Datum]) -> std::io::Result<()> {
    for value in values {
        let line = json::to_string(value).expect("writes") + "\n";
        output.write_all(line.as_bytes()).await?;
    }
    Ok(())
}

async fn write_rows(
    output: &mut (impl AsyncWriteExt + Unpin),
    first: Vec<Datum>,
    mut cursor: Option<RowCursor>,
) -> std::io::Result<()> {
    write(output, &first).await?;
    while let Some(open) = &mut cursor {
        let batch = open.next().await.expect("reads");
        write(output, &batch.rows).await?;
        if !batch.more {
            break;
        }
    }
    Ok(())
}

async fn write_changes(
    output: &mut (impl AsyncWriteExt + Unpin),
    mut feed: FeedReader,
) -> std::io::Result<()> {
    loop {
        let batch = feed.next().await.expect("reads");
        let changes: Vec<Datum> = batch.rows.into_iter().map(FeedRow::into_datum).collect();
        write(output, &changes).await?;
        if !batch.more {
            return Ok(());
        }
    }
}

/// A client of the protocol.
struct Client {
    input: BufReader<TcpStream>,
    output: TcpStream,
}

impl Client {
    fn connect(port: u16) -> Self {
        let output = TcpStream::connect(("127.0.0.1", port)).expect("connects");
        Self { input: BufReader::new(output.try_clone().expect("clones")), output }
    }

    fn send(&mut self, query: &str) {
        self.output.write_all(format!("{query}\n").as_bytes()).expect("sends");
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        self.input.read_line(&mut line).expect("receives");
        line.trim_end().to_owned()
    }

    fn ask(&mut self, query: &str) -> String {
        self.send(query);
        self.line()
    }
}

#[test]
fn a_new_protocol_needs_only_its_module_and_its_registration() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("runs");
    let options = ServerOptions { driver_port: 0, http_port: Some(0), ..ServerOptions::default() };
    let mut server = runtime.block_on(database.serve(&options)).expect("listens");
    let port = runtime.block_on(server.open_protocol(NAME, 0, serve)).expect("listens");

    let mut client = Client::connect(port);
    assert_eq!(client.ask("r.expr(1).add(2)"), "3");
    assert!(client.ask("r.tableCreate('t')").contains(r#""tables_created":1"#));
    assert_eq!(client.ask("r.table('none')"), "error: Table `test.none` does not exist.");
    assert!(client.ask("r.table('t'").starts_with("error: "));

    // A result of several batches.
    assert!(client.ask("r.table('t').insert(r.range(3000).map({id: r.row}))").contains(r#""inserted":3000"#));
    client.send("r.table('t').orderBy({index: 'id'})('id')");
    let rows: Vec<String> = (0..3000).map(|_| client.line()).collect();
    assert!(rows.iter().enumerate().all(|(number, row)| *row == number.to_string()));

    let mut follower = Client::connect(port);
    let initial = follower.ask("r.table('t').get(7).changes({includeInitial: true})");
    assert_eq!(initial, r#"{"new_val":{"id":7}}"#);
    client.ask("r.table('t').get(7).update({seen: true})");
    assert_eq!(follower.line(), r#"{"new_val":{"id":7,"seen":true},"old_val":{"id":7}}"#);

    let metrics = metrics(server.http_port().expect("HTTP is on"));
    let counted = format!(r#"photondb_queries_total{{door="{NAME}",kind="feed"}} 1"#);
    assert!(metrics.lines().any(|line| line == counted), "{metrics}");
    assert!(runtime.block_on(server.stop()), "something still runs");
}

fn metrics(port: u16) -> String {
    let mut socket = TcpStream::connect(("127.0.0.1", port)).expect("connects");
    socket.write_all(b"GET /_metrics HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("sends");
    let mut text = String::new();
    std::io::Read::read_to_string(&mut socket, &mut text).expect("receives");
    text
}
