//! The processor time of processes.

/// Clock ticks per second in `/proc`, the same on all usual systems.
pub(crate) const TICKS: f64 = 100.0;

/// The processor time that a process and its former children have used.
pub fn processor_seconds(process: u32) -> std::io::Result<f64> {
    let statistics = std::fs::read_to_string(format!("/proc/{process}/stat"))?;
    // The name of the program, in parentheses, can contain spaces.
    let fields = statistics.rsplit_once(')').map_or("", |(_, fields)| fields).split_ascii_whitespace();
    Ok(fields.skip(11).take(4).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>() / TICKS)
}
