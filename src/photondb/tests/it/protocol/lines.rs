//! A complete protocol: each line of a client is a query in ReQL, and each line of the server one value of the result.
//! It has no code for clusters.

use std::io;

use photondb_datum::{Datum, json};
use photondb_reql::text::TextQuery;
use photondb_server::protocol::{
    Accepted, ClientQuery, ClientSession, FeedReader, FeedRow, Password, ProtocolListener, ProtocolState,
    QueryAnswer, RowCursor,
};
use tokio::io::{AsyncBufReadExt, AsyncWrite, AsyncWriteExt, BufReader, split};

pub const NAME: &str = "lines";

pub async fn serve(mut listener: ProtocolListener) {
    while let Some(accepted) = listener.accept().await {
        let server = listener.state().clone();
        tokio::spawn(async move {
            tokio::select! {
                _ = serve_client(&server, accepted) => {}
                () = server.stopped() => {}
            }
        });
    }
}

/// The first line is `USER:PASSWORD`, or empty.
async fn serve_client(server: &ProtocolState, accepted: Accepted) -> io::Result<()> {
    let connection = accepted.open().await?;
    let (input, mut output) = split(connection.stream);
    if let Some(refusal) = connection.permit.refusal() {
        return write_error(&mut output, refusal).await;
    }
    let mut lines = BufReader::new(input).lines();
    let (logins, client) = (&server.context.logins, connection.client);
    let identity = match lines.next_line().await?.unwrap_or_default().split_once(':') {
        Some((user, password)) => logins.log_in(Password { user, password }, client).await,
        None => logins.without_password(client).await,
    };
    let session = match identity {
        Ok(identity) => server.session(identity, client),
        Err(error) => return write_error(&mut output, error).await,
    };
    while let Some(line) = lines.next_line().await? {
        match run(&session, &line).await {
            Ok(QueryAnswer::Atom(value)) => write(&mut output, &[value]).await?,
            Ok(QueryAnswer::Rows(first, cursor)) => write_rows(&mut output, first, cursor).await?,
            Ok(QueryAnswer::Feed(feed)) => write_changes(&mut output, feed).await?,
            Err(message) => write_error(&mut output, message).await?,
        }
    }
    Ok(())
}

async fn run(session: &ClientSession, text: &str) -> Result<QueryAnswer, String> {
    let text = TextQuery::parse(text).map_err(|error| error.to_string())?;
    let query = ClientQuery::with_options(text.ast, [], false, None).map_err(|error| error.message)?;
    session.run(query).await.map(|reply| reply.answer).map_err(|failure| failure.error.message)
}

async fn write(output: &mut (impl AsyncWrite + Unpin), values: &[Datum]) -> io::Result<()> {
    for value in values {
        let line = json::to_string(value).map_err(io::Error::other)? + "\n";
        output.write_all(line.as_bytes()).await?;
    }
    Ok(())
}

async fn write_error(output: &mut (impl AsyncWrite + Unpin), error: impl ToString) -> io::Result<()> {
    output.write_all(format!("error: {}\n", error.to_string()).as_bytes()).await
}

async fn write_rows(
    output: &mut (impl AsyncWrite + Unpin),
    first: Vec<Datum>,
    cursor: Option<RowCursor>,
) -> io::Result<()> {
    write(output, &first).await?;
    let Some(mut cursor) = cursor else { return Ok(()) };
    loop {
        let batch = cursor.next().await.map_err(io::Error::other)?;
        write(output, &batch.rows).await?;
        if !batch.more {
            return Ok(());
        }
    }
}

async fn write_changes(output: &mut (impl AsyncWrite + Unpin), mut feed: FeedReader) -> io::Result<()> {
    loop {
        let batch = feed.next().await.map_err(io::Error::other)?;
        let changes: Vec<Datum> = batch.rows.into_iter().map(FeedRow::into_datum).collect();
        write(output, &changes).await?;
        if !batch.more {
            return Ok(());
        }
    }
}
