//! The messages of a subscription, in both forms.

use photondb_server::sql_text::{SqlForm, SqlSubscriber};
use photondb_table::FlushedFile;
use serde_json::json;

use crate::host::subscription::{RowChange, Subscription};
use crate::text::ObjectWriter;

/// A batch of initial rows. The first one follows the acknowledgement.
pub(super) fn initial(
    subscriber: &SqlSubscriber,
    writer: &ObjectWriter,
    number: u64,
    rows: Vec<String>,
    has_more: bool,
) -> Vec<String> {
    if subscriber.form == SqlForm::Unversioned {
        let inserts: Vec<_> = rows.into_iter().map(|row| RowChange { old: None, new: Some(row) }).collect();
        return changes(subscriber, &inserts);
    }
    let status = match (has_more, number) {
        (false, _) => "ready",
        (true, 0) => "loading",
        (true, _) => "loading_batch",
    };
    let id = json!(*subscriber.id);
    let control = json!({ "batch_num": number, "has_more": has_more, "status": status, "last_seq_id": null });
    let acknowledgement = (number == 0).then(|| {
        let message = json!({
            "type": "subscription_ack",
            "subscription_id": id,
            "total_rows": 0,
            "batch_control": control,
            "schema": writer.schema(),
        });
        message.to_string()
    });
    let rows = rows.join(",");
    let batch = format!(
        r#"{{"type":"initial_data_batch","subscription_id":{id},"batch_control":{control},"rows":[{rows}]}}"#
    );
    acknowledgement.into_iter().chain([batch]).collect()
}

/// One message for each changed row.
pub(super) fn changes(subscriber: &SqlSubscriber, changes: &[RowChange]) -> Vec<String> {
    let id = json!(*subscriber.id).to_string();
    let message = |RowChange { old, new }: &RowChange| {
        let kind = match (old, new) {
            (None, _) => "insert",
            (_, None) => "delete",
            _ => "update",
        };
        if subscriber.form == SqlForm::Unversioned {
            let data = new.as_deref().or(old.as_deref()).unwrap_or("null");
            return format!(r#"{{"type":"{}","query_id":{id},"data":{data}}}"#, kind.to_uppercase());
        }
        let mut text = format!(r#"{{"type":"change","subscription_id":{id},"change_type":"{kind}""#);
        text.extend(new.iter().flat_map(|row| [r#","rows":["#, row, "]"]));
        text.extend(old.iter().flat_map(|row| [r#","old_values":["#, row, "]"]));
        text + "}"
    };
    changes.iter().map(message).collect()
}

/// Announces a file into which a flush has moved rows.
pub(super) fn flush(
    subscriber: &SqlSubscriber,
    subscription: &Subscription,
    file: &FlushedFile,
) -> Vec<String> {
    let disclosed = |number: u64| subscription.may_see_file_sizes().then_some(number);
    let data = json!({
        "table_name": subscription.table().name,
        "rows_flushed": disclosed(file.rows),
        "file_size_bytes": disclosed(file.bytes),
    });
    let message = match subscriber.form {
        SqlForm::Unversioned => json!({ "type": "FLUSH", "query_id": *subscriber.id, "data": data }),
        SqlForm::Versioned => json!({ "type": "flush", "subscription_id": *subscriber.id, "data": data }),
    };
    vec![message.to_string()]
}
