//! Writing rows of CSV.

/// Appends a row. The flag of each cell forces quotes where they are not required.
pub fn write_record<'a>(
    cells: impl IntoIterator<Item = (&'a str, bool)>,
    separator: u8,
    line_end: &str,
    out: &mut Vec<u8>,
) {
    let start = out.len();
    for (position, (cell, is_quoted)) in cells.into_iter().enumerate() {
        if position > 0 {
            out.push(separator);
        }
        let needs_quotes = |byte: u8| byte == separator || matches!(byte, b'"' | b'\n' | b'\r');
        if !is_quoted && !cell.bytes().any(needs_quotes) {
            out.extend_from_slice(cell.as_bytes());
            continue;
        }
        out.push(b'"');
        for (part, text) in cell.split('"').enumerate() {
            if part > 0 {
                out.extend_from_slice(b"\"\"");
            }
            out.extend_from_slice(text.as_bytes());
        }
        out.push(b'"');
    }
    // An empty line would not be read as a row.
    if out.len() == start {
        out.extend_from_slice(b"\"\"");
    }
    out.extend_from_slice(line_end.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_quoted_if_necessary() {
        let mut out = Vec::new();
        write_record(
            [("a", false), ("b;c", false), ("d\"e", false), ("f", true), ("", false)],
            b';',
            "\n",
            &mut out,
        );
        write_record([("", false)], b';', "\r\n", &mut out);
        assert_eq!(String::from_utf8_lossy(&out), "a;\"b;c\";\"d\"\"e\";\"f\";\n\"\"\r\n");
    }
}
