//! Files as spreadsheets save them: each gets the right answer, a note, or a refusal.

use serde_json::json;

use crate::bridge::MemoryFolder;
use crate::{answer, ask, refusal};

fn file(text: impl AsRef<[u8]>) -> MemoryFolder {
    MemoryFolder::default().with("t.csv", text)
}

#[test]
fn decimal_commas_and_a_named_separator_are_read() {
    for (text, sum) in [
        ("k;n\na;2.500\nb;-0,25\n", 2499.75),
        ("k,n\na,\"1.000,5\"\nb,\"2,250\"\n", 1002.75),
        ("\u{feff}sep=|\r\nk,l|n\r\na|1.5\r\n", 1.5),
    ] {
        assert_eq!(answer(&file(text), "sum n", "t.csv"), json!(sum), "{text}");
    }
}

#[test]
fn an_ambiguous_file_gets_a_note() {
    for (text, question, words) in [
        ("n\n2.500\n7\n", "sum n", "“2.500” in record 1"),
        ("k;n\na;2.5\nb;3,5\n", "sum n", "no numbers"),
        ("n\n7\n$9\n", "count rows where n > 5", "“$9”"),
        (
            "k,n\na,4\nGrand Total:,4\n",
            "sum n",
            "record 2 looks like a total",
        ),
        ("d\n9.1.2025\n", "list d sorted by d", "ordered as text"),
    ] {
        let (_, result) = ask(&file(text), question, "t.csv");
        assert!(result["notes"].to_string().contains(words), "{result}");
    }
}

#[test]
fn a_clear_file_gets_no_note() {
    let folder = file("k,n,d\nSumatra,2.500,2025-01-09\nb,0.5,2025-02-01\nTotal,3,\n");
    let (_, result) = ask(&folder, "sum n where d > '2025-01-01'", "t.csv");
    assert_eq!(
        (&result["answer"], &result["notes"]),
        (&json!(3), &json!([]))
    );
}

#[test]
fn dates_in_other_forms_are_not_compared_with_iso_dates() {
    for other in [
        "9.1.2025",
        "1/9/25 10:00",
        "2025/01/09",
        "2025-1-9",
        "9-Jan-2025",
        "January 9, 2025",
    ] {
        for (cell, constant) in [(other, "2025-01-05"), ("2025-01-05", other)] {
            let question = format!("count rows where d > '{constant}'");
            let (_, reason) = refusal(&file(format!("d\n\"{cell}\"\n")), &question, "t.csv");
            assert!(
                reason.contains(other) && reason.contains("YYYY-MM-DD"),
                "{reason}"
            );
        }
    }
}

#[test]
fn names_that_are_not_utf_8_are_refused() {
    for question in ["count by k", "count distinct k", "count rows where k is x"] {
        let (_, reason) = refusal(&file(b"k\nB\xe4r\nB\xf6r\n"), question, "t.csv");
        assert!(reason.contains("save the file as UTF-8"), "{reason}");
    }
}

#[test]
fn spellings_of_one_name_are_one_group() {
    let folder = file("k,n\nZo\u{eb},1\nZOE\u{308},2\nZoe,4\n");
    let (_, result) = ask(&folder, "sum n by k", "t.csv");
    assert_eq!(result["answer"], json!({ "Zo\u{eb}": 3, "Zoe": 4 }));
    assert!(result["notes"].to_string().contains("joined"), "{result}");
    assert_eq!(answer(&folder, "count distinct k", "t.csv"), json!(2));
    assert_eq!(
        answer(&folder, "sum n where k = 'zo\u{eb}'", "t.csv"),
        json!(3)
    );
}
