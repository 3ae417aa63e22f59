//! The tool that replaces a text in a file. All other bytes stay, and the file keeps its encoding and its line ends.

use super::files;
use std::io;
use std::path::Path;

pub(super) fn edit(path: &Path, old: &str, new: &str) -> io::Result<String> {
    let (edited, line) = replaced(&files::content(path)?, old, new).map_err(io::Error::other)?;
    files::write(path, &edited)?;
    Ok(format!("changed {} at line {line}", path.display()))
}

/// The new content, and the line at which the change begins.
fn replaced(content: &[u8], old: &str, new: &str) -> Result<(Vec<u8>, usize), String> {
    check_encoding(content, new)?;
    // Models write line feeds, also for a file from Windows. Texts with carriage returns mean exact bytes, unless `new` has merely forgotten them.
    let [plain_old, plain_new] = [old, new].map(|text| text.replace("\r\n", "\n"));
    let is_plain = old.contains('\r')
        && new.matches('\n').count() > new.matches("\r\n").count()
        && plain_old != plain_new
        && !plain_old.contains('\r');
    let (old, new) = if is_plain {
        (&*plain_old, &*plain_new)
    } else {
        (old, new)
    };
    let returns = match old.contains('\r') {
        true => Vec::new(),
        false => Vec::from_iter(memchr::memmem::find_iter(content, b"\r\n")),
    };
    let mut plain = content.to_vec();
    let (mut places, mut dropped) = (0.., returns.iter().copied().peekable());
    plain.retain(|_| {
        dropped
            .next_if_eq(&places.next().unwrap_or_default())
            .is_none()
    });
    let ends = Vec::from_iter(returns.iter().zip(0..).map(|(at, earlier)| at - earlier));
    let real = |at: usize| at + ends.partition_point(|end| *end < at);
    let line = |at: usize| plain.split_at(at).0.split(|byte| *byte == b'\n').count();
    let find = |from: usize| Some(from + memchr::memmem::find(plain.get(from..)?, old.as_bytes())?);
    let at = find(0).ok_or(
        "it does not contain `old`; read the file, and copy the text with its white space",
    )?;
    if let Some(again) = find(at + 1) {
        return Err(format!(
            "`old` occurs at line {} and again at line {}; include more of the text around it",
            line(at),
            line(again)
        ));
    }

    // The lines at both ends that do not change keep their own ends. A new line gets that of the line in which the change begins.
    let same =
        |pairs: &mut dyn Iterator<Item = (u8, u8)>| pairs.take_while(|(was, is)| was == is).count();
    let before = same(&mut old.bytes().zip(new.bytes()));
    let after = same(
        &mut old
            .bytes()
            .skip(before)
            .rev()
            .zip(new.bytes().skip(before).rev()),
    );
    let (start, end) = (at + before, at + old.len() - after);
    let nearest = memchr::memchr_iter(b'\n', &plain)
        .find(|feed| *feed >= start)
        .or_else(|| memchr::memrchr(b'\n', &plain));
    let needs_returns = nearest.is_some_and(|feed| ends.binary_search(&feed).is_ok());
    let mut edited = content.split_at(real(start)).0.to_vec();
    for byte in new.bytes().take(new.len() - after).skip(before) {
        edited.extend(
            (needs_returns && byte == b'\n' && edited.last() != Some(&b'\r')).then_some(b'\r'),
        );
        edited.push(byte);
    }
    let rest = content.split_at(real(end)).1;
    edited.pop_if(|last| *last == b'\r' && rest.starts_with(b"\r\n"));
    edited.extend(rest);
    Ok((edited, line(at)))
}

fn check_encoding(content: &[u8], new: &str) -> Result<(), &'static str> {
    let zeroes = memchr::memchr_iter(0, content).count();
    if matches!(content, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) || zeroes * 4 > content.len() {
        Err(
            "it is in UTF-16 or binary, and this tool writes UTF-8; use a command, for example with iconv",
        )
    } else if !new.is_ascii() && str::from_utf8(content).is_err() {
        Err(
            "it is not in UTF-8, so `new` may contain only ASCII; use a command, for example with iconv",
        )
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_keeps_the_encoding_and_the_line_ends() {
        let edited = replaced(b"caf\xe9\r\na\r\nb\r\n", "a\nb", "a\nx\nb");
        assert_eq!(edited, Ok((b"caf\xe9\r\na\r\nx\r\nb\r\n".to_vec(), 2)));
        for (content, old, new, expected) in [
            ("a\r\nb\r\nc\n", "a\nb", "a\n2", "a\r\n2\r\nc\n"),
            (
                "a\r\nb\nc\r\n",
                "a\nb\nc",
                "a\nb\nc\nd",
                "a\r\nb\nc\r\nd\r\n",
            ),
            ("a\r\nb\nc\r\n", "b", "b\nx", "a\r\nb\nx\nc\r\n"),
            ("a\r\nb\r\n", "\nb", "", "a\r\n"),
            ("a\r\nb", "b", "b\nc", "a\r\nb\r\nc"),
            ("a\r\nb\r\n", "a\n", "x\r\ny\r\n", "x\r\ny\r\nb\r\n"),
            ("a\r\nb\r\n", "a\r\n", "a\n", "a\nb\r\n"),
            ("a\r\nb\r\n", "a\r\nb", "a\nx\nb", "a\r\nx\r\nb\r\n"),
            ("é\n", "é", "è", "è\n"),
        ] {
            let (edited, _) = replaced(content.as_bytes(), old, new).unwrap();
            assert_eq!(String::from_utf8(edited).unwrap(), expected, "{old:?}");
        }
    }

    #[test]
    fn no_file_gets_a_second_encoding() {
        for (content, new) in [
            (&b"caf\xe9 x"[..], "é"),
            (b"\xff\xfex\0", "yz"),
            (b"x\0\n\0", "yz"),
        ] {
            assert!(replaced(content, "x", new).unwrap_err().contains("UTF-8"));
        }
    }

    #[test]
    fn overlapping_places_are_ambiguous() {
        assert!(
            replaced(b"x\nx\nx\n", "x\nx", "y")
                .unwrap_err()
                .contains("again at line 2")
        );
    }
}
