//! The names of the statements of PL/pgSQL.

use crate::procedural::{Instruction, Repetition, Source};

/// What the context of an error calls a statement that began with a keyword.
pub(super) fn activity(keyword: &str, instruction: &Instruction) -> &'static str {
    match instruction {
        Instruction::Assign(..) | Instruction::AssignElement(..) => "at assignment",
        Instruction::Block(_) if keyword.eq_ignore_ascii_case("case") => "at CASE",
        Instruction::At(_) | Instruction::Block(_) => "at statement block",
        Instruction::If(..) if keyword.eq_ignore_ascii_case("assert") => "at ASSERT",
        Instruction::If(..) => "at IF",
        Instruction::Run { source: Source::Dynamic(..), .. } => "at EXECUTE",
        Instruction::Run { discards: true, .. } => "at PERFORM",
        Instruction::Run { .. } => "at SQL statement",
        Instruction::Loop(_, repetition, _) => match repetition {
            Repetition::While(None) => "at LOOP",
            Repetition::While(Some(_)) => "at WHILE",
            Repetition::Count { .. } => "at FOR with integer loop variable",
            Repetition::Rows(_, Source::Static(_)) => "at FOR over SELECT rows",
            Repetition::Rows(..) => "at FOR over EXECUTE statement",
            Repetition::Cursor { .. } => "at FOR over cursor",
            Repetition::Elements(..) => "at FOREACH over array",
        },
        Instruction::Exit(..) => "at EXIT",
        Instruction::Continue(..) => "at CONTINUE",
        Instruction::ReturnNext(_) => "at RETURN NEXT",
        Instruction::ReturnQuery(_) => "at RETURN QUERY",
        Instruction::Return(_) => "at RETURN",
        Instruction::Raise(_) => "at RAISE",
        Instruction::Diagnostics(_) => "at GET DIAGNOSTICS",
        Instruction::Open(..) => "at OPEN",
        Instruction::Fetch { into, .. } if into.is_empty() => "at MOVE",
        Instruction::Fetch { .. } => "at FETCH",
        Instruction::Close(_) => "at CLOSE",
    }
}
