//! The form in which requests and responses pass between servers.
//!
//! Servers of different versions exchange it during an upgrade, and refuse trailing bytes. So no message can get another
//! field, and the sender of a new variant must expect [`unreadable_message`]. In `sql1`, the texts of the errors to
//! which a session reacts, such as that of a lost transaction, are constants of this form too.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_exec::{IdempotencyKey, Marker};
use photondb_reql::Reason;
use photondb_server::handles::{HandleCalls, HandleId};
use photondb_server::procedures::Call;
use photondb_server::routing::Access;
use photondb_sql_plan::OutputColumn;
use photondb_sql_value::{Error, ErrorFields, Result, SqlState, Type, Value};

use crate::errors::unreadable_message;
use crate::reply::Notice;
use crate::request::{
    Description, Execution, Inputs, KeyedAnswer, ObjectName, Output, Request, Response, SequenceValue,
    SessionFacts, SettingChange, TransactionPart, Work,
};
use crate::settings::Settings;
use crate::statement::Statement;

/// What the server of a session knows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Revision {
    /// It sends its calls within queries. Servers of 0.1.5 do that while they start.
    First,
    /// It sends envelopes, renews the leases of its requests and transactions, and reads the reasons of errors.
    Second,
}

impl Revision {
    /// The name under which the leader is called.
    pub(crate) fn procedure(self) -> &'static str {
        match self {
            Self::First => "sql1",
            Self::Second => "sql2",
        }
    }
}

pub(crate) static HANDLE_CALLS: HandleCalls =
    HandleCalls { renew: |id| Message::Renew(id).to_call(), release: |id| Message::Release(id).to_call() };

/// A call to the leader.
pub(crate) enum Message {
    /// The id names the request while it runs, and then the rest of its rows.
    Run(HandleId, Arc<Request>),
    Fetch(HandleId),
    /// Cancels a request and drops its rows, or rolls a transaction back.
    Release(HandleId),
    /// Keeps a request, a transaction, a temporary schema or unread rows from expiring.
    Renew(HandleId),
}

impl Message {
    /// The gateway repeats only what the same leader may get twice.
    pub(crate) fn to_call(&self) -> Call {
        let is_repeatable = match self {
            Self::Run(_, request) => matches!(request.access(), Access::Read),
            Self::Fetch(_) => false,
            Self::Release(_) | Self::Renew(_) => true,
        };

        let procedure = Revision::Second.procedure();
        if is_repeatable {
            Call::at_leader(procedure, self.to_bytes())
        } else {
            Call::writing(procedure, Text::from_static(procedure), self.to_bytes())
        }
    }
}

pub(crate) enum Answer {
    Done(Response),
    Failed(Error),
    /// The server does not lead any more, and has done nothing.
    NotLeader,
    /// Replaces `Failed` in the second revision.
    FailedBecause(Error, Reason),
}

/// Decodes a call or an answer of a peer and encodes it again, for fuzzing. `None` if it is malformed.
pub fn reencode_peer_message(bytes: &[u8], is_answer: bool) -> Option<Bytes> {
    if is_answer {
        Some(Answer::from_bytes(bytes).ok()?.to_bytes())
    } else {
        Some(Message::from_bytes(bytes).ok()?.to_bytes())
    }
}

/// A value that can be sent.
pub(crate) trait Wire: Sized {
    fn write(&self, output: &mut Vec<u8>);

    /// Takes a value from the start of the input. `None` if that is malformed.
    fn read(input: &mut &[u8]) -> Option<Self>;

    fn to_bytes(&self) -> Bytes {
        let mut output = Vec::new();
        self.write(&mut output);
        output.into()
    }

    fn from_bytes(mut input: &[u8]) -> Result<Self> {
        let value = Self::read(&mut input).filter(|_| input.is_empty());
        value.ok_or_else(unreadable_message)
    }
}

macro_rules! wire_numbers {
    ($($number:ty),*) => {$(
        impl Wire for $number {
            fn write(&self, output: &mut Vec<u8>) {
                output.extend(self.to_le_bytes());
            }

            fn read(input: &mut &[u8]) -> Option<Self> {
                Some(Self::from_le_bytes(input.split_off(..size_of::<Self>())?.try_into().ok()?))
            }
        }
    )*};
}

macro_rules! wire_structs {
    ($($name:ident { $($field:tt),* })*) => {$(
        impl Wire for $name {
            fn write(&self, output: &mut Vec<u8>) {
                $(self.$field.write(output);)*
            }

            fn read(input: &mut &[u8]) -> Option<Self> {
                Some(Self { $($field: Wire::read(input)?),* })
            }
        }
    )*};
}

macro_rules! wire_enums {
    ($($name:ident { $($tag:literal $variant:ident $(($($field:ident),*))?),* })*) => {$(
        impl Wire for $name {
            fn write(&self, output: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $(($($field),*))? => {
                        output.push($tag);
                        $($($field.write(output);)*)?
                    })*
                }
            }

            fn read(input: &mut &[u8]) -> Option<Self> {
                match u8::read(input)? {
                    $($tag => {
                        $($(let $field = Wire::read(input)?;)*)?
                        Some(Self::$variant $(($($field),*))?)
                    })*
                    _ => None,
                }
            }
        }
    )*};
}

/// Sends a type as another one, with the two conversions.
macro_rules! wire_as {
    ($name:ty, $form:ty, $to:expr, $from:expr) => {
        impl Wire for $name {
            fn write(&self, output: &mut Vec<u8>) {
                let convert: fn(&Self) -> $form = $to;
                convert(self).write(output);
            }

            fn read(input: &mut &[u8]) -> Option<Self> {
                <$form as Wire>::read(input).and_then($from)
            }
        }
    };
}

wire_numbers!(u8, i16, i32, u32, i64, u64, u128);

wire_structs! {
    HandleId { 0 }

    SessionFacts {
        database, settings, process_id, transaction_time_us, statement_time_us, temporary_schema, acting_user,
        sequence_values
    }
    SequenceValue { table_oid, column, number, is_latest }
    Execution { statement, inputs }
    KeyedAnswer { key, answer, has_only_queries }
    IdempotencyKey { text, digest }
    Inputs { declared, expected, parameters, rows, output }
    TransactionPart { id, begins, markers_before, markers }
    Description { parameters, columns }
    OutputColumn { name, ty, origin }
    Response { description, count, text, rows, has_more, names, notices, setting_changes, sequence_values }
    ObjectName { function, oid, name }
    Notice { is_warning, code, message }
    SettingChange { name, value, is_local }
    ErrorFields { code, message, detail, hint, position, constraint, table, schema, column }
}

wire_enums! {
    Message { 0 Run(id, request), 1 Fetch(id), 2 Release(id), 3 Renew(id) }
    Answer { 0 Done(response), 1 Failed(error), 2 NotLeader, 3 FailedBecause(error, reason) }
    Work {
        0 Connect, 1 Describe(statement, types), 2 Execute(execution), 3 Define(statement), 4 Commit,
        5 CreateTemporarySchema(id), 6 DropCommittedTables, 7 Administer(statement), 8 UpdateUsers(columns, rows),
        9 CheckAccess(access), 10 ApplyMarkers, 11 Register, 12 CountRegistered, 13 Watch,
        14 CommitOnce(answer), 15 Recall(key)
    }
    Output { 0 Rows, 1 HeldRows, 2 Plan, 3 TimedPlan }
    Marker { 0 Save, 1 Release(position), 2 RollBackTo(position) }
}

wire_as!(bool, u8, |flag| u8::from(*flag), |byte| Some(byte != 0));
wire_as!(usize, u64, |count| *count as u64, |count| count.try_into().ok());
wire_as!(String, Vec<u8>, |text| text.as_bytes().to_vec(), |bytes| String::from_utf8(bytes).ok());
wire_as!(Arc<str>, String, |text| text.to_string(), |text| Some(text.into()));
wire_as!(Text, String, |text| text.to_string(), |text| Some(text.into()));
wire_as!(SqlState, String, |state| state.code().to_owned(), |code| Self::from_code(&code));
wire_as!(Reason, String, |reason| reason.name().to_owned(), |name| Some(Self::from_name(&name)));
wire_as!(Error, ErrorFields, |error| ErrorFields::clone(error), |fields| Some(Self::from(fields)));
wire_as!(Statement, String, |statement| statement.text().to_owned(), |text| Self::parse(&text).ok()?.pop());
wire_as!(Settings, Vec<u8>, settings_bytes, |bytes| Self::decode(&bytes));
wire_as!(Type, (u32, i32), |ty| (ty.oid(), ty.modifier), |(oid, modifier)| {
    let ty = Self { modifier, ..Self::from_oid(oid)? };
    // The modifier of an enum holds its OID, so the two can contradict each other.
    (ty.oid() == oid).then_some(ty)
});

pub(crate) fn settings_bytes(settings: &Settings) -> Vec<u8> {
    let mut bytes = Vec::new();
    settings.encode(&mut bytes);
    bytes
}

/// A request ends its message. So it can end with a registration, of which an earlier version has none.
impl Wire for Request {
    fn write(&self, output: &mut Vec<u8>) {
        self.facts.write(output);
        self.work.write(output);
        self.transaction.write(output);
        if let Some(registration) = self.registration {
            registration.write(output);
        }
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        Some(Self {
            facts: Wire::read(input)?,
            work: Wire::read(input)?,
            transaction: Wire::read(input)?,
            registration: if input.is_empty() { None } else { Some(Wire::read(input)?) },
        })
    }
}

impl Wire for Value {
    fn write(&self, output: &mut Vec<u8>) {
        self.pack_for_client(output);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        Self::unpack(input).ok()
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn write(&self, output: &mut Vec<u8>) {
        self.0.write(output);
        self.1.write(output);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        Some((A::read(input)?, B::read(input)?))
    }
}

impl<T: Wire> Wire for Option<T> {
    fn write(&self, output: &mut Vec<u8>) {
        self.is_some().write(output);
        self.iter().for_each(|value| value.write(output));
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        if bool::read(input)? { T::read(input).map(Some) } else { Some(None) }
    }
}

fn write_all<T: Wire>(items: &[T], output: &mut Vec<u8>) {
    (items.len() as u32).write(output);
    items.iter().for_each(|item| item.write(output));
}

impl<T: Wire> Wire for Vec<T> {
    fn write(&self, output: &mut Vec<u8>) {
        write_all(self, output);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        (0..u32::read(input)?).map(|_| T::read(input)).collect()
    }
}

impl<T: Wire> Wire for Arc<[T]> {
    fn write(&self, output: &mut Vec<u8>) {
        write_all(self, output);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        Vec::<T>::read(input).map(Self::from)
    }
}

impl<T: Wire> Wire for Arc<T> {
    fn write(&self, output: &mut Vec<u8>) {
        T::write(self, output);
    }

    fn read(input: &mut &[u8]) -> Option<Self> {
        T::read(input).map(Self::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::errors::transaction_lost;

    #[test]
    fn reasons_cross_servers_whatever_the_message_says() {
        let sent = Answer::FailedBecause(transaction_lost(), Reason::DiskFull).to_bytes();
        assert!(matches!(Answer::from_bytes(&sent), Ok(Answer::FailedBecause(_, Reason::DiskFull))));
    }
}
