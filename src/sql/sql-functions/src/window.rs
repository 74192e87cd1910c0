//! The signatures of window functions. The executor implements them by name.

use crate::function::{Function, window};
use crate::types::{COMPATIBLE, ELEMENT, FLOAT8, INT4, INT8};

pub(crate) static FUNCTIONS: &[Function] = &[
    window("row_number", &[], INT8),
    window("rank", &[], INT8),
    window("dense_rank", &[], INT8),
    window("percent_rank", &[], FLOAT8),
    window("cume_dist", &[], FLOAT8),
    window("ntile", &[INT4], INT4),
    window("lag", &[ELEMENT, INT4], ELEMENT).optional(1),
    window("lag", &[COMPATIBLE, INT4, COMPATIBLE], COMPATIBLE),
    window("lead", &[ELEMENT, INT4], ELEMENT).optional(1),
    window("lead", &[COMPATIBLE, INT4, COMPATIBLE], COMPATIBLE),
    window("first_value", &[ELEMENT], ELEMENT),
    window("last_value", &[ELEMENT], ELEMENT),
    window("nth_value", &[ELEMENT, INT4], ELEMENT),
];
