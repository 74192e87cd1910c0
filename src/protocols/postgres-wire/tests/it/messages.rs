//! Decoding what clients send.

use bytes::BytesMut;
use photondb_postgres_wire::messages::Message;
use photondb_postgres_wire::messages::extendedquery::Bind;
use photondb_postgres_wire::{Frame, Opening, Request};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::{any, proptest};

proptest! {
    #![proptest_config(crate::seeded())]

    #[test]
    fn only_a_whole_message_is_accepted(
        name in option::of("[aé]{1,3}"),
        values in vec(option::of(vec(any::<u8>(), 0..4)), 0..4),
    ) {
        let values = values.into_iter().map(|value| value.map(Into::into)).collect();
        let bind = Bind::new(name.clone(), name, vec![1], values, vec![0, 1]);
        let mut bytes = BytesMut::new();
        bind.encode(&mut bytes).expect("it is small");
        for length in 0..bytes.len() {
            assert_eq!(Frame::take(&mut bytes[..length].into(), 100), Ok(None));
        }
        let frame = Frame::take(&mut bytes, 100).expect("valid").expect("complete");
        for length in (0..frame.body.len()).chain([frame.body.len() + 1]) {
            let mut damaged = frame.clone();
            damaged.body.resize(length, 0);
            assert_eq!(damaged.into_request().expect_err("malformed").code.code(), "08P01");
        }
        assert_eq!(frame.into_request(), Ok(Request::Bind(bind)));
    }

    #[test]
    fn startup_options_are_unescaped(flag in "-c |-c|--", value in r"[a =\\é-]{0,8}") {
        let escaped = value.replace('\\', r"\\").replace(' ', r"\ ");
        let body = format!("\0\x03\0\0user\0ann\0later\0on\0options\0 {flag}a-b={escaped} \0\0");
        let Ok(Opening::Startup(startup)) = Opening::decode(body.as_bytes()) else { panic!("{body:?}") };
        assert_eq!(startup.settings, [("a_b".into(), value), ("later".into(), "on".into())]);
        assert!((0..body.len()).all(|length| Opening::decode(&body.as_bytes()[..length]).is_err()));
    }
}
