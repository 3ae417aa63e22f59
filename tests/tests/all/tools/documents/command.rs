//! `manes passages`, and the encodings and limits that it shows.

use crate::cli::cmd::{Cmd, Ran, binary, until};
use crate::cli::desk::Desk;
use std::fs;
use std::process::{Command, Stdio};

fn passages(content: impl AsRef<[u8]>, args: &[&str], exit: i32) -> Ran {
    let desk = Desk::new("");
    fs::remove_file(desk.manifest()).unwrap();
    fs::write(desk.folder().join("a.md"), content).unwrap();
    Cmd::bare(&desk)
        .args(["passages", "a.md"])
        .args(args)
        .exits(exit)
}

#[test]
fn passages_are_printed_without_a_project_and_cannot_control_the_terminal() {
    let text = "# Tea\nGreen \x1b[2J\x1b[31m\u{202e}tea";
    assert_eq!(
        passages(text, &[], 0).stdout,
        "[Tea]\n# Tea\nGreen \\u{1b}[2J\\u{1b}[31m\\u{202e}tea\n\n"
    );
    assert_eq!(
        passages(text, &["--json"], 0).json()["passages"][0]["text"],
        text
    );
    assert!(
        passages([1, 0, 2], &[], 1)
            .stderr
            .contains("a.md: it has binary data")
    );
    assert!(
        passages("%PDF-1.4", &["--attached"], 1)
            .stderr
            .contains("provider")
    );
    Cmd::bare(&Desk::new(""))
        .args(["passages", "."])
        .refuses(2, &["not a file"]);
}

#[test]
fn an_encoding_is_detected_in_folders_and_attachments_and_a_doubtful_one_is_named() {
    let cases: &[(&[u8], &str, Option<&str>)] = &[
(b"1,\xd2\xce\xd7\xd3,2,\xd7\xc0\xd7\xd3,3,\xcc\xa8\xb5\xc6,4,\xca\xe9\xbc\xdc", "1,椅子,2,桌子,3,台灯,4,书架", Some("GBK")),
(b"\x95\xd4\x95i\x82\xcd\x8e\xb5\x93\xfa\x88\xc8\x93\xe0\x82\xc5\x82\xb7", "返品は七日以内です", Some("Shift_JIS")),
(b"P\xf8\xedli\x9a \x9elu\x9dou\xe8k\xfd k\xf9\xf2", "Příliš žluťoučký kůň", Some("windows-1250")),
(b"\xc2\xee\xe7\xe2\xf0\xe0\xf2 \xe4\xe5\xed\xe5\xe3 \xe7\xe0\xed\xe8\xec\xe0\xe5\xf2 \xf1\xe5\xec\xfc \xf0\xe0\xe1\xee\xf7\xe8\xf5 \xe4\xed\xe5\xe9 \xef\xee\xf1\xeb\xe5 \xe7\xe0\xff\xe2\xea\xe8", "Возврат денег занимает семь рабочих дней после заявки", None),
(b"M\xfcller;45 \x80", "Müller;45 €", None),
(b"Troms\xf8,\xa35", "Tromsø,£5", Some("windows-1252")),
(b"Gr\x9f\xa7e, Stra\xa7e, caf\x8e", "Grüße, Straße, café", Some("macintosh")),
(b"\xff\xfeK\x00\xf6\x00l\x00n\x00", "Köln", None),
(b"\x00O\x00s\x00l\x00o", "Oslo", None),
        (b"K\xc3\xb6ln \xff", "Köln �", Some("not valid UTF-8")),
    ];
    for (bytes, text, doubt) in cases {
        let read = passages(bytes, &["--json"], 0).json();
        assert_eq!(read["passages"][0]["text"], *text);
        match doubt {
            Some(name) => assert!(read["warnings"].to_string().contains(name), "{read}"),
            None => assert!(read["warnings"][0].is_null(), "{read}"),
        }
        assert_eq!(passages(bytes, &["--json", "--attached"], 0).json(), read);
    }
}

#[test]
fn a_long_attachment_is_cut_between_its_lines() {
    let long = [&b"caf\xe9\n"[..], &b"tea,12345\n".repeat(200_000)].concat();
    let cut = passages(long, &["--attached"], 0);
    assert!(cut.stdout.ends_with("\ntea,12345\n\n"));
    assert!(
        cut.stderr.contains("the last 48 % are left out"),
        "{}",
        cut.stderr
    );
    assert!(
        passages(vec![b'a'; 21 << 20], &["--attached"], 1)
            .stderr
            .contains("20 MiB")
    );
}

#[test]
fn a_reader_is_confined_before_it_gets_its_file() {
    if !manes_tests::skipped::uses_linux() {
        return;
    }
    let filters = |process: u32| {
        let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
        Vec::from_iter(status.lines().filter(|line| line.starts_with("Seccomp"))).concat()
    };
    for command in ["read-attachment", "read-document"] {
        let mut reader = Command::new(binary("manes"))
            .args([command, "txt"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        until("the filter", || {
            (filters(reader.id()) != filters(std::process::id())).then_some(())
        });
        assert!(reader.wait().unwrap().success());
    }
}
