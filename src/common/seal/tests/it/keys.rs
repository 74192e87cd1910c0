//! Key files.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use photondb_seal::{Key, KeyRing};
use proptest::prelude::{any, proptest};

proptest! {
    #[test]
    fn files_are_read_as_editors_save_them(first in "[0-9a-f]{64}", second in "[0-9a-f]{64}") {
        let text = format!("{first}\n{second}\n");
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.trim().into(),
            text.to_uppercase().into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            format!("# Keys\n\n\t{first}\u{a0} # new\n\n{second} \n\n").into_bytes(),
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(KeyRing::parse(&bytes).unwrap(), KeyRing::parse(text.as_bytes()).unwrap());
        }
    }

    #[test]
    fn an_invalid_line_is_named_but_not_shown(line in "[0-9a-f]{1,63}|[0-9a-f]{65,130}|[+g-z][0-9a-f]{63}") {
        let error = KeyRing::parse(format!("{}\n{line}", "1".repeat(64)).as_bytes()).unwrap_err();
        assert_eq!(error.to_string(), "line 2 is not a key of 64 hexadecimal digits");
    }

    #[test]
    fn raw_bytes_are_no_key(bytes in any::<[u8; 32]>()) {
        assert!(KeyRing::parse(&bytes).is_err());
    }
}

#[test]
fn a_new_key_seals_and_the_old_one_still_opens() {
    let folder = tempfile::tempdir().unwrap();
    let [path, link] = ["keys", "link"].map(|name| folder.path().join(name));
    assert_eq!(KeyRing::add_key(&path).unwrap(), 1);
    let old = KeyRing::read(&path).unwrap();
    symlink(&path, &link).unwrap();
    assert_eq!(KeyRing::add_key(&link).unwrap(), 2);
    assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    let new = KeyRing::read(&path).unwrap();
    let key = Key::random();
    assert_eq!(new.unwrap_key(&old.wrap_key(&key)).unwrap(), key);
    assert!(old.unwrap_key(&new.wrap_key(&key)).is_err());
    assert!(new.check_outside(folder.path()).is_err());
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
    KeyRing::add_key(&path).unwrap();
    assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o640, "a group keeps its access");

    fs::write(&path, "a letter").unwrap();
    assert!(KeyRing::add_key(&path).is_err());
    assert_eq!(fs::read(&path).unwrap(), b"a letter");
}

#[test]
fn a_key_in_place_of_its_file_is_not_shown() {
    let digits = "ab".repeat(32);
    assert!(!KeyRing::read(Path::new(&digits)).unwrap_err().to_string().contains(&digits));
}
