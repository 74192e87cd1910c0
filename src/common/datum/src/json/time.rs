//! Reading times in the form in which drivers write them.

use super::Reader;
use crate::packed::{Writer, Zone};
use crate::pseudo::{is_normal_time, is_normal_zone};

impl Reader<'_> {
    /// Reads the object that begins with the next character into packed form, if it is a normalised time without white
    /// space and with its fields in order. Returns whether it was; otherwise nothing is consumed.
    #[inline]
    pub fn usual_time_into(&mut self, writer: &mut Writer) -> bool {
        self.upcoming() == Some(br#"{"$r"#) && self.try_time(writer)
    }

    #[inline(never)]
    fn try_time(&mut self, writer: &mut Writer) -> bool {
        let start = self.position();
        match self.time_fields() {
            Some((seconds, zone)) => {
                writer.time(seconds, &zone);
                true
            }
            None => {
                self.rewind(start);
                false
            }
        }
    }

    fn time_fields(&mut self) -> Option<(f64, Zone)> {
        (self.can_deepen() && self.take(br#"{"$reql_type$":"TIME","epoch_time":"#)).then_some(())?;
        let seconds = self.number().ok()?;
        self.take(br#","timezone":""#).then_some(())?;
        let zone: Zone = *self.upcoming()?;
        let is_normal = is_normal_time(seconds, &zone) || self.keeps_exact_times && is_normal_zone(&zone);
        (is_normal && self.take(&zone) && self.take(br#""}"#)).then_some((seconds, zone))
    }
}
